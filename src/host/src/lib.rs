//! What a node needs from the operating system and the runtime: clocks, randomness, sockets, tasks and file limits.
//!
//! Entry rule: code belongs here if it wraps the operating system or the runtime, and two crates need it.

pub mod env;
pub mod files;
pub mod listener;
pub mod net;
pub mod stop;
pub mod task;
