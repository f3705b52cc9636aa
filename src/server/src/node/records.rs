//! Opens the record store, and handles one that cannot be opened.
//!
//! Contract: if a store cannot be opened, its intact part is used, provided that the log has the rest. Otherwise it is
//! kept unchanged until everything in it is known to be available elsewhere: from this node's log, if that reaches back
//! to the first entry, or from other running nodes. Only then is it set aside and a new one created, and it is removed
//! only when every replica is durable in the new one. If there are no other replicas, the node refuses to start
//! instead. Records that only a merge of the engine reads, and cannot read, are handled in the same way, but one
//! replica at a time.

use super::health::NodeHealth;
use super::raft_config::node_config;
use super::world::World;
use crate::config::{Config, Engine};
use anyhow::{Context as _, bail};
use hapax_host::env::blocking;
use hapax_raft::base::config::{NodeConfig, PeerConfig};
use hapax_raft::base::current_map;
use hapax_raft::base::security::Security;
use hapax_raft::shard::replica::rebuild_sources;
use hapax_store::log::{GroupId, Log, LogPosition};
use hapax_store::records::{
    EngineConfig, EngineKind, OnFatal, RecordConfig, RecordStore, RecordWriter, SetAside, StoreError,
    Unreadable, WindowConfig,
};
use hapax_wire::ids::NodeId;
use hapax_wire::map::Row;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The number of consecutive openings that may end the process before a new store is tried.
const UNFINISHED_OPENS_MAX: u64 = 5;
/// The interval between requests to the other nodes.
const PEER_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often the log repeats what the node is waiting for.
const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// How often to check whether a store that was set aside has been replaced.
const SET_ASIDE_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The open record store.
pub(super) struct Opened {
    pub(super) store: RecordStore,
    pub(super) writer: RecordWriter,
    /// Whether it replaces a damaged one.
    pub(super) was_damaged: bool,
}

/// Opens the record store, or a new one if the existing one cannot be opened.
pub(super) async fn open(
    config: &Config,
    world: &World,
    windows: Option<WindowConfig>,
    log: &Log,
    node: NodeId,
    (health, security): (&NodeHealth, &Arc<Security>),
) -> anyhow::Result<Opened> {
    let location = StoreLocation::of(config, world, windows, log);
    let others = others(config, world, node, security)?;
    let mut was_damaged = location.ends_the_process()? && is_had_elsewhere(&others, log).await;
    if was_damaged {
        location.set_aside("opening it repeatedly ended the process")?;
    }
    let mut may_salvage = true;
    loop {
        was_damaged |= blocking(|| location.take_out_unreadable(log, &others, health))?;
        match blocking(|| location.open()) {
            Ok((store, writer)) => return Ok(Opened { store, writer, was_damaged }),
            // Only once: if that does not help, further attempts would not either.
            Err(error) if error.is_damage() && may_salvage && blocking(|| location.salvage(log, &error))? => {
                may_salvage = false;
            }
            Err(error) if error.is_damage() => {
                let wanted = others.needed(RecordStore::purged_replicas(log));
                if !wanted.is_empty() && others.is_only_copy {
                    let dir = location.dir.display();
                    bail!(
                        "{error}. No other node has its data, so {dir} is left unchanged: see \
                         docs/runbooks/damaged-records.md"
                    );
                }
                if !wanted.is_empty() {
                    until_replaceable(&location, &others.peers, &wanted, &error, health).await;
                }
                location.set_aside(&error.to_string())?;
                was_damaged = true;
            }
            Err(error) => return Err(error).context("cannot open the record store"),
        }
    }
}

/// Where else the records of this node are.
struct Others {
    /// The nodes that may have them.
    peers: NodeConfig,
    /// Whether this node has the only copy of some.
    is_only_copy: bool,
    /// Unopened children of splits whose parents have other replicas. A child begins as one replica, and one that stays
    /// silent is replaced, so the node does not wait for their records.
    spare_shards: Vec<u32>,
}

impl Others {
    fn needed(&self, mut replicas: Vec<(GroupId, LogPosition)>) -> Vec<(GroupId, LogPosition)> {
        replicas.retain(|(id, _)| !self.spare_shards.contains(&id.shard));
        replicas
    }
}

/// Reads them from the map, because the cluster may have changed after it was founded.
fn others(config: &Config, world: &World, node: NodeId, security: &Arc<Security>) -> anyhow::Result<Others> {
    let mut settings = node_config(config, &world.tuning, node, security);
    let map = current_map::load(world.disk.as_ref(), &config.node.data_dir, settings.cluster);
    let Some(map) = map.context("node.data_dir")? else {
        return Ok(Others {
            peers: settings,
            is_only_copy: config.replication() == 1,
            spare_shards: Vec::new(),
        });
    };
    settings.peers = map.nodes.iter().filter_map(|node| PeerConfig::of(node, &settings.peers)).collect();

    let is_spare = |row: &&Row| {
        let parent = map.unopened(row.shard).and_then(|attempt| map.row(attempt.parent().shard()));
        row.lineage.old.is_empty() && parent.is_some_and(|parent| parent.members.len() > 1)
    };
    let spare_shards =
        map.replicas_on(node).map(|(row, _)| row).filter(is_spare).map(|row| row.shard).collect();
    let is_only_copy = map.replicas_on(node).filter(|(row, _)| !is_spare(row)).any(|(row, own)| {
        // A replica that is still arriving may have nothing yet.
        row.members.iter().all(|it| *it == own || it.replica.incarnation() >= row.arrived)
    });
    Ok(Others { peers: settings, is_only_copy, spare_shards })
}

/// The location and configuration of the record store.
struct StoreLocation<'a> {
    world: &'a World,
    dir: PathBuf,
    config: RecordConfig,
}

impl<'a> StoreLocation<'a> {
    fn of(config: &Config, world: &'a World, windows: Option<WindowConfig>, log: &Log) -> Self {
        let kind = world.engine.clone().unwrap_or(match config.storage.engine {
            Engine::Fjall => EngineKind::Fjall,
            Engine::Sled => EngineKind::Sled,
        });
        // The log refuses first; what it has accepted by then still has space here.
        let reserve_bytes = config.storage.reserve_bytes / 2;
        let fatal = Arc::clone(&world.fatal);
        let fatal = OnFatal::new(move |error| fatal(&format!("the record store failed: {error}")));
        Self {
            world,
            dir: config.node.data_dir.join("records"),
            config: RecordConfig {
                kind,
                engine: EngineConfig { windows, ..world.tuning.records.engine.clone() },
                reserve_bytes,
                memory_bytes: usize::try_from(config.storage.memory_bytes).unwrap_or(usize::MAX),
                space_needed: log.space_needed(),
                fatal,
                ..world.tuning.records.clone()
            },
        }
    }

    fn open(&self) -> Result<(RecordStore, RecordWriter), StoreError> {
        RecordStore::open(Arc::clone(&self.world.disk), &self.dir, self.config.clone())
    }

    /// Removes records that a merge could not read from the store, if that is why the process last ended: the affected
    /// replicas get their records from the log or from other nodes. Returns whether there were any.
    fn take_out_unreadable(&self, log: &Log, others: &Others, health: &NodeHealth) -> anyhow::Result<bool> {
        let disk = self.world.disk.as_ref();
        if !RecordStore::has_failed(disk, &self.dir)? {
            return Ok(false);
        }
        let doing = "the record store has failed: looking for unreadable records";
        tracing::warn!("{doing}");
        health.starting(doing.to_owned());
        let found = match RecordStore::find_unreadable(disk, &self.dir, &self.config) {
            // Opening the store will report the same error.
            Err(error) if error.is_damage() => return Ok(false),
            found => found.context("cannot open the record store")?,
        };
        let purged = others.needed(RecordStore::purged_replicas(log));
        let is_lost = |found: &&Unreadable| purged.iter().any(|(id, _)| found.replica == Some(*id));
        if let Some(Unreadable { replica: Some(id), error, .. }) =
            found.iter().find(is_lost).filter(|_| others.is_only_copy)
        {
            bail!(
                "the records of shard {} are unreadable: {error}. No other node has them, so {} is left unchanged: see \
                 docs/runbooks/damaged-records.md",
                id.shard,
                self.dir.display()
            );
        }
        if found.is_empty() {
            return Ok(false);
        }
        let path = RecordStore::set_aside_unreadable(disk, &self.dir, &self.config, &found)?;
        for Unreadable { replica, error, .. } in &found {
            let shard = replica.map(|id| id.shard);
            tracing::error!(?shard, %error, path = %path.display(), "set aside unreadable records");
        }
        Ok(true)
    }

    /// Uses the intact part of the store, if the log has the rest.
    fn salvage(&self, log: &Log, error: &StoreError) -> anyhow::Result<bool> {
        let salvaged = RecordStore::salvage(&self.world.disk, &self.dir, &self.config, log)?;
        if salvaged {
            tracing::warn!(%error, "the end of the record store was torn; replaying the missing part from the log");
        }
        Ok(salvaged)
    }

    /// Whether opening the store has ended the process several times in a row.
    fn ends_the_process(&self) -> anyhow::Result<bool> {
        let openings = RecordStore::unfinished_openings(self.world.disk.as_ref(), &self.dir)?;
        if openings >= UNFINISHED_OPENS_MAX {
            tracing::warn!(
                openings,
                "the process ended each time while it opened the record store: it may need more memory than is available"
            );
        }
        // Only once: a store that is too large for this machine will be too large again.
        let is_first = !RecordStore::has_set_aside(self.world.disk.as_ref(), &self.dir, &self.config.kind)?;
        Ok(openings >= UNFINISHED_OPENS_MAX && is_first)
    }

    fn set_aside(&self, why: &str) -> anyhow::Result<()> {
        let path = RecordStore::set_aside(self.world.disk.as_ref(), &self.dir, &self.config.kind)?;
        tracing::error!(
            why,
            path = %path.display(),
            "the record store is damaged; set it aside, rebuilding it from the log or from other nodes"
        );
        Ok(())
    }
}

/// Whether other running nodes have every replica of this one.
async fn is_had_elsewhere(others: &Others, log: &Log) -> bool {
    let all = others.needed(RecordStore::used_replicas(log));
    !all.is_empty() && rebuild_sources::find(&others.peers, &all).await.is_ok()
}

/// Returns once other nodes can supply everything that only the damaged store has.
async fn until_replaceable(
    location: &StoreLocation<'_>,
    peers: &NodeConfig,
    wanted: &[(GroupId, LogPosition)],
    error: &StoreError,
    health: &NodeHealth,
) {
    let dir = location.dir.display();
    let mut logged: Option<(String, Instant)> = None;
    while let Err(missing) = rebuild_sources::find(peers, wanted).await {
        let text =
            format!("{error}. {dir} is left unchanged until other nodes can supply its data; {missing}");
        if logged.as_ref().is_none_or(|(last, at)| *last != text || at.elapsed() >= WAIT_LOG_INTERVAL) {
            tracing::error!("{text}");
            logged = Some((text.clone(), Instant::now()));
        }
        health.starting(text);
        sleep(PEER_POLL_INTERVAL).await;
    }
}

/// Removes a store that was set aside once all of it is replaced; returns when there is none.
pub(super) async fn remove_set_aside(store: RecordStore, log: Log) {
    let mut logged = None;
    loop {
        match blocking(|| store.remove_set_aside(&log)) {
            Ok(SetAside::Nothing) => return,
            Ok(SetAside::Removed) => {
                tracing::info!("removed the damaged record store: everything in it has been replaced");
                return;
            }
            Ok(SetAside::Kept(waiting)) => {
                if logged != Some(waiting.len()) {
                    let shards: Vec<u32> = waiting.iter().map(|id| id.shard).collect();
                    tracing::warn!(
                        ?shards,
                        "the damaged record store is kept until these shards are replaced"
                    );
                }
                logged = Some(waiting.len());
            }
            Err(error) => tracing::warn!(%error, "failed to remove the damaged record store"),
        }
        sleep(SET_ASIDE_CHECK_INTERVAL).await;
    }
}
