//! Which deliberate bug is switched on. Part of `hapax-core` in the copy of the tree that has the bugs, and only there.

use std::sync::{LazyLock, Once};

/// The environment variable that names a bug. Those that begin with `HAPAX_` do not reach the nodes of a test.
pub const VARIABLE: &str = "DELIBERATE_BUG";

/// Whether this process has the bug. The first time that it does is written to standard error.
#[must_use]
pub fn has_bug(name: &str) -> bool {
    static CHOSEN: LazyLock<Option<String>> = LazyLock::new(|| std::env::var(VARIABLE).ok());
    static REACHED: Once = Once::new();
    let has_bug = CHOSEN.as_deref() == Some(name);
    if has_bug {
        REACHED.call_once(|| eprintln!("reached the deliberate bug {name}"));
    }
    has_bug
}
