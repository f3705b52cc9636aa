//! The applied state of a shard, and how a log entry changes it.
//!
//! A shard's state is its records, its [`ShardState`], its [`ShardRoutes`] and its [`ShardSplit`]. Only apply changes them.
//! Replicas that applied the same entries have the same state, including the rolling digest, whatever each of them has reclaimed.

use crate::address::Address;
use crate::command::{Batch, Claim, Command, Verb};
use crate::digest::Hasher;
use crate::formats::FormatRules;
use crate::record::Record;
use crate::regions::apply::Lost;
use crate::regions::{self, RegionVerb, RouteTable, ShardRoutes};
use crate::reply::Reply;
use crate::split::{self, ShardSplit, SplitStep, SplitVerb};
use crate::time::LogTime;
use crate::token::Token;
use crate::transition::{At, Change, Transition, UnknownFormat, decide, known_format};
use crate::view::StateKind;
use bincode::{Decode, Encode};
use std::sync::Arc;

/// A shard's applied state, apart from its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ShardState {
    /// The shard.
    pub shard: u32,
    /// Its lineage, the top field of its tokens; incremented by a restore or an unsafe recovery.
    pub epoch: u8,
    /// The index of the last entry applied; 0 before the first.
    pub index: u64,
    /// The log time τ.
    pub time: LogTime,
    /// The rolling digest over all effects of apply.
    pub digest: u128,
}

impl ShardState {
    /// A shard without applied entries.
    #[must_use]
    pub fn new(shard: u32, epoch: u8) -> Self {
        Self { shard, epoch, index: 0, time: LogTime::ZERO, digest: 0 }
    }

    /// Skips an entry without a batch (a membership change, a new leader's blank entry).
    pub fn skip_to(&mut self, index: u64) {
        self.index = self.index.max(index);
    }
}

/// The records of a shard, as apply sees them.
pub trait Records {
    /// The error of a failed read or write.
    type Error;

    /// The record stored at an address.
    ///
    /// # Errors
    /// Any error of the store; it stops apply.
    fn get(&mut self, address: &Address) -> Result<Option<Arc<Record>>, Self::Error>;

    /// Stores a record, or removes it with `None`.
    ///
    /// # Errors
    /// Any error of the store; it stops apply.
    fn put(&mut self, address: &Address, record: Option<Arc<Record>>) -> Result<(), Self::Error>;
}

/// The error of an entry that could not be applied. The replica must stop: its state no longer matches its peers'.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError<E> {
    /// A command in a format that this version does not support.
    #[error(transparent)]
    UnknownFormat(#[from] UnknownFormat),
    /// The entry's index is not after the last one applied.
    #[error("entry {index} cannot be applied after entry {applied}")]
    OutOfOrder {
        /// The entry's index.
        index: u64,
        /// The last index applied.
        applied: u64,
    },
    /// The records could not be read or written.
    #[error("the records could not be read or written")]
    Records(E),
}

/// One applied command and its effect, for code that counts or waits.
#[derive(Debug)]
pub struct Step<'a> {
    /// Where it took effect.
    pub at: At,
    /// The command.
    pub command: &'a Command,
    /// The record as stored, without expiry applied.
    pub found: Option<&'a Record>,
    /// The answer.
    pub reply: &'a Reply,
    /// The effect.
    pub change: &'a Change,
}

/// Applies one entry: advances the log time, then applies the commands in order. Returns one reply for each command.
///
/// # Errors
/// [`ApplyError`]. The records may then contain part of the entry and must not be served; `state` is unchanged.
pub fn apply_batch<R: Records>(
    state: &mut ShardState,
    batch: &Batch,
    index: u64,
    records: &mut R,
) -> Result<Vec<Reply>, ApplyError<R::Error>> {
    apply_batch_with(state, batch, index, records, |_| ())
}

/// Like [`apply_batch`], but passes each step to `observe`.
///
/// # Errors
/// As for [`apply_batch`].
pub fn apply_batch_with<R: Records>(
    state: &mut ShardState,
    batch: &Batch,
    index: u64,
    records: &mut R,
    mut observe: impl FnMut(Step<'_>),
) -> Result<Vec<Reply>, ApplyError<R::Error>> {
    apply_entry(
        state,
        &mut ShardRoutes::default(),
        &mut ShardSplit::default(),
        batch,
        index,
        records,
        |step, _| observe(step),
    )
}

/// Like [`apply_batch_with`], in a shard that may have routes, and may split. `observe` also gets the table under which a
/// command was applied. It does not see the steps of a split.
///
/// # Errors
/// As for [`apply_batch`].
pub fn apply_entry<R: Records>(
    state: &mut ShardState,
    routes: &mut ShardRoutes,
    split: &mut ShardSplit,
    batch: &Batch,
    index: u64,
    records: &mut R,
    mut observe: impl FnMut(Step<'_>, Option<&RouteTable>),
) -> Result<Vec<Reply>, ApplyError<R::Error>> {
    if index <= state.index {
        return Err(ApplyError::OutOfOrder { index, applied: state.index });
    }
    batch.commands.iter().try_for_each(known_format)?;

    // P9: a child has no clock before it is open.
    let stamp = if split.is_open() { batch.time } else { state.time };
    let time = state.time.max(stamp);

    if let Some(verb) = SplitVerb::of(batch) {
        let at = At { shard: state.shard, epoch: state.epoch, index, position: 0, time };
        return Ok(vec![apply_split(state, routes, split, verb, at, records).map_err(ApplyError::Records)?]);
    }

    let mut effects = Effects::after(state.digest, index, time);
    let mut replies = Vec::with_capacity(batch.commands.len());
    for (position, command) in (0u32..).zip(&batch.commands) {
        let at = At { shard: state.shard, epoch: state.epoch, index, position, time };
        let is_owned = split.owns(&command.address);
        let found = records.get(&command.address).map_err(ApplyError::Records)?.filter(|_| is_owned);
        if is_owned && routes.declare(declared_by(command), at) {
            effects.0.add(&(3u8, position, &*routes));
        }
        let lost = Lost { below: routes.lost_below(state.epoch), declared: routes.lift.declared };
        let step = match (&command.verb, &routes.table) {
            // P1.
            _ if !is_owned => Transition::keep(Reply::Error(split::moved())),
            (Verb::Region(RegionVerb::SetRoutes(table)), _) => {
                let is_set = routes.set(table, at);
                effects.0.add(&(3u8, position, &*routes));
                Transition::keep(if is_set { Reply::Imported(StateKind::Absent) } else { Reply::Ignored })
            }
            (Verb::Region(RegionVerb::DeclareLoss(_)), _) => Transition::keep(Reply::Ignored),
            (_, Some(table)) => {
                regions::apply::apply(found.as_deref(), command, routes.lifted(at), table, lost)
            }
            (_, None) if needs_ancestry(command, found.as_deref(), lost, time) => {
                let table = RouteTable::default();
                regions::apply::apply(found.as_deref(), command, routes.lifted(at), &table, lost)
            }
            (_, None) => decide(found.as_deref(), command, routes.lifted(at), time),
        };

        if !matches!(step.change, Change::Keep) {
            debug_assert!(is_owned && split.is_open(), "P1: a shard changes only what it owns");
            split.note_change(&command.address, index);
        }
        effects.add(position, &command.address, &step.change);
        let (command_ref, change, reply) = (command, &step.change, &step.reply);
        observe(
            Step { at, command: command_ref, found: found.as_deref(), reply, change },
            routes.table.as_deref(),
        );
        match step.change {
            Change::Keep => (),
            Change::Put(record) => {
                records.put(&command.address, Some(record)).map_err(ApplyError::Records)?;
            }
            Change::Remove => records.put(&command.address, None).map_err(ApplyError::Records)?,
        }
        replies.push(step.reply);
    }
    debug_assert!(replies.len() == batch.commands.len(), "each command has one reply");
    *state = ShardState { index, time, digest: effects.finish(split), ..*state };
    Ok(replies)
}

/// The floor of the declared loss that a command knows of. A claim may come before the operator's order has reached its shard.
fn declared_by(command: &Command) -> Token {
    match &command.verb {
        Verb::Claim(Claim { gaps: Some(known), .. }) => known.floor,
        Verb::Region(RegionVerb::DeclareLoss(floor)) => *floor,
        _ => Token::NONE,
    }
}

/// Whether a shard without routes must apply a command as one with routes does: a claim may be suspect, and a release of a claim
/// from before a loss of records leaves a note in the record's ancestry.
fn needs_ancestry(command: &Command, found: Option<&Record>, lost: Lost, now: LogTime) -> bool {
    let is_after_loss = FormatRules::of(command.format).notes_partial_releases() && !lost.below.is_none();
    let has_ancestry = found.is_some_and(|record| record.routed.is_some());
    match &command.verb {
        Verb::Region(_) => true,
        Verb::Step(_) | Verb::ResolveFlow(_) | Verb::Claim(Claim { flow: Some(_), .. }) if is_after_loss => {
            true
        }
        Verb::Claim(_) | Verb::Import(_) if !lost.declared.is_none() => true,
        Verb::Claim(claim) if claim.gaps.is_some() || regions::gap::is_queued_before_memory(claim, now) => {
            true
        }
        _ if FormatRules::of(command.format).every_loss_is_a_gap() && has_ancestry => true,
        Verb::Resolve(_) | Verb::Release(_) | Verb::GiveUp(_) => is_after_loss,
        _ => is_after_loss && has_ancestry,
    }
}

/// Applies an entry that is a step of a split, whole or not at all.
fn apply_split<R: Records>(
    state: &mut ShardState,
    routes: &mut ShardRoutes,
    split: &mut ShardSplit,
    verb: &SplitVerb,
    at: At,
    records: &mut R,
) -> Result<Reply, R::Error> {
    let Some(after) = split::apply::accept(split, verb, at) else {
        let digest = Effects::after(state.digest, at.index, at.time).finish(split);
        *state = ShardState { index: at.index, time: at.time, digest, ..*state };
        return Ok(Reply::Ignored);
    };
    let time = at.time.max(verb.time().unwrap_or_default());
    let mut effects = Effects::after(state.digest, at.index, time);

    for (position, (address, record)) in (0u32..).zip(verb.rows()) {
        // Only for the store's counts: replicas differ in what they have reclaimed.
        records.get(address)?;
        records.put(address, record.cloned())?;
        effects.add(position, address, &record.cloned().map_or(Change::Remove, Change::Put));
    }

    // P8.
    if let SplitStep::Open(opening) = &verb.step {
        routes.lift.by = routes.lift.by.max(opening.lift.by);
        routes.declare(opening.lift.declared, at);
        routes.lift_to(opening.floor, at);

        // A recovered child may have had a later table than any `Open`, and waits for the coordinator's.
        if !routes.table.as_ref().is_some_and(|table| table.is_unknown) {
            routes.table.clone_from(&opening.routes);
        }
        effects.0.add(&(3u8, at.position, &*routes));
    }

    *split = after.into();
    *state = ShardState { index: at.index, time, digest: effects.finish(split), ..*state };
    Ok(Reply::Imported(StateKind::Absent))
}

/// Builds the next rolling digest from the last one, the entry's index and log time, and each effect with its position
/// and address.
struct Effects(Hasher);

impl Effects {
    fn after(digest: u128, index: u64, time: LogTime) -> Self {
        let mut hasher = Hasher::new();
        hasher.add(&digest.to_le_bytes());
        hasher.add(&index);
        hasher.add(&time);
        Self(hasher)
    }

    fn add(&mut self, position: u32, address: &Address, change: &Change) {
        match change {
            Change::Keep => (),
            Change::Put(record) => {
                self.0.add(&(1u8, position));
                self.0.add(address);
                self.0.add(&**record);
            }
            Change::Remove => {
                self.0.add(&(2u8, position));
                self.0.add(address);
            }
        }
    }

    fn finish(mut self, split: &ShardSplit) -> u128 {
        // P3. A shard that never splits keeps the digests of earlier releases.
        if let Some(split) = split.get() {
            self.0.add(&(4u8, split));
        }
        self.0.finish()
    }
}
