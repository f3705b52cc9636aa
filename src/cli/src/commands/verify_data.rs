//! `hapax verify-data`: checks a backup, or the data directory of a stopped node.
//!
//! Contract: nothing in the directory changes. Opening a log or an engine repairs what a crash left and quarantines what is
//! damaged, so a data directory is checked on a copy, by the same code that a node starts with.

use crate::args::{Globals, IdentityArgs};
use crate::exit::Exit;
use crate::render::Screen;
use anyhow::{Context as _, ensure};
use clap::Args;
use hapax_cluster::backup::verify::{self, Verified};
use hapax_core::shard_name;
use hapax_raft::base::own_replicas::Placement;
use hapax_server::backup::{Place, is_store_failure};
use hapax_store::disk::{Disk, RealDisk};
use hapax_store::identity;
use hapax_store::log::{Log, LogConfig};
use hapax_store::records::{EngineConfig, EngineKind, RecordConfig, RecordStore};
use hapax_wire::ids::NodeId;
use serde_json::{Value, json};
use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

/// Check a backup, an archive, or the data directory of a stopped node
///
/// Reads every record and log entry, and changes nothing. A data directory is checked on a temporary copy, which needs as much
/// space. Exit status: 0 if everything is intact, 1 otherwise.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax verify-data /backups/monday
  hapax verify-data s3://bucket/archive --identity key.txt --compare
  hapax verify-data /var/lib/hapax --scratch /var/tmp")]
pub(super) struct VerifyDataArgs {
    /// Check this data directory, or the backup in this directory or at this URL
    place: OsString,
    #[command(flatten)]
    identity: IdentityArgs,
    /// Restore an archive into scratch space, and compare it with the running cluster. With TLS it needs the role reader for `*`
    #[arg(long)]
    pub(super) compare: bool,
    /// Make the copy of a data directory or of an archive here; default: the system's temporary directory
    #[arg(long, value_name = "DIR")]
    scratch: Option<PathBuf>,
}

/// The results so far.
struct Report {
    screen: Screen,
    shards: Vec<Value>,
    damaged: usize,
}

impl Report {
    fn add(&mut self, shard: u32, found: anyhow::Result<Verified>) -> io::Result<()> {
        let shard = shard_name(shard);
        let (json, text) = match found {
            Ok(Verified { records, entries }) => {
                let log = if entries == 0 { String::new() } else { format!(", {entries} log entries") };
                (
                    json!({ "shard": shard, "records": records, "entries": entries }),
                    format!("{records} records{log}"),
                )
            }
            Err(error) => {
                self.damaged += 1;
                (json!({ "shard": shard, "damage": format!("{error:#}") }), format!("DAMAGED: {error:#}"))
            }
        };
        self.shards.push(json);
        if self.screen.json { Ok(()) } else { self.screen.out(format!("shard {shard}: {text}\n").as_bytes()) }
    }
}

impl VerifyDataArgs {
    /// Compares an archive with the cluster.
    pub(super) async fn drill(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let opened = self.identity.open(&Place::parse(&self.place)?)?;
        super::backup::drill::run(
            opened,
            self.scratch.clone().unwrap_or_else(std::env::temp_dir),
            globals,
            screen,
        )
        .await
    }

    /// Checks the directory; blocks.
    pub(super) fn run(&self, screen: Screen) -> anyhow::Result<Exit> {
        let place = Place::parse(&self.place)?;
        let dir = if let Place::Directory(dir) = &place { Some(dir) } else { None };
        ensure!(dir.is_none_or(|dir| dir.is_dir()), "{place} is not a directory");
        let data_dir =
            dir.filter(|dir| ["identity", "log", "records"].iter().any(|name| dir.join(name).exists()));

        let mut report = Report { screen, shards: Vec::new(), damaged: 0 };
        let advice = if let Some(dir) = data_dir {
            self.data_dir(dir, &mut report)?;
            "a node replaces them from other replicas, if there are any; see docs/runbooks/damaged-records.md"
        } else {
            let (backup, manifest, _) = self.identity.open(&place)?;
            if let Some(replay) = backup.replay() {
                screen.warn(replay.damage.as_slice())?;
                screen.err(&format!(
                    "{} changes, whole until {}\n",
                    replay.rows,
                    crate::render::utc(manifest.began_ms)
                ))?;
            }
            for file in manifest.shards {
                match backup.verify(&file, drop) {
                    Err(error) if is_store_failure(&error) => return Err(error),
                    found => report
                        .add(file.shard, found.map(|()| Verified { records: file.records, entries: 0 }))?,
                }
            }
            "this backup cannot be restored"
        };
        match report.damaged {
            damaged if screen.json => {
                screen.json(&json!({ "intact": damaged == 0, "shards": report.shards }))?
            }
            0 => screen.out(b"intact\n")?,
            damaged => screen.out(format!("{damaged} damaged: {advice}\n").as_bytes())?,
        }
        Ok(if report.damaged == 0 { Exit::Ok } else { Exit::Error })
    }

    fn data_dir(&self, data_dir: &Path, report: &mut Report) -> anyhow::Result<()> {
        let disk: Arc<dyn Disk> = Arc::new(RealDisk);
        let identity = identity::read(&RealDisk, data_dir)?.context("the file `identity` is missing")?;
        let map = verify::map(&RealDisk, data_dir)?;
        let copy = self.copy(data_dir, report.screen)?;
        let (log, _writer) = Log::open(Arc::clone(&disk), &copy.path().join("log"), LogConfig::default())
            .context("the log")?;
        ensure!(!log.is_new(), "the log is empty");
        let dir = copy.path().join("records");
        let kind = if dir.join("fjall").exists() { EngineKind::Fjall } else { EngineKind::Sled };
        // The records are checked as they are, and not converted meanwhile.
        let engine = EngineConfig { windows: None, ..EngineConfig::default() };
        let config = RecordConfig { kind, engine, ..RecordConfig::default() };
        let open = || RecordStore::open(Arc::clone(&disk), &dir, config.clone());
        let opened = match open() {
            // A crash can tear the end of the engine's journal; the log has those entries.
            Err(error) if error.is_damage() && RecordStore::salvage(&disk, &dir, &config, &log)? => {
                report.screen.err(&format!("note: {error}; the log has what is missing\n"))?;
                open()
            }
            opened => opened,
        };
        let (store, _writer) = opened.context("the record store")?;
        for own in Placement::all(&map, NodeId::from_u64(identity.node_id)) {
            report.add(own.shard, verify::replica(&log, &store, own.log_group()).map_err(Into::into))?;
        }
        Ok(())
    }

    fn copy(&self, data_dir: &Path, screen: Screen) -> anyhow::Result<tempfile::TempDir> {
        // Opened for reading only: the directory may be a read-only snapshot.
        let lock = fs::File::open(data_dir.join("lock")).ok();
        let is_free = lock.as_ref().is_none_or(|lock| lock.try_lock_shared().is_ok());
        ensure!(is_free, "a node is running in {}: stop it first", data_dir.display());
        let scratch = self.scratch.clone().unwrap_or_else(std::env::temp_dir);
        let failed = || {
            format!("cannot copy the directory to {} (--scratch names another directory)", scratch.display())
        };
        ensure!(
            !scratch.canonicalize().with_context(failed)?.starts_with(data_dir.canonicalize()?),
            "--scratch is inside the data directory"
        );
        let private = fs::Permissions::from_mode(0o700);
        let copy = tempfile::Builder::new()
            .prefix("hapax-verify-")
            .permissions(private)
            .tempdir_in(&scratch)
            .with_context(failed)?;
        screen.err(&format!("copying to {}\n", copy.path().display()))?;
        for name in ["log", "records"] {
            ensure!(data_dir.join(name).is_dir(), "the directory `{name}` is missing");
            copy_tree(&data_dir.join(name), &copy.path().join(name)).with_context(failed)?;
        }
        Ok(copy)
    }
}

fn copy_tree(from: &Path, to: &Path) -> anyhow::Result<()> {
    if !from.is_dir() {
        return fs::copy(from, to).map(drop).with_context(|| from.display().to_string());
    }
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name();
        copy_tree(&from.join(&name), &to.join(&name))?;
    }
    Ok(())
}
