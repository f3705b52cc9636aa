//! The database of sled from before the row file.

use crate::records::engine::EngineConfig;
use crate::records::engine::guard::guarded;
use crate::records::engine::sled::rows::{self, Frame};
use crate::records::engine::sled::{append_all, failed, remove as remove_files};
use crate::records::error::StoreError;
use std::fs;
use std::path::Path;

/// The tree that sled always creates; it is not used.
const DEFAULT_TREE: &[u8] = b"__sled__default";
/// Its main file, and the prefixes of all its files.
pub(in crate::records::engine) const EARLIER: &str = "db";
const EARLIER_FILES: [&str; 4] = [EARLIER, "blobs", "conf", "snap."];

/// Passes the rows of such a database, if there is one, to `append`.
pub(in crate::records::engine) fn copy_rows(
    dir: &Path,
    config: &EngineConfig,
    append: &mut dyn FnMut(Frame) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    if !dir.join(EARLIER).is_file() {
        return Ok(());
    }

    let earlier = guarded("open the database", || {
        let config =
            sled::Config::new().path(dir).cache_capacity(config.block_cache_bytes).flush_every_ms(None);
        config.open().map_err(|error| failed("open the database", error))
    })?;
    let names = earlier.tree_names().into_iter().filter(|name| name.as_ref() != DEFAULT_TREE);
    for (space, name) in (1..).zip(names) {
        let tree = guarded("open a tree", || {
            earlier.open_tree(&name).map_err(|error| failed("open a tree", error))
        })?;
        append_all(space, &String::from_utf8_lossy(&name), &tree, append)?;
    }
    Ok(())
}

/// Removes the database of an earlier version, whose rows are all in the row file, and puts a directory in its place.
/// An earlier version cannot open that and refuses to start. Otherwise it would create a new database, which the next
/// upgrade would consider already copied, and remove.
pub(in crate::records::engine) fn remove(dir: &Path) -> std::io::Result<()> {
    let earlier = dir.join(EARLIER);
    if earlier.is_dir() {
        return Ok(());
    }
    remove_files(dir, &EARLIER_FILES)?;
    fs::create_dir(earlier)?;
    rows::sync_dir(dir)
}
