//! The load generator and the drivers of the peers, against stores of the tests and real ones.

mod load;
mod peers;
mod program;
mod regions;
mod scenario;
mod servers;
mod size;
mod steady;
