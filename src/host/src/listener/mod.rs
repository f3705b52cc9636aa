//! Accepts sockets.

pub mod arrivals;
pub mod handshake_limit;
