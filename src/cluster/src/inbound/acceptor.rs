//! The peer port: accepts peers from before the cluster is formed until the node stops.
//!
//! A peer of another cluster, or without a common version, is refused with the reason. Until a router is attached, only
//! the roster is served.

use crate::inbound::service;
use crate::peer_state::PeerState;
use bytes::BytesMut;
use hapax_core::{ErrorCode, Refusal};
use hapax_host::env::Env;
use hapax_host::listener::arrivals::{Arrival, Arrivals, PortLimits};
use hapax_host::listener::next_connection;
use hapax_host::net::{TcpListener, TcpStream};
use hapax_host::stop::StopFlag;
use hapax_raft::base::config::NodeConfig;
use hapax_raft::base::security::{Denied, Stream};
use hapax_raft::boot_record::BootRecords;
use hapax_raft::founding_record::keeper::Keeper;
use hapax_raft::transport::connection::{Introduction, next_frame, refuse, write_out};
use hapax_tls::Peer;
use hapax_wire::ids::NodeId;
use hapax_wire::peer::{Channel, PeerHello, PeerWelcome};
use hapax_wire::{Decoder, Message, limits};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The peer port.
pub struct PeerAcceptor {
    peer_state: Arc<PeerState>,
    stop: StopFlag,
}

impl PeerAcceptor {
    /// Starts to accept peers.
    #[must_use]
    pub fn start(
        listener: TcpListener,
        config: &NodeConfig,
        env: Env,
        boot_records: Arc<BootRecords>,
    ) -> Arc<Self> {
        let peer_state = Arc::new(PeerState::new(
            Introduction::of(config),
            env,
            boot_records,
            Arc::new(Keeper::new(config)),
        ));
        let acceptor = Arc::new(Self { peer_state, stop: StopFlag::new() });
        hapax_host::task::spawn(Arc::clone(&acceptor).accept(listener, config.limits.peer_port));
        acceptor
    }

    /// The state that this node shares with its peers.
    #[must_use]
    pub fn peer_state(&self) -> &Arc<PeerState> {
        &self.peer_state
    }

    /// Accepts no more peers and drops every connection.
    pub fn stop(&self) {
        self.stop.raise();
    }

    async fn accept(self: Arc<Self>, listener: TcpListener, limits: PortLimits) {
        let slots = Arc::new(Semaphore::new(limits.connections));
        let mut arrivals = Arrivals::new(limits.arrivals);
        while let Some((stream, from)) = next_connection(&listener, "peer", self.stop.raised()).await {
            let arrival = arrivals.take().await;
            let acceptor = Arc::clone(&self);
            let slots = Arc::clone(&slots);
            hapax_host::task::spawn(async move {
                tokio::select! {
                    () = acceptor.stop.raised() => {}
                    () = acceptor.welcome(stream, from, arrival, &slots) => {}
                }
            });
        }
    }

    async fn welcome(&self, stream: TcpStream, from: SocketAddr, arrival: Arrival, slots: &Semaphore) {
        let handshake = async {
            Some(timeout(Duration::from_millis(limits::HANDSHAKE_MS), self.greet(stream, from)).await)
        };
        let Some(handshake) = arrival.admit(from.ip(), Box::pin(handshake)).await else { return };
        let Ok(_slot) = slots.try_acquire() else { return };
        let result = match handshake {
            Ok(Ok((stream, decoder, hello))) => {
                let distrusted = self.peer_state.me().security.until_refused(stream.peer());
                let serving = async {
                    match hello.channel {
                        Channel::Control => {
                            service::serve_control(&self.peer_state, stream, decoder, hello).await
                        }
                        Channel::Snapshot => {
                            service::serve_snapshots(&self.peer_state, stream, decoder).await
                        }
                    }
                };
                tokio::select! {
                    result = serving => result,
                    () = distrusted => Err(io::ErrorKind::PermissionDenied.into()),
                }
            }
            Ok(Err(error)) => Err(error),
            Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        if let Err(error) = result {
            tracing::debug!(%error, "a peer's connection ended");
        }
    }

    async fn greet(&self, stream: TcpStream, from: SocketAddr) -> io::Result<(Stream, Decoder, PeerHello)> {
        stream.set_nodelay(true)?;
        let mut stream = self.peer_state.me().security.accept(stream).await.inspect_err(|error| {
            // A client that only checks whether the port is open sends nothing.
            if error.kind() == io::ErrorKind::UnexpectedEof {
                return;
            }
            let refusal = Refusal::definite(ErrorCode::Unauthenticated, error.to_string());
            self.note_denied(None, from, &refusal);
        })?;
        let (hello, decoder) = self.handshake(&mut stream, from).await?;
        Ok((stream, decoder, hello))
    }

    fn note_denied(&self, peer: Option<&Peer>, from: SocketAddr, refusal: &Refusal) {
        let client = peer.map_or("", |peer| &peer.identity.name);
        let certificate = peer.map(|peer| peer.digest);
        self.peer_state.me().security.denied(&Denied {
            client,
            certificate,
            from: Some(from),
            port: Some(hapax_tls::Port::Peer),
            ask: None,
            refusal,
        });
    }

    async fn handshake(&self, stream: &mut Stream, from: SocketAddr) -> io::Result<(PeerHello, Decoder)> {
        let mut decoder = Decoder::new(limits::HANDSHAKE_BYTES);
        let hello = match next_frame(stream, &mut decoder).await {
            Ok(Some(frame)) => PeerHello::take(&frame).map_err(|fault| fault.to_string()),
            Ok(None) => return Err(io::ErrorKind::UnexpectedEof.into()),
            Err(error) => Err(error.to_string()),
        };
        let hello = match hello {
            Ok(hello) => hello,
            Err(why) => {
                let refusal = Refusal::definite(ErrorCode::Invalid, "the first frame is not a peer's hello");
                refuse(stream, refusal).await;
                return Err(io::Error::new(io::ErrorKind::InvalidData, why));
            }
        };
        let level = self.peer_state.router().map(|router| router.context().map.now().level);
        let version = match self.peer_state.me().versions.at_level(level).agree(hello.versions) {
            Ok(version) => version,
            Err(refusal) => return self.turn_away(stream, refusal).await,
        };
        if hello.cluster != Some(self.peer_state.me().cluster) {
            let refusal = Refusal::definite(ErrorCode::WrongCluster, "this node belongs to another cluster");
            return self.turn_away(stream, refusal).await;
        }
        let (peer, node) = (stream.peer(), NodeId::from_u64(hello.node));
        if let Err(refusal) = self.peer_state.me().security.check_node(peer.as_ref(), &hello.name, node) {
            self.note_denied(peer.as_ref(), from, &refusal);
            return self.turn_away(stream, refusal).await;
        }
        let welcome = PeerWelcome {
            version,
            cluster: Some(self.peer_state.me().cluster),
            node: self.peer_state.me().node.as_u64(),
            name: self.peer_state.me().name.clone(),
        };
        let mut out = BytesMut::new();
        welcome.put(&mut out).map_err(|fault| io::Error::other(fault.to_string()))?;
        write_out(stream, &out).await?;
        decoder.set_limit(limits::PEER_FRAME_BYTES);
        Ok((hello, decoder))
    }

    async fn turn_away<T>(&self, stream: &mut Stream, refusal: Refusal) -> io::Result<T> {
        tracing::warn!(why = %refusal, "refused a peer");
        let why = refusal.text.clone();
        refuse(stream, refusal).await;
        Err(io::Error::other(why))
    }
}
