//! `hapax forget`: delete what is stored.

use crate::args::{Globals, Target, reason, token};
use crate::session::Session;
use clap::Args;
use hapax_core::command::ForgetMode;
use hapax_core::request::{Ask, ForgetAsk, GetAsk};
use hapax_core::{Answer, Reply, StateKind, Token};

/// Delete what is stored for a key
///
/// Without --reset, the payload is deleted but the memory that the key was used is kept: it will not run again. Exit
/// status 1 if nothing is stored.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax forget payments.charge order-991 --reason 'erasure request 4711'
  hapax forget payments.charge order-991 --reset --reason 'test data'
      deletes everything: the next claim runs it again")]
pub(super) struct ForgetArgs {
    #[command(flatten)]
    pub(super) target: Target,
    /// Delete only if this is the record's last token; default: read from the record
    #[arg(long, value_name = "TOKEN", value_parser = token)]
    pub(super) token: Option<Token>,
    /// Also delete the memory that the key was used, so that it may run again; an entity loses its revisions, so that all old ones may
    #[arg(long)]
    reset: bool,
    /// Also delete a running claim; with --reset, also a conflict between regions, and a doubt of a gap
    #[arg(long)]
    force: bool,
    /// Write this reason to the audit log: at most 512 bytes
    #[arg(long, value_name = "TEXT")]
    reason: String,
}

/// The result of looking for the record.
pub(super) enum Found {
    /// The record's last token, or the one that was given.
    Token(Token),
    /// Nothing is stored under that key; this is the answer.
    Nothing(Answer),
}

impl ForgetArgs {
    /// Looks for the record. The protocol treats an absent record as forgotten, so that requests can be repeated; but a
    /// user who asks for an erasure may have mistyped the key.
    pub(super) async fn find(&self, globals: &Globals, session: &Session) -> anyhow::Result<Found> {
        let address = self.target.address(globals);
        let answer =
            session.call(Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false })).await?;
        match &answer.reply {
            Reply::State(view) if view.state == StateKind::Absent => {
                // In the gap of a route the record may still arrive, which only a forget finds out. No record has this token.
                match session.call(self.ask(globals, Token::from(u64::MAX))?).await {
                    Err(error) if error.is_held_back() => Err(error.into()),
                    _ => Ok(Found::Nothing(answer)),
                }
            }
            Reply::State(view) => Ok(Found::Token(self.token.unwrap_or(view.token))),
            other => anyhow::bail!("a get was answered with {}", other.name()),
        }
    }

    /// What to do after a reply, if the key needs attention.
    pub(super) async fn next(&self, globals: &Globals, session: &Session, reply: &Reply) -> Option<String> {
        if self.reset {
            let advice = "if the key has a conflict between regions, settle that with `hapax region ack`";
            return (*reply == Reply::Changed && !self.force).then(|| advice.to_owned());
        }

        let advice = "the key may have run, and stays listed as in doubt: once you know, decide it with `hapax resolve --force`";
        session.view(self.target.address(globals)).await?.is_erased_doubt().then(|| advice.to_owned())
    }

    /// The request.
    pub(super) fn ask(&self, globals: &Globals, token: Token) -> anyhow::Result<Ask> {
        Ok(Ask::Forget(ForgetAsk {
            address: self.target.address(globals),
            token,
            mode: if self.reset { ForgetMode::Reset } else { ForgetMode::Erase },
            force: self.force,
            reason: reason(&self.reason)?,
        }))
    }
}
