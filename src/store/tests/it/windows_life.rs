//! The life of records in windows: they are found, joined and converted, and leave the disk in time.

use crate::records_support::{Home, Replica, address};
use crate::windows_support::{
    BY_AGE, LASTING_MS, files, forget, has_result, held, parts, pass, reclaim, run, tables, tiny, until, with,
};
use hapax_core::StateKind;
use hapax_core::command::ForgetMode;
use hapax_store::records::{Look, WindowConfig};

fn kind(replica: &Replica, key: u64) -> StateKind {
    let record = replica.shard.get(&address(key)).expect("a read");
    record.map_or(StateKind::Absent, |record| record.kind_at(replica.state.time))
}

fn warm(home: &Home) -> Replica {
    let mut replica = home.replica();
    until(&mut replica, "the filters are complete", |it| it.shard.is_filter_complete());
    replica
}

#[test]
fn after_a_start_sealed_keys_are_never_absent_and_new_ones_read_no_window() {
    let home = with(Some(BY_AGE));
    let mut replica = home.replica();
    for window in 0..30 {
        run(&mut replica, window * 400..(window + 1) * 400, LASTING_MS);
        reclaim(&mut replica);
    }
    drop(replica);

    let replica = warm(&home);
    let is_read = |key: &u64| matches!(replica.shard.look(&address(*key)), Look::OnDisk);
    assert_eq!(replica.shard.stats().windows, 30);
    assert_eq!((0..12_000).filter(is_read).count(), 12_000);
    assert!((0..12_000).step_by(7).all(|key| kind(&replica, key) == StateKind::Completed));
    // Their names sort among those of the stored ones.
    let in_vain = (1_000_000..1_100_000).map(|key| key * 1_000).filter(is_read).count();
    assert!(in_vain < 200, "{in_vain} of 100,000");
}

#[test]
fn windows_are_joined_and_a_reset_record_does_not_come_back() {
    let home = tiny();
    let mut replica = home.replica();
    for window in 0..60 {
        run(&mut replica, window * 5..(window + 1) * 5, LASTING_MS);
        if window >= 20 {
            forget(&mut replica, (window - 20) * 5, ForgetMode::Reset);
        }
        replica.sync();
        pass(&mut replica, 2_000);
        until(&mut replica, "the head is sealed", |it| {
            it.shard.stats().windows > usize::try_from(window).unwrap().min(25)
        });
    }
    until(&mut replica, "windows are joined", |it| it.shard.stats().windows <= 32);
    drop(replica);

    let replica = warm(&home);
    for key in 0..300 {
        let is_reset = key < 200 && key % 5 == 0;
        assert_eq!(
            kind(&replica, key),
            if is_reset { StateKind::Absent } else { StateKind::Completed },
            "{key}"
        );
    }
    assert_eq!(replica.contents().len(), 260);
}

/// The keys ascend, so no later record lands beside the deleted ones, and those are too few to be worth a rewrite.
#[test]
fn an_expired_erased_or_reset_result_leaves_the_tables_of_a_busy_shard_in_time() {
    let home = with(Some(BY_AGE));
    let mut replica = home.replica();
    run(&mut replica, 0..300, LASTING_MS);
    run(&mut replica, 300..301, 500);
    run(&mut replica, 301..600, LASTING_MS);
    reclaim(&mut replica);
    forget(&mut replica, 10, ForgetMode::Erase);
    forget(&mut replica, 590, ForgetMode::Reset);
    assert!([10, 300, 590].iter().all(|key| has_result(tables(&home), *key)));

    for (step, ms) in [(1, BY_AGE.head_age_ms), (2, BY_AGE.linger_ms)] {
        run(&mut replica, step * 1_000..step * 1_000 + 50, LASTING_MS);
        pass(&mut replica, ms);
        until(&mut replica, "the head is sealed", |it| {
            it.shard.stats().windows > usize::try_from(step).unwrap()
        });
    }
    until(&mut replica, "they are gone", |_| {
        ![10, 300, 590].iter().any(|key| has_result(tables(&home), *key))
    });
    assert!([9, 299, 591].iter().all(|key| has_result(tables(&home), *key)));
    assert_eq!(
        [10, 300, 590].map(|key| kind(&replica, key)),
        [StateKind::Spent, StateKind::Absent, StateKind::Absent]
    );
}

#[test]
fn a_result_that_is_stored_again_for_a_shorter_time_does_not_stay_for_the_longer() {
    let home = with(Some(BY_AGE));
    let mut replica = home.replica();
    run(&mut replica, 0..50, LASTING_MS);
    reclaim(&mut replica);
    let first = parts(&home, "table").remove(0);
    forget(&mut replica, 7, ForgetMode::Reset);
    run(&mut replica, 7..8, BY_AGE.head_age_ms + BY_AGE.linger_ms);
    pass(&mut replica, BY_AGE.head_age_ms);
    until(&mut replica, "the head is sealed", |it| it.shard.stats().windows == 2);
    pass(&mut replica, BY_AGE.linger_ms);
    until(&mut replica, "the first copy is gone", |_| !first.exists());
}

#[test]
fn a_renewed_journal_has_no_old_result_and_the_store_opens() {
    let home = with(Some(BY_AGE));
    let mut replica = home.replica();
    run(&mut replica, 0..2, LASTING_MS);
    replica.sync();
    forget(&mut replica, 0, ForgetMode::Erase);
    reclaim(&mut replica);
    until(&mut replica, "no table has it", |_| !has_result(tables(&home), 0));
    assert!(has_result(files(&home.dir), 0), "the journal has it");

    replica.store.renew_journal().expect("renewed");
    until(&mut replica, "no file has it", |_| !has_result(files(&home.dir), 0));
    drop(replica);
    let replica = home.replica();
    assert_eq!([0, 1].map(|key| kind(&replica, key)), [StateKind::Spent, StateKind::Completed]);
}

#[test]
fn a_shard_whose_records_have_all_ended_has_no_window_left() {
    let home = tiny();
    let mut replica = home.replica();
    for window in 0..8 {
        run(&mut replica, window * 30..(window + 1) * 30, 5_000);
        reclaim(&mut replica);
    }
    assert!(parts(&home, "table").len() >= 8);
    pass(&mut replica, 6_000);
    let is_gone = |ending| parts(&home, ending).is_empty();
    until(&mut replica, "the files are gone", |_| is_gone("table") && is_gone("filter"));
    assert_eq!(replica.shard.stats().windows, 0);
}

#[test]
fn a_held_store_gets_no_window_and_is_converted_later_through_restarts() {
    let mut home = held();
    home.config.engine.merged_table_bytes = 16 << 10;
    let mut replica = home.replica();
    for part in 0..10 {
        run(&mut replica, part * 300..(part + 1) * 300, LASTING_MS);
        replica.sync();
    }
    reclaim(&mut replica);
    assert!(parts(&home, "table").is_empty());
    let mut expected = replica.contents();
    let plain_bytes = replica.store.size_bytes();
    drop(replica);

    home.config.engine.windows = Some(WindowConfig { head_bytes: 4 << 10, part_bytes: 4 << 10, ..BY_AGE });
    for start in 0..5 {
        let mut replica = home.replica();
        assert_eq!(replica.contents(), expected, "start {start}");
        // One that is converted by now, and one that is not.
        for key in [start, 2_999 - start] {
            forget(&mut replica, key, ForgetMode::Reset);
            expected.remove(&address(key));
        }
        replica.sync();
        let written = parts(&home, "table").len();
        until(&mut replica, "it goes on", |it| {
            parts(&home, "table").len() > written + 3 || it.shard.stats().head_bytes < 30_000
        });
    }

    let mut replica = home.replica();
    until(&mut replica, "all is converted", |it| it.shard.stats().head_bytes < 30_000);
    assert_eq!(replica.contents(), expected);
    // One for all converted rows, and at most one for each start.
    assert!(replica.shard.stats().windows <= 7 && plain_bytes > 400_000, "{:?}", replica.shard.stats());
}

#[test]
fn windows_without_memory_for_their_filters_are_read_and_say_so() {
    let mut home = with(Some(BY_AGE));
    let mut replica = home.replica();
    for part in 0..5 {
        run(&mut replica, part * 1_000..(part + 1) * 1_000, LASTING_MS);
    }
    reclaim(&mut replica);
    drop(replica);

    home.config.memory_bytes = 8 << 10;
    let mut replica = home.replica();
    replica.sync();
    let stats = replica.shard.stats();
    assert!(stats.is_filter_full && stats.filter_bytes <= 8 << 10, "{stats:?}");
    assert!((0..5_000).all(|key| kind(&replica, key) == StateKind::Completed));
}
