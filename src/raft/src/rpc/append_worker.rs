//! Appends of one connection, in order for each group.
//!
//! openraft accepts a stream of appends and answers them in order; the stream ends at the first one that it does not
//! accept. The sender then drops everything that it has sent after that one and begins a new stream. So appends that
//! are queued here after a refused one are refused with their stream.
//!
//! A group that accepts nothing for a while delays neither the other groups of its connection nor their heartbeats:
//! beyond `QUEUED_APPENDS_MAX`, its appends are refused, and the sender retries later.

use crate::base::types::Types;
use crate::rpc::replies::Replies;
use crate::shard::consensus::convert::{outcome, raft_entry, to_log_id, vote};
use crate::shard::replica::Replica;
use futures_util::{StreamExt, stream};
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::peer::{Append, AppendOutcome, AppendReply};
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use tokio::sync::mpsc::{self, error::TrySendError};

/// Queued appends per group: twice what one sender has in flight, since it starts over if replies are late.
const QUEUED_APPENDS_MAX: usize = 64;

type Request = AppendEntriesRequest<Types>;

/// The numbers of the queued requests, in order; `None` once their stream has ended.
type Numbers = Arc<Mutex<Option<VecDeque<u64>>>>;

/// One stream of appends to a group.
struct Stream {
    requests: mpsc::Sender<Request>,
    numbers: Numbers,
}

/// The result of passing a request to a stream.
#[derive(Debug)]
enum Pushed {
    Queued,
    Full,
    /// The request must go to the next stream.
    Ended(Box<Request>),
}

impl Stream {
    fn push(&self, rpc: u64, request: Request) -> Pushed {
        let mut numbers = self.numbers.lock();
        let Some(numbers) = &mut *numbers else { return Pushed::Ended(Box::new(request)) };
        // Under the lock, so that no reply comes before its number is there.
        match self.requests.try_send(request) {
            Ok(()) => {
                numbers.push_back(rpc);
                Pushed::Queued
            }
            Err(TrySendError::Full(_)) => Pushed::Full,
            Err(TrySendError::Closed(request)) => Pushed::Ended(Box::new(request)),
        }
    }
}

/// The streams of one connection.
pub struct AppendWorkers {
    replies: Replies,
    streams: HashMap<(u32, u64), Stream>,
}

impl AppendWorkers {
    /// For a connection that sends its replies through `replies`.
    #[must_use]
    pub fn new(replies: Replies) -> Self {
        Self { replies, streams: HashMap::new() }
    }

    /// Passes an append to its group. Never waits.
    pub fn append(&mut self, rpc: u64, append: Append, replica: &Arc<Replica>) {
        let key = (append.shard, append.to);
        let mut request = match convert(append) {
            Ok(request) => request,
            Err(why) => return self.replies.refuse(rpc, Refusal::definite(ErrorCode::Invalid, why)),
        };
        if !self.streams.contains_key(&key) {
            // Earlier replicas of the shard on this node get no more appends.
            self.streams.retain(|(shard, _), _| *shard != key.0);
        }
        // At most two attempts: a stream that has ended is replaced by a new one.
        for _ in 0..2 {
            let stream = self.streams.entry(key).or_insert_with(|| start(replica, self.replies.clone()));
            match stream.push(rpc, request) {
                Pushed::Queued => return,
                Pushed::Full => break,
                Pushed::Ended(back) => request = *back,
            }
            self.streams.remove(&key);
        }
        self.replies.refuse(rpc, busy());
    }
}

fn busy() -> Refusal {
    Refusal::definite(ErrorCode::Overloaded, "the replica accepts no more entries for now")
}

/// Ends a stream, so that later requests begin a new one. Returns the numbers of the requests that are unanswered.
fn end(numbers: &Numbers) -> VecDeque<u64> {
    numbers.lock().take().unwrap_or_default()
}

/// Checks what openraft relies on: it would panic on entries that are not consecutive.
fn convert(append: Append) -> Result<Request, String> {
    let (mut next, mut term) = match append.prev {
        Some(prev) => (prev.index.checked_add(1), prev.term),
        None => (Some(0), 0),
    };
    for entry in &append.entries {
        if next != Some(entry.index) || entry.term < term {
            return Err("the entries are not consecutive".to_owned());
        }
        (next, term) = (entry.index.checked_add(1), entry.term);
    }
    let entries: Result<Vec<_>, _> = append.entries.into_iter().map(raft_entry).collect();
    Ok(AppendEntriesRequest {
        vote: vote(append.ballot),
        prev_log_id: append.prev.map(to_log_id),
        entries: entries.map_err(|error| error.to_string())?,
        leader_commit: append.committed.map(to_log_id),
    })
}

/// Starts a stream, and the task that answers its requests.
fn start(replica: &Arc<Replica>, replies: Replies) -> Stream {
    let (requests, queue) = mpsc::channel(QUEUED_APPENDS_MAX);
    let numbers: Numbers = Arc::new(Mutex::new(Some(VecDeque::new())));
    let input = stream::unfold(queue, |mut queue| async move { Some((queue.recv().await?, queue)) });
    let output = replica.raft().stream_append(Box::pin(input));
    // The task lasts as long as the connection. It must not keep the files of a replica that has moved away.
    let (answered, shard) = (Arc::clone(&numbers), Arc::downgrade(replica.state()));
    hapax_host::task::spawn(async move {
        let mut output = std::pin::pin!(output);
        let mut unanswered = VecDeque::new();
        while let Some(result) = output.next().await {
            let number = answered.lock().as_mut().and_then(VecDeque::pop_front);
            let Some(rpc) = number else { break };
            match result {
                Ok(result) => {
                    let outcome = outcome(&result);
                    if !matches!(outcome, AppendOutcome::HigherBallot(_))
                        && let Some(shard) = shard.upgrade()
                    {
                        shard.note_leader_contact();
                    }
                    if !matches!(outcome, AppendOutcome::Success(_)) {
                        // Before the reply is sent.
                        unanswered.append(&mut end(&answered));
                    }
                    replies.send(rpc, AppendReply { outcome });
                }
                Err(fatal) => {
                    unanswered.append(&mut end(&answered));
                    replies.refuse(rpc, Refusal::indefinite(ErrorCode::Unavailable, fatal.to_string()));
                }
            }
        }
        unanswered.append(&mut end(&answered));
        for rpc in unanswered {
            replies.refuse(rpc, busy());
        }
    });
    Stream { requests, numbers }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::types::Vote;

    fn request() -> Request {
        Request { vote: Vote::new(1, 1), prev_log_id: None, entries: Vec::new(), leader_commit: None }
    }

    #[test]
    fn a_group_that_accepts_nothing_delays_no_other() {
        let (requests, mut queue) = mpsc::channel(2);
        let stream = Stream { requests, numbers: Arc::new(Mutex::new(Some(VecDeque::new()))) };
        assert!(matches!(stream.push(1, request()), Pushed::Queued));
        assert!(matches!(stream.push(2, request()), Pushed::Queued));
        assert!(matches!(stream.push(3, request()), Pushed::Full));
        queue.try_recv().expect("one");
        assert!(matches!(stream.push(4, request()), Pushed::Queued));
        assert_eq!(end(&stream.numbers), [1, 2, 4], "the refused request gets no reply from the stream");
        assert!(matches!(stream.push(5, request()), Pushed::Ended(_)));
    }

    #[test]
    fn a_stream_whose_group_is_gone_has_ended() {
        let (requests, queue) = mpsc::channel(2);
        let stream = Stream { requests, numbers: Arc::new(Mutex::new(Some(VecDeque::new()))) };
        drop(queue);
        assert!(matches!(stream.push(1, request()), Pushed::Ended(_)));
    }
}
