//! The placement of a cluster's shards, as agreed on when it was formed.
//!
//! The layout is written once, before any group starts, and read at every later start, until the first change of
//! the map retires it.

use crate::base::atomic_file::{AtomicFileError, Kind};
use hapax_store::disk::Disk;
use hapax_wire::ClusterId;
use hapax_wire::ids::{NodeId, ReplicaId};
use hapax_wire::map::Map;
use hapax_wire::peer::{Roster, RosterNode, RosterShard};
use std::io;
use std::path::Path;

const FILE_NAME: &str = "layout";
const KIND: Kind = Kind { magic: b"HAPAXLA\n", version: VERSION };
const VERSION: u8 = 1;
/// What is left of a layout that no longer holds.
const RETIRED: Kind = Kind { version: VERSION + 1, ..KIND };

/// Nodes, and the replicas of every shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Rises with every change.
    pub version: u64,
    /// How many replicas a shard has.
    pub replication: u8,
    /// The nodes with their names, sorted by name.
    pub nodes: Vec<(NodeId, String)>,
    /// The replicas of every data shard, the preferred leader first.
    pub table: Vec<Vec<ReplicaId>>,
}

/// The reason why a layout cannot be read or does not fit.
#[derive(Debug, thiserror::Error)]
pub enum LayoutError {
    /// The disk failed.
    #[error("the layout file could not be read or written: {0}")]
    Io(#[from] io::Error),
    /// The file is not what was written.
    #[error("the layout file is damaged")]
    Damaged,
    /// It was written by a newer program.
    #[error("the layout file has version {found}, this program reads {VERSION}")]
    Version {
        /// The version found.
        found: u8,
    },
    /// The map that has replaced it is gone.
    #[error(
        "the file `map` is missing: copy it from another node of the cluster, or wipe the data directory"
    )]
    Retired,
    /// It belongs to another cluster.
    #[error("the layout file is of another cluster")]
    WrongCluster,
}

impl Layout {
    /// The first version of the cluster's map.
    #[must_use]
    pub fn to_map(&self, cluster: ClusterId) -> Map {
        Map::founded(cluster, self.replication, &self.nodes, &self.table)
    }

    /// How many data shards there are.
    #[must_use]
    pub fn shards(&self) -> u32 {
        u32::try_from(self.table.len()).unwrap_or(u32::MAX)
    }

    /// The roster that is sent to peers.
    #[must_use]
    pub fn to_roster(&self, cluster: ClusterId) -> Roster {
        let nodes = self.nodes.iter().map(|(id, name)| RosterNode { id: id.as_u64(), name: name.clone() });
        let table = (0..).zip(&self.table).map(|(shard, replicas)| RosterShard {
            shard,
            replicas: replicas.iter().map(|replica| replica.as_u64()).collect(),
        });
        Roster {
            cluster,
            shards: self.shards(),
            replication: self.replication,
            version: self.version,
            nodes: nodes.collect(),
            table: table.collect(),
        }
    }

    /// The layout that a peer has sent.
    #[must_use]
    pub fn from_roster(roster: &Roster) -> Self {
        let mut table: Vec<_> = roster.table.iter().collect();
        table.sort_by_key(|shard| shard.shard);
        Self {
            version: roster.version,
            replication: roster.replication,
            nodes: roster.nodes.iter().map(|node| (NodeId::from_u64(node.id), node.name.clone())).collect(),
            table: table
                .into_iter()
                .map(|shard| shard.replicas.iter().map(|replica| ReplicaId::from_u64(*replica)).collect())
                .collect(),
        }
    }

    /// Reads the layout of a data directory; `None` when the cluster was never formed here.
    ///
    /// # Errors
    /// [`LayoutError`].
    pub fn load(disk: &dyn Disk, dir: &Path, cluster: ClusterId) -> Result<Option<Self>, LayoutError> {
        let Some(roster) = read(disk, dir)? else { return Ok(None) };
        if roster.cluster != cluster {
            return Err(LayoutError::WrongCluster);
        }
        Ok(Some(Self::from_roster(&roster)))
    }

    /// Writes the layout, durably and atomically.
    ///
    /// # Errors
    /// [`LayoutError::Io`].
    pub fn save(&self, disk: &dyn Disk, dir: &Path, cluster: ClusterId) -> Result<(), LayoutError> {
        Ok(KIND.save(disk, &dir.join(FILE_NAME), &self.to_roster(cluster))?)
    }
}

/// Reads the layout file, of whichever cluster.
pub fn read(disk: &dyn Disk, dir: &Path) -> Result<Option<Roster>, LayoutError> {
    Ok(KIND.load(disk, &dir.join(FILE_NAME))?)
}

/// Makes the layout of a directory that has a map unusable. A program from before maps then refuses to start there: it would
/// create the replicas that have moved away, empty and under their old ids.
///
/// # Errors
/// When the disk fails.
pub fn retire(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let path = dir.join(FILE_NAME);
    match RETIRED.load::<()>(disk, &path) {
        Ok(Some(())) => Ok(()),
        _ => RETIRED.save(disk, &path, &()),
    }
}

impl From<AtomicFileError> for LayoutError {
    fn from(error: AtomicFileError) -> Self {
        match error {
            AtomicFileError::Io(error) => Self::Io(error),
            AtomicFileError::Damaged => Self::Damaged,
            AtomicFileError::Version(found) if found == RETIRED.version => Self::Retired,
            AtomicFileError::Version(found) => Self::Version { found },
        }
    }
}
