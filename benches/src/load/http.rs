//! Hapax as a store under load, through the HTTP API of one node.
//!
//! Contract: a handle is one connection that is kept open, as callers of other languages have them, and has one request on
//! it at a time.

use super::connection::Reconnecting;
use super::hapax::OPERATION;
use super::marked_claims::MarkedClaims;
use super::store::{Claimed, Failure, Store};
use super::tenants::Tenants;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use serde::Deserialize;
use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// One connection to a node.
#[derive(Clone)]
pub struct Http {
    connection: Reconnecting,
    tenants: Arc<Tenants>,
    marked_claims: MarkedClaims,
}

/// The members that matter here.
#[derive(Debug, Deserialize)]
struct Answer<'a> {
    reply: &'a str,
    token: Option<&'a str>,
    #[serde(default)]
    marked: bool,
    #[serde(borrow)]
    result: Option<Cow<'a, str>>,
    result_encoding: Option<&'a str>,
    #[serde(borrow)]
    detail: Option<Cow<'a, str>>,
}

impl Http {
    /// A handle on the HTTP API at this address; connects when it is first asked.
    #[must_use]
    pub fn new(address: SocketAddr, timeout: Duration, tenants: Arc<Tenants>) -> Self {
        Self {
            connection: Reconnecting::new(address, timeout),
            tenants,
            marked_claims: MarkedClaims::default(),
        }
    }

    /// Calls a verb for a key with further members, and reads the answer with `read` unless it is an error.
    async fn ask<T>(
        &self,
        verb: &str,
        key: &str,
        members: &str,
        read: impl FnOnce(&Answer<'_>) -> T + Send,
    ) -> Result<T, Failure> {
        let head = format!("POST /v1/{verb} HTTP/1.1\r\nContent-Type: application/json");
        let tenant = self.tenants.of(key);
        let body = format!(r#"{{"tenant":"{tenant}","operation":"{OPERATION}","key":"{key}",{members}}}"#);
        let read = |_: &[u8], body: &[u8]| {
            let answer: Answer<'_> =
                serde_json::from_slice(body).map_err(|error| Failure::new("connection", error))?;
            match answer.reply {
                "unavailable" | "overloaded" | "deadline" | "invalid" | "version" | "too_late" => {
                    Err(Failure::new(answer.reply, answer.detail.as_deref().unwrap_or_default()))
                }
                _ => Ok(read(&answer)),
            }
        };
        self.connection.ask(&head, &body, read).await
    }
}

/// The bytes of a result, whichever encoding they came in.
fn result(answer: &Answer<'_>) -> Option<Bytes> {
    let text = answer.result.as_deref()?;
    match answer.result_encoding {
        Some("base64") => BASE64_STANDARD.decode(text).ok().map(Bytes::from),
        _ => Some(Bytes::copy_from_slice(text.as_bytes())),
    }
}

/// The members of a claim beside its address.
fn claim_members(key: &str, caller: [u8; 16]) -> String {
    let nonce = uuid::Builder::from_random_bytes(caller).into_uuid();
    format!(r#""request":{{"order":"{key}","amount":1234,"currency":"EUR"}},"nonce":"{nonce}""#)
}

fn claimed(answer: &Answer<'_>) -> Claimed<String> {
    let token = || answer.token.unwrap_or_default().to_owned();
    match answer.reply {
        "granted" if answer.marked => Claimed::Marked(token()),
        "granted" => Claimed::Granted(token()),
        "in_flight" => Claimed::Running,
        "replayed" => result(answer).map_or_else(|| Claimed::Other("no result".to_owned()), Claimed::Done),
        other => Claimed::Other(other.to_owned()),
    }
}

impl Store for Http {
    type Token = String;

    async fn claim(&self, key: &str, caller: [u8; 16]) -> Result<Claimed<String>, Failure> {
        self.ask("claim", key, &claim_members(key, caller), claimed).await
    }

    async fn claim_marking(&self, key: &str, caller: [u8; 16]) -> Result<Claimed<Self::Token>, Failure> {
        if let Some(not_after) = self.marked_claims.not_after() {
            let members =
                format!(r#"{},"mark":true,"not_after_ms":{}"#, claim_members(key, caller), not_after.0);
            let answer = self.ask("claim", key, &members, claimed).await;
            if !self.marked_claims.refuses(&answer) {
                return answer;
            }
        }
        self.claim(key, caller).await
    }

    async fn mark(&self, key: &str, token: &String) -> Result<bool, Failure> {
        let members = format!(r#""token":"{token}","seq":1,"mark":true"#);
        self.ask("renew", key, &members, |answer| answer.reply == "renewed" && answer.marked).await
    }

    async fn complete(&self, key: &str, token: String, result: Bytes) -> Result<bool, Failure> {
        let result = BASE64_STANDARD.encode(result);
        let members = format!(r#""token":"{token}","result":"{result}","result_encoding":"base64""#);
        let is_kept = |answer: &Answer<'_>| matches!(answer.reply, "completed" | "already_completed");
        self.ask("complete", key, &members, is_kept).await
    }
}
