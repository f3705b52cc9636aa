//! Flows: each rule by itself, and random histories that a ledger of effects judges.

mod cluster;
mod histories;
mod losses;
mod rules;
