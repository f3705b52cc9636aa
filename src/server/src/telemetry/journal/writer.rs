//! Writes the due lines to the ring.
//!
//! Contract: it never fails. Lines that cannot be written are counted, and the count is stored by the next write that
//! succeeds. It writes nothing while free space is low, and nothing while there is nothing new. A pause or a failure is
//! logged when it begins and when it ends.

use super::block::{Builder, Head, Secret};
use super::loss::{Cause, Losses};
use super::recent::{Due, Held};
use super::ring::{Files, Folder, Ring};
use super::scan::Scan;
use crate::telemetry::moment::Moment;
use hapax_host::env::Env;
use std::io;

/// The journal's metrics.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Figures {
    pub(super) bytes: u64,
    pub(super) is_paused: bool,
    /// Since the node started.
    pub(super) lost: Losses,
}

/// The writing side of the journal.
pub(super) struct Writer {
    folder: Folder,
    bytes_max: u64,
    free_bytes_min: u64,
    /// The key to use if none is stored.
    fresh: Secret,
    /// `None` if it could not be opened; each write tries again.
    ring: Option<Ring>,
    /// Why the last write wrote nothing, or not all.
    trouble: Option<Cause>,
    /// Losses that no block has yet.
    unstored: Losses,
    lost: Losses,
    /// The blocks have all answers before this time, or count them as lost.
    written_until_ms: u64,
    has_written: bool,
    /// Whether the node is stopping.
    pub(super) is_closed: bool,
}

impl Writer {
    pub(super) fn open(folder: Folder, bytes_max: u64, free_bytes_min: u64, env: &Env) -> Self {
        let mut fresh = Secret([0; 16]);
        env.entropy.fill(&mut fresh.0);
        Self {
            // The first write logs an error that lasts.
            ring: Ring::open(folder.clone(), bytes_max, fresh).ok(),
            folder,
            bytes_max,
            free_bytes_min,
            fresh,
            trouble: None,
            unstored: Losses::default(),
            lost: Losses::default(),
            written_until_ms: env.clock.wall_ms(),
            has_written: false,
            is_closed: false,
        }
    }

    pub(super) fn figures(&self) -> Figures {
        let bytes = self.ring.as_ref().map_or(0, Ring::bytes);
        Figures { bytes, is_paused: self.trouble == Some(Cause::NoRoom), lost: self.lost }
    }

    /// A scan that knows what is in no file, and the files that it must read.
    pub(super) fn begin_scan(&self) -> (Scan, Option<Files>) {
        let gaps = [
            (self.trouble == Some(Cause::NoRoom)).then_some("has paused its journal: disk space is low"),
            (self.trouble == Some(Cause::Disk)).then_some("cannot write its journal: see its log"),
            self.ring.is_none().then_some("cannot read its journal"),
        ];
        let gaps = gaps.into_iter().flatten().map(str::to_owned).collect();
        let next = Head { since_ms: self.written_until_ms, is_first: !self.has_written, is_last: false };
        (Scan::new(next, self.unstored, gaps), self.ring.as_ref().map(|ring| ring.files().clone()))
    }

    pub(super) fn write(&mut self, due: &Due, now: Moment) {
        self.lose(&due.dropped);
        let mut left = due.lines.as_slice();
        let written = self.try_write(&mut left);
        let trouble = *written.as_ref().unwrap_or(&Some(Cause::Disk));
        if trouble != self.trouble {
            log(&written, self.free_bytes_min);
        }
        self.trouble = trouble;
        let Some(cause) = trouble else {
            self.written_until_ms = now.wall_ms;
            return;
        };
        let mut losses = Losses::default();
        left.iter().for_each(|held| losses.add(cause, held.unwritten()));
        self.lose(&losses);
        if cause == Cause::Disk {
            self.ring = Ring::open(self.folder.clone(), self.bytes_max, self.fresh).ok();
        }
    }

    fn lose(&mut self, losses: &Losses) {
        self.unstored.add_all(losses);
        self.lost.add_all(losses);
    }

    /// Writes blocks, and removes their lines from `left`. Returns the cause if it must pause instead.
    fn try_write(&mut self, left: &mut &[Held]) -> io::Result<Option<Cause>> {
        let ring = match self.ring.take().filter(|ring| !ring.is_deleted()) {
            Some(ring) => ring,
            None => Ring::open(self.folder.clone(), self.bytes_max, self.fresh)?,
        };
        let ring = self.ring.insert(ring);
        if self.folder.free_bytes()? < self.free_bytes_min {
            return Ok(Some(Cause::NoRoom));
        }
        let secret = ring.files().secret;
        // A start and a stop are noted even without lines, so that a reader can tell when the node was killed.
        let mut is_due = !self.has_written || self.is_closed || self.unstored.iter().next().is_some();
        while std::mem::take(&mut is_due) || !left.is_empty() {
            let (mut block, mut rest) = (Builder::default(), *left);
            self.unstored.iter().for_each(|(cause, loss)| block.loss(cause, loss));
            while !block.is_full()
                && let Some(held) = rest.split_off_first()
            {
                block.line(secret.hash(&held.address), &held.counted);
            }
            let (is_first, is_last) = (!self.has_written, self.is_closed && rest.is_empty());
            ring.append(&block.finish(Head { since_ms: self.written_until_ms, is_first, is_last }, &secret))?;
            (*left, self.unstored, self.has_written) = (rest, Losses::default(), true);
        }
        Ok(None)
    }
}

fn log(written: &io::Result<Option<Cause>>, free_bytes_min: u64) {
    match written {
        Ok(None) => tracing::info!("the journal of answers is written again"),
        Ok(Some(_)) => tracing::warn!(
            free_bytes_min,
            "the journal of answers is paused: free space is below twice the reserve; `hapax explain` will have a gap"
        ),
        Err(error) => {
            tracing::warn!(%error, "the journal of answers cannot be written; `hapax explain` will have a gap");
        }
    }
}
