//! What a coordinator knows without storing it. The next one learns it again.

use super::entry::{Entry, Phase};
use hapax_core::formats::FormatRules;
use hapax_core::regions::{Duty, Extension, Gap, RouteTable};
use hapax_core::{Token, WallTime};
use hapax_wire::region::Report;
use std::collections::{BTreeMap, BTreeSet};

/// What the coordinator knows beyond the ledger.
#[derive(Clone, Debug, Default)]
pub(crate) struct Known {
    /// Its wall clock.
    pub(crate) now: WallTime,
    /// Whether it has run long enough for a home that started at the same time to have been heard.
    pub(crate) has_listened: bool,
    /// The newest command format that all its nodes support.
    pub(crate) format: u8,
    /// The highest next token of its shards.
    pub(crate) next_token: Token,
    /// When a data shard was last recovered or restored.
    pub(crate) data_seeded: WallTime,
    /// The longest time for which a policy remembers a success, ms.
    pub(crate) memory_ms: u64,
    /// The routes that all its shards have.
    pub(crate) enrolled: BTreeSet<u64>,
    /// By route.
    pub(crate) routes: BTreeMap<u64, KnownRoute>,
}

/// What it knows of one route.
#[derive(Clone, Debug, Default)]
pub(crate) struct KnownRoute {
    /// The last report of the other data region.
    pub(crate) peer: Option<LastReport>,
    /// That of the witness.
    pub(crate) witness: Option<LastReport>,
    /// How far the feeds have come.
    pub(crate) fed: Option<FeedProgress>,
    /// Whether this region's policies protect less than those of the other data region, or may.
    pub(crate) is_weaker: bool,
    /// When this coordinator began, if its node has started since the route was last checked.
    pub(crate) unchecked_since: Option<WallTime>,
}

/// A voter's reply to a ballot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LastReport {
    pub(crate) report: Report,
    /// The voter's last start, unless that is confirmed.
    pub(crate) started_at: Option<WallTime>,
    /// When it arrived.
    pub(crate) at: WallTime,
}

/// The least that all feeds of a route have committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FeedProgress {
    /// The number of the copy that they are for.
    pub(super) copy: u64,
    /// They have every change of this generation and the earlier ones.
    pub(crate) sealed: u64,
    /// They have everything that was acknowledged before this time.
    pub(super) reached: WallTime,
}

impl Known {
    /// Rule 30: a gap for records that this region knows itself to lack. A held cluster stores it as an assumed one.
    pub(super) fn showing(&self, gap: Gap) -> Gap {
        if FormatRules::of(self.format).every_loss_is_a_gap() { gap.shown() } else { gap }
    }

    /// Rules 20 and 25: whether a member has an extension of this region that it cannot have got from this ledger. Each is stored
    /// before it is sent.
    pub(super) fn shows_set_back(&self, entry: &Entry) -> bool {
        let (Some(side), Some(route)) = (entry.side, self.routes.get(&entry.route.id)) else { return false };
        let own = entry.vote.of(side);
        let exceeds = |heard: Option<LastReport>, limit: Extension| {
            heard.is_some_and(|it| limit.join(it.report.vote.of(side)) != limit)
        };
        let withheld = entry.added.start.and_then(|start| start.withheld);
        let is_contradicted = withheld.zip(route.peer).is_some_and(|(withheld, peer)| {
            withheld.is_contradicted_by(peer.report.vote, side, entry.route.witness.is_some())
        });
        let is_unknown = is_contradicted
            || exceeds(route.peer, own)
            || exceeds(route.witness, entry.added.witness_limit.unwrap_or(own));
        !entry.has_lost_votes && is_unknown
    }

    /// Rule 20: whether the members have had their chance, since a start, to show that this region was set back, and have not.
    /// Both have voted, and the other data region has come to the end of each log. One vote does once the others have had time.
    pub(super) fn is_checked(&self, entry: &Entry) -> bool {
        let Some(route) = self.routes.get(&entry.route.id) else { return true };
        let Some(began) = route.unchecked_since else { return true };

        let has_heard_all = route.have_all_voted(entry) && route.has_pulled_since(began);
        let has_heard_one = entry.is_forced || route.reports().next().is_some();
        (has_heard_all || (has_heard_one && self.has_listened)) && !self.shows_set_back(entry)
    }

    /// Rules 20, 26 and 28: whether a node that has just started must not serve a route yet, given the tables of all shards if they
    /// are known.
    pub(crate) fn must_hold_back(&self, entry: &Entry, tables: Option<&[&RouteTable]>) -> bool {
        let may_serve = |is_wrong: &dyn Fn(Option<Gap>) -> bool| {
            tables.is_none_or(|tables| {
                let mut routes = tables.iter().filter_map(|table| table.by_id(entry.route.id));
                routes.any(|it| matches!(it.duty, Duty::Home(_)) && is_wrong(it.gap))
            })
        };
        if !matches!(entry.phase, Phase::Home(_) | Phase::Candidate { .. }) {
            return may_serve(&|_| true);
        }

        let is_missing = |gap: Gap| may_serve(&|open| open.is_none_or(|open| open.join(gap) != open));
        !self.is_checked(entry)
            || entry.added.restarts.own.is_some()
            || entry.required_gap(self.now).is_some_and(is_missing)
    }

    /// Whether a member with its votes has started since the route was last checked, and can store that.
    pub(super) fn has_started(&self, entry: &Entry) -> bool {
        let is_unchecked = self.routes.get(&entry.route.id).is_some_and(|it| it.unchecked_since.is_some());
        let has_votes = entry.phase.is_voting() && !entry.has_lost_votes;
        is_unchecked && has_votes
    }

    /// Rule 26: whether no member is left that could show a start to have been on a copy.
    pub(super) fn confirms_start(&self, entry: &Entry) -> bool {
        let Some(start) = entry.added.start else { return true };
        let Some(route) = self.routes.get(&entry.route.id) else { return false };

        let has_heard = if start.is_open {
            route.have_all_voted(entry) && route.has_pulled_since(start.at)
        } else {
            // A later home knows the last extension that held, by rule 2, unless it has relied on this region's vote.
            let is_later_home = |peer: LastReport| {
                let last = peer.report.vote.last_home();
                let is_sure = peer.report.is_home && !peer.report.is_failing_over;
                is_sure && Some(last) != entry.side && peer.report.vote.of(last).generation > entry.stood
            };
            route.have_all_voted(entry) || route.peer.is_some_and(is_later_home)
        };
        has_heard && !self.shows_set_back(entry)
    }
}

impl KnownRoute {
    fn have_all_voted(&self, entry: &Entry) -> bool {
        self.peer.is_some() && self.witness.is_some() == entry.route.witness.is_some()
    }

    /// Whether the other data region has come to the end of each log after this time.
    fn has_pulled_since(&self, time: WallTime) -> bool {
        self.peer.is_some_and(|it| it.report.lag_ms.is_some_and(|lag_ms| time.after(lag_ms) < it.at))
    }

    pub(super) fn reports(&self) -> impl Iterator<Item = &Report> {
        self.peer.iter().chain(&self.witness).map(|heard| &heard.report)
    }

    /// The time before which this region has everything; zero without a whole copy.
    pub(super) fn reached(&self, entry: &Entry) -> WallTime {
        let fed = self.fed.filter(|fed| fed.copy == entry.copy.number);
        entry.copy.reached.max(fed.map_or(WallTime::ZERO, |fed| fed.reached))
    }

    /// How far this region's copy is behind, ms; `None` until the ledger says that it is whole, since only then could it
    /// take over after a restart.
    pub(crate) fn lag_ms(&self, entry: &Entry, now: WallTime) -> Option<u64> {
        let reached = self.reached(entry);
        (reached > WallTime::ZERO && !entry.copy.is_partial).then(|| now.left_at(reached))
    }

    /// The checksum of the other data region's policies, as it or the witness has heard it last.
    pub(crate) fn their_policies(&self, entry: &Entry) -> Option<u32> {
        let other = entry.side?.other();
        let passes_on = |it: &Report| it.drained > 0 && it.drained == it.vote.of(other).generation;
        let witness = self.witness.map(|heard| heard.report).filter(passes_on);
        let reports = witness.into_iter().chain(self.peer.map(|heard| heard.report));
        reports
            .max_by_key(|it| (it.vote.of(other).generation, it.vote.of(other).horizon))
            .map(|it| it.policies)
    }

    /// What this region tells the other members, given the number of its shards and the checksum of its policies.
    pub(crate) fn report(&self, entry: &Entry, now: WallTime, shards: u32, policies: u32) -> Report {
        let passed_on =
            entry.added.home_policies.map(|it| (entry.vote.of(entry.vote.last_home()).generation, it));
        let (drained, policies) = passed_on.unwrap_or((entry.copy.drained, policies));
        let is_home = matches!(entry.phase, Phase::Home(_));
        let may_be_deposed = entry.route.witness.is_some() && !entry.holds_at(now);
        let is_unsure = entry.added.start.is_some() || entry.has_assumed_gap() || may_be_deposed;
        Report {
            vote: entry.vote,
            time: now,
            is_home,
            is_failing_over: entry.is_failing_over() || (is_home && is_unsure),
            shards,
            drained,
            lag_ms: self.lag_ms(entry, now),
            policies,
        }
    }
}
