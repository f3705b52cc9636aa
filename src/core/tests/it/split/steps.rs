//! The size of steps, and what a child inherits.

use super::family::{Family, address_in};
use crate::world::{self, granted};
use hapax_core::regions::{RegionVerb, RouteTable};
use hapax_core::split::{self, Attempt, Next, Place, Slice, SplitStep, SplitVerb};
use hapax_core::{Address, Batch, Command, LogTime, Outcome, Reply, Token, limits};
use std::sync::Arc;

fn entry(commands: impl IntoIterator<Item = Command>) -> Batch {
    Batch { time: LogTime::ZERO, commands: commands.into_iter().collect() }
}

fn given(family: &Family, count: usize) -> Vec<Address> {
    (0..count).map(|n| address_in(family.order.attempt.child(), &n.to_string())).collect()
}

fn claims(addresses: &[Address]) -> Batch {
    entry(addresses.iter().map(|address| Command { address: address.clone(), ..world::claim(1) }))
}

/// Takes and returns the steps before the first that `is_end`.
fn until(family: &mut Family, is_end: impl Fn(&SplitStep) -> bool) -> Vec<SplitVerb> {
    let mut taken = Vec::new();
    while let Next::Propose(verb) = family.next(&family.answer())
        && !is_end(&verb.step)
    {
        assert!(family.propose(&verb));
        taken.push(verb);
    }
    taken
}

/// The number of rows of each step before the seal.
fn copy(family: &mut Family) -> Vec<usize> {
    until(family, |step| matches!(step, SplitStep::Seal(_))).iter().map(|verb| verb.rows().count()).collect()
}

#[test]
fn the_large_records_that_one_entry_names_are_copied_in_several() {
    let mut family = Family::new();
    let addresses = given(&family, 3);
    let outcome = Outcome { result: "x".repeat(limits::RESULT_BYTES).as_str().into(), ..world::success() };
    for (address, reply) in addresses.iter().zip(family.parent.apply(&claims(&addresses))) {
        let complete = world::complete_with(granted(&reply).token, outcome.clone());
        family.parent.apply(&entry([Command { address: address.clone(), ..complete }]));
    }
    assert_eq!(copy(&mut family), [0, 1, 1, 1]);

    family.parent.apply(&claims(&given(&family, 4)));
    assert_eq!(copy(&mut family), [1, 1, 1, 1]);
    assert_eq!(family.child.records.0, family.parent.records.0);
}

#[test]
fn a_fill_has_no_more_rows_than_an_entry_has_commands() {
    let mut family = Family::new();
    copy(&mut family);
    for addresses in given(&family, 600).chunks(300) {
        family.parent.apply(&claims(addresses));
    }
    assert_eq!(copy(&mut family), [512, 88]);
    assert_eq!(family.child.records.0, family.parent.records.0);
}

#[test]
fn a_page_with_more_rows_than_an_entry_is_copied_and_dropped_in_several() {
    let mut family = Family::new();
    family.parent.page = 1024;
    for addresses in given(&family, 600).chunks(300) {
        family.parent.apply(&claims(addresses));
    }

    let rows = until(&mut family, |_| false).into_iter().map(|verb| verb.rows().count());
    assert_eq!(Vec::from_iter(rows.filter(|rows| *rows > 0)), [512, 88, 512, 88]);
    assert_eq!((family.parent.records.0.len(), family.child.records.0.len()), (0, 600));
}

#[test]
fn a_child_gets_its_routes_and_its_lift_only_from_its_parent() {
    let mut family = Family::new();
    let table = Arc::new(RouteTable { version: 7, floor: Token::from(1 << 58), ..RouteTable::default() });
    let publish = entry([RegionVerb::SetRoutes(table.clone()).on(RegionVerb::register("routes").unwrap())]);
    until(&mut family, |step| matches!(step, SplitStep::Open(_)));
    assert_eq!(family.child.apply(&publish), [Reply::Error(split::moved())]);
    family.parent.apply(&publish);

    until(&mut family, |_| false);
    let replies = family.child.apply(&claims(&given(&family, 1)));
    assert!(granted(&replies[0]).token > table.floor);
    assert_eq!(family.child.routes.table, Some(table));
}

#[test]
fn the_loss_of_a_refilled_child_ends_above_the_lifted_tokens_of_its_leftovers() {
    let mut family = Family::new();
    family.parent.routes.lift.by = 1 << 56;
    let token = granted(&family.parent.apply(&claims(&given(&family, 1)))[0]).token;
    until(&mut family, |step| matches!(step, SplitStep::Open(_)));

    family.recover_child(&family.child.clone());
    family.child.state.index = 1_000_000;
    until(&mut family, |_| false);
    assert!(family.child.routes.token_after(family.child.state.epoch, 0) > token);
}

#[test]
fn replicas_in_different_phases_have_different_digests() {
    let digest_after = |step| {
        let mut family = Family::new();
        assert!(family.propose(&SplitVerb { attempt: family.order.attempt, step }));
        family.parent.state.digest
    };
    assert_ne!(digest_after(SplitStep::Begin), digest_after(SplitStep::Cancel));
}

#[test]
fn no_drop_removes_a_record_that_the_parent_owns() {
    let mut family = Family::new();
    until(&mut family, |step| matches!(step, SplitStep::Drop(_)));
    let Next::Propose(mut verb) = family.next(&family.answer()) else { panic!("a step") };
    let SplitStep::Drop(page) = &mut verb.step else { panic!("a drop") };
    page.addresses.push(address_in(Slice::new(1, 6).unwrap(), "kept"));
    assert!(!family.propose(&verb));
}

#[test]
fn only_a_slice_whose_halves_fit_into_a_cluster_has_an_attempt() {
    let decodes = |plain: (u32, u32, u64)| {
        let bytes = bincode::encode_to_vec(plain, bincode::config::standard()).unwrap();
        bincode::decode_from_slice::<Attempt, _>(&bytes, bincode::config::standard()).is_ok()
    };
    assert!(decodes((511, 512, 1)));
    assert_eq!([(0, 513, 1), (0, 0, 1), (3, 3, 1), (0, u32::MAX, 1), (0, 1, 0)].map(decodes), [false; 5]);
}

#[test]
fn slices_cover_only_if_they_have_each_address_once() {
    let cover = |all: &[(u32, u32)]| Slice::cover(all.iter().map(|it| Slice::new(it.0, it.1).unwrap()), 2);
    assert!(cover(&[(0, 2), (1, 2)]) && cover(&[(3, 8), (0, 2), (1, 4), (7, 8)]));
    for wrong in
        [&[(0, 2)][..], &[(0, 2), (1, 4)], &[(0, 2), (1, 2), (3, 4)], &[(0, 2), (1, 2), (1, 2)], &[(0, 1)]]
    {
        assert!(!cover(wrong), "{wrong:?}");
    }
}

#[test]
fn a_survivor_is_cut_to_the_slice_of_the_map_unless_a_drop_follows() {
    let mut family = Family::new();
    let attempt = family.order.attempt;
    let cuts = |family: &Family| {
        [Place::Giving(attempt), Place::Dropping(attempt), Place::Whole(attempt.kept())]
            .map(|place| place.cut(&family.parent.split, 3))
    };
    assert_eq!(cuts(&family), [None, None, Some(attempt.kept())]);
    until(&mut family, |step| matches!(step, SplitStep::Drop(_)));
    assert_eq!(cuts(&family), [None, None, Some(attempt.kept())]);
    until(&mut family, |_| false);
    assert_eq!(cuts(&family), [None; 3]);
}
