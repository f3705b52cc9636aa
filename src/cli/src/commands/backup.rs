//! `hapax backup`: saves every shard of a running cluster.

use super::copies::Copies;
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::progress::shard_bar;
use crate::session::Session;
use crate::survey::Survey;
use anyhow::{Context as _, anyhow, bail, ensure};
use bytes::Bytes;
use clap::Args;
use futures_util::StreamExt as _;
use futures_util::stream::{FuturesUnordered, iter, poll_fn};
use hapax_client::admin::{AdminReply, AdminRequest};
use hapax_client::{Client, ErrorCode};
use hapax_core::regions::Prefix;
use hapax_core::request::{Ask, ListAsk};
use hapax_core::split::Slice;
use hapax_core::{ClockLag, LogTime, WallTime};
use hapax_server::backup::clock_lags::ClockLags;
use hapax_server::backup::parallel::SHARDS_AT_ONCE;
use hapax_server::backup::{NewBackup, Origin, Place, PublicKeys, ShardFile, series};
use hapax_server::text::times::utc;
use indicatif::{HumanBytes, ProgressBar};
use std::cell::Cell;
use std::collections::VecDeque;
use std::ffi::OsString;
use std::io;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tokio_util::io::{StreamReader, SyncIoBridge};

/// The pause after no replica could export a shard.
const EXPORT_BACKOFF: Duration = Duration::from_millis(250);
/// Rounds over a shard's replicas that are made even if they take longer than the timeout.
const ROUNDS_MIN: u32 = 3;
/// The parts of an export that may wait for its file.
const PARTS_QUEUED: usize = 4;

/// Save all records and policies of a running cluster
///
/// The backup has everything that was acknowledged before it began; in the standby of a route, as far as the copy has come.
/// The cluster keeps serving. With TLS it needs the role reader for `*`. The files contain every result. A bucket's endpoint and
/// credentials come from the environment.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax backup /backups/monday
  hapax backup /backups --keep 7
  hapax backup s3://bucket/hapax --keep 7 --encrypt-to \"$(cat public-key.txt)\"
  hapax verify-data /backups/monday
  hapax restore /backups/monday --config node-1.toml")]
pub(super) struct BackupArgs {
    /// Write the backup to this new or empty directory, or below a URL that begins with s3://, gs:// or az://
    place: OsString,
    /// Write to a new directory below PLACE that is named by the time; then delete the oldest of those, so that this many are left
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..))]
    keep: Option<u32>,
    /// Encrypt the files to this public key, which `age-keygen` prints; may be repeated
    #[arg(long, value_name = "KEY")]
    encrypt_to: Vec<String>,
    /// Write to a URL without encryption, so that all who can read the bucket can read every result
    #[arg(long, conflicts_with = "encrypt_to")]
    unencrypted: bool,
}

impl BackupArgs {
    /// Takes the backup, and deletes those that it replaces.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let given = Place::parse(&self.place)?;
        let keys = self.keys(&given)?;
        let session = Session::open(globals, screen).await?;
        let began_ms = session.wall_ms();
        // From all nodes: one that is cut off may have old policies.
        let map = Survey::take(session.client()).await?.map;
        let founding = session.founding().await?;
        let mut copies = Copies::before(&session, &Prefix::ALL, began_ms).await;
        let say = |what: &str, places: &[Place]| {
            places.iter().try_for_each(|it| screen.err(&format!("{what} {it}\n")))
        };
        // First, since they may be what fills the disk.
        if self.keep.is_some() {
            say("deleted the incomplete", &series::delete_abandoned(&given, began_ms)?)?;
        }
        let place = if self.keep.is_some() { given.join(&series::name(began_ms)) } else { given.clone() };
        let backup = NewBackup::begin(place.clone(), keys)?;
        let slices: VecDeque<Slice> = map.slices().collect();
        let count = u32::try_from(slices.len())?;
        let others =
            (1..count).take(SHARDS_AT_ONCE - 1).map(|_| session.another(globals, map.cluster, founding));
        let saving = Saving {
            backup: &backup,
            founded: map.founded_shards(),
            patience: globals.timeout,
            bar: shard_bar(count),
            bytes: Cell::new(0),
        };
        let shards = match saving.save_all(session.client(), others.collect(), slices, screen).await {
            Ok(shards) => shards,
            Err(error) if self.keep.is_some() && place.delete_all().is_ok() => return Err(error),
            Err(error) => bail!("{place} is incomplete: {error:#}"),
        };
        let held = held(&session, &shards, map.founded_shards()).await;
        let lags = ClockLags {
            at_ms: session.wall_ms(),
            held_ms: held.iter().map(|it| (it.shard, it.ms)).collect(),
        };
        copies.look_again(&session).await;
        let client_addrs = session.client().table().nodes.iter().map(|it| it.client_addr.clone()).collect();
        let manifest = backup
            .finish(
                Origin { map: &map, founding: Some(founding), client_addrs },
                began_ms,
                shards,
                copies.all(),
                lags,
            )
            .context("cannot write the manifest")?;
        let bytes = manifest.bytes();
        let saved = format!("saved {} records ({bytes} bytes) in {place}", manifest.records());
        copies.check_whole().with_context(|| format!("{saved}, and deleted no other backup"))?;

        let shortfalls = copies.shortfalls();
        let but = if shortfalls.is_empty() { "" } else { ", but for the following" };
        let text = format!("{saved}: all that was acknowledged before {}{but}\n", utc(began_ms));
        screen.show(&serde_json::to_value(&manifest)?, &text)?;
        screen.warn(&shortfalls)?;
        screen.warn(&held.iter().filter_map(Held::warning).collect::<Vec<_>>())?;
        if let Some(keep) = self.keep.filter(|_| copies.are_known()) {
            let pruned = series::prune(&given, began_ms, keep).context("the new backup is complete")?;
            say("deleted", &pruned.deleted)?;
            say("left for you to delete, since it may have records that this backup lacks:", &pruned.spared)?;
        }
        Ok(Exit::Ok)
    }

    fn keys(&self, place: &Place) -> anyhow::Result<Option<PublicKeys>> {
        if !self.encrypt_to.is_empty() {
            return PublicKeys::parse(&self.encrypt_to).context("--encrypt-to").map(Some);
        }
        ensure!(
            self.unencrypted || matches!(place, Place::Directory(_)),
            "a backup has every result: give --encrypt-to the public key that `age-keygen -o key.txt` prints, or add --unencrypted"
        );
        Ok(None)
    }
}

/// A shard whose log time is behind.
struct Held {
    shard: u32,
    ms: u64,
    /// Whether it has said so; otherwise it may only have been idle.
    is_known: bool,
}

impl Held {
    fn warning(&self) -> Option<String> {
        let (shard, seconds) = (self.shard, self.ms / 1000);
        (!self.is_known).then(|| {
            format!("shard {shard} did not tell its log time: after a restore, its records may last {seconds} s too long")
        })
    }
}

/// The shards whose log time is behind this machine's clock, and by how much. An old last entry may only be that of an idle shard, which
/// a listing shows; a shard that gives none counts as held.
async fn held(session: &Session, shards: &[ShardFile], founded: u32) -> Vec<Held> {
    // The clock is read after the log time is known, so that a slow answer hides no lag.
    let held_ms = |now: LogTime| ClockLag::between(now, WallTime(session.wall_ms())).held_ms();
    let of_shard = async |file: &ShardFile| {
        let saved = Some(LogTime(file.log_time_ms)).filter(|time| held_ms(*time).is_some())?;
        let shard = file.slice(founded).map_or(file.shard, |slice| slice.to_request(founded));
        let answer = session.call(Ask::List(ListAsk { limit: 1, ..ListAsk::of_all_tenants(shard) })).await;
        let told = answer.ok().and_then(|answer| answer.witness).map(|witness| witness.time);
        Some(Held { shard: file.shard, ms: held_ms(told.unwrap_or(saved))?, is_known: told.is_some() })
    };
    iter(shards).map(of_shard).buffer_unordered(SHARDS_AT_ONCE).filter_map(async |held| held).collect().await
}

/// The shards of a backup, while they are saved.
struct Saving<'a> {
    backup: &'a NewBackup,
    /// How many shards the cluster was founded with.
    founded: u32,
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
        mut waiting: VecDeque<Slice>,
        screen: Screen,
    ) -> anyhow::Result<Vec<ShardFile>> {
        let mut running = FuturesUnordered::new();
        let mut shards = Vec::new();
        let mut idle = vec![first.clone()];
        let this = &self;
        loop {
            while !waiting.is_empty()
                && let Some((client, slice)) =
                    idle.pop().and_then(|client| Some((client, waiting.pop_front()?)))
            {
                running.push(async move { (slice, this.save(&client, slice).await, client) });
            }
            if running.is_empty() {
                shards.sort_unstable_by_key(|file: &ShardFile| file.shard);
                return Ok(shards);
            }
            tokio::select! {
                Some(client) = others.next() => idle.extend(client),
                Some((asked, saved, client)) = running.next() => {
                    let shard = asked.shard();
                    let file = saved.map_err(|error| anyhow!("shard {shard} was not saved: {error:#}"))?;
                    waiting.extend(given_away(asked, file.slice(self.founded).unwrap_or(asked)));

                    let count = shards.len() + 1 + running.len() + waiting.len();
                    self.bar.set_length(count as u64);
                    let line = format!("shard {shard}: {} records ({} of {count})\n", file.records, shards.len() + 1);
                    self.bar.inc(1);
                    self.bar.suspend(|| screen.err(&line))?;
                    shards.push(file);
                    idle.push(client);
                }
            }
        }
    }

    /// Asks the replicas of a shard in turn until its leader has sent all of it.
    async fn save(&self, client: &Client, slice: Slice) -> anyhow::Result<ShardFile> {
        let shard = slice.shard();
        let (mut failing_since, mut rounds) = (None, 0);
        loop {
            let mut reasons = Vec::new();
            for addr in replicas(client, shard) {
                match self.download(client, &addr, slice).await {
                    Ok(file) => return Ok(file),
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

    async fn download(&self, client: &Client, addr: &str, slice: Slice) -> anyhow::Result<ShardFile> {
        let mut reply = client.admin(addr, AdminRequest::Export(slice.to_number())).await?;

        // On another thread: the other exports would time out while this one waits for its file.
        let (parts, mut received) = mpsc::channel::<io::Result<Bytes>>(PARTS_QUEUED);
        let export = SyncIoBridge::new(StreamReader::new(poll_fn(move |task| received.poll_recv(task))));
        let backup = self.backup.clone();
        let saved = spawn_blocking(move || backup.save_shard(slice.shard(), export));

        let passing = async move {
            while let AdminReply::Part(part) = reply {
                self.bytes.set(self.bytes.get() + part.as_slice().len() as u64);
                self.bar.set_message(format!("{} received", HumanBytes(self.bytes.get())));
                if parts.send(Ok(part.into_bytes())).await.is_err() {
                    break;
                }
                reply = client.admin(addr, AdminRequest::NextPart).await?;
            }
            anyhow::Ok(())
        };
        // The file of this try is closed before the next one begins.
        let (passed, saved) = (passing.await, saved.await?);
        passed.and(saved)
    }
}

/// P12 of splits: the slices that a shard has given to others, if it has `saved` of the one that it was asked for.
fn given_away(asked: Slice, saved: Slice) -> impl Iterator<Item = Slice> {
    let halves = std::iter::successors(asked.halves(), |[kept, _]| kept.halves());
    halves.map(|[_, given]| given).take_while(move |given| given.modulus() <= saved.modulus())
}

/// The client addresses of a shard's replicas, the leader first; those of all nodes for a shard that has just opened.
fn replicas(client: &Client, shard: u32) -> Vec<String> {
    let table = client.table();
    let Some(entry) = table.shards.iter().find(|entry| entry.shard == shard) else {
        return table.nodes.iter().map(|node| node.client_addr.clone()).collect();
    };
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
