//! A timeout for request bodies that stop arriving.
//!
//! Contract: a client that sends none of an announced body for 75 s is disconnected. Time during which the backend
//! reads nothing does not count.

use axum::body::{Bytes, HttpBody};
use hapax_client::layer::{Body, BoxError};
use hyper::body::{Frame, SizeHint};
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Sleep, sleep};

const BODY_IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// A body with this timeout.
pub(super) struct TimedBody {
    body: Body,
    /// The timeout for the next part; `None` while no part is awaited.
    until: Option<Pin<Box<Sleep>>>,
}

impl TimedBody {
    pub(super) fn new(body: Body) -> Self {
        Self { body, until: None }
    }
}

impl HttpBody for TimedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            self.until = None;
            return Poll::Ready(frame);
        }
        let until = self.until.get_or_insert_with(|| Box::pin(sleep(BODY_IDLE_TIMEOUT)));
        until.as_mut().poll(context).map(|()| Some(Err(io::Error::from(io::ErrorKind::TimedOut).into())))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http_body_util::BodyExt as _;
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    async fn a_body_that_stops_arriving_ends() {
        let begun = Instant::now();
        let silent = Body::new(Silent);
        assert!(TimedBody::new(silent).collect().await.is_err());
        assert_eq!(begun.elapsed(), BODY_IDLE_TIMEOUT);
        let whole = TimedBody::new(Body::from(Bytes::from_static(b"all")));
        assert_eq!(whole.collect().await.expect("a body").to_bytes(), "all");
    }

    struct Silent;

    impl HttpBody for Silent {
        type Data = Bytes;
        type Error = io::Error;

        fn poll_frame(
            self: Pin<&mut Self>,
            _: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
            Poll::Pending
        }
    }
}
