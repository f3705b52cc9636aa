//! Outgoing replies to one peer, in any order.

use crate::transport::connection::write_out;
use bytes::BytesMut;
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::peer::{ForwardReplies, PeerBody, PeerFrame, Refused};
use std::io;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Maximum number of replies that wait for a peer to read them; a peer that does not read is disconnected.
const QUEUED_REPLIES_MAX: usize = 65_536;
/// How long one write may take before the peer counts as gone.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of one write.
const WRITE_BYTES_MAX: usize = 1 << 20;

/// The queue for the replies of one connection; cheap to clone.
#[derive(Clone)]
pub struct Replies(mpsc::Sender<(u64, PeerBody)>);

impl Replies {
    /// An empty queue, and its receiver for [`write_replies`].
    #[must_use]
    pub fn new() -> (Self, mpsc::Receiver<(u64, PeerBody)>) {
        let (replies, queue) = mpsc::channel(QUEUED_REPLIES_MAX);
        (Self(replies), queue)
    }

    /// Queues a reply. A full queue means that the peer does not read: the reply is dropped, and the writer's timeout
    /// ends the connection.
    pub fn send(&self, rpc: u64, body: impl Into<PeerBody>) {
        let _dropped_with_its_connection = self.0.try_send((rpc, body.into()));
    }

    /// Queues the refusal of a request.
    pub fn refuse(&self, rpc: u64, refusal: Refusal) {
        self.send(rpc, Refused { refusal });
    }
}

/// Writes what is queued until the connection ends.
///
/// # Errors
/// When the socket fails, or the peer does not read.
pub async fn write_replies(
    mut write: tokio::io::WriteHalf<crate::base::security::Stream>,
    mut queue: mpsc::Receiver<(u64, PeerBody)>,
) -> io::Result<()> {
    let mut out = BytesMut::new();
    while let Some((rpc, body)) = queue.recv().await {
        put(&mut out, rpc, body);
        // Let other tasks that are ready queue their replies first: one write for all of them.
        tokio::task::yield_now().await;
        while out.len() < WRITE_BYTES_MAX {
            let Ok((rpc, body)) = queue.try_recv() else { break };
            put(&mut out, rpc, body);
        }
        timeout(WRITE_TIMEOUT, write_out(&mut write, &out)).await.map_err(|_| io::ErrorKind::TimedOut)??;
        out.clear();
    }
    Ok(())
}

/// Encodes a reply. Answers that do not fit into one frame are split over several.
fn put(out: &mut BytesMut, rpc: u64, body: PeerBody) {
    let frame = PeerFrame { rpc, body };
    let Err(fault) = frame.put(out) else { return };
    if let PeerBody::ForwardReplies(ForwardReplies { mut answers }) = frame.body
        && answers.len() > 1
    {
        let rest = answers.split_off(answers.len() / 2);
        put(out, rpc, ForwardReplies { answers }.into());
        put(out, rpc, ForwardReplies { answers: rest }.into());
    } else {
        let refusal = Refusal::definite(ErrorCode::TooLarge, fault.to_string());
        let frame = PeerFrame { rpc, body: Refused { refusal }.into() };
        if let Err(fault) = frame.put(out) {
            tracing::error!(%fault, "could not encode a reply to a peer");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::reply::Replayed;
    use hapax_core::{Answer, LogTime, Metadata, OutcomeClass, Reply};
    use hapax_wire::Decoder;
    use hapax_wire::peer::ForwardedAnswer;

    #[test]
    fn answers_that_do_not_fit_one_frame_go_in_several() {
        let replayed = Replayed {
            class: OutcomeClass::Success,
            result: vec![7; hapax_core::limits::RESULT_BYTES].into(),
            metadata: Metadata::default(),
            completed_at: LogTime(1),
            expires_at: LogTime(2),
            attempt: 1,
            first_trace: None,
        };
        let answer = Answer { reply: Reply::Replayed(replayed), witness: None };
        let answers: Vec<_> = (0..100).map(|id| ForwardedAnswer { id, answer: answer.clone() }).collect();
        let (mut out, mut ids) = (BytesMut::new(), Vec::new());
        put(&mut out, 5, ForwardReplies { answers }.into());
        let mut decoder = Decoder::new(hapax_wire::limits::PEER_FRAME_BYTES);
        decoder.push(&out);
        while let Some(frame) = decoder.poll().unwrap() {
            let frame = PeerFrame::take(&frame).unwrap();
            let PeerBody::ForwardReplies(replies) = frame.body else { panic!("{:?}", frame.body.kind()) };
            assert_eq!(frame.rpc, 5);
            ids.extend(replies.answers.iter().map(|answer| answer.id));
        }
        assert_eq!(ids, (0..100).collect::<Vec<_>>());
    }
}
