//! `hapax backup`: saves every shard of a running cluster.

use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use crate::session::Session;
use crate::survey::Survey;
use anyhow::{Context as _, bail};
use clap::Args;
use hapax_client::admin::{AdminReply, AdminRequest};
use hapax_client::{Client, ErrorCode};
use hapax_server::backup::{Backup, ShardFile, series};
use hapax_server::text::times::utc;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The pause after no replica could export a shard.
const EXPORT_BACKOFF: Duration = Duration::from_millis(250);
/// Rounds over a shard's replicas that are made even if they take longer than the timeout.
const ROUNDS_MIN: u32 = 3;

/// Save all records and policies of a running cluster
///
/// The backup has everything that was acknowledged before it began. The cluster keeps serving. With TLS it needs the role
/// reader for `*`. The files contain every result, and are not encrypted.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax backup /backups/monday
  hapax backup /backups --keep 7
  hapax verify-data /backups/monday
  hapax restore /backups/monday --config node-1.toml")]
pub(super) struct BackupArgs {
    /// Write the backup to this new or empty directory on this machine
    dir: PathBuf,
    /// Write to a new directory below DIR that is named by the time; then delete the oldest of those, so that this many are left
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
    keep: Option<u32>,
}

impl BackupArgs {
    /// Takes the backup, and deletes those that it replaces.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let began_ms = session.wall_ms();
        // From all nodes: one that is cut off may have old policies.
        let map = Survey::take(session.client()).await?.map;
        let founding = session.founding().await?;
        let say = |what: &str, dirs: &[PathBuf]| {
            dirs.iter().try_for_each(|it| screen.err(&format!("{what} {}\n", it.display())))
        };
        // First, since they may be what fills the disk.
        if self.keep.is_some() && self.dir.exists() {
            say("deleted the incomplete", &series::delete_abandoned(&self.dir, began_ms)?)?;
        }
        let dir = if self.keep.is_some() { self.dir.join(series::name(began_ms)) } else { self.dir.clone() };
        let backup = Backup::create(&dir)?;
        let shards = match save_all(session.client(), &backup, map.shards(), globals.timeout, screen).await {
            Ok(shards) => shards,
            Err(error) if self.keep.is_some() && std::fs::remove_dir_all(&dir).is_ok() => return Err(error),
            Err(error) => bail!("{} is incomplete: {error:#}", dir.display()),
        };
        let manifest =
            backup.finish(&map, founding, began_ms, shards).context("cannot write the manifest")?;
        let bytes: u64 = manifest.shards.iter().map(|file| file.bytes).sum();
        let saved = format!("saved {} records ({bytes} bytes) in {}", manifest.records(), dir.display());
        let text = format!("{saved}: all that was acknowledged before {}\n", utc(began_ms));
        screen.show(&serde_json::to_value(&manifest)?, &text)?;
        if let Some(keep) = self.keep {
            let pruned = series::prune(&self.dir, began_ms, keep).context("the new backup is complete")?;
            say("deleted", &pruned.deleted)?;
            say("left for you to delete, since it may have records that this backup lacks:", &pruned.spared)?;
        }
        Ok(Exit::Ok)
    }
}

/// Saves one shard after the other.
async fn save_all(
    client: &Client,
    backup: &Backup,
    count: u32,
    patience: Duration,
    screen: Screen,
) -> anyhow::Result<Vec<ShardFile>> {
    let mut shards = Vec::new();
    for shard in 0..count {
        let file = match save(client, backup, shard, patience).await {
            Ok(file) => file,
            Err(error) => bail!("shard {shard} was not saved: {error:#}"),
        };
        screen.err(&format!("shard {shard}: {} records ({} of {count})\n", file.records, shard + 1))?;
        shards.push(file);
    }
    Ok(shards)
}

/// Asks the replicas of a shard in turn until its leader has sent all of it.
async fn save(client: &Client, backup: &Backup, shard: u32, patience: Duration) -> anyhow::Result<ShardFile> {
    let (mut failing_since, mut rounds) = (None, 0);
    loop {
        let mut reasons = Vec::new();
        for addr in replicas(client, shard) {
            match download(client, &addr, backup, shard).await {
                Ok(()) => return backup.read_shard(shard),
                Err(error) if is_temporary(&error) => reasons.push(format!("{addr}: {error}")),
                Err(error) => return Err(error),
            }
        }
        rounds += 1;
        if failing_since.get_or_insert_with(Instant::now).elapsed() >= patience && rounds >= ROUNDS_MIN {
            bail!("it has no leader that answers ({})", reasons.join("; "));
        }
        sleep(EXPORT_BACKOFF).await;
        let _old_one_is_tried = client.refresh_table().await;
    }
}

/// The client addresses of a shard's replicas, the leader first.
fn replicas(client: &Client, shard: u32) -> Vec<String> {
    let table = client.table();
    let Some(entry) = table.shards.iter().find(|entry| entry.shard == shard) else { return Vec::new() };
    let mut nodes: Vec<_> =
        table.nodes.iter().filter(|node| entry.replicas.iter().any(|it| it.node == node.id)).collect();
    nodes.sort_by_key(|node| entry.leader != Some(node.id));
    nodes.into_iter().map(|node| node.client_addr.clone()).collect()
}

fn is_temporary(error: &anyhow::Error) -> bool {
    let code = error.downcast_ref::<hapax_client::Error>().map(hapax_client::Error::code);
    matches!(
        code,
        Some(ErrorCode::NotLeader | ErrorCode::Unavailable | ErrorCode::Deadline | ErrorCode::Overloaded)
    )
}

async fn download(client: &Client, addr: &str, backup: &Backup, shard: u32) -> anyhow::Result<()> {
    let mut file = backup.create_shard(shard)?;
    let mut request = AdminRequest::Export(shard);
    while let AdminReply::Part(part) = client.admin(addr, request).await? {
        file.write_all(part.as_slice())?;
        request = AdminRequest::NextPart;
    }
    Ok(file.sync_all()?)
}
