//! How the map keeps the [losses](hapax_core::regions::losses) of its cluster.
//!
//! Contract: a map has none until one is noted or closed, and has the bytes of earlier releases until then. From then on, all
//! nodes must know gaps.

use super::{Map, MapError};
use crate::version::Addition;
use hapax_core::META_SHARD;
use hapax_core::regions::Losses;

impl Map {
    /// The losses of the cluster, and the gaps that operators have closed.
    #[must_use]
    pub fn losses(&self) -> Option<&Losses> {
        self.rows.last()?.lineage.losses.as_deref()
    }

    /// Replaces them, in this version.
    pub fn set_losses(&mut self, losses: Losses) {
        self.level = self.level.max(Addition::Gaps.version());
        if let Some(meta) = self.rows.last_mut() {
            meta.lineage.losses = Some(Box::new(losses));
        }
    }

    /// The map after a change of them; none if it changes nothing.
    ///
    /// # Errors
    /// [`MapError::Rule`] if the map would be too large.
    pub fn with_losses(&self, change: impl FnOnce(&mut Losses)) -> Result<Option<Self>, MapError> {
        let before = self.losses().cloned().unwrap_or_default();
        let mut losses = before.clone();
        change(&mut losses);
        if losses == before {
            return Ok(None);
        }

        let mut next = Self { version: self.version + 1, ..self.clone() };
        next.set_losses(losses);
        next.to_bytes()?;
        Ok(Some(next))
    }

    /// This map, with a loss for the data shards that were recovered since the version `before`.
    #[must_use]
    pub fn noting_recoveries(mut self, before: &Self) -> Self {
        let data = self.rows.iter().filter(|row| row.shard != META_SHARD);
        let recovered = data.filter(|row| before.row(row.shard).is_some_and(|old| old.epoch() < row.epoch()));
        let mut times: Vec<_> = recovered.filter_map(|row| Some(row.lineage.seed?.at)).collect();
        times.dedup();

        if !times.is_empty() {
            let mut losses = self.losses().cloned().unwrap_or_default();
            times.into_iter().for_each(|at| losses.note_recovery(at));
            self.set_losses(losses);
        }
        self
    }

    /// The map for clients that know no gaps, at a level that they read.
    #[must_use]
    pub fn before_gaps(mut self) -> Self {
        self.level = self.level.min(Addition::Gaps.version() - 1);
        if let Some(meta) = self.rows.last_mut() {
            meta.lineage.losses = None;
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClusterId;
    use crate::ids::NodeId;
    use crate::map::{Change, ShardsUpdate, SplitChange};
    use hapax_core::regions::{Closing, Gap, Prefix};
    use hapax_core::{Address, Key, Operation, Tenant, Token, WallTime};

    fn node() -> NodeId {
        NodeId::from_u64(1 << 16)
    }

    fn founded() -> Map {
        Map::founded(ClusterId([1; 16]), 1, &[(node(), "one".to_owned())], &vec![vec![node().replica(0)]; 2])
    }

    /// As a release without losses recovers a shard.
    fn recover(map: &Map, shard: u32, at: u64) -> Map {
        let seed = map.row(shard).unwrap().next_seed(node(), None, WallTime(at));
        map.with(&[Change::Recover { shard, seed }]).unwrap().unwrap()
    }

    fn lose(map: &Map, shard: u32, at: u64) -> Map {
        recover(map, shard, at).noting_recoveries(map)
    }

    fn close(map: &Map, how: Closing) -> Map {
        let closing =
            |losses: &mut Losses| losses.gaps(None).iter().for_each(|it| losses.close(it, &Prefix::ALL, how));
        map.with_losses(closing).unwrap().unwrap()
    }

    /// For each shard, whether its loss stops undated keys; `None` if it judges no claim.
    fn stops(map: &Map) -> [Option<bool>; 2] {
        let (tenant, operation) = (Tenant::new("acme").unwrap(), Operation::new("pay").unwrap());
        let address = Address::new(&tenant, &operation, &Key::new("k").unwrap());
        [0, 1].map(|shard| {
            let lost = map.rows[shard].lineage.seed.map(|seed| Gap::assumed(seed.at, Token::NONE));
            let losses = map.losses().cloned().unwrap_or_default();
            losses.over(&address, lost, WallTime::ZERO).lost.map(Gap::is_shown)
        })
    }

    #[test]
    fn a_recovery_stops_only_its_shard_and_one_of_an_earlier_release_counts_as_accepted() {
        assert_eq!(stops(&lose(&founded(), 1, 200)), [None, Some(true)]);

        let earlier = recover(&founded(), 0, 100);
        assert_eq!(stops(&earlier), [Some(false), None]);
        let open = lose(&earlier, 1, 200);
        assert_eq!(stops(&open), [Some(false), Some(true)]);
        assert_eq!(stops(&close(&open, Closing::Accepted)), [Some(false); 2]);
        assert_eq!(stops(&close(&open, Closing::Imported)), [None; 2]);
    }

    #[test]
    fn no_closure_covers_a_later_recovery_even_if_the_clock_went_back() {
        let closed = close(&lose(&founded(), 0, 200), Closing::Imported);
        assert_eq!(stops(&lose(&closed, 1, 300)), [None, Some(true)]);

        let back = lose(&closed, 1, 100);
        assert_eq!(stops(&back)[1], Some(true));
        assert_eq!(stops(&close(&back, Closing::Imported)), [None; 2]);
    }

    #[test]
    fn losses_are_stored_beside_splits_and_hidden_from_earlier_clients() {
        let unsplit = lose(&founded(), 0, 100);
        let split = unsplit.with_split(SplitChange::Set(ShardsUpdate::to(4))).unwrap().unwrap();
        for (map, earlier_format) in [(unsplit, 1), (split, 2)] {
            assert_eq!(Map::from_bytes(&map.to_bytes().unwrap()).as_ref(), Ok(&map));
            assert_eq!(map.level, Addition::Gaps.version());

            let earlier = map.before_gaps();
            assert_eq!((earlier.to_bytes().unwrap()[0], earlier.level), (earlier_format, 5));
        }
    }
}
