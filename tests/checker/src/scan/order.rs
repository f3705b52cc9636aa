//! S9, S13: the log's order and its time agree with each other and with real time.
//!
//! A child's log goes on from what its ancestors' logs held before their seals.

use crate::history::{Basis, Call, Operation, Reply, Witness};
use crate::index::{self, Index};
use crate::report::Report;
use crate::splits::new_token;
use crate::violation::Violation;
use std::collections::HashMap;

/// An operation that says where it was answered.
#[derive(Clone, Copy)]
struct Told<'h> {
    operation: &'h Operation,
    witness: Witness,
    returned_us: u64,
}

pub(super) fn scan(index: &Index<'_>, report: &mut Report) {
    let mut shards: HashMap<u32, Vec<Told<'_>>> = HashMap::new();
    let mut homes: HashMap<&str, Told<'_>> = HashMap::new();
    for operation in &index.history.operations {
        let witness = index::witness(index.lineage, operation);
        let (Some(witness), Some(returned_us)) = (witness, operation.return_us) else { continue };
        let told = Told { operation, witness, returned_us };
        shards.entry(witness.shard).or_default().push(told);
        if let Some(address) = operation.call.address().filter(|_| !index.lineage.has_splits()) {
            let home = homes.entry(address.as_str()).or_insert(told);
            if home.witness.shard != witness.shard {
                report.add(violation("S9 shard", home, &told, "one address in two shards"));
            }
        }
    }
    for told in shards.values_mut() {
        told.sort_by_key(|told| (told.witness.index, told.witness.position, told.operation.id));
    }
    for (shard, told) in &shards {
        let inherited = inherited(index, *shard, &shards);
        scan_log(told, report);
        scan_birth(&inherited, told, report);
        scan_rate(index, &inherited, told, report);
    }
    for told in shards.values_mut() {
        told.sort_by_key(|told| told.operation.invoke_us);
        scan_real_time(told, report);
    }
}

/// What the ancestors of a shard answered before the seals that led to it, in the order of their logs.
fn inherited<'h>(index: &Index<'_>, shard: u32, shards: &HashMap<u32, Vec<Told<'h>>>) -> Vec<Told<'h>> {
    let ancestry: Vec<u32> = index.lineage.ancestry(shard).collect();
    let before_seal = |pair: &[u32]| {
        let last = index.births.before_seal(pair[0])?;
        Some(shards.get(&pair[1])?.iter().take_while(move |told| told.witness.index <= last))
    };
    ancestry.windows(2).rev().filter_map(before_seal).flatten().copied().collect()
}

/// A child begins at or after the log time that it inherits, and above the tokens.
fn scan_birth(inherited: &[Told<'_>], told: &[Told<'_>], report: &mut Report) {
    let latest = inherited.iter().max_by_key(|told| told.witness.log_time_ms);
    if let Some((before, first)) = latest.zip(told.iter().find(|told| !is_error(told)))
        && first.witness.log_time_ms < before.witness.log_time_ms
    {
        report.add(violation("S13 log time", before, first, "log time goes back across a split"));
    }

    let token = |told: &Told<'_>| new_token(told.operation);
    let highest = inherited.iter().max_by_key(|told| token(told));
    if let Some((before, first)) = highest.zip(told.iter().find(|told| token(told).is_some()))
        && token(first) <= token(before)
    {
        report.add(violation("S1 tokens", before, first, "tokens do not rise across a split"));
    }
}

/// By index: log time never falls, one entry has one log time, one position holds one command.
fn scan_log(told: &[Told<'_>], report: &mut Report) {
    let mut latest: Option<Told<'_>> = None;
    let mut command: Option<Told<'_>> = None;
    for this in told {
        if let Some(before) = latest {
            let (a, b) = (before.witness, this.witness);
            if b.log_time_ms < a.log_time_ms {
                report.add(violation("S13 log time", &before, this, "log time goes back along the log"));
            } else if a.index == b.index && a.log_time_ms != b.log_time_ms {
                report.add(violation("S13 log time", &before, this, "one entry with two log times"));
            }
        }
        latest = Some(*this);
        if this.witness.basis != Basis::Applied {
            continue;
        }
        if let Some(before) = command {
            let (a, b) = (before.witness, this.witness);
            if (a.index, a.position) == (b.index, b.position) {
                report.add(violation("S9 one position", &before, this, "one position holds two commands"));
            }
        }
        command = Some(*this);
    }
}

/// What is sent after an answer came stands behind it in the log, and not at an earlier log time.
fn scan_real_time(told: &[Told<'_>], report: &mut Report) {
    let mut by_return: Vec<&Told<'_>> = told.iter().collect();
    by_return.sort_by_key(|told| told.returned_us);
    let mut returned = by_return.into_iter().peekable();
    let mut furthest: Option<Told<'_>> = None;
    for this in told {
        while let Some(done) = returned.next_if(|done| done.returned_us < this.operation.invoke_us) {
            let is_further = |last: Told<'_>| rank(&last.witness) < rank(&done.witness);
            if furthest.is_none_or(is_further) {
                furthest = Some(*done);
            }
        }
        let Some(before) = furthest.filter(|_| this.witness.basis != Basis::Stale) else { continue };
        // An entry is made before any of its commands is answered, so a later command is in a later one.
        let (a, b) = (before.witness, this.witness);
        let applied = b.basis == Basis::Applied;
        if b.index < a.index || (applied && b.index == a.index && !is_error(&before) && !is_error(this)) {
            report.add(violation(
                "S9 real time",
                &before,
                this,
                "answered from before what had been answered",
            ));
        } else if b.log_time_ms < a.log_time_ms {
            report.add(violation("S13 log time", &before, this, "log time went back in real time"));
        }
    }
}

fn rank(witness: &Witness) -> (u64, u64) {
    (witness.index, witness.log_time_ms)
}

fn is_error(told: &Told<'_>) -> bool {
    matches!(told.operation.reply, Reply::Error { .. })
}

/// Log time runs no faster than its bounds allow. Each entry was stamped before its log time was heard of, and an
/// applied one while its calls were under way.
fn scan_rate(index: &Index<'_>, inherited: &[Told<'_>], told: &[Told<'_>], report: &mut Report) {
    let clock = &index.history.header.clock;

    // The operation that allows the least to all that follow it in the log.
    let mut tightest: Option<(f64, Told<'_>)> = None;
    for (number, this) in inherited.iter().chain(told).enumerate() {
        if let Some((_, before)) = tightest.filter(|_| number >= inherited.len()) {
            let is_on_the_way = |shard| {
                shard >= before.witness.shard
                    && index.lineage.ancestry(this.witness.shard).any(|it| it == shard)
            };
            let passed_ms = this.returned_us.saturating_sub(before.operation.invoke_us).div_ceil(1000);
            let in_window = clock.jumps.iter().filter(|window| {
                let mine = window.shard.is_none_or(is_on_the_way);
                mine && window.from_us <= this.returned_us && window.to_us >= before.operation.invoke_us
            });
            let jumped: u64 = in_window.map(|window| window.by_ms).sum();
            let moved = this.witness.log_time_ms.saturating_sub(before.witness.log_time_ms);
            let most = scaled(passed_ms, clock.rate_max) + as_f64(clock.slack_ms + jumped);
            if as_f64(moved) > most {
                report.add(violation("S13 rate", &before, this, "log time ran too fast"));
            }
        }
        if this.witness.basis != Basis::Applied || matches!(this.operation.call, Call::List(_)) {
            continue;
        }
        let start =
            as_f64(this.witness.log_time_ms) - clock.rate_max * as_f64(this.operation.invoke_us) / 1000.0;
        let crosses = tightest.is_some_and(|(_, before)| {
            clock.jumps.iter().any(|window| {
                window.from_us <= this.operation.invoke_us && window.to_us >= before.operation.invoke_us
            })
        });
        if crosses || tightest.is_none_or(|(least, _)| start < least) {
            tightest = Some((start, *this));
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "milliseconds since 1970 are well below 2^52")]
fn as_f64(number: u64) -> f64 {
    number as f64
}

fn scaled(ms: u64, rate: f64) -> f64 {
    as_f64(ms) * rate
}

fn violation(rule: &'static str, before: &Told<'_>, this: &Told<'_>, what: &str) -> Violation {
    super::violation(rule, &[before.operation, this.operation], what)
}
