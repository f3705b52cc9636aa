//! What is in doubt costs by the size of the answer, however many other records there are.

use crate::records_support::{Home, Replica, address, batch, claim, renew, token};
use hapax_core::{Address, LogTime};
use hapax_store::disk::SimDisk;
use hapax_store::records::MemoryEngine;

/// Of these keys, every `step`th is marked, and has lapsed without being written again.
fn lapsed(engine: &MemoryEngine, keys: u32, step: usize) -> Replica {
    let mut replica = Home::memory(engine.clone(), SimDisk::new()).replica();
    for first in (0..keys).step_by(500) {
        let index = replica.state.index + 1;
        let of_entry = (first..first + 500).map(u64::from);
        replica.apply(&batch(1, of_entry.clone().map(|key| claim(key, key + 1, 100)).collect()));
        let marked =
            of_entry.zip(0..).step_by(step).map(|(key, at)| renew(key, token(index, at), 1, 100, true));
        replica.apply(&batch(1, marked.collect()));
    }
    replica.apply(&batch(200, Vec::new()));
    replica.sync();
    replica
}

/// The addresses of a page, and where the next one starts.
fn page(
    replica: &Replica,
    after: Option<u64>,
    limit: usize,
    is_wanted: impl Fn(&Address) -> bool,
) -> (Vec<Address>, Option<Address>) {
    let after = after.map(address);
    let after = after.as_ref().map(Address::canonical);
    let (page, _) = replica.shard.scan_doubts_at(&[Vec::new()], after, limit, is_wanted).expect("a page");
    let next = page.next.map(|next| Address::from_canonical(&next).expect("an address"));
    (page.rows.into_iter().map(|(address, _)| address).collect(), next)
}

#[test]
fn a_page_reads_only_its_rows_and_a_count_reads_none() {
    let engine = MemoryEngine::new();
    let replica = lapsed(&engine, 2_000, 100);
    let before = engine.rows_viewed();
    assert_eq!(replica.shard.in_doubt(LogTime(200)), (20, Some(LogTime(101))));
    assert_eq!(engine.rows_viewed(), before);
    let first = page(&replica, None, 3, |_| true);
    assert_eq!(first, ([0, 100, 200].map(address).to_vec(), Some(address(200))));
    assert_eq!(page(&replica, Some(1_750), 3, |_| true), ([1_800, 1_900].map(address).to_vec(), None));
    assert_eq!(engine.rows_viewed() - before, 5);
}

#[test]
fn records_in_doubt_that_are_not_wanted_are_not_read() {
    let engine = MemoryEngine::new();
    let replica = lapsed(&engine, 4_500, 1);
    let (before, wanted) = (engine.rows_viewed(), address(4_200));
    assert_eq!(page(&replica, None, 10, |it| *it == wanted), (Vec::new(), Some(address(3_999))));
    assert_eq!(page(&replica, Some(3_999), 10, |it| *it == wanted), (vec![wanted.clone()], None));
    assert_eq!(engine.rows_viewed() - before, 1);
}

#[test]
fn a_doubt_that_begins_after_the_log_time_is_only_among_all_doubts() {
    let mut replica = Home::memory(MemoryEngine::new(), SimDisk::new()).replica();
    let index = replica.state.index + 1;
    replica.apply(&batch(1, vec![claim(7, 8, 100)]));
    replica.apply(&batch(1, vec![renew(7, token(index, 0), 1, 100, true)]));
    assert_eq!(page(&replica, None, 10, |_| true), (Vec::new(), None));
    let (all, _) = replica.shard.scan_all_doubts(&[Vec::new()], None, 10).expect("a page");
    assert_eq!(all.rows.into_iter().map(|(address, _)| address).collect::<Vec<_>>(), [address(7)]);
}
