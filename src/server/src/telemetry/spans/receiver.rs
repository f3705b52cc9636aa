//! OTLP over HTTP. The exporter of `opentelemetry-otlp` hides the status of a refusal, and fails on the compression `none`.
//!
//! Contract: a request goes again only after a broken connection, or a status that says that the receiver has not taken it. No
//! request leaves earlier than the receiver has asked.

use anyhow::{Context as _, anyhow};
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
use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTracePartialSuccess, ExportTraceServiceResponse,
};
use prost::Message as _;
use std::io::Write as _;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The time limit of one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The first pause; each further one is twice as long. Up to half as much again is added at random.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);
/// The longest pause that the receiver gets.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);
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

    /// Sends an encoded request; returns what the receiver says of the spans that it rejects.
    pub(super) async fn send(&self, mut body: Vec<u8>) -> anyhow::Result<ExportTracePartialSuccess> {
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
            let (error, asked) = match sent.context("the receiver did not answer in time")? {
                Ok(response) if response.status().is_success() => {
                    let answer = ExportTraceServiceResponse::decode(response.into_body()).unwrap_or_default();
                    return Ok(answer.partial_success.unwrap_or_default());
                }
                Ok(response) => {
                    let error = anyhow!("the receiver answered {}", response.status());
                    let Some(asked) = pause_asked(&response, self.env.clock.wall_ms()) else {
                        return Err(error);
                    };
                    (error, asked)
                }
                Err(error) => (error, Duration::ZERO),
            };

            if retries == RETRIES_MAX {
                // It holds for the next spans too.
                sleep(asked).await;
                return Err(error);
            }
            let backoff = RETRY_BACKOFF * 2_u32.pow(retries);
            sleep(asked.max(backoff) + backoff.mul_f64((self.env.random_u64() % 500) as f64 / 1000.0)).await;
            retries += 1;
        }
    }

    async fn send_once(&self, request: Request<Full<Bytes>>) -> anyhow::Result<Response<Bytes>> {
        let (head, body) =
            self.client.request(request).await.context("the receiver cannot be reached")?.into_parts();
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map(|it| it.to_bytes());
        Ok(Response::from_parts(head, body.unwrap_or_default()))
    }
}

/// `NAME=VALUE`, with the value percent-encoded.
fn header_in(text: &str) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = text.split_once('=')?;
    let value: Vec<u8> = percent_encoding::percent_decode_str(value.trim()).collect();
    Some((name.trim().parse().ok()?, value.try_into().ok()?))
}

/// The pause that a busy receiver asks for; `None` if it refuses the request for good.
fn pause_asked<B>(response: &Response<B>, wall_ms: u64) -> Option<Duration> {
    let until = |date: &str| {
        let at_ms =
            u64::try_from(chrono::DateTime::parse_from_rfc2822(date).ok()?.timestamp_millis()).ok()?;
        Some(Duration::from_millis(at_ms.saturating_sub(wall_ms)))
    };
    let asked = response.headers().get(header::RETRY_AFTER).and_then(|value| value.to_str().ok());
    let asked = asked.and_then(|text| text.parse().map(Duration::from_secs).ok().or_else(|| until(text)));

    matches!(response.status().as_u16(), 429 | 502..=504)
        .then(|| asked.unwrap_or_default().min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_busy_receiver_is_asked_again_and_not_before_it_wants() {
        let pause_ms = |status: u16, after: &str| {
            let response = Response::builder().status(status).header(header::RETRY_AFTER, after);
            pause_asked(&response.body(()).unwrap(), 1000).map(|it| it.as_millis())
        };
        assert_eq!(
            [pause_ms(502, ""), pause_ms(503, "60"), pause_ms(503, "99999")],
            [0, 60_000, 3_600_000].map(Some)
        );
        assert_eq!(pause_ms(429, "Thu, 01 Jan 1970 00:00:05 GMT"), Some(4000));
        assert_eq!([pause_ms(500, "1"), pause_ms(400, "1")], [None; 2]);
    }
}
