//! The ports of a node for callers and operators. A module imports only those above it, and `http` never imports `native`.
//!
//! | module | serves |
//! |---|---|
//! | [`monitor`] | `/metrics`, `/healthz` and `/readyz` |
//! | [`native`] | the client port |
//! | [`http`] | the HTTP API |

pub mod http;
pub mod monitor;
pub mod native;
