//! The node's only access to sockets. The feature `simulation` replaces them with a simulated network.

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
pub async fn connect(addr: &str) -> std::io::Result<TcpStream> {
    TcpStream::connect(addr).await
}
