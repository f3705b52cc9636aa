//! `hapax release`: end a claim without an outcome.

use crate::args::{Globals, Holder, Target, reason};
use clap::Args;
use hapax_core::request::{Ask, ReleaseAsk};

/// End a claim without an outcome: nothing happened, or it is unknown whether it did
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax release payments.charge order-991 --token 8193 --reason 'the card network is down'
      nothing happened: the next claim may run it
  hapax release payments.charge order-991 --token 8193 --unknown --reason 'the bank did not answer'
      it may have happened: the key is in doubt until it is resolved")]
pub(super) struct ReleaseArgs {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    holder: Holder,
    /// State that the effect may have happened: the key is in doubt, and does not run again until it is resolved
    #[arg(long)]
    unknown: bool,
    /// Give this reason for the release: at most 512 bytes
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

impl ReleaseArgs {
    /// The request.
    pub(super) fn ask(&self, globals: &Globals) -> anyhow::Result<Ask> {
        let ask = ReleaseAsk {
            address: self.target.address(globals),
            token: self.holder.token,
            reason: self.reason.as_deref().map(reason).transpose()?,
        };
        Ok(if self.unknown { Ask::ReleaseUnknown(ask) } else { Ask::Release(ask) })
    }
}
