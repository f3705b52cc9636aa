//! A series of backups: directories below one parent, each named by its time.
//!
//! Contract: only directories with such a name are deleted, never the newest backup, and no complete one that may have
//! records which the cluster has lost since. A backup that is partly deleted has no manifest.

use super::{Backup, MANIFEST, Manifest};
use crate::text::times::utc;
use anyhow::Context as _;
use hapax_core::regions::Losses;
use hapax_core::split::Slice;
use hapax_store::disk::{Disk as _, RealDisk};
use hapax_wire::map::Map;
use std::fs;
use std::path::{Path, PathBuf};

/// A backup without a manifest that began this long ago is no longer being written, ms.
const ABANDONED_MS: u64 = 24 * 3_600_000;

/// The name of a backup that begins at this time: `2026-11-24T060708.009Z`. Names sort by time.
#[must_use]
pub fn name(began_ms: u64) -> String {
    utc(began_ms).replace(':', "")
}

/// The directories directly below `parent`, in the order of their names.
pub fn directories(parent: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let listed = fs::read_dir(parent).and_then(|entries| entries.map(|it| Ok(it?.path())).collect());
    let mut paths: Vec<PathBuf> = listed.with_context(|| format!("cannot read {}", parent.display()))?;
    paths.retain(|path| path.is_dir());
    paths.sort();
    Ok(paths)
}

/// What [`prune`] has done with the older backups.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Pruned {
    /// Those that it has deleted.
    pub deleted: Vec<PathBuf>,
    /// Those that the newest one does not replace.
    pub spared: Vec<PathBuf>,
}

/// Deletes backups that the complete one of `newest_ms` replaces, until `keep` are left with it.
pub fn prune(parent: &Path, newest_ms: u64, keep: u32) -> anyhow::Result<Pruned> {
    let newest = Backup::at(&parent.join(name(newest_ms))).open()?;
    let (mut kept, mut pruned) = (1, Pruned::default());
    for dir in before(parent, newest_ms)?.into_iter().rev().filter(|dir| dir.join(MANIFEST).exists()) {
        let backup = Backup::at(&dir);
        if !backup.open().is_ok_and(|old| replaces(&newest, &old) && backup.check_sizes(&old.0).is_ok()) {
            pruned.spared.push(dir);
        } else if kept < keep {
            kept += 1;
        } else {
            fs::remove_file(dir.join(MANIFEST))
                .and_then(|()| RealDisk.sync_dir(&dir))
                .and_then(|()| fs::remove_dir_all(&dir))
                .with_context(|| format!("cannot delete {}", dir.display()))?;
            pruned.deleted.push(dir);
        }
    }
    Ok(pruned)
}

/// Deletes the backups that were interrupted long before `now_ms`, and returns them.
pub fn delete_abandoned(parent: &Path, now_ms: u64) -> anyhow::Result<Vec<PathBuf>> {
    let mut abandoned = before(parent, now_ms.saturating_sub(ABANDONED_MS))?;
    abandoned.retain(|dir| dir.join(MANIFEST).try_exists().is_ok_and(|exists| !exists));
    for dir in &abandoned {
        fs::remove_dir_all(dir).with_context(|| format!("cannot delete {}", dir.display()))?;
    }
    Ok(abandoned)
}

/// Whether the cluster has lost no records between two backups. A new founding begins empty, and a new epoch follows a
/// restore or a recovery. A split keeps the epoch, and a declared loss is in the map.
fn replaces(new: &(Manifest, Map), old: &(Manifest, Map)) -> bool {
    let epochs = |(manifest, map): &(Manifest, Map)| {
        let slices = manifest.slices(map.founded_shards()).unwrap_or_default();
        Vec::from_iter(slices.into_iter().zip(manifest.shards.iter().map(|file| file.epoch)))
    };
    let earlier = epochs(old);
    let is_kept =
        |(slice, epoch): (Slice, u8)| earlier.iter().all(|it| !it.0.overlaps(slice) || it.1 == epoch);

    let origin = |(manifest, map): &(Manifest, Map)| {
        let declared = map.losses().and_then(Losses::declared);
        (manifest.cluster.clone(), manifest.founding.clone(), map.founded_shards(), declared)
    };
    origin(new) == origin(old) && epochs(new).into_iter().all(is_kept)
}

/// The directories of the series that began before this time, the oldest first.
fn before(parent: &Path, time_ms: u64) -> anyhow::Result<Vec<PathBuf>> {
    let (end, shape) = (name(time_ms), |name: &str| name.replace(|c: char| c.is_ascii_digit(), "0"));
    let is_earlier = |name: &str| shape(name) == shape(&end) && *name < *end;
    let mut found = directories(parent)?;
    found.retain(|dir| {
        !dir.is_symlink() && dir.file_name().and_then(|it| it.to_str()).is_some_and(is_earlier)
    });
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::ShardFile;
    use hapax_wire::ClusterId;
    use hapax_wire::founding::FoundingId;
    use hapax_wire::ids::NodeId;

    const HOUR_MS: u64 = 3_600_000;

    fn complete(dir: &Path, (cluster, founding, epoch): (u8, u64, u8)) {
        let node = NodeId::from_u64(1 << 20);
        let map =
            Map::founded(ClusterId([cluster; 16]), 1, &[(node, "a".to_owned())], &[vec![node.replica(0)]]);
        let backup = Backup::create(dir).unwrap();
        backup.create_shard(0).unwrap();
        let file = ShardFile {
            shard: 0,
            modulus: None,
            records: 0,
            bytes: 0,
            index: 0,
            log_time_ms: 0,
            epoch,
            sha256: String::new(),
        };
        backup
            .finish(
                crate::backup::Origin {
                    map: &map,
                    founding: Some(FoundingId(founding)),
                    client_addrs: Vec::new(),
                },
                0,
                vec![file],
                Vec::new(),
                Default::default(),
            )
            .unwrap();
    }

    #[test]
    fn epochs_are_compared_by_slice() {
        let dir = tempfile::tempdir().unwrap();
        complete(dir.path(), (1, 1, 1));
        let saved = |files: &[(u32, u32, u8)]| {
            let (mut manifest, map) = Backup::at(dir.path()).open().unwrap();
            let first = manifest.shards.remove(0);
            let file = |&(shard, modulus, epoch)| ShardFile {
                shard,
                modulus: Some(modulus),
                epoch,
                ..first.clone()
            };
            manifest.shards = files.iter().map(file).collect();
            (manifest, map)
        };

        let old = saved(&[(0, 2, 1), (1, 2, 3)]);
        assert!(replaces(&saved(&[(0, 2, 1), (1, 4, 3), (3, 4, 3)]), &old));
        assert!(!replaces(&saved(&[(0, 2, 1), (1, 4, 3), (3, 4, 4)]), &old), "the child was recovered");
    }

    #[test]
    fn only_backups_that_the_newest_replaces_and_abandoned_ones_are_deleted() {
        let parent = tempfile::tempdir().unwrap();
        let of_hour = |hour: u64| parent.path().join(name(hour * HOUR_MS));
        for hour in [5, 6, 90, 91, 100, 200] {
            complete(&of_hour(hour), (1, 1, 1));
        }
        fs::remove_file(of_hour(91).join("shard-0")).unwrap();
        for (hour, other) in [(1, (2, 1, 1)), (2, (1, 2, 1)), (3, (1, 1, 0))] {
            complete(&of_hour(hour), other);
        }
        complete(&parent.path().join("1970-before-the-upgrade"), (1, 1, 1));
        for unfinished in [4, 99] {
            Backup::create(&of_hour(unfinished)).unwrap();
        }
        let expected =
            Pruned { deleted: [6, 5].map(of_hour).into(), spared: [91, 3, 2, 1].map(of_hour).into() };
        assert_eq!(prune(parent.path(), 100 * HOUR_MS, 2).unwrap(), expected);
        assert_eq!(delete_abandoned(parent.path(), 100 * HOUR_MS).unwrap(), [of_hour(4)]);
        assert_eq!(directories(parent.path()).unwrap().len(), 9);
        assert!(prune(parent.path(), 99 * HOUR_MS, 1).is_err(), "it is not complete");
    }
}
