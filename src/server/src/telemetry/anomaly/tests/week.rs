//! A synthetic week for the comparison of shares and the plain limits: how often they raise a false alarm, and how soon they find a trouble.
//!
//! A pair has 0.02 to 500 claims a second, of which 1 to 8 % are duplicates, and up to 0.1 % each are mismatches and
//! takeovers; 0.5 % fail. These come in clumps, and their shares vary by a third from minute to minute. None of this is a trouble:
//!
//! - the load follows the day, between a quarter and 1.75 times its mean;
//! - one pair in five is a batch job, which runs for two hours each night;
//! - a sale of four hours brings 5 times the load and twice the share of duplicates;
//! - about once a day its clients restart: 10 times the duplicates and 3 % takeovers, for 90 s;
//! - twice a week a node fails: 5 % more duplicates for a minute, and for 20 minutes none or 1.5 times the load.

use super::super::compare::{Count, Rule, Share};
use super::super::latch::Latch;
use super::super::pairs::Measure;
use super::super::plain_limits::LIMITS;
use crate::config::AnomalySection;
use crate::telemetry::balance::WINDOWS;
use crate::telemetry::report::AlarmKind::{
    self, Abandoned, Duplicates, Failed, Mismatch, NoDuplicates, Takeover,
};

const DAY: u32 = 1440;
const WEEK: u32 = 7 * DAY;
const KINDS: [AlarmKind; 6] = [Mismatch, Takeover, Duplicates, NoDuplicates, Abandoned, Failed];

/// SplitMix64.
struct Dice(u64);

impl Dice {
    fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    fn unit(&mut self) -> f64 {
        (self.draw() >> 11) as f64 / (1u64 << 53) as f64
    }

    fn below(&mut self, bound: u32) -> u32 {
        (self.draw() >> 32) as u32 % bound
    }

    /// With a uniform logarithm.
    fn between(&mut self, low: f64, high: f64) -> f64 {
        low * (high / low).powf(self.unit())
    }

    fn normal(&mut self) -> f64 {
        (-2.0 * (1.0 - self.unit()).ln()).sqrt() * (std::f64::consts::TAU * self.unit()).cos()
    }

    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
    fn poisson(&mut self, mean: f64) -> u32 {
        if mean > 30.0 {
            return (mean + mean.sqrt() * self.normal() + 0.5) as u32;
        }
        let (mut left, mut chance, mut count) = (self.unit(), (-mean).exp(), 0);
        while left > chance && count < 100 {
            left -= chance;
            count += 1;
            chance *= mean / f64::from(count);
        }
        count
    }

    /// Events that come alone or, for half of them, three at once.
    fn clumps(&mut self, mean: f64) -> u32 {
        self.poisson(mean / 2.0) + 3 * self.poisson(mean / 6.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Trouble {
    TenPercentMismatches,
    TenPercentTakeovers,
    NoRetries,
}

/// One pair's traffic, and what the comparison makes of it.
struct Simulated {
    dice: Dice,
    per_minute: f64,
    /// The usual shares of mismatches, takeovers and duplicates.
    usual: [f64; 3],
    peak: u32,
    is_batch: bool,
    sale: u32,
    failovers: [u32; 2],
    /// The seconds at which the last restart began and ends.
    restart: (u32, u32),
    rule: Rule,
    shares: [Share; 3],
    latches: [Latch; 6],
    section: AnomalySection,
    /// For the plain limits: the claims, mismatches, lapses and failures until each minute. Failures have dice of their own.
    totals: Vec<[u64; 4]>,
    failures: Dice,
}

impl Simulated {
    fn new(seed: u64, (low, high): (f64, f64)) -> Self {
        let (mut dice, section) = (Dice(Dice(seed).draw()), AnomalySection::default());
        Self {
            per_minute: 60.0 * dice.between(low, high),
            usual: [dice.between(1e-5, 1e-3), dice.between(1e-5, 1e-3), dice.between(0.01, 0.08)],
            peak: dice.below(DAY),
            is_batch: dice.below(5) == 0,
            sale: dice.below(WEEK),
            failovers: [dice.below(WEEK), dice.below(WEEK)],
            restart: (0, 0),
            dice,
            rule: Rule::of(&section),
            shares: Default::default(),
            latches: KINDS.map(|kind| Latch::new(kind, &section)),
            section,
            totals: vec![[0; 4]],
            failures: Dice(!seed),
        }
    }

    /// Runs a minute, and returns which of [`KINDS`] are alarms after it.
    fn minute(&mut self, minute: u32, trouble: Option<Trouble>) -> [bool; 6] {
        let (dice, of_day) = (&mut self.dice, (minute + DAY - self.peak) % DAY);
        let mut load = self.per_minute;
        if !self.is_batch {
            load *= 1.0 + 0.75 * (std::f64::consts::TAU * f64::from(of_day) / f64::from(DAY)).cos();
        } else if of_day >= 120 {
            load = 0.0;
        }
        let [mut mismatches, mut takeovers, mut duplicates] = self.usual;
        if minute >= self.sale && minute < self.sale + 240 {
            (load, duplicates) = (5.0 * load, 2.0 * duplicates);
        }
        if dice.below(DAY) == 0 {
            let second = 60 * minute + dice.below(60);
            self.restart = (second, second + 90);
        }
        if self.restart.1 > 60 * minute {
            let part =
                f64::from(self.restart.1.min(60 * minute + 60) - self.restart.0.max(60 * minute)) / 60.0;
            (duplicates, takeovers) = (duplicates * (1.0 + 9.0 * part), takeovers + 0.03 * part);
        }
        let [other_node_fails, this_node_fails] = self.failovers;
        if minute >= other_node_fails && minute < other_node_fails + 20 {
            load *= 1.5;
        } else if minute > this_node_fails && minute < this_node_fails + 20 {
            load = 0.0;
        }
        if minute == other_node_fails || minute == this_node_fails {
            duplicates += 0.05;
        }
        match trouble {
            Some(Trouble::TenPercentMismatches) => mismatches = 0.1,
            Some(Trouble::TenPercentTakeovers) => takeovers = 0.1,
            Some(Trouble::NoRetries) => duplicates = 0.0,
            None => {}
        }

        let [of_mismatches, of_takeovers, of_duplicates] = &mut self.shares;
        let mut counts = [0; 4];
        if load > 0.0 {
            let varied = load * (dice.normal() / 3.0 - 1.0 / 18.0).exp();
            let first = dice.poisson(load * (1.0 - duplicates - mismatches).max(0.1));
            let (mismatches, takeovers) = (dice.clumps(varied * mismatches), dice.clumps(varied * takeovers));
            let duplicates = dice.clumps(varied * duplicates);
            counts =
                [first + takeovers, mismatches, takeovers, self.failures.clumps(varied * 0.005).min(first)];
            of_mismatches.add(Count { keys: mismatches, base: first + mismatches + duplicates });
            of_duplicates.add(Count { keys: duplicates, base: first + mismatches + duplicates });
            of_takeovers.add(Count { keys: takeovers, base: first + takeovers });
        }
        let (rule, [mismatch, takeover, up, down, abandoned, failed]) = (&self.rule, &mut self.latches);
        let before = self.totals[self.totals.len() - 1];
        let now: [u64; 4] = std::array::from_fn(|i| before[i] + u64::from(counts[i]));
        self.totals.push(now);
        let is_beyond = |kind, i: usize, latch: &mut Latch| {
            let since = |minutes: usize| {
                let then = self.totals[self.totals.len().saturating_sub(minutes + 1)];
                (now[i] - then[i], now[0] - then[0])
            };
            let mut is_beyond = false;
            for limit in if counts[i] > 0 { &LIMITS[..] } else { &[] } {
                if limit.kind == kind && limit.exceeded(WINDOWS.map(since), &self.section).is_some() {
                    is_beyond = true;
                    if !limit.must_last {
                        latch.switch_on();
                    }
                }
            }
            is_beyond
        };
        let plain = [
            is_beyond(Mismatch, 1, mismatch),
            is_beyond(Abandoned, 2, abandoned),
            is_beyond(Failed, 3, failed),
        ];
        of_mismatches.end_minute(rule, Measure::Mismatch.floor(), 1.0);
        of_takeovers.end_minute(rule, Measure::Takeover.floor(), 1.0);
        of_duplicates.end_minute(rule, Measure::Duplicates.floor(), 1.0);
        [
            mismatch.step(plain[0] || of_mismatches.up(rule).is_some()),
            takeover.step(of_takeovers.up(rule).is_some()),
            up.step(of_duplicates.up(rule).is_some()),
            down.step(of_duplicates.down(rule).is_some()),
            abandoned.step(plain[1]),
            failed.step(plain[2]),
        ]
    }
}

fn has_at_most_1_false_alarm_per_100(pairs: u64) {
    let mut began = [0u64; 6];
    for seed in 0..pairs {
        let (mut pair, mut before) = (Simulated::new(seed, (0.02, 500.0)), [false; 6]);
        for minute in 0..WEEK {
            let now = pair.minute(minute, None);
            if now != before {
                for kind in (0..KINDS.len()).filter(|kind| now[*kind] && !before[*kind]) {
                    began[kind] += 1;
                    println!(
                        "{:?} of pair {seed}, {:.2} claims/s, minute {minute}",
                        KINDS[kind],
                        pair.per_minute / 60.0
                    );
                }
                before = now;
            }
        }
    }
    println!("false alarms of {pairs} pairs in a week: {began:?} of {KINDS:?}");
    assert!(100 * began.iter().sum::<u64>() <= pairs);
}

/// Starts each trouble on the second day, for so many pairs of each size.
fn finds_troubles(pairs: usize) {
    let sizes = [(0.02, 0.2), (0.2, 5.0), (5.0, 50.0), (50.0, 500.0)];
    let troubles = [
        (Trouble::TenPercentMismatches, 0, [Some(180), Some(15), Some(5), Some(5)]),
        (Trouble::TenPercentTakeovers, 1, [Some(180), Some(15), Some(5), Some(5)]),
        (Trouble::NoRetries, 3, [None, Some(120), Some(15), Some(10)]),
    ];
    for (trouble, kind, medians_max) in troubles {
        for (size, median_max) in sizes.into_iter().zip(medians_max) {
            let steady = (1 << 32..).map(|seed| Simulated::new(seed, size)).filter(|pair| !pair.is_batch);
            let until_found = |mut pair: Simulated| {
                for minute in 0..DAY {
                    pair.minute(minute, None);
                }
                (1..=DAY).find(|after| pair.minute(DAY + after - 1, Some(trouble))[kind]).unwrap_or(u32::MAX)
            };
            let mut minutes: Vec<u32> = steady.take(pairs).map(until_found).collect();
            minutes.sort_unstable();
            let (median, missed) = (minutes[pairs / 2], minutes.iter().filter(|it| **it > DAY).count());
            println!(
                "{trouble:?} at {size:?} claims/s: median {median} min; {missed} of {pairs} not in a day"
            );
            assert!(median_max.is_none_or(|max| median <= max));
        }
    }
}

#[test]
fn a_week_of_300_pairs_has_few_false_alarms_and_troubles_are_found() {
    has_at_most_1_false_alarm_per_100(300);
    finds_troubles(15);
}

mod long {
    use super::*;

    #[test]
    #[ignore = "run by .ci/run full"]
    fn a_week_of_1800_pairs_has_few_false_alarms_and_troubles_are_found() {
        finds_troubles(101);
        has_at_most_1_false_alarm_per_100(1800);
    }
}
