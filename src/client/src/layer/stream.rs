//! Watches a response that is passed on before it has ended: its claim is held until then.
//!
//! Contract: a stream is whole only if its body says so. An error or a panic breaks it; otherwise its client has hung up.

use super::body::{Body, BoxError};
use crate::env::{self, Instant};
use bytes::Bytes;
use http_body::{Body as _, Frame, SizeHint};
use http_body_util::BodyExt as _;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::sync::oneshot;

/// The end of a stream, which is still to come.
pub(super) struct Stream {
    end: oneshot::Receiver<Option<Body>>,
    is_events: bool,
}

/// How a stream has ended.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum StreamEnd {
    Whole,
    Broken,
    /// Its client hung up, and the rest was not made.
    Cancelled,
}

/// The body for the client. It sends `None` at its end, its rest if it is dropped before, and nothing if it breaks.
struct Watched {
    rest: Body,
    end: Option<oneshot::Sender<Option<Body>>>,
}

impl Stream {
    /// Also returns the body for the client.
    pub(super) fn watch(body: Body, is_events: bool) -> (Self, Body) {
        let (sender, end) = oneshot::channel();
        (Self { end, is_events }, Body::new(Watched { rest: body, end: Some(sender) }))
    }

    /// Waits for the end. If the client hangs up, reads the rest until the time that `read_until` then returns. Events are not
    /// read on, since they may have no end.
    pub(super) async fn end(self, read_until: impl FnOnce() -> Instant) -> StreamEnd {
        let mut rest = match self.end.await {
            Ok(Some(rest)) if !rest.is_end_stream() => rest,
            Ok(_) => return StreamEnd::Whole,
            Err(_) => return StreamEnd::Broken,
        };
        if self.is_events {
            return StreamEnd::Cancelled;
        }

        let reading = async {
            while let Some(frame) = rest.frame().await {
                if frame.is_err() {
                    return StreamEnd::Broken;
                }
                // A body that is always ready must not hold the thread.
                tokio::task::yield_now().await;
            }
            StreamEnd::Whole
        };
        env::by(read_until(), reading).await.unwrap_or(StreamEnd::Cancelled)
    }
}

impl http_body::Body for Watched {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        // Taken out first, so that a panic drops it.
        let end = self.end.take();
        let polled = Pin::new(&mut self.rest).poll_frame(cx);
        self.end = end;

        let frame = ready!(polled);
        match &frame {
            Some(Ok(frame)) if frame.is_data() => {}
            Some(Err(_)) => self.end = None,
            _ => drop(self.end.take().map(|end| end.send(None))),
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.rest.size_hint()
    }
}

impl Drop for Watched {
    fn drop(&mut self) {
        if let Some(end) = self.end.take() {
            let _claim_may_have_ended =
                end.send(Some(std::mem::replace(&mut self.rest, Bytes::new().into())));
        }
    }
}
