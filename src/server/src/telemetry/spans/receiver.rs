//! OTLP over HTTP. The exporter of `opentelemetry-otlp` hides the status of a refusal, and fails on the compression `none`.
//!
//! Contract: a request goes again only after a status that says that the receiver has not taken it, and never earlier than it asks.

use anyhow::Context as _;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use hapax_host::env::Env;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use hyper::{Request, Response, header};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use std::io::Write as _;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The time limit of one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The first pause; each further one is twice as long.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);
/// The spans are dropped if the receiver asks for a longer pause.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(30);
const RETRIES_MAX: u32 = 3;
const ANSWER_BYTES_MAX: usize = 64 << 10;

pub(super) struct Receiver {
    client: Client<HttpConnector, Full<Bytes>>,
    url: String,
    headers: HeaderMap,
    env: Env,
}

impl Receiver {
    /// Takes headers and compression from the standard variables of OpenTelemetry.
    pub(super) fn new(url: String, env: &Env) -> Self {
        let setting = |name: &str| {
            let names = [format!("OTEL_EXPORTER_OTLP_TRACES_{name}"), format!("OTEL_EXPORTER_OTLP_{name}")];
            names.iter().filter_map(|it| std::env::var(it).ok()).find(|it| !it.is_empty()).unwrap_or_default()
        };
        let mut headers: HeaderMap = setting("HEADERS").split(',').filter_map(header_in).collect();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
        match setting("COMPRESSION").to_lowercase().as_str() {
            "" | "none" => {}
            "gzip" => drop(headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"))),
            compression => tracing::warn!(compression, "spans are sent uncompressed: only gzip is supported"),
        }
        Self { client: Client::builder(TokioExecutor::new()).build_http(), url, headers, env: env.clone() }
    }

    /// Sends an encoded request.
    pub(super) async fn send(&self, mut body: Vec<u8>) -> anyhow::Result<()> {
        if self.headers.contains_key(header::CONTENT_ENCODING) {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder.write_all(&body)?;
            body = encoder.finish()?;
        }
        let mut request = Request::post(&self.url).body(Full::from(body))?;
        request.headers_mut().clone_from(&self.headers);

        let mut retries = 0;
        loop {
            let sent = timeout(REQUEST_TIMEOUT, self.send_once(request.clone())).await;
            let response = sent.context("the receiver did not answer in time")??;
            if response.status().is_success() {
                return Ok(());
            }
            let pause = pause_after(&response, retries, self.env.clock.wall_ms());
            sleep(pause.with_context(|| format!("the receiver answered {}", response.status()))?).await;
            retries += 1;
        }
    }

    async fn send_once(&self, request: Request<Full<Bytes>>) -> anyhow::Result<Response<()>> {
        let (head, body) =
            self.client.request(request).await.context("the receiver cannot be reached")?.into_parts();
        let _frees_the_connection = Limited::new(body, ANSWER_BYTES_MAX).collect().await;
        Ok(Response::from_parts(head, ()))
    }
}

/// `NAME=VALUE`, with the value percent-encoded.
fn header_in(text: &str) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = text.split_once('=')?;
    let value: Vec<u8> = percent_encoding::percent_decode_str(value.trim()).collect();
    Some((name.trim().parse().ok()?, value.try_into().ok()?))
}

/// How long to wait before the request goes again; `None` if it does not.
fn pause_after(response: &Response<()>, retries: u32, wall_ms: u64) -> Option<Duration> {
    let until = |date: &str| {
        let at_ms =
            u64::try_from(chrono::DateTime::parse_from_rfc2822(date).ok()?.timestamp_millis()).ok()?;
        Some(Duration::from_millis(at_ms.saturating_sub(wall_ms)))
    };
    let asked = response.headers().get(header::RETRY_AFTER).and_then(|value| value.to_str().ok());
    let asked = asked.and_then(|text| text.parse().map(Duration::from_secs).ok().or_else(|| until(text)));

    let pause = asked.unwrap_or_default().max(RETRY_BACKOFF * 2_u32.pow(retries));
    let is_busy = matches!(response.status().as_u16(), 429 | 502..=504);
    (is_busy && retries < RETRIES_MAX && pause <= RETRY_AFTER_MAX).then_some(pause)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_receiver_is_asked_again_and_not_before_it_wants() {
        let pause_ms = |status: u16, after: &str, retries| {
            let response = Response::builder().status(status).header(header::RETRY_AFTER, after);
            pause_after(&response.body(()).unwrap(), retries, 1000).map(|it| it.as_millis())
        };
        assert_eq!(
            [0, 1, 2, 3].map(|retries| pause_ms(502, "", retries)),
            [Some(500), Some(1000), Some(2000), None]
        );
        assert_eq!(pause_ms(503, "7", 0), Some(7000));
        assert_eq!(pause_ms(429, "Thu, 01 Jan 1970 00:00:05 GMT", 0), Some(4000));
        assert_eq!([pause_ms(503, "31", 0), pause_ms(500, "1", 0), pause_ms(200, "1", 0)], [None; 3]);
    }
}
