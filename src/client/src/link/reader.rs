//! The reading half: delivers answers to their callers and detects a dead connection.

use super::{Outgoing, Shared, unexpected};
use crate::env;
use crate::error::Error;
use hapax_core::{ErrorCode, Refusal};
use hapax_wire::client::ToClient;
use hapax_wire::{Decoder, MessageFault};
use tokio::io::{AsyncRead, AsyncReadExt};

/// Reads until the stream ends, is silent for too long, or carries invalid data.
pub(super) async fn run(
    shared: &Shared,
    stream: &mut (impl AsyncRead + Unpin),
    mut decoder: Decoder,
) -> Error {
    let mut asked = false;
    let mut answers = Vec::new();
    loop {
        if let Err(error) = take_all(shared, &mut decoder, &mut answers) {
            return error;
        }
        let patience = if asked { shared.bounds.ping_timeout } else { shared.bounds.ping_after };
        match env::by(shared.env.now() + patience, stream.read_buf(decoder.buffer())).await {
            Some(Ok(0)) => return unavailable("the node closed the connection"),
            Some(Ok(_)) => asked = false,
            Some(Err(error)) => {
                return unavailable(&format!("reading from the node failed: {}", error.kind()));
            }
            None if asked => return unavailable("the node stopped responding"),
            None => {
                asked = true;
                if let Some(queue) = shared.queue.upgrade() {
                    // A full queue is a symptom of the same silence; the client waits for an answer in any case.
                    let _best_effort = queue.try_send(Outgoing::Ping { nonce: 1 });
                }
            }
        }
    }
}

/// Delivers every complete frame received.
fn take_all(
    shared: &Shared,
    decoder: &mut Decoder,
    answers: &mut Vec<(u64, Result<ToClient, Error>)>,
) -> Result<(), Error> {
    let result = loop {
        match decoder.poll() {
            Ok(None) => break Ok(()),
            Ok(Some(frame)) => match ToClient::take(&frame) {
                Ok(ToClient::Error(error)) => {
                    break Err(gave_up("the node closed the connection", &error.refusal));
                }
                Ok(message) => sort(shared, message, answers),
                Err(MessageFault::UnknownKind { .. }) => {}
                Err(fault) => match fault.id() {
                    Some(id) => answers.push((id, Err(unexpected()))),
                    None => break Err(gave_up("the node sent a malformed message", &fault.refusal())),
                },
            },
            Err(fault) => break Err(gave_up("the node sent a malformed frame", &fault.refusal())),
        }
    };
    // Messages before a malformed frame are still valid.
    shared.pending.deliver(answers.drain(..));
    result
}

fn sort(shared: &Shared, message: ToClient, answers: &mut Vec<(u64, Result<ToClient, Error>)>) {
    match message {
        ToClient::Table(table) if table.id == 0 => shared.routes.learn(&table.table),
        ToClient::ChildTable(children) => shared.routes.learn_children(children),
        ToClient::Answer(answer) => answers.push((answer.id, Ok(ToClient::Answer(answer)))),
        ToClient::Table(table) => answers.push((table.id, Ok(ToClient::Table(table)))),
        ToClient::Status(status) => answers.push((status.id, Ok(ToClient::Status(status)))),
        ToClient::MapIs(map) => answers.push((map.id, Ok(ToClient::MapIs(map)))),
        ToClient::AdminAnswer(answer) => answers.push((answer.id, Ok(ToClient::AdminAnswer(answer)))),
        // The arrival of a pong is all that matters.
        ToClient::Pong(_)
        | ToClient::Welcome(_)
        | ToClient::InitAnswer(_)
        | ToClient::InspectAnswer(_)
        | ToClient::Error(_) => {}
    }
}

/// The connection ends; for the calls on it, every reason is `unavailable`.
fn gave_up(who: &str, refusal: &Refusal) -> Error {
    unavailable(&format!("{who} ({}): {}", refusal.code.name(), refusal.text))
}

fn unavailable(text: &str) -> Error {
    Error::definite(ErrorCode::Unavailable, text)
}
