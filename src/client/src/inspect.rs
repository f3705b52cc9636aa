//! For the command line: questions about the whole cluster, which one node answers.
//!
//! Contract: an inspector has a connection of its own, so a large report delays no call, and it stays with its node, which
//! remembers what the connection watches. After an error `unavailable` or `deadline`, make a new one.

use crate::client::Client;
use crate::env::{self, Env, Stream};
use crate::error::Error;
use crate::routes::Addr;
use bytes::{Bytes, BytesMut};
use hapax_core::{ErrorCode, Reply};
use hapax_wire::client::{InspectAsk, ToClient};
use hapax_wire::{Decoder, Message as _, MessageFault};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// A connection to one node, for questions about the whole cluster.
pub struct Inspector {
    pub(crate) stream: Box<dyn Stream>,
    pub(crate) decoder: Decoder,
    pub(crate) env: Env,
    /// The time limit of one question.
    pub(crate) timeout: Duration,
    /// The id of the last question.
    pub(crate) id: u64,
}

impl Client {
    /// For the command line: connects to a node that runs and answers questions about the whole cluster.
    ///
    /// # Errors
    /// Why the last node could not be used.
    #[doc(hidden)]
    pub async fn inspect(&self) -> Result<Inspector, Error> {
        let inner = self.inner();
        let deadline = env::after(inner.env.now(), self.timeout());
        let seeds = inner.config.seeds.iter().map(|seed| Addr::from(seed.as_str()));
        let mut tried = Vec::new();
        let mut failure = Error::definite(ErrorCode::Unavailable, "no node is known");
        for addr in inner.pool.connected().into_iter().chain(inner.routes.nodes()).chain(seeds) {
            if tried.contains(&addr) || inner.env.now() >= deadline {
                continue;
            }
            match Inspector::dial(self, &addr, deadline).await {
                Ok(inspector) => return Ok(inspector),
                Err(error) => failure = error,
            }
            tried.push(addr);
        }
        Err(failure)
    }
}

impl Inspector {
    /// Sends a question as JSON, and returns the JSON of its report.
    ///
    /// # Errors
    /// The node's refusal; `unavailable` if the connection ends; `deadline` after the client's timeout.
    pub async fn ask(&mut self, question_json: &[u8]) -> Result<Bytes, Error> {
        self.id += 1;
        let mut out = BytesMut::new();
        let ask = InspectAsk { id: self.id, question: question_json.into() };
        ask.put(&mut out).map_err(|fault| Error::from(fault.refusal()))?;
        let deadline = env::after(self.env.now(), self.timeout);
        let late = || Err(Error::definite(ErrorCode::Deadline, "timed out waiting for the node's report"));
        env::by(deadline, self.exchange(&out)).await.unwrap_or_else(late)
    }

    async fn exchange(&mut self, frame: &[u8]) -> Result<Bytes, Error> {
        let broken = |error: std::io::Error| lost(&format!("the connection failed: {}", error.kind()));
        let malformed = || lost("the node sent a malformed message");
        self.stream.write_all(frame).await.map_err(broken)?;
        self.stream.flush().await.map_err(broken)?;
        loop {
            let Some(frame) = self.decoder.poll().map_err(|_| malformed())? else {
                if self.stream.read_buf(self.decoder.buffer()).await.map_err(broken)? == 0 {
                    return Err(lost("the node closed the connection"));
                }
                continue;
            };
            match ToClient::take(&frame) {
                Ok(ToClient::InspectAnswer(it)) if it.id == self.id => return Ok(it.report.into_bytes()),
                Ok(ToClient::Answer(it)) if it.id == self.id => {
                    let Reply::Error(refusal) = it.answer.reply else { return Err(malformed()) };
                    return Err(refusal.into());
                }
                Ok(ToClient::Error(error)) => return Err(error.refusal.into()),
                // New tables, and answers to questions that were given up.
                Ok(_) | Err(MessageFault::UnknownKind { .. }) => {}
                Err(_) => return Err(malformed()),
            }
        }
    }
}

impl std::fmt::Debug for Inspector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Inspector").finish_non_exhaustive()
    }
}

fn lost(why: &str) -> Error {
    Error::definite(ErrorCode::Unavailable, why)
}
