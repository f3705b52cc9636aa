//! The flows that a request has called in any of its attempts, and what its client hears of them.
//!
//! Contract: the request's checkpoint names a flow before that is claimed. So a retry's response is held against the flow
//! although its handler answers without calling it, as after a check that the flow's own effect makes fail.

use super::calls::{Calls, look_up};
use super::problem::Problem;
use super::route::Judged;
use crate::execute::Ending;
use hapax_core::limits::CHECKPOINT_BYTES;
use hapax_core::{Address, Blob, OutcomeClass, StateKind, View};
use http::StatusCode;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// What the application must hear of [`Overruled::Ran`].
pub(crate) const REFUSED_AFTER_FLOW: &str = "a retry got 410 because the handler refused it without calling its flow, which has \
    ended: move the handler's checks into the flow";

/// The checkpoint of a request. Every SDK writes it, and [the core](hapax_core::flow::names_flows) knows its beginning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CalledFlows {
    /// Tenant, operation and the key in hex, with spaces between them.
    hapax_flows: Vec<String>,
}

/// Why the client of a request must not get its handler's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overruled {
    /// It may ask again after this time.
    InFlight(Duration),
    InDoubt,
    Mismatch,
    Unavailable,
    /// A refusal would hide that the flow has had its effects.
    Ran,
}

impl CalledFlows {
    /// Those in a grant's checkpoint; none in any other.
    pub(crate) fn of(checkpoint: Option<&Blob>) -> Self {
        checkpoint.and_then(|it| serde_json::from_slice(it.as_slice()).ok()).unwrap_or_default()
    }

    /// With one more flow; `None` if it is among them. The oldest ones make room.
    pub(crate) fn with(&self, flow: &Address) -> Option<Self> {
        let entry = format!("{} {} {}", flow.tenant(), flow.operation(), hex::encode(flow.key()));
        if self.hapax_flows.contains(&entry) {
            return None;
        }

        let mut more = self.clone();
        more.hapax_flows.push(entry);
        while more.to_bytes().len() > CHECKPOINT_BYTES {
            more.hapax_flows.remove(0);
        }
        Some(more)
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("strings have a JSON form")
    }

    /// Why these flows of earlier attempts do not let a response stand.
    pub(crate) async fn overrule(&self, calls: &impl Calls, told: Told) -> Option<Overruled> {
        if told == Told::TryAgain {
            return None;
        }

        let mut has_run = false;
        for address in self.hapax_flows.iter().filter_map(|entry| address_of(entry)) {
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

fn address_of(entry: &str) -> Option<Address> {
    let (tenant, rest) = entry.split_once(' ')?;
    let (operation, key) = rest.split_once(' ')?;
    crate::address(tenant, operation, hex::decode(key).ok()?).ok()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_names_each_flow_once_and_as_many_as_fit() {
        let flow = |n: u8| crate::address("acme/m-1", "pay", [n; 255]).unwrap();
        let called = (1..=20).fold(CalledFlows::default(), |called, n| called.with(&flow(n)).unwrap());
        assert_eq!(called.with(&flow(20)), None);

        let checkpoint = Blob::from(called.to_bytes());
        assert!(hapax_core::flow::names_flows(&checkpoint));
        let named = CalledFlows::of(Some(&checkpoint)).hapax_flows;
        assert!(named.iter().filter_map(|entry| address_of(entry)).eq((14..=20).map(flow)));
    }
}
