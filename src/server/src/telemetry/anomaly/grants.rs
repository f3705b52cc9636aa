//! Follows sampled grants, to find those that lapse without an end.
//!
//! Contract: a grant is judged when its shard's log time has passed its lease, renewals included, whether it ended or not.
//! So ended and abandoned grants of the same moment count in the same minute. A grant is dropped without a verdict if
//! another node may have answered for it.

use super::evidence::Sighting;
use super::shards::Shards;
use hapax_core::{LogTime, Token};

pub(super) const SLOTS: usize = 4096;
/// A grant is dropped if its shard gives no answer for this many minutes.
const SILENT_MINUTES_MAX: u8 = 60;

/// A grant that is followed.
pub(super) struct Followed {
    pub(super) pair_hash: u64,
    pub(super) sighting: Sighting,
    pub(super) shard: u32,
    pub(super) stint: u32,
    pub(super) token: Token,
    pub(super) deadline: LogTime,
}

pub(super) struct Slot {
    grant: Followed,
    has_ended: bool,
    /// The shard's log time at the end of the last minute, and for how many minutes it has not changed.
    seen: LogTime,
    silent_minutes: u8,
}

/// What became of a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Ended,
    Abandoned,
    Unknown,
}

pub(super) struct Grants(Vec<Option<Slot>>);

impl Grants {
    pub(super) fn new() -> Self {
        Self(std::iter::repeat_with(|| None).take(SLOTS).collect())
    }

    /// Follows a grant if there is room, and returns whether there was.
    pub(super) fn follow(&mut self, address_hash: u64, grant: impl FnOnce() -> Followed) -> bool {
        let slot = &mut self.0[place(address_hash)];
        let is_free = slot.is_none();
        if is_free {
            *slot = Some(Slot { grant: grant(), has_ended: false, seen: LogTime(0), silent_minutes: 0 });
        }
        is_free
    }

    pub(super) fn renewed(&mut self, address_hash: u64, token: Option<Token>, deadline: LogTime) {
        if let Some(slot) = self.find(address_hash, token) {
            slot.grant.deadline = slot.grant.deadline.max(deadline);
        }
    }

    /// Notes that the holder of this token ended its claim at this log time.
    pub(super) fn ended(&mut self, address_hash: u64, token: Option<Token>, at: LogTime) {
        if let Some(slot) = self.find(address_hash, token) {
            slot.has_ended |= at < slot.grant.deadline;
        }
    }

    /// Ends a minute, and hands over the grants that are no longer followed.
    pub(super) fn end_minute(&mut self, shards: &Shards, mut done: impl FnMut(Followed, Fate)) {
        for place in &mut self.0 {
            let Some(slot) = place else { continue };
            let progress = shards.progress(slot.grant.shard);
            slot.silent_minutes = if progress.time == slot.seen { slot.silent_minutes + 1 } else { 0 };
            slot.seen = progress.time;
            let fate = if progress.stint != slot.grant.stint || slot.silent_minutes >= SILENT_MINUTES_MAX {
                Fate::Unknown
            } else if progress.time < slot.grant.deadline {
                continue;
            } else if slot.has_ended {
                Fate::Ended
            } else {
                Fate::Abandoned
            };
            if let Some(slot) = place.take() {
                done(slot.grant, fate);
            }
        }
    }

    fn find(&mut self, address_hash: u64, token: Option<Token>) -> Option<&mut Slot> {
        self.0[place(address_hash)].as_mut().filter(|slot| Some(slot.grant.token) == token)
    }
}

/// By high bits of the hash: the caller samples by the low ones.
fn place(address_hash: u64) -> usize {
    (address_hash >> 32) as usize % SLOTS
}
