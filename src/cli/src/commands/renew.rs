//! `hapax renew`: extend a claim, move its recovery point, set its mark.

use crate::args::{Globals, Holder, Target, input, ms};
use crate::render::clamped::Asked;
use crate::session::Session;
use clap::Args;
use hapax_core::request::{Ask, GetAsk, RenewAsk};
use hapax_core::{Answer, Blob, Reply, limits};
use hapax_server::text::values;
use std::path::PathBuf;
use std::time::Duration;

/// Extend a claim's lease, store a checkpoint, set the no-return mark
///
/// If the lease lapses after the mark is set, the key is in doubt: it does not run again until it is resolved.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax renew reports.build 2026-11 --token 8193
  hapax renew reports.build 2026-11 --token 8193 --checkpoint progress.json
      the next attempt after a crash gets this checkpoint with its grant
  hapax renew payments.charge order-991 --token 8193 --mark
      from here on the effect may have happened")]
pub(super) struct RenewArgs {
    #[command(flatten)]
    pub(super) target: Target,
    #[command(flatten)]
    holder: Holder,
    /// Extend the lease to this long from now, such as 30s; default: from the policy. A longer remaining lease is not
    /// shortened
    #[arg(long, value_name = "SPAN", value_parser = values::duration)]
    lease: Option<Duration>,
    /// Number this renewal, so that a delayed duplicate changes nothing; default: the milliseconds since 1970. If the
    /// number does not increase with each renewal of a token, mark and checkpoint are ignored, and the command fails
    #[arg(long, value_name = "NUMBER")]
    seq: Option<u64>,
    /// Store this checkpoint for the next attempt: a file or '-', at most 4 KiB; an empty one clears it
    #[arg(long, value_name = "FILE|-")]
    checkpoint: Option<PathBuf>,
    /// Set the no-return mark: from here on the effect may have happened
    #[arg(long)]
    mark: bool,
}

impl RenewArgs {
    /// The requested values that the policy may have clamped.
    pub(super) fn asked(&self) -> Asked {
        Asked { lease: self.lease, ..Asked::default() }
    }

    /// The request; `now_ms` is the sequence number if none was given.
    pub(super) fn ask(&self, globals: &Globals, now_ms: u64) -> anyhow::Result<Ask> {
        let checkpoint = match &self.checkpoint {
            Some(path) => Some(Blob::from(input::read(path, limits::CHECKPOINT_BYTES, "--checkpoint")?)),
            None => None,
        };
        Ok(Ask::Renew(RenewAsk {
            address: self.target.address(globals),
            token: self.holder.token,
            seq: self.seq.unwrap_or(now_ms),
            lease_ms: self.lease.map(ms),
            checkpoint,
            mark: self.mark,
        }))
    }
}

/// Whether the lease was renewed but mark and checkpoint were ignored, for example because this machine's clock was set
/// back between two renewals. The caller must not rely on a mark that was not set.
pub(super) async fn is_outrun(
    ask: &RenewAsk,
    answer: &Answer,
    session: &Session,
) -> Result<bool, hapax_client::Error> {
    let Reply::Renewed(renewed) = &answer.reply else { return Ok(false) };
    if ask.mark && !renewed.marked {
        return Ok(true);
    }
    let Some(sent) = &ask.checkpoint else { return Ok(false) };
    let get = GetAsk { address: ask.address.clone(), fingerprint: None, wait_ms: 0, stale: false };
    let kept = match session.call(Ask::Get(get)).await?.reply {
        Reply::State(view) if view.token == ask.token => view.detail.map(|detail| detail.checkpoint),
        _ => None,
    };
    Ok(kept.is_some_and(|kept| kept != *sent))
}
