//! The load whose history is judged.
//!
//! It runs over real sockets and inside of a simulation alike: time is tokio's, sockets are a
//! [`Network`] that it is given, randomness comes from one seed, and nothing here reads a clock,
//! starts a thread or walks through an unordered map.
//!
//! | module | holds |
//! |---|---|
//! | [`session`] | a connection that says a call once |
//! | [`targets`] | the nodes, connections to them, who leads what |
//! | [`policy`] | the policies that the load wants of a cluster |
//! | [`payload`] | bytes that carry their owner |
//! | [`recorder`] | the history as it happens |
//! | [`mix`] | workers and their acts |
//! | `executions` | callers of the product's `execute`, whose connections a `tap` records |
//! | [`overload`] | bursts over every bound |
//! | [`surge`] | calls that come at a rate, answered or not |
//! | [`scan`] | the reading of everything at the end |
//!
//! Contract: one sending is one recorded operation; nothing below a worker sends again, and the tap sees every copy that
//! the product's client sends.

mod acts;
mod asks;
mod caller;
mod executions;
mod keys;
mod tap;

pub mod mix;
pub mod overload;
pub mod payload;
pub mod policy;
pub mod recorder;
pub mod rng;
pub mod scan;
pub mod session;
pub mod surge;
pub mod targets;

pub use mix::{Settings, Workload};
pub use recorder::{ClockUs, Recorder, Tally};
pub use scan::final_scan;
pub use tap::Tap;
pub use targets::Targets;

use crate::certificates::everywhere;
use hapax_client::env::{Connecting, Env, Network, Stream, net};
use hapax_tls::Port;
use std::sync::Arc;

/// What a load lives in.
#[derive(Clone)]
pub struct WorkloadWorld {
    /// The way to the nodes.
    pub network: Arc<dyn Network>,
    /// The callers' wall clock, ms since 1970.
    pub wall_ms: fn() -> u64,
    /// From which everything random is drawn.
    pub seed: u64,
}

impl std::fmt::Debug for WorkloadWorld {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WorkloadWorld").field("seed", &self.seed).finish_non_exhaustive()
    }
}

impl WorkloadWorld {
    /// Real sockets.
    #[must_use]
    pub fn real(seed: u64) -> Self {
        Self { network: Arc::new(Tcp), wall_ms: || Env::real().wall_ms(), seed }
    }
}

/// The clock of a real run: microseconds since this was called, or of a simulation whose runtime's
/// time is the simulated one.
#[must_use]
pub fn run_clock() -> ClockUs {
    let start = tokio::time::Instant::now();
    Arc::new(move || u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX))
}

struct Tcp;

impl Network for Tcp {
    fn connect<'a>(&'a self, addr: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let stream = net::TcpStream::connect(addr).await?;
            stream.set_nodelay(true)?;
            match everywhere() {
                Some(tls) => Ok(Box::new(tls.dial(Port::Client, stream).await?) as Box<dyn Stream>),
                None => Ok(Box::new(stream) as Box<dyn Stream>),
            }
        })
    }
}
