//! The peer port: accepts the connections of peers, and serves their requests.

pub mod acceptor;
pub mod questions;
mod routes;
pub mod service;
mod splits;
