//! The answer to one call.

use crate::message::message;
use hapax_core::outcome::Payload;
use hapax_core::reply::SpentReply;
use hapax_core::{Outcome, Reply};

/// The answer to a call. Every call gets exactly one, in any order. A writer puts many answers into one write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The call's id.
    pub id: u64,
    /// The reply and its witness.
    pub answer: hapax_core::Answer,
}
message!(Answer, ANSWER, CLIENT_FRAME_BYTES, id, answer);

impl Answer {
    /// Converts the answer for a client that speaks `version`. Version 1 has no omitted results: such a client is
    /// informed that the operation ran and that its result has expired. Versions below 4 have no reasons of releases,
    /// no revisions and no imports.
    #[must_use]
    pub fn spoken_in(mut self, version: u16) -> Self {
        if version < 4 {
            self.answer.reply.hide_release_reasons();
            self.answer.reply.hide_format_3();
        }
        if version < 2 {
            without_omitted(&mut self.answer.reply);
        }
        self
    }
}

fn without_omitted(reply: &mut Reply) {
    match reply {
        Reply::Replayed(replayed) if matches!(replayed.result, Payload::Omitted(_)) => {
            let (class, completed_at) = (Some(replayed.class), replayed.completed_at);
            *reply = Reply::Spent(SpentReply { class, completed_at });
        }
        Reply::Granted(granted) => {
            if let Some(shadow_of) = &mut granted.shadow_of {
                without_omitted(shadow_of);
            }
        }
        Reply::State(view) => {
            if let Some(detail) = &mut view.detail {
                let is_kept = |outcome: &Outcome| outcome.result.kept().is_some();
                detail.outcome = detail.outcome.take().filter(is_kept);
            }
        }
        _ => {}
    }
}
