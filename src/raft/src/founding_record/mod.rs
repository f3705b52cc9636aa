//! Keeps one cluster id to one serving cluster.
//!
//! Contract: a node knows the founding of its cluster, and compares it with that of every node at an address that it knows
//! of, for as long as it runs. When it meets a rival that [outranks](hapax_wire::founding::Side::outranks) its cluster and has
//! a quorum, it stops serving, informs the other nodes of its cluster, and stays stopped across restarts. No record is
//! removed.
//!
//! | module | does |
//! |---|---|
//! | [`record`] | what a node keeps about its founding, and what it learns from a peer |
//! | [`keeper`] | holds that for a running process |
//!
//! `hapax_cluster::founding` talks to the other nodes.

pub mod keeper;
pub mod record;
