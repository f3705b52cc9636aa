//! Histories told by hand: good ones must be accepted, bad ones rejected by the tiers that they name.
//!
//! A story is a file of `stories/`; it holds cases, each headed by `== good: what it shows` or
//! `== bad(scan,witness): what it shows`. What the tiers between the brackets must find, the others must not: so the
//! table of what each tier can see is exact. `== void(why)` is a run that proves nothing. `rule` of a bad case names the
//! scanners' rule. The lines are explained in `story.rs`.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test says what went wrong by failing")]

mod story;

use hapax_checker::{Executions, Options, Tier, check};
use std::collections::BTreeSet;
use story::Case;

fn cases() -> Vec<Case> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/histories/told/stories");
    let mut files: Vec<_> = std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files.iter().flat_map(|file| story::parse(&std::fs::read_to_string(file).unwrap())).collect()
}

#[test]
fn told_histories_are_judged_as_they_say() {
    let (mut good, mut bad, mut void, mut wrong) = (0, 0, 0, Vec::new());
    for case in cases() {
        let options = Options { final_scan: case.final_scan, ..Options::default() };
        let verdict = check(&case.history, &options);
        let expected: BTreeSet<Tier> = case.tiers.iter().copied().collect();
        match (&case.void, expected.is_empty()) {
            (Some(_), _) => void += 1,
            (None, true) => good += 1,
            (None, false) => bad += 1,
        }
        let voided = match &case.void {
            None => verdict.void.is_empty(),
            Some(why) => verdict.void.len() == 1 && verdict.void[0].contains(why.as_str()),
        };
        let rules: Vec<_> = verdict.counts.keys().cloned().collect();
        let named = case.rules.iter().all(|rule| rules.iter().any(|found| found.contains(rule.as_str())));
        if verdict.tiers() != expected || !named || !voided || !verdict.unknown.is_empty() {
            wrong.push(format!("{}\n  expected {expected:?} {:?}\n  {verdict}", case.title, case.rules));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(good >= 70 && bad >= 110 && void >= 7, "{good} good, {bad} bad, {void} void histories are told");
}

#[test]
fn doubts_without_work_are_counted_by_key_and_by_the_way_of_marking() {
    let marks = |executions: &str| {
        let text = format!(
            "== good: a doubt\nclaim n1 mark not_after 500 -> granted T1 marked\nwait 2000\nphase final\n\
             get -> state in_doubt T1 marked read\n{executions}"
        );
        check(&story::parse(&text)[0].history, &Options::default()).marks
    };
    let twice = marks("executed cancelled\nexecuted");
    assert_eq!((twice.claims, twice.granted, twice.apart), (1, 1, Executions::default()));
    assert_eq!(twice.with_claim, Executions { all: 2, cancelled: 1, in_doubt: 1, in_doubt_cancelled: 1 });
    assert_eq!(marks("executed apart").apart, Executions { all: 1, in_doubt: 1, ..Executions::default() });
    assert_eq!(marks("executed\nexecuted T1").with_claim.in_doubt, 0);
}
