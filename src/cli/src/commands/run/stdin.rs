//! The command's standard input: different input means a different request.
//!
//! A file or a pipe with data is passed to the command only on request: in `while read` loops and scripts that are
//! piped into a shell, the data is not meant for the command, which would consume the rest of the work.
//!
//! The input is part of the fingerprint, so it is read completely before the key is claimed. A terminal or another
//! device is not, because its data cannot be compared. A file is read from its current position, and the position is
//! left unchanged, so that a script's loop over its own input works as it does without this program; data from a pipe
//! is stored in an unnamed file.

use super::ready;
use anyhow::{Context as _, Result, bail};
use nix::poll::{PollFlags, PollTimeout};
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, Read, Seek as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::{FileExt as _, FileTypeExt as _};
use std::process::Stdio;
use std::time::Duration;

/// The maximum size of the input.
const INPUT_BYTES_MAX: u64 = 1 << 30;
/// How long a pipe without a writer may take to report its end.
const PIPE_END_TIMEOUT_MS: u16 = 1000;
/// When the user is notified that the end of the input is awaited.
const INPUT_NOTICE_TIMEOUT: Duration = Duration::from_secs(3);

/// Input for the command.
pub(super) struct Input {
    source: Source,
    /// The digest of the data that the command can read; `None` if there is none, or it is unknown.
    pub(super) digest: Option<[u8; 32]>,
}

enum Source {
    Nothing,
    /// This process's own input, at its current position.
    Own,
    /// The data read from a pipe.
    Kept(File),
}

impl Input {
    /// No input.
    pub(super) fn none() -> Self {
        Self { source: Source::Nothing, digest: None }
    }

    /// This process's own input, if the user did not say what it is for.
    ///
    /// # Errors
    /// If it has data, or may have.
    pub(super) async fn unasked() -> Result<Self> {
        let file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
        let is_at_end = tokio::task::spawn_blocking(move || is_at_end(&file)).await?;
        if !is_at_end.context("standard input")? {
            bail!(
                "standard input is a pipe or a file with data. Use --stdin to pass it to the command, as a part of the \
                 request; or --no-stdin to leave it alone, as in a `while read` loop"
            );
        }
        Ok(Self { source: Source::Own, digest: None })
    }

    /// The standard input for a start of the command: always the complete input.
    pub(super) fn stdin(&self) -> io::Result<Stdio> {
        Ok(match &self.source {
            Source::Nothing => Stdio::null(),
            Source::Own => Stdio::inherit(),
            Source::Kept(file) => {
                let mut file = file.try_clone()?;
                file.rewind()?;
                file.into()
            }
        })
    }

    /// This process's own input; `waiting` is called if reading it takes long.
    pub(super) async fn own(waiting: impl FnOnce()) -> Result<Self> {
        let file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
        let reading = tokio::task::spawn_blocking(move || Self::read(file));
        tokio::pin!(reading);
        let read = match tokio::time::timeout(INPUT_NOTICE_TIMEOUT, &mut reading).await {
            Ok(read) => read,
            Err(_) => {
                waiting();
                reading.await
            }
        };
        read?.context("standard input")
    }

    fn read(mut file: File) -> Result<Self> {
        let kind = file.metadata()?.file_type();
        if kind.is_char_device() || kind.is_dir() {
            return Ok(Self { source: Source::Own, digest: None });
        }
        if kind.is_file() {
            let from = file.stream_position()?;
            let digest = digest(At { file: &file, at: from }, io::sink())?;
            return Ok(Self { source: Source::Own, digest });
        }
        let mut kept = tempfile::tempfile()?;
        let digest = digest(file, &mut kept)?;
        Ok(Self { source: Source::Kept(kept), digest })
    }
}

/// Whether there is no data that the command would consume; a terminal or another device can always be used.
fn is_at_end(mut file: &File) -> io::Result<bool> {
    let metadata = file.metadata()?;
    if metadata.file_type().is_char_device() || metadata.is_dir() {
        return Ok(true);
    }
    if metadata.is_file() {
        return Ok(file.stream_position()? >= metadata.len());
    }
    let found = ready::wait(file, PollFlags::POLLIN, PollTimeout::from(PIPE_END_TIMEOUT_MS))?;
    if found.contains(PollFlags::POLLIN) && metadata.file_type().is_socket() {
        // The end of a socket looks like data until it is read; if it is data, the caller is refused anyway.
        return Ok(file.read(&mut [0])? == 0);
    }
    // For a pipe without a writer and without data, only the end is reported.
    Ok(found == PollFlags::POLLHUP)
}

/// Copies all data and returns its digest; `None` if there is none.
fn digest(mut from: impl Read, mut to: impl io::Write) -> Result<Option<[u8; 32]>> {
    let mut sum = Sha256::new();
    let mut buffer = vec![0; 64 * 1024];
    let mut bytes = 0;
    loop {
        let read = match from.read(&mut buffer) {
            Ok(0) => return Ok((bytes > 0).then(|| sum.finalize().into())),
            Ok(read) => read,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(error.into()),
        };
        bytes += read as u64;
        if bytes > INPUT_BYTES_MAX {
            bail!(
                "more than {INPUT_BYTES_MAX} bytes; name a file in the command, and run it with --no-stdin"
            );
        }
        sum.update(&buffer[..read]);
        to.write_all(&buffer[..read])?;
    }
}

/// Reads a file from a given position, without changing the file's own position, which is shared with the command.
struct At<'a> {
    file: &'a File,
    at: u64,
}

impl Read for At<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(buffer, self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write as _;

    #[test]
    fn a_file_is_read_from_where_it_stands_and_left_there() {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(b"first\nsecond\n").unwrap();
        file.seek(io::SeekFrom::Start(6)).unwrap();
        let input = Input::read(file.try_clone().unwrap()).unwrap();
        assert_eq!(input.digest, Some(Sha256::digest(b"second\n").into()));
        assert_eq!(file.stream_position().unwrap(), 6);
        file.seek(io::SeekFrom::End(0)).unwrap();
        assert_eq!(Input::read(file).unwrap().digest, None, "at its end there is no input");
    }

    #[test]
    fn what_could_be_read_is_not_given_away_unasked() {
        let mut file = tempfile::tempfile().unwrap();
        assert!(is_at_end(&file).unwrap());
        file.write_all(b"a list of payments").unwrap();
        assert!(is_at_end(&file).unwrap());
        file.rewind().unwrap();
        assert!(!is_at_end(&file).unwrap());
        let (read, mut write) = io::pipe().unwrap();
        let read = File::from(std::os::fd::OwnedFd::from(read));
        assert!(!is_at_end(&read).unwrap(), "its writer may only be slow");
        write.write_all(b"piped").unwrap();
        drop(write);
        assert!(!is_at_end(&read).unwrap());
        (&read).read_exact(&mut [0; 5]).unwrap();
        assert!(is_at_end(&read).unwrap());
        assert!(is_at_end(&File::open("/dev/zero").unwrap()).unwrap());
    }

    #[test]
    fn a_pipe_is_read_to_its_end_and_a_device_is_not_touched() {
        let (read, mut write) = io::pipe().unwrap();
        write.write_all(b"piped").unwrap();
        drop(write);
        let input = Input::read(File::from(std::os::fd::OwnedFd::from(read))).unwrap();
        assert_eq!(input.digest, Some(Sha256::digest(b"piped").into()));
        assert_eq!(Input::read(File::open("/dev/zero").unwrap()).unwrap().digest, None);
    }
}
