//! Reads a chain of an archive as a backup with changes.
//!
//! Contract: opening it verifies every object, and its rows are those of exactly these objects. Memory holds a few objects.

use super::object::{Body, Chain, Feed, Header};
use super::{Archive, Head, is_damage};
use crate::backup::clock_lags::ClockLags;
use crate::backup::{Backup, Manifest, PrivateKeys};
use anyhow::{Context as _, anyhow, bail, ensure};
use hapax_core::split::Slice;
use hapax_core::{ClockLag, Token};
use hapax_wire::client::archive::{Row, ShardSummary, decode_rows};
use hapax_wire::map::Map;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// What a missing or damaged object means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnDamage {
    /// An error.
    Refuse,
    /// The chain ends before it.
    Stop,
}

/// The verified changes of a chain.
pub struct Replay {
    archive: Archive,
    keys: Option<PrivateKeys>,
    first: u64,
    /// The last object that is applied; `None` if the base stands alone.
    last: Option<Header>,
    summaries: BTreeMap<Slice, ShardSummary>,
    /// The number of rows.
    pub rows: u64,
    /// The size of the objects.
    pub bytes: u64,
    /// Why the chain ends early, if it does.
    pub damage: Option<String>,
    /// All tokens of the archive are below this one, also those of later chains.
    pub next_token: Token,
    /// A rank above that of every cluster that has written to the archive.
    pub kept_ms: u64,
    /// How many shards a restore makes at least.
    pub shards: u32,
}

/// A chain as far as it has been read.
struct Reading {
    replay: Replay,
    manifest: Manifest,
    map: Map,
}

impl Archive {
    /// Opens a chain that has a base. The manifest and the map are those after its changes.
    pub fn open(
        &self,
        head: &Head,
        chain: &Chain,
        keys: Option<PrivateKeys>,
        on_damage: OnDamage,
    ) -> anyhow::Result<(Backup, Manifest, Map)> {
        let base = chain.base.as_ref().context("the chain has no base")?;
        let (backup, manifest, map) = Backup::open_files(&self.base(&base.name), keys.clone())?;
        ensure!(manifest.cluster == head.header.cluster, "{} is of another cluster", self.base(&base.name));
        let replay = Replay {
            archive: self.clone(),
            keys,
            first: base.first,
            last: None,
            summaries: BTreeMap::new(),
            rows: 0,
            bytes: 0,
            damage: head.damage.clone().filter(|_| chain.last == head.header.number),
            next_token: Token::from(head.header.next_token),
            kept_ms: head.header.written_ms.max(head.header.kept_ms.saturating_add(1)),
            shards: 0,
        };

        let mut reading = Reading { replay, manifest, map };
        match reading.read(chain) {
            Err(error) if !is_damage(&error) => return Err(error),
            Err(error) => reading.replay.damage = Some(format!("{error:#}")),
            Ok(()) => {}
        }
        let Reading { replay, manifest, map } = reading.finish();
        if let (Some(damage), OnDamage::Refuse) = (&replay.damage, on_damage) {
            let time = crate::text::times::utc(manifest.began_ms);
            bail!("{damage}. With --until-damage, the archive is read up to there: it is whole until {time}");
        }
        Ok((Backup { replay: Some(Arc::new(replay)), ..backup }, manifest, map))
    }

    /// The rows of an object, with the rest of it.
    fn decode(
        &self,
        object: super::Object,
        keys: Option<&PrivateKeys>,
    ) -> anyhow::Result<(Header, Body, Vec<Row>)> {
        let shown = self.shown(object.header.number);
        let (header, body) = object.into_body(keys).with_context(|| shown.clone())?;
        let rows =
            decode_rows(&body.rows).map_err(|error| anyhow!("{shown}: a row cannot be decoded: {error}"))?;
        Ok((header, body, rows))
    }
}

impl Reading {
    /// Reads the objects, up to the first that fails.
    fn read(&mut self, chain: &Chain) -> anyhow::Result<()> {
        let (archive, first) = (self.replay.archive.clone(), self.replay.first);
        for object in archive.read_all(first..=chain.last)? {
            let object = object?;
            let bytes = object.bytes().len() as u64;
            let (header, body, rows) = archive.decode(object, self.replay.keys.as_ref())?;
            let map = body.map.map(|bytes| Map::from_bytes(bytes.as_slice())).transpose()?;
            let routes = body.routes_json.map(|json| serde_json::from_str(&json)).transpose()?;

            // Nothing fails from here on.
            if let Some(map) = map.filter(|map| map.version > self.map.version) {
                self.map = map;
            }
            if let Some(routes) = routes {
                self.manifest.routes = routes;
            }
            self.replay.summaries.extend(body.summaries);
            self.replay.rows += rows.len() as u64;
            self.replay.bytes += bytes;

            // Before the feeds have passed the base, a row could replace a newer record.
            if header.chain.base.as_ref().is_some_and(|base| base.first == first) {
                self.replay.last = Some(header);
            }
        }
        Ok(())
    }

    /// Brings the manifest to the end of the changes.
    fn finish(mut self) -> Self {
        let Some(header) = &self.replay.last else {
            self.replay = Replay { summaries: BTreeMap::new(), rows: 0, bytes: 0, ..self.replay };
            return self;
        };

        let of_map = self.map.slices().map(Slice::modulus);
        let of_base = self.manifest.shards.iter().filter_map(|file| file.modulus);
        self.replay.shards =
            header.feeds.iter().map(|feed| feed.modulus).chain(of_map).chain(of_base).max().unwrap_or(0);
        let held = |slice: Slice| {
            let lag = ClockLag { ms: self.replay.summary(slice)?.lag_ms, ..ClockLag::default() };
            Some((slice.shard(), lag.held_ms()?))
        };
        let held_ms = Slice::all(self.replay.shards).filter_map(held).collect();
        self.manifest.lags = ClockLags { at_ms: header.written_ms, held_ms };
        self.manifest.began_ms = header.chain.whole_ms;
        self
    }
}

impl Replay {
    /// How far each shard is whole; none if the base stands alone.
    #[must_use]
    pub fn feeds(&self) -> &[Feed] {
        self.last.as_ref().map_or(&[], |header| &header.feeds)
    }

    /// The last summary of the shard that had a slice. A narrower one is later.
    #[must_use]
    pub fn summary(&self, slice: Slice) -> Option<&ShardSummary> {
        let including = self.summaries.iter().filter(|(own, _)| own.includes(slice));
        including.max_by_key(|(own, _)| own.modulus()).map(|(_, summary)| summary)
    }

    /// The rows of each object in their order, with its size.
    pub fn objects(
        &self,
    ) -> anyhow::Result<impl Iterator<Item = anyhow::Result<(Vec<Row>, u64)>> + Send + '_> {
        let last = self.last.as_ref().map_or(0, |header| header.number);
        let objects = self.read(self.first..=last)?;
        Ok(objects.map(|object| object.map(|(_, rows, bytes)| (rows, bytes))))
    }

    /// Gives `take` the rows that the chain has got after an object, or after these changes. Returns the header of its last object.
    pub fn read_later(
        &self,
        after: Option<Header>,
        mut take: impl FnMut(Vec<Row>) -> anyhow::Result<()>,
    ) -> anyhow::Result<Header> {
        let mut last = after.or_else(|| self.last.clone()).context("the archive is damaged")?;
        let newest = self.archive.list(last.number)?.into_keys().next_back().unwrap_or(0);
        for object in self.read(last.number + 1..=newest)? {
            let (header, rows, _) = object?;
            ensure!(
                header.chain.began_ms == last.chain.began_ms,
                "the follower has begun a new chain: try again"
            );
            take(rows)?;
            last = header;
        }
        Ok(last)
    }

    fn read(
        &self,
        numbers: RangeInclusive<u64>,
    ) -> anyhow::Result<impl Iterator<Item = anyhow::Result<(Header, Vec<Row>, u64)>> + Send + '_> {
        Ok(self.archive.read_all(numbers)?.map(|object| {
            let object = object?;
            let bytes = object.bytes().len() as u64;
            let (header, _, rows) = self.archive.decode(object, self.keys.as_ref())?;
            Ok((header, rows, bytes))
        }))
    }
}
