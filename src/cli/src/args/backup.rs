//! The key of a backup that is to be read.

use clap::Args;
use hapax_server::backup::{Backup, Manifest, Place, PrivateKeys};
use hapax_wire::map::Map;
use std::path::PathBuf;

/// How an encrypted backup is read.
#[derive(Args, Clone, Debug)]
pub(crate) struct IdentityArgs {
    /// Read an encrypted backup with the private key in this file, which `age-keygen` wrote
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
}

impl IdentityArgs {
    pub(crate) fn open(&self, place: &Place) -> anyhow::Result<(Backup, Manifest, Map)> {
        // An error about the file would show its name.
        let is_key = self.identity.iter().any(|it| it.to_string_lossy().contains("AGE-SECRET-KEY-"));
        anyhow::ensure!(!is_key, "--identity takes the name of a file, not the key itself");
        Backup::open(place, self.identity.as_deref().map(PrivateKeys::read).transpose()?)
    }
}
