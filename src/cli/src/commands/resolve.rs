//! `hapax resolve`: decide a claim in doubt.

use crate::args::{About, Globals, Holder, Target, outcome_class, reason};
use crate::render::clamped::Asked;
use clap::{ArgGroup, Args};
use hapax_core::flow::FlowVerdict;
use hapax_core::record::Spent;
use hapax_core::request::{Ask, CorrectAsk, ResolveAsk};
use hapax_core::{LogTime, OutcomeClass, Reply, StepName, seen_doubt};
use hapax_server::text::values;

/// Decide a claim in doubt, once you have found out what happened
#[derive(Args, Clone, Debug)]
#[command(
    group(ArgGroup::new("verdict").required(true).args(["complete", "release"])),
    after_help = "\
Examples:
  hapax list payments.charge --state in_doubt
  hapax resolve payments.charge order-991 --token 8193 --complete success --result receipt.json \\
      --reason 'found in the ledger of the card network'
  hapax resolve payments.charge order-991 --token 8193 --release \\
      --since-ms 1767225600000 --reason 'never reached the card network'
  hapax resolve payments.charge order-991 --token 8193 --complete rejected \\
      --replaces DIGEST --reason 'was declined'
      corrects an earlier resolve; `hapax get` shows the digest of its outcome
  hapax resolve payments.charge order-991 --token 8193 --step mail --complete success \\
      --reason 'the mail server has it'
      decides one step of a flow, which a worker then finishes"
)]
pub(super) struct ResolveArgs {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    holder: Holder,
    /// Decide that it happened, with this outcome: success, rejected or error
    #[arg(long, value_name = "CLASS", value_parser = outcome_class)]
    complete: Option<OutcomeClass>,
    /// Decide that it did not happen: the next claim may run it
    #[arg(long, conflicts_with_all = ["result", "content_type", "status", "header", "retention", "replaces"])]
    release: bool,
    /// Release only the doubt that you looked into: give its `since_ms`, as shown by `hapax get --json`
    #[arg(long, value_name = "MS", conflicts_with = "complete")]
    since_ms: Option<u64>,
    /// Correct the outcome that an earlier resolve stored; give its digest, as shown by `hapax get`
    #[arg(long, value_name = "DIGEST", value_parser = values::digest, requires = "complete")]
    replaces: Option<[u8; 16]>,
    /// Decide a doubt that `hapax forget` has erased. No result is stored; if it did not happen, use `forget --reset`
    #[arg(long, requires = "complete", conflicts_with_all = ["replaces", "release"])]
    force: bool,
    /// Decide this step of a flow, which then goes on
    #[arg(long, value_name = "NAME", conflicts_with_all = ["since_ms", "replaces", "force", "retention"])]
    step: Option<String>,
    /// Decide a whole flow: --complete ends it, whatever its steps have done, and --release lets it go on
    #[arg(long, conflicts_with_all = ["step", "since_ms", "replaces", "force"])]
    flow: bool,
    #[command(flatten)]
    about: About,
    /// Store this reason with the record: at most 512 bytes
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

impl ResolveArgs {
    /// The requested values that the policy may have clamped.
    pub(super) fn asked(&self) -> Asked {
        Asked { retention: self.about.retention, ..Asked::default() }
    }

    /// What to do after this reply.
    pub(super) fn next(&self, globals: &Globals, reply: &Reply) -> Option<String> {
        let get = self.target.command(globals, "get", "");
        (*reply == Reply::Changed)
            .then(|| format!("the doubt now stands for a later run too: look into it again\n  {get}"))
    }

    /// The request.
    pub(super) fn ask(&self, globals: &Globals) -> anyhow::Result<Ask> {
        let (address, token) = (self.target.address(globals), self.holder.token);
        anyhow::ensure!(
            !token.is_none(),
            "no record has the token 0: `hapax get` shows it for a key that is absent"
        );
        let outcome = self.complete.map(|class| self.about.outcome(class)).transpose()?;
        let (retention_ms, reason) = (self.about.retention_ms(), reason(&self.reason)?);
        Ok(match (self.replaces.or(self.force.then_some(Spent::ERASED)), outcome) {
            (Some(replaces), Some(outcome)) => {
                Ask::Correct(CorrectAsk { address, token, replaces, outcome, retention_ms, reason })
            }
            (_, outcome) if self.flow || self.step.is_some() => {
                let resolve = ResolveAsk { address, token, outcome, retention_ms, reason };
                Ask::ResolveFlow(Box::new(FlowVerdict {
                    resolve,
                    step: self.step.clone().map(StepName::new).transpose()?,
                }))
            }
            (_, outcome) => {
                let verdict = ResolveAsk { address, token, outcome, retention_ms, reason };
                seen_doubt::unless_later(verdict, self.since_ms.map(LogTime))
            }
        })
    }
}
