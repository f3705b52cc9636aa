//! Entries for one replica, and its records after each of them as a plain map.

use anyhow::{Context as _, Result, ensure};
use hapax_core::command::{Claim, Complete, FORMAT, Forget, ForgetMode};
use hapax_core::{
    Address, Batch, Command, Fields, Fingerprint, Key, LogTime, Metadata, Nonce, Operation, Outcome,
    OutcomeClass, Policy, Principal, Reason, Record, Records, ShardState, Tenant, Terms, Token, Verb,
    apply_batch,
};
use hapax_store::log::LogPosition;
use hapax_store::records::{AppliedMeta, ShardRecords};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::Range;
use std::sync::Arc;

/// No run uses more.
const KEYS: u64 = 100;

#[derive(Clone, Default)]
struct Map(BTreeMap<Address, Arc<Record>>);

impl Records for Map {
    type Error = Infallible;

    fn get(&mut self, address: &Address) -> Result<Option<Arc<Record>>, Infallible> {
        Ok(self.0.get(address).cloned())
    }

    fn put(&mut self, address: &Address, record: Option<Arc<Record>>) -> Result<(), Infallible> {
        self.0.remove(address);
        self.0.extend(record.map(|record| (address.clone(), record)));
        Ok(())
    }
}

/// The state after each entry, by its index.
pub(super) struct History(Vec<(ShardState, Map)>);

fn names() -> Result<(Tenant, Operation)> {
    Ok((Tenant::new("acme")?, Operation::new("payments.charge")?))
}

fn address(key: u64) -> Result<Address> {
    let (tenant, operation) = names()?;
    Ok(Address::new(&tenant, &operation, &Key::new(format!("order-{key:03}"))?))
}

impl History {
    pub(super) fn new() -> Self {
        Self(vec![(ShardState::new(0, 0), Map::default())])
    }

    /// Claims and completes keys, which are forgotten when their results expire.
    pub(super) fn execute(
        &mut self,
        shard: &ShardRecords,
        keys: Range<u64>,
        retention_ms: u64,
    ) -> Result<()> {
        let claim = Claim {
            fingerprint: Fingerprint::EMPTY,
            fields: Fields::default(),
            nonce: Nonce::try_from((self.0.len() as u128).to_le_bytes())?,
            lease_ms: 1_000,
            first_sent: None,
            label: None,
            trace: None,
            value: None,
            name_fields: true,
            terms: Terms { memory_ms: 0, ..Policy::default().terms() },
            revision: None,
            mark: false,
            on_gap: None,
            forgotten_at: None,
            dated: None,
            lacks_id: false,
            gaps: None,
            flow: None,
            holder: None,
        };
        self.apply(shard, 1, keys.clone(), |_| Verb::Claim(claim.clone()))?;
        self.apply(shard, 1, keys, |token| {
            let result = token.to_string().as_str().into();
            let outcome = Outcome { class: OutcomeClass::Success, result, metadata: Metadata::default() };
            Verb::Complete(Complete { token, outcome, retention_ms })
        })
    }

    pub(super) fn reset(&mut self, shard: &ShardRecords, keys: Range<u64>) -> Result<()> {
        self.apply(shard, 1, keys, |token| {
            Verb::Forget(Forget { token, mode: ForgetMode::Reset, force: true, reason: Reason::default() })
        })
    }

    pub(super) fn pass(&mut self, shard: &ShardRecords, ms: u64) -> Result<()> {
        self.append(shard, ms, Vec::new())
    }

    /// One entry with a command for each key, which is made from the token of its record.
    fn apply(
        &mut self,
        shard: &ShardRecords,
        later_ms: u64,
        keys: Range<u64>,
        verb: impl Fn(Token) -> Verb,
    ) -> Result<()> {
        let command = |key| {
            let address = address(key)?;
            let verb = verb(shard.get(&address)?.map_or(Token::from(1), |record| record.token));
            Ok(Command { format: FORMAT, principal: Principal::default(), not_after: None, address, verb })
        };
        self.append(shard, later_ms, keys.map(command).collect::<Result<_>>()?)
    }

    fn append(&mut self, shard: &ShardRecords, later_ms: u64, commands: Vec<Command>) -> Result<()> {
        let (before, mut map) = self.0.last().context("no state")?.clone();
        let (batch, index) = (Batch { time: LogTime(before.time.0 + later_ms), commands }, before.index + 1);
        let (mut state, mut changes) = (before, shard.begin());
        let expected = apply_batch(&mut before.clone(), &batch, index, &mut map)?;
        ensure!(
            apply_batch(&mut state, &batch, index, &mut changes)? == expected,
            "the replies to entry {index}"
        );

        let position = Some(LogPosition { term: 1, index });
        changes.commit(AppliedMeta {
            position,
            time: state.time,
            digest: state.digest,
            format: FORMAT,
            ..AppliedMeta::default()
        });
        self.0.push((state, map));
        Ok(())
    }

    /// Compares a replica with the map at its position, and returns that.
    pub(super) fn check(&self, shard: &ShardRecords) -> Result<u64> {
        let index = shard.applied().position.map_or(0, |position| position.index);
        let (state, map) = self.0.get(usize::try_from(index)?).context("a position that never was")?;
        let settle = |record: &Arc<Record>| record.settle(state.time).map(std::borrow::Cow::into_owned);

        let listed: BTreeMap<_, _> = shard.scan(&[], None, 1_000)?.rows.into_iter().collect();
        for key in 0..KEYS {
            let address = address(key)?;
            let expected = map.0.get(&address).and_then(settle);
            ensure!(shard.get(&address)?.as_ref().and_then(settle) == expected, "key {key} at entry {index}");
            ensure!(
                listed.get(&address).and_then(settle) == expected,
                "the listing of key {key} at entry {index}"
            );
        }

        // No count ends within the run, since counts end in slots of ten minutes.
        let (tenant, operation) = names()?;
        let counted = shard.with_quotas(|quotas| quotas.usage(&tenant, &operation)).flatten();
        ensure!(
            counted.map(|usage| usage.records) == Some(map.0.len() as u64),
            "{counted:?} at entry {index}"
        );
        Ok(index)
    }
}
