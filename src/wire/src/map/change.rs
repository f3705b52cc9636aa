//! Changes of the map.
//!
//! Contract: a change is checked against the map that it is applied to, and applies completely or not at all. Applying
//! it again has no effect, so a caller that does not know whether it succeeded may try again.

use super::{
    Map, MapError, MapNode, Member, PackedPolicies, Row, Seed, SettingsUpdate, Site, Standing, rule,
};
use crate::ids::{NodeId, ReplicaId};
use bincode::de::{Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};
use std::collections::BTreeSet;

/// One change of the map.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A node is gone for good, however few are left.
    Lost {
        /// The node.
        id: NodeId,
    },
    /// A shard that has lost its quorum begins again as one replica.
    Recover {
        /// The shard.
        shard: u32,
        /// The new replica, which gets the row's next incarnation.
        seed: Seed,
    },
    /// The replicas from before a recovery are destroyed.
    DropOld {
        /// The shard.
        shard: u32,
        /// The seed that is known to have replaced them.
        seed: ReplicaId,
    },
    /// A node joins, or reports that it has moved.
    Join {
        /// Its id.
        id: NodeId,
        /// Its name.
        name: String,
        /// Where it is.
        site: Site,
    },
    /// A node keeps replicas, or no longer.
    Stand {
        /// The node.
        id: NodeId,
        /// Whether it does.
        standing: Standing,
    },
    /// A node leaves the map; no row may name it any more.
    Leave {
        /// The node.
        id: NodeId,
    },
    /// A replica replaces another one.
    Move {
        /// The shard.
        shard: u32,
        /// The replica that leaves; where absent, the shard gets one more.
        from: Option<ReplicaId>,
        /// The node that gets one; where absent, the shard has one fewer.
        to: Option<NodeId>,
    },
    /// The group reached its row while `changed` was the row's version: the replicas that left it can be destroyed.
    Moved {
        /// The shard.
        shard: u32,
        /// The version that last changed the row.
        changed: u64,
    },
    /// New policies replace all earlier ones.
    Policies {
        /// The version that the policies must have now: see [`Map::policies_version`].
        replaces: u64,
        /// The new policies.
        table: PackedPolicies,
    },
    /// Settings get new values.
    Set(SettingsUpdate),
    /// A damaged replica is replaced by a new one on its node.
    Repair {
        /// The shard.
        shard: u32,
        /// The damaged replica.
        replica: ReplicaId,
        /// The time, ms since 1970.
        at_ms: u64,
    },
    /// A replica that was leaving stays after all. Its log is complete as long as the row names it.
    Keep {
        /// The shard.
        shard: u32,
        /// The replica that stays.
        replica: ReplicaId,
        /// The replica that leaves instead.
        instead_of: ReplicaId,
    },
    /// Another replica is the preferred leader.
    Prefer {
        /// The shard.
        shard: u32,
        /// Its node.
        leader: NodeId,
    },
}

impl Change {
    /// Whether an operator may request it. Some changes are reports of what the cluster has done: made too early, they would
    /// destroy a replica that still counts.
    #[must_use]
    pub fn is_order(&self) -> bool {
        match self {
            Self::Stand { .. } | Self::Prefer { .. } => true,
            Self::Set(_) | Self::Policies { .. } => true,
            Self::Repair { .. } | Self::Keep { .. } => false,
            Self::Lost { .. } | Self::Recover { .. } | Self::DropOld { .. } => true,
            // On one node the old replica is stopped first, which only the cluster knows to be safe.
            Self::Move { from: Some(from), to: Some(to), .. } => from.node() != *to,
            Self::Move { .. } | Self::Join { .. } | Self::Leave { .. } | Self::Moved { .. } => false,
        }
    }
}

impl Encode for Change {
    /// A tag, which is frozen, and the fields in their order.
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        match self {
            Self::Join { id, name, site } => (1u8, id, name, site).encode(encoder),
            Self::Stand { id, standing } => (2u8, id, standing).encode(encoder),
            Self::Leave { id } => (3u8, id).encode(encoder),
            Self::Move { shard, from, to } => (4u8, shard, from, to).encode(encoder),
            Self::Moved { shard, changed } => (5u8, shard, changed).encode(encoder),
            Self::Prefer { shard, leader } => (6u8, shard, leader).encode(encoder),
            Self::Set(update) => (7u8, update).encode(encoder),
            Self::Repair { shard, replica, at_ms } => (8u8, shard, replica, at_ms).encode(encoder),
            Self::Keep { shard, replica, instead_of } => (9u8, shard, replica, instead_of).encode(encoder),
            Self::Policies { replaces, table } => (10u8, replaces, table).encode(encoder),
            Self::Lost { id } => (20u8, id).encode(encoder),
            Self::Recover { shard, seed } => (21u8, shard, seed).encode(encoder),
            Self::DropOld { shard, seed } => (22u8, shard, seed).encode(encoder),
        }
    }
}

impl<Context> Decode<Context> for Change {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Ok(match u8::decode(decoder)? {
            1 => {
                let (id, name, site) = Decode::decode(decoder)?;
                Self::Join { id, name, site }
            }
            2 => {
                let (id, standing) = Decode::decode(decoder)?;
                Self::Stand { id, standing }
            }
            3 => Self::Leave { id: Decode::decode(decoder)? },
            4 => {
                let (shard, from, to) = Decode::decode(decoder)?;
                Self::Move { shard, from, to }
            }
            5 => {
                let (shard, changed) = Decode::decode(decoder)?;
                Self::Moved { shard, changed }
            }
            6 => {
                let (shard, leader) = Decode::decode(decoder)?;
                Self::Prefer { shard, leader }
            }
            7 => Self::Set(Decode::decode(decoder)?),
            8 => {
                let (shard, replica, at_ms) = Decode::decode(decoder)?;
                Self::Repair { shard, replica, at_ms }
            }
            9 => {
                let (shard, replica, instead_of) = Decode::decode(decoder)?;
                Self::Keep { shard, replica, instead_of }
            }
            10 => {
                let (replaces, table) = Decode::decode(decoder)?;
                Self::Policies { replaces, table }
            }
            20 => Self::Lost { id: Decode::decode(decoder)? },
            21 => Self::Recover { shard: Decode::decode(decoder)?, seed: Decode::decode(decoder)? },
            22 => Self::DropOld { shard: Decode::decode(decoder)?, seed: Decode::decode(decoder)? },
            _ => return Err(DecodeError::Other("unknown change of the map")),
        })
    }
}

bincode::impl_borrow_decode!(Change);

impl std::fmt::Display for Change {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Join { id, name, site } => write!(f, "node {name} ({id}) joins at {}", site.peer_addr),
            Self::Stand { id, standing } => write!(f, "node {id} {}", standing.name()),
            Self::Lost { id } => write!(f, "node {id} is lost"),
            Self::Recover { shard, seed: Seed { from: Some(from), .. } } => {
                write!(f, "shard {shard} is recovered from {from}")
            }
            Self::Recover { shard, .. } => write!(f, "shard {shard} begins again without records"),
            Self::DropOld { shard, .. } => {
                write!(f, "shard {} drops its old replicas", hapax_core::shard_name(*shard))
            }
            Self::Leave { id } => write!(f, "node {id} has left"),
            Self::Move { shard, from: Some(from), to: Some(to) } => {
                write!(f, "shard {shard} moves from {from} to node {to}")
            }
            Self::Move { shard, from: None, to: Some(to) } => {
                write!(f, "shard {shard} gets a replica on node {to}")
            }
            Self::Move { shard, from: Some(from), to: None } => {
                write!(f, "shard {shard} loses replica {from}")
            }
            Self::Move { shard, from: None, to: None } => write!(f, "shard {shard} stays"),
            Self::Policies { replaces, .. } => write!(f, "new policies replace version {replaces}"),
            Self::Set(update) => write!(f, "settings: {update}"),
            Self::Repair { shard, replica, .. } => {
                write!(f, "shard {shard} replaces replica {replica} in place")
            }
            Self::Keep { shard, replica, instead_of } => {
                write!(f, "shard {shard} keeps replica {replica} instead of {instead_of}")
            }
            Self::Moved { shard, .. } => write!(f, "shard {shard} has moved"),
            Self::Prefer { shard, leader } => write!(f, "shard {shard} prefers node {leader} as its leader"),
        }
    }
}

impl Map {
    /// The map after these changes; none if they change nothing.
    ///
    /// # Errors
    /// [`MapError::Rule`] says why a change cannot be made.
    pub fn with(&self, changes: &[Change]) -> Result<Option<Self>, MapError> {
        let mut next = self.clone();
        next.version += 1;
        changes.iter().try_for_each(|change| next.make(change))?;
        for (row, before) in next.rows.iter_mut().zip(&self.rows) {
            // Only members decide what the group must do.
            if row.members != before.members {
                row.changed = next.version;
            }
        }
        if next == (Self { version: next.version, ..self.clone() }) {
            return Ok(None);
        }
        next.level = next.level.max(super::LEVEL_CHANGED);
        next.check()?;
        next.to_bytes()?;
        Ok(Some(next))
    }

    fn make(&mut self, change: &Change) -> Result<(), MapError> {
        match change {
            Change::Join { id, name, site } => self.join(*id, name, site),
            Change::Stand { id, standing } => self.stand(*id, *standing)?,
            Change::Lost { id } => self.lose(*id),
            Change::Recover { shard, seed } => self.row_mut(*shard)?.recover(*seed)?,
            Change::DropOld { shard, seed } => self.row_mut(*shard)?.drop_old(*seed)?,
            Change::Leave { id } => self.leave(*id)?,
            Change::Move { shard, from, to } => self.exchange(*shard, *from, *to)?,
            Change::Policies { replaces, table } => self.set_policies(*replaces, table)?,
            Change::Set(update) => self.settings.update(update)?,
            Change::Repair { shard, replica, at_ms } => {
                self.exchange(*shard, Some(*replica), Some(replica.node()))?;
                self.row_mut(*shard)?.repaired_ms = Some(*at_ms);
            }
            Change::Keep { shard, replica, instead_of } => {
                self.row_mut(*shard)?.keep(*replica, *instead_of)?
            }
            Change::Moved { shard, changed } => {
                let row = self.row_mut(*shard)?;
                // A report of an earlier row says nothing about this one.
                if row.changed == *changed {
                    row.members.retain(|member| member.stays);
                    row.arrived = row.next;
                }
            }
            Change::Prefer { shard, leader } => {
                let row = self.row_mut(*shard)?;
                let at = row.members.iter().position(|it| it.stays && it.replica.node() == *leader);
                let at = at.ok_or_else(|| rule(format!("node {leader} has no replica of shard {shard}")))?;
                if let Some(before) = row.members.get_mut(..=at) {
                    before.rotate_right(1);
                }
            }
        }
        Ok(())
    }

    fn join(&mut self, id: NodeId, name: &str, site: &Site) {
        let site = Some(site.clone());
        match self.nodes.binary_search_by_key(&id, |node| node.id) {
            Ok(at) => {
                if let Some(node) = self.nodes.get_mut(at) {
                    node.site = site;
                }
            }
            Err(at) => {
                self.nodes.insert(at, MapNode { id, name: name.to_owned(), site, standing: Standing::Serves })
            }
        }
    }

    fn stand(&mut self, id: NodeId, standing: Standing) -> Result<(), MapError> {
        self.node_mut(id)?.standing = standing;
        // Of several nodes with one name, all but one have lost their disks.
        let serving = self.nodes.iter().filter(|node| node.standing == Standing::Serves);
        let left = serving.map(|node| &node.name).collect::<BTreeSet<_>>().len();
        let needed = self.rows.iter().map(|row| row.staying().len()).max().unwrap_or(0);
        if standing != Standing::Serves && left < needed {
            return Err(rule(format!(
                "{left} nodes would be left for shards with {needed} replicas: add a node first"
            )));
        }
        Ok(())
    }

    fn leave(&mut self, id: NodeId) -> Result<(), MapError> {
        let count = self.replicas_on(id).count();
        if count > 0 {
            return Err(rule(format!("node {id} still has {count} replicas: drain it first")));
        }
        self.nodes.retain(|node| node.id != id);
        Ok(())
    }

    fn exchange(&mut self, shard: u32, from: Option<ReplicaId>, to: Option<NodeId>) -> Result<(), MapError> {
        if let Some(to) = to {
            let node = self.node_mut(to)?;
            if node.standing != Standing::Serves {
                return Err(rule(format!(
                    "{} is drained or being removed: see `hapax node drain --undo`",
                    node.name
                )));
            }
        }
        let row = self.row_mut(shard)?;
        if row.is_done(from, to) {
            return Ok(());
        }
        // A replica that is on its way can be replaced: its node may be gone. Those that leave stay in the row until the group
        // is as it says, whatever comes in between.
        if row.has_leaving() && (from.is_none() || to.is_none()) {
            return Err(rule(format!("shard {shard} is being moved: try again when that is done")));
        }
        let mut at = row.members.len();
        if let Some(from) = from {
            at = row
                .members
                .iter()
                .position(|member| member.replica == from && member.stays)
                .ok_or_else(|| rule(format!("shard {shard} has no replica {from}")))?;
        }
        if let Some(to) = to {
            // It stops the old one: the others must be a quorum without it.
            if from.is_some_and(|from| from.node() == to) && row.staying().len() < 3 {
                return Err(rule(format!(
                    "shard {shard} has too few other replicas to replace this one in place"
                )));
            }
            let has_one = |member: &Member| member.replica.node() == to && Some(member.replica) != from;
            if row.members.iter().any(has_one) {
                return Err(rule(format!("node {to} has a replica of shard {shard} already")));
            }
            let replica = to.replica(row.next);
            row.next = row
                .next
                .checked_add(1)
                .ok_or_else(|| rule(format!("shard {shard} has no replica ids left")))?;
            // Where the old one was: the order of preferred leaders stays.
            row.members.insert(at, Member { replica, stays: true });
            at += 1;
        }
        if from.is_some()
            && let Some(member) = row.members.get_mut(at)
        {
            member.stays = false;
        }
        Ok(())
    }

    fn node_mut(&mut self, id: NodeId) -> Result<&mut MapNode, MapError> {
        let found = self.nodes.iter_mut().find(|node| node.id == id);
        found.ok_or_else(|| rule(format!("there is no node {id}")))
    }

    fn row_mut(&mut self, shard: u32) -> Result<&mut Row, MapError> {
        let found = self.rows.iter_mut().find(|row| row.shard == shard);
        found.ok_or_else(|| rule(format!("there is no shard {shard}")))
    }
}

impl Row {
    fn keep(&mut self, replica: ReplicaId, instead_of: ReplicaId) -> Result<(), MapError> {
        for (id, stays) in [(replica, true), (instead_of, false)] {
            let member = self.members.iter_mut().find(|member| member.replica == id);
            member.ok_or_else(|| rule(format!("shard {} has no replica {id}", self.shard)))?.stays = stays;
        }
        Ok(())
    }

    /// Whether this exchange was made already.
    fn is_done(&self, from: Option<ReplicaId>, to: Option<NodeId>) -> bool {
        let staying = self.staying();
        from.is_none_or(|from| !staying.contains(&from))
            && to.is_none_or(|to| staying.iter().any(|replica| replica.node() == to))
    }
}
