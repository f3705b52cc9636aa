//! Regions that start again, on their disks or on a copy, while members are silent. The world checks each grant.

use super::world::{ACME, AP, EU, SKEW_MS, US, World};
use crate::regions::rules::entry::Cause;
use crate::regions::rules::{Event, Phase, Sender};
use hapax_core::LogTime;
use hapax_core::regions::Side;
use hapax_wire::region::Ballot;

const SEEDS: u64 = 100;

fn for_each_seed(history: fn(World)) {
    let fails = |seed: &u64| {
        let mut world = World::new(true, [0, 1, 2].map(|bit| ((seed >> bit) & 1) * SKEW_MS));
        world.random = *seed;
        std::panic::catch_unwind(move || history(world)).is_err()
    };
    assert_eq!((0..SEEDS).filter(fails).collect::<Vec<_>>(), [0; 0], "these seeds fail");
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
            5 | 6 => world.restart(member, None),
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
    for_each_seed(|mut world| {
        disturb(&mut world, 20);
        world.heal();
        world.run(40_000);

        assert!([EU, US].into_iter().all(|member| !world.entry(member, ACME).was_set_back()));
        assert!([EU, US].into_iter().any(|member| world.serves(member, ACME) && !world.has_gap(member)));
    });
}

#[test]
fn what_a_copy_lacks_is_in_a_gap_while_the_only_member_that_knows_is_silent() {
    for_each_seed(|mut world| {
        let copy = world.members[EU].ledger.clone();
        let (knowing, ignorant) = if world.draw(2) == 0 { (AP, US) } else { (US, AP) };
        world.cut(EU, ignorant);
        world.is_cursor_lost = knowing == US;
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

#[test]
fn a_copy_that_is_recovered_before_it_is_found_out_leaves_a_lasting_gap() {
    let recovered = Event::Started { origin: 7, meta_seeded: LogTime(1) };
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
