//! Pipelined appends to one follower of one group.
//!
//! Contract: the next request is sent before the last one's reply has arrived, up to a window. Replies are passed on in
//! the order of the requests. Anything but a success ends the stream, and openraft begins another one.
//!
//! An append without entries only announces how far the log is committed. The next entries announce that too, and under
//! load they follow a moment later. So such a notice waits for them briefly, and is dropped when they come; otherwise
//! each entry would cost twice as many messages. A follower applies entries later by that delay, on which no answer to
//! a caller depends.

use crate::base::types::{RaftLogId, Types};
use crate::shard::consensus::convert::{to_log_id, vote};
use futures_util::{Stream, StreamExt, stream};
use hapax_wire::peer::AppendOutcome;
use openraft::errors::RPCError;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of appends in flight to one follower of one group.
const APPENDS_IN_FLIGHT_MAX: usize = 32;

/// How long a commit notice waits for entries to go with. The followers of an idle group lag by that, which is less
/// than the time until the next heartbeat.
const NOTICE_DELAY_MAX: Duration = Duration::from_millis(20);

/// Sends requests to the follower and receives their replies.
pub(super) trait Transport: Sync {
    /// A request that has no reply yet.
    type Sent: Send;

    /// Sends a request, without waiting.
    fn send(&self, request: &AppendEntriesRequest<Types>) -> Result<Self::Sent, RPCError<Types>>;

    /// Waits for a request's reply, until its deadline.
    fn outcome(
        &self,
        sent: &mut Self::Sent,
    ) -> impl Future<Output = Result<AppendOutcome, RPCError<Types>>> + Send;
}

/// The result of a request, for openraft.
type Reply = Result<AppendResult<Types>, RPCError<Types>>;

/// The replies to the requests of `input`.
pub(super) fn pipeline<'a, W, S>(transport: &'a W, input: S) -> impl Stream<Item = Reply> + Send + 'a
where
    W: Transport,
    S: Stream<Item = AppendEntriesRequest<Types>> + Unpin + Send + 'a,
{
    let pipeline =
        Pipeline { transport, input: Some(input), in_flight: VecDeque::new(), notice: None, done: false };
    stream::unfold(pipeline, Pipeline::next)
}

struct Pipeline<'a, W: Transport, S> {
    transport: &'a W,
    input: Option<S>,
    in_flight: VecDeque<InFlight<W::Sent>>,
    notice: Option<Notice>,
    done: bool,
}

/// An append that has no reply yet.
struct InFlight<T> {
    prev: Option<RaftLogId>,
    last: Option<RaftLogId>,
    sent: T,
}

/// A request without entries that waits for one with entries, and until when.
///
/// openraft considers it sent, and treats the reply to another request that ends at the same entry as its reply. So the
/// times at which openraft last heard from followers may be later than the truth. No answer to a caller relies on them
/// ([`crate::shard::consensus::leadership`]).
struct Notice {
    request: AppendEntriesRequest<Types>,
    until: Instant,
}

impl<W, S> Pipeline<'_, W, S>
where
    W: Transport,
    S: Stream<Item = AppendEntriesRequest<Types>> + Unpin,
{
    /// The next reply; sends further requests while waiting for it.
    async fn next(mut self) -> Option<(Reply, Self)> {
        loop {
            let has_more = self.input.is_some() || !self.in_flight.is_empty() || self.notice.is_some();
            if self.done || !has_more {
                return None;
            }
            let may_send = self.input.is_some() && self.in_flight.len() < APPENDS_IN_FLIGHT_MAX;
            let until = self.notice.as_ref().map(|notice| notice.until);
            let front = self.in_flight.front_mut();
            let failed = tokio::select! {
                biased;
                outcome = outcome_of(self.transport, front) => {
                    let front = self.in_flight.pop_front()?;
                    return Some((self.reply(&front, outcome), self));
                }
                request = next_request(&mut self.input), if may_send => self.take(request),
                () = at(until) => self.send_notice(),
            };
            // Replies in flight are lost with this stream, as openraft expects of one that ends with an error.
            if let Err(error) = failed {
                self.done = true;
                return Some((Err(error), self));
            }
        }
    }
}

impl<W: Transport, S> Pipeline<'_, W, S> {
    /// Sends a request, or delays it for a while. `None` is the end of the requests, which leaves nothing to wait for.
    fn take(&mut self, request: Option<AppendEntriesRequest<Types>>) -> Result<(), RPCError<Types>> {
        let Some(request) = request else {
            self.input = None;
            return self.send_notice();
        };
        if request.entries.is_empty() {
            let until =
                self.notice.as_ref().map_or_else(|| Instant::now() + NOTICE_DELAY_MAX, |notice| notice.until);
            self.notice = Some(Notice { request, until });
            return Ok(());
        }
        self.notice = None;
        self.send(&request)
    }

    /// Sends the notice that waits.
    fn send_notice(&mut self) -> Result<(), RPCError<Types>> {
        match self.notice.take() {
            Some(notice) => self.send(&notice.request),
            None => Ok(()),
        }
    }

    fn send(&mut self, request: &AppendEntriesRequest<Types>) -> Result<(), RPCError<Types>> {
        let prev = request.prev_log_id;
        let last = request.entries.last().map(|entry| entry.log_id).or(prev);
        self.in_flight.push_back(InFlight { prev, last, sent: self.transport.send(request)? });
        Ok(())
    }

    /// The meaning of a request's outcome for openraft. Ends the stream if it must not continue.
    fn reply(
        &mut self,
        request: &InFlight<W::Sent>,
        outcome: Result<AppendOutcome, RPCError<Types>>,
    ) -> Reply {
        self.done = !matches!(outcome, Ok(AppendOutcome::Success(_)));
        Ok(match outcome? {
            AppendOutcome::Success(_) => Ok(request.last),
            AppendOutcome::Partial(upto) => Ok(upto.map(to_log_id)),
            AppendOutcome::HigherBallot(higher) => Err(AppendError::HigherVote(vote(higher))),
            // Without a `prev` there is nothing to conflict with, and a missing replica is no conflict either: the
            // transport has handled both.
            AppendOutcome::Conflict | AppendOutcome::Gone => match request.prev {
                Some(prev) => Err(AppendError::Conflict { log_id: prev, hint: None }),
                None => Ok(None),
            },
        })
    }
}

/// Waits for the reply to the oldest request; for ever if there is none.
async fn outcome_of<W: Transport>(
    transport: &W,
    front: Option<&mut InFlight<W::Sent>>,
) -> Result<AppendOutcome, RPCError<Types>> {
    match front {
        Some(in_flight) => transport.outcome(&mut in_flight.sent).await,
        None => std::future::pending().await,
    }
}

async fn next_request<S: Stream<Item = AppendEntriesRequest<Types>> + Unpin>(
    input: &mut Option<S>,
) -> Option<AppendEntriesRequest<Types>> {
    match input {
        Some(input) => input.next().await,
        None => None,
    }
}

/// Waits until `time`; for ever if there is none.
async fn at(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::types::{Entry, Vote, log_id};
    use futures_util::FutureExt;
    use hapax_store::log::LogPosition;
    use parking_lot::Mutex;
    use std::pin::Pin;
    use tokio::sync::{mpsc, oneshot};

    type Request = AppendEntriesRequest<Types>;

    /// The requests that were sent: the committed index that they announce, and the number of their entries. Each is
    /// answered when the test says so.
    #[derive(Default)]
    struct Recorded {
        sent: Mutex<Vec<(u64, usize)>>,
        replies: Mutex<VecDeque<oneshot::Sender<AppendOutcome>>>,
    }

    impl Recorded {
        fn sent(&self) -> Vec<(u64, usize)> {
            self.sent.lock().clone()
        }

        fn succeed(&self) {
            let reply = self.replies.lock().pop_front().expect("a request is in flight");
            let _gone = reply.send(AppendOutcome::Success(None));
        }
    }

    impl Transport for Recorded {
        type Sent = oneshot::Receiver<AppendOutcome>;

        fn send(&self, request: &Request) -> Result<Self::Sent, RPCError<Types>> {
            let committed = request.leader_commit.map_or(0, |id| id.index);
            self.sent.lock().push((committed, request.entries.len()));
            let (reply, sent) = oneshot::channel();
            self.replies.lock().push_back(reply);
            Ok(sent)
        }

        async fn outcome(&self, sent: &mut Self::Sent) -> Result<AppendOutcome, RPCError<Types>> {
            Ok(sent.await.expect("answered"))
        }
    }

    fn at_index(index: u64) -> RaftLogId {
        log_id(LogPosition { term: 1, index })
    }

    /// A request of the leader of term 1, with this many entries after the committed ones.
    fn request(committed: u64, entries: u64) -> Request {
        let entry = |n| Entry { log_id: at_index(committed + n), payload: openraft::EntryPayload::Blank };
        AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(at_index(committed)),
            leader_commit: Some(at_index(committed)),
            entries: (1..=entries).map(entry).collect(),
        }
    }

    type Input = Pin<Box<dyn Stream<Item = Request> + Send>>;

    fn input() -> (mpsc::UnboundedSender<Request>, Input) {
        let (requests, mut receiver) = mpsc::unbounded_channel();
        (requests, Box::pin(stream::poll_fn(move |context| receiver.poll_recv(context))))
    }

    async fn pass(ms: u64) {
        tokio::time::advance(Duration::from_millis(ms)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_notice_goes_with_the_entries_that_follow() {
        let (transport, (requests, input)) = (Recorded::default(), input());
        let mut replies = Box::pin(pipeline(&transport, input));
        requests.send(request(1, 2)).expect("taken");
        requests.send(request(3, 0)).expect("taken");
        assert!(replies.next().now_or_never().is_none());
        assert_eq!(transport.sent(), [(1, 2)], "the notice waits");
        pass(19).await;
        requests.send(request(3, 1)).expect("taken");
        assert!(replies.next().now_or_never().is_none());
        pass(100).await;
        assert!(replies.next().now_or_never().is_none());
        assert_eq!(transport.sent(), [(1, 2), (3, 1)], "the entries carried the notice");
        for index in [3, 4] {
            transport.succeed();
            let reply = replies.next().await.expect("a reply").expect("no transport error");
            assert_eq!(reply, Ok(Some(at_index(index))));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_commit_notice_goes_alone_if_no_entries_follow() {
        let (transport, (requests, input)) = (Recorded::default(), input());
        let mut replies = Box::pin(pipeline(&transport, input));
        requests.send(request(3, 0)).expect("taken");
        assert!(replies.next().now_or_never().is_none());
        pass(15).await;
        // A newer notice replaces the older one, but keeps its time.
        requests.send(request(4, 0)).expect("taken");
        assert!(replies.next().now_or_never().is_none());
        pass(4).await;
        assert!(replies.next().now_or_never().is_none());
        assert_eq!(transport.sent(), []);
        pass(1).await;
        assert!(replies.next().now_or_never().is_none());
        assert_eq!(transport.sent(), [(4, 0)]);
        transport.succeed();
        let reply = replies.next().await.expect("a reply").expect("no transport error");
        assert_eq!(reply, Ok(Some(at_index(4))));
    }

    #[tokio::test(start_paused = true)]
    async fn a_probe_does_not_wait() {
        let (transport, (requests, input)) = (Recorded::default(), input());
        let mut replies = Box::pin(pipeline(&transport, input));
        // A probe is the only request of its stream.
        requests.send(request(3, 0)).expect("taken");
        drop(requests);
        assert!(replies.next().now_or_never().is_none());
        assert_eq!(transport.sent(), [(3, 0)]);
        transport.succeed();
        assert!(replies.next().await.expect("a reply").is_ok());
        assert!(replies.next().await.is_none(), "the stream ends with its requests");
    }
}
