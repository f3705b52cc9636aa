//! What the ledger has of one route: this region's votes, its phase, and its copy of the other region's records. Pure.
//!
//! Contract: the encoding is frozen. Outside `rules`, an entry can only be read.

use super::quorum::Restarts;
use super::start::Start;
use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use hapax_core::regions::{Duty, Extension, Gap, Route, ShardRoute, Side, Vote};
use hapax_core::{Token, WallTime};
use hapax_wire::peer::routes::Chore;

/// One route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(super) route: Route,
    /// `None` in the witness.
    pub(super) side: Option<Side>,
    pub(super) vote: Vote,
    pub(super) phase: Phase,
    /// When it promised its generation.
    pub(super) promised_at: WallTime,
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
    pub(super) set_back_at: Option<WallTime>,
    /// Whether the route has replaced one of which this region was the former standby. It never serves those tenants by itself.
    pub(super) was_retired: bool,
    /// In the witness: the checksum of the policies that came with the last extension.
    pub(super) home_policies: Option<u32>,
    /// The newest extension of this region that the witness can have, while later ones are withheld from it (rule 25).
    pub(super) witness_limit: Option<Extension>,
    /// The last start of this region, until its members have confirmed it (rule 26).
    pub(super) start: Option<Start>,
    /// The starts at which votes may have been forgotten (rule 28).
    pub(super) restarts: Restarts,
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
    pub(super) began: WallTime,
    /// It has every change of this generation and the earlier ones.
    pub(super) drained: u64,
    /// It has everything that was acknowledged before this time; zero until the first copy is whole.
    pub(super) reached: WallTime,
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

    /// Whether a removal must wait for the check of a start, or for a sweep. The open gap of a start outlasts the route instead,
    /// since its member may never vote again.
    pub(crate) fn delays_removal(&self) -> bool {
        self.added.start.map_or(self.must_clear && !self.has_assumed_gap(), |start| !start.is_open)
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
            Phase::Home(_) if self.must_clear && self.lacks_nothing() => Some(Chore::Clear(self.route.id)),
            _ => None,
        }
    }

    /// A route in its first generation.
    pub(super) fn new(route: Route, side: Option<Side>, first: Extension, now: WallTime) -> Self {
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
    pub(super) fn observe(&mut self, generation: u64, now: WallTime) {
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
    pub(super) fn stand(&mut self, side: Side, cause: Cause, now: WallTime) {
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

    /// The extension that a ballot to this member carries. Rule 25: a silent one first reports what it has.
    pub(crate) fn proposal_to(&self, voter: &str) -> Option<Extension> {
        let is_withheld = match self.route.side_of(voter) {
            Some(_) => self.added.start.is_some_and(|start| start.withheld.is_some()),
            None => self.added.witness_limit.is_some(),
        };
        self.proposal().filter(|_| !is_withheld)
    }

    /// Whether it has every change that the other region has made as home.
    pub(crate) fn is_drained(&self) -> bool {
        self.copy.drained >= self.theirs().generation
    }

    /// Rules 9, 26 and 28: whether its gap may close.
    pub(super) fn lacks_nothing(&self) -> bool {
        self.is_drained() && self.added.start.is_none() && !self.has_assumed_gap()
    }

    /// Rule 28: whether it has counted a vote that may hide a turn of the other region.
    pub(crate) fn has_assumed_gap(&self) -> bool {
        self.added.restarts.assumed_end.is_some()
    }

    /// Whether it is home with a horizon after this time. The other region has not served since it became home, until then.
    pub(super) fn holds_at(&self, time: WallTime) -> bool {
        matches!(self.phase, Phase::Home(held) if time < held.horizon)
    }

    /// Rule 28: the start that goes with its votes. The witness asks no one, so it can never confirm its own.
    pub(crate) fn reported_start(&self) -> Option<WallTime> {
        if self.side.is_some() { self.added.start.map(|start| start.at) } else { self.added.restarts.own }
    }

    /// Opens a gap, or widens the open one.
    pub(super) fn open_gap(&mut self, gap: Gap) {
        self.gap = Some(self.gap.map_or(gap, |open| open.join(gap)));
        self.must_clear = true;
    }

    /// Rules 26 and 28: its region has started, perhaps on a copy of its disks.
    pub(super) fn note_start(&mut self, now: WallTime) {
        self.added.restarts.own = Some(now);
        if self.side.is_none() {
            return;
        }

        let gap = Gap::assumed(now.after(self.route.settings.max_skew_ms), self.ceiling());
        self.added.start = Some(match self.added.start {
            Some(earlier) => Start { at: now, gap: earlier.gap.join(gap), ..earlier },
            None => Start { at: now, gap, is_open: false, withheld: None },
        });
    }

    /// Rule 26: the gap without which no shard may serve, while a table from before the start can still have its horizon ahead.
    pub(super) fn required_gap(&self, now: WallTime) -> Option<Gap> {
        let gap = self.added.start?.gap;
        let settings = self.route.settings;
        (!gap.end.after(settings.horizon_ms + settings.max_skew_ms).has_passed_at(now)).then_some(gap)
    }

    /// Whether it has done without a member since its start.
    pub(crate) fn has_gap_of_start(&self) -> bool {
        self.added.start.is_some_and(|start| start.is_open)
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
    pub(super) fn restart_copy(&mut self, now: WallTime) {
        let must_empty = !matches!(self.phase, Phase::Home(_) | Phase::Adding);
        let (number, reached) = (self.copy.number + 1, WallTime::ZERO);
        self.copy = Copied { number, began: now, reached, must_empty, ..self.copy };
    }

    /// The same, when records are gone or about to go. Only a home serves on.
    pub(super) fn lose_records(&mut self, now: WallTime) {
        self.restart_copy(now);
        if self.copy.must_empty {
            (self.copy.drained, self.copy.is_partial) = (0, true);
        }
    }

    /// The highest token that either region may have granted.
    pub(super) fn ceiling(&self) -> Token {
        self.vote.of(Side::First).ceiling.max(self.vote.of(Side::Second).ceiling)
    }

    /// Rule 20: another member knows of this region what it does not know itself, or none can rule that out any more. It has
    /// lost its votes, and its feeds begin again, as after a restore.
    pub(super) fn set_back(&mut self, now: WallTime) {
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
    pub(super) fn be_left_behind(&mut self, now: WallTime) {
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

    pub(super) fn lose_votes(&mut self, now: WallTime) {
        if self.phase == Phase::Adding {
            self.phase = Phase::Standby;
        }
        self.step_down();
        self.added.start = None;
        (self.has_lost_votes, self.stood) = (true, self.stood.max(1));
        self.lose_records(now);
    }

    pub(super) fn in_shards(&self) -> Option<ShardRoute> {
        let max_stale_ms = self.route.settings.max_stale_ms;
        let replays = self.has_shipped() && self.copy.reached > WallTime::ZERO && max_stale_ms > 0;
        let duty = match self.phase {
            Phase::Standby if self.side.is_none() => Duty::Witness,
            Phase::Adding => return None,
            Phase::Home(extension) => Duty::Home(extension),
            Phase::Candidate { .. } => Duty::Candidate,
            Phase::Standby if replays => Duty::Standby(self.copy.reached.after(max_stale_ms)),
            Phase::Standby => Duty::Standby(WallTime::ZERO),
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
            is_unconfirmed: self.added.start.is_some(),
        })
    }
}
