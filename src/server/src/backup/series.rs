//! A series of backups: directories below one parent, each named by its time.
//!
//! Contract: only directories with such a name are deleted, never the newest backup, and no complete one of another cluster
//! or format. A backup that is partly deleted has no manifest.

use super::{Backup, MANIFEST};
use crate::text::times::utc;
use anyhow::Context as _;
use hapax_store::disk::{Disk as _, RealDisk};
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

/// Deletes backups from before the complete one that began at `newest_ms`, until `keep` are left with it, and abandoned
/// ones. Returns what it has deleted.
pub fn prune(parent: &Path, newest_ms: u64, keep: u32) -> anyhow::Result<Vec<PathBuf>> {
    let newest = parent.join(name(newest_ms));
    let abandoned_before = parent.join(name(newest_ms.saturating_sub(ABANDONED_MS)));
    let cluster = Backup::at(&newest).open()?.1.cluster;
    let (mut kept, mut deleted) = (1, Vec::new());
    for dir in directories(parent)?.into_iter().rev().filter(|dir| *dir < newest && is_of_series(dir)) {
        let (backup, manifest) = (Backup::at(&dir), dir.join(MANIFEST));
        let failed = || format!("cannot delete {}", dir.display());
        if manifest.try_exists().with_context(failed)? {
            let is_own = backup
                .open()
                .is_ok_and(|(it, map)| map.cluster == cluster && backup.check_sizes(&it).is_ok());
            kept += u32::from(is_own);
            if !is_own || kept <= keep {
                continue;
            }
            fs::remove_file(manifest).and_then(|()| RealDisk.sync_dir(&dir)).with_context(failed)?;
        } else if dir >= abandoned_before {
            continue;
        }
        fs::remove_dir_all(&dir).with_context(failed)?;
        deleted.push(dir);
    }
    Ok(deleted)
}

fn is_of_series(dir: &Path) -> bool {
    let shape = |name: &str| name.replace(|c: char| c.is_ascii_digit(), "0");
    !dir.is_symlink()
        && dir.file_name().and_then(|it| it.to_str()).is_some_and(|it| shape(it) == shape(&name(0)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::ShardFile;
    use hapax_wire::ClusterId;
    use hapax_wire::ids::NodeId;
    use hapax_wire::map::Map;

    fn complete(dir: &Path, cluster: u8) {
        let node = NodeId::from_u64(1 << 20);
        let map =
            Map::founded(ClusterId([cluster; 16]), 1, &[(node, "a".to_owned())], &[vec![node.replica(0)]]);
        let backup = Backup::create(dir).unwrap();
        backup.create_shard(0).unwrap();
        let file = ShardFile {
            shard: 0,
            records: 0,
            bytes: 0,
            index: 0,
            log_time_ms: 0,
            epoch: 0,
            sha256: String::new(),
        };
        backup.finish(&map, 0, vec![file]).unwrap();
    }

    #[test]
    fn only_older_backups_of_this_cluster_and_abandoned_ones_are_deleted() {
        let parent = tempfile::tempdir().unwrap();
        let of_hour = |hour: u64| parent.path().join(name(hour * 3_600_000));
        for hour in [2, 3, 90, 91, 100, 200] {
            complete(&of_hour(hour), 1);
        }
        fs::remove_file(of_hour(91).join("shard-0")).unwrap();
        complete(&of_hour(1), 2);
        complete(&parent.path().join("1970-before-the-upgrade"), 1);
        for unfinished in [4, 99] {
            Backup::create(&of_hour(unfinished)).unwrap();
        }
        let deleted = prune(parent.path(), 100 * 3_600_000, 2).unwrap();
        assert_eq!(deleted, [4, 3, 2].map(of_hour));
        assert_eq!(directories(parent.path()).unwrap().len(), 7);
        assert!(prune(parent.path(), 99 * 3_600_000, 1).is_err(), "it is not complete");
    }
}
