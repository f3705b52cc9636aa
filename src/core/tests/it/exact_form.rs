//! Callers with and without the exact form of a request: the newest form that both sides have decides.

use crate::world::*;
use hapax_core::command::Command;
use hapax_core::reply::Mismatch;
use hapax_core::{Fields, Fingerprint, LogTime, ReadAt, ReadRights, Record, Reply, ViewLevel, read_get};

fn json(first: u8) -> Fingerprint {
    Fingerprint { algorithm: Fingerprint::ALGORITHM_SHA256_JSON, digest: [first; 32] }
}

/// A claim with the first form, and the exact one among its fields.
fn with_forms(n: u8, first: u8, exact: Option<u8>) -> Command {
    claim_with(n, |claim| {
        claim.fingerprint = json(first);
        claim.fields = exact.map(|exact| Fields::default().with_exact([exact; 32])).unwrap_or_default();
    })
}

fn paired(n: u8, first: u8, exact: u8) -> Command {
    claim_with(n, |claim| claim.fingerprint = Fingerprint::paired(&[first; 32], &[exact; 32]))
}

fn completed(claim: &Command) -> World {
    let mut world = World::new();
    let token = world.grant(1000, claim);
    world.run(1010, &complete(token));
    world
}

#[test]
fn the_newest_form_that_both_have_decides() {
    for stored in [with_forms(1, 1, Some(7)), in_format(2, with_forms(1, 1, Some(7))), paired(1, 1, 7)] {
        let mut world = completed(&stored);
        for same in [with_forms(2, 1, None), with_forms(2, 2, Some(7)), paired(2, 2, 7)] {
            assert_eq!(world.run(1020, &same).name(), "replayed", "{stored:?}, then {same:?}");
        }
        for other in [with_forms(2, 2, None), with_forms(2, 1, Some(8)), paired(2, 1, 8)] {
            let mismatch = Reply::Mismatch(Mismatch { algorithm: false, fields: vec![], revision: false });
            assert_eq!(world.run(1020, &other), mismatch, "{stored:?}, then {other:?}");
        }
    }
    let mut world = completed(&with_forms(1, 1, None));
    assert_eq!(world.run(1020, &with_forms(2, 1, Some(8))).name(), "replayed");
    assert_eq!(world.run(1020, &paired(2, 1, 8)).name(), "replayed");
    assert_eq!(world.run(1020, &paired(2, 2, 1)).name(), "mismatch");
}

#[test]
fn a_spent_record_keeps_both_forms() {
    let mut world = completed(&with_forms(1, 1, Some(7)));
    assert_eq!(world.run(1010 + RETENTION, &with_forms(2, 2, Some(7))).name(), "spent");
    assert_eq!(world.run(1010 + RETENTION, &with_forms(2, 1, Some(8))).name(), "mismatch");
}

/// Replicas of both versions apply these commands, and must store the same bytes.
#[test]
fn commands_of_format_2_compare_the_first_form_and_keep_the_other_as_a_field() {
    let mut world = completed(&in_format(2, with_forms(1, 1, Some(7))));
    let record = world.record().unwrap();
    assert_eq!((record.exact, record.fields.entries().len()), (None, 1));
    assert_eq!(world.run(1020, &in_format(2, with_forms(2, 1, Some(8)))).name(), "replayed");
    assert_eq!(world.run(1020, &in_format(2, with_forms(2, 2, Some(7)))).name(), "mismatch");
}

#[test]
fn a_get_shows_the_result_only_for_the_same_request() {
    let world = completed(&with_forms(1, 1, Some(7)));
    let reads = ReadRights { always: ViewLevel::Outline, with_fingerprint: ViewLevel::Full };
    let at = ReadAt { applied: LogTime(1020), stamp: LogTime(1020) };
    let pair = |exact| Fingerprint::paired(&[1; 32], &[exact; 32]);
    for (fingerprint, is_shown) in [(json(1), true), (pair(7), true), (pair(8), false), (json(2), false)] {
        let Some(Reply::State(view)) = read_get(world.record(), Some(&fingerprint), reads, at) else {
            panic!()
        };
        assert_eq!(view.detail.is_some(), is_shown, "{fingerprint:?}");
    }
}

#[test]
fn the_exact_form_always_finds_a_slot() {
    let names: Vec<String> = (0..16).map(|n| format!("field {n}")).collect();
    let named: Vec<(&str, u8)> = names.iter().map(|name| (name.as_str(), 1)).collect();
    let full = fields(&named).with_exact([1; 32]).with_exact([2; 32]);
    assert_eq!((full.as_slice().len(), full.exact()), (15, Some(&[2; 32])));
    assert_eq!(Fields::new(full.entries().to_vec()), Ok(full), "a node of any version accepts it");
}

#[test]
fn a_record_with_the_fields_of_format_3_is_read_back() {
    let config = bincode::config::standard();
    let mut record = completed(&with_forms(1, 1, Some(7))).record().unwrap().clone();
    record.release_reason = Some(hapax_core::Reason::new("why").unwrap());
    let bytes = bincode::encode_to_vec(&record, config).unwrap();
    let expected = [&[2 | 4][..], &[7; 16], b"\x03why"].concat();
    assert!(bytes.windows(expected.len()).any(|part| part == expected));
    assert_eq!(bincode::decode_from_slice::<Record, _>(&bytes, config).unwrap(), (record, bytes.len()));
}
