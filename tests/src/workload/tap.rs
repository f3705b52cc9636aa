//! A network for the product's own client that records every call it sends, each copy as an operation.
//!
//! Contract: a call is begun before its bytes go on to the node, and every begun call is ended by the time that
//! [`Tap::close`] returns. Only the load's targets are dialled.

use super::recorder::{Begun, Recorder};
use super::session::Heard;
use hapax_checker::history::Name;
use hapax_client::env::{Connecting, Network, Stream};
use hapax_core::{Answer, Ask, LogTime, Nonce, Reply, Request};
use hapax_wire::client::{ToClient, ToServer};
use hapax_wire::{Decoder, limits};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The buffer between the client and a relay, and the most that is passed on at a time.
const PIPE_BYTES: usize = 16 * 1024;

/// What the client has done so far.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// Calls that were sent and answers that came, together.
    pub(super) steps: u64,
    /// The `not_after` of each marking claim whose give-up has begun and not ended.
    pub(super) giving_up: BTreeMap<[u8; 16], LogTime>,
    /// That of each marking claim.
    limits: BTreeMap<[u8; 16], LogTime>,
}

impl Seen {
    fn sent(&mut self, request: &Request) {
        self.steps += 1;
        match &request.ask {
            Ask::Claim(ask) if ask.mark => {
                self.limits.extend(request.not_after.map(|limit| (key(ask.nonce), limit)))
            }
            Ask::GiveUp(ask) => self.giving_up.extend(self.limits.remove_entry(&key(ask.nonce))),
            _ => {}
        }
    }

    fn answered(&mut self, request: &Request, answer: &Answer) {
        self.steps += 1;
        let Ask::GiveUp(ask) = &request.ask else { return };
        let is_past = |limit: &LogTime| answer.witness.is_some_and(|witness| witness.time > *limit);
        if !matches!(answer.reply, Reply::Error(_))
            && self.giving_up.get(&key(ask.nonce)).is_some_and(is_past)
        {
            self.giving_up.remove(&key(ask.nonce));
        }
    }
}

fn key(nonce: Nonce) -> [u8; 16] {
    *nonce.as_bytes()
}

/// The way of one client to the nodes.
#[derive(Clone)]
pub struct Tap(Arc<Shared>);

struct Shared {
    network: Arc<dyn Network>,
    nodes: Vec<String>,
    recorder: Arc<Recorder>,
    client: Name,
    seen: watch::Sender<Seen>,
    loses_answer: AtomicBool,
    /// Until then, no byte passes.
    thaws_at: Mutex<Option<Instant>>,
    /// None once it is closed.
    relays: Mutex<Option<JoinSet<()>>>,
}

impl Tap {
    /// Records the calls to these nodes as those of `client`.
    #[must_use]
    pub fn new(network: Arc<dyn Network>, nodes: Vec<String>, recorder: Arc<Recorder>, client: Name) -> Self {
        let (seen, loses_answer) = (watch::Sender::default(), AtomicBool::new(false));
        let relays = Mutex::new(Some(JoinSet::new()));
        Self(Arc::new(Shared {
            network,
            nodes,
            recorder,
            client,
            seen,
            loses_answer,
            thaws_at: Mutex::default(),
            relays,
        }))
    }

    pub(super) fn seen(&self) -> watch::Receiver<Seen> {
        self.0.seen.subscribe()
    }

    /// Makes the next answer break its connection instead of reaching the client. It is recorded all the same.
    pub fn lose_next_answer(&self) {
        self.0.loses_answer.store(true, Ordering::Relaxed);
    }

    /// Holds back all bytes for so long, as if the client were frozen.
    pub fn freeze(&self, span: Duration) {
        *self.0.thaws_at.lock() = Some(Instant::now() + span);
    }

    /// Ends all connections, and refuses new ones.
    pub async fn close(&self) {
        let relays = self.0.relays.lock().take();
        if let Some(mut relays) = relays {
            relays.shutdown().await;
        }
    }
}

impl Network for Tap {
    fn connect<'a>(&'a self, addr: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
            let is_open = self.0.relays.lock().is_some();
            let node =
                self.0.nodes.iter().position(|node| node == addr).filter(|_| is_open).ok_or_else(refused)?;
            let stream = self.0.network.connect(addr).await?;
            let (theirs, ours) = tokio::io::duplex(PIPE_BYTES);
            let relay = Relay { tap: Arc::clone(&self.0), node, unanswered: Mutex::default() };
            let mut relays = self.0.relays.lock();
            let relays = relays.as_mut().ok_or_else(refused)?;
            while relays.try_join_next().is_some() {}
            relays.spawn(relay.run(ours, stream));
            Ok(Box::new(theirs) as Box<dyn Stream>)
        })
    }
}

/// One connection.
struct Relay {
    tap: Arc<Shared>,
    node: usize,
    unanswered: Mutex<BTreeMap<u64, (Begun, Request)>>,
}

impl Relay {
    async fn run(self, client: DuplexStream, node: Box<dyn Stream>) {
        let (from_client, to_client) = tokio::io::split(client);
        let (from_node, to_node) = tokio::io::split(node);
        tokio::select! {
            biased;
            _ = pass(&self.tap, from_node, to_client, |frame| self.answer(frame)) => {}
            _ = pass(&self.tap, from_client, to_node, |frame| self.calls(frame)) => {}
        }
    }

    fn calls(&self, frame: &hapax_wire::Frame) -> Option<()> {
        let ToServer::Calls(calls) = ToServer::take(frame).ok()? else { return Some(()) };
        // A listing of due flows may be stale, and promises nothing.
        for call in calls.calls.into_iter().filter(|call| !matches!(call.request.ask, Ask::Flows(_))) {
            let begun = self.tap.recorder.begin(&self.tap.client, self.node, 1).pop()?;
            self.tap.seen.send_modify(|seen| seen.sent(&call.request));
            self.unanswered.lock().insert(call.id, (begun, call.request));
        }
        Some(())
    }

    fn answer(&self, frame: &hapax_wire::Frame) -> Option<()> {
        let ToClient::Answer(answer) = ToClient::take(frame).ok()? else { return Some(()) };
        let Some((begun, request)) = self.unanswered.lock().remove(&answer.id) else { return Some(()) };
        self.tap.seen.send_modify(|seen| seen.answered(&request, &answer.answer));
        self.tap.recorder.end(begun, &request, &Heard::Answer(Box::new(answer.answer)));
        (!self.tap.loses_answer.swap(false, Ordering::Relaxed)).then_some(())
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        for (begun, request) in std::mem::take(self.unanswered.get_mut()).into_values() {
            self.tap.recorder.end(begun, &request, &Heard::Lost);
        }
    }
}

/// Passes bytes on, each after `look` has seen the frame that it completes. Ends with either stream, or when `look` says so.
async fn pass(
    tap: &Shared,
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    look: impl Fn(&hapax_wire::Frame) -> Option<()>,
) -> Option<()> {
    let (mut decoder, mut buffer) = (Decoder::new(limits::CLIENT_FRAME_BYTES), vec![0; PIPE_BYTES]);
    loop {
        let count = from.read(&mut buffer).await.ok().filter(|count| *count > 0)?;
        let thaws_at = tap.thaws_at.lock().filter(|at| *at > Instant::now());
        if let Some(at) = thaws_at {
            tokio::time::sleep_until(at).await;
        }
        decoder.push(&buffer[..count]);
        while let Some(frame) = decoder.poll().ok()? {
            look(&frame)?;
        }
        to.write_all(&buffer[..count]).await.ok()?;
        to.flush().await.ok()?;
    }
}
