//! The boot records known to a node, and the conclusions from its peers' reports.
//!
//! Pure: nothing here reads a clock, a disk or a socket. The rules:
//! - A directory continues another one of its node if the boot record that was seen there is among its own, and had
//!   written no more there than here. Boot records older than all that are kept get the benefit of the doubt.
//! - Of two processes that continued from copies of one directory, the one that has written clearly more is the node: a
//!   peer that briefly took a copy for the node must not get the node refused. If neither has, both are refused.
//! - Of two reports about a node, the one with more written counts, then the one with more starts, then the higher id.
//!   So what one peer knows better reaches all that are connected to it, whatever the node itself reported to them; and
//!   all come to the same result if several processes were taken for the node. The one that they agree on may start
//!   again.

use bincode::config::{Configuration, Limit, LittleEndian, Varint};
use bincode::{Decode, Encode};
use hapax_wire::limits::{BOOT_RECORDS, NODES};
use hapax_wire::peer::{BootRecord, BootReport, KnownBootRecord};
use std::collections::BTreeMap;

use hapax_wire::ids::NodeId;

const VERSION: u8 = 1;
const BYTES_MAX: usize = 1 << 20;
const CONFIG: Configuration<LittleEndian, Varint, Limit<BYTES_MAX>> =
    bincode::config::standard().with_limit::<BYTES_MAX>();

/// How much the log of a copy may grow, in steps of `written`, while a peer briefly takes it for the node.
const COPY_GROWTH_MAX: u64 = 4;

/// The addresses that a node reports for itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Addresses {
    /// For its peers.
    pub peer: String,
    /// For clients.
    pub client: String,
}

/// Another node, as far as it is known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
struct Peer {
    boot: Option<BootRecord>,
    addresses: Option<Addresses>,
    /// Whether it has reported another address before: then the configured one is out of date.
    has_moved: bool,
}

/// A node's own boot records and the known ones of others, as stored in its log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
pub struct Record {
    /// The current one first.
    own: Vec<BootRecord>,
    /// Whether damage has destroyed the earlier boot records: the node then accepts what its peers report about them.
    is_lost: bool,
    /// By node id. This node itself is here if others know a boot record of it that its directory lacks.
    peers: BTreeMap<u64, Peer>,
}

/// The reason why a record cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// It does not decode although its checksum is correct.
    #[error("this node's boot records do not decode")]
    Damaged,
    /// It was written by a newer version.
    #[error("this node's boot records have version {0}, this program reads {VERSION}")]
    Version(u8),
}

/// The conclusions from a peer's report.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// A boot record of the peer that is known, and that its directory lacks.
    pub peer_lacks: Option<BootRecord>,
    /// A boot record of this node that the peer knows, and that this node's directory lacks.
    pub own_lacks: Option<BootRecord>,
    /// Whether the peer's newest known boot record has changed.
    pub is_new: bool,
}

impl Record {
    /// Adds the boot record of this start. `is_lost` means that damage has destroyed the record.
    pub fn begin(&mut self, id: u64, is_lost: bool) {
        let last = self.own.first().copied().unwrap_or_default();
        // If the last process ended before a peer reported to it, the boot records are still lost.
        self.is_lost = is_lost || (self.is_lost && self.peers.is_empty());
        let start = if self.is_lost { 0 } else { last.start + 1 };
        self.own.insert(0, BootRecord { start, id, written: last.written });
        self.own.truncate(BOOT_RECORDS);
    }

    /// The current boot record.
    #[must_use]
    pub fn now(&self) -> BootRecord {
        self.own.first().copied().unwrap_or_default()
    }

    /// Forgets former nodes as far as a report needs their room for `nodes` and `me`. The others stay known: one may come back
    /// with an old directory, and ask a lagging replica for its vote.
    pub fn make_room(&mut self, me: NodeId, nodes: &[NodeId]) {
        let known = self.peers.keys().map(|node| NodeId::from_u64(*node));
        let former: Vec<NodeId> = known.filter(|node| *node != me && !nodes.contains(node)).collect();
        for node in former.iter().skip(NODES.saturating_sub(nodes.len() + 1)) {
            self.peers.remove(&node.as_u64());
        }
    }

    /// Notes that the log has grown.
    pub fn grew(&mut self) {
        if let Some(now) = self.own.first_mut() {
            now.written += 1;
        }
    }

    /// A boot record of this node that others know and its directory lacks, if there is one.
    #[must_use]
    pub fn lacks(&self, me: NodeId) -> Option<BootRecord> {
        self.boot_record_of(me).filter(|seen| !continues(&self.own, seen))
    }

    /// The newest known boot record of a node.
    #[must_use]
    pub fn boot_record_of(&self, node: NodeId) -> Option<BootRecord> {
        self.peers.get(&node.as_u64())?.boot
    }

    /// The addresses of a node, if it has moved since it was first known.
    #[must_use]
    pub fn moved(&self, node: NodeId) -> Option<&Addresses> {
        self.peers.get(&node.as_u64()).filter(|peer| peer.has_moved)?.addresses.as_ref()
    }

    /// The report for others: this node's boot records as far as they are durable, and what is known of other nodes.
    #[must_use]
    pub fn report(&self, durable: &Self, addresses: &Addresses) -> BootReport {
        let known = self.peers.iter();
        let known =
            known.filter_map(|(node, peer)| Some(KnownBootRecord { node: *node, boot_record: peer.boot? }));
        BootReport {
            own: durable.own.clone(),
            known: known.collect(),
            peer_addr: addresses.peer.clone(),
            client_addr: addresses.client.clone(),
        }
    }

    /// Merges a peer's report. Nothing is kept about nodes that are not among `nodes`.
    pub fn merge(&mut self, me: NodeId, from: NodeId, report: &BootReport, nodes: &[NodeId]) -> Findings {
        let of_me =
            report.known.iter().find(|known| known.node == me.as_u64()).map(|known| known.boot_record);
        let own_lacks = of_me.filter(|seen| !self.finds_itself(seen));
        // What has refused this node counts until the others agree on something else.
        if let Some(seen) = of_me.filter(|_| own_lacks.is_some() || self.boot_record_of(me).is_some()) {
            self.note(me, seen);
        }
        let known = report.known.iter().map(|known| (NodeId::from_u64(known.node), known.boot_record));
        // These may include what was reported to the peer itself and its directory lacks.
        for (node, boot) in known.filter(|(node, _)| *node != me && nodes.contains(node)) {
            self.note(node, boot);
        }
        let last = self.boot_record_of(from);
        let peer_lacks = last.filter(|seen| !continues(&report.own, seen));
        if let (None, Some(now)) = (peer_lacks, report.own.first().filter(|now| now.start > 0))
            && nodes.contains(&from)
        {
            self.note(from, *now);
            let peer = report.peer_addr.clone();
            self.note_addresses(from, Addresses { peer, client: report.client_addr.clone() });
        }
        let is_new = last.map(|last| last.id) != self.boot_record_of(from).map(|now| now.id);
        Findings { peer_lacks, own_lacks, is_new }
    }

    /// Whether what a peer knows of this node is in its own past. A node whose record was damaged learns its past from
    /// that: damage is no sign of an older directory, and whatever else it destroyed has stopped replicas already.
    fn finds_itself(&mut self, seen: &BootRecord) -> bool {
        let now = self.now();
        if !self.is_lost || (now.start > 0 && continues(&self.own, seen)) {
            return continues(&self.own, seen);
        }
        let start = now.start.max(seen.start + 1);
        self.own = vec![BootRecord { start, id: now.id, written: now.written.max(seen.written) }, *seen];
        true
    }

    fn note(&mut self, node: NodeId, boot: BootRecord) {
        let rank = |boot: &BootRecord| (boot.written, boot.start, boot.id);
        let known = &mut self.peers.entry(node.as_u64()).or_default().boot;
        if known.as_ref().is_none_or(|known| rank(known) < rank(&boot)) {
            *known = Some(boot);
        }
    }

    fn note_addresses(&mut self, node: NodeId, addresses: Addresses) {
        let peer = self.peers.entry(node.as_u64()).or_default();
        if peer.addresses.as_ref() != Some(&addresses) {
            peer.has_moved |= peer.addresses.is_some();
            peer.addresses = Some(addresses);
        }
    }

    /// The bytes that are stored in the log.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![VERSION];
        // Strings and lists of bounded length: this cannot fail, and an empty record would only forget.
        bytes.extend(bincode::encode_to_vec(self, CONFIG).unwrap_or_default());
        bytes
    }

    /// Decodes a record.
    ///
    /// # Errors
    /// [`RecordError`].
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        match bytes.split_first() {
            _ if crate::migrate::is_bare_boot_record(bytes) => Ok(Self::default()),
            Some((&VERSION, body)) => {
                let decoded = bincode::decode_from_slice(body, CONFIG).map_err(|_| RecordError::Damaged)?;
                Some(decoded)
                    .filter(|(_, read)| *read == body.len())
                    .map(|(record, _)| record)
                    .ok_or(RecordError::Damaged)
            }
            Some((version, _)) => Err(RecordError::Version(*version)),
            None => Err(RecordError::Damaged),
        }
    }
}

/// Whether a directory with these boot records, the current one first, has everything that its node had when it was `seen`.
fn continues(own: &[BootRecord], seen: &BootRecord) -> bool {
    let (Some(now), Some(oldest)) = (own.first(), own.last()) else { return true };
    // The process that was seen is the one that reports: a later report has merely overtaken this one.
    if now.start == 0 || (now.start, now.id) == (seen.start, seen.id) {
        return true;
    }
    // An older directory has not written more than the newest: peers would have had to accept it for that.
    let has_written_more = now.written > seen.written + COPY_GROWTH_MAX;
    has_written_more
        || match own.iter().find(|boot| boot.start == seen.start) {
            Some(same) => same.id == seen.id && same.written >= seen.written,
            None => seen.start < oldest.start && seen.written <= now.written,
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = node(1);
    const PEERS: [NodeId; 2] = [node(2), node(3)];
    const ALL: [NodeId; 3] = [NODE, PEERS[0], PEERS[1]];

    const fn node(n: u64) -> NodeId {
        NodeId::from_u64(n << 16)
    }

    /// A node that writes, restarts and is set back, and two peers that are up or down.
    #[derive(Clone)]
    struct World {
        /// The node's directory, and how much it has of what the node acknowledged.
        directory: (Record, u32),
        /// A copy of the directory.
        copy: Option<(Record, u32)>,
        /// How much the node has ever acknowledged.
        acknowledged: u32,
        peers: [Record; 2],
        /// How much the node had acknowledged at the last report that reached each peer, directly or not.
        reported: [u32; 2],
        up: [bool; 2],
        ids: u64,
        is_set_back: bool,
    }

    #[derive(Clone, Copy, Debug)]
    enum Step {
        Write,
        Exchange,
        Restart,
        Copy,
        SetBack,
        Toggle(usize),
        LoseMemory(usize),
    }

    const STEPS: [Step; 9] = [
        Step::Write,
        Step::Exchange,
        Step::Restart,
        Step::Copy,
        Step::SetBack,
        Step::Toggle(0),
        Step::Toggle(1),
        Step::LoseMemory(0),
        Step::LoseMemory(1),
    ];

    fn report_of(record: &Record) -> BootReport {
        record.report(record, &Addresses::default())
    }

    impl World {
        fn new() -> Self {
            let mut world = Self {
                directory: Default::default(),
                copy: None,
                acknowledged: 0,
                peers: Default::default(),
                reported: [0; 2],
                up: [true; 2],
                ids: 0,
                is_set_back: false,
            };
            for peer in &mut world.peers {
                peer.begin(77, false);
            }
            world.restart();
            world
        }

        fn restart(&mut self) {
            self.ids += 1;
            self.directory.0.begin(self.ids, false);
        }

        /// The node and the peers that are up exchange reports, as they do all the time. Returns whether all of them
        /// accept the node.
        fn exchange(&mut self) -> bool {
            let mut is_accepted = true;
            for _ in 0..2 {
                for (i, id) in PEERS.iter().enumerate().filter(|(i, _)| self.up[*i]) {
                    let reported = self.peers[i].merge(*id, NODE, &report_of(&self.directory.0), &ALL);
                    let replied = self.directory.0.merge(NODE, *id, &report_of(&self.peers[i]), &ALL);
                    assert_eq!(
                        reported.peer_lacks.is_some(),
                        replied.own_lacks.is_some(),
                        "both sides see it"
                    );
                    is_accepted &= reported.peer_lacks.is_none();
                }
                if self.up == [true; 2] {
                    let report = self.peers.each_ref().map(report_of);
                    self.peers[0].merge(PEERS[0], PEERS[1], &report[1], &ALL);
                    self.peers[1].merge(PEERS[1], PEERS[0], &report[0], &ALL);
                }
            }
            is_accepted
        }

        fn take(&mut self, step: Step, way: &[Step]) {
            match step {
                Step::Write => {
                    self.acknowledged += 1;
                    self.directory.1 += 1;
                    self.directory.0.grew();
                }
                Step::Exchange => {
                    let known = (0..2).filter(|i| self.up[*i]).map(|i| self.reported[i]).max().unwrap_or(0);
                    let is_accepted = self.exchange();
                    let lacks = self.directory.1 < known;
                    assert!(is_accepted || self.is_set_back, "an honest node is refused: {way:?}");
                    assert!(
                        !is_accepted || !lacks,
                        "a node that lacks what a peer knows is accepted: {way:?}"
                    );
                    for i in (0..2).filter(|i| self.up[*i]) {
                        self.reported[i] = known.max(self.directory.1);
                    }
                }
                Step::Restart => self.restart(),
                Step::Copy => self.copy = Some(self.directory.clone()),
                Step::SetBack => {
                    if let Some(copy) = self.copy.clone() {
                        self.directory = copy;
                        self.is_set_back = true;
                        self.restart();
                    }
                }
                Step::Toggle(i) => self.up[i] = !self.up[i],
                // It lost power before it had synced what was reported to it.
                Step::LoseMemory(i) => {
                    self.peers[i].peers.clear();
                    self.reported[i] = 0;
                }
            }
        }

        /// Explores every sequence of `left` more steps. A node that continues from an older directory ends a sequence.
        fn explore(&self, left: usize, way: &mut Vec<Step>, ways: &mut usize) {
            if left == 0 {
                *ways += 1;
                return;
            }
            for step in STEPS {
                let mut next = self.clone();
                way.push(step);
                next.take(step, way);
                let has_written_more = next.is_set_back && matches!(step, Step::Write);
                if !has_written_more {
                    next.explore(left - 1, way, ways);
                }
                way.pop();
            }
        }
    }

    #[test]
    fn former_nodes_are_kept_as_far_as_a_report_has_room() {
        let (mut record, me) = (Record::default(), NodeId::from_u64(0));
        for number in 1..2 * NODES {
            let node = NodeId::from_u64((number as u64) << 16);
            record.make_room(me, &[me, node]);
            record.note(node, BootRecord::default());
            assert_eq!(record.peers.len(), number.min(NODES - 2));
        }
    }

    #[test]
    fn a_directory_that_was_set_back_is_refused_and_an_honest_one_never() {
        let mut ways = 0;
        World::new().explore(6, &mut Vec::new(), &mut ways);
        assert!(ways > 100_000, "{ways}");
    }

    #[test]
    fn a_report_that_a_later_one_overtook_makes_no_directory_old() {
        let mut world = World::new();
        let early = report_of(&world.directory.0);
        world.take(Step::Write, &[]);
        let late = report_of(&world.directory.0);
        for report in [&late, &early, &late] {
            assert_eq!(world.peers[0].merge(PEERS[0], NODE, report, &ALL).peer_lacks, None);
        }
        assert_eq!(
            world.peers[0].boot_record_of(NODE).map(|boot| boot.written),
            Some(1),
            "the later one counts"
        );
        // That does not excuse an earlier process.
        let copy = world.directory.0.clone();
        world.take(Step::Write, &[]);
        world.peers[0].merge(PEERS[0], NODE, &report_of(&world.directory.0), &ALL);
        let mut set_back = copy;
        set_back.begin(900, false);
        assert!(world.peers[0].merge(PEERS[0], NODE, &report_of(&set_back), &ALL).peer_lacks.is_some());
    }

    #[test]
    fn restarts_do_not_make_an_old_directory_pass() {
        let mut world = World::new();
        world.exchange();
        world.take(Step::Copy, &[]);
        world.restart();
        assert!(world.exchange());
        // As far as the peers know, nothing was written since the copy was made, but there was a start that it lacks.
        for _ in 0..20 {
            world.take(Step::SetBack, &[]);
            world.restart();
            world.restart();
            assert!(!world.exchange());
        }
        assert!(world.directory.0.lacks(NODE).is_some(), "it knows by itself from now on");
    }

    #[test]
    fn two_processes_with_copies_of_one_directory_are_told_apart() {
        let mut world = World::new();
        world.exchange();
        let mut twin = world.directory.0.clone();
        world.restart();
        twin.begin(1_000, false);
        assert!(world.exchange());
        assert!(world.peers[0].merge(PEERS[0], NODE, &report_of(&twin), &ALL).peer_lacks.is_some());
    }

    /// A peer that was down takes a copy for the node, which keeps running with the other peer.
    #[test]
    fn a_copy_that_a_peer_took_for_the_node_gives_way_to_the_node() {
        let mut world = World::new();
        world.exchange();
        let mut copy = world.directory.0.clone();
        copy.begin(1_000, false);
        world.up = [true, false];
        for _ in 0..=COPY_GROWTH_MAX {
            world.take(Step::Write, &[]);
        }
        world.exchange();
        assert_eq!(world.peers[1].merge(PEERS[1], NODE, &report_of(&copy), &ALL).peer_lacks, None);
        world.up = [true; 2];
        assert!(world.exchange());
        assert_eq!(world.directory.0.lacks(NODE), None);
        assert!(world.peers[1].merge(PEERS[1], NODE, &report_of(&copy), &ALL).peer_lacks.is_some());
        assert!(copy.merge(NODE, PEERS[1], &report_of(&world.peers[1]), &ALL).own_lacks.is_some());
    }

    /// Each was taken for the node by one peer, at the same moment, and neither has written anything.
    #[test]
    fn of_two_copies_that_were_started_at_once_one_may_start_again() {
        let mut world = World::new();
        world.exchange();
        let mut copies = [world.directory.0.clone(), world.directory.0.clone()];
        for (i, id) in [(0, 2_000), (1, 1_000)] {
            copies[i].begin(id, false);
            assert_eq!(world.peers[i].merge(PEERS[i], NODE, &report_of(&copies[i]), &ALL).peer_lacks, None);
        }
        for (i, copy) in copies.iter_mut().enumerate() {
            let other = 1 - i;
            assert!(
                world.peers[other].merge(PEERS[other], NODE, &report_of(copy), &ALL).peer_lacks.is_some()
            );
            assert!(
                copy.merge(NODE, PEERS[other], &report_of(&world.peers[other]), &ALL).own_lacks.is_some()
            );
            assert!(copy.lacks(NODE).is_some(), "both are refused");
        }
        let report = world.peers.each_ref().map(report_of);
        world.peers[0].merge(PEERS[0], PEERS[1], &report[1], &ALL);
        world.peers[1].merge(PEERS[1], PEERS[0], &report[0], &ALL);
        for copy in &mut copies {
            copy.merge(NODE, PEERS[1], &report_of(&world.peers[1]), &ALL);
        }
        assert_eq!(copies.each_ref().map(|copy| copy.lacks(NODE).is_some()), [false, true]);
        let [chosen, other] = &mut copies;
        chosen.begin(3_000, false);
        other.begin(4_000, false);
        for (peer, id) in world.peers.iter_mut().zip(PEERS) {
            assert!(peer.merge(id, NODE, &report_of(other), &ALL).peer_lacks.is_some());
            assert_eq!(peer.merge(id, NODE, &report_of(chosen), &ALL).peer_lacks, None);
            assert_eq!(chosen.merge(NODE, id, &report_of(peer), &ALL).own_lacks, None);
        }
    }

    #[test]
    fn a_node_whose_record_was_damaged_learns_it_from_its_peers() {
        let mut world = World::new();
        for _ in 0..3 {
            world.take(Step::Write, &[]);
            world.restart();
        }
        assert!(world.exchange());
        let before = world.directory.0.now();
        world.directory.0 = Record::default();
        world.directory.0.begin(500, true);
        assert!(world.exchange() && world.exchange());
        let now = world.directory.0.now();
        assert_eq!((now.start, now.id, now.written), (before.start + 1, 500, before.written));
        assert_eq!(world.peers[1].boot_record_of(NODE), Some(now));
        world.restart();
        assert!(world.exchange());
    }

    #[test]
    fn a_node_whose_record_was_damaged_may_be_started_again_before_it_meets_a_peer() {
        let mut world = World::new();
        world.take(Step::Write, &[]);
        assert!(world.exchange());
        let before = world.directory.0.now();
        world.directory.0 = Record::default();
        world.directory.0.begin(500, true);
        world.restart();
        world.restart();
        assert!(world.exchange() && world.exchange(), "it is as new as before");
        let now = world.directory.0.now();
        assert_eq!((now.start, now.written), (before.start + 1, before.written));
        // From then on it is checked again.
        world.take(Step::Copy, &[]);
        world.restart();
        assert!(world.exchange());
        world.take(Step::SetBack, &[]);
        assert!(!world.exchange());
    }

    #[test]
    fn only_a_node_that_reports_a_new_address_has_moved() {
        let mut peer = Record::default();
        let mut from = Record::default();
        from.begin(1, false);
        let mut say = |at: &str| {
            let addresses = Addresses { peer: at.to_owned(), client: format!("{at}0") };
            peer.merge(PEERS[0], NODE, &from.report(&from, &addresses), &ALL);
            peer.moved(NODE).cloned().map(|moved| (moved.peer, moved.client))
        };
        assert_eq!((say("a:1"), say("a:1")), (None, None));
        assert_eq!(say("b:1"), Some(("b:1".to_owned(), "b:10".to_owned())));
        assert_eq!(say("a:1"), Some(("a:1".to_owned(), "a:10".to_owned())));
    }

    #[test]
    fn the_bytes_of_a_record_are_frozen() {
        let mut record = Record::default();
        record.begin(9, false);
        record.grew();
        let mut other = Record::default();
        other.begin(8, false);
        let at = Addresses { peer: "h:1".to_owned(), client: "h:2".to_owned() };
        record.merge(NODE, PEERS[0], &other.report(&other, &at), &ALL);
        let hex: String = record.encode().iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, "01010109010001fc00000200010108000103683a3103683a3200");
        assert_eq!(Record::decode(&record.encode()), Ok(record));
        assert_eq!(Record::decode(b"born"), Ok(Record::default()));
        assert_eq!(Record::decode(&[2, 0]), Err(RecordError::Version(2)));
        assert_eq!(Record::decode(&[VERSION, 0, 0, 0, 0]), Err(RecordError::Damaged));
    }
}
