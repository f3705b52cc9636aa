//! Hapax as a store under load, through `hapax gateway`.
//!
//! Contract: a handle is one connection. A claim is one request with an `Idempotency-Key`, for which the gateway runs the
//! whole execution. Its answer is [`Claimed::Ran`], or [`Claimed::Done`] if the gateway calls it a replay.

use super::connection::{Reconnecting, header};
use super::store::{Claimed, Failure, Store};
use super::tenants::Tenants;
use bytes::Bytes;
use std::convert::Infallible;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// The header that names the tenant, if there are several.
pub const TENANT_HEADER: &str = "x-merchant";

/// One connection to a gateway.
#[derive(Clone)]
pub struct Gateway {
    connection: Reconnecting,
    tenants: Arc<Tenants>,
}

impl Gateway {
    /// A handle on the gateway at this address; connects when it is first asked.
    #[must_use]
    pub fn new(address: SocketAddr, timeout: Duration, tenants: Arc<Tenants>) -> Self {
        Self { connection: Reconnecting::new(address, timeout), tenants }
    }
}

impl Store for Gateway {
    type Token = Infallible;

    async fn claim(&self, key: &str, _: [u8; 16]) -> Result<Claimed<Infallible>, Failure> {
        let mut head =
            format!("POST /charges HTTP/1.1\r\nContent-Type: application/json\r\nIdempotency-Key: {key}");
        if self.tenants.count() > 1 {
            let _infallible = write!(head, "\r\n{TENANT_HEADER}: m-{}", self.tenants.position(key) + 1);
        }
        let body = format!(r#"{{"order":"{key}","amount":1234,"currency":"EUR"}}"#);
        self.connection.ask(&head, &body, found).await
    }

    async fn complete(&self, _: &str, token: Infallible, _: Bytes) -> Result<bool, Failure> {
        match token {}
    }
}

fn found(head: &[u8], body: &[u8]) -> Result<Claimed<Infallible>, Failure> {
    let status = String::from_utf8_lossy(head.split(|byte| *byte == b' ').nth(1).unwrap_or_default());
    let text = || String::from_utf8_lossy(body);
    match &*status {
        "201" if header(head, "idempotent-replayed") == Some("true") => {
            Ok(Claimed::Done(Bytes::copy_from_slice(body)))
        }
        "201" => Ok(Claimed::Ran(Bytes::copy_from_slice(body))),
        "429" | "502" | "503" | "504" => Err(Failure::new(&format!("status {status}"), text())),
        _ => Ok(Claimed::Other(format!("got status {status}: {}", text()))),
    }
}
