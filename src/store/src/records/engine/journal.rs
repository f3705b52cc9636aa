//! Replaces fjall's journal, which keeps rows long after they were erased.
//!
//! fjall begins a new journal only when it flushes a memtable and the old journal is full, and deletes that once all memtables
//! with rows of it are tables. So the journal is filled with removals of a key that never exists, and everything is flushed.

use bytes::Bytes;
use fjall::{Database, Keyspace, KeyspaceCreateOptions, OwnedWriteBatch};

/// The size from which fjall counts a journal as full.
const FULL_BYTES: usize = 64_000_000;

/// The length of the key.
const KEY_BYTES: usize = 60_000;

/// No address, and no key with a number or a reserved one, begins with this byte.
const KEY_BYTE: u8 = 3;

/// The disk space that a renewal needs: the filled journal, the next one, and the flushed memtables.
pub(super) const RENEWAL_BYTES: u64 = 4 * FULL_BYTES as u64;

/// Renews the journal. The removals go to `small`, which must not be merged far behind.
pub(super) fn renew(database: &Database, small: &Keyspace) -> fjall::Result<()> {
    // In one batch they have one sequence number, so the memtable keeps only one of them.
    let key = Bytes::from(vec![KEY_BYTE; KEY_BYTES]);
    let mut batch = OwnedWriteBatch::with_capacity(database.clone(), FULL_BYTES.div_ceil(KEY_BYTES));
    (0..FULL_BYTES.div_ceil(KEY_BYTES)).for_each(|_| batch.remove(small, key.clone()));
    batch.commit()?;

    for name in database.list_keyspace_names() {
        database.keyspace(&name, KeyspaceCreateOptions::default)?.rotate_memtable()?;
    }
    Ok(())
}
