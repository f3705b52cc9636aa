//! Sends an order over an inspector, which was made for questions.
//!
//! Contract: an inspector calls a lost connection and a timeout definite. Here an error stays definite only if it came from the
//! node, or nothing was sent.

use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use crate::render::reports::Commands;
use crate::session::shown;
use bytes::Bytes;
use hapax_client::{Client, Error};
use hapax_core::{ErrorCode, Refusal};
use hapax_server::telemetry::report::{Question, RegionQuestion};
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::timeout;

/// How long an answer is awaited at least: the node gives up earlier.
const ORDER_TIMEOUT: Duration = Duration::from_secs(50);
/// How long the node may take to show that the connection still works.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// Sends an order once. The outer error means that it was not sent.
pub(crate) async fn send<T: DeserializeOwned>(
    client: &Client,
    order: &Question,
    within: Duration,
) -> anyhow::Result<Result<T, Error>> {
    let (order, within) = (serde_json::to_vec(order)?, within.max(ORDER_TIMEOUT));
    let probe = serde_json::to_vec(&Question::Region(RegionQuestion::Status))?;
    // So the inspector's own limit never ends the wait.
    let mut inspector = client.within(within.saturating_add(PROBE_TIMEOUT)).inspect().await?;
    Ok(exchange(async |json| inspector.ask(json).await, (&order, &probe), within).await)
}

/// Sends an order over one connection, and then perhaps a harmless question.
async fn exchange<T: DeserializeOwned>(
    mut ask: impl AsyncFnMut(&[u8]) -> Result<Bytes, Error>,
    (order, probe): (&[u8], &[u8]),
    within: Duration,
) -> Result<T, Error> {
    let unknown = |code, why: &str| Error::from(Refusal::indefinite(code, why));
    let late = |_| unknown(ErrorCode::Deadline, "timed out waiting for the node's answer");
    let answer = timeout(within, ask(order)).await.map_err(late)?;
    match answer {
        Ok(answer) => serde_json::from_slice(&answer)
            .map_err(|_| unknown(ErrorCode::Version, "the node's answer cannot be read")),
        Err(error) if may_be_own(&error) => {
            // If the connection still works, the error was the node's.
            let probed = timeout(PROBE_TIMEOUT, ask(probe)).await;
            let works = probed.is_ok_and(|probed| probed.err().is_none_or(|error| !may_be_own(&error)));
            Err(if works { error } else { unknown(error.code(), error.text()) })
        }
        Err(error) => Err(error),
    }
}

/// Whether the inspector may have made this error itself.
fn may_be_own(error: &Error) -> bool {
    error.is_definite() && matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline)
}

/// Prints the error of an order; `hapax WORDS` shows whether it took effect.
pub(crate) fn refused(error: &Error, words: &str, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
    screen.error(&shown(error))?;
    if !error.is_definite() && !screen.json {
        let command = Commands { options: globals.to_reach() }.of_cluster(words);
        screen
            .err(&format!("\nnext: it may still be under way; before you repeat it, read\n  {command}\n"))?;
    }
    Ok(Exit::Error)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the error is definite, if a connection has these answers and is silent after them.
    async fn is_definite(answers: &[Result<&'static str, ErrorCode>]) -> bool {
        let (mut answers, mut orders) = (answers.iter(), 0);
        let ask = async |json: &[u8]| {
            orders += usize::from(json == b"order");
            let Some(answer) = answers.next() else { return std::future::pending().await };
            answer.map(Bytes::from).map_err(|code| Refusal::definite(code, "no").into())
        };
        let error = exchange::<bool>(ask, (b"order", b"probe"), ORDER_TIMEOUT).await.unwrap_err();
        assert_eq!(orders, 1);
        error.is_definite()
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_refusal_of_the_node_is_definite() {
        use ErrorCode::{Forbidden, Invalid, Unavailable};
        assert!(is_definite(&[Err(Invalid)]).await);
        assert!(is_definite(&[Err(Unavailable), Ok("{}")]).await);
        assert!(is_definite(&[Err(Unavailable), Err(Forbidden)]).await, "an operator need not be a monitor");
        assert!(!is_definite(&[Err(Unavailable), Err(Unavailable)]).await, "the connection is lost");
        assert!(!is_definite(&[Err(Unavailable)]).await);
        assert!(!is_definite(&[]).await, "no answer in time");
        assert!(!is_definite(&[Ok("garbage")]).await);
    }
}
