//! The command's output: passed through as it arrives, and captured up to a limit.

use super::ready;
use crate::render::ignore_broken_pipe;
use nix::poll::{PollFlags, PollTimeout};
use std::io::{self, Write};
use std::os::fd::AsFd;
use tokio::io::{AsyncRead, AsyncReadExt as _};

/// The maximum captured from each stream: both, with their markers, fit into one result.
pub(super) const KEPT_BYTES: usize = 127 * 1024;

/// The destination of a command's output while it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Streams {
    /// This process's own streams, and captured.
    Shown,
    /// Only captured.
    Kept,
}

/// One of this process's own streams.
#[derive(Clone, Copy, Debug)]
pub(super) enum Own {
    /// Standard output.
    Out,
    /// Standard error.
    Err,
}

impl Streams {
    pub(super) fn stdout(self) -> Option<Own> {
        (self == Self::Shown).then_some(Own::Out)
    }

    pub(super) fn stderr(self) -> Option<Own> {
        (self == Self::Shown).then_some(Own::Err)
    }
}

impl Own {
    /// Writes and flushes; the command continues if the reader has gone.
    pub(super) fn write(self, bytes: &[u8]) -> io::Result<()> {
        ignore_broken_pipe(match self {
            Self::Out => write_all(io::stdout().lock(), bytes),
            Self::Err => write_all(io::stderr().lock(), bytes),
        })
    }

    /// Writes on a separate thread, so that a slow reader does not delay renewals.
    async fn pass_on(self, bytes: Vec<u8>) -> io::Result<()> {
        tokio::task::spawn_blocking(move || self.write(&bytes)).await?
    }
}

/// Writes everything, even to a stream that the parent process has made non-blocking.
fn write_all(mut to: impl Write + AsFd, mut bytes: &[u8]) -> io::Result<()> {
    loop {
        // Flush buffered data first, so that an error cannot belong to data already counted as written.
        let written = to.flush().and_then(|()| if bytes.is_empty() { Ok(0) } else { to.write(bytes) });
        match written {
            Ok(0) if bytes.is_empty() => return Ok(()),
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => bytes = &bytes[written..],
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                ready::wait(&to, PollFlags::POLLOUT, PollTimeout::NONE)?;
            }
            Err(error) => return Err(error),
        }
    }
}

/// The beginning of a stream, and the length of the rest.
#[derive(Debug, Default)]
pub(super) struct Capture {
    kept: Vec<u8>,
    left_out: u64,
    /// Whether a part could not be passed on, although its reader had not gone.
    pub(super) is_cut: bool,
}

impl Capture {
    /// Adds output.
    pub(super) fn take(&mut self, bytes: &[u8]) {
        let (kept, rest) = bytes.split_at(bytes.len().min(KEPT_BYTES - self.kept.len()));
        self.kept.extend_from_slice(kept);
        self.left_out += rest.len() as u64;
    }

    /// The captured output, with a marker at its end if it was truncated.
    pub(super) fn finish(mut self) -> Vec<u8> {
        if self.left_out > 0 {
            self.kept.extend_from_slice(format!("\n[hapax: {} bytes left out]\n", self.left_out).as_bytes());
        }
        self.kept
    }
}

/// Reads a stream to its end, or until `enough`. If the output can no longer be shown, the command still continues and
/// its output is captured: a full disk or a closed terminal must not abort a payment half-way. `hurry` ends the wait
/// for a reader that does not read.
pub(super) async fn copy(
    from: Option<impl AsyncRead + Unpin>,
    mut to: Option<Own>,
    enough: impl Future<Output = ()>,
    hurry: impl Future<Output = ()>,
) -> io::Result<Capture> {
    let mut capture = Capture::default();
    let Some(mut from) = from else { return Ok(capture) };
    let mut buffer = vec![0; 16 * 1024];
    tokio::pin!(enough, hurry);
    loop {
        let read = tokio::select! {
            read = from.read(&mut buffer) => read?,
            () = &mut enough => {
                let text = "hapax: something that the command has started is still running and has its output open; what it writes \
                            from now on is lost, and may end it\n";
                let _unread = Own::Err.write(text.as_bytes());
                return Ok(capture);
            }
        };
        if read == 0 {
            return Ok(capture);
        }
        capture.take(&buffer[..read]);
        let Some(shown) = to else { continue };
        let passed_on = tokio::select! {
            passed_on = shown.pass_on(buffer[..read].to_vec()) => passed_on,
            () = &mut hurry => Err(io::ErrorKind::BrokenPipe.into()),
        };
        if let Err(error) = passed_on {
            to = None;
            if let Err(error) = ignore_broken_pipe(Err(error)) {
                capture.is_cut = true;
                let text = format!("hapax: the command's output can no longer be shown: {error}\n");
                // This may be the very stream that cannot be written.
                let _unread = Own::Err.write(text.as_bytes());
            }
        }
    }
}
