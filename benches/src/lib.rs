//! How fast Hapax is: work, generators and figures.
//!
//! - [`micro`]: the work of the micro benchmarks (`cargo bench -p hapax-bench`).
//! - [`counts`]: how many instructions the work of `micro` takes, against a table.
//! - [`load`]: callers against a running store, which check what they are answered.
//! - [`scenario`]: such a load on Hapax, by one of the ways that users take.
//! - [`peers`]: the same load on the stores that people use for this today, side by side.
//! - [`gateway`]: what the gateway adds to a request.
//! - [`regions`]: what a route costs its home.
//! - [`curves`]: their figures as tables and plots.
//! - [`size`]: what many records cost.
//! - [`steady`]: whether disk, memory and speed stay flat while records come and go.
//! - [`servers`]: the processes under load, and what they use of the machine.
//!
//! Times are noisy on shared machines: compare within one run, and prefer ratios.

pub mod counts;
pub mod curves;
pub mod gateway;
pub mod load;
pub mod micro;
pub mod peers;
pub mod regions;
pub mod scenario;
pub mod servers;
pub mod size;
pub mod steady;
