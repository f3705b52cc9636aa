//! A series of backups: places below one parent, each named by its time.
//!
//! Contract: only places with such a name are deleted, never the newest backup, and no complete one that may have
//! records which the cluster has lost since. A backup that is partly deleted has no manifest. No private key is needed.

use super::{Backup, MANIFEST, Place};
use crate::text::times::utc;
use anyhow::Context as _;

/// A backup without a manifest that began this long ago is no longer being written, ms.
const ABANDONED_MS: u64 = 24 * 3_600_000;

/// The name of a backup that begins at this time: `2026-11-24T060708.009Z`. Names sort by time.
#[must_use]
pub fn name(began_ms: u64) -> String {
    utc(began_ms).replace(':', "")
}

/// What [`prune`] has done with the older backups.
#[derive(Debug, Default)]
pub struct Pruned {
    /// Those that it has deleted.
    pub deleted: Vec<Place>,
    /// Those that the newest one does not replace.
    pub spared: Vec<Place>,
}

/// Deletes backups that the complete one of `newest_ms` replaces, until `keep` are left with it.
pub fn prune(parent: &Place, newest_ms: u64, keep: u32) -> anyhow::Result<Pruned> {
    let newest = Backup::outline(&parent.join(&name(newest_ms)))?;
    let (mut kept, mut pruned) = (1, Pruned::default());
    for place in before(parent, newest_ms)?.into_iter().rev() {
        if !is_complete(&place) {
            continue;
        }

        if !Backup::outline(&place).is_ok_and(|old| newest.replaces(&old) && old.check_sizes(&place).is_ok())
        {
            pruned.spared.push(place);
        } else if kept < keep {
            kept += 1;
        } else {
            let deleted = place.delete(MANIFEST).and_then(|()| place.delete_all());
            deleted.with_context(|| format!("cannot delete {place}"))?;
            pruned.deleted.push(place);
        }
    }
    Ok(pruned)
}

/// Deletes the backups that were interrupted long before `now_ms`, and returns them.
pub fn delete_abandoned(parent: &Place, now_ms: u64) -> anyhow::Result<Vec<Place>> {
    if parent.is_empty()? {
        return Ok(Vec::new());
    }

    let mut abandoned = before(parent, now_ms.saturating_sub(ABANDONED_MS))?;
    abandoned.retain(|place| !is_complete(place));
    for place in &abandoned {
        place.delete_all().with_context(|| format!("cannot delete {place}"))?;
    }
    Ok(abandoned)
}

/// True also if that is not known.
fn is_complete(place: &Place) -> bool {
    place.has(MANIFEST).unwrap_or(true)
}

/// The places of the series that began before this time, the oldest first.
fn before(parent: &Place, time_ms: u64) -> anyhow::Result<Vec<Place>> {
    let (end, shape) = (name(time_ms), |name: &str| name.replace(|c: char| c.is_ascii_digit(), "0"));
    let earlier = parent.children()?.into_iter().filter(|name| shape(name) == shape(&end) && *name < end);
    Ok(earlier.map(|name| parent.join(&name)).filter(|place| !place.is_link()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::{NewBackup, Origin, PublicKeys, ShardFile, stored_name};
    use hapax_wire::ClusterId;
    use hapax_wire::founding::FoundingId;
    use hapax_wire::ids::NodeId;
    use hapax_wire::map::Map;

    const HOUR_MS: u64 = 3_600_000;

    fn complete(place: Place, keys: Option<PublicKeys>, (cluster, founding, epoch): (u8, u64, u8)) {
        let node = NodeId::from_u64(1 << 20);
        let map =
            Map::founded(ClusterId([cluster; 16]), 1, &[(node, "a".to_owned())], &[vec![node.replica(0)]]);
        let shard = stored_name("shard-0", keys.is_some());
        let backup = NewBackup::begin(place.clone(), keys).unwrap();
        place.replace(&shard, b"").unwrap();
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
        let origin = Origin { map: &map, founding: Some(FoundingId(founding)), client_addrs: Vec::new() };
        backup.finish(origin, 0, vec![file], Vec::new(), Default::default()).unwrap();
    }

    #[test]
    fn only_backups_that_the_newest_replaces_and_abandoned_ones_are_deleted() {
        let public = PublicKeys::parse(&[age::pq::Identity::generate().to_public().to_string()]).unwrap();
        for keys in [None, Some(public)] {
            let dir = tempfile::tempdir().unwrap();
            let parent = Place::from(dir.path());
            let of_hour = |hour: u64| parent.join(&name(hour * HOUR_MS));
            for hour in [6, 90, 91, 100, 200] {
                complete(of_hour(hour), keys.clone(), (1, 1, 1));
            }
            complete(of_hour(5), None, (1, 1, 1));
            of_hour(91).delete(&stored_name("shard-0", keys.is_some())).unwrap();
            for (hour, other) in [(1, (2, 1, 1)), (2, (1, 2, 1)), (3, (1, 1, 0))] {
                complete(of_hour(hour), keys.clone(), other);
            }
            complete(parent.join("1970-before-the-upgrade"), keys.clone(), (1, 1, 1));
            for unfinished in [4, 99] {
                NewBackup::begin(of_hour(unfinished), keys.clone()).unwrap();
            }

            let are = |places: &[Place], hours: &[u64]| {
                let expected: Vec<String> = hours.iter().map(|hour| of_hour(*hour).to_string()).collect();
                assert_eq!(Vec::from_iter(places.iter().map(Place::to_string)), expected);
            };
            let pruned = prune(&parent, 100 * HOUR_MS, 2).unwrap();
            are(&pruned.deleted, &[6, 5]);
            are(&pruned.spared, &[91, 3, 2, 1]);
            are(&delete_abandoned(&parent, 100 * HOUR_MS).unwrap(), &[4]);
            assert_eq!(parent.children().unwrap().len(), 9);
            assert!(prune(&parent, 99 * HOUR_MS, 1).is_err(), "it is not complete");
        }
    }
}
