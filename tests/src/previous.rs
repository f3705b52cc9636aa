//! Ways over which nodes and clients meet as if some of them were of the previous version.
//!
//! Contract: both ends of such a way agree on wire version 1, as they would with a program of that version. What goes to
//! a node is looked through: a log entry or a call that only the newer version knows would stop a real one, and is kept as
//! a breach. What this does not show is what the older program itself does: see `.ci/run full upgrade`.

use crate::TestCluster;
use anyhow::{Context as _, Result, ensure};
use bytes::{Bytes, BytesMut};
use hapax_client::{Client, ClientConfig};
use hapax_core::command::FORMAT_OLDEST;
use hapax_raft::base::codec::decode_payload;
use hapax_raft::base::types::{Payload, Proposal};
use hapax_raft::transport::connection::next_frame;
use hapax_store::codec::batch::decode_batch;
use hapax_wire::client::Hello;
use hapax_wire::peer::{Append, Channel, PeerBody, PeerFrame, PeerHello};
use hapax_wire::version::VERSION_OLDEST;
use hapax_wire::{Decoder, Message as _, limits};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Bytes taken at once.
const CHUNK_BYTES: usize = 64 << 10;
/// What a client calls itself that is taken for one of the previous version.
const OLD_CLIENT: &str = "previous version";

/// Who dials.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum End {
    /// A client.
    Client,
    /// A node.
    Node(usize),
}

/// All ways of a cluster; they end with this.
#[derive(Debug)]
pub struct Ways {
    nodes: usize,
    addrs: BTreeMap<(End, usize), String>,
    shared: Arc<Shared>,
    _listening: JoinSet<()>,
}

#[derive(Debug)]
struct Shared {
    /// By node: whether it is of this version.
    upgraded: Vec<AtomicBool>,
    /// Entries and calls that went to nodes of the previous version.
    seen: AtomicU64,
    breaches: Mutex<Vec<String>>,
}

impl Ways {
    /// Lays them around a cluster that was not started yet; every node is of the previous version.
    ///
    /// # Errors
    /// When there are no ports.
    pub async fn lay(cluster: &TestCluster) -> Result<Self> {
        let nodes = cluster.len();
        let upgraded = (0..nodes).map(|_| AtomicBool::new(false)).collect();
        let shared = Arc::new(Shared { upgraded, seen: AtomicU64::new(0), breaches: Mutex::default() });
        let (mut addrs, mut listening) = (BTreeMap::new(), JoinSet::new());
        for from in std::iter::once(End::Client).chain((0..nodes).map(End::Node)) {
            for to in (0..nodes).filter(|to| from != End::Node(*to)) {
                let is_client = from == End::Client;
                let target = if is_client { cluster.client_addr(to) } else { cluster.peer_addr(to) };
                let listener = TcpListener::bind("127.0.0.1:0").await?;
                addrs.insert((from, to), listener.local_addr()?.to_string());
                listening.spawn(accept(listener, (from, to), target, Arc::clone(&shared)));
            }
        }
        let ways = Self { nodes, addrs, shared, _listening: listening };
        for i in 0..nodes {
            cluster.reroute(i, |j| ways.addr(End::Node(i), j), |j| ways.addr(End::Client, j))?;
        }
        Ok(ways)
    }

    fn addr(&self, from: End, to: usize) -> String {
        self.addrs[&(from, to)].clone()
    }

    /// Where clients reach the nodes.
    #[must_use]
    pub fn seeds(&self) -> String {
        (0..self.nodes).map(|to| self.addr(End::Client, to)).collect::<Vec<_>>().join(",")
    }

    /// A client of the previous version.
    ///
    /// # Errors
    /// When no node answers.
    pub async fn old_client(&self) -> Result<Client> {
        let config = ClientConfig { name: OLD_CLIENT.to_owned(), ..ClientConfig::from_list(&self.seeds()) };
        Ok(Client::connect(config).await?)
    }

    /// From its next start on, a node is of this version.
    pub fn upgrade(&self, node: usize) {
        self.shared.upgraded[node].store(true, Ordering::Release);
    }

    /// The entries and calls that went to nodes of the previous version.
    ///
    /// # Errors
    /// When one of them was nothing for those.
    pub fn check(&self) -> Result<u64> {
        let breaches = self.shared.breaches.lock();
        ensure!(breaches.is_empty(), "{}", breaches.join("\n"));
        Ok(self.shared.seen.load(Ordering::Acquire))
    }
}

async fn accept(listener: TcpListener, way: (End, usize), target: String, shared: Arc<Shared>) {
    let mut connections = JoinSet::new();
    while let Ok((near, _)) = listener.accept().await {
        while connections.try_join_next().is_some() {}
        let (target, shared) = (target.clone(), Arc::clone(&shared));
        connections.spawn(async move {
            // What ends a connection is for its two ends to see.
            let _ended = carry(near, way, &target, &shared).await;
        });
    }
}

async fn carry(near: TcpStream, (from, to): (End, usize), target: &str, shared: &Shared) -> Result<()> {
    let far = TcpStream::connect(target).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    let (mut near_read, mut near_write) = near.into_split();
    let (mut far_read, mut far_write) = far.into_split();
    let mut decoder = Decoder::new(limits::HANDSHAKE_BYTES);
    let hello = next_frame(&mut near_read, &mut decoder).await?.context("closed without a hello")?;
    let is_old = |node: usize| !shared.upgraded[node].load(Ordering::Acquire);
    let (mut out, mut looks) = (BytesMut::new(), false);
    match from {
        End::Client => {
            let mut hello = Hello::take(&hello)?;
            if is_old(to) || hello.name == OLD_CLIENT {
                hello.versions.max = VERSION_OLDEST;
            }
            hello.put(&mut out)?;
        }
        End::Node(node) => {
            let mut hello = PeerHello::take(&hello)?;
            if is_old(to) || is_old(node) {
                hello.versions.max = VERSION_OLDEST;
            }
            looks = is_old(to) && hello.channel == Channel::Control;
            hello.put(&mut out)?;
        }
    }
    far_write.write_all(&out).await?;
    far_write.write_all(decoder.buffer()).await?;
    let requests = async {
        if looks {
            decoder.set_limit(limits::PEER_FRAME_BYTES);
            pass(near_read, far_write, decoder, to, shared).await
        } else {
            Ok(copy(&mut near_read, &mut far_write).await.map(|_bytes| ())?)
        }
    };
    tokio::select! {
        ended = requests => ended,
        ended = copy(&mut far_read, &mut near_write) => Ok(ended.map(|_bytes| ())?),
    }
}

/// Passes on what goes to a node of the previous version, and looks at it first.
async fn pass(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut decoder: Decoder,
    node: usize,
    shared: &Shared,
) -> Result<()> {
    let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
    while from.read_buf(&mut chunk).await? > 0 {
        decoder.push(&chunk);
        while let Some(frame) = decoder.poll()? {
            let body = PeerFrame::take(&frame)?.body;
            let formats = formats(&body)?;
            shared.seen.fetch_add(formats.len() as u64, Ordering::AcqRel);
            if let Some(newer) = formats.iter().find(|format| **format > FORMAT_OLDEST) {
                let text =
                    format!("node {} was sent format {newer} in a message of kind {}", node + 1, body.kind());
                shared.breaches.lock().push(text);
            }
        }
        to.write_all_buf(&mut chunk).await?;
    }
    Ok(())
}

/// The formats of the commands and calls in a message.
fn formats(body: &PeerBody) -> Result<Vec<u8>> {
    match body {
        PeerBody::Append(append) => formats_of_entries(append),
        PeerBody::Forward(forward) => {
            Ok(forward.calls.iter().map(|forwarded| forwarded.call.request.ask.format()).collect())
        }
        _ => Ok(Vec::new()),
    }
}

fn formats_of_entries(append: &Append) -> Result<Vec<u8>> {
    let mut formats = Vec::new();
    for entry in &append.entries {
        if let Payload::Normal(Proposal(batch)) =
            decode_payload(&Bytes::copy_from_slice(entry.payload.as_slice()))?
        {
            formats.extend(decode_batch(&batch)?.commands.iter().map(|command| command.format));
        }
    }
    Ok(formats)
}
