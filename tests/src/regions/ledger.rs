//! What the shop has charged, and what follows from that alone. Its times are the callers' own.

use anyhow::{Context as _, Result, ensure};
use hapax_server::telemetry::report::ConflictRow;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// A new home's tokens begin 2^36 above those of the last one, and no turn of a drill uses half of that.
const TURN_DISTANCE_MIN: u64 = 1 << 35;

/// One run of an order: the shop charges once for each grant that it receives.
#[derive(Clone, Copy, Debug)]
pub(super) struct Charge {
    pub(super) order: usize,
    pub(super) token: u64,
    /// The grant was made after this, unless it `is_recovered`.
    pub(super) sent: Instant,
    /// And before this.
    pub(super) received: Instant,
    /// Whether an earlier copy of the claim had been granted, and its reply was lost.
    pub(super) is_recovered: bool,
}

impl Charge {
    /// What it stores.
    pub(super) fn result(&self) -> String {
        format!("order {} was charged under {}", self.order, self.token)
    }
}

/// All that the callers have done and seen.
#[derive(Clone, Debug, Default)]
pub(super) struct Ledger {
    /// In the order of their grants' arrival.
    pub(super) charges: Vec<Charge>,
    /// The charges whose result was fenced.
    pub(super) fenced: Vec<Charge>,
    /// The orders that were answered `InDoubt`.
    pub(super) in_doubt: BTreeSet<usize>,
    /// The orders with a claim that got no definite answer.
    pub(super) unanswered: BTreeSet<usize>,
    /// The longest time until a call was answered, with its retries in either region.
    pub(super) longest_wait: Duration,
}

impl Ledger {
    /// The tokens of each order that was charged more than once.
    pub(super) fn double_charges(&self) -> BTreeMap<usize, BTreeSet<u64>> {
        let mut all: BTreeMap<usize, Vec<u64>> = BTreeMap::new();
        self.charges.iter().for_each(|charge| all.entry(charge.order).or_default().push(charge.token));
        let double = all.into_iter().filter(|(_, tokens)| tokens.len() > 1);
        double.map(|(order, tokens)| (order, tokens.into_iter().collect())).collect()
    }

    /// When the first grant of a later home than that of `token` arrived.
    pub(super) fn first_turn_after(&self, token: u64) -> Option<Instant> {
        self.charges.iter().find(|charge| charge.token > token + TURN_DISTANCE_MIN).map(|it| it.received)
    }

    /// Checks that no home granted a claim that was sent after a later home's first grant had arrived. Returns the number of
    /// homes' turns, which are told apart by their tokens.
    pub(super) fn check_one_home(&self) -> Result<usize> {
        let mut grants: Vec<&Charge> = self.charges.iter().filter(|charge| !charge.is_recovered).collect();
        grants.sort_by_key(|charge| charge.token);
        let turns: Vec<&[&Charge]> =
            grants.chunk_by(|lower, higher| higher.token - lower.token < TURN_DISTANCE_MIN).collect();
        let mut last: Option<&Charge> = None;
        for turn in &turns {
            let first = turn.iter().min_by_key(|charge| charge.received).context("an empty turn")?;
            ensure!(
                last.is_none_or(|last| last.sent < first.received),
                "two homes: {last:?} after {first:?}"
            );
            last = turn.iter().copied().chain(last).max_by_key(|charge| charge.sent);
        }
        Ok(turns.len())
    }

    /// Checks that the conflicts whose tokens all reached the shop are exactly its double charges, with the same tokens. Any
    /// other conflict must be with a grant that was lost on its way: that may have run for all the store knows. Returns how
    /// many those are.
    pub(super) fn check_conflicts(&self, conflicts: &[ConflictRow]) -> Result<usize> {
        let (mut listed, mut lost_grants) = (BTreeMap::new(), 0);
        for conflict in conflicts {
            let order: usize = conflict.key.as_deref().context("a key that is no order")?.parse()?;
            let (mut charged, mut has_lost_grant) = (BTreeSet::new(), false);
            ensure!(conflict.unlisted == 0 && !conflict.others.is_empty(), "{conflict:?}");
            for run in conflict.others.iter().chain([&conflict.kept]) {
                let token: u64 = run.token.parse()?;
                if self.charges.iter().any(|charge| (charge.order, charge.token) == (order, token)) {
                    ensure!(charged.insert(token), "a run is listed twice: {conflict:?}");
                } else {
                    let is_lost = run.outcome.is_none() && self.unanswered.contains(&order);
                    ensure!(is_lost, "a conflict with a run that never was: {conflict:?}");
                    has_lost_grant = true;
                }
            }
            if charged.len() > 1 {
                ensure!(listed.insert(order, charged).is_none(), "listed twice: {conflict:?}");
            } else {
                lost_grants += usize::from(has_lost_grant);
            }
        }
        let double = self.double_charges();
        ensure!(listed == double, "the conflicts are {listed:?}, but the double charges {double:?}");
        Ok(lost_grants)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_server::telemetry::report::RunRow;

    const LATER_HOME: u64 = 1 << 36;

    /// From the order, the token, and the second in which each claim was sent and granted.
    fn ledger(charges: &[(usize, u64, u64)]) -> Ledger {
        let zero = Instant::now();
        let charge = |&(order, token, second): &(usize, u64, u64)| {
            let sent = zero + Duration::from_secs(second);
            Charge { order, token, sent, received: sent + Duration::from_millis(1), is_recovered: false }
        };
        Ledger { charges: charges.iter().map(charge).collect(), ..Ledger::default() }
    }

    fn conflict(order: usize, kept: u64, other: u64) -> ConflictRow {
        let run = |token: u64| RunRow {
            region: None,
            token: token.to_string(),
            state: "claimed".to_owned(),
            outcome: None,
            since_ms: 0,
            revision: None,
            current: None,
            result_base64: None,
            is_verdict: false,
        };
        ConflictRow {
            tenant: String::new(),
            operation: String::new(),
            key: Some(order.to_string()),
            key_hex: String::new(),
            kept: run(kept),
            others: vec![run(other)],
            unlisted: 0,
        }
    }

    #[test]
    fn a_grant_of_an_earlier_home_after_one_of_a_later_home_is_found() {
        assert_eq!(ledger(&[(0, 9, 0), (1, 5, 1), (2, LATER_HOME, 2)]).check_one_home().unwrap(), 2);
        assert!(ledger(&[(0, 5, 0), (1, LATER_HOME, 1), (2, 9, 2)]).check_one_home().is_err());
    }

    #[test]
    fn a_missing_conflict_and_one_too_many_are_found() {
        let mut ledger = ledger(&[(0, 5, 0), (0, LATER_HOME, 1), (1, LATER_HOME + 1, 1)]);
        assert_eq!(ledger.check_conflicts(&[conflict(0, LATER_HOME, 5)]).unwrap(), 0);
        assert!(ledger.check_conflicts(&[]).is_err());
        let both = [conflict(0, LATER_HOME, 5), conflict(1, LATER_HOME + 1, 6)];
        assert!(ledger.check_conflicts(&both).is_err());
        ledger.unanswered.insert(1);
        assert_eq!(ledger.check_conflicts(&both).unwrap(), 1);
    }
}
