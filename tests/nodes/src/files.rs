//! Whole directories.

use anyhow::{Context as _, Result};
use std::fs;
use std::path::{Path, PathBuf};

/// The system's temporary directory, or `/var/tmp` if that is in memory, where a node does not start.
#[must_use]
pub fn temporary_on_disk() -> PathBuf {
    const TMPFS: i128 = 0x0102_1994;
    let usual = std::env::temp_dir();
    let is_in_memory = rustix::fs::statfs(&usual).is_ok_and(|found| i128::from(found.f_type) == TMPFS);
    if is_in_memory { "/var/tmp".into() } else { usual }
}

/// Copies a directory and all that is in it. Nobody may write to it meanwhile.
///
/// # Errors
/// When something cannot be read or written.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to).with_context(|| to.display().to_string())?;
    for entry in fs::read_dir(from).with_context(|| from.display().to_string())? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            copy(&from, &to)?;
        } else {
            fs::copy(&from, &to).with_context(|| from.display().to_string())?;
        }
    }
    Ok(())
}
