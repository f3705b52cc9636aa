//! What a region stores about its routes: its votes, and how far it has come in each change. Pure.
//!
//! Contract: the encoding is frozen. The shards' table is a function of the ledger alone. Outside `rules`, it can only be read.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use hapax_core::regions::{Duty, Extension, Gap, Prefix, Route, RouteTable, ShardRoute, Side, Vote};
use hapax_core::{LogTime, Token};
use hapax_wire::peer::routes::Chore;

/// All routes of a region.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Ledger {
    /// Drawn anew whenever votes may have been lost.
    pub(super) origin: u64,
    /// Rises with each change.
    pub(super) version: u64,
    /// When the meta shard was last recovered or restored, as far as this ledger has seen.
    pub(super) meta_seeded: LogTime,
    /// The same for the data shards.
    pub(super) data_seeded: LogTime,
    /// No token of a data shard is below this one.
    pub(super) floor: Token,
    /// The floor that a route is about to need. All ceilings stay above it.
    pub(super) next_floor: Token,
    /// By prefix.
    pub(super) entries: Vec<Entry>,
    pub(super) lasting_gaps: Vec<(Prefix, Gap)>,
}

/// One route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(super) route: Route,
    /// `None` in the witness.
    pub(super) side: Option<Side>,
    pub(super) vote: Vote,
    pub(super) phase: Phase,
    /// When it promised its generation.
    pub(super) promised_at: LogTime,
    /// The highest generation of its own that it has stood for.
    pub(super) stood: u64,
    /// The highest generation of this region that the other one has drained.
    pub(super) shipped: u64,
    /// The other region's data shards; 0 until it has reported.
    pub(super) peer_shards: u32,
    pub(super) copy: Copied,
    pub(super) gap: Option<Gap>,
    /// Whether doubts of a gap may be left.
    pub(super) must_clear: bool,
    pub(super) is_forced: bool,
    pub(super) is_removing: bool,
    /// It then follows and ships, but neither votes nor stands.
    pub(super) has_lost_votes: bool,
    pub(super) added: Added,
}

/// What command format 4 has added to an entry. It keeps its default until all nodes of this region support that format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Added {
    /// The newest command format that both data regions support, if that is not the first with routes.
    pub(super) format: Option<u8>,
    /// When this region found that its disks were set back to a copy.
    pub(super) set_back_at: Option<LogTime>,
    /// Whether the route has replaced one of which this region was the former standby. It never serves those tenants by itself.
    pub(super) was_retired: bool,
    /// In the witness: the checksum of the policies that came with the last extension.
    pub(super) home_policies: Option<u32>,
}

impl Encode for Entry {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.route.encode_with(&self.added, encoder)?;
        (self.side, self.vote, self.phase, self.promised_at, self.stood, self.shipped).encode(encoder)?;
        (self.peer_shards, self.copy, self.gap).encode(encoder)?;
        (self.must_clear, self.is_forced, self.is_removing, self.has_lost_votes).encode(encoder)
    }
}

impl<C> Decode<C> for Entry {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let (route, added) = Route::decode_with(decoder)?;
        let (side, vote, phase, promised_at, stood, shipped) = Decode::decode(decoder)?;
        let (peer_shards, copy, gap) = Decode::decode(decoder)?;
        let (must_clear, is_forced, is_removing, has_lost_votes) = Decode::decode(decoder)?;
        Ok(Self {
            route,
            side,
            vote,
            phase,
            promised_at,
            stood,
            shipped,
            peer_shards,
            copy,
            gap,
            must_clear,
            is_forced,
            is_removing,
            has_lost_votes,
            added,
        })
    }
}

bincode::impl_borrow_decode!(Entry);

/// How much of the other region's records a region has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub(super) struct Copied {
    /// Rises whenever the feeds must begin again.
    pub(super) number: u64,
    /// When they last did.
    pub(super) began: LogTime,
    /// It has every change of this generation and the earlier ones.
    pub(super) drained: u64,
    /// It has everything that was acknowledged before this time; zero until the first copy is whole.
    pub(super) reached: LogTime,
    /// It may hold records whose removal it has missed.
    pub(super) must_empty: bool,
    /// It may lack records with changes of its own. It must not serve then: a new record's vector would pass for newer than theirs.
    pub(super) is_partial: bool,
}

/// The feeds of one copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WantedFeeds {
    /// The number of the copy.
    pub(super) copy: u64,
    /// The other region's data shards.
    pub(super) shards: u32,
}

/// Where a region is in the life of a route. The order of the variants is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Phase {
    /// Not all members have joined. Its shards do not know the route.
    Adding,
    /// It serves within this extension, which holds.
    Home(Extension),
    /// It stands for its promised generation.
    Candidate { cause: Cause, has_promise: bool },
    /// It follows; the witness too has this phase.
    Standby,
    /// It drops its copy, to get a new one.
    Emptying,
    /// The route was removed.
    Retired { is_empty: bool },
    /// It waits for the end of this gap, and then serves without the route.
    Inheriting(Gap),
}

/// Why a region stands. The order of the variants is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub(crate) enum Cause {
    /// It serves only drained.
    Handover,
    /// An operator has ordered it.
    Failover,
    /// The home is silent.
    Automatic,
    /// No region serves, and nothing is missing here.
    Vacancy,
}

impl Phase {
    /// Whether it sends ballots and answers them.
    pub(crate) fn is_voting(self) -> bool {
        !matches!(self, Self::Adding | Self::Retired { .. } | Self::Inheriting(_))
    }

    /// For logs.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Adding => "adding",
            Self::Home(_) => "home",
            Self::Candidate { cause: Cause::Handover, .. } => "candidate_by_handover",
            Self::Candidate { cause: Cause::Failover, .. } => "candidate_by_failover",
            Self::Candidate { cause: Cause::Automatic, .. } => "candidate_by_automatic_failover",
            Self::Candidate { cause: Cause::Vacancy, .. } => "candidate_for_vacancy",
            Self::Standby => "standby",
            Self::Emptying => "emptying",
            Self::Retired { .. } => "retired",
            Self::Inheriting(_) => "inheriting",
        }
    }
}

impl Entry {
    pub(crate) fn route(&self) -> &Route {
        &self.route
    }

    /// `None` in the witness.
    pub(crate) fn side(&self) -> Option<Side> {
        self.side
    }

    pub(crate) fn vote(&self) -> Vote {
        self.vote
    }

    pub(crate) fn phase(&self) -> Phase {
        self.phase
    }

    /// The highest generation of its own that it has stood for.
    pub(crate) fn stood(&self) -> u64 {
        self.stood
    }

    /// It has every change of this generation of the other region, and of the earlier ones.
    pub(crate) fn drained(&self) -> u64 {
        self.copy.drained
    }

    pub(crate) fn gap(&self) -> Option<Gap> {
        self.gap
    }

    /// Whether doubts of a gap may be left.
    pub(crate) fn must_clear(&self) -> bool {
        self.must_clear
    }

    pub(crate) fn is_forced(&self) -> bool {
        self.is_forced
    }

    pub(crate) fn is_removing(&self) -> bool {
        self.is_removing
    }

    pub(crate) fn has_lost_votes(&self) -> bool {
        self.has_lost_votes
    }

    /// The newest command format that both data regions support.
    pub(crate) fn format(&self) -> u8 {
        self.added.format.unwrap_or(hapax_core::regions::FORMAT)
    }

    /// Rule 19: a format never falls.
    pub(super) fn raise_format(&mut self, format: u8) {
        if format > self.format() {
            self.added.format = Some(format);
        }
    }

    /// Rule 8: the generation of its own that all shards must have sealed before it reports a vote.
    pub(crate) fn must_seal(&self) -> Option<u64> {
        (self.vote.promised > self.stood && !self.has_shipped()).then_some(self.stood)
    }

    /// The work on all its records that is due.
    pub(crate) fn chore(&self) -> Option<Chore> {
        match self.phase {
            Phase::Emptying | Phase::Retired { is_empty: false } => Some(Chore::Drop(self.route.id)),
            Phase::Home(_) if self.must_clear && self.is_drained() => Some(Chore::Clear(self.route.id)),
            _ => None,
        }
    }

    /// A route in its first generation.
    pub(super) fn new(route: Route, side: Option<Side>, first: Extension, now: LogTime) -> Self {
        let (mut vote, is_first) = (Vote::default(), side == Some(Side::First));
        vote.accept(first);
        Self {
            route,
            side,
            vote,
            phase: if is_first { Phase::Adding } else { Phase::Standby },
            promised_at: now,
            stood: u64::from(is_first),
            shipped: 0,
            peer_shards: 0,
            // The records may have changes of its side from an earlier route.
            copy: Copied { began: now, is_partial: side == Some(Side::Second), ..Copied::default() },
            gap: None,
            must_clear: false,
            is_forced: false,
            is_removing: false,
            has_lost_votes: false,
            added: Added::default(),
        }
    }

    /// Sees a generation. Rule 8: one that is new ends this region's own.
    pub(super) fn observe(&mut self, generation: u64, now: LogTime) {
        if self.vote.promise(generation) {
            self.promised_at = now;
            self.step_down();
        }
    }

    /// Ends its own generation, if it has one; the next table seals it.
    pub(super) fn step_down(&mut self) {
        if matches!(self.phase, Phase::Home(_) | Phase::Candidate { .. }) {
            (self.phase, self.is_forced, self.is_removing) = (Phase::Standby, false, false);
        }
    }

    /// Promises itself a new generation.
    pub(super) fn stand(&mut self, side: Side, cause: Cause, now: LogTime) {
        self.stood = side.generation_after(self.vote.promised);
        self.vote.promise(self.stood);
        (self.phase, self.promised_at) = (Phase::Candidate { cause, has_promise: false }, now);
        (self.is_forced, self.is_removing) = (false, false);
    }

    /// The highest extension of the other data region.
    pub(crate) fn theirs(&self) -> Extension {
        self.side.map(|side| self.vote.of(side.other())).unwrap_or_default()
    }

    /// Its own extension of the present generation, while it wants that stored.
    pub(crate) fn proposal(&self) -> Option<Extension> {
        let own = self.vote.of(self.side?);
        let is_wanted = matches!(self.phase, Phase::Home(_) | Phase::Candidate { .. });
        (is_wanted && own.generation == self.vote.promised).then_some(own)
    }

    /// Whether it has every change that the other region has made as home.
    pub(crate) fn is_drained(&self) -> bool {
        self.copy.drained >= self.theirs().generation
    }

    /// Whether the other region has every change of this one.
    pub(super) fn has_shipped(&self) -> bool {
        self.shipped >= self.stood
    }

    /// Whether it is a candidate that serves at the end, drained or not.
    pub(super) fn is_failing_over(&self) -> bool {
        matches!(self.phase, Phase::Candidate { cause, .. } if cause != Cause::Handover)
    }

    /// The feeds that should run, if any should.
    pub(crate) fn feeds(&self) -> Option<WantedFeeds> {
        let takes = match self.phase {
            Phase::Home(_) | Phase::Candidate { .. } => true,
            Phase::Standby => !self.copy.must_empty,
            _ => false,
        };
        let wanted = WantedFeeds { copy: self.copy.number, shards: self.peer_shards };
        (takes && self.side.is_some() && self.peer_shards > 0).then_some(wanted)
    }

    /// Has its feeds begin again. A home keeps its copy: it takes all records again, and merges them. What is drained stays so,
    /// and a last home can thus take the route back after any time.
    pub(super) fn restart_copy(&mut self, now: LogTime) {
        let must_empty = !matches!(self.phase, Phase::Home(_) | Phase::Adding);
        let (number, reached) = (self.copy.number + 1, LogTime::ZERO);
        self.copy = Copied { number, began: now, reached, must_empty, ..self.copy };
    }

    /// The same, when records are gone or about to go. Only a home serves on.
    pub(super) fn lose_records(&mut self, now: LogTime) {
        self.restart_copy(now);
        if self.copy.must_empty {
            (self.copy.drained, self.copy.is_partial) = (0, true);
        }
    }

    /// The highest token that either region may have granted.
    pub(super) fn ceiling(&self) -> Token {
        self.vote.of(Side::First).ceiling.max(self.vote.of(Side::Second).ceiling)
    }

    /// Rule 20: another member knows of this region what it does not know itself. It has lost its votes, and its feeds begin
    /// again, as after a restore.
    pub(super) fn set_back(&mut self, now: LogTime) {
        if self.added.set_back_at.is_none() && self.phase.is_voting() {
            self.added.set_back_at = Some(now);
            self.lose_votes(now);
        }
    }

    /// Whether its disks were found to be set back.
    pub(crate) fn was_set_back(&self) -> bool {
        self.added.set_back_at.is_some()
    }

    /// Rule 21: the other data region serves the tenants without the route. This one stops, and keeps its records.
    pub(super) fn be_left_behind(&mut self, now: LogTime) {
        if !self.has_lost_votes && self.phase.is_voting() {
            self.lose_votes(now);
        }
    }

    /// Whether all that is left of the route is a witness's refusal of its tenants.
    pub(crate) fn is_former_witness(&self) -> bool {
        self.side.is_none() && matches!(self.phase, Phase::Retired { .. })
    }

    /// Whether it has had the last extension.
    pub(crate) fn is_last_home(&self) -> bool {
        self.side == Some(self.vote.last_home())
    }

    fn lose_votes(&mut self, now: LogTime) {
        if self.phase == Phase::Adding {
            self.phase = Phase::Standby;
        }
        self.step_down();
        (self.has_lost_votes, self.stood) = (true, self.stood.max(1));
        self.lose_records(now);
    }

    fn in_shards(&self) -> Option<ShardRoute> {
        let max_stale_ms = self.route.settings.max_stale_ms;
        let replays = self.has_shipped() && self.copy.reached > LogTime::ZERO && max_stale_ms > 0;
        let duty = match self.phase {
            Phase::Standby if self.side.is_none() => Duty::Witness,
            Phase::Adding => return None,
            Phase::Home(extension) => Duty::Home(extension),
            Phase::Candidate { .. } => Duty::Candidate,
            Phase::Standby if replays => Duty::Standby(self.copy.reached.after(max_stale_ms)),
            Phase::Standby => Duty::Standby(LogTime::ZERO),
            Phase::Emptying => Duty::Emptying,
            Phase::Retired { .. } => Duty::Retired,
            Phase::Inheriting(_) => Duty::Inheriting,
        };
        let (route, generation) = (self.route.clone(), self.vote.promised);
        // In whole epochs, so that it does not change the table of a standby with each extension.
        let ceiling = Token::of_grant(self.ceiling().epoch(), 0, 0).unwrap_or_default();
        Some(ShardRoute {
            route,
            side: self.side.unwrap_or(if duty == Duty::Retired {
                self.vote.last_home().other()
            } else {
                Side::First
            }),
            generation,
            duty,
            gap: self.gap,
            ceiling,
            format: self.format(),
            set_back_at: self.added.set_back_at,
        })
    }
}

impl Ledger {
    /// That of a meta shard which has stored none.
    pub(crate) fn empty(origin: u64, meta_seeded: LogTime) -> Self {
        Self { origin, version: 1, meta_seeded, ..Self::default() }
    }

    /// By prefix.
    pub(crate) fn entries(&self) -> &[Entry] {
        &self.entries
    }

    pub(crate) fn lasting_gaps(&self) -> &[(Prefix, Gap)] {
        &self.lasting_gaps
    }

    /// The route with exactly this prefix.
    pub(crate) fn by_prefix(&self, prefix: &Prefix) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.route.prefix == *prefix)
    }

    pub(crate) fn entry(&self, id: u64) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.route.id == id)
    }

    pub(super) fn entry_mut(&mut self, id: u64) -> Option<&mut Entry> {
        self.entries.iter_mut().find(|entry| entry.route.id == id)
    }

    /// Changes a route, if it is still there.
    pub(super) fn change_entry(&mut self, id: u64, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.entry_mut(id) {
            change(entry);
        }
    }

    /// A route that shares a tenant with this prefix.
    pub(super) fn overlapping(&self, prefix: &Prefix) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.route.prefix.overlaps(prefix))
    }

    pub(super) fn insert(&mut self, entry: Entry) {
        self.entries.push(entry);
        self.entries.sort_by(|a, b| a.route.prefix.cmp(&b.route.prefix));
    }

    /// Removes a route. Rule 17: its gap stays, unless this region keeps none of its records.
    pub(super) fn remove(&mut self, id: u64) {
        let removed: Vec<Entry> = self.entries.extract_if(.., |entry| entry.route.id == id).collect();
        for entry in removed.into_iter().filter(|entry| !matches!(entry.phase, Phase::Retired { .. })) {
            if let Some(gap) = entry.gap {
                self.add_lasting_gap(&entry.route.prefix, gap);
            }
        }
    }

    /// Ends a route of which this region has no records. It goes on refusing the tenants if they may have some elsewhere.
    pub(super) fn leave_empty(&mut self, id: u64, format: u8) {
        match self.entry_mut(id) {
            Some(entry)
                if entry.added.was_retired
                    || (format >= 4 && (entry.vote.is_enrolled || entry.has_lost_votes)) =>
            {
                entry.phase = Phase::Retired { is_empty: true };
            }
            _ => self.remove(id),
        }
    }

    pub(super) fn add_lasting_gap(&mut self, prefix: &Prefix, gap: Gap) {
        match self.lasting_gaps.iter_mut().find(|(own, _)| own == prefix) {
            Some((_, own)) => *own = Gap { end: own.end.max(gap.end), floor: own.floor.max(gap.floor) },
            None => self.lasting_gaps.push((prefix.clone(), gap)),
        }
    }

    /// Rule 4: a meta shard that was recovered or restored may have lost votes, and takes no further part in any.
    pub(super) fn start(&mut self, origin: u64, meta_seeded: LogTime, now: LogTime) {
        if std::mem::replace(&mut self.meta_seeded, meta_seeded) != meta_seeded {
            self.origin = origin;
            self.entries.iter_mut().for_each(|entry| entry.lose_votes(now));
        }
    }

    /// Whether a shard with this table would refuse the ledger's as an old one.
    fn is_behind(&self, table: &RouteTable) -> bool {
        table.version >= self.version && !table.says_the_same(&self.table())
    }

    /// Whether a shard's table may have something that the ledger lacks.
    pub(crate) fn must_adopt(&self, table: &RouteTable) -> bool {
        self.is_behind(table) || (table.origin != 0 && table.origin != self.origin)
    }

    /// Rule 18: takes in what a shard has from a ledger that was lost, and moves past its version.
    pub(super) fn adopt(&mut self, table: &RouteTable, now: LogTime) {
        if !self.must_adopt(table) {
            return;
        }
        self.version = self.version.max(table.version) + u64::from(self.is_behind(table));
        if table.origin == self.origin {
            return;
        }

        self.floor = self.floor.max(table.floor);
        table.lasting_gaps.iter().for_each(|(prefix, gap)| self.add_lasting_gap(prefix, *gap));
        for found in &table.routes {
            if self.overlapping(&found.route.prefix).is_none() {
                let mut entry = Entry::new(
                    found.route.clone(),
                    (found.duty != Duty::Witness).then_some(found.side),
                    Extension::default(),
                    now,
                );
                entry.lose_votes(now);
                if found.duty == Duty::Retired {
                    entry.phase = Phase::Retired { is_empty: false };
                }
                self.insert(Entry { gap: found.gap, ..entry });
            }
            if let Some(entry) = self.entry_mut(found.route.id) {
                entry.observe(found.generation, now);
                entry.raise_format(found.format);
                entry.added.set_back_at = entry.added.set_back_at.max(found.set_back_at);
                entry.vote.learn(Extension {
                    generation: found.generation,
                    horizon: LogTime::ZERO,
                    ceiling: found.ceiling,
                });
            }
        }
    }

    /// The table of the data shards.
    pub(crate) fn table(&self) -> RouteTable {
        RouteTable {
            origin: self.origin,
            version: self.version,
            floor: self.floor,
            routes: self.entries.iter().filter_map(Entry::in_shards).collect(),
            lasting_gaps: self.lasting_gaps.clone(),
            is_unknown: false,
        }
    }
}
