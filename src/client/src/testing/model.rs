//! The protocol's state machine over records in memory.
//!
//! Contract: it answers each request as the leader of a shard with one replica would at that log time.

use hapax_core::command::FORMAT;
use hapax_core::request::ListAsk;
use hapax_core::view::{Page, Row};
use hapax_core::{
    Address, Answer, Basis, Batch, Change, ErrorCode, LogTime, Policies, Prepared, Principal, ReadAt,
    ReadRights, Record, Records, Refusal, Reply, Request, ShardState, StateKind, ViewLevel, Witness,
    apply_batch_with, limits, prepare_request, read_get,
};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::Bound;
use std::sync::Arc;

pub(super) struct Model {
    state: ShardState,
    records: InMemory,
    policies: Policies,
}

#[derive(Default)]
struct InMemory(BTreeMap<Address, Arc<Record>>);

impl Records for InMemory {
    type Error = Infallible;

    fn get(&mut self, address: &Address) -> Result<Option<Arc<Record>>, Infallible> {
        Ok(self.0.get(address).cloned())
    }

    fn put(&mut self, address: &Address, record: Option<Arc<Record>>) -> Result<(), Infallible> {
        match record {
            Some(record) => self.0.insert(address.clone(), record),
            None => self.0.remove(address),
        };
        Ok(())
    }
}

impl Model {
    pub(super) fn new(policies: Policies) -> Self {
        Self { state: ShardState::new(0, 0), records: InMemory::default(), policies }
    }

    /// The answer to `request` at `now`, and whether a record has changed.
    pub(super) fn apply(&mut self, request: &Request, now: LogTime) -> (Answer, bool) {
        let now = now.max(self.state.time);
        let read = |reply| (reply, Basis::Read, false);
        let (reply, basis, has_changed) =
            match prepare_request(request, &Principal::default(), ReadRights::READER, &self.policies, FORMAT)
            {
                Err(refusal) => read(Reply::Error(refusal)),
                Ok(Prepared::Answer(reply)) => read(reply),
                Ok(Prepared::List(ask)) => read(Reply::Page(self.page(&ask, now, |_| true))),
                Ok(Prepared::Flows(ask, _)) => {
                    let is_listed = |record: &Record| {
                        let from = record
                            .standstill()
                            .and_then(|it| if ask.only_due { it.due_at } else { Some(it.since) });
                        from.is_some_and(|from| from.has_passed_at(now))
                    };
                    read(Reply::Page(self.page(&ask.list, now, is_listed)))
                }
                Ok(Prepared::Export(_)) => read(Reply::Error(Refusal::definite(
                    ErrorCode::Version,
                    "a cluster for tests has no export",
                ))),
                Ok(Prepared::Get { address, fingerprint, reads, .. }) => {
                    let found = self.records.0.get(&address);
                    let at = ReadAt { applied: now, stamp: now };
                    let reply = read_get(found.map(|found| &**found), fingerprint.as_ref(), reads, at);
                    read(reply.unwrap_or_else(failed))
                }
                Ok(Prepared::Command { command, .. }) => {
                    let (reply, has_changed) = self.write(Batch { time: now, commands: vec![command] });
                    (reply, Basis::Applied, has_changed)
                }
            };
        let witness = Witness { shard: 0, index: self.state.index, position: 0, time: now, basis };
        (Answer { reply, witness: Some(witness) }, has_changed)
    }

    /// Applies a log entry with one command.
    fn write(&mut self, batch: Batch) -> (Reply, bool) {
        let mut has_changed = false;
        let index = self.state.index + 1;
        let replies = apply_batch_with(&mut self.state, &batch, index, &mut self.records, |step| {
            has_changed |= !matches!(step.change, Change::Keep);
        });
        let reply = replies.ok().and_then(|mut replies| replies.pop());
        (reply.unwrap_or_else(failed), has_changed)
    }

    fn page(&self, ask: &ListAsk, now: LogTime, is_listed: impl Fn(&Record) -> bool) -> Page {
        let is_covered = |address: &Address| {
            ask.tenants.top().is_none_or(|top| top.covers(address.tenant()))
                && ask.operation.as_ref().is_none_or(|wanted| wanted.as_str() == address.operation())
        };
        let from = ask.after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
        let row = |(address, record): (&Address, &Arc<Record>)| {
            let view = record.view(now, ViewLevel::Summary);
            let is_wanted =
                view.state != StateKind::Absent && ask.state.is_none_or(|wanted| wanted == view.state);
            is_wanted.then(|| Row { address: address.clone(), view })
        };
        let found = self.records.0.range::<Address, _>((from, Bound::Unbounded));
        let mut rows =
            found.filter(|(address, record)| is_covered(address) && is_listed(record)).filter_map(row);
        let limit = usize::try_from(ask.limit.clamp(1, limits::LIST_ROWS)).unwrap_or(1);
        let page: Vec<Row> = rows.by_ref().take(limit).collect();
        let next = rows.next().and_then(|_| page.last().map(|row| row.address.clone()));
        Page { rows: page, next }
    }
}

/// The error for cases that cannot occur here: a command of an unknown format, or an entry out of order.
fn failed() -> Reply {
    Reply::Error(Refusal::definite(ErrorCode::Unavailable, "the state machine of this test refused the call"))
}
