//! `hapax man-pages`: the help of every command, for `man`.

use crate::exit::Exit;
use anyhow::Context as _;
use clap::Args;
use std::path::PathBuf;

/// Write a man page for each command
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  hapax man-pages ~/.local/share/man/man1")]
pub(super) struct ManPagesArgs {
    /// Write the pages to this directory
    dir: PathBuf,
}

impl ManPagesArgs {
    /// Writes the pages.
    pub(super) fn run(&self) -> anyhow::Result<Exit> {
        std::fs::create_dir_all(&self.dir)
            .and_then(|()| clap_mangen::generate_to(super::definition(), &self.dir))
            .with_context(|| format!("cannot write to {}", self.dir.display()))?;
        Ok(Exit::Ok)
    }
}
