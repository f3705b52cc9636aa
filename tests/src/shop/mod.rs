//! An online shop for HTTP doors: a bank that charges again each time it is asked, a backend that knows nothing of
//! idempotency or has the client's layer, and customers who send again, at once, with used keys, and hang up.
//!
//! Contract: the bank's ledger outlives whatever is killed. At the end each order was charged at most once, every order that got a
//! receipt exactly once, and each customer saw one receipt, byte for byte.

pub mod backend;
mod bank;
mod customer;
pub mod request;
mod run;
#[cfg(feature = "long")]
mod steady;

pub use bank::Bank;
pub use run::{Door, Options, Report, run};
#[cfg(feature = "long")]
pub use steady::Steady;
