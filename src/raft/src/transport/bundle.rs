//! Small requests of many groups that share one frame to a peer.
//!
//! Contract: each request gets one reply, or fails. A peer may answer a frame in parts, so that no group waits for
//! another.

use super::link_error::LinkError;
use std::collections::HashMap;
use tokio::sync::oneshot;

/// Receives the reply to one request.
pub(super) type Waiter<R> = oneshot::Sender<Result<R, LinkError>>;

/// The group and replica that are asked, which identify a request within its frame.
pub(super) type Target = (u32, u64);

/// The requests of one frame that have no reply yet.
pub(super) struct Bundle<Q, R>(Vec<(Q, Waiter<R>)>);

impl<Q, R> Default for Bundle<Q, R> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<Q: Copy, R: Copy> Bundle<Q, R> {
    pub(super) fn push(&mut self, request: Q, waiter: Waiter<R>) {
        self.0.push((request, waiter));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn requests(&self) -> Vec<Q> {
        self.0.iter().map(|(request, _)| *request).collect()
    }

    /// Whether any caller still waits.
    pub(super) fn is_wanted(&self) -> bool {
        self.0.iter().any(|(_, waiter)| !waiter.is_closed())
    }

    pub(super) fn fail(self, error: &LinkError) {
        for (_, waiter) in self.0 {
            let _caller_gone = waiter.send(Err(error.clone()));
        }
    }

    /// Delivers the replies of one frame; returns the requests that still wait for theirs.
    pub(super) fn answer(
        self,
        replies: impl Iterator<Item = (Target, R)>,
        target: impl Fn(&Q) -> Target,
    ) -> Self {
        let replies: HashMap<Target, R> = replies.collect();
        let mut left = Vec::new();
        for (request, waiter) in self.0 {
            match replies.get(&target(&request)) {
                Some(reply) => drop(waiter.send(Ok(*reply))),
                None if waiter.is_closed() => {}
                None => left.push((request, waiter)),
            }
        }
        Self(left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frame_may_be_answered_in_parts() {
        let mut bundle = Bundle::<Target, char>::default();
        let mut waiting: Vec<_> = (0..4)
            .map(|shard| {
                let (waiter, reply) = oneshot::channel();
                bundle.push((shard, 7), waiter);
                Some(reply)
            })
            .collect();
        let target = |request: &Target| *request;
        let bundle = bundle.answer([((2, 7), 'c'), ((0, 8), 'x')].into_iter(), target);
        assert_eq!(waiting[2].take().unwrap().try_recv().unwrap(), Ok('c'));
        assert_eq!(bundle.requests(), [(0, 7), (1, 7), (3, 7)], "the reply of another replica is ignored");
        waiting[1] = None;
        let bundle = bundle.answer([((0, 7), 'a')].into_iter(), target);
        assert_eq!(waiting[0].take().unwrap().try_recv().unwrap(), Ok('a'));
        assert_eq!(bundle.requests(), [(3, 7)], "a request that was given up is forgotten");
        bundle.fail(&LinkError::Broken);
        assert_eq!(waiting[3].take().unwrap().try_recv().unwrap(), Err(LinkError::Broken));
    }
}
