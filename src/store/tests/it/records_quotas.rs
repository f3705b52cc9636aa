//! The counts for quotas are stored with the records, and are those of the records after every start.

use crate::records_support::{Home, Replica, address, apply_entry, batch, claim, complete, release, renew};
use crate::windows_support::{LASTING_MS, forget, held, pass, run, tiny};
use hapax_core::command::ForgetMode;
use hapax_core::quota::{Covered, Usage};
use hapax_core::{Command, Operation, QuotaLedger, Tenant, Token};
use hapax_store::disk::SimDisk;
use hapax_store::records::engine::{EngineSpace, Merges, open_engine};
use hapax_store::records::{Counting, EngineConfig, MemoryEngine};
use std::ops::Bound;
use std::sync::Arc;

const HOUR_MS: u64 = 3_600_000;

fn homes() -> Vec<(&'static str, Home)> {
    Home::all().into_iter().chain([("tiny windows", tiny())]).collect()
}

fn start(home: &Home) -> Replica {
    let replica = home.replica();
    replica.shard.count_quotas(Counting::FromStart);
    replica
}

fn restart(mut replica: Replica, home: &Home) -> Replica {
    replica.sync();
    drop(replica);
    start(home)
}

fn names() -> (Tenant, Operation) {
    (Tenant::new("acme/merchant-42").expect("valid"), Operation::new("payments.charge").expect("valid"))
}

/// `None` until the records are counted.
fn usage(replica: &Replica) -> Option<Usage> {
    let (tenant, operation) = names();
    replica.shard.with_quotas(|quotas| quotas.usage(&tenant, &operation)).flatten()
}

fn records(replica: &Replica) -> Option<u64> {
    usage(replica).map(|usage| usage.records)
}

fn count_all(replica: &Replica) -> usize {
    std::iter::repeat_with(|| replica.shard.count_page().expect("no error"))
        .take_while(|had_page| *had_page)
        .count()
}

/// A store that was used by a test, opened without its replica.
fn with_space<T>(home: &Home, use_it: impl FnOnce(&dyn EngineSpace) -> T) -> T {
    let (dir, config) = (home.dir.join("fjall"), EngineConfig { windows: None, ..EngineConfig::default() });
    let engine =
        open_engine(&home.config.kind, &dir, &config, &Arc::new(Merges::default()), &[]).expect("no error");
    let name = engine
        .space_names()
        .expect("no error")
        .into_iter()
        .find(|name| name != "catalog")
        .expect("a replica");
    let used = use_it(engine.space(&name).expect("no error").as_ref());
    engine.sync().expect("no error");
    used
}

fn stored_rows(home: &Home) -> Vec<(bytes::Bytes, bytes::Bytes)> {
    let (from, to) = (Bound::Included(&[0xF8][..]), Bound::Excluded(&[0xF9][..]));
    with_space(home, |space| {
        space.view().expect("no error").rows(from, to).map(|row| row.expect("a row")).collect()
    })
}

/// Every state of a record, with ends in many sections.
fn commands(replica: &Replica, round: u64) -> Vec<Command> {
    let command = |n: u64| {
        let key = (round * 7 + n * 13) % 50;
        let token = replica.shard.get(&address(key)).expect("no error").map_or(Token::from(1), |it| it.token);
        match (round + n) % 6 {
            0..=2 => claim(key, round * 100 + n + 1, 90_000),
            3 => complete(key, token, b"paid", (key + 1) * HOUR_MS),
            4 => release(key, token),
            _ => renew(key, token, round, 90_000, key.is_multiple_of(5)),
        }
    };
    (0..20).map(command).collect()
}

#[test]
fn after_each_crash_the_counts_are_there_at_once_and_are_those_of_the_records() {
    for (name, home) in homes() {
        let (mut replica, mut log, mut seen) = (start(&home), Vec::new(), Usage::default());
        for round in 0..120 {
            // Whole slots, so that no record counts beyond its end.
            let time =
                if round % 10 == 9 { (round / 10 + 1) * 5 * HOUR_MS } else { replica.state.time.0 + 1 };
            log.push(batch(time, commands(&replica, round)));
            replica.apply(log.last().expect("an entry"));
            match round % 4 {
                0 => replica.write(),
                1 => replica.sync(),
                _ => (),
            }
            if round % 7 != 6 {
                continue;
            }
            let before = usage(&replica).expect("counted");
            drop(replica);
            replica = start(&home);
            for (entry, index) in
                log.iter().zip(1..).skip(usize::try_from(replica.state.index).expect("no error"))
            {
                apply_entry(&replica.shard, &mut replica.state, entry, index);
            }
            let mut counted = QuotaLedger::new();
            counted.advance(replica.state.time);
            replica.contents().iter().for_each(|(address, record)| counted.add(address, record));
            let (tenant, operation) = names();
            assert_eq!(usage(&replica), Some(before), "{name}, round {round}");
            assert_eq!(before, counted.usage(&tenant, &operation), "{name}, round {round}");
            seen = Usage {
                inflight: seen.inflight.max(before.inflight),
                records: seen.records.max(before.records),
            };
        }
        assert!(seen.inflight > 5 && seen.records > 20, "{name}: {seen:?}");
    }
}

#[test]
fn a_count_goes_on_where_it_was_and_an_idle_replica_stores_its_result() {
    for (name, home) in homes() {
        let mut replica = home.replica();
        run(&mut replica, 0..600, LASTING_MS);
        replica = restart(replica, &home);
        assert_eq!(records(&replica), None, "{name}");
        assert!(replica.shard.count_page().expect("no error"));
        run(&mut replica, 600..610, LASTING_MS);

        replica = restart(replica, &home);
        let covered = replica.shard.with_quotas(|quotas| quotas.covered());
        assert_eq!(covered, Some(Covered::UpTo(Some(address(255).canonical().to_vec()))), "{name}");
        replica.sync();
        assert_eq!(count_all(&replica), 2, "{name}");
        assert_eq!(records(&restart(replica, &home)), Some(610), "{name}");
    }
}

#[test]
fn an_idle_replica_stores_how_far_a_count_has_come() {
    let home = Home::memory(MemoryEngine::new(), SimDisk::new());
    let mut replica = home.replica();
    run(&mut replica, 0..600, LASTING_MS);
    replica = restart(replica, &home);
    assert!(replica.shard.count_page().expect("no error"));

    replica = restart(replica, &home);
    assert_eq!(count_all(&replica), 2);
    assert_eq!(records(&replica), Some(600));
}

#[test]
fn a_snapshot_is_counted_while_it_arrives() {
    for (name, home) in homes() {
        let mut source = Home::memory(MemoryEngine::new(), SimDisk::new()).replica();
        run(&mut source, 0..300, LASTING_MS);
        source.sync();

        let mut replica = start(&home);
        run(&mut replica, 1_000..1_005, LASTING_MS);
        let mut sink = replica.shard.install().expect("no error");
        source
            .shard
            .view()
            .expect("no error")
            .chunks()
            .for_each(|chunk| sink.write(&chunk.expect("no error")).expect("no error"));
        sink.finish().expect("no error");
        assert_eq!(records(&replica), Some(300), "{name}");
        assert_eq!(records(&restart(replica, &home)), Some(300), "{name}");
    }
}

#[test]
fn counts_from_before_a_time_without_quotas_are_not_used() {
    for (name, home) in homes() {
        let mut replica = start(&home);
        run(&mut replica, 0..10, 100 * HOUR_MS);
        replica.sync();
        replica.shard.count_quotas(Counting::Off);
        (0..10).for_each(|key| forget(&mut replica, key, ForgetMode::Reset));
        run(&mut replica, 10..13, LASTING_MS);
        replica.shard.count_quotas(Counting::FromNow);
        count_all(&replica);
        assert_eq!(records(&restart(replica, &home)), Some(3), "{name}");
    }
}

/// 0.2.0 leaves the rows as they are, and writes further batches.
#[test]
fn counts_that_an_older_release_has_not_kept_up_or_that_are_damaged_are_made_again() {
    for is_damaged in [false, true] {
        let home = held();
        let mut replica = start(&home);
        run(&mut replica, 0..10, 100 * HOUR_MS);
        replica.sync();
        drop(replica);
        let old = stored_rows(&home);

        let mut replica = start(&home);
        run(&mut replica, 10..15, 100 * HOUR_MS);
        replica.sync();
        drop(replica);
        let rows: Vec<_> = match is_damaged {
            false => old.into_iter().map(|(key, value)| (key, Some(value))).collect(),
            true => vec![(old[1].0.clone(), Some(old[0].1.clone()))],
        };
        with_space(&home, |space| space.write(&rows).expect("no error"));

        let replica = start(&home);
        assert_eq!(records(&replica), None);
        count_all(&replica);
        assert_eq!(records(&restart(replica, &home)), Some(15));
    }
}

#[test]
fn the_rows_go_with_their_records_and_with_the_last_quota() {
    let home = held();
    let mut replica = start(&home);
    (0..5).for_each(|n| run(&mut replica, n * 10..n * 10 + 10, (n + 1) * 6 * HOUR_MS));
    replica.sync();
    drop(replica);
    assert_eq!(stored_rows(&home).len(), 1 + 5, "the mark, and a section for each retention");

    let mut replica = start(&home);
    pass(&mut replica, 19 * HOUR_MS);
    assert_eq!(records(&replica), Some(20));
    drop(replica);
    assert_eq!(stored_rows(&home).len(), 1 + 2);

    let mut replica = home.replica();
    replica.shard.count_quotas(Counting::Off);
    pass(&mut replica, 1);
    drop(replica);
    assert_eq!(stored_rows(&home), []);
}
