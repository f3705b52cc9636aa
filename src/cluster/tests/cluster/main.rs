//! Several nodes in one process, over loopback sockets, on simulated or real disks.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::cast_possible_truncation,
    reason = "a test says what went wrong by failing"
)]

mod asks;
mod boot_records;
mod chaos;
mod clock;
mod cold;
mod digests;
mod expiry;
mod following;
mod forwarding;
mod founding;
mod gate;
mod golden;
mod growing;
mod growing_with_losses;
mod harness;
mod health;
mod hostile;
mod leaders;
mod leading;
mod leases;
mod membership;
mod moves;
mod node;
mod overtaken;
mod planning;
mod quorum;
mod quota;
mod recovery;
mod replaced;
mod scheduling;
mod scrubbing;
mod serving;
mod splitting;
mod storage_suite;
mod storing;
mod successors;
mod timing;
mod waiting;
mod wires;
