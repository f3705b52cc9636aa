//! Clusters of real node processes, and what is done to them from outside: the command line, raw connections, load with a
//! ledger of what was acknowledged.
//!
//! Contract: everything that is started ends with the handle that it is held by, and with this process however that ends;
//! directories are private, ports are taken from a range that the system gives to nobody; nothing is waited for by
//! sleeping, only on a condition with a deadline.

pub mod certificates;
pub mod cluster;
pub mod command;
pub mod desk;
pub mod failover;
pub mod files;
pub mod gateway;
pub mod http;
pub mod leaders;
pub mod ledger;
pub mod load;
pub mod ports;
pub mod process;
pub mod raw;
pub mod rng;
pub mod settled;
pub mod spec;
pub mod wait;

pub use cluster::TestCluster;
pub use command::{Hapax, Ran};
pub use gateway::Gateway;
pub use spec::Spec;
pub use wait::until;
