//! The node's only access to sockets. The feature `simulation` replaces them with a simulated network.

use std::io;
use std::net::SocketAddr;

#[cfg(not(feature = "simulation"))]
pub use hapax_tls::connect;
#[cfg(not(feature = "simulation"))]
pub use tokio::net::{TcpListener, TcpStream};
#[cfg(feature = "simulation")]
pub use turmoil::net::{TcpListener, TcpStream};

/// Opens a connection to `host:port`.
///
/// # Errors
/// If the host does not accept it.
#[cfg(feature = "simulation")]
pub async fn connect(addr: &str) -> io::Result<TcpStream> {
    TcpStream::connect(addr).await
}

/// A socket that listens: a real or a simulated one.
pub trait Listener {
    /// Its connections.
    type Stream;

    /// Accepts one connection.
    fn accept_once(&self) -> impl Future<Output = io::Result<(Self::Stream, SocketAddr)>> + Send;
}

impl Listener for tokio::net::TcpListener {
    type Stream = tokio::net::TcpStream;

    async fn accept_once(&self) -> io::Result<(Self::Stream, SocketAddr)> {
        self.accept().await
    }
}

#[cfg(feature = "simulation")]
impl Listener for turmoil::net::TcpListener {
    type Stream = turmoil::net::TcpStream;

    async fn accept_once(&self) -> io::Result<(Self::Stream, SocketAddr)> {
        self.accept().await
    }
}
