//! `hapax get`: read one record.

use crate::args::{Globals, Print, Target, ms};
use clap::Args;
use hapax_core::request::{Ask, GetAsk};
use hapax_server::text::values;
use std::time::Duration;

/// Read what is stored for a key
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax get payments.charge order-991
  hapax get payments.charge order-991 --wait 30s
      waits while a caller is running it
  hapax get payments.charge order-991 --json | jq -r .state")]
pub(super) struct GetArgs {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    print: Print,
    /// Wait up to this long, such as 30s, while a caller is running the operation
    #[arg(long, value_name = "SPAN", default_value = "0s", value_parser = values::duration)]
    wait: Duration,
    /// Accept a completed record from a follower, which may lag behind
    #[arg(long)]
    stale: bool,
}

impl GetArgs {
    /// The request.
    pub(super) fn ask(&self, globals: &Globals) -> anyhow::Result<Ask> {
        Ok(Ask::Get(GetAsk {
            address: self.target.address(globals),
            fingerprint: self.print.given()?.map(|print| print.to_get()),
            wait_ms: ms(self.wait),
            stale: self.stale,
        }))
    }
}
