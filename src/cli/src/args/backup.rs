//! The arguments of the commands that read a backup.

use clap::Args;
use hapax_server::backup::archive::OnDamage;
use hapax_server::backup::{Backup, Manifest, Place, PrivateKeys};
use hapax_wire::map::Map;
use std::path::PathBuf;

/// How a backup is read.
#[derive(Args, Clone, Debug)]
pub(crate) struct IdentityArgs {
    /// Read an encrypted backup with the private key in this file, which `age-keygen` wrote
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Read an archive up to its first missing or damaged object; all later work is lost
    #[arg(long)]
    until_damage: bool,
}

impl IdentityArgs {
    pub(crate) fn open(&self, place: &Place) -> anyhow::Result<(Backup, Manifest, Map)> {
        Backup::open(place, self.keys()?, self.on_damage())
    }

    pub(crate) fn on_damage(&self) -> OnDamage {
        if self.until_damage { OnDamage::Stop } else { OnDamage::Refuse }
    }

    pub(crate) fn keys(&self) -> anyhow::Result<Option<PrivateKeys>> {
        // An error about the file would show its name.
        let is_key = self.identity.iter().any(|it| it.to_string_lossy().contains("AGE-SECRET-KEY-"));
        anyhow::ensure!(!is_key, "--identity takes the name of a file, not the key itself");
        self.identity.as_deref().map(PrivateKeys::read).transpose()
    }
}
