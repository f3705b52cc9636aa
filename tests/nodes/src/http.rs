//! One HTTP request on a connection of its own.

use crate::certificates::everywhere;
use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use hapax_tls::{Port, Tls};
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::header::{CONNECTION, CONTENT_TYPE, HOST};
use hyper::http::request::Builder;
use hyper_util::rt::TokioIo;
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// How long one request may take.
const WITHIN: Duration = Duration::from_secs(5);

/// The status and the body that `GET path` gives.
///
/// # Errors
/// When the node does not answer in time, or not with HTTP.
pub async fn get(address: &str, path: &str) -> Result<(u16, String)> {
    get_over(everywhere(), address, path).await
}

/// The same, with TLS where this side has it.
///
/// # Errors
/// As there.
pub async fn get_over(tls: Option<&Tls>, address: &str, path: &str) -> Result<(u16, String)> {
    let answer =
        timeout(WITHIN, ask(tls, address, Request::get(path), "")).await.context("no answer in time")??;
    Ok((answer.status, answer.text))
}

/// Whether the node or gateway at this address says that it is ready.
///
/// # Errors
/// When it does not answer, or says why not.
pub async fn ready(address: &str) -> Result<()> {
    let (status, body) = get(address, "/readyz").await?;
    ensure!(status == 200, "{status}: {}", body.trim());
    Ok(())
}

async fn ask(tls: Option<&Tls>, address: &str, request: Builder, body: &str) -> Result<Answered> {
    let stream = TcpStream::connect(address).await?;
    let stream = match tls {
        Some(tls) => tls.dial(Port::Http, stream).await?,
        None => stream.into(),
    };
    let request = request.header(HOST, "localhost").header(CONNECTION, "close");
    let request = request.body(Full::new(Bytes::from(body.to_owned())))?;

    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    let exchange = async move {
        let (head, body) = sender.send_request(request).await?.into_parts();
        anyhow::Ok((head, body.collect().await?.to_bytes()))
    };
    // An error of the connection is one of the exchange too, if it matters.
    let (head, text) = tokio::join!(exchange, connection).0?;

    let text = String::from_utf8(text.into())?;
    let lines = head
        .headers
        .iter()
        .map(|(name, value)| format!("{name}: {}", String::from_utf8_lossy(value.as_bytes())));
    Ok(Answered {
        status: head.status.as_u16(),
        head: lines.collect::<Vec<_>>().join("\r\n").to_lowercase(),
        body: serde_json::from_str(&text).unwrap_or_default(),
        text,
    })
}

/// An answer of the HTTP API.
#[derive(Clone, Debug)]
pub struct Answered {
    /// The status.
    pub status: u16,
    /// The lines of the headers, in lower case.
    pub head: String,
    /// The body as it came.
    pub text: String,
    /// The same as JSON; null where it is none.
    pub body: serde_json::Value,
}

/// Posts JSON to the HTTP API and waits `within` for the answer.
///
/// # Errors
/// When the node does not answer in time, or not with HTTP.
pub async fn post(address: &str, path: &str, body: &str, within: Duration) -> Result<Answered> {
    let request = Request::post(path).header(CONTENT_TYPE, "application/json");
    timeout(within, ask(None, address, request, body)).await.context("no answer in time")?
}

/// Posts JSON to the HTTP API and does not wait for the answer; dropping the stream hangs up.
///
/// # Errors
/// When the node takes no connection.
pub async fn begin_post(address: &str, path: &str, body: &str) -> std::io::Result<TcpStream> {
    let mut stream = TcpStream::connect(address).await?;
    let head = format!(
        "POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: application/json\r\n\
         Content-Length: {}\r\n\r\n",
        body.len()
    );
    stream.write_all(format!("{head}{body}").as_bytes()).await?;
    Ok(stream)
}

/// The sum of all series of a metric whose labels contain each of `labels`.
#[must_use]
pub fn metric(text: &str, name: &str, labels: &[&str]) -> f64 {
    let of = |line: &str| {
        let rest = line.strip_prefix(name)?;
        let (found, value) = rest.rsplit_once(' ')?;
        let named = found.is_empty() || found.starts_with('{');
        (named && labels.iter().all(|label| found.contains(label))).then(|| value.parse::<f64>().ok())?
    };
    text.lines().filter_map(of).sum()
}
