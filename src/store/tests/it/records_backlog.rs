//! Tables that wait for a merge: they stop no shard for good, hold up no other shard, and never become too many.

use crate::records_merges::tables;
use crate::records_support::{Home, ID, Replica, apply_entry, at, batch, claim, complete, state_of, token};
use hapax_store::disk::{Disk as _, SimDisk};
use hapax_store::log::GroupId;
use hapax_store::records::EngineKind;
use std::sync::Arc;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

const TEST_TIMEOUT: Duration = Duration::from_secs(300);
const SECOND: GroupId = GroupId { shard: ID.shard + 1, replica: ID.replica };

/// Runs a test that may block for ever.
fn in_time(test: impl FnOnce() + Send + 'static) {
    let (running, ended) = channel::<()>();
    let thread = std::thread::spawn(move || {
        let _running = running;
        test();
    });
    assert_eq!(
        ended.recv_timeout(TEST_TIMEOUT),
        Err(RecvTimeoutError::Disconnected),
        "the writer is blocked"
    );
    thread.join().expect("the test passes");
}

/// A store whose first shard has been written once, and its second shard.
fn second_shard(home: &Home) -> Replica {
    let mut first = home.replica();
    first.apply(&batch(1, vec![claim(0, 1, 1_000_000)]));
    first.sync();
    Replica::new(first.store, first.writer, SECOND).expect("the shard opens")
}

/// Completes 50 keys that lie all over the shard, with 2 kB each: enough for a table.
fn keep_a_table(replica: &mut Replica, round: u64) {
    let keys = || (10..60).map(|n| n * 1_000 + round);
    let index = replica.state.index + 1;
    replica.apply(&batch(1, keys().map(|key| claim(key, key + 1, 1_000_000)).collect()));

    let done = keys().zip(0u32..).map(|(key, at)| complete(key, token(index, at), &[7; 2_000], 1_000_000));
    replica.apply(&batch(1, done.collect()));
}

fn write_all(replica: &mut Replica) {
    while replica.shard.stats().pending_bytes > 0 {
        replica.write();
        std::thread::yield_now();
    }
}

/// Each batch fills several merged tables, and fjall takes one step for it.
#[test]
fn a_shard_whose_merges_need_more_steps_than_it_has_batches_goes_on() {
    const ROUNDS: u64 = 90;
    in_time(|| {
        let mut home = Home::real(EngineKind::Fjall);
        home.config.engine.merged_table_bytes = 24 << 10;
        let mut replica = second_shard(&home);

        for round in 0..ROUNDS {
            keep_a_table(&mut replica, round);
            write_all(&mut replica);
        }
        assert_eq!(replica.contents().len() as u64, ROUNDS * 50);
    });
}

/// fjall counts the waiting tables in one byte, and does not open with more.
#[test]
fn a_shard_whose_merge_has_no_room_stops_before_200_tables_and_holds_up_no_other() {
    in_time(|| {
        let mut home = Home::real(EngineKind::Fjall);
        // The engine's files are real. This disk has the others, and room for batches but not for merges.
        let disk = SimDisk::new();
        home.dir
            .ancestors()
            .collect::<Vec<_>>()
            .iter()
            .rev()
            .for_each(|dir| disk.create_dir(dir).expect("made"));
        std::fs::create_dir_all(&home.dir).expect("a directory");
        disk.limit_capacity(Some(4 << 20));
        home.disk = Arc::new(disk.clone());
        home.config.reserve_bytes = 1 << 20;
        // One flushes while the other waits in a merge.
        home.config.engine.worker_threads = 2;
        let mut second = second_shard(&home);

        let mut rounds = 0..1_000;
        while tables(&home.dir) < 150 {
            keep_a_table(&mut second, rounds.next().expect("each batch adds a table"));
            write_all(&mut second);
        }
        for round in rounds.take(120) {
            if second.shard.stats().pending_bytes < 1 << 20 {
                keep_a_table(&mut second, round);
            }
            second.write();
            second.write();
        }
        assert!(second.shard.stats().pending_bytes > 0);
        assert!(tables(&home.dir) < 200, "{} tables", tables(&home.dir));

        let first = second.store.shard(ID).expect("open");
        let mut state = state_of(ID, &first.applied());
        apply_entry(&first, &mut state, &batch(1, vec![claim(1, 1, 1_000_000)]), 2);
        while first.durable() != at(2) {
            second.write();
        }
        drop(first);

        let durable = second.shard.durable();
        second.store.close();
        assert_eq!(second.writer.step(second.now_ms).expect("no error"), None, "the rest stays in the log");
        drop(second);

        disk.limit_capacity(None);
        let (store, writer) = home.open().expect("the store opens");
        let mut second = Replica::new(store, writer, SECOND).expect("the shard opens");
        assert!(second.shard.applied().position.map(|it| it.index) >= durable.map(|it| it.index));
        keep_a_table(&mut second, 1_000_000);
        write_all(&mut second);
    });
}
