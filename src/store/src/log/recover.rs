//! Reads the whole log when it is opened.
//!
//! Contract: every synced write counts, in order. An incomplete last write is discarded: it was never acknowledged.
//! Damage to data known to have been synced is never discarded: the groups that may have lost a record are quarantined.
//! Opening twice gives the same result.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, OpenMode};

use super::error::LogError;
use super::format::{Previous, SegmentPosition};
use super::opened::{Opened, SEGMENT_BYTES_MAX};
use super::replay::Replay;
use super::scan::{self, Affected, Damage, Ending, Scan, scan};
use super::segment::{FileName, is_no_room};
use super::types::GroupId;

/// The result of reading the log.
pub(super) struct Recovered {
    /// The segments in use, oldest first.
    pub(super) segments: Vec<Opened>,
    /// Files to retire: segments freed before the last crash, and free files.
    pub(super) given_up: Vec<(u64, Arc<dyn DiskFile>)>,
    pub(super) free: Vec<u64>,
    /// Segments without a write, to be removed before a new one is created.
    pub(super) empty: Vec<u64>,
    /// The highest id in any file name, or 0.
    pub(super) last_id: u64,
    pub(super) end: End,
    pub(super) replay: Replay,
    /// Damage to synced data.
    pub(super) damages: Vec<Damage>,
}

/// The end of the log.
#[derive(Clone, Debug, Default)]
pub(super) struct End {
    /// The end of the last accepted write.
    pub(super) position: SegmentPosition,
    /// The last accepted write.
    pub(super) previous: Option<Previous>,
    /// Whether that write has records, so that nothing records its end yet.
    pub(super) unnamed: bool,
}

/// Enough for a segment's header and the first write header, whatever the block size.
const HEAD_BYTES: u64 = 192 << 10;

/// Reads the log in `dir`.
///
/// # Errors
/// [`LogError::Io`], [`LogError::Version`] for a log in another format, or [`LogError::Unreadable`]; nothing has been
/// modified in these cases.
pub(super) fn recover(disk: &dyn Disk, dir: &Path, refuse_unreadable: bool) -> Result<Recovered, LogError> {
    let names = disk.list(dir).map_err(LogError::io("list the log's directory"))?;
    let names: Vec<FileName> = names.iter().filter_map(|name| FileName::parse(name)).collect();
    let last_id = names.iter().map(|name| name.id()).max().unwrap_or(0);
    let mut logs: Vec<u64> =
        names.iter().filter(|name| matches!(name, FileName::Log(_))).map(|n| n.id()).collect();
    logs.sort_unstable();
    let free = names.iter().filter(|name| matches!(name, FileName::Free(_))).map(|name| name.id()).collect();
    let logs = logs.into_iter().map(|id| Opened::open(disk, dir, id)).collect::<Result<Vec<_>, _>>()?;

    let new_from = match names.iter().find(|name| matches!(name, FileName::New(_))) {
        Some(name) => name.id(),
        None => begin_version(disk, dir, last_id + 1)?,
    };
    let (replay, damages) = (Replay::default(), Vec::new());
    let mut reader = Reader { disk, dir, refuse_unreadable, new_from, replay, damages };
    let (mut logs, newest) = reader.find_newest(logs)?;
    let first_segment =
        newest.scan.writes.iter().map(|write| write.write_header.first_segment).max().unwrap_or(0);
    let segments = logs.split_off(logs.partition_point(|segment| segment.id < first_segment));
    if first_segment > 0 && segments.first().map(|segment| segment.id) != Some(first_segment) {
        reader.missing(SegmentPosition { segment: first_segment, offset: 0 });
    }
    let empty = newest.empty.clone();
    let (segments, end) = reader.read_all(segments, newest)?;
    Ok(Recovered {
        segments,
        given_up: logs.into_iter().map(|segment| (segment.id, segment.file)).collect(),
        free,
        empty,
        last_id,
        end,
        replay: reader.replay,
        damages: reader.damages,
    })
}

/// Durably records that segments have the current version from `id` on, before the first such segment is created.
/// Returns the id from which this is certain.
fn begin_version(disk: &dyn Disk, dir: &Path, id: u64) -> Result<u64, LogError> {
    match disk.open(&FileName::New(id).path(dir), OpenMode::CreateNew) {
        Ok(_) => disk.sync_dir(dir).map(|()| id).map_err(LogError::io("sync the log's directory")),
        // Open the log even if the disk is full. The next opening tries again.
        Err(error) if is_no_room(&error) => Ok(u64::MAX),
        Err(error) => Err(LogError::io("note the version of the log")(error)),
    }
}

/// The newest segment with an accepted write, and its bytes.
#[derive(Default)]
struct Newest {
    /// Its writes, without discarded ones.
    scan: Scan,
    bytes: Vec<u8>,
    /// Damage to synced data.
    damages: Vec<Damage>,
    /// Ids of newer segments whose only write was discarded: they were being created when power failed.
    empty: Vec<u64>,
    /// The last position known to have been synced.
    synced_end: SegmentPosition,
    /// Whether a crash tore the header off an otherwise complete first write.
    lacks_header: bool,
}

struct Reader<'a> {
    disk: &'a dyn Disk,
    dir: &'a Path,
    refuse_unreadable: bool,
    /// Segments from this id on get their header before their name. If the header is missing, the segment is damaged.
    new_from: u64,
    replay: Replay,
    damages: Vec<Damage>,
}

impl Reader<'_> {
    fn scan(&self, segment: &mut Opened, bytes: &[u8], ending: Option<&Ending>) -> Result<Scan, LogError> {
        let scanned = scan(segment.id, bytes, ending, segment.id < self.new_from)?;
        segment.seeds = scanned.seeds(segment.id);
        Ok(scanned)
    }

    /// Finds the newest segment with an accepted write, and removes the empty ones from `logs`. An empty segment still
    /// shows how far its predecessor was synced, which distinguishes a torn tail from damage.
    fn find_newest(&self, mut logs: Vec<Opened>) -> Result<(Vec<Opened>, Newest), LogError> {
        let mut newest = Newest::default();
        while let Some(segment) = logs.last_mut() {
            let bytes = segment.read(SEGMENT_BYTES_MAX, self.refuse_unreadable)?;
            let offset = (newest.synced_end.segment == segment.id).then_some(newest.synced_end.offset);
            let ending = offset.map(|offset| Ending { offset, last: None });
            let mut found = self.scan(segment, &bytes, ending.as_ref())?;
            newest.synced_end = newest.synced_end.max(found.synced_end());
            if found.is_lost {
                // Nothing shows how far it was synced. The next segment will record this position as its end.
                let end = SegmentPosition { segment: segment.id, offset: (bytes.len() as u64).max(1) };
                newest.synced_end = newest.synced_end.max(end);
            }
            let (synced, torn): (Vec<_>, Vec<_>) =
                found.damages.drain(..).partition(|damage| damage.at < newest.synced_end);
            let harmful = torn.iter().filter(|damage| damage.affected != Affected::NoGroup);
            let cut = harmful.map(|damage| damage.at.offset).min();
            found.writes.retain(|write| cut.is_none_or(|cut| write.start < cut));
            if !found.writes.is_empty() || ending.is_some() || found.is_lost {
                newest.lacks_header =
                    found.header.is_none() && torn.iter().any(|damage| damage.affected == Affected::NoGroup);
                (newest.scan, newest.bytes, newest.damages) = (found, bytes, synced);
                break;
            }
            newest.empty.push(segment.id);
            logs.pop();
        }
        Ok((logs, newest))
    }

    fn missing(&mut self, at: SegmentPosition) {
        self.damages.push(Damage { at, affected: Affected::All, what: "missing segment" });
    }

    /// Replays all segments; the last one is the newest.
    fn read_all(
        &mut self,
        mut segments: Vec<Opened>,
        newest: Newest,
    ) -> Result<(Vec<Opened>, End), LogError> {
        for at in 1..segments.len() {
            let is_last_pair = at + 1 == segments.len();
            let next = segments[at].id;
            let previous = if is_last_pair {
                newest.scan.previous_end().zip(Some(newest.scan.previous_write()))
            } else {
                self.previous_of(&segments[at])?
            };
            let segment = &mut segments[at - 1];
            let ending = self.check_chain(segment.id, next, previous);
            let bytes_max = ending.as_ref().map_or(SEGMENT_BYTES_MAX, |ending| ending.offset);
            let bytes = segment.read(bytes_max, self.refuse_unreadable)?;
            let scanned = self.scan(segment, &bytes, ending.as_ref())?;
            self.damages.extend(scanned.damages.iter().cloned());
            self.replay.apply(segment.id, &bytes, &scanned.writes);
        }
        let end = self.read_newest(segments.last(), newest)?;
        Ok((segments, end))
    }

    /// What a segment's start says about its predecessor: its end and its last write.
    fn previous_of(&self, segment: &Opened) -> Result<Option<(SegmentPosition, Option<Previous>)>, LogError> {
        let may_be_old = segment.id < self.new_from;
        let end_and_last = |scan: Scan| scan.previous_end().zip(Some(scan.previous_write()));
        let head = scan(segment.id, &segment.read(HEAD_BYTES, self.refuse_unreadable)?, None, may_be_old)?;
        if head.header.is_some() {
            return Ok(end_and_last(head));
        }
        // Usually the header has this information; if it is damaged, the first write header may have it, and its length
        // is unknown.
        let all = segment.read(SEGMENT_BYTES_MAX, self.refuse_unreadable)?;
        Ok(end_and_last(scan(segment.id, &all, None, may_be_old)?))
    }

    /// Checks that segment `id` ends where `next` expects, if that is known.
    fn check_chain(
        &mut self,
        id: u64,
        next: u64,
        previous: Option<(SegmentPosition, Option<Previous>)>,
    ) -> Option<Ending> {
        match previous {
            Some((end, last)) if end.segment == id => Some(Ending { offset: end.offset, last }),
            _ => {
                self.missing(SegmentPosition { segment: next, offset: 0 });
                None
            }
        }
    }

    /// Replays the newest segment and makes the accepted writes durable: a write may be readable only because the
    /// machine did not crash with the process, or although its sync failed.
    fn read_newest(&mut self, opened: Option<&Opened>, newest: Newest) -> Result<End, LogError> {
        let nothing = End { position: newest.synced_end, previous: None, unnamed: opened.is_some() };
        let Some(opened) = opened else { return Ok(nothing) };
        self.damages.extend(newest.damages);
        self.replay.apply(opened.id, &newest.bytes, &newest.scan.writes);
        let writes = &newest.scan.writes;
        // A first write at an impossible offset cannot supply a header: the next opening would reject it.
        let fits = |first: &&scan::Write| newest.lacks_header && scan::is_block_size(first.start);
        if let Some(first) = writes.first().filter(fits) {
            opened.write_header(first)?;
        }
        // Always done: a later write will record the end of this one, and a missing write header would then count as
        // damage.
        if let Some(last) = writes.last() {
            let is_with_header = newest.scan.header.is_some_and(|header| header.nonce.is_none());
            let from = if is_with_header && writes.len() == 1 { 0 } else { last.start };
            opened.write_again(&newest.bytes, from, last.end)?;
        }
        if let Some(last) = writes.last().filter(|_| self.damages.is_empty()) {
            opened.give_back_behind(last.end)?;
        }
        opened.file.sync_data().map_err(LogError::io("sync what was recovered"))?;
        self.disk.sync_dir(self.dir).map_err(LogError::io("sync the log's directory"))?;
        let Some(last) = writes.last() else { return Ok(nothing) };
        Ok(End {
            position: SegmentPosition { segment: opened.id, offset: last.end },
            previous: Previous::new(last.write_header.write_bytes, last.write_header.groups.clone()),
            unnamed: last.write_header.records > 0,
        })
    }
}

/// Returns the quarantine reason for each affected group, and whether damage may have hit groups that nothing names.
/// Damage that may affect all groups counts only from `judged_up_to` on: an earlier opening dealt with what lies before
/// it, and newer groups must not suffer for it. Damage attributed to specific groups always counts.
pub(super) fn quarantine_reasons(
    damages: &[Damage],
    known: &[GroupId],
    judged_up_to: SegmentPosition,
) -> (BTreeMap<GroupId, Arc<str>>, bool) {
    let mut affected = BTreeMap::new();
    let mut doubt = false;
    for damage in damages {
        let groups = match &damage.affected {
            Affected::NoGroup => continue,
            Affected::All if damage.at < judged_up_to => continue,
            Affected::Groups(groups) => groups.as_slice(),
            Affected::All => {
                doubt = true;
                known
            }
        };
        let SegmentPosition { segment, offset } = damage.at;
        let reason = format!("damaged {} in segment {segment}, write at byte {offset}", damage.what);
        let reason: Arc<str> = reason.into();
        for group in groups {
            affected.entry(*group).or_insert_with(|| Arc::clone(&reason));
        }
    }
    (affected, doubt)
}
