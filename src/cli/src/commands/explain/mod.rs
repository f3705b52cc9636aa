//! `hapax explain`: what one key answered, to whom and when.
//!
//! Contract: the record and the lines are read independently, so the lines are shown also without a quorum.

#[cfg(test)]
mod tests;
mod text;

use crate::args::{Globals, Target};
use crate::exit::Exit;
use crate::render::{Screen, json_answer};
use crate::session::Session;
use clap::Args;
use hapax_core::request::{Ask, GetAsk};
use hapax_core::{Answer, Reply};
use hapax_server::telemetry::report::{Explanation, Pair, Question};
use serde_json::json;

/// Show what a key answered, to whom and when
///
/// First the record, then the answers that the nodes have kept: replays, refusals, errors and takeovers. The last lines say
/// how far back they reach, and what is missing. It needs the role operator.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax explain payments.charge order-991 --tenant acme
  hapax explain payments.charge order-991 --json | jq '.lines[] | select(.reply == \"mismatch\")'")]
pub(super) struct ExplainArgs {
    #[command(flatten)]
    pub(super) target: Target,
}

impl ExplainArgs {
    /// Prints the record and its lines.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let address = self.target.address(globals);
        let question = Question::Explain { pair: Pair::of(&address), key_hex: hex::encode(address.key()) };
        let get = Ask::Get(GetAsk { address: address.clone(), fingerprint: None, wait_ms: 0, stale: false });
        let record = async { Ok(session.call(get).await.map_err(|error| error.to_string())) };
        let (record, explanation) =
            tokio::try_join!(Box::pin(record), Box::pin(session.report::<Explanation>(&question)))?;
        if screen.json {
            let mut object = serde_json::to_value(&explanation)?;
            object["record"] = json!(record.as_ref().ok().map(json_answer));
            object["record_error"] = json!(record.as_ref().err());
            screen.json(&object)?;
        } else {
            let view = match &record {
                Ok(Answer { reply: Reply::State(view), .. }) => Ok(&**view),
                Ok(answer) => Err(answer.reply.name()),
                Err(error) => Err(error.as_str()),
            };
            screen.sheet(&text::sheet(&address, view, &explanation, session.wall_ms()))?;
        }
        Ok(Exit::Ok)
    }
}
