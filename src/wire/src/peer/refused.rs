//! A request that was not served.

use super::body::body;
use crate::codec::fields;
use hapax_core::Refusal;

/// The reply to any request that is unsupported or cannot be served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused {
    /// The reason.
    pub refusal: Refusal,
}
fields!(Refused { refusal });
body!(Refused, REFUSED);
