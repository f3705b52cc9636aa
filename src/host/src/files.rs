//! The rights of the process to files: how many may be open, who may read them, and whether they outlast a reboot.

use rustix::fs::{Mode, statfs};
use rustix::process::{Resource, Rlimit, geteuid, getrlimit, setrlimit, umask};
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

/// The rights of the group and of other users.
const SHARED: Mode = Mode::RWXG.union(Mode::RWXO);
/// The types of tmpfs and ramfs in `statfs(2)`.
pub const FILE_SYSTEMS_IN_MEMORY: [i128; 2] = [0x0102_1994, 0x8584_58f6];

/// Gives the files that this process creates from now on the mode 0600, and its directories 0700: they hold results.
pub fn hide_new_files() {
    let inherited = umask(SHARED);
    umask(inherited | SHARED);
}

/// Does the same to a directory and all in it. It follows no link below the directory, and leaves what another user owns,
/// such as the root of a volume.
///
/// # Errors
/// The first mode that could not be read or changed.
pub fn hide_files(dir: &Path) -> io::Result<()> {
    let found = dir.metadata()?;
    let is_own = found.uid() == geteuid().as_raw();
    if is_own && found.mode() & SHARED.bits() != 0 {
        fs::set_permissions(dir, Permissions::from_mode(found.mode() & !SHARED.bits()))?;
    }
    if !found.is_dir() {
        return Ok(());
    }

    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let found = entry.metadata()?;
        if !found.is_symlink() && found.uid() == geteuid().as_raw() {
            hide_files(&entry.path())?;
        }
    }
    Ok(())
}

/// Whether the path is on a file system in memory, or will be once it is created.
#[must_use]
pub fn is_in_memory(path: &Path) -> bool {
    let found = path.ancestors().chain([Path::new(".")]).find_map(|path| statfs(path).ok());
    found.is_some_and(|found| FILE_SYSTEMS_IN_MEMORY.contains(&i128::from(found.f_type)))
}

/// Raises the soft limit of open files to the hard one, and returns it.
pub fn raise_limit() -> usize {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "failed to raise the limit of open files");
    }
    getrlimit(Resource::Nofile).current.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_soft_limit_becomes_the_hard_one() {
        raise_limit();
        let limit = getrlimit(Resource::Nofile);
        assert_eq!(limit.current, limit.maximum);
    }
}
