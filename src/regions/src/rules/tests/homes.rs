//! Who is home, whatever is cut, lost or late.

use super::world::{ACME, AP, BETA, EU, HORIZON_MS, SKEW_MS, US, World, with_witness};
use crate::rules::entry::{Cause, Entry, Phase};
use crate::rules::known::{FeedProgress, KnownRoute};
use crate::rules::ledger::Ledger;
use crate::rules::plan::step;
use crate::rules::{Event, Known};
use hapax_core::regions::{Duty, Extension, Prefix, RouteSettings, RouteTable, Side};
use hapax_core::{Token, WallTime};
use std::collections::BTreeMap;

const SEEDS: u64 = 120;

#[test]
fn no_single_cut_link_and_no_cut_off_standby_or_witness_moves_the_home() {
    for links in [&[(EU, US)][..], &[(EU, AP)], &[(US, AP)], &[(US, EU), (US, AP)], &[(AP, EU), (AP, US)]] {
        let mut world = World::new(true, [0, SKEW_MS, SKEW_MS]);
        links.iter().for_each(|(a, b)| world.cut(*a, *b));
        world.assert_home_stays(Some(EU));
        world.heal();
        world.assert_home_stays(Some(EU));
        assert_eq!(world.entry(US, ACME).vote.promised, 1, "{links:?}");
    }
}

#[test]
fn an_isolated_home_stops_before_its_successor_starts() {
    for ahead_ms in [[0, 0, 0], [0, SKEW_MS, SKEW_MS], [SKEW_MS, 0, 0], [0, SKEW_MS, 0]] {
        let mut world = World::new(true, ahead_ms);
        world.isolate(EU);
        let stopped_ms = world.until(|world| !world.serves(EU, ACME));
        let started_ms = stopped_ms + world.until(|world| world.serves(US, ACME));
        assert!(stopped_ms <= HORIZON_MS && started_ms <= 15_000, "{stopped_ms} and {started_ms} ms");
        let Duty::Home(last) = world.in_shard(EU, ACME).unwrap().duty else { panic!("eu has heard of it") };
        let gap = world.in_shard(US, ACME).unwrap().gap.unwrap();
        assert!(gap.end >= last.horizon.after(SKEW_MS) && world.clock(US) >= gap.end);
        assert!(gap.floor >= last.ceiling && world.members[US].table.floor >= gap.floor);
        assert_eq!(gap.shown_until, gap.end, "rule 30");

        world.heal();
        world.until(|world| !world.has_gap(US));
        world.assert_home_stays(Some(US));
    }
}

#[test]
fn an_ordered_failover_waits_for_the_end_that_only_the_witness_knows() {
    let mut world = World::new(true, [0, SKEW_MS, 0]);
    world.cut(EU, US);
    world.run(30_000);
    // From now on the old home cannot learn that it was deposed.
    world.isolate(EU);
    let end = world.entry(AP, ACME).vote.of(Side::First).horizon.after(SKEW_MS);
    world.stand(US, ACME, Cause::Failover, false);
    world.until(|world| world.serves(US, ACME));
    assert!(world.clock(US) >= end);
    assert_eq!(world.in_shard(US, ACME).unwrap().gap.unwrap().end, end);
}

#[test]
fn a_standby_that_lags_too_much_waits_for_an_operator() {
    let mut world = with_witness();
    world.are_feeds_stuck = true;
    world.run(RouteSettings::default().max_auto_lag_ms);
    world.isolate(EU);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
    world.stand(US, ACME, Cause::Failover, false);
    assert!(world.until(|world| world.serves(US, ACME)) <= 3_000 && world.has_gap(US));
}

#[test]
fn a_max_auto_lag_of_zero_means_no_automatic_failover() {
    let mut world = with_witness();
    world.entry(US, ACME).route.settings.max_auto_lag_ms = 0;
    world.isolate(EU);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
}

#[test]
fn a_handover_has_no_gap_and_does_not_wait_for_the_horizon() {
    for has_witness in [true, false] {
        let mut world = World::new(has_witness, [SKEW_MS, 0, 0]);
        for new in [US, EU, US, EU] {
            world.stand(new, ACME, Cause::Handover, false);
            assert!(world.until(|world| world.serves(new, ACME)) < 3_000 && !world.has_gap(new));
            world.run(1_000);
        }
        assert_eq!(world.entry(EU, ACME).vote.promised, 5);
    }
}

#[test]
fn the_old_home_takes_the_route_back_from_a_handover_that_cannot_drain() {
    for has_witness in [true, false] {
        let mut world = World::new(has_witness, [0; 3]);
        world.are_feeds_stuck = true;
        world.stand(US, ACME, Cause::Handover, false);
        world.until(|world| !world.serves(EU, ACME));
        let paused_ms = world.until(|world| world.serves(EU, ACME));
        assert!((HORIZON_MS - 1_000..HORIZON_MS + 3_000).contains(&paused_ms), "{paused_ms} ms");
        assert!(!world.has_gap(EU) && world.grants[&ACME].iter().all(|grant| grant.region == EU));
        world.assert_home_stays(Some(EU));
    }
}

#[test]
fn the_old_home_takes_the_route_back_from_a_candidate_that_has_died() {
    let mut world = with_witness();
    world.stand(US, ACME, Cause::Handover, false);
    world.tick();
    world.isolate(US);
    world.until(|world| !world.serves(EU, ACME));
    world.until(|world| world.serves(EU, ACME));
    assert_eq!(world.entry(EU, ACME).vote.promised, 3);
}

#[test]
fn without_a_witness_only_a_forced_failover_serves_alone() {
    let mut world = World::new(false, [0, SKEW_MS, 0]);
    world.cut(EU, US);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
    world.heal();
    world.until(|world| world.serves(EU, ACME));

    world.cut(EU, US);
    world.stand(US, ACME, Cause::Failover, true);
    world.until(|world| world.serves(US, ACME));
    world.assert_home_stays(Some(US));
    assert!(world.entry(US, ACME).is_forced && world.has_gap(US));
    world.heal();
    world.assert_home_stays(Some(US));
    assert!(!world.entry(US, ACME).is_forced && !world.has_gap(US));
}

#[test]
fn a_forced_failover_covers_a_forced_turn_that_the_other_region_has_reported() {
    let mut world = World::new(false, [0; 3]);
    world.cut(EU, US);
    world.stand(EU, ACME, Cause::Failover, true);
    // A higher promise that eu has not heard of.
    world.entry(US, ACME).vote.promise(4);
    world.run(30_000);
    (world.is_cut, world.are_feeds_stuck) = ([[false; 3]; 3], true);
    world.tick();
    world.cut(EU, US);
    world.tick();
    assert_eq!(world.entry(EU, ACME).phase, Phase::Standby);
    world.stand(US, ACME, Cause::Failover, true);
    world.until(|world| world.serves(US, ACME));
    assert!(world.has_gap(US));
}

#[test]
fn a_raise_does_not_stop_the_other_routes_of_a_region() {
    let mut world = with_witness();
    world.add_route(BETA, US, true);
    world.stand(US, ACME, Cause::Handover, false);
    world.until(|world| {
        assert!(world.serves(US, BETA));
        world.serves(US, ACME)
    });
    assert!(world.members[US].next_token > 1 << 40);
}

#[test]
fn a_home_that_has_lost_its_votes_seals_ships_and_never_stands() {
    let mut world = with_witness();
    let (table, now) = (world.members[EU].table.clone(), world.clock(EU));
    world.members[EU].ledger = Ledger { origin: 9, ..Ledger::default() };
    world.kill(EU);
    world.members[EU].ledger.adopt(&RouteTable { version: 40, ..table }, now);
    assert!(world.members[EU].ledger.version >= 40);
    world.tick();
    assert!(world.in_shard(EU, ACME).is_some() && !world.serves(EU, ACME), "the tenant is still routed");
    world.until(|world| world.serves(US, ACME) && !world.has_gap(US));
    world.isolate(US);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
}

#[test]
fn a_witness_that_has_lost_its_votes_elects_no_region() {
    let mut world = with_witness();
    world.apply(AP, Event::Started { origin: 9, meta_seeded: world.clock(AP) }).unwrap();
    world.assert_home_stays(Some(EU));
    world.cut(EU, US);
    world.run(HORIZON_MS);
    world.assert_home_stays(None);
}

#[test]
fn a_gap_outlasts_its_route_until_nothing_of_it_is_remembered() {
    let mut world = with_witness();
    world.isolate(EU);
    world.until(|world| world.serves(US, ACME));
    let gap = world.entry(US, ACME).gap.unwrap();
    let ledger = &mut world.members[US].ledger;
    ledger.remove(ACME);
    for (after_ms, gaps) in [(999, vec![(Prefix::new("acme").unwrap(), gap)]), (1_000, Vec::new())] {
        step(ledger, &Known { now: gap.end.after(after_ms), memory_ms: 1_000, ..Known::default() });
        assert_eq!(ledger.table().lasting_gaps, gaps);
    }
}

#[test]
fn a_standby_replays_only_with_a_fresh_copy_and_nothing_to_ship() {
    let replays = |world: &World, member| matches!(world.in_shard(member, ACME).unwrap().duty, Duty::Standby(until) if world.clock(member) < until);
    let mut world = with_witness();
    assert!(replays(&world, US));
    world.are_feeds_stuck = true;
    assert!(world.until(|world| !replays(world, US)) <= RouteSettings::default().max_stale_ms);

    world.heal();
    world.stand(US, ACME, Cause::Handover, false);
    world.until(|world| world.serves(US, ACME) && replays(world, EU));
    let entry = world.entry(EU, ACME);
    entry.shipped = entry.stood - 1;
    assert_eq!(world.members[EU].ledger.table().routes[0].duty, Duty::Standby(WallTime::ZERO));
}

#[test]
fn a_standby_that_lags_beyond_grace_drops_its_copy_only_beside_a_home() {
    let mut world = with_witness();
    world.entry(US, ACME).route.settings.grace_ms = 20_000;
    world.cut(EU, US);
    world.run(30_000);
    let entry = world.entry(US, ACME);
    assert!(entry.copy.must_empty && entry.feeds().is_none() && entry.phase == Phase::Standby);
    assert_eq!((entry.copy.number, entry.copy.drained, entry.copy.reached), (1, 0, WallTime::ZERO));
    world.heal();
    world.until(|world| world.in_shard(US, ACME).unwrap().duty == Duty::Emptying);
}

/// us is made a candidate while eu is away, and must wait for it.
fn assert_serves_only_with_a_whole_copy(mut world: World) {
    world.isolate(EU);
    world.run(HORIZON_MS);
    world.stand(US, ACME, Cause::Failover, false);
    world.assert_home_stays(None);
    world.heal();
    world.until(|world| world.serves(US, ACME));
    assert!(!world.entry(US, ACME).copy.is_partial);
}

#[test]
fn a_standby_serves_only_once_its_first_copy_is_whole() {
    let mut world = with_witness();
    world.members = Default::default();
    (world.are_feeds_stuck, world.grants) = (true, BTreeMap::new());
    world.add_route(ACME, EU, true);
    assert_serves_only_with_a_whole_copy(world);
}

#[test]
fn a_copy_is_reported_whole_only_once_a_restart_would_know_that() {
    let mut entry = with_witness().entry(US, ACME).clone();
    let fed = FeedProgress { copy: entry.copy.number, sealed: 0, reached: WallTime(u64::MAX) };
    let known = KnownRoute { fed: Some(fed), ..KnownRoute::default() };
    let lags = [true, false].map(|is_partial| {
        entry.copy.is_partial = is_partial;
        known.lag_ms(&entry, fed.reached)
    });
    assert_eq!(lags, [None, Some(0)]);
}

#[test]
fn a_standby_that_has_dropped_its_copy_serves_only_once_the_new_one_is_whole() {
    let mut world = with_witness();
    world.entry(US, ACME).route.settings.grace_ms = 100_000;
    world.are_feeds_stuck = true;
    world.until(|world| world.in_shard(US, ACME).unwrap().duty == Duty::Emptying);
    assert_serves_only_with_a_whole_copy(world);
}

#[test]
fn a_standby_with_a_recovered_shard_serves_only_once_it_has_all_records_again() {
    let mut world = with_witness();
    let known = Known { now: world.clock(US), data_seeded: world.clock(US), ..Known::default() };
    step(&mut world.members[US].ledger, &known);
    assert_serves_only_with_a_whole_copy(world);
}

#[test]
fn a_standby_that_still_has_its_old_copy_can_take_over() {
    let mut world = with_witness();
    let standby = world.entry(US, ACME);
    (standby.route.settings.grace_ms, standby.route.settings.max_auto_lag_ms) = (20_000, 0);
    world.isolate(EU);
    world.run(30_000);
    assert!(world.entry(US, ACME).copy.must_empty);
    world.stand(US, ACME, Cause::Failover, false);
    assert!(world.until(|world| world.serves(US, ACME)) <= 3_000 && world.has_gap(US));
}

#[test]
fn the_last_home_takes_the_route_back_also_after_more_than_the_grace() {
    let mut world = with_witness();
    world.stand(US, ACME, Cause::Handover, false);
    world.until(|world| world.serves(US, ACME));
    for member in [EU, US] {
        let settings = &mut world.entry(member, ACME).route.settings;
        (settings.grace_ms, settings.max_auto_lag_ms) = (20_000, 0);
    }
    world.are_feeds_stuck = true;
    world.stand(EU, ACME, Cause::Handover, false);
    world.until(|world| !world.serves(US, ACME));
    world.isolate(US);
    world.run(30_000);
    assert!(world.entry(EU, ACME).copy.must_empty && world.entry(US, ACME).copy.must_empty);
    world.heal();
    world.until(|world| world.serves(US, ACME));
    assert!(!world.has_gap(US));
}

#[test]
fn the_ledger_has_its_golden_bytes() {
    let mut world = with_witness();
    let (held, gap) = (
        Extension { generation: 2, horizon: WallTime(3), ceiling: Token::from(4) },
        Extension::default().gap(5),
    );
    let mut entry = Entry::new(world.entry(US, ACME).route.clone(), Some(Side::Second), held, WallTime(6));
    (entry.phase, entry.gap, entry.stood, entry.must_clear) = (Phase::Home(held), Some(gap), 2, true);
    let ledger =
        Ledger { origin: 7, version: 8, floor: Token::from(9), entries: vec![entry], ..Ledger::default() };
    let bytes = bincode::encode_to_vec(&ledger, bincode::config::standard()).unwrap();
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let golden = [
        "07080000090001010461636d6502657502757301026170fb1027fbd007fb60eafb3075fc005c2605",
        "0102020000000203040001020304060200000006000000010105000100000000",
    ];
    assert_eq!(hex, golden.concat());
}

/// Cuts, loses, delays and gives orders at random; afterwards both routes must find a home without a gap.
fn random_history(seed: u64) -> usize {
    let has_witness = !seed.is_multiple_of(3);
    let ahead = |bit: u64| ((seed >> bit) & 1) * SKEW_MS;
    let mut world = World::new(has_witness, [ahead(0), ahead(1), ahead(2)]);
    world.add_route(BETA, US, has_witness);
    world.random = seed;
    for _ in 0..30 {
        let (member, other) = (usize::from(world.draw(2) == 1), usize::try_from(world.draw(3)).unwrap());
        let id = ACME + world.draw(2);
        let is_standby = world.entry(member, id).phase == Phase::Standby;
        match world.draw(10) {
            0 => world.cut(member, other),
            1 => world.is_cut[other][member] = true,
            2 => world.isolate(other),
            3 | 4 => world.heal(),
            5 => world.faults = world.draw(80),
            6 => world.are_feeds_stuck = true,
            7 if is_standby => world.stand(member, id, Cause::Handover, false),
            8 if is_standby => world.stand(member, id, Cause::Failover, false),
            9 if !has_witness && !world.entry(1 - member, id).is_forced => {
                world.stand(member, id, Cause::Failover, true)
            }
            _ => {}
        }
        let ms = [500, 2_000, 15_000][usize::try_from(world.draw(3)).unwrap()];
        let ms = world.draw(ms);
        world.run(ms);
    }
    world.heal();
    world.run(40_000);
    for id in [ACME, BETA] {
        let is_settled =
            |member| world.serves(member, id) && world.in_shard(member, id).unwrap().gap.is_none();
        assert!(is_settled(EU) || is_settled(US), "route {id} has no home, or a gap");
    }
    world
        .grants
        .values()
        .map(|grants| grants.windows(2).filter(|it| it[0].region != it[1].region).count())
        .sum()
}

#[test]
fn there_are_never_two_homes_whatever_is_lost_or_late() {
    let history =
        |seed| std::panic::catch_unwind(|| random_history(seed)).unwrap_or_else(|_| panic!("seed {seed}"));
    let moves: usize = (0..SEEDS).map(history).sum();
    assert!(moves > 200, "only {moves} moves");
}

#[test]
fn a_loss_from_before_the_route_has_the_floor_of_its_epoch_and_is_noted_once() {
    let mut world = World::without_routes([0; 3]);
    world.members[EU].next_token = (1 << 56) + (1 << 50);
    world.add_route(ACME, EU, true);
    let at = hapax_core::WallTime(world.now_ms - 600_000);
    let seeded = Event::SourceSeeded { id: ACME, at, position: world.members[EU].next_token.into() };
    for _copy in 0..2 {
        world.apply(US, seeded.clone()).unwrap();
        let floors: Vec<u64> =
            world.members[US].ledger.lasting_gaps().iter().map(|(_, gap)| gap.floor.as_u64()).collect();
        assert_eq!(floors, [1 << 56]);
        world.entry(US, ACME).copy.number += 1;
    }
}
