//! Compares this node's founding with those of other nodes; [`hapax_raft::founding_record`] has the contract.
//!
//! | module | does |
//! |---|---|
//! | [`exchange`] | asks and answers peers |
//! | [`watch`] | keeps asking while the node runs |
//! | [`embedded`] | stands in for `hapax init` in tests and the simulator |
//! | [`advice`] | finds what is wrong with the configured lists of nodes |

pub mod advice;
pub mod embedded;
pub mod exchange;
pub mod watch;
