//! Bodies: buffered if they are compared or stored, streamed otherwise.

use super::memory::Memory;
use crate::env::{self, Instant};
use crate::http_rules::Problem;
use bytes::{Bytes, BytesMut};
use futures_util::stream::{StreamExt as _, iter};
use hapax_core::limits::RESULT_BYTES;
use http::{HeaderMap, Response, StatusCode};
use http_body::{Body as _, Frame, SizeHint};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, BodyStream, Full, StreamBody};
use std::future::ready;
use std::pin::Pin;
use std::task::{Context, Poll};

/// Any error of a body.
pub type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The body type that this layer passes to its service and its client.
#[derive(Debug)]
pub struct Body(UnsyncBoxBody<Bytes, BoxError>);

/// How much of a refused request is read before the refusal is sent.
const DISCARDED_BYTES: usize = 16 * 1024 * 1024;

/// The part of a response that was read.
pub(super) enum AnswerBody {
    /// The whole body, with its trailers.
    Whole(Bytes, Option<HeaderMap>),
    /// A stream, or a body too large to store: the part read so far, and the rest.
    Long(Bytes, Body),
}

impl Body {
    /// Wraps any body of bytes.
    pub fn new<B>(body: B) -> Self
    where
        B: http_body::Body<Data = Bytes> + Send + 'static,
        B::Error: Into<BoxError>,
    {
        Self(body.map_err(Into::into).boxed_unsync())
    }

    /// Creates a complete body with its trailers.
    pub(super) fn whole(bytes: Bytes, trailers: Option<HeaderMap>) -> Self {
        match trailers {
            None => bytes.into(),
            Some(trailers) => Self::new(Full::new(bytes).with_trailers(ready(Some(Ok(trailers))))),
        }
    }

    /// Creates a body from the part already read and the rest.
    pub(super) fn resumed(read: Bytes, rest: Self) -> Self {
        if read.is_empty() {
            return rest;
        }
        let read = iter([Ok(Frame::data(read))]);
        Self::new(StreamBody::new(read.chain(BodyStream::new(rest))))
    }
}

impl Problem {
    /// The response: `application/problem+json` (RFC 9457).
    #[must_use]
    pub fn into_response(self) -> Response<Body> {
        self.into_bytes().map(Body::from)
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Self {
        Self::new(Full::new(bytes))
    }
}

impl http_body::Body for Body {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        Pin::new(&mut self.0).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.0.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.0.size_hint()
    }
}

/// Reads the body of a request, of at most `limit` bytes.
pub(super) async fn read_request(body: &mut Body, limit: usize, memory: &Memory) -> Result<Bytes, Problem> {
    let too_large = || Problem::too_large(limit);
    if body.size_hint().lower() > limit as u64 {
        return Err(too_large());
    }
    let mut share = memory.take(0).ok_or_else(Problem::overloaded)?;
    let mut parts = Parts::default();
    while let Some(frame) = body.frame().await {
        let title = "the request body could not be read completely";
        let frame = frame.map_err(|_| Problem::new(StatusCode::BAD_REQUEST, "invalid", title))?;
        let Ok(part) = frame.into_data() else { continue };
        if parts.len() + part.len() > limit {
            return Err(too_large());
        }
        share.add(memory.take(part.len()).ok_or_else(Problem::overloaded)?);
        parts.push(part);
    }
    Ok(share.bind(parts.into_bytes()))
}

/// Reads and discards the rest of a refused request. Closing a connection with unread bytes resets it, which may lose
/// the refusal.
pub(super) async fn discard(body: &mut Body, until: Instant) {
    let mut length = 0;
    while length < DISCARDED_BYTES
        && let Some(Some(Ok(frame))) = env::by(until, body.frame()).await
    {
        length += frame.data_ref().map_or(0, Bytes::len);
    }
}

/// Reads the body of a response until it ends, exceeds the size limit, or `until` passes.
///
/// # Errors
/// The body's own error, if it is incomplete.
pub(super) async fn read_answer(mut body: Body, until: Instant) -> Result<AnswerBody, BoxError> {
    if body.size_hint().lower() > RESULT_BYTES as u64 {
        return Ok(AnswerBody::Long(Bytes::new(), body));
    }
    let (mut parts, mut trailers) = (Parts::default(), None);
    while parts.len() <= RESULT_BYTES {
        let Some(frame) = env::by(until, body.frame()).await else { break };
        let Some(frame) = frame.transpose()? else {
            return Ok(AnswerBody::Whole(parts.into_bytes(), trailers));
        };
        match frame.into_data() {
            Ok(part) => parts.push(part),
            Err(frame) => trailers = frame.into_trailers().ok(),
        }
    }
    Ok(AnswerBody::Long(parts.into_bytes(), body))
}

/// Bytes that arrive in parts. A single part is not copied. Several are copied into one buffer, since many small ones
/// would use far more memory than their length.
#[derive(Default)]
struct Parts {
    first: Bytes,
    all: BytesMut,
}

impl Parts {
    fn len(&self) -> usize {
        self.first.len() + self.all.len()
    }

    fn push(&mut self, part: Bytes) {
        if self.len() == 0 {
            self.first = part;
            return;
        }
        self.all.extend_from_slice(&std::mem::take(&mut self.first));
        self.all.extend_from_slice(&part);
    }

    fn into_bytes(self) -> Bytes {
        if self.all.is_empty() { self.first } else { self.all.freeze() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_joined_in_order() {
        for parts in [&[][..], &["one"], &["one", "two"], &["", "one", "", "two", "three"]] {
            let mut joined = Parts::default();
            parts.iter().for_each(|part| joined.push(Bytes::from_static(part.as_bytes())));
            assert_eq!(joined.len(), parts.concat().len());
            assert_eq!(joined.into_bytes(), parts.concat());
        }
    }
}
