//! The data directory: lock, identity, log and records, with the threads that write them.

use super::health::NodeHealth;
use super::records::{self, Opened};
use super::world::{Ended, World};
use crate::config::{Config, Engine};
use anyhow::Context as _;
use hapax_host::env::Env;
use hapax_host::stop::StopFlag;
use hapax_raft::base::security::Security;
use hapax_store::identity::{DataDir, Expected, IdentityError};
use hapax_store::log::{Log, LogConfig, LogError, LogWriter};
use hapax_store::records::{RecordStore, WindowConfig};
use hapax_wire::ids::NodeId;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The open data directory.
pub(super) struct Storage {
    pub(super) dir: DataDir,
    pub(super) log: Log,
    pub(super) records: RecordStore,
    /// Whether the whole record store was damaged and is being replaced.
    pub(super) was_damaged: bool,
    writers_ended: Ended,
}

impl Storage {
    /// Opens everything. Blocks for as long as recovery takes, and waits for other nodes if a damaged record store can
    /// only be restored from them. Returns `None` if stopped before that.
    pub(super) async fn open(
        config: &Config,
        world: &World,
        (health, security): (&NodeHealth, &Arc<Security>),
        stop: &StopFlag,
    ) -> anyhow::Result<Option<Self>> {
        let disk = &world.disk;
        let path = &config.node.data_dir;
        let expected = Expected {
            cluster_id: fold(config.cluster_id()),
            node_id: None,
            fresh_node_id: fresh_node_id(&world.env),
        };
        let mut dir = DataDir::open(disk, path, expected).context("node.data_dir")?;
        // Only now is the directory known to be this node's. An operator or a copy may have left it open.
        if world.engine.is_none()
            && let Err(error) = hapax_host::files::hide_files(path)
        {
            tracing::warn!(%error, "failed to give the data directory the mode 0700, and its files 0600");
        }
        let (log, log_writer) = open_log(config, world).await.context("cannot open the log")?;
        let node = NodeId::from_u64(dir.identity().node_id);
        if let Some(warning) = super::preflight::other_engine(config) {
            tracing::warn!("{warning}; its records are not read, and count as missing");
        }
        let windows = windows(config, world, &mut dir)?;
        let opened = tokio::select! {
            opened = records::open(config, world, windows, &log, node, (health, security)) => opened?,
            () = stop.raised() => return Ok(None),
        };
        let Opened { store: records, writer, was_damaged } = opened;
        let writers_ended = world.writers.start(log_writer, writer, &world.env)?;
        Ok(Some(Self { dir, log, records, was_damaged, writers_ended }))
    }

    /// This node's id.
    pub(super) fn node(&self) -> NodeId {
        NodeId::from_u64(self.dir.identity().node_id)
    }

    /// Writes and syncs everything, and ends the threads.
    pub(super) async fn close(self) -> anyhow::Result<()> {
        let Self { dir, log, records, writers_ended, .. } = self;
        records.close();
        log.flush_and_stop().await.context("cannot flush the log")?;
        writers_ended.await?;
        // The lock is released last: no other process may open a directory that is still being written.
        drop(dir);
        Ok(())
    }
}

/// The windows of the record store, if it may have any. The directory is marked first, so that an older program refuses it.
fn windows(config: &Config, world: &World, dir: &mut DataDir) -> anyhow::Result<Option<WindowConfig>> {
    if config.storage.engine != Engine::Fjall || world.engine.is_some() {
        return Ok(None);
    }

    match dir.allow_windows(world.disk.as_ref()) {
        Ok(()) => Ok(Some(WindowConfig::of(config.storage.window_bytes))),
        // A node must start on a full disk: that is how space is freed.
        Err(IdentityError::Io { error, .. })
            if !dir.has_windows()
                && matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) =>
        {
            tracing::warn!("the disk is full: the records keep the format of 0.2.0 until the next start");
            Ok(None)
        }
        Err(error) => Err(error).context("node.data_dir"),
    }
}

/// How often, and at what interval, opening the log is retried before unreadable blocks count as damaged.
const LOG_OPEN_RETRIES_MAX: u32 = 5;
const LOG_OPEN_BACKOFF: Duration = Duration::from_secs(1);

/// Opens the log. Disk errors may be temporary, but damage takes replicas out of service permanently.
pub(super) async fn open_log(config: &Config, world: &World) -> Result<(Log, LogWriter), LogError> {
    let dir = config.node.data_dir.join("log");
    let open = |refuse_unreadable| {
        let config = LogConfig { refuse_unreadable, ..log_config(config, world) };
        Log::open(Arc::clone(&world.disk), &dir, config)
    };
    for _ in 0..LOG_OPEN_RETRIES_MAX {
        match open(true) {
            Err(error @ LogError::Unreadable { .. }) => {
                tracing::warn!(%error, "retrying to open the log shortly")
            }
            opened => return opened,
        }
        sleep(LOG_OPEN_BACKOFF).await;
    }
    open(false)
}

/// The memory limit for the log caches of all shards of a node together, bytes.
const LOG_CACHE_BYTES: u64 = 256 << 20;

pub(super) fn log_config(config: &Config, world: &World) -> LogConfig {
    let cache_bytes = LOG_CACHE_BYTES / u64::from(config.cluster.shards.max(1));
    let cache_bytes = config.storage.cache_bytes_per_shard.min(cache_bytes);
    let (fatal, entropy) = (Arc::clone(&world.fatal), Arc::clone(&world.env.entropy));
    LogConfig {
        segment_bytes: config.storage.segment_bytes,
        reserve_bytes: config.storage.reserve_bytes,
        cache_bytes_per_group: usize::try_from(cache_bytes).unwrap_or(usize::MAX),
        fatal: Arc::new(move |error| fatal(&format!("the log failed: {error}"))),
        clock: Arc::clone(&world.monotonic),
        nonce: Arc::new(move || {
            let mut nonce = [0; 16];
            entropy.fill(&mut nonce);
            nonce
        }),
        ..world.tuning.log.clone()
    }
}

/// The cluster id, folded into the eight bytes stored in a data directory.
pub(super) fn fold(cluster: [u8; 16]) -> u64 {
    let number = u128::from_be_bytes(cluster);
    let folded = (number >> 64) ^ (number & u128::from(u64::MAX));
    // 0 means none.
    u64::try_from(folded).unwrap_or(u64::MAX).max(1)
}

/// A node id that no other node has: its low 16 bits are used for the replicas.
fn fresh_node_id(env: &Env) -> u64 {
    loop {
        let id = NodeId::from_u64(env.random_u64()).as_u64();
        if id != 0 {
            return id;
        }
    }
}

/// How long a node may take to flush its data after everything else has ended.
pub(super) const STORAGE_CLOSE_TIMEOUT: Duration = Duration::from_secs(30);
