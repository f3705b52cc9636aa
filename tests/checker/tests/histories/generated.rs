//! Generated histories are right, and accepted as they are.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test says what went wrong by failing")]

use hapax_checker::generate::{Plan, Rng};
use hapax_checker::history::{Phase, Reply};
use hapax_checker::{Options, check};

#[test]
fn generated_histories_are_accepted_by_every_tier() {
    let crowded = |seed| Plan { addresses: 25, clients: 30, ..Plan::new(seed, 4000) };
    let plans = (0..40).map(|seed| Plan::new(seed, 4000)).chain((100..112).map(crowded));
    for plan in plans {
        let verdict = check(&plan.history(), &Options::default());
        assert!(verdict.is_accepted(), "{plan:?}: {verdict}");
    }
}

#[test]
fn generated_histories_with_splits_are_accepted_and_count_what_moved() {
    for seed in 0..16 {
        let (shards, shards_max) = [(1, 2), (1, 8), (3, 6), (3, 12)][usize::try_from(seed / 2 % 4).unwrap()];
        let addresses = if seed < 8 { 25 } else { 300 };
        let plan = Plan { shards, addresses, clients: 30, ..Plan::new(seed, 3000) };
        let mut history = plan.history_with_splits(shards_max);

        let verdict = check(&history, &Options::default());
        assert!(verdict.is_accepted() && verdict.moved > 0, "{plan:?}: {verdict}");
        assert!(verdict.to_string().contains(&format!("moved: {} addresses", verdict.moved)));

        // The last doubling that was ordered need not have begun.
        history.header.shards_max *= 2;
        let verdict = check(&history, &Options::default());
        assert!(verdict.is_accepted(), "{plan:?}: {verdict}");
    }
}

#[test]
fn histories_with_splits_are_accepted_with_many_lost_and_slow_answers() {
    for seed in 0..24 {
        let plan = Plan { shards: 1, addresses: 40, clients: 12, ..Plan::new(seed, 1500) };
        let mut history = plan.history_with_splits(8);

        let mut rng = Rng::new(seed);
        for operation in history.operations.iter_mut().filter(|it| it.phase != Phase::Final) {
            if rng.per_mille(150) {
                operation.reply = Reply::None;
                operation.return_us = None;
                operation.witness = None;
            } else if rng.per_mille(300) {
                operation.return_us = operation.return_us.map(|at| at + rng.below(100_000));
            }
        }

        let verdict = check(&history, &Options::default());
        assert!(verdict.is_accepted(), "{plan:?}: {verdict}");
    }
}
