//! `hapax backup`: saves every shard of a running cluster.

use super::copies::Copies;
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::progress::shard_bar;
use crate::session::Session;
use crate::survey::Survey;
use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use hapax_client::admin::{AdminReply, AdminRequest};
use hapax_client::{Client, ErrorCode};
use hapax_core::regions::Prefix;
use hapax_server::backup::parallel::SHARDS_AT_ONCE;
use hapax_server::backup::{Backup, ShardFile, series};
use hapax_server::text::times::utc;
use indicatif::{HumanBytes, ProgressBar};
use std::cell::Cell;
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

/// The pause after no replica could export a shard.
const EXPORT_BACKOFF: Duration = Duration::from_millis(250);
/// Rounds over a shard's replicas that are made even if they take longer than the timeout.
const ROUNDS_MIN: u32 = 3;

/// Save all records and policies of a running cluster
///
/// The backup has everything that was acknowledged before it began; in the standby of a route, as far as the copy has come.
/// The cluster keeps serving. With TLS it needs the role reader for `*`. The files contain every result, and are not encrypted.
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
        let mut copies = Copies::before(&session, &Prefix::ALL, began_ms).await;
        let say = |what: &str, dirs: &[PathBuf]| {
            dirs.iter().try_for_each(|it| screen.err(&format!("{what} {}\n", it.display())))
        };
        // First, since they may be what fills the disk.
        if self.keep.is_some() && self.dir.exists() {
            say("deleted the incomplete", &series::delete_abandoned(&self.dir, began_ms)?)?;
        }
        let dir = if self.keep.is_some() { self.dir.join(series::name(began_ms)) } else { self.dir.clone() };
        let backup = Backup::create(&dir)?;
        let count = map.shards();
        let others =
            (1..count).take(SHARDS_AT_ONCE - 1).map(|_| session.another(globals, map.cluster, founding));
        let saving =
            Saving { backup: &backup, patience: globals.timeout, bar: shard_bar(count), bytes: Cell::new(0) };
        let shards = match saving.save_all(session.client(), others.collect(), count, screen).await {
            Ok(shards) => shards,
            Err(error) if self.keep.is_some() && std::fs::remove_dir_all(&dir).is_ok() => return Err(error),
            Err(error) => bail!("{} is incomplete: {error:#}", dir.display()),
        };
        copies.look_again(&session).await;
        let manifest = backup
            .finish(&map, founding, began_ms, shards, copies.all())
            .context("cannot write the manifest")?;
        let bytes = manifest.bytes();
        let saved = format!("saved {} records ({bytes} bytes) in {}", manifest.records(), dir.display());
        copies.check_whole().with_context(|| format!("{saved}, and deleted no other backup"))?;

        let shortfalls = copies.shortfalls();
        let but = if shortfalls.is_empty() { "" } else { ", but for the following" };
        let text = format!("{saved}: all that was acknowledged before {}{but}\n", utc(began_ms));
        screen.show(&serde_json::to_value(&manifest)?, &text)?;
        screen.warn(&shortfalls)?;
        if let Some(keep) = self.keep.filter(|_| copies.are_known()) {
            let pruned = series::prune(&self.dir, began_ms, keep).context("the new backup is complete")?;
            say("deleted", &pruned.deleted)?;
            say("left for you to delete, since it may have records that this backup lacks:", &pruned.spared)?;
        }
        Ok(Exit::Ok)
    }
}

/// The shards of a backup, while they are saved.
struct Saving<'a> {
    backup: &'a Backup,
    /// How long a shard may be without a leader that answers.
    patience: Duration,
    bar: ProgressBar,
    /// What has been received.
    bytes: Cell<u64>,
}

impl Saving<'_> {
    /// Saves all shards, and returns their files by number. A connection carries one export, so each client saves one shard
    /// at a time: the `first` at once, and the `others` if and when they have connected.
    async fn save_all(
        self,
        first: &Client,
        mut others: FuturesUnordered<impl Future<Output = Option<Client>>>,
        count: u32,
        screen: Screen,
    ) -> anyhow::Result<Vec<ShardFile>> {
        let (mut waiting, mut running, mut shards) = (0..count, FuturesUnordered::new(), Vec::new());
        let (this, mut idle) = (&self, Some(first.clone()));
        loop {
            if let Some(client) = idle.take()
                && let Some(shard) = waiting.next()
            {
                running.push(async move { (shard, this.save(&client, shard).await, client) });
            }
            if running.is_empty() {
                shards.sort_unstable_by_key(|file: &ShardFile| file.shard);
                return Ok(shards);
            }
            tokio::select! {
                Some(client) = others.next() => idle = client,
                Some((shard, saved, client)) = running.next() => {
                    let file = saved.map_err(|error| anyhow!("shard {shard} was not saved: {error:#}"))?;
                    let line = format!("shard {shard}: {} records ({} of {count})\n", file.records, shards.len() + 1);
                    self.bar.inc(1);
                    self.bar.suspend(|| screen.err(&line))?;
                    shards.push(file);
                    idle = Some(client);
                }
            }
        }
    }

    /// Asks the replicas of a shard in turn until its leader has sent all of it.
    async fn save(&self, client: &Client, shard: u32) -> anyhow::Result<ShardFile> {
        let (mut failing_since, mut rounds) = (None, 0);
        loop {
            let mut reasons = Vec::new();
            for addr in replicas(client, shard) {
                match self.download(client, &addr, shard).await {
                    Ok(file) => return self.sync_and_verify(file, shard).await,
                    Err(error) if is_temporary(&error) => reasons.push(format!("{addr}: {error}")),
                    Err(error) => return Err(error),
                }
            }
            rounds += 1;
            if failing_since.get_or_insert_with(Instant::now).elapsed() >= self.patience
                && rounds >= ROUNDS_MIN
            {
                bail!("it has no leader that answers ({})", reasons.join("; "));
            }
            sleep(EXPORT_BACKOFF).await;
            let _old_one_is_tried = client.refresh_table().await;
        }
    }

    async fn download(&self, client: &Client, addr: &str, shard: u32) -> anyhow::Result<File> {
        let mut file = self.backup.create_shard(shard)?;
        let mut request = AdminRequest::Export(shard);
        while let AdminReply::Part(part) = client.admin(addr, request).await? {
            file.write_all(part.as_slice())?;
            self.bytes.set(self.bytes.get() + part.as_slice().len() as u64);
            self.bar.set_message(format!("{} received", HumanBytes(self.bytes.get())));
            request = AdminRequest::NextPart;
        }
        Ok(file)
    }

    /// On another thread: the other exports would time out meanwhile.
    async fn sync_and_verify(&self, file: File, shard: u32) -> anyhow::Result<ShardFile> {
        let backup = self.backup.clone();
        spawn_blocking(move || {
            file.sync_all()?;
            backup.read_shard(shard)
        })
        .await?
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
