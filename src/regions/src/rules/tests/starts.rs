//! Regions that start again, on their disks or on a copy, while members are silent. The world checks each grant.

use super::world::{ACME, AP, EU, SKEW_MS, Snapshot, US, World};
use crate::rules::entry::Cause;
use crate::rules::{Event, Phase, Sender};
use hapax_core::regions::Side;
use hapax_core::{Token, WallTime};
use hapax_wire::region::Ballot;

fn for_each_seed(seeds: u64, history: fn(World)) {
    let fails = |seed: &u64| {
        let mut world = World::new(true, [0, 1, 2].map(|bit| ((seed >> bit) & 1) * SKEW_MS));
        world.random = *seed;
        std::panic::catch_unwind(move || history(world)).is_err()
    };
    assert_eq!((0..seeds).filter(fails).collect::<Vec<_>>(), [0; 0], "these seeds fail");
}

/// Cuts, delays, restarts and gives orders at random.
fn disturb(world: &mut World, steps: usize) {
    for _ in 0..steps {
        let member = usize::from(world.draw(2) == 1);
        let other = usize::try_from(world.draw(3)).unwrap();
        let is_standby = world.entry(member, ACME).phase == Phase::Standby;
        match world.draw(10) {
            0 => world.cut(member, other),
            1 => world.isolate(other),
            2 => world.heal(),
            3 => world.faults = world.draw(80),
            4 => world.kill(member),
            5 => world.restart(member, None),
            6 => world.restart(other, None),
            7 if is_standby => world.stand(member, ACME, Cause::Handover, false),
            8 if is_standby => world.stand(member, ACME, Cause::Failover, false),
            _ => {}
        }

        let most_ms = [500, 5_000, 20_000][usize::try_from(world.draw(3)).unwrap()];
        let ms = world.draw(most_ms);
        world.run(ms);
    }
}

#[test]
fn a_restart_is_never_taken_for_a_copy_and_its_gap_closes() {
    for_each_seed(100, |mut world| {
        disturb(&mut world, 20);
        world.heal();
        world.run(40_000);

        assert!([EU, US].into_iter().all(|member| !world.entry(member, ACME).was_set_back()));
        assert!([EU, US].into_iter().any(|member| world.serves(member, ACME) && !world.has_gap(member)));
    });
}

#[test]
fn what_a_copy_lacks_is_in_a_gap_while_the_only_member_that_knows_is_silent() {
    for_each_seed(100, |mut world| {
        let copy = world.members[EU].ledger.clone();
        let (knowing, ignorant) = if world.draw(2) == 0 { (AP, US) } else { (US, AP) };
        world.cut(EU, ignorant);
        world.members[EU].is_cursor_lost = knowing == US;
        let ms = 3_000 + world.draw(30_000);
        world.run(ms);

        world.heal();
        world.isolate(knowing);
        world.restart(EU, Some(copy));
        assert_ne!(
            world.entry(knowing, ACME).vote.of(Side::First),
            world.entry(EU, ACME).vote.of(Side::First)
        );
        disturb(&mut world, 8);
        world.heal();
        world.run(40_000);
        assert!(world.entry(EU, ACME).was_set_back());
    });
}

/// Leaves only the link between the other two members, or all links, and gives them time to find a home.
fn leave_two(world: &mut World) {
    world.heal();
    let silent = usize::try_from(world.draw(4)).unwrap();
    if silent <= AP {
        world.isolate(silent);
    }

    let member = usize::from(world.draw(2) == 1);
    if world.entry(member, ACME).phase == Phase::Standby {
        let cause = if world.draw(2) == 0 { Cause::Handover } else { Cause::Failover };
        world.stand(member, ACME, cause, false);
    }
    let ms = world.draw(30_000);
    world.run(ms);
}

fn wander(world: &mut World, steps_max: u64) {
    for _ in 0..=world.draw(steps_max) {
        if world.draw(3) == 0 { disturb(world, 2) } else { leave_two(world) }
    }
}

/// Grants of which no member keeps a trace, once the `later` ones are set back too, leave the same disks as a crash.
fn leaves_trace(world: &World, snapshot: &Snapshot, later: &[Snapshot]) -> bool {
    let copy = snapshot.ledger.entry(ACME).unwrap();
    let has_granted = world.grants_of(snapshot.member, ACME) > snapshot.grants;
    let Some(side) = copy.side.filter(|_| has_granted) else { return true };

    let own = copy.vote.of(side);
    [1 - snapshot.member, AP].into_iter().any(|member| {
        let ledger = later
            .iter()
            .find(|it| it.member == member)
            .map_or(&world.members[member].ledger, |it| &it.ledger);
        own.join(ledger.entry(ACME).unwrap().vote.of(side)) != own
    })
}

/// Copies the disks of this many members, and starts them on these copies later: at once, or one after the other.
fn set_back(mut world: World, count: u64) {
    let mut members = vec![EU, US, AP];
    let mut snapshots = Vec::new();
    for taken in 0..count {
        if world.draw(3) > 0 {
            wander(&mut world, 2);
        }
        let member = members.remove(usize::try_from(world.draw(3 - taken)).unwrap());
        snapshots.insert(usize::try_from(world.draw(taken + 1)).unwrap(), world.snapshot(member));
    }
    wander(&mut world, 3);

    while let Some(snapshot) = snapshots.pop() {
        if !leaves_trace(&world, &snapshot, &snapshots) {
            return;
        }
        world.set_back(snapshot);
        if world.draw(2) == 0 {
            wander(&mut world, 2);
        }
    }
    wander(&mut world, 5);
}

#[test]
fn no_grant_is_outside_of_a_gap_whichever_member_forgets_its_votes() {
    for_each_seed(400, |world| set_back(world, 1));
}

#[test]
fn no_grant_is_outside_of_a_gap_when_two_members_are_set_back() {
    for_each_seed(400, |world| set_back(world, 2));
}

#[test]
fn no_grant_is_outside_of_a_gap_when_all_members_are_set_back() {
    for_each_seed(400, |world| set_back(world, 3));
}

#[test]
fn the_gap_of_a_copy_covers_extensions_that_both_data_regions_have_forgotten() {
    let mut world = World::new(true, [0; 3]);
    let snapshots = [EU, US].map(|member| world.snapshot(member));
    world.run(5_000);
    world.isolate(AP);
    world.run(30_000);

    let lost_at = world.clock(EU);
    world.heal();
    world.isolate(EU);
    snapshots.into_iter().for_each(|snapshot| world.set_back(snapshot));
    world.stand(US, ACME, Cause::Failover, false);
    world.run(5_000);
    world.heal();
    world.run(30_000);

    assert!(world.serves(US, ACME));
    assert!(world.members[US].table.lasting_gaps[0].1.end > lost_at);
}

#[test]
fn a_restart_of_a_voter_within_the_horizon_opens_no_gap_then_or_later() {
    for (voter, silent) in [(AP, US), (US, AP)] {
        let mut world = World::new(true, [0; 3]);
        world.isolate(silent);
        world.restart(voter, None);
        world.assert_home_stays(Some(EU));

        world.isolate(EU);
        world.run(20_000);
        world.heal();
        world.isolate(silent);
        assert!(world.until(|world| world.serves(EU, ACME)) <= 1_000 && !world.has_gap(EU));
    }
}

#[test]
fn a_start_of_the_witness_with_a_wrong_clock_does_not_put_off_a_failover() {
    let mut world = World::new(true, [0; 3]);
    world.entry(AP, ACME).note_start(WallTime(1 << 40));
    world.apply(AP, Event::Tick).unwrap();
    world.isolate(EU);
    assert!(world.until(|world| world.serves(US, ACME)) <= 15_000);
}

#[test]
fn the_loss_of_a_home_that_the_other_region_never_heard_of_leaves_a_lasting_gap() {
    let mut world = World::new(true, [0; 3]);
    world.members[US].next_token = 1 << 42;
    world.isolate(EU);
    world.until(|world| world.serves(US, ACME));

    let at = world.clock(US);
    world.apply(EU, Event::SawGeneration { id: ACME, generation: 2 }).unwrap();
    world.apply(EU, Event::SourceSeeded { id: ACME, at, position: Token::NONE }).unwrap();

    let eu = &world.members[EU];
    let [(_, gap)] = eu.ledger.lasting_gaps() else { panic!("{:?}", eu.ledger.lasting_gaps()) };
    assert_eq!(gap.end, at.after(SKEW_MS));
    assert!(eu.next_token <= gap.floor.as_u64() && gap.floor <= eu.ledger.floor);

    // Another shard of us has open records above every ceiling that eu knows.
    let position = Token::from(world.members[US].next_token);
    world.apply(EU, Event::SourceSeeded { id: ACME, at, position }).unwrap();
    let ledger = &world.members[EU].ledger;
    assert_eq!((ledger.lasting_gaps[0].1.floor, ledger.floor), (position, position));
}

#[test]
fn the_gap_of_a_start_covers_the_tokens_of_a_turn_that_the_region_hears_of_later() {
    let mut world = World::new(true, [0; 3]);
    world.members[US].next_token = 1 << 42;
    world.isolate(EU);
    world.until(|world| world.serves(US, ACME));
    world.isolate(AP);
    world.run(20_000);

    world.heal();
    world.isolate(AP);
    world.restart(EU, None);
    world.run(1_000);
    world.stand(EU, ACME, Cause::Failover, false);
    world.until(|world| world.serves(EU, ACME));

    assert!(world.entry(EU, ACME).is_drained());
    assert!(world.entry(EU, ACME).gap.unwrap().floor.as_u64() >= world.members[US].next_token);
}

#[test]
fn a_copy_that_is_recovered_before_it_is_found_out_leaves_a_lasting_gap() {
    let recovered = Event::Started { origin: 7, meta_seeded: WallTime(1) };
    for trace in ["the ledger", "a shard", "the start itself"] {
        let mut world = World::new(true, [0; 3]);
        world.members[EU].ledger.origin = 5;
        let copy = world.members[EU].ledger.clone();
        world.cut(EU, US);
        world.run(5_000);

        world.heal();
        world.isolate(AP);
        world.restart(EU, Some(copy.clone()));
        if trace != "the start itself" {
            world.until(|world| world.serves(EU, ACME));
        }
        if trace != "the ledger" {
            world.members[EU].ledger = copy;
        }
        world.kill(EU);
        world.apply(EU, recovered.clone()).unwrap();
        if trace == "a shard" {
            world.apply(EU, Event::FoundTable(world.members[EU].table.clone().into())).unwrap();
        }

        world.heal();
        world.cut(EU, AP);
        world.until(|world| world.serves(US, ACME) && !world.has_gap(US));
        assert_eq!(world.members[US].table.lasting_gaps.len(), 1, "from {trace}");
    }
}

#[test]
fn a_late_ballot_gets_no_promise_from_an_unconfirmed_start() {
    let mut world = World::new(true, [0; 3]);
    let ballot = Box::new(Ballot { extension: None, report: world.report(US, ACME) });
    let asked = Event::AskedToVote { id: ACME, sender: Sender { side: Side::Second, generation: 1 }, ballot };
    world.restart(EU, None);
    world.apply(EU, asked.clone()).unwrap();

    world.apply(EU, Event::SawGeneration { id: ACME, generation: 2 }).unwrap();
    assert!(world.apply(EU, asked).unwrap_err().text.contains("asks the other members first"));
}
