//! A node as its operator meets it: limits of the machine, warnings, certificates and the shipped units.

mod certificates;
mod checks;
mod doctor;
mod machine;
mod numbered_nodes;
mod open_files;
mod paying_once;
mod runs;
mod units;

use anyhow::{Context as _, Result};
use std::path::Path;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(30);

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path is no text")
}
