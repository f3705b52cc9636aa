//! `hapax claim`: ask for the right to run.

use crate::args::{FirstSentArgs, Globals, Print, RevisionArgs, Target, ms};
use crate::render::clamped::Asked;
use clap::Args;
use hapax_core::request::{Ask, ClaimAsk};
use hapax_core::{Label, Money, Nonce, Reply, Trace};
use hapax_server::text::values;
use std::time::Duration;

/// Ask for the right to run an operation for a key
///
/// The first caller is granted the claim and gets a token; all others get the state or the result of the operation.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax claim payments.charge order-991
      exit status 0: run it, then complete it with the token
      exit status 10: it ran before, and the result is printed
  hapax claim payments.charge order-991 --body request.json --lease 1m --value 12.34EUR
  hapax claim payments.charge order-991 --json-body request.json \\
      --fields amount=/amount,source=/source/id
      the rest of the body may differ between retries
  hapax claim payments.charge order-991 --wait 30s
      waits while another caller is running it, and returns its result
  hapax claim profiles.update user-42 --revision 6 --expect 5
      exit status 19: a later revision has happened; 20: the current one is not 5")]
pub(super) struct ClaimArgs {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    print: Print,
    #[command(flatten)]
    pub(super) revision: RevisionArgs,
    /// Identify this call by 32 hex digits: a retry with the same nonce gets the same grant; default: random
    #[arg(long, value_name = "HEX", value_parser = values::nonce)]
    nonce: Option<Nonce>,
    /// Hold the claim for this long without renewal, such as 30s; the policy sets the default and the bounds
    #[arg(long, value_name = "SPAN", value_parser = values::duration)]
    lease: Option<Duration>,
    /// Wait up to this long, such as 30s, while another caller is running the operation
    #[arg(long, value_name = "SPAN", default_value = "0s", value_parser = values::duration)]
    wait: Duration,
    #[command(flatten)]
    pub(super) first_sent: FirstSentArgs,
    /// State the value at stake, such as 12.34EUR, for the estimate of prevented losses
    #[arg(long, value_name = "AMOUNT", value_parser = values::money)]
    value: Option<Money>,
    /// Let the next caller take over if the lease lapses before `hapax renew --mark`; by default the key is then in doubt
    #[arg(long)]
    resumable: bool,
    /// Store this text for operators with the claim: at most 256 bytes
    #[arg(long, value_name = "TEXT", value_parser = label)]
    label: Option<Label>,
    /// Store the caller's trace parent with the claim: at most 128 bytes
    #[arg(long, value_name = "TRACEPARENT", value_parser = trace)]
    trace: Option<Trace>,
}

impl ClaimArgs {
    /// The requested values that the policy may have clamped.
    pub(super) fn asked(&self) -> Asked {
        Asked { lease: self.lease, ..Asked::default() }
    }

    /// The request; `fresh` is the nonce if none was given.
    pub(super) fn ask(&self, globals: &Globals, fresh: Nonce) -> anyhow::Result<Ask> {
        let print = self.print.to_claim()?;
        Ok(Ask::Claim(ClaimAsk {
            address: self.target.address(globals),
            fingerprint: Some(print.fingerprint),
            fields: print.fields,
            nonce: self.nonce.unwrap_or(fresh),
            lease_ms: self.lease.map(ms),
            wait_ms: ms(self.wait),
            first_sent: self.first_sent.of(self.target.key())?,
            label: self.label.clone(),
            trace: self.trace.clone(),
            value: self.value,
            revision: self.revision.checked()?,
            mark: false,
            resumable: self.resumable,
            dated: None,
            is_lasting: false,
            flow: None,
            holder: None,
        }))
    }

    /// A suggestion for the user's next step.
    pub(super) fn next(&self, globals: &Globals, reply: &Reply) -> Option<String> {
        let command = |verb, rest: &str| self.target.command(globals, verb, rest);
        match reply {
            Reply::Granted(it) if !it.token.is_none() => {
                let complete = format!("--token {} --outcome success --result FILE", it.token);
                Some(format!("run it, then\n  {}", command("complete", &complete)))
            }
            Reply::InFlight(_) => Some(command(
                "claim",
                &format!("{}{}--wait 30s", self.revision.typed(), self.first_sent.typed()),
            )),
            Reply::InDoubt(it) => Some(format!(
                "find out whether it happened; then one of\n  {}\n  {}",
                command(
                    "resolve",
                    &format!("--token {} --complete success --result FILE --reason WHY", it.token)
                ),
                command(
                    "resolve",
                    &format!("--token {} --release --reason WHY --since-ms {}", it.token, it.since.0)
                ),
            )),
            _ => None,
        }
    }
}

fn label(text: &str) -> Result<Label, String> {
    Label::new(text).map_err(|invalid| invalid.to_string())
}

fn trace(text: &str) -> Result<Trace, String> {
    Trace::new(text).map_err(|invalid| invalid.to_string())
}
