//! Forwards calls to the leader, for clients that do not know it.
//!
//! A call is forwarded once. If the other node turns out not to lead and names the node that does, the call goes there,
//! also once; after that its client gets the refusal. If a link breaks while a call is in flight, its outcome is
//! unknown, and that is what the client gets.
//!
//! Calls to the same node arrive there in order, over several messages too, and those of one frame in one message:
//! commands on one address take effect in that order, so a read before a command is answered with the state before it.
//! A redirected call is not sent on if later calls on its address are still in flight or have gone on to another
//! leader: it would arrive after them.

use crate::base::call::{Call, Caller};
use crate::router::{Router, no_leader};
use crate::shard::serve::payload_memory::{self, Share};
use crate::transport::link::{ForwardNumber, ForwardStream};
use crate::transport::link_error::LinkError;
use hapax_core::{Answer, Ask, ErrorCode, Refusal, Reply, Request, TraceParent};
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{Forward, Forwarded};
use hapax_wire::version::{VERSION_OF_TRACES, format_of};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Calls per message, unless a single frame has more.
const MESSAGE_CALLS_MAX: usize = 256;
/// Bytes of requests per message, unless a single frame has more. What a client may send in one frame fits into one
/// frame between nodes, by its bytes and also by the estimate of [`size_bytes`].
const MESSAGE_BYTES_MAX: usize = 4 << 20;
const _: () = assert!(
    hapax_wire::limits::CALLS * REQUEST_OVERHEAD_BYTES + hapax_wire::limits::CLIENT_FRAME_BYTES
        < hapax_wire::limits::PEER_FRAME_BYTES
);

/// A forwarded call that has no answer yet.
struct Out {
    /// Its position among the calls that arrived together.
    position: usize,
    request: Request,
    trace: Option<TraceParent>,
    deadline: Instant,
    redirected: bool,
    /// Whether a later call on its address has gone on to another leader.
    overtaken: bool,
    /// Whether the other node was notified that the caller is gone.
    cancelled: bool,
    _share: Option<Share>,
}

impl Out {
    fn asked(&self) -> (&Ask, Option<TraceParent>) {
        (&self.request.ask, self.trace)
    }

    /// Whether this call came after `other` on the same address.
    fn is_behind(&self, other: &Self) -> bool {
        self.position > other.position
            && other.request.ask.address().is_some_and(|address| self.request.ask.address() == Some(address))
    }
}

/// Forwards calls to `to`, and passes the answers back to `caller`.
pub(crate) fn forward(router: &Arc<Router>, to: NodeId, calls: Vec<Call>, caller: Arc<Caller>) {
    let arrived = Instant::now();
    let mut out = HashMap::new();
    let mut refused = Vec::new();
    let mut bytes = 0;
    let mut calls = calls.into_iter().enumerate().peekable();
    while let Some(first) = calls.next() {
        let number = first.1.frame;
        let mut frame = vec![first];
        while let Some(next) = calls.next_if(|(_, call)| call.frame == number) {
            frame.push(next);
        }
        let size: usize = frame.iter().map(|(_, call)| size_bytes(&call.request)).sum();
        if !out.is_empty()
            && (out.len() + frame.len() > MESSAGE_CALLS_MAX || bytes + size > MESSAGE_BYTES_MAX)
        {
            start(router, to, std::mem::take(&mut out), &caller, bytes);
            bytes = 0;
        }
        bytes += size;
        for (position, call) in frame {
            let deadline = arrived + Duration::from_millis(u64::from(call.deadline_ms));
            let (request, trace) = (call.request, call.trace);
            match router.context().payloads.take(&request.ask) {
                Ok(_share) => {
                    let (redirected, overtaken, cancelled) = (false, false, false);
                    let call_out =
                        Out { position, request, trace, deadline, redirected, overtaken, cancelled, _share };
                    out.insert(call.id, call_out);
                }
                Err(refusal) => {
                    refused.push((call.id, own_refusal(router, &caller, (&request.ask, trace), refusal)))
                }
            }
        }
    }
    if !refused.is_empty() {
        caller.deliver(refused);
    }
    start(router, to, out, &caller, bytes);
}

/// Queues the calls on the link at once, so that later ones follow them. A task handles the answers.
fn start(router: &Arc<Router>, to: NodeId, mut out: HashMap<u64, Out>, caller: &Arc<Caller>, bytes: usize) {
    let link = router.context().links.get(to);
    let format = link.as_ref().and_then(|link| link.format());
    if let Some(format) = format {
        refuse_unknown(router, caller, &mut out, format);
    }
    if out.is_empty() {
        return;
    }
    let sent = match link {
        Some(link) => {
            link.forward(message(&out, caller, format >= Some(format_of(VERSION_OF_TRACES))), bytes)
        }
        None => Err(LinkError::Down),
    };
    match sent {
        Ok(replies) => {
            drop(hapax_host::task::spawn(pass_on(Arc::clone(router), to, out, Arc::clone(caller), replies)))
        }
        Err(error) => {
            forget(router, to, &out);
            refuse(router, caller, out, &Refusal::definite(ErrorCode::Unavailable, error.to_string()));
        }
    }
}

/// Refuses calls that the other node cannot read, since it supports command formats only up to `format`: it would
/// refuse them as invalid, which is permanent.
fn refuse_unknown(router: &Router, caller: &Caller, out: &mut HashMap<u64, Out>, format: u8) {
    let unknown = out.extract_if(|_, call| call.request.ask.check_format(format).is_err());
    let answer = |(id, call): (u64, Out)| {
        let refusal = call.request.ask.check_format(format).err()?;
        Some((id, own_refusal(router, caller, call.asked(), refusal)))
    };
    let refused: Vec<_> = unknown.filter_map(answer).collect();
    if !refused.is_empty() {
        caller.deliver(refused);
    }
}

/// The message for the other node, with the calls in order; with their traces and origin if that node can read them.
fn message(out: &HashMap<u64, Out>, caller: &Caller, has_context: bool) -> Forward {
    let now = Instant::now();
    let mut calls: Vec<(&u64, &Out)> = out.iter().collect();
    calls.sort_unstable_by_key(|(_, call)| call.position);
    let forwarded = |(id, call): (&u64, &Out)| {
        let left = call.deadline.saturating_duration_since(now);
        let deadline_ms = u32::try_from(left.as_millis()).unwrap_or(u32::MAX);
        let (request, trace) = (call.request.clone(), call.trace.filter(|_| has_context));
        let call = hapax_wire::client::Call { id: *id, deadline_ms, request, trace };
        let from = caller.origin().from.filter(|_| has_context).map(|from| from.ip());
        Forwarded { call, principal: caller.principal().clone(), from }
    };
    Forward { hops: 0, calls: calls.into_iter().map(forwarded).collect(), malformed: Vec::new() }
}

async fn pass_on(
    router: Arc<Router>,
    to: NodeId,
    mut out: HashMap<u64, Out>,
    caller: Arc<Caller>,
    (mut replies, number): (ForwardStream, ForwardNumber),
) {
    let mut changes = caller.changes();
    while let Some(earliest) = out.values().map(|call| call.deadline).min() {
        cancel_gone(&router, to, &caller, &mut out, &number);
        tokio::select! {
            answers = replies.recv() => match answers {
                Some(answers) => {
                    let answers = answers.answers.into_iter().map(|answer| (answer.id, answer.answer));
                    deliver(&router, to, &caller, &mut out, answers.collect());
                }
                None => {
                    forget(&router, to, &out);
                    let why = "the connection to the leader broke before it answered";
                    return refuse(&router, &caller, out, &Refusal::indefinite(ErrorCode::Unavailable, why));
                }
            },
            // This cannot fail: the sender is the caller, which is held here.
            _ = changes.changed() => {}
            () = sleep_until(earliest) => {
                let now = Instant::now();
                let late = out.extract_if(|_, call| call.deadline <= now).collect();
                forget(&router, to, &late);
                let why = "the leader did not answer before the deadline";
                refuse(&router, &caller, late, &Refusal::indefinite(ErrorCode::Deadline, why));
            }
        }
    }
}

/// Notifies the other node about callers that are gone, each once.
fn cancel_gone(
    router: &Router,
    to: NodeId,
    caller: &Caller,
    out: &mut HashMap<u64, Out>,
    number: &ForwardNumber,
) {
    let mut gone = Vec::new();
    for (id, call) in out.iter_mut().filter(|(id, call)| !call.cancelled && !caller.wants(**id)) {
        call.cancelled = true;
        gone.push(*id);
    }
    if let (false, Some(link)) = (gone.is_empty(), router.context().links.get(to)) {
        link.cancel_forward(number, gone);
    }
}

/// Passes answers on. A redirected call goes to the node that was named, once.
fn deliver(
    router: &Arc<Router>,
    from: NodeId,
    caller: &Arc<Caller>,
    out: &mut HashMap<u64, Out>,
    answers: Vec<(u64, Answer)>,
) {
    let access = router.context().config.security.access();
    let mut done = Vec::new();
    let mut redirected = Vec::new();
    for (id, answer) in answers {
        let Some(call) = out.remove(&id) else { continue };
        match redirect(&answer) {
            Some(leader) if leader != from && !call.redirected => {
                router.note_leader(call.request.ask.shard(router.context().shards), leader);
                redirected.push((leader, id, Out { redirected: true, cancelled: false, ..call }));
            }
            _ => {
                let not_leader = is_not_leader(&answer);
                if not_leader {
                    router.forget_leader(call.request.ask.shard(router.context().shards), from);
                }
                let mut answer = match &answer.reply {
                    // The client could do nothing with "this node does not lead" from a node that knows no leader either.
                    Reply::Error(refusal) if not_leader && refusal.definite && refusal.hint.is_none() => {
                        own_refusal(router, caller, call.asked(), no_leader())
                    }
                    _ => answer,
                };
                answer.reply = access.limit(caller.principal(), &call.request.ask, answer.reply);
                done.push((id, answer));
            }
        }
    }
    let moved = Refusal::definite(ErrorCode::Unavailable, "leadership of the shard has just moved");
    let mut again: HashMap<NodeId, HashMap<u64, Out>> = HashMap::new();
    for (leader, id, call) in redirected {
        if call.overtaken || out.values().any(|other| other.is_behind(&call)) {
            done.push((id, own_refusal(router, caller, call.asked(), moved.clone())));
        } else {
            // A call in an entry is refused after those that were not in one: it must not be sent on after them.
            out.values_mut().filter(|other| call.is_behind(other)).for_each(|other| other.overtaken = true);
            again.entry(leader).or_default().insert(id, call);
        }
    }
    caller.deliver(done);
    for (leader, calls) in again {
        if leader == router.context().config.node {
            // This node has become the leader; the client's next attempt will find it.
            refuse(router, caller, calls, &moved);
        } else {
            let bytes = calls.values().map(|call| size_bytes(&call.request)).sum();
            start(router, leader, calls, caller, bytes);
        }
    }
}

/// The other node may no longer lead these shards: ask others next time.
fn forget(router: &Router, to: NodeId, out: &HashMap<u64, Out>) {
    let shards: BTreeSet<u32> =
        out.values().map(|call| call.request.ask.shard(router.context().shards)).collect();
    for shard in shards {
        router.forget_leader(shard, to);
    }
}

fn is_not_leader(answer: &Answer) -> bool {
    matches!(&answer.reply, Reply::Error(refusal) if refusal.code == ErrorCode::NotLeader)
}

fn redirect(answer: &Answer) -> Option<NodeId> {
    match &answer.reply {
        Reply::Error(refusal) if refusal.code == ErrorCode::NotLeader && refusal.definite => {
            refusal.hint.as_ref().map(|hint| NodeId::from_u64(hint.node))
        }
        _ => None,
    }
}

fn refuse(router: &Router, caller: &Caller, out: HashMap<u64, Out>, refusal: &Refusal) {
    let answer = |(id, call): (u64, Out)| (id, own_refusal(router, caller, call.asked(), refusal.clone()));
    caller.deliver(out.into_iter().map(answer).collect());
}

/// An answer that this node gives in place of the leader. It is reported here, since a leader that died reports nothing.
fn own_refusal(
    router: &Router,
    caller: &Caller,
    asked: (&Ask, Option<TraceParent>),
    refusal: Refusal,
) -> Answer {
    let (answer, context) = (Answer::refused(refusal), router.context());
    context.observer.refused(&[caller.served(asked.0.shard(context.shards), asked, &answer)]);
    answer
}

/// Upper estimate of a request's size on the wire without its payload, bytes.
const REQUEST_OVERHEAD_BYTES: usize = 4096;

/// Upper estimate of a request's size on the wire.
fn size_bytes(request: &Request) -> usize {
    REQUEST_OVERHEAD_BYTES + payload_memory::size_bytes(&request.ask)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::request::GetAsk;
    use hapax_core::{Address, Key, Operation, Tenant};

    fn get(position: usize, key: &str) -> Out {
        let (tenant, operation) = (Tenant::new("acme").unwrap(), Operation::new("pay").unwrap());
        let address = Address::new(&tenant, &operation, &Key::new(key).unwrap());
        let ask = Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false });
        let request = Request { not_after: None, ask };
        Out {
            position,
            request,
            trace: None,
            deadline: Instant::now(),
            redirected: false,
            overtaken: false,
            cancelled: false,
            _share: None,
        }
    }

    /// In a simulated run, a get was answered by the claim after it: the get was refused first, and went on to the next
    /// leader alone.
    #[test]
    fn only_later_calls_on_the_same_address_keep_a_call_from_being_redirected() {
        assert!(get(3, "k").is_behind(&get(1, "k")));
        assert!(!get(1, "k").is_behind(&get(3, "k")) && !get(3, "other").is_behind(&get(1, "k")));
    }
}
