//! Changes of a cluster's membership that a plan may hold.

use crate::random::Random;
use serde::Serialize;

/// One change. Its node is drawn when it happens, from those that it fits then.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// A spare machine joins.
    Join,
    /// A node is drained, or a draining one serves again.
    Drain,
    /// A running node is removed, and switched off once it has left the map.
    Remove,
    /// A replica is moved by hand.
    Move,
    /// Settings change: nodes count as lost after seconds, and take more or fewer moves.
    Tune,
    /// A node dies for good, and is removed later.
    Death,
    /// A node comes back with an empty disk.
    Wipe,
    /// A node comes back with an earlier copy of its disk; once refused, it is wiped.
    SetBack,
    /// A spare machine runs on an earlier copy of a node's disk; once refused, it is wiped.
    Clone,
    /// Two nodes of one row die for good; the operator recovers what has lost its majority.
    Disaster,
    /// A node of the previous version is restarted with this one.
    Upgrade,
    /// The reverse, while the map has never changed.
    Downgrade,
}

impl Event {
    const USUAL: [Self; 9] = [
        Self::Join,
        Self::Drain,
        Self::Remove,
        Self::Move,
        Self::Tune,
        Self::Death,
        Self::Wipe,
        Self::SetBack,
        Self::Clone,
    ];
}

/// An event and its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PlannedEvent {
    /// Its earliest time, ms of the simulation.
    pub at_ms: u64,
    /// How long the operator takes to react to it, ms.
    pub for_ms: u64,
    /// The event.
    pub event: Event,
}

/// Draws which kinds of events a seed has, and then their times. Every seed may have joins: most others need a fourth node.
pub fn draw(random: &mut Random, from_ms: u64, to_ms: u64) -> Vec<PlannedEvent> {
    let kinds: Vec<Event> =
        Event::USUAL.into_iter().filter(|it| *it == Event::Join || random.permille(550)).collect();
    let pace_ms = [1_500, 4_000, 8_000][random.index(3)];
    let (mut events, mut at_ms) = (Vec::new(), from_ms);
    while at_ms < to_ms {
        let (for_ms, event) = (random.between(300, 6_000), kinds[random.index(kinds.len())]);
        events.push(PlannedEvent { at_ms, for_ms, event });
        at_ms += random.between(20, pace_ms);
    }
    events
}

/// Draws an upgrade for each founder, early enough to leave time for changes of the map, and a way back for some.
pub fn draw_upgrades(random: &mut Random, founders: usize, from_ms: u64, to_ms: u64) -> Vec<PlannedEvent> {
    let downgrades = random.index(3);
    let events = [vec![Event::Upgrade; founders + downgrades], vec![Event::Downgrade; downgrades]].concat();
    let by_ms = (to_ms * 2 / 3).max(from_ms + 1);
    let draw = |event| PlannedEvent {
        at_ms: random.between(from_ms, by_ms),
        for_ms: random.between(300, 6_000),
        event,
    };
    events.into_iter().map(draw).collect()
}

/// Draws two disasters. The first one is early, since each waits for a moment that fits.
pub fn draw_disasters(random: &mut Random, from_ms: u64, to_ms: u64) -> [PlannedEvent; 2] {
    let at = |at_ms| PlannedEvent { at_ms, for_ms: 0, event: Event::Disaster };
    [to_ms / 2, to_ms].map(|by_ms| at(random.between(from_ms, by_ms.max(from_ms + 1))))
}
