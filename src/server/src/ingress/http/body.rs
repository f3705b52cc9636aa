//! Request and response bodies, and the memory that they use.
//!
//! Contract: a body has a limited size, arrives within 30 s and is `application/json`. The total size of all request and
//! response bodies is limited too; beyond the limit, requests are refused before they are read. The rest of a refused
//! body is still read for a moment, so that a caller that writes all of it before it reads will receive the refusal.

use super::encoding::is_json;
use super::status_codes::{self, Rendered};
use super::strict_json::invalid;
use axum::body::{Body, HttpBody as _};
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use bytes::{Bytes, BytesMut};
use hapax_core::{ErrorCode, Refusal};
use http_body_util::{BodyExt as _, Limited};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

/// The maximum size of a request body, bytes.
const BODY_BYTES_MAX: usize = 1 << 20;
/// The time limit for a body to arrive.
const BODY_READ_TIMEOUT: Duration = Duration::from_secs(30);
/// The memory limit for all bodies together, bytes.
const TOTAL_BYTES_MAX: usize = 256 << 20;
/// The part of it that only the requests of holders may use, bytes.
const HOLDER_BYTES: usize = 32 << 20;
/// Smaller answers are not counted: a holder must receive its grant, whatever else uses the memory. The number of
/// connections limits them.
const SMALL_BYTES: usize = 4 << 10;
/// The accounting unit, bytes.
const UNIT_BYTES: usize = 1024;
/// The maximum amount of a refused body that is read and discarded, bytes.
const SKIPPED_BYTES_MAX: usize = 16 << 20;
/// The time limit for discarding a refused body.
const BODY_SKIP_TIMEOUT: Duration = Duration::from_secs(2);

/// The memory for the bodies of all requests and answers.
#[derive(Clone)]
pub(super) struct Room(Arc<Semaphore>);

/// A request body and its memory reservation.
pub(super) struct Text {
    bytes: Bytes,
    _share: Option<OwnedSemaphorePermit>,
}

impl Text {
    /// The body as text, without a byte order mark.
    ///
    /// # Errors
    /// `invalid`: it is not UTF-8.
    pub(super) fn text(&self) -> Result<&str, Refusal> {
        let text = std::str::from_utf8(&self.bytes).map_err(|_| invalid("the body", "is not UTF-8"))?;
        Ok(text.strip_prefix('\u{feff}').unwrap_or(text))
    }
}

/// An answer being sent, and its memory reservation.
struct Reserved {
    text: Vec<u8>,
    _share: Option<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.text
    }
}

impl Room {
    /// An empty pool.
    pub(super) fn new() -> Self {
        Self(Arc::new(Semaphore::new(TOTAL_BYTES_MAX / UNIT_BYTES)))
    }

    fn take(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let units = u32::try_from(bytes.div_ceil(UNIT_BYTES)).ok()?;
        Arc::clone(&self.0).try_acquire_many_owned(units).ok()
    }

    /// Reads a request's body.
    ///
    /// # Errors
    /// A definite refusal: `invalid`, `too_large`, `overloaded` or `deadline`.
    pub(super) async fn read(&self, request: Request) -> Result<Text, Refusal> {
        self.read_up_to(request, BODY_BYTES_MAX).await
    }

    /// As [`Room::read`], with another size limit.
    pub(super) async fn read_up_to(&self, mut request: Request, limit: usize) -> Result<Text, Refusal> {
        let read = self.read_part(&mut request, limit).await;
        if read.is_err() {
            skip(request).await;
        }
        read
    }

    /// Reads a body until it is complete or refused.
    async fn read_part(&self, request: &mut Request, limit: usize) -> Result<Text, Refusal> {
        let content_type = request.headers().get(header::CONTENT_TYPE).and_then(|it| it.to_str().ok());
        if !content_type.is_some_and(is_json) {
            return Err(invalid("content-type", "is not application/json"));
        }
        let too_large = || Refusal::too_large("the body", limit as u64);
        if request.body().size_hint().lower() > limit as u64 {
            return Err(too_large());
        }
        let kept_bytes = if super::is_of_holder(request) { 0 } else { HOLDER_BYTES };
        let body = request.body_mut();
        let read = async {
            // Memory is reserved as data arrives: an announced length alone reserves nothing.
            let (mut bytes, mut share) = (BytesMut::new(), None);
            while let Some(frame) = body.frame().await {
                let frame = frame.map_err(|_| invalid("the body", "did not arrive"))?;
                let Ok(data) = frame.into_data() else { continue };
                if bytes.len() + data.len() > limit {
                    return Err(too_large());
                }
                self.grow(&mut share, bytes.len() + data.len(), kept_bytes)?;
                bytes.extend_from_slice(&data);
            }
            Ok(Text { bytes: bytes.freeze(), _share: share })
        };
        let late = |_| Err(Refusal::definite(ErrorCode::Deadline, "the body did not arrive in time"));
        timeout(BODY_READ_TIMEOUT, read).await.unwrap_or_else(late)
    }

    /// Extends the reservation to `bytes` in total, if that leaves `kept_bytes` free.
    fn grow(
        &self,
        share: &mut Option<OwnedSemaphorePermit>,
        bytes: usize,
        kept_bytes: usize,
    ) -> Result<(), Refusal> {
        let reserved = share.as_ref().map_or(0, OwnedSemaphorePermit::num_permits) * UNIT_BYTES;
        if bytes <= reserved {
            return Ok(());
        }
        let full = || {
            Refusal::definite(ErrorCode::Overloaded, "the node has reached its limit of concurrent requests")
        };
        let more = self
            .take(bytes - reserved)
            .filter(|_| self.0.available_permits() * UNIT_BYTES >= kept_bytes)
            .ok_or_else(full)?;
        match share {
            Some(share) => share.merge(more),
            None => *share = Some(more),
        }
        Ok(())
    }

    /// Sends an answer.
    pub(super) fn respond(&self, rendered: Rendered) -> Response {
        if rendered.text.len() <= SMALL_BYTES {
            return respond(rendered, None);
        }
        match self.take(rendered.text.len()) {
            Some(share) => respond(rendered, Some(share)),
            // The call has already taken effect; a retry of the same request returns the same answer.
            None => {
                let text = "too many answers are waiting for slow clients";
                let refusal = Refusal::indefinite(ErrorCode::Overloaded, text);
                respond(status_codes::refuse(&refusal), None)
            }
        }
    }
}

/// Reads and discards the rest of a refused request's body, within limits. Closing a connection with unread data resets
/// it, and the answer may be lost.
pub(super) async fn skip(request: Request) {
    // This caller waits for an answer before it sends its body.
    if request.headers().contains_key(header::EXPECT) {
        return;
    }
    let mut body = Limited::new(request.into_body(), SKIPPED_BYTES_MAX);
    let rest = async { while let Some(Ok(_)) = body.frame().await {} };
    let _cut_off = timeout(BODY_SKIP_TIMEOUT, rest).await;
}

fn respond(rendered: Rendered, share: Option<OwnedSemaphorePermit>) -> Response {
    let Rendered { status, retry_after_s, text } = rendered;
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let content_type = if status.as_u16() < 400 { "application/json" } else { "application/problem+json" };
    let mut response = Response::new(Body::from(Bytes::from_owner(Reserved { text, _share: share })));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    if let Some(seconds) = retry_after_s {
        response.headers_mut().insert(header::RETRY_AFTER, seconds.into());
    }
    response
}
