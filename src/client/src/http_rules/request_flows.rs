//! What the client of a request hears of the flows that the request has called in any of its attempts.
//!
//! Contract: a retry's response is held against those flows although its handler answers without calling them, as after a
//! check that a flow's own effect makes fail.

use super::calls::{Calls, look_up};
use super::problem::Problem;
use super::route::Judged;
use crate::execute::Ending;
use crate::flow::called::{CalledFlows, Overruled};
use hapax_core::{OutcomeClass, StateKind, View};
use http::StatusCode;
use std::time::Duration;

/// What the application must hear of [`Overruled::Ran`].
pub(crate) const REFUSED_AFTER_FLOW: &str = "a retry got 410 because the handler refused it without calling its flow, which has \
    ended: move the handler's checks into the flow";

impl CalledFlows {
    /// Why these flows of earlier attempts do not let a response stand.
    pub(crate) async fn overrule(&self, calls: &impl Calls, told: Told) -> Option<Overruled> {
        if told == Told::TryAgain {
            return None;
        }

        let mut has_run = false;
        for address in self.addresses() {
            match look_up(calls, &address).await.map_or(Some(Overruled::Unavailable), |view| of_flow(&view)) {
                Some(Overruled::Ran) => has_run = true,
                Some(unended) => return Some(unended),
                None => {}
            }
        }
        (has_run && told == Told::RefusedAtOnce).then_some(Overruled::Ran)
    }
}

/// What a response tells its client, as far as flows can contradict that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Told {
    /// Only that it should ask again, as with a new token.
    TryAgain,
    /// A refusal from a handler that has called no flow.
    RefusedAtOnce,
    Other,
}

impl Told {
    pub(crate) fn of(judged: &Judged, has_begun: bool) -> Self {
        match judged.ending {
            _ if judged.is_refusal && !has_begun => Self::RefusedAtOnce,
            Ending::TryAgain(_) => Self::TryAgain,
            _ => Self::Other,
        }
    }
}

/// A caller without the role to see the detail gets the more careful answer.
fn of_flow(view: &View) -> Option<Overruled> {
    match view.state {
        // It has failed before its first step.
        StateKind::Open if view.detail.is_some() && view.flow().is_none() => None,
        StateKind::Claimed | StateKind::Open => Some(Overruled::InFlight(Duration::ZERO)),
        StateKind::InDoubt => Some(Overruled::InDoubt),
        StateKind::Completed | StateKind::Spent => {
            (view.class != Some(OutcomeClass::Rejected)).then_some(Overruled::Ran)
        }
        StateKind::Absent => None,
    }
}

impl Overruled {
    /// Why the request's key is released.
    pub(crate) fn reason(self) -> String {
        match self {
            Self::Ran => "the handler refused a retry without calling its flow, which has ended",
            _ => "a flow of the request has not ended",
        }
        .to_owned()
    }

    /// What the client gets. The cause is for the service, not for its clients.
    pub(crate) fn problem(self) -> Problem {
        let pending = |reply, ms| {
            Problem::new(StatusCode::CONFLICT, reply, "the request has begun, and has not ended yet")
                .retry_after_ms(ms)
        };
        match self {
            Self::InFlight(after) => {
                pending("in_flight", u64::try_from(after.as_millis()).unwrap_or(u64::MAX))
            }
            // An operator takes longer than a worker.
            Self::InDoubt => pending("in_doubt", 60_000),
            Self::Mismatch => Problem::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                "mismatch",
                "this key was used with another request",
            ),
            Self::Unavailable => {
                Problem::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", "the key could not be claimed")
                    .retry_after_ms(0)
            }
            Self::Ran => Problem::new(
                StatusCode::GONE,
                "replayed",
                "the request was run, but its response was not stored",
            )
            .with("result_kept", false),
        }
    }
}
