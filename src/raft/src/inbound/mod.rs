//! The peer port: accepts the connections of peers, and serves their requests.

pub mod acceptor;
pub mod append_worker;
mod heartbeats;
pub mod questions;
pub mod replies;
mod routes;
pub mod service;
pub mod snapshot_in;
mod splits;
