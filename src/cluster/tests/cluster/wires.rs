//! The wires between nodes: one for each direction of dialling, which a test holds back and lets go.
//!
//! A held wire loses nothing and says nothing, like a network that is cut: bytes wait, new
//! connections get no answer. A wire that loses the answers to snapshots is like a node whose power
//! goes before it has answered: who waits on such a connection is never told anything. A wire to a node of the previous
//! version has both sides agree on that, and makes of what this version is the first to ask something that the node refuses.

use bytes::BytesMut;
use hapax_core::request::RenewAsk;
use hapax_core::{Ask, Token};
use hapax_host::net::{TcpListener, TcpStream};
use hapax_wire::peer::{Channel, PeerBody, PeerFrame, PeerHello};
use hapax_wire::version::{VERSION, format_of};
use hapax_wire::{Decoder, Message, limits};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use tokio::task::JoinHandle;

const PREVIOUS_VERSION: u16 = VERSION - 1;

/// The wire on which one node dials another.
pub(crate) struct Wire {
    pub(crate) addr: String,
    /// What the dialling node sends is held.
    requests_held: watch::Sender<bool>,
    /// What it is answered is held.
    replies_held: watch::Sender<bool>,
    /// What new connections for a snapshot are answered is lost, but for the welcome.
    snapshot_answers_lost: watch::Sender<bool>,
    /// What is sent on connections for a snapshot is held.
    snapshots_held: watch::Sender<bool>,
    /// Connections for a snapshot so far.
    snapshots: Arc<AtomicUsize>,
    task: JoinHandle<()>,
}

/// What a connection of a wire is told.
#[derive(Clone)]
struct Orders {
    requests_held: watch::Receiver<bool>,
    replies_held: watch::Receiver<bool>,
    snapshot_answers_lost: watch::Receiver<bool>,
    to_previous_version: bool,
    snapshots_held: watch::Receiver<bool>,
    snapshots: Arc<AtomicUsize>,
}

impl Wire {
    /// A wire to `to`, which may be there as a node of the previous version.
    pub(crate) async fn new(to: String, to_previous_version: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap().to_string();
        let (requests_held, replies_held) = (watch::Sender::new(false), watch::Sender::new(false));
        let (snapshot_answers_lost, snapshots_held) = (watch::Sender::new(false), watch::Sender::new(false));
        let snapshots = Arc::new(AtomicUsize::new(0));
        let orders = Orders {
            requests_held: requests_held.subscribe(),
            replies_held: replies_held.subscribe(),
            snapshot_answers_lost: snapshot_answers_lost.subscribe(),
            to_previous_version,
            snapshots_held: snapshots_held.subscribe(),
            snapshots: Arc::clone(&snapshots),
        };
        let task = tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                tokio::spawn(join(near, to.clone(), orders.clone()));
            }
        });
        Self { addr, requests_held, replies_held, snapshot_answers_lost, snapshots_held, snapshots, task }
    }

    /// Holds what is sent for a snapshot, or lets it go.
    pub(crate) fn hold_snapshots(&self, held: bool) {
        self.snapshots_held.send_replace(held);
    }

    /// How often a connection for a snapshot was made.
    pub(crate) fn snapshots(&self) -> usize {
        self.snapshots.load(Ordering::Relaxed)
    }

    pub(crate) fn lose_snapshot_answers(&self, lost: bool) {
        self.snapshot_answers_lost.send_replace(lost);
    }

    pub(crate) fn hold(&self, requests: bool, replies: bool) {
        self.requests_held.send_replace(requests);
        self.replies_held.send_replace(replies);
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn join(near: TcpStream, to: String, orders: Orders) {
    let Ok(far) = TcpStream::connect(&to).await else { return };
    let (mut near_read, near_write) = tokio::io::split(near);
    let (far_read, mut far_write) = tokio::io::split(far);
    let Ok((mut hello, channel)) = hello(&mut near_read).await else { return };
    if orders.to_previous_version {
        hello = of_previous_version(&hello);
    }
    if far_write.write_all(&hello).await.is_err() {
        return;
    }
    let is_snapshot = channel == Some(Channel::Snapshot);
    orders.snapshots.fetch_add(usize::from(is_snapshot), Ordering::Relaxed);
    let held = if is_snapshot { orders.snapshots_held } else { orders.requests_held };
    let is_to_previous = orders.to_previous_version && channel == Some(Channel::Control);
    let requests = async {
        if is_to_previous {
            pass_to_previous(near_read, far_write, held).await
        } else {
            pass(near_read, far_write, held).await
        }
    };
    if is_snapshot && *orders.snapshot_answers_lost.borrow() {
        let _one_way = tokio::join!(requests, welcome_only(far_read, near_write));
    } else {
        tokio::select! {
            _ended = requests => {}
            _ended = pass(far_read, near_write, orders.replies_held) => {}
        }
    }
}

/// What the dialling node says first, and for which channel.
async fn hello(near: &mut (impl AsyncRead + Unpin)) -> io::Result<(Vec<u8>, Option<Channel>)> {
    let (mut decoder, mut said) = (Decoder::new(limits::HANDSHAKE_BYTES), Vec::new());
    loop {
        match decoder.poll() {
            Ok(Some(frame)) => return Ok((said, PeerHello::take(&frame).ok().map(|hello| hello.channel))),
            Ok(None) => {}
            Err(_) => return Ok((said, None)),
        }
        let from = said.len();
        if near.read_buf(&mut said).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        decoder.buffer().extend_from_slice(&said[from..]);
    }
}

/// The same as a node of the previous version says it.
fn of_previous_version(hello: &[u8]) -> Vec<u8> {
    let mut decoder = Decoder::new(limits::HANDSHAKE_BYTES);
    decoder.buffer().extend_from_slice(hello);
    let mut hello = PeerHello::take(&decoder.poll().unwrap().unwrap()).unwrap();
    hello.versions.max = PREVIOUS_VERSION;
    let mut out = BytesMut::new();
    hello.put(&mut out).unwrap();
    out.to_vec()
}

/// Passes the answer to the handshake and loses the rest, the end of the connection too.
async fn welcome_only(mut from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
    let mut bytes = vec![0; 64 * 1024];
    let read = from.read(&mut bytes).await?;
    to.write_all(&bytes[..read]).await?;
    while from.read(&mut bytes).await.is_ok_and(|read| read > 0) {}
    std::future::pending().await
}

async fn pass(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut held: watch::Receiver<bool>,
) -> io::Result<()> {
    let mut bytes = vec![0; 64 * 1024];
    loop {
        let read = from.read(&mut bytes).await?;
        if read == 0 {
            return Ok(());
        }
        if held.wait_for(|held| !*held).await.is_err() {
            return Ok(());
        }
        to.write_all(&bytes[..read]).await?;
    }
}

/// Passes requests on; the node refuses what its version would not know.
async fn pass_to_previous(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut held: watch::Receiver<bool>,
) -> io::Result<()> {
    let mut decoder = Decoder::new(limits::PEER_FRAME_BYTES);
    loop {
        while let Some(frame) = decoder.poll().map_err(|fault| io::Error::other(fault.to_string()))? {
            let mut request = PeerFrame::take(&frame).map_err(|fault| io::Error::other(fault.to_string()))?;
            if let PeerBody::Forward(forward) = &mut request.body {
                forward.calls.iter_mut().for_each(|forwarded| garble(&mut forwarded.call.request.ask));
            }
            let mut out = BytesMut::new();
            request.put(&mut out).map_err(|fault| io::Error::other(fault.to_string()))?;
            if held.wait_for(|held| !*held).await.is_err() {
                return Ok(());
            }
            to.write_all(&out).await?;
        }
        if from.read_buf(decoder.buffer()).await? == 0 {
            return Ok(());
        }
    }
}

/// A verb that the previous version does not know cannot be read there: it is invalid, like this one.
fn garble(ask: &mut Ask) {
    if let (true, Some(address)) = (ask.format() > format_of(PREVIOUS_VERSION), ask.address().cloned()) {
        let (token, seq, lease_ms, checkpoint) = (Token::NONE, 0, None, None);
        *ask = Ask::Renew(RenewAsk { address, token, seq, lease_ms, checkpoint, mark: true });
    }
}
