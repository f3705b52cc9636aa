//! The newest map that this node has, and the file that keeps it.
//!
//! Contract: a map counts here once it is on disk, so a node that was killed never goes back to an older one. An older map
//! never replaces a newer one.

use super::policies::ActivePolicies;
use crate::base::atomic_file::{AtomicFileError, Kind};
use crate::base::layout;
use hapax_core::{META_SHARD, PolicyTable};
use hapax_host::env::aside;
use hapax_store::disk::Disk;
use hapax_wire::ClusterId;
use hapax_wire::ids::NodeId;
use hapax_wire::map::{Map, MapError, Row, Seed};
use parking_lot::RwLock;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::{Notify, watch};

const FILE_NAME: &str = "map";
const KIND: Kind = Kind { magic: b"HAPAXMP\n", version: 1 };
/// The seed of the meta shard's last recovery that this directory has ordered. It is on disk before the map that names it.
const ORDER_FILE_NAME: &str = "recovery";
const ORDER_KIND: Kind = Kind { magic: b"HAPAXRO\n", version: 1 };

/// The newest map that this node has.
pub struct CurrentMap {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    map: watch::Sender<Arc<Map>>,
    configured: PolicyTable,
    /// Replaced before the map is, so they are never older than it.
    policies: Arc<RwLock<Arc<ActivePolicies>>>,
    /// One write at a time.
    saving: Arc<tokio::sync::Mutex<()>>,
    /// The peer that has last shown that it has a newer one.
    ahead: watch::Sender<Option<NodeId>>,
    /// Woken when all peers are to be asked.
    to_spread: Notify,
}

/// Why the file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum MapFileError {
    /// It cannot be read.
    #[error("the file `map` cannot be read: {0}")]
    File(#[from] AtomicFileError),
    /// It holds no map of this program.
    #[error("the file `map`: {0}")]
    Map(#[from] MapError),
    /// It belongs to another cluster.
    #[error("the file `map` belongs to another cluster")]
    WrongCluster,
}

/// Reads the map of a data directory; none while it has not changed since the cluster was founded.
///
/// # Errors
/// [`MapFileError`].
pub fn load(disk: &dyn Disk, dir: &Path, cluster: ClusterId) -> Result<Option<Map>, MapFileError> {
    let Some(map) = read(disk, dir)? else { return Ok(None) };
    if map.cluster != cluster {
        return Err(MapFileError::WrongCluster);
    }
    Ok(Some(map))
}

/// The same, of whichever cluster.
pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Map>, MapFileError> {
    let bytes = KIND.load::<Vec<u8>>(disk, &dir.join(FILE_NAME))?;
    Ok(bytes.map(|bytes| Map::from_bytes(&bytes)).transpose()?)
}

/// Writes the map of a data directory, durably and atomically.
///
/// # Errors
/// What the disk says.
pub fn save(disk: &dyn Disk, dir: &Path, map: &Map) -> io::Result<()> {
    let bytes = map.to_bytes().map_err(|error| io::Error::other(error.to_string()))?;
    KIND.save(disk, &dir.join(FILE_NAME), &bytes)?;
    layout::retire(disk, dir)
}

impl CurrentMap {
    /// This map, of which newer ones will be kept in `dir`. The `configured` policies apply while the map has none.
    ///
    /// # Errors
    /// If the policies are invalid.
    pub fn new(disk: Arc<dyn Disk>, dir: &Path, map: Map, configured: PolicyTable) -> Result<Self, MapError> {
        let policies = Arc::new(RwLock::new(Arc::new(ActivePolicies::of(&map, &configured)?)));
        let (map, saving) = (watch::Sender::new(Arc::new(map)), Arc::default());
        Ok(Self {
            disk,
            dir: dir.to_owned(),
            map,
            configured,
            policies,
            saving,
            ahead: watch::Sender::new(None),
            to_spread: Notify::new(),
        })
    }

    /// The policies in force.
    #[must_use]
    pub fn policies(&self) -> Arc<ActivePolicies> {
        Arc::clone(&self.policies.read())
    }

    /// The map.
    #[must_use]
    pub fn now(&self) -> Arc<Map> {
        Arc::clone(&self.map.borrow())
    }

    /// The row of a shard.
    #[must_use]
    pub fn row(&self, shard: u32) -> Option<Row> {
        self.map.borrow().row(shard).cloned()
    }

    /// Follows its changes.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<Arc<Map>> {
        self.map.subscribe()
    }

    /// Takes a map if it is newer; on disk when this returns.
    ///
    /// # Errors
    /// What the disk says; the old map counts then.
    pub async fn take(&self, map: Map) -> io::Result<()> {
        self.replace(map, None).await.map(drop)
    }

    /// Takes a map with which this node recovers the meta shard, if it still has the version `from`; returns whether it did.
    ///
    /// # Errors
    /// As for [`CurrentMap::take`].
    pub async fn take_recovered(&self, map: Map, from: u64) -> io::Result<bool> {
        self.replace(map, Some(from)).await
    }

    /// The seed of the meta shard in the last map that this directory gave to [`CurrentMap::take_recovered`].
    ///
    /// # Errors
    /// [`AtomicFileError`].
    pub fn ordered_seed(&self) -> Result<Option<Seed>, AtomicFileError> {
        ORDER_KIND.load(self.disk.as_ref(), &self.dir.join(ORDER_FILE_NAME))
    }

    async fn replace(&self, map: Map, recovered_from: Option<u64>) -> io::Result<bool> {
        let turn = Arc::clone(&self.saving).lock_owned().await;
        let own = self.now().version;
        if map.version <= own || recovered_from.is_some_and(|from| from != own) {
            return Ok(false);
        }
        if map.has_diverged_from(&self.now()) {
            return Err(io::Error::other(
                "it comes from another recovery or restore of this cluster: stop one of the two",
            ));
        }
        let policies =
            (map.policies != self.now().policies).then(|| ActivePolicies::of(&map, &self.configured));
        let policies = policies.transpose().map_err(io::Error::other)?;
        let (disk, dir) = (Arc::clone(&self.disk), self.dir.clone());
        let (current, active) = (self.map.clone(), Arc::clone(&self.policies));
        // The write continues if the caller gives up. It keeps the lock, or it could replace the file of a newer map.
        let saved = aside(move || {
            let _turn = turn;
            if let Some((seed, _)) = recovered_from.and(map.due_seed(META_SHARD)) {
                ORDER_KIND.save(disk.as_ref(), &dir.join(ORDER_FILE_NAME), &seed)?;
            }
            save(disk.as_ref(), &dir, &map)?;
            tracing::info!(version = map.version, "the map of the cluster has changed");
            if let Some(policies) = policies {
                *active.write() = Arc::new(policies);
            }
            current.send_replace(Arc::new(map));
            Ok(true)
        });
        saved.await.unwrap_or_else(|| Err(io::Error::other("writing the file `map` failed")))
    }

    /// Notes the version that a peer has.
    pub fn note(&self, peer: NodeId, version: u64) {
        if version > self.now().version {
            self.ahead.send_replace(Some(peer));
        }
    }

    /// Has the peers asked for their maps now, which shows them that there is a newer one.
    pub fn spread(&self) {
        self.to_spread.notify_one();
    }

    /// Follows the peers that show that they have a newer map.
    pub fn peers_ahead(&self) -> watch::Receiver<Option<NodeId>> {
        self.ahead.subscribe()
    }

    /// Waits for [`CurrentMap::spread`].
    pub async fn spreading(&self) {
        self.to_spread.notified().await;
    }
}
