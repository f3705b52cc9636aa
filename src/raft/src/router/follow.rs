//! Follows calls whose addresses a split is moving, so that their callers see no `moved`.
//!
//! Contract: a call is sent again only after a definite refusal, to child and parent in turn, until its deadline. The calls on one
//! address go again together and in order; one that a later call has overtaken is refused instead.

use super::forward::just_moved;
use super::{Router, Rules, Turn};
use crate::base::call::{Call, Caller, ReplySink};
use hapax_core::request::{ClaimAsk, GetAsk};
use hapax_core::split::is_moved;
use hapax_core::{Address, Answer, Ask, ErrorCode, Refusal, Reply, Request};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// The pause before calls go again. It doubles with each round.
const MOVED_BACKOFF: Duration = Duration::from_millis(1);
pub(super) const MOVED_BACKOFF_MAX: Duration = Duration::from_millis(16);

type Answers = mpsc::UnboundedReceiver<Vec<(u64, Answer)>>;

struct Collect(mpsc::UnboundedSender<Vec<(u64, Answer)>>);

impl ReplySink for Collect {
    fn deliver(&self, answers: Vec<(u64, Answer)>) {
        let _ended = self.0.send(answers);
    }
}

/// Sends copies of a caller's calls, and takes their answers in its place.
#[derive(Clone)]
pub(super) struct Proxy {
    pub(super) router: Arc<Router>,
    pub(super) caller: Arc<Caller>,
    pub(super) rules: Rules,
    pub(super) arrived: Instant,
}

impl Proxy {
    /// Routes copies with what is left of their deadlines and waits.
    pub(super) fn send(&self, calls: &[Call], turn: Turn) -> Answers {
        let (answers, received) = mpsc::unbounded_channel();
        let passed_ms = u32::try_from(self.arrived.elapsed().as_millis()).unwrap_or(u32::MAX);
        let copies = calls.iter().map(|call| after(call, passed_ms)).collect();
        let rules = Rules { turn: Some(turn), ..self.rules.clone() };
        self.router.route(copies, &self.caller.with_sink(Box::new(Collect(answers))), &rules);
        received
    }

    /// Whether a call has the time and the caller for another round.
    pub(super) fn may_repeat(&self, call: &Call) -> bool {
        let deadline = Duration::from_millis(call.deadline_ms.into());
        self.arrived.elapsed() + 2 * MOVED_BACKOFF_MAX < deadline && self.caller.wants(call.id)
    }

    /// Routes these calls now, and again while they are moved.
    pub(super) fn follow(&self, calls: Vec<Call>) {
        let mut lines: BTreeMap<Option<Address>, Vec<Call>> = BTreeMap::new();
        for call in calls {
            lines.entry(call.request.ask.address().cloned()).or_default().push(call);
        }
        for line in lines.into_values() {
            let answers = self.send(&line, Turn::Owner);
            hapax_host::task::spawn(self.clone().follow_line(line, answers));
        }
    }

    async fn follow_line(mut self, mut line: Vec<Call>, mut answers: Answers) {
        let mut backoff = MOVED_BACKOFF;
        for turn in [Turn::Child, Turn::Owner].into_iter().cycle() {
            line = self.pass_on(line, answers).await;
            if line.is_empty() {
                return;
            }

            sleep(backoff).await;
            backoff = (2 * backoff).min(MOVED_BACKOFF_MAX);

            for call in &mut line {
                drop_mark_after_wait(&mut call.request);
            }
            self.rules.access = self.router.context().config.security.access();
            answers = self.send(&line, turn);
        }
    }

    /// Delivers the answers of one round; returns the calls that go again.
    async fn pass_on(&self, line: Vec<Call>, mut answers: Answers) -> Vec<Call> {
        let mut moved = Vec::new();
        let mut open = line.len();
        while open > 0
            && let Some(mut given) = answers.recv().await
        {
            open = open.saturating_sub(given.len());
            moved.extend(given.extract_if(.., |(_, answer)| goes_again(&answer.reply)).map(|(id, _)| id));
            if !given.is_empty() {
                self.caller.deliver(given);
            }
        }

        let last_answered = line.iter().rposition(|call| !moved.contains(&call.id));
        let mut again = Vec::new();
        for (position, call) in line.into_iter().enumerate().filter(|(_, call)| moved.contains(&call.id)) {
            if Some(position) > last_answered && self.may_repeat(&call) {
                again.push(call);
            } else {
                self.refuse(&call);
            }
        }
        again
    }

    /// Gives up a call of which every copy was refused.
    pub(super) fn refuse(&self, call: &Call) {
        let refusal = Refusal::definite(ErrorCode::Unavailable, "the shard is being split");
        self.router.answer_now(
            &self.caller,
            self.router.shard_of(&call.request.ask),
            call,
            Reply::Error(refusal),
        );
    }
}

/// Two nodes may differ on the owner, and then send a call to each other.
pub(super) fn goes_again(reply: &Reply) -> bool {
    let Reply::Error(refusal) = reply else { return false };
    is_moved(reply) || (refusal.definite && refusal.hint.is_some()) || *refusal == just_moved()
}

/// Whether it may wait for another caller's claim to end.
pub(super) fn may_wait(ask: &Ask) -> bool {
    matches!(ask, Ask::Claim(ClaimAsk { wait_ms: 1.., .. }) | Ask::Get(GetAsk { wait_ms: 1.., .. }))
}

/// As in the scheduler, a claim that may have waited gets no mark. One without `not_after` keeps it, and so stays invalid.
/// Its caller then sets the mark itself, so its lapse is still no doubt.
fn drop_mark_after_wait(request: &mut Request) {
    if let Ask::Claim(claim) = &mut request.ask {
        claim.resumable |= claim.mark;
        claim.mark &= claim.wait_ms == 0 || request.not_after.is_none();
    }
}

fn after(call: &Call, passed_ms: u32) -> Call {
    let mut request = call.request.clone();
    match &mut request.ask {
        Ask::Claim(claim) => claim.wait_ms = claim.wait_ms.saturating_sub(passed_ms.into()),
        Ask::Get(get) => get.wait_ms = get.wait_ms.saturating_sub(passed_ms.into()),
        _ => {}
    }
    Call { request, deadline_ms: call.deadline_ms.saturating_sub(passed_ms), ..*call }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::{Fields, Key, LogTime, Nonce, Operation, Tenant};

    fn sent_again(wait_ms: u64, not_after: Option<LogTime>) -> ClaimAsk {
        let (tenant, operation) = (Tenant::new("acme").unwrap(), Operation::new("pay").unwrap());
        let ask = Ask::Claim(ClaimAsk {
            address: Address::new(&tenant, &operation, &Key::new("key").unwrap()),
            fingerprint: None,
            fields: Fields::default(),
            nonce: Nonce::try_from([1; 16]).unwrap(),
            lease_ms: None,
            wait_ms,
            first_sent: None,
            label: None,
            trace: None,
            value: None,
            revision: None,
            mark: true,
            resumable: false,
            dated: None,
            is_lasting: false,
            flow: None,
            holder: None,
        });

        let mut request = Request { not_after, ask };
        drop_mark_after_wait(&mut request);
        let Ask::Claim(claim) = request.ask else { unreachable!("it stays a claim") };
        claim
    }

    #[test]
    fn only_a_valid_claim_that_waits_loses_its_mark() {
        assert!(!sent_again(1, Some(LogTime(9))).mark);
        assert!(sent_again(0, Some(LogTime(9))).mark);
        assert!(sent_again(1, None).mark);
    }

    #[test]
    fn a_claim_without_its_mark_is_still_of_a_caller_that_sets_one() {
        assert!(sent_again(1, Some(LogTime(9))).resumable);
    }
}
