//! The outcome of a request by its response: done, permanently refused, failed, not done, or unknown.
//!
//! The header `Hapax-Outcome` decides; else an outcome configured for the status; else `grpc-status`; else the status.
//! A status that a timer may have produced proves nothing, since the handler may still be running. With `strict`, only the
//! statuses of checks that come before the work release a key.

use super::grpc;
use http::header::SERVER;
use http::{HeaderMap, StatusCode};
use std::collections::BTreeMap;
use std::time::Duration;

/// The header with which a service overrides the outcome derived from the status.
pub(crate) const HEADER: &str = "hapax-outcome";

/// How the claim of a request ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// Completed as a success.
    Success,
    /// Completed as a definite refusal.
    Rejected,
    /// Completed as an unexpected error, stored for a short time.
    Error,
    /// Released: nothing was done, and a retry runs again.
    Release,
    /// In doubt: it may have been done.
    InDoubt,
}

impl Outcome {
    /// The outcome with this name, as in the header `Hapax-Outcome`.
    #[must_use]
    pub fn by_name(name: &str) -> Option<Self> {
        Some(match name {
            "success" => Self::Success,
            "rejected" => Self::Rejected,
            "error" => Self::Error,
            "release" => Self::Release,
            "in_doubt" => Self::InDoubt,
            _ => return None,
        })
    }
}

/// How a layer judges responses.
#[derive(Clone, Debug)]
pub(crate) struct Outcomes {
    /// `None` if the application has not chosen, which counts as false.
    pub(crate) strict: Option<bool>,
    /// A 503 or 408 that comes sooner is shed load, and not a timeout.
    pub(crate) shed_within: Duration,
    /// The configured outcomes.
    pub(crate) by_status: BTreeMap<StatusCode, Outcome>,
}

/// What a response shows of its request.
pub(crate) struct Seen<'a> {
    pub(crate) status: StatusCode,
    pub(crate) headers: &'a HeaderMap,
    pub(crate) grpc: Option<grpc::Status>,
    /// The time from the call to the status.
    pub(crate) took: Duration,
}

/// The outcome in the header `Hapax-Outcome`, which is removed.
pub(crate) fn take_stated(headers: &mut HeaderMap) -> Option<Outcome> {
    let name = headers.remove(HEADER)?;
    let outcome = name.to_str().ok().and_then(Outcome::by_name);
    if outcome.is_none() {
        tracing::warn!(?name, "ignored an unknown value of the header Hapax-Outcome");
    }
    outcome
}

impl Default for Outcomes {
    fn default() -> Self {
        Self { strict: None, shed_within: Duration::from_millis(500), by_status: BTreeMap::new() }
    }
}

impl Outcomes {
    /// The configured outcome of a status.
    pub(crate) fn of(&self, status: StatusCode) -> Option<Outcome> {
        self.by_status.get(&status).copied()
    }

    /// The outcome of a response for which none is stated or configured.
    pub(crate) fn infer(&self, seen: &Seen<'_>) -> Outcome {
        let is_shed = seen.took < self.shed_within && !is_of_envoy(seen.headers);
        let unless_shed = if is_shed { Outcome::Release } else { Outcome::InDoubt };
        let is_strict = self.strict == Some(true);
        let by_status =
            if is_strict { strictly_by_status(seen.status) } else { by_status(seen.status, unless_shed) };

        match (by_status, seen.grpc) {
            // A proxy that does not know what its upstream did cannot know it in `grpc-status` either.
            (Outcome::InDoubt, _) => Outcome::InDoubt,
            (_, Some(grpc)) if grpc.code.is_some() || seen.status == StatusCode::OK => {
                if is_strict {
                    strictly_by_grpc(grpc)
                } else {
                    by_grpc(grpc, unless_shed)
                }
            }
            (outcome, _) => outcome,
        }
    }
}

/// Whether Envoy made the response itself, and not because it was overloaded: its connection to the service may have
/// failed after the request was sent.
fn is_of_envoy(headers: &HeaderMap) -> bool {
    let is_named = headers.get(SERVER).is_some_and(|it| it.as_bytes().ends_with(b"envoy"));
    is_named
        && !["x-envoy-upstream-service-time", "x-envoy-overloaded"].iter().any(|it| headers.contains_key(*it))
}

fn by_status(status: StatusCode, unless_shed: Outcome) -> Outcome {
    match status.as_u16() {
        // Timeout middleware sends these while the handler continues.
        408 | 503 => unless_shed,
        // Credentials, conflicts and limits are checked before anything is done, and are transient.
        401 | 403 | 407 | 409 | 425 | 429 => Outcome::Release,
        // So are the path and the format of the request: the response of a service that is being replaced must not be
        // stored for a day. A redirect that repeats the request has done nothing itself.
        404 | 405 | 411 | 413..=415 | 421 | 426 | 428 | 431 | 307 | 308 => Outcome::Release,
        200..=399 => Outcome::Success,
        400..=499 => Outcome::Rejected,
        // A proxy does not know what its upstream did. Informational responses are not final.
        502 | 504 | 100..=199 => Outcome::InDoubt,
        _ => Outcome::Error,
    }
}

fn strictly_by_status(status: StatusCode) -> Outcome {
    match status.as_u16() {
        // Credentials and the form of a request are checked before the work. A redirect that repeats it has done nothing.
        401 | 403 | 405 | 407 | 411 | 413..=415 | 421 | 425 | 426 | 428 | 431 | 307 | 308 => Outcome::Release,
        // A handler sends these when its bank timed out or throttled it, perhaps at its second call.
        408 | 429 => Outcome::InDoubt,
        200..=399 => Outcome::Success,
        400..=499 => Outcome::Rejected,
        _ => Outcome::InDoubt,
    }
}

fn strictly_by_grpc(status: grpc::Status) -> Outcome {
    match (status.code, by_grpc(status, Outcome::InDoubt)) {
        // ABORTED, as 409
        (Some(10), Outcome::Release) => Outcome::Rejected,
        (_, Outcome::Error) => Outcome::InDoubt,
        (_, outcome) => outcome,
    }
}

fn by_grpc(status: grpc::Status, unless_shed: Outcome) -> Outcome {
    match status.code {
        Some(0) => Outcome::Success,
        // INVALID_ARGUMENT, NOT_FOUND, ALREADY_EXISTS, FAILED_PRECONDITION, OUT_OF_RANGE
        Some(3 | 5 | 6 | 9 | 11) => Outcome::Rejected,
        // UNKNOWN, INTERNAL, DATA_LOSS
        Some(2 | 13 | 15) => Outcome::Error,
        // The remaining ones would release the key, but the service had started.
        _ if status.has_message => Outcome::InDoubt,
        // PERMISSION_DENIED, ABORTED, UNIMPLEMENTED, UNAUTHENTICATED: as 403, 409, 404 and 401
        Some(7 | 10 | 12 | 16) => Outcome::Release,
        // RESOURCE_EXHAUSTED, which also reports a response that is too large, and UNAVAILABLE
        Some(8 | 14) => unless_shed,
        // CANCELLED, DEADLINE_EXCEEDED, an unknown code, or none
        _ => Outcome::InDoubt,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    fn inferred(status: u16, headers: &HeaderMap, grpc: Option<grpc::Status>, ms: u64) -> Outcome {
        let status = StatusCode::from_u16(status).expect("a status");
        Outcomes::default().infer(&Seen { status, headers, grpc, took: Duration::from_millis(ms) })
    }

    #[test]
    fn the_status_decides() {
        for (outcomes, expected) in [
            (&[200, 201, 202, 204, 206, 301, 303, 304, 399][..], Outcome::Success),
            (&[400, 402, 406, 410, 412, 418, 422, 451, 499], Outcome::Rejected),
            (&[401, 403, 407, 409, 425, 429], Outcome::Release),
            (&[307, 308, 404, 405, 411, 413, 414, 415, 421, 426, 428, 431], Outcome::Release),
            (&[502, 504, 101], Outcome::InDoubt),
            (&[500, 501, 505, 507, 599, 999], Outcome::Error),
        ] {
            for (status, ms) in outcomes.iter().flat_map(|status| [(*status, 0), (*status, 5000)]) {
                assert_eq!(inferred(status, &HeaderMap::new(), None, ms), expected, "{status}");
            }
        }
    }

    #[test]
    fn with_strict_only_checks_before_the_work_release() {
        let strict = Outcomes { strict: Some(true), ..Outcomes::default() };
        let outcome = |status, code: Option<u8>| {
            let grpc = code.map(|code| grpc::Status { code: Some(code), has_message: false });
            let status = StatusCode::from_u16(status).expect("a status");
            strict.infer(&Seen { status, headers: &HeaderMap::new(), grpc, took: Duration::ZERO })
        };
        let with = |expected| (100..1000).filter(|it| outcome(*it, None) == expected).collect::<Vec<u16>>();
        assert_eq!(
            with(Outcome::Release),
            [307, 308, 401, 403, 405, 407, 411, 413, 414, 415, 421, 425, 426, 428, 431]
        );
        assert_eq!(with(Outcome::InDoubt), (100..200).chain([408, 429]).chain(500..1000).collect::<Vec<_>>());
        assert!([400, 402, 404, 409, 422].iter().all(|it| with(Outcome::Rejected).contains(it)));
        assert!(with(Outcome::Error).is_empty());

        let with = |expected| (0..20).filter(|it| outcome(200, Some(*it)) == expected).collect::<Vec<u8>>();
        assert_eq!(with(Outcome::Release), [7, 12, 16]);
        assert_eq!(with(Outcome::Rejected), [3, 5, 6, 9, 10, 11]);
        assert_eq!(with(Outcome::Success), [0]);
        assert!(with(Outcome::Error).is_empty());
    }

    #[test]
    fn a_status_that_may_come_from_a_timer_releases_only_at_once() {
        for status in [408, 503] {
            assert_eq!(inferred(status, &HeaderMap::new(), None, 499), Outcome::Release);
            assert_eq!(inferred(status, &HeaderMap::new(), None, 500), Outcome::InDoubt);
        }
    }

    #[test]
    fn a_mesh_does_not_know_what_happened_behind_it() {
        let outcome = |name: &'static str, ms| {
            let mut headers = HeaderMap::new();
            headers.insert(SERVER, HeaderValue::from_static("istio-envoy"));
            headers.insert(name, HeaderValue::from_static("1"));
            inferred(503, &headers, None, ms)
        };
        assert_eq!(outcome("date", 0), Outcome::InDoubt);
        assert_eq!(outcome("x-envoy-upstream-service-time", 0), Outcome::Release, "the service said it");
        assert_eq!(outcome("x-envoy-upstream-service-time", 1000), Outcome::InDoubt);
        assert_eq!(outcome("x-envoy-overloaded", 0), Outcome::Release);
    }

    #[test]
    fn grpc_is_judged_by_its_own_status() {
        let outcome = |status, code, has_message, ms| {
            inferred(status, &HeaderMap::new(), Some(grpc::Status { code, has_message }), ms)
        };
        for (codes, expected) in [
            (&[0][..], Outcome::Success),
            (&[3, 5, 6, 9, 11], Outcome::Rejected),
            (&[2, 13, 15], Outcome::Error),
            (&[7, 8, 10, 12, 14, 16], Outcome::Release),
            (&[1, 4, 17], Outcome::InDoubt),
        ] {
            for code in codes {
                assert_eq!(outcome(200, Some(*code), false, 0), expected, "{code}");
            }
        }
        assert_eq!(outcome(200, None, false, 0), Outcome::InDoubt);
        assert_eq!(outcome(200, Some(14), false, 500), Outcome::InDoubt);
        assert_eq!(outcome(200, Some(8), true, 0), Outcome::InDoubt, "it had started");
        assert_eq!(outcome(401, None, false, 0), Outcome::Release, "a proxy answered");
        for status in [502, 504] {
            assert_eq!(outcome(status, Some(14), false, 0), Outcome::InDoubt, "its upstream may have died");
        }
    }

    #[test]
    fn a_service_that_knows_better_states_the_outcome() {
        for (name, expected) in [
            ("success", Some(Outcome::Success)),
            ("rejected", Some(Outcome::Rejected)),
            ("error", Some(Outcome::Error)),
            ("release", Some(Outcome::Release)),
            ("in_doubt", Some(Outcome::InDoubt)),
            ("Sucess", None),
            ("", None),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(HEADER, HeaderValue::from_static(name));
            assert_eq!(take_stated(&mut headers), expected, "{name}");
            assert!(headers.is_empty(), "the client must not see the header");
        }
    }
}
