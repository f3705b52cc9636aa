//! Progress bars. They appear on standard error, only if that is a terminal, and disappear when they are dropped.

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// A bar for work of a known length.
pub(crate) fn bar(doing: &'static str, length: u64) -> ProgressBar {
    styled("{msg} {wide_bar} {percent}%, {eta} left", length).with_message(doing)
}

/// A bar for shards whose sizes are not known. Its message says more.
pub(crate) fn shard_bar(shards: u32) -> ProgressBar {
    styled("{msg} {wide_bar} {pos} of {len} shards", shards.into())
}

/// A bar for steps of unequal length. Its message says more.
pub(crate) fn stepped_bar(steps: u64) -> ProgressBar {
    styled("{bar:20} {percent}% {wide_msg}", steps)
}

fn styled(template: &str, length: u64) -> ProgressBar {
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(length).with_style(style).with_finish(ProgressFinish::AndClear)
}
