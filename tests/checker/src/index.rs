//! A history sorted by address, once for all tiers.

use crate::history::{
    Basis, Call, ErrorCode, History, Name, Operation, Policy, Reply, Request, View, Witness,
};
use crate::splits::{Births, Lineage};
use std::collections::{HashMap, HashSet};

/// One thing that happened to an address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Touch<'h> {
    pub(crate) operation: &'h Operation,
    /// Set when it came as a row of a listing, or as the lack of one.
    pub(crate) row: Option<&'h View>,
}

/// The operations of a history by their address.
#[derive(Debug)]
pub(crate) struct Index<'h> {
    pub(crate) history: &'h History,
    pub(crate) groups: Vec<Group<'h>>,
    /// The addresses of imports that do not name their request.
    pub(crate) unchecked: HashSet<&'h Name>,
    /// The addresses for which a flow was asked.
    pub(crate) flows: HashSet<&'h Name>,
    pub(crate) lineage: Lineage,
    pub(crate) births: Births<'h>,
    defaults: &'h Policy,
}

/// What happened to one address.
#[derive(Debug)]
pub(crate) struct Group<'h> {
    pub(crate) address: &'h Name,
    /// By invocation.
    pub(crate) touches: Vec<Touch<'h>>,
    /// Rows and absences of merged listings that are not known to be from the shard of their witness. Not in `touches`.
    pub(crate) sightings: Vec<Touch<'h>>,
    /// By the first witness of an operation on it.
    pub(crate) shard: Option<u32>,
}

impl<'h> Group<'h> {
    /// The operations that name the address, by invocation.
    pub(crate) fn calls(&self) -> impl Iterator<Item = &'h Operation> {
        self.touches.iter().filter(|touch| touch.row.is_none()).map(|touch| touch.operation)
    }

    /// The calls whose answers say who owned the address.
    pub(crate) fn answers(&self) -> impl Iterator<Item = (&'h Operation, Witness)> {
        self.calls().filter(|it| it.is_success()).filter_map(|it| Some((it, it.witness?)))
    }

    /// The last owner that answered.
    pub(crate) fn last_shard(&self) -> Option<u32> {
        self.answers().map(|(_, witness)| witness.shard).max()
    }

    /// Whether more than one shard answered.
    pub(crate) fn has_moved(&self) -> bool {
        self.answers().map(|(_, witness)| witness.shard).min() != self.last_shard()
    }

    fn set_sightings_apart(&mut self, births: &Births<'_>) {
        let owners = births.owners(self);
        let is_unplaced = |touch: &mut Touch<'h>| {
            touch.row.is_some() && touch.operation.witness.is_some_and(|witness| !owners.include(&witness))
        };
        self.sightings = self.touches.extract_if(.., is_unplaced).collect();
    }
}

/// The witness of an operation. Where shards split, `not_leader` has none that counts: it may come from a child that is
/// not open, and has no clock.
pub(crate) fn witness(lineage: Lineage, operation: &Operation) -> Option<Witness> {
    let is_moved = matches!(operation.reply, Reply::Error { code: ErrorCode::NotLeader, .. });
    operation.witness.filter(|_| !(is_moved && lineage.has_splits()))
}

static ABSENT: View = View::ABSENT;

impl<'h> Index<'h> {
    pub(crate) fn new(history: &'h History, defaults: &'h Policy) -> Self {
        let mut by_address: HashMap<&str, usize> = HashMap::new();
        let mut groups: Vec<Group<'h>> = Vec::new();
        let mut add = |address: &'h Name, touch: Touch<'h>| {
            let at = *by_address.entry(address.as_str()).or_insert_with(|| {
                groups.push(Group { address, touches: Vec::new(), sightings: Vec::new(), shard: None });
                groups.len() - 1
            });
            let group = &mut groups[at];
            group.shard = group.shard.or(touch.operation.witness.map(|witness| witness.shard));
            group.touches.push(touch);
        };
        for operation in &history.operations {
            if let Some(address) = operation.call.address() {
                add(address, Touch { operation, row: None });
            }
            if let Reply::Page { rows, .. } = &operation.reply {
                for row in rows {
                    add(&row.address, Touch { operation, row: Some(&row.view) });
                }
            }
        }
        let lineage = Lineage::new(&history.header);
        add_missing_rows(history, lineage, &mut groups);

        let births = Births::new(history, &groups);
        for group in &mut groups {
            group.touches.sort_by_key(|touch| (touch.operation.invoke_us, touch.operation.id));
            if lineage.has_splits() {
                group.set_sightings_apart(&births);
            }
        }

        let unchecked = history.operations.iter().filter_map(|operation| match &operation.call {
            Call::Import(import) if !matches!(import.request, Request::Known(_)) => Some(&import.address),
            _ => None,
        });
        let flows = history.operations.iter().filter_map(|operation| match &operation.call {
            Call::Claim(claim) if claim.flow.is_some() => Some(&claim.address),
            _ => None,
        });
        Self {
            history,
            groups,
            unchecked: unchecked.collect(),
            flows: flows.collect(),
            lineage,
            births,
            defaults,
        }
    }

    /// Where an answer stands in the logs of its address: a child's follows its parent's, and reads stand behind what
    /// was applied up to their index.
    pub(crate) fn place(&self, operation: &Operation) -> (u32, u64, u32, u64, u64) {
        operation.witness.map_or((0, 0, 0, 0, 0), |witness| {
            let log = if self.lineage.has_splits() { witness.shard } else { 0 };
            let position = if witness.basis == Basis::Applied { witness.position } else { u32::MAX };
            (log, witness.index, position, witness.log_time_ms, operation.id)
        })
    }

    /// The policy of an address.
    pub(crate) fn policy(&self, address: &Name) -> &'h Policy {
        let mut parts = address.as_str().split('|');
        let (tenant, operation) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let fits = |pattern: &Name, text: &str| pattern.as_str() == "*" || pattern.as_str() == text;
        let rows = &self.history.header.policies;
        rows.iter()
            .find(|row| fits(&row.tenant, tenant) && fits(&row.operation, operation))
            .map_or(self.defaults, |row| &row.policy)
    }
}

/// A listing that began at the beginning, came to the end and left out no state says of every address
/// of its range that it does not name: there is nothing.
fn add_missing_rows<'h>(history: &'h History, lineage: Lineage, groups: &mut [Group<'h>]) {
    let mut ranges: HashMap<(u32, &str), Vec<usize>> = HashMap::new();
    for (number, group) in groups.iter().enumerate() {
        if let Some(shard) = group.shard {
            let tenant = group.address.as_str().split('|').next().unwrap_or_default();
            ranges.entry((lineage.root(shard), tenant)).or_default().push(number);
        }
    }
    for operation in &history.operations {
        let (Call::List(list), Reply::Page { rows, next: None }) = (&operation.call, &operation.reply) else {
            continue;
        };
        if list.after.is_some() || list.state.is_some() {
            continue;
        }
        let named: HashSet<&Name> = rows.iter().map(|row| &row.address).collect();
        for number in ranges.get(&(list.shard, list.tenant.as_str())).into_iter().flatten() {
            let group = &mut groups[*number];
            let is_of = |wanted: &Name| group.address.as_str().split('|').nth(1) == Some(wanted.as_str());
            if list.operation.as_ref().is_none_or(is_of) && !named.contains(group.address) {
                group.touches.push(Touch { operation, row: Some(&ABSENT) });
            }
        }
    }
}
