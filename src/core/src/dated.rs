//! What a claim knows about the age of its request, other than `first_sent`.

use crate::tagged;
use crate::time::LogTime;

/// A time that a caller has read off its request. It can lead to doubt, but never to `too_old`. The tags are frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dated {
    /// The request cannot have been sent before this time, as with the time of a verified event.
    Created(LogTime),
    /// A broker had the request at this time. That never shows it to be new: a second copy has a later time.
    Queued(LogTime),
}
tagged!(Dated { 1 => Created(LogTime), 2 => Queued(LogTime) });

impl Dated {
    /// The timestamp of a broker, if it is one.
    pub(crate) fn queued(self) -> Option<LogTime> {
        if let Self::Queued(time) = self { Some(time) } else { None }
    }
}
