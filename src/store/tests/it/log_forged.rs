//! Somebody stores results that look like records of the log, and waits for a crash. Segments are used again, so the
//! bytes of old payloads stand behind the last write, where recovery looks for more.

use std::sync::Arc;

use crate::log_support::bytes::{SegmentPosition, vote};
use crate::log_support::{IdleWrite, Node, at, entry, gid, segments, small};
use bytes::Bytes;
use hapax_store::disk::SimDisk;
use hapax_store::log::{LogConfig, LogEntry, LogError};

type Nonce = [u8; 16];

const BLOCK: usize = 512;
const NEEDLE: &[u8] = b"begin the forged write here";

/// The group whose vote is to be changed.
const VICTIM: u32 = 1;

fn config(nonce: Nonce) -> LogConfig {
    LogConfig { nonce: Arc::new(move || nonce), ..small() }
}

/// The payload that is stored, and where the newest segment has it when the power goes: always the same way.
fn live(nonce: Nonce, payload: &[u8]) -> (SimDisk, Vec<u8>, u64) {
    let disk = SimDisk::new();
    let node = Node::open(&disk, config(nonce), IdleWrite::Never).expect("it opens");
    let (caller, other) = (node.group(gid(2)), node.group(gid(3)));
    node.run(node.group(gid(VICTIM)).save_vote(Bytes::from_static(b"honest"))).expect("saved");
    let stored = |index| LogEntry { term: 1, index, payload: Bytes::copy_from_slice(payload) };
    for index in 1..30 {
        node.append(&caller, vec![stored(index)]).expect("appended");
    }
    node.run(caller.purge_to(at(1, 29))).expect("purged");
    let stored_in = segments(&disk).pop();
    let used_again = (1..200).find_map(|index| {
        node.append(&other, vec![entry(gid(3), 1, index, 3000)]).expect("appended");
        node.run(other.purge_to(at(1, index))).expect("purged");
        let newest = segments(&disk).pop().filter(|newest| Some(newest) > stored_in.as_ref())?;
        let bytes = disk.contents(&newest).expect("it exists");
        bytes.windows(NEEDLE.len()).any(|window| window == NEEDLE).then_some((newest, bytes))
    });
    let (newest, bytes) = used_again.expect("a segment that is used again");
    let name = newest.file_stem().expect("a name").to_string_lossy().into_owned();
    (disk, bytes, u64::from_str_radix(&name, 16).expect("an id"))
}

/// What becomes of the victim when the stored bytes are made for `guess`.
fn attack(nonce: Nonce, guess: Nonce) -> Result<Option<Bytes>, LogError> {
    let mut payload = vec![b'.'; 8000];
    payload[4000..4000 + NEEDLE.len()].copy_from_slice(NEEDLE);
    let (_, bytes, segment) = live(nonce, &payload);
    // The last of them: it is the furthest from being overwritten.
    let needle = bytes.windows(NEEDLE.len()).rposition(|window| window == NEEDLE).expect("it is there");
    let start = needle.next_multiple_of(BLOCK);
    let place =
        SegmentPosition { segment, offset: start, synced_end: (segment, start as u64), first_segment: 1 };
    let forged = vote(&guess, &place, gid(VICTIM), b"forged");
    let at = 4000 + start - needle;
    payload[at..at + forged.len()].copy_from_slice(&forged);
    let (disk, bytes, again) = live(nonce, &payload);
    assert!(again == segment && bytes[start..].starts_with(&forged), "it stands where it was made for");
    disk.crash(1);
    let node = Node::open(&disk, config(nonce), IdleWrite::Never).expect("it opens");
    assert_eq!(node.log.stats().damages > 0, node.group(gid(VICTIM)).state().is_err());
    node.group(gid(VICTIM)).state().map(|state| state.vote)
}

#[test]
fn a_stored_payload_never_passes_for_a_record() {
    let nonce = *b"sixteen of them.";
    // Whoever knew the nonce could do it: so it is the nonce that keeps others from it.
    let known = attack(nonce, nonce);
    assert!(!matches!(&known, Ok(Some(vote)) if vote == "honest"), "{known:?}");
    for guess in [[0; 16], *b"sixteen of them!", *b"Sixteen of them."] {
        let vote = attack(nonce, guess).expect("the victim is whole");
        assert_eq!(vote, Some(Bytes::from_static(b"honest")));
    }
}
