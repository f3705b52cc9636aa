//! Stale reads: completed records that a follower returns itself, to callers that ask for that.
//!
//! Contract: everything else goes to the leader, and "not seen" is never a stale answer. The disk is read on a thread;
//! if none is free, the leader is asked.

use crate::base::read_permits::ReadPermit;
use crate::shard::consensus::state::ReplicaState;
use hapax_core::request::GetAsk;
use hapax_core::{Answer, Basis, ReadAt, ReadRights, Record, Reply, StateKind, Witness};
use hapax_host::env;
use hapax_store::codec::meta::AppliedMeta;
use hapax_store::records::Look;
use std::sync::Arc;

/// The outcome of a stale read.
pub enum Stale {
    /// This answer.
    Answer(Answer),
    /// The leader must answer it.
    ForLeader,
    /// The record is only on disk; this permit allows reading it.
    OnDisk(ReadPermit),
}

/// Looks the record up in memory.
#[must_use]
pub fn look(shard: &ReplicaState, ask: &GetAsk, reads: ReadRights) -> Stale {
    match shard.records.look_at(&ask.address) {
        (Look::Known(found), at) => {
            answer(shard, (ask, reads), found.as_deref(), &at).map_or(Stale::ForLeader, Stale::Answer)
        }
        (Look::OnDisk, _) => shard.disk_reads.try_acquire().map_or(Stale::ForLeader, Stale::OnDisk),
    }
}

/// Reads the record from disk; `None` if the leader must be asked.
pub async fn read(
    shard: Arc<ReplicaState>,
    ask: GetAsk,
    reads: ReadRights,
    permit: ReadPermit,
) -> Option<Answer> {
    let answer = env::aside(move || {
        let found = shard.records.get_at(&ask.address).inspect_err(|error| shard.note(error)).ok();
        let answer = found.and_then(|(found, at)| answer(&shard, (&ask, reads), found.as_deref(), &at));
        drop(permit);
        answer
    });
    answer.await.flatten()
}

fn answer(
    shard: &ReplicaState,
    (ask, reads): (&GetAsk, ReadRights),
    found: Option<&Record>,
    at: &AppliedMeta,
) -> Option<Answer> {
    let found = found.filter(|_| at.split.owns(&ask.address));
    let read_at = ReadAt { applied: at.time, stamp: at.time };
    let reply = hapax_core::read_get(Some(found?), ask.fingerprint.as_ref(), reads, read_at)?;
    let is_completed = matches!(&reply, Reply::State(view) if view.state == StateKind::Completed);
    let index = at.position.map_or(0, |position| position.index);
    let witness = Witness { shard: shard.shard, index, position: 0, time: at.time, basis: Basis::Stale };
    is_completed.then_some(Answer { reply, witness: Some(witness) })
}
