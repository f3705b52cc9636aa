//! `hapax complete`: end a claim with an outcome.

use crate::args::{About, Globals, Holder, Target, outcome_class};
use crate::render::clamped::Asked;
use clap::Args;
use hapax_core::OutcomeClass;
use hapax_core::request::{Ask, CompleteAsk};

/// End a claim with an outcome, which is returned to every later claim
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax complete payments.charge order-991 --token 8193 --result receipt.json \\
      --content-type application/json
  echo declined | hapax complete payments.charge order-991 --token 8193 \\
      --outcome rejected --result -
      a definite refusal: as final as a success
  hapax complete payments.charge order-991 --token 8193 --outcome error
      an unexpected failure: kept only for a short time")]
pub(super) struct CompleteArgs {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    holder: Holder,
    /// Store this class of outcome: success, rejected or error
    #[arg(long, value_name = "CLASS", default_value = "success", value_parser = outcome_class)]
    outcome: OutcomeClass,
    #[command(flatten)]
    about: About,
}

impl CompleteArgs {
    /// The requested values that the policy may have clamped.
    pub(super) fn asked(&self) -> Asked {
        Asked { retention: self.about.retention, ..Asked::default() }
    }

    /// The request.
    pub(super) fn ask(&self, globals: &Globals) -> anyhow::Result<Ask> {
        Ok(Ask::Complete(CompleteAsk {
            address: self.target.address(globals),
            token: self.holder.token,
            outcome: self.about.outcome(self.outcome)?,
            retention_ms: self.about.retention_ms(),
        }))
    }
}
