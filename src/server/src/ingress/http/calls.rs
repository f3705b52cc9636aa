//! Calls to the node in this process.
//!
//! Contract: each call is answered once. If the caller hangs up, its call is withdrawn: whatever it waited for is not
//! granted afterwards.

use super::strict_json::invalid;
use super::trace_context::TraceContext;
use super::waiters::Waiters;
use crate::security::Identified;
use crate::service::{Service, payload_bytes};
use hapax_core::flow::StepReply;
use hapax_core::{Answer, Ask, ErrorCode, Refusal, Reply, Request};
use hapax_raft::base::call::{Call, Caller, ReplySink};
use hapax_raft::base::security::Security;
use hapax_raft::router::is_between_leaders;
use hapax_raft::shard::serve::scheduler::refusals;
use parking_lot::Mutex;
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

/// The time limit for a call, in addition to its own wait.
const CALL_TIMEOUT_MS: u32 = 10_000;
/// The node answers at the deadline; this is how much longer the API waits for it.
const LATE_ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// For how long after its arrival a call goes again: enough for a hand-over. After an election the caller retries, perhaps elsewhere.
const HAND_OVER_TIMEOUT: Duration = Duration::from_millis(300);
/// The first pause before that. Each further one is three times as long.
const HAND_OVER_BACKOFF: Duration = Duration::from_millis(6);
/// The maximum size of all answers to one request, before they are converted to JSON, bytes.
pub(super) const ANSWER_BYTES: usize = 8 << 20;

/// Collects the answers to one request. Bounded: each call is answered once, and large answers beyond [`ANSWER_BYTES`]
/// are omitted.
#[derive(Default)]
struct Gathered {
    answers: Vec<Option<Answer>>,
    /// The number of calls without an answer.
    left: usize,
    bytes: usize,
    /// Notified when all calls have been answered.
    whole: Option<oneshot::Sender<()>>,
}

impl Gathered {
    fn add(&mut self, id: u64, mut answer: Answer) {
        let Some(slot) = usize::try_from(id).ok().and_then(|at| self.answers.get_mut(at)) else { return };
        let bytes = payload_bytes(&answer);
        if self.bytes > 0 && self.bytes + bytes > ANSWER_BYTES {
            leave_out(&mut answer);
        }
        self.bytes += bytes;
        if slot.replace(answer).is_none() {
            self.left -= 1;
        }
    }
}

struct Sink(Arc<Mutex<Gathered>>);

impl ReplySink for Sink {
    fn deliver(&self, answers: Vec<(u64, Answer)>) {
        let mut gathered = self.0.lock();
        for (id, answer) in answers {
            gathered.add(id, answer);
        }
        if gathered.left == 0
            && let Some(whole) = gathered.whole.take()
        {
            // The request may have ended meanwhile.
            let _gone = whole.send(());
        }
    }
}

/// Replaces an answer whose call had no effect. Grants are small and never omitted: the holder must receive them.
pub(super) fn leave_out(answer: &mut Answer) {
    let is_stored = |step: &StepReply| matches!(step, StepReply::Replay(_) | StepReply::Arguments(_));
    if matches!(answer.reply, Reply::Replayed(_) | Reply::State(_) | Reply::InDoubt(_))
        || matches!(&answer.reply, Reply::Step(step) if is_stored(step))
    {
        let text = "the answers of this batch exceed 8 MiB; send this call separately";
        answer.reply = Reply::Error(Refusal::definite(ErrorCode::TooLarge, text));
    }
}

/// Withdraws the calls if it is dropped before they are answered, which happens when the caller hangs up.
struct UntilHungUp {
    caller: Arc<Caller>,
    gathered: Arc<Mutex<Gathered>>,
}

impl Drop for UntilHungUp {
    fn drop(&mut self) {
        if self.gathered.lock().left > 0 {
            self.caller.close();
        }
    }
}

/// A caller's access to the node.
pub(super) struct Line<'a> {
    pub(super) service: &'a dyn Service,
    pub(super) caller: Identified,
    pub(super) security: &'a Arc<Security>,
    /// The trace of all its calls.
    pub(super) trace: TraceContext,
    /// Where a call that waits needs a place, if it holds a connection meanwhile.
    pub(super) waiters: Option<&'a Waiters>,
}

impl Line<'_> {
    /// How many of these calls are within the client's rate limit.
    fn within_rate(&self, calls: usize) -> usize {
        let principal = &self.caller.principal;
        match (self.security.usage(principal), self.security.access().rate(principal)) {
            (Some(usage), Some(rate)) => usage.may_call(calls, rate, Instant::now()),
            _ => calls,
        }
    }

    fn over_rate(&self, ask: &Ask) -> Answer {
        let (answer, caller) = (Answer::refused(refusals::over_rate()), self.caller(Sink(Arc::default())));
        self.service.refused((ask, self.trace.parent), &answer, &caller);
        answer
    }

    fn caller(&self, sink: Sink) -> Arc<Caller> {
        let principal = self.caller.principal.clone();
        let usage = self.security.usage(&principal);
        let (known, open) = ((self.caller.origin(), usage), Arc::new(AtomicBool::new(true)));
        Caller::traced(principal, known, Box::new(sink), open, self.trace.state.clone())
    }

    /// Completes when a waiting caller's permission is revoked; for a short call this is not needed.
    async fn until_distrusted(&self, wait_ms: u64) -> Refusal {
        if wait_ms == 0 {
            return std::future::pending().await;
        }
        self.caller.clone().until_distrusted(Arc::clone(self.security)).await
    }
}

/// Returns the answers to these calls, in order. Calls on the same address also take effect in order.
pub(super) async fn answers(line: &Line<'_>, mut requests: Vec<Request>, wait_ms: u64) -> Vec<Answer> {
    let too_many = requests.split_off(line.within_rate(requests.len()));
    let refused: Vec<Answer> = too_many.iter().map(|request| line.over_rate(&request.ask)).collect();
    let mut answers =
        if requests.is_empty() { Vec::new() } else { across_leaders(line, requests, wait_ms).await };
    answers.extend(refused);
    answers
}

/// The same, but calls that meet a change of leader go again, as the native client would send them.
async fn across_leaders(line: &Line<'_>, requests: Vec<Request>, wait_ms: u64) -> Vec<Answer> {
    let end = Instant::now() + HAND_OVER_TIMEOUT;
    let mut answers = all(line, requests.clone(), wait_ms).await;
    let mut backoff = HAND_OVER_BACKOFF;
    while answers.iter().any(|it| is_between_leaders(&it.reply)) && Instant::now() + backoff < end {
        // A call must not take effect after a later one on its address.
        let mut served = HashSet::new();
        let mut again = Vec::new();
        for (at, (request, answer)) in requests.iter().zip(&answers).enumerate().rev() {
            if !is_between_leaders(&answer.reply) {
                served.extend(request.ask.address());
            } else if request.ask.address().is_none_or(|address| !served.contains(address)) {
                again.push(at);
            }
        }
        if again.is_empty() {
            break;
        }

        sleep(backoff).await;
        backoff *= 3;
        let repeated = again.iter().rev().map(|at| requests[*at].clone()).collect();
        for (at, answer) in again.iter().rev().zip(all(line, repeated, wait_ms).await) {
            answers[*at] = answer;
        }
    }
    answers
}

async fn all(line: &Line<'_>, requests: Vec<Request>, wait_ms: u64) -> Vec<Answer> {
    let (whole, is_whole) = oneshot::channel();
    let answers = requests.iter().map(|_| None).collect();
    let gathered = Gathered { answers, left: requests.len(), bytes: 0, whole: Some(whole) };
    let gathered = Arc::new(Mutex::new(gathered));
    let caller = line.caller(Sink(Arc::clone(&gathered)));
    let waiting = UntilHungUp { caller, gathered };
    let deadline_ms = u32::try_from(wait_ms).unwrap_or(u32::MAX).saturating_add(CALL_TIMEOUT_MS);
    let end = Duration::from_millis(deadline_ms.into()) + LATE_ANSWER_TIMEOUT;
    let marks: Vec<bool> = requests.iter().map(|it| matches!(&it.ask, Ask::Renew(ask) if ask.mark)).collect();
    let call = |(id, request)| Call { id, deadline_ms, frame: 0, request, trace: line.trace.parent };
    line.service.submit((0..).zip(requests).map(call).collect(), &waiting.caller);
    let missing = tokio::select! {
        biased;
        // Missing answers are filled in below.
        _ = timeout(end, is_whole) => late(),
        refusal = line.until_distrusted(wait_ms) => refusal,
    };
    let answers = std::mem::take(&mut waiting.gathered.lock().answers);
    if answers.iter().any(Option::is_none) {
        // Calls that are still waiting must not be granted, because no caller would be notified.
        waiting.caller.close();
    }
    let answers =
        answers.into_iter().map(|answer| answer.unwrap_or_else(|| Answer::refused(missing.clone())));
    answers.zip(marks).map(|(answer, marks)| if marks { marked(answer) } else { answer }).collect()
}

/// A mark sent with a renewal that was overtaken by one with a higher `seq` is not set. The holder must not continue as
/// if it were.
fn marked(answer: Answer) -> Answer {
    match &answer.reply {
        Reply::Renewed(it) if !it.marked => {
            let refusal =
                invalid("seq", "is not higher than that of the last renewal, so the mark is not set");
            Answer { reply: Reply::Error(refusal), ..answer }
        }
        _ => answer,
    }
}

/// Returns the answer to one call. It does not wait if too many do.
pub(super) async fn answer(line: &Line<'_>, mut request: Request, mut wait_ms: u64) -> Answer {
    let waiters = line.waiters.filter(|_| wait_ms > 0);
    let place = waiters.map(|waiters| waiters.admit(line.security.usage(&line.caller.principal)));
    if let Some(None) = place {
        wait_ms = 0;
        match &mut request.ask {
            Ask::Claim(claim) => claim.wait_ms = 0,
            Ask::Get(get) => get.wait_ms = 0,
            _ => {}
        }
    }
    answers(line, vec![request], wait_ms).await.pop().unwrap_or_else(|| Answer::refused(late()))
}

fn late() -> Refusal {
    Refusal::indefinite(ErrorCode::Deadline, "the node did not answer in time")
}
