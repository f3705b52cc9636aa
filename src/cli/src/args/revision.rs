//! The options that take a key for an entity.

use clap::Args;
use hapax_core::{Invalid, Revision};
use hapax_server::text::values;

/// The revision of a claim.
#[derive(Args, Clone, Copy, Debug, Default)]
pub(crate) struct RevisionArgs {
    /// Take the key for an entity, and run only if this revision moves it forwards (otherwise exit status 19)
    #[arg(long, value_name = "N", value_parser = values::revision)]
    revision: Option<u64>,
    /// Run only if this is the current revision, or none is known (otherwise exit status 20); it is below --revision
    #[arg(long, value_name = "N", value_parser = values::revision, requires = "revision")]
    expect: Option<u64>,
}

impl RevisionArgs {
    /// The revision to claim, if any.
    pub(crate) fn checked(self) -> Result<Option<Revision>, Invalid> {
        Revision::optional(self.revision, self.expect)
    }

    /// The revision's number, if any.
    pub(crate) fn number(self) -> Option<u64> {
        self.revision
    }

    /// The options as they were typed, each followed by a space.
    pub(crate) fn typed(self) -> String {
        let options = [("revision", self.revision), ("expect", self.expect)];
        options.into_iter().filter_map(|(name, number)| Some(format!("--{name} {} ", number?))).collect()
    }
}
