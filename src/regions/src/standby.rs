//! Calls for a route whose home is the other region.
//!
//! Contract: the standby itself only replays a result, labelled stale, and only while the replica's own table says that its copy
//! is recent. It never answers that it has not seen a key. Every other call goes to the home, once, and the calls of one frame
//! go together.

use super::link::Sent;
use super::local::{LocalRegion, millis};
use super::refusals::{unavailable, unexpected_reply};
use hapax_core::regions::{Duty, ShardRoute};
use hapax_core::{
    Access, Answer, Ask, Basis, ErrorCode, Prepared, ReadAt, ReadRights, Refusal, Reply, Witness,
};
use hapax_host::env::aside;
use hapax_raft::base::call::{Call, Caller};
use hapax_raft::base::routes::RouteCount;
use hapax_store::records::Look;
use hapax_wire::region::{RegionAsk, RegionCall, RegionReply, RequestBody, RouteRequest};
use hapax_wire::version::format_of;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Takes calls that the access table allows; never blocks.
pub(super) fn submit(
    region: &Arc<LocalRegion>,
    calls: Vec<Call>,
    caller: &Arc<Caller>,
    access: &Arc<Access>,
) {
    let table = region.context().routes.applied.table().unwrap_or_default();
    let mut frames: BTreeMap<(u64, u64), (ShardRoute, Vec<Call>)> = BTreeMap::new();
    for call in calls {
        match call.request.ask.address().and_then(|address| table.find(address)) {
            Some(route) => frames
                .entry((call.frame, route.route.id))
                .or_insert_with(|| (route.clone(), Vec::new()))
                .1
                .push(call),
            None => refuse(region, caller, [call], &unavailable("the route has just been removed")),
        }
    }
    for (route, calls) in frames.into_values() {
        let count = u32::try_from(calls.len()).unwrap_or(u32::MAX);
        let shares: Result<Vec<_>, _> =
            calls.iter().map(|call| region.context().payloads.take(&call.request.ask)).collect();
        let full =
            |_| Refusal::definite(ErrorCode::Overloaded, "too many calls are on their way to another region");
        let room = shares.and_then(|shares| {
            Ok((shares, Arc::clone(&region.forwarded).try_acquire_many_owned(count).map_err(full)?))
        });
        let (region, caller, access) = (Arc::clone(region), Arc::clone(caller), Arc::clone(access));
        let frame = Frame { region, caller, access, route, arrived: Instant::now() };
        match room {
            Ok(room) => drop(hapax_host::task::spawn(async move {
                frame.serve(calls).await;
                drop(room);
            })),
            Err(refusal) => frame.refuse(calls, &refusal),
        }
    }
}

fn refuse(region: &LocalRegion, caller: &Caller, calls: impl IntoIterator<Item = Call>, refusal: &Refusal) {
    let (context, answer) = (region.context(), Answer::refused(refusal.clone()));
    for call in calls {
        let asked = (&call.request.ask, call.trace);
        context.observer.refused(&[caller.served(asked.0.shard(context.shards), asked, &answer)]);
        caller.deliver(vec![(call.id, answer.clone())]);
    }
}

/// The calls of one frame for one route.
struct Frame {
    region: Arc<LocalRegion>,
    caller: Arc<Caller>,
    access: Arc<Access>,
    route: ShardRoute,
    arrived: Instant,
}

impl Frame {
    fn count(&self, what: RouteCount, calls: usize) {
        self.region.context().routes.count(&self.route.route.prefix, what, calls as u64);
    }

    fn deadline(&self, call: &Call) -> Instant {
        self.arrived + Duration::from_millis(u64::from(call.deadline_ms))
    }

    fn refuse(&self, calls: Vec<Call>, refusal: &Refusal) {
        self.count(RouteCount::Refused, calls.len());
        // What the two regions disagree on is no fault of the caller.
        let code = if matches!(refusal.code, ErrorCode::Deadline | ErrorCode::Overloaded) {
            refusal.code
        } else {
            ErrorCode::Unavailable
        };
        let text = format!("{}: {}", self.route.refusal().text, refusal.text);
        refuse(&self.region, &self.caller, calls, &Refusal { code, text, field: None, ..refusal.clone() });
    }

    async fn serve(&self, calls: Vec<Call>) {
        let mut per_address = BTreeMap::new();
        for call in &calls {
            *per_address.entry(call.request.ask.address().cloned()).or_insert(0) += 1;
        }
        let mut rest = BTreeMap::new();
        for call in calls {
            // Among others on its address, a call must see their effects.
            let is_alone = per_address.get(&call.request.ask.address().cloned()) == Some(&1);
            let replay = if is_alone {
                timeout_at(self.deadline(&call), self.replay(&call)).await.ok().flatten()
            } else {
                None
            };
            let Some((answer, shard)) = replay else {
                rest.insert(u32::try_from(rest.len()).unwrap_or(u32::MAX), call);
                continue;
            };
            self.count(RouteCount::Replayed, 1);
            self.region.context().observer.served(&[self.caller.served(
                shard,
                (&call.request.ask, call.trace),
                &answer,
            )]);
            self.caller.deliver(vec![(call.id, answer)]);
        }
        if !rest.is_empty()
            && let Err(refusal) = Box::pin(self.forward(&mut rest)).await
        {
            self.refuse(rest.into_values().collect(), &refusal);
        }
    }

    /// The stored result of a claim's request, with its shard.
    async fn replay(&self, call: &Call) -> Option<(Answer, u32)> {
        let (context, Ask::Claim(claim)) = (self.region.context(), &call.request.ask) else { return None };
        let (shard, _) = context.map.now().owner(&claim.address);
        let state =
            Arc::clone(self.region.router.replicas().of(shard).filter(|_| claim.revision.is_none())?.state());
        let (found, at) = match state.records.look_at(&claim.address) {
            (Look::Known(found), at) => (found, at),
            (Look::OnDisk, _) => {
                let (permit, address) = (state.disk_reads.try_acquire()?, claim.address.clone());
                let read = move || {
                    (state.records.get_at(&address).inspect_err(|error| state.note(error)).ok(), permit).0
                };
                aside(read).await??
            }
        };

        // P2 of splits.
        if !at.split.owns(&claim.address) {
            return None;
        }

        let now = self.region.now();
        if !matches!(at.routes.table.as_ref()?.find(&claim.address)?.duty, Duty::Standby(until) if now < until)
        {
            return None;
        }
        let (principal, policies) = (self.caller.principal(), context.map.policies());
        let prepared = hapax_core::prepare_request(
            &call.request,
            principal,
            ReadRights::CALLER,
            &policies.index,
            context.links.format(),
        );
        let Ok(Prepared::Command { command, .. }) = prepared else { return None };
        let reply = hapax_core::read_verb(
            Some(&*found?),
            &command,
            ReadAt { applied: at.time, stamp: now.as_log_time() },
        )?;
        let index = at.position.map_or(0, |position| position.index);
        let witness = Witness { shard, index, position: 0, time: at.time, basis: Basis::Stale };
        matches!(reply, Reply::Replayed(_)).then_some((Answer { reply, witness: Some(witness) }, shard))
    }

    /// Sends calls to the home, and removes each that is answered.
    async fn forward(&self, calls: &mut BTreeMap<u32, Call>) -> Result<(), Refusal> {
        let route = &self.route.route;
        let home = self.route.remote_home().ok_or_else(|| unavailable("the home has just changed"))?;
        let link = &self.region.links_to(home, &route.prefix)?.calls;
        let first_deadline =
            |calls: &BTreeMap<u32, Call>| calls.values().map(|call| self.deadline(call)).min();
        let connected = timeout_at(first_deadline(calls).unwrap_or(self.arrived), link.connect()).await;
        let version = connected.unwrap_or_else(|_| Err(unavailable("it cannot be reached")))?;
        let forwarded = |call: &Call| RegionCall {
            principal: self.caller.principal().clone(),
            deadline_ms: u32::try_from(millis(self.deadline(call) - Instant::now())).unwrap_or(u32::MAX),
            request: call.request.in_format(format_of(version)).into_owned(),
            trace: call.trace.map(|trace| trace.to_string()),
        };
        let ask = RegionAsk::Calls(calls.values().map(forwarded).collect());
        let request = RouteRequest {
            route: route.id,
            prefix: route.prefix.clone(),
            generation: self.route.generation,
            ask,
        };
        let mut sent = link.send(RequestBody::Route(Box::new(request))).await?;
        let changes = Arc::<Notify>::default();
        self.caller.watch(&changes);
        changes.notify_one();
        while let Some(deadline) = first_deadline(calls) {
            tokio::select! {
                biased;
                reply = sent.next() => match reply.inspect_err(|_| sent.note_use(false))? {
                    RegionReply::Answers(answers) => self.pass_on(&sent, calls, answers),
                    _ => return Err(unexpected_reply()),
                },
                () = changes.notified() => {
                    let gone: Vec<u32> = calls.iter().filter(|(_, call)| !self.caller.wants(call.id)).map(|(at, _)| *at).collect();
                    if !gone.is_empty() {
                        let _broken_at_worst = sent.write(RequestBody::Cancel(gone));
                    }
                }
                () = sleep_until(deadline) => {
                    let late = calls.extract_if(.., |_, call| self.deadline(call) <= deadline).map(|(_, call)| call).collect();
                    self.refuse(late, &Refusal::indefinite(ErrorCode::Deadline, "it did not answer before the deadline"));
                }
            }
        }
        Ok(())
    }

    fn pass_on(&self, sent: &Sent, calls: &mut BTreeMap<u32, Call>, answers: Vec<(u32, Answer)>) {
        let mut done = Vec::new();
        for (position, Answer { mut reply, witness }) in answers {
            let Some(call) = calls.remove(&position) else { continue };
            if let Reply::Error(refusal) = &mut reply {
                match refusal.code {
                    // A client must not follow a hint to a node of another cluster.
                    ErrorCode::NotLeader => (refusal.code, refusal.hint) = (ErrorCode::Unavailable, None),
                    ErrorCode::Unauthenticated | ErrorCode::Forbidden => {
                        refusal.text = format!("{}: {}", self.route.refusal().text, refusal.text);
                    }
                    _ => {}
                }
            }
            sent.note_use(!matches!(&reply, Reply::Error(refusal) if refusal.code == ErrorCode::Unavailable));
            let reply = self.access.limit(self.caller.principal(), &call.request.ask, reply);
            done.push((call.id, Answer { reply, witness }));
        }
        self.count(RouteCount::Forwarded, done.len());
        self.caller.deliver(done);
    }
}
