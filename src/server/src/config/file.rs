//! Reads the text files that operators write, in bounded memory.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

/// The size limit of a file. It has room for the most policy rules, with all their fields.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// How many characters of a line an error shows.
const SHOWN_CHARS_MAX: usize = 500;

/// The text of a configuration, a policy file, an access table or a certificate.
///
/// # Errors
/// If it is unreadable, is not UTF-8, or has more than 64 MiB.
pub fn read_text(path: &Path) -> io::Result<String> {
    let too_large = || io::Error::new(io::ErrorKind::FileTooLarge, "it is larger than the limit of 64 MiB");
    let file = File::open(path)?;
    if file.metadata()?.len() > FILE_BYTES_MAX {
        return Err(too_large());
    }

    // A pipe or a device has no length.
    let mut bytes = Vec::new();
    (&file).take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
    if bytes.len() as u64 == FILE_BYTES_MAX && (&file).read(&mut [0])? > 0 {
        return Err(too_large());
    }
    String::from_utf8(bytes).map_err(|_| io::Error::new(io::ErrorKind::InvalidData, "it is not valid UTF-8"))
}

/// A parser's error, which quotes a line of any length.
pub(super) fn shortened(error: &str) -> String {
    let start = |line: &str| line.chars().take(SHOWN_CHARS_MAX).collect::<String>();
    error.trim_end().lines().map(start).collect::<Vec<_>>().join("\n")
}
