//! HTTP/1.1 connections that are kept open, with one request on each at a time.
//!
//! They are written by hand, so that the generator leaves the processor to the server.

use super::store::Failure;
use anyhow::{Context as _, Result};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio::time::timeout;

/// A connection that is opened for the first request, and again after a failure.
#[derive(Clone)]
pub(super) struct Reconnecting {
    address: SocketAddr,
    timeout: Duration,
    connection: Arc<Mutex<Option<Connection>>>,
}

impl Reconnecting {
    pub(super) fn new(address: SocketAddr, timeout: Duration) -> Self {
        Self { address, timeout, connection: Arc::default() }
    }

    /// Sends a request, and passes the head and the body of its answer to `read`.
    pub(super) async fn ask<T>(
        &self,
        head: &str,
        body: &str,
        read: impl FnOnce(&[u8], &[u8]) -> Result<T, Failure> + Send,
    ) -> Result<T, Failure> {
        let mut slot = self.connection.lock().await;
        let exchange = async {
            let mut connection = match slot.take() {
                Some(connection) => connection,
                None => Connection::open(self.address).await?,
            };
            let body_at = connection.exchange(head, body).await?;
            anyhow::Ok((connection, body_at))
        };
        let (connection, body_at) = timeout(self.timeout, exchange)
            .await
            .map_err(|_| Failure::new("timeout", "no answer in time"))?
            .map_err(|error| Failure::new("connection", format!("{error:#}")))?;
        let (head, body) = slot.insert(connection).read.split_at(body_at);
        read(head, body)
    }
}

/// A connection that is kept open, with one request on it at a time.
pub(crate) struct Connection {
    stream: TcpStream,
    /// What was read of an answer: its head and its body.
    pub(crate) read: Vec<u8>,
}

impl Connection {
    pub(crate) async fn open(address: SocketAddr) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self { stream, read: Vec::new() })
    }

    /// Sends a request, whose head lacks its host and length only. Returns where the body of the answer begins in what was
    /// read; it goes to the end.
    pub(crate) async fn exchange(&mut self, head: &str, body: &str) -> Result<usize> {
        let length = body.len();
        let request = format!("{head}\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n{body}");
        self.stream.write_all(request.as_bytes()).await?;
        self.read.clear();
        loop {
            anyhow::ensure!(
                self.stream.read_buf(&mut self.read).await? > 0,
                "the server closed the connection"
            );
            let Some(body_at) = self.read.windows(4).position(|four| four == b"\r\n\r\n").map(|at| at + 4)
            else {
                continue;
            };
            let length =
                header(&self.read[..body_at], "content-length").and_then(|length| length.parse().ok());
            let length: usize = length.context("an answer without a length")?;
            while self.read.len() < body_at + length {
                anyhow::ensure!(self.stream.read_buf(&mut self.read).await? > 0, "half an answer");
            }
            return Ok(body_at);
        }
    }
}

/// The value of a header in the head of a request or an answer.
pub(crate) fn header<'a>(head: &'a [u8], name: &str) -> Option<&'a str> {
    std::str::from_utf8(head).ok()?.lines().find_map(|line| {
        let (found, value) = line.split_once(':')?;
        found.eq_ignore_ascii_case(name).then(|| value.trim())
    })
}
