//! What a seed decides about its regions: their sizes, the route's times, and the faults.

use crate::random::Random;
use crate::run::Setup;
use hapax_core::regions::RouteSettings;
use serde::Serialize;

/// The regions by number: two data regions, and the witness.
pub const NAMES: [&str; 3] = ["eu", "us", "ap"];
/// The number of the witness.
pub const WITNESS: usize = 2;

/// A region, by what it is when a fault strikes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Who {
    /// The last home.
    Home,
    /// The other data region.
    Standby,
    /// The witness; the standby where there is none.
    Witness,
}

/// A fault, or an operator's order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Blow {
    /// Nothing passes between two regions. Even a short cut breaks their connections.
    Cut(Who, Who),
    /// Messages between two regions take this long, ms.
    Slow(Who, Who, u64),
    /// One node is killed, or loses its power.
    KillNode(Who),
    /// All nodes of a region are.
    KillRegion(Who),
    /// An operator in this region moves the home to the standby.
    Handover(Who),
    /// An operator makes the standby home.
    Failover,
    /// An operator sets the policies of one region.
    Policy(Who, Policies),
}

/// The policies of a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Policies {
    /// Brief orders are remembered for seconds.
    Short,
    /// They are remembered for minutes.
    Long,
    /// The same, and nothing is enforced.
    Observing,
}

/// What an operator does once the faults have healed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Upheaval {
    /// A region loses all its disks, and is founded again.
    Wipe(Who),
    /// It is restored from a backup.
    Restore(Who),
    /// Its disks are set back to a copy.
    SetBack(Who),
    /// The route is removed.
    Remove,
    /// It is removed by force, while the witness is away.
    ForceRemoval,
    /// The home is cut off while the standby enforces nothing.
    Weaken,
}

/// A blow, and its time.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Planned {
    /// When it strikes, ms after the route was added.
    pub at_ms: u64,
    /// How long it lasts, ms.
    pub for_ms: u64,
    /// What it is.
    pub blow: Blow,
}

/// One seed.
#[derive(Clone, Debug, Serialize)]
pub struct Plan {
    /// The seed.
    pub seed: u64,
    /// The nodes of each region; none for a route without a witness.
    pub nodes: [usize; 3],
    /// The shards of each region.
    pub shards: [u32; 3],
    /// The route's times.
    pub settings: RouteSettings,
    /// One step of the simulation, ms.
    pub tick_ms: u64,
    /// What a message between regions usually takes, ms.
    pub distance_ms: u64,
    /// What a disk takes at most for a batch, ms.
    pub disk_ms: u64,
    /// Log entries kept for followers.
    pub log_kept: u64,
    /// Without a witness, the one region in which the operator forces a failover.
    pub forces: usize,
    /// How long the faults go on, ms.
    pub faults_ms: u64,
    /// The blows, in their order.
    pub blows: Vec<Planned>,
    /// What follows them.
    pub upheaval: Option<Upheaval>,
    /// Whether a home that loses its disks has not shipped its last orders.
    pub has_lag: bool,
    /// Whether a home is set back before the horizon of the copy has passed.
    pub is_copy_young: bool,
    /// The only member that sees what such a copy lacks, if that is silent when the copy starts.
    pub silent: Option<Who>,
    /// When the shards of a data region are ordered to double, ms of the simulation.
    pub splits: Vec<(u64, usize)>,
    /// Whether a region doubles them again after its copy was taken.
    pub splits_after_copy: bool,
}

impl Plan {
    /// The plan of a seed.
    #[must_use]
    pub fn of(seed: u64, setup: Setup) -> Self {
        let mut plan = Self::draw(seed, setup.seconds);
        if setup.splits {
            let mut random = Random::of(seed, "splits");
            plan.shards = [[1, 2, 1], [2, 1, 1], [1, 3, 1]][random.index(3)];
            let regions = [0, 1].into_iter().chain((0..2).filter(|region| plan.shards[*region] == 1));

            // Some meet the first copy, and others a blow.
            for region in regions.collect::<Vec<_>>() {
                let by_ms = if random.permille(200) { 4_000 } else { plan.faults_ms };
                plan.splits.push((random.between(1_000, by_ms.max(1_001)), region));
            }
            plan.splits_after_copy = random.permille(500);
        }
        plan
    }

    /// The same with so many seconds of faults, without splits.
    #[must_use]
    pub fn draw(seed: u64, seconds: u64) -> Self {
        let mut random = Random::of(seed, "regions");
        let mut nodes = [400, 400, 150].map(|of_1000| if random.permille(of_1000) { 3 } else { 1 });
        if random.permille(200) {
            nodes[WITNESS] = 0;
        }
        let grace_ms = [9_000, 3_600_000, 3_600_000][random.index(3)];
        let settings = RouteSettings {
            horizon_ms: [2_000, 3_000][random.index(2)],
            max_skew_ms: [100, 400, 1_000][random.index(3)],
            max_auto_lag_ms: if random.permille(200) { 0 } else { grace_ms },
            max_stale_ms: if random.permille(200) { 0 } else { 2_000 },
            grace_ms,
        };
        let faults_ms = seconds * 1_000;
        let mut operator = Random::of(seed, "operator");
        let changes = policy_changes(&mut operator, faults_ms);
        Self {
            seed,
            nodes,
            shards: [[2, 3, 1], [3, 2, 1]][random.index(2)],
            settings,
            tick_ms: [5, 10][random.index(2)],
            distance_ms: [10, 30, 60][random.index(3)],
            disk_ms: [0, 2, 10][random.index(3)],
            log_kept: [16, 16, 200][random.index(3)],
            forces: random.index(2),
            faults_ms,
            blows: blows(&mut random, changes, faults_ms, settings.horizon_ms + settings.max_skew_ms),
            upheaval: operator.permille(500).then(|| upheaval(&mut operator)),
            has_lag: operator.permille(600),
            is_copy_young: operator.permille(500),
            silent: [None, Some(Who::Standby), Some(Who::Witness)][Random::of(seed, "silent").index(3)],
            splits: Vec::new(),
            splits_after_copy: false,
        }
    }

    /// The number of a region, while `home` is the last home.
    #[must_use]
    pub fn region(&self, who: Who, home: usize) -> usize {
        match who {
            Who::Home => home,
            Who::Witness if self.nodes[WITNESS] > 0 => WITNESS,
            Who::Standby | Who::Witness => 1 - home,
        }
    }

    /// After how long a silent home has stopped, ms.
    #[must_use]
    pub fn end_ms(&self) -> u64 {
        self.settings.horizon_ms + self.settings.max_skew_ms
    }

    /// How far a wall clock is off, ms: no two differ by more than `max_skew`, and many by just that. Hosts take turns
    /// within a tick, so their clocks differ by up to one tick more.
    #[must_use]
    pub fn skew_ms(&self, clock: &str) -> i64 {
        let (mut random, most) = (Random::of(self.seed ^ 1, clock), self.settings.max_skew_ms - self.tick_ms);
        let drawn = [0, most, random.below(most + 1)][random.index(3)];
        drawn.cast_signed() - (most / 2).cast_signed()
    }
}

fn upheaval(random: &mut Random) -> Upheaval {
    let who = [Who::Home, Who::Home, Who::Standby][random.index(3)];
    match random.below(13) {
        0..=2 => Upheaval::Wipe(who),
        3 => Upheaval::Wipe(Who::Witness),
        4..=6 => Upheaval::Restore(who),
        7..=9 => Upheaval::SetBack(who),
        10 => Upheaval::Remove,
        11 => Upheaval::ForceRemoval,
        _ => Upheaval::Weaken,
    }
}

/// Most seeds have none: while the policies differ, no handover works.
fn policy_changes(random: &mut Random, faults_ms: u64) -> Vec<Planned> {
    let count = if random.permille(250) { random.between(1, 5) } else { 0 };
    let change = |_| {
        let who = [Who::Home, Who::Standby][random.index(2)];
        let policies = [Policies::Long, Policies::Long, Policies::Short][random.index(3)];
        Planned { at_ms: random.below(faults_ms.max(1)), for_ms: 0, blow: Blow::Policy(who, policies) }
    };
    (0..count).map(change).collect()
}

/// Adds episodes one after the other; some begin before the last one has ended. A home is replaced after about `end_ms`.
fn blows(random: &mut Random, mut all: Vec<Planned>, faults_ms: u64, end_ms: u64) -> Vec<Planned> {
    let mut at_ms = random.between(500, 3_000);
    while at_ms < faults_ms {
        let episode = episode(random, end_ms);
        let lasts_ms = episode.iter().map(|it| it.at_ms + it.for_ms).max().unwrap_or(0);
        all.extend(episode.into_iter().map(|it| Planned { at_ms: at_ms + it.at_ms, ..it }));
        at_ms += if random.permille(250) { random.below(lasts_ms + 1) } else { lasts_ms };
        at_ms += random.between(200, 3_000);
    }
    all.sort_by_key(|it| it.at_ms);
    all
}

fn episode(random: &mut Random, end_ms: u64) -> Vec<Planned> {
    use Who::{Home, Standby, Witness};
    let blow = |at_ms, for_ms, blow| Planned { at_ms, for_ms, blow };
    let anyone = [Home, Home, Standby, Standby, Witness][random.index(5)];
    let (a, b) = [(Home, Standby), (Home, Standby), (Home, Witness), (Standby, Witness)][random.index(4)];
    let (short_ms, long_ms) = (random.between(50, 2_500), end_ms + random.between(2_000, 8_000));
    match random.below(16) {
        // The standby falls behind, and then the home is lost.
        kind @ 0..=5 => {
            let loss = if kind < 4 { Blow::Cut(Home, Witness) } else { Blow::KillRegion(Home) };
            let mut all =
                vec![blow(0, short_ms + long_ms, Blow::Cut(Home, Standby)), blow(short_ms, long_ms, loss)];
            all.extend(
                random.permille(600).then(|| blow(short_ms + random.below(end_ms), 0, Blow::Failover)),
            );
            all
        }
        6..=8 => vec![blow(0, 1_000, Blow::Handover([Home, Standby][random.index(2)]))],
        // A handover that is disturbed.
        9 => {
            let trouble = [Blow::Cut(a, b), Blow::KillNode(anyone)][random.index(2)];
            vec![blow(0, 0, Blow::Handover(Standby)), blow(random.below(600), short_ms * 2, trouble)]
        }
        10 => vec![blow(0, 1_000, Blow::Failover)],
        11 => vec![blow(0, [short_ms, 2 * long_ms][random.index(2)], Blow::Cut(a, b))],
        12 => vec![blow(0, long_ms, Blow::Slow(a, b, random.between(200, 1_200)))],
        13 | 14 => vec![blow(0, short_ms * 2, Blow::KillNode(anyone))],
        _ => vec![blow(0, [short_ms, long_ms][random.index(2)], Blow::KillRegion(anyone))],
    }
}
