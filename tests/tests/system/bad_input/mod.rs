//! Bad input at every door of a real node: each gets a clear, coded error or a closed connection,
//! the node stays up or refuses to start, and nothing is lost.

mod configuration;
mod directories;
mod expired_disk;
mod full_disk;
mod large_files;
mod ports;
mod sizes;
mod stalled;

use crate::charges::{charge, claim, complete, granted, keep, kept};
