//! The rules of regions, with one shard for each of two regions: told scripts, single rules, and random histories.

mod histories;
pub(crate) mod pair;
mod rules;
mod scripts;
