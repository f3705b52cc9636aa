//! Decides what a call needs, from the record that it finds.

use super::ReplicaView;
use super::waiting::Waiting;
use crate::shard::serve::call::{RangeRead, Work};
use hapax_core::facts::Facts;
use hapax_core::{Address, LogTime, ReadAt, Record, Reply, State, StateKind, Token};
use hapax_store::records::AppliedMeta;
use std::sync::Arc;
use tokio::time::Instant;

/// How far the log time of a listing, or of the reply `InDoubt`, may lag behind the leader's, ms.
const LAG_MAX_MS: u64 = 1000;

/// A record, as of an applied entry.
#[derive(Clone, Debug)]
pub struct Seen {
    /// The record.
    pub found: Option<Arc<Record>>,
    /// The entry's index.
    pub index: u64,
    /// Log time after that entry.
    pub time: LogTime,
    /// Whether the shard owned the address then. If not, no record is found.
    pub is_owned: bool,
}

impl Seen {
    /// What a caller may see of the record that was stored at a position (P2 of splits).
    #[must_use]
    pub fn at(meta: &AppliedMeta, address: &Address, stored: Option<Arc<Record>>) -> Self {
        let is_owned = meta.split.owns(address);
        let index = meta.position.map_or(0, |position| position.index);
        Self { found: stored.filter(|_| is_owned), index, time: meta.time, is_owned }
    }
}

/// The caller whose claim is running.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The token of its claim.
    pub token: Token,
    /// When its lease ends; a renewal changes that.
    pub lapses_at: LogTime,
}

impl Holder {
    /// The holder of this record's key, if its claim is running by both times.
    #[must_use]
    pub fn of(seen: &Seen, stamp: LogTime) -> Option<Self> {
        let record = seen.found.as_deref()?;
        let State::Claimed(claimed) = &record.state else { return None };
        let is_over = claimed.deadline.has_passed_at(stamp.max(seen.time));
        (!is_over).then_some(Self { token: record.token, lapses_at: claimed.deadline })
    }
}

/// The decision on a call: what it needs.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "it is matched at once, and never stored")]
pub enum Decision {
    /// Only this reply, once leadership is confirmed.
    Reply(Reply, Facts),
    /// An entry, since it may change the record.
    Propose,
    /// The end of the holder's claim.
    WaitForHolder(Holder),
    /// Log time to advance first.
    Tick,
    /// A page of records from the disk.
    Page,
}

/// Decides from the applied state and the leader's log time, `stamp`.
#[must_use]
pub fn decide(
    waiting: &Waiting,
    seen: &Seen,
    stamp: LogTime,
    now: Instant,
    replica: &dyn ReplicaView,
) -> Decision {
    let found = seen.found.as_deref();
    let at = ReadAt { applied: seen.time, stamp };
    let holder = || Holder::of(seen, stamp).filter(|_| waiting.may_wait(now));
    // The log time of an idle shard stands still, but a listing and the age of a doubt must not. It is advanced once for
    // each call: an entry may take longer than the lag that is allowed.
    let lags = || !waiting.is_ticked && seen.time.after(LAG_MAX_MS) < stamp;
    match &waiting.call.work {
        Work::Command { command, .. } => {
            let if_lost = || hapax_core::read_lost(found, command, at, replica.lost()?);
            let if_outdated =
                || hapax_core::read_outdated(found, command, at, || replica.gaps(&command.address));
            let Some(reply) = hapax_core::read_verb(found, command, at).or_else(if_lost).or_else(if_outdated)
            else {
                return Decision::Propose;
            };
            if let (Reply::InFlight(_), Some(holder)) = (&reply, holder()) {
                return Decision::WaitForHolder(holder);
            }
            if matches!(reply, Reply::InDoubt(_)) && lags() {
                return Decision::Tick;
            }
            let facts = Facts::of(found, command, &reply, stamp.max(seen.time));
            Decision::Reply(reply, facts)
        }
        Work::Get { fingerprint, reads, .. } => {
            match hapax_core::read_get(found, fingerprint.as_ref(), *reads, at) {
                None => Decision::Tick,
                Some(reply) => match (&reply, holder()) {
                    (Reply::State(view), Some(holder)) if view.state == StateKind::Claimed => {
                        Decision::WaitForHolder(holder)
                    }
                    _ => Decision::Reply(reply, Facts::default()),
                },
            }
        }
        // Workers ask all the time, and their claims decide.
        Work::List(read) if matches!(**read, RangeRead::Flows(..)) => Decision::Page,
        Work::List(_) if lags() => Decision::Tick,
        Work::List(_) => Decision::Page,
    }
}
