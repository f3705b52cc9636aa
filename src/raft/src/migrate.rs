//! What earlier releases stored in other forms. The first layout is still written at a founding: see `base::layout`.

use hapax_wire::founding::FoundingId;

/// Whether these bytes stand in the place of a boot record. They only say that the node has run.
pub(crate) fn is_bare_boot_record(bytes: &[u8]) -> bool {
    bytes == b"born"
}

/// Whether a cluster was founded before foundings had ids. Nothing then tells it from another one.
pub(crate) fn lacks_id(founding: FoundingId) -> bool {
    founding == FoundingId::FIRST
}
