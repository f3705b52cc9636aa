//! The outcome of a request by its response: done, permanently refused, failed, not done, or unknown.
//!
//! The header `Hapax-Outcome` decides; else an outcome configured for the status; else `grpc-status`; else the status.
//! A handler may send any status after its effect, so none alone releases a key. Three responses say more than their status: a
//! 401 with a challenge, a redirect that repeats the request, and a refusal that asks for a retry.

use super::grpc;
use hapax_core::reply::Granted;
use http::header::WWW_AUTHENTICATE;
use http::{HeaderMap, StatusCode};

/// The header with which a service overrides the outcome derived from the status.
pub(crate) const HEADER: &str = "hapax-outcome";

/// The headers with which a service tells Stripe's clients, or those that Stainless generates, whether to retry.
pub(crate) const SHOULD_RETRY: [&str; 2] = ["stripe-should-retry", "x-should-retry"];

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

/// The outcome in the header `Hapax-Outcome`, which is removed.
pub(crate) fn take_stated(headers: &mut HeaderMap) -> Option<Outcome> {
    let name = headers.remove(HEADER)?;
    let outcome = name.to_str().ok().and_then(Outcome::by_name);
    if outcome.is_none() {
        tracing::warn!(?name, "ignored an unknown value of the header Hapax-Outcome");
    }
    outcome
}

/// Whether a grant lets a handler run again although an earlier attempt may have had an effect: within a window, or in a flow.
pub(crate) fn is_repeat(granted: &Granted, only_flows: bool) -> bool {
    granted.flow.as_ref().map_or(only_flows && granted.attempt > 1, |flow| flow.is_repeat)
}

/// The outcome of a response for which none is stated or configured.
pub(crate) fn infer(
    status: StatusCode,
    headers: &HeaderMap,
    grpc: Option<grpc::Status>,
    has_begun: bool,
) -> Outcome {
    let is_untouched = !has_begun && !grpc.is_some_and(|it| it.has_message);
    let says_true = |name| headers.get(name).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"true"));
    let by_status = match status.as_u16() {
        // Stored, it would be the answer to the retry that it asks for.
        400..=499 if SHOULD_RETRY.into_iter().any(says_true) => {
            return if is_untouched { Outcome::Release } else { Outcome::InDoubt };
        }
        // The request "has not been applied" (RFC 9110, section 15.5.2), and its client retries with a new token.
        401 if is_untouched && headers.contains_key(WWW_AUTHENTICATE) => return Outcome::Release,
        // The work is left to the request that follows the redirect.
        307 | 308 if is_untouched => Outcome::Release,
        // A handler sends 408 and 429 when its bank timed out or throttled it, perhaps at its second call.
        307 | 308 | 408 | 429 => Outcome::InDoubt,
        200..=399 => Outcome::Success,
        400..=499 => Outcome::Rejected,
        _ => Outcome::InDoubt,
    };

    match grpc {
        // A proxy that does not know what its upstream did cannot know it in `grpc-status` either.
        _ if by_status == Outcome::InDoubt => Outcome::InDoubt,
        Some(grpc) if grpc.code.is_some() || status == StatusCode::OK => by_grpc(grpc),
        _ => by_status,
    }
}

fn by_grpc(status: grpc::Status) -> Outcome {
    match status.code {
        Some(0) => Outcome::Success,
        // INVALID_ARGUMENT, NOT_FOUND, ALREADY_EXISTS, FAILED_PRECONDITION, OUT_OF_RANGE
        Some(3 | 5 | 6 | 9 | 11) => Outcome::Rejected,
        // PERMISSION_DENIED, ABORTED, UNIMPLEMENTED, UNAUTHENTICATED. After a message they interrupt the work.
        Some(7 | 10 | 12 | 16) if !status.has_message => Outcome::Rejected,
        _ => Outcome::InDoubt,
    }
}

/// Whether a status may be that of a lookup that failed, and not that of the request which was looked up.
pub(crate) fn may_be_of_lookup(status: StatusCode) -> bool {
    matches!(status.as_u16(), 401 | 403..=405 | 407 | 409 | 411 | 413..=415 | 421 | 425 | 426 | 428 | 431)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    fn statuses_with(expected: Outcome, headers: &HeaderMap, has_begun: bool) -> Vec<u16> {
        let outcome = |it| infer(StatusCode::from_u16(it).expect("a status"), headers, None, has_begun);
        (100..1000).filter(|it| outcome(*it) == expected).collect()
    }

    #[test]
    fn a_refusal_is_replayed_and_whatever_is_unclear_is_in_doubt() {
        let with = |expected| statuses_with(expected, &HeaderMap::new(), false);
        assert_eq!(with(Outcome::Release), [307, 308]);
        assert_eq!(with(Outcome::InDoubt), (100..200).chain([408, 429]).chain(500..1000).collect::<Vec<_>>());
        assert_eq!(
            with(Outcome::Rejected),
            (400..500).filter(|it| ![408, 429].contains(it)).collect::<Vec<_>>()
        );
        assert!(with(Outcome::Error).is_empty());
    }

    #[test]
    fn a_challenge_or_a_redirect_releases_only_before_the_work() {
        let challenge = HeaderMap::from_iter([(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))]);
        assert_eq!(statuses_with(Outcome::Release, &challenge, false), [307, 308, 401]);
        assert!(statuses_with(Outcome::Release, &challenge, true).is_empty());
        assert!(statuses_with(Outcome::Rejected, &challenge, true).contains(&401));
    }

    #[test]
    fn grpc_is_judged_by_its_own_status() {
        let outcome = |status, code, has_message| {
            infer(status, &HeaderMap::new(), Some(grpc::Status { code, has_message }), false)
        };
        let with = |expected, has_message| {
            (0..20)
                .filter(|it| outcome(StatusCode::OK, Some(*it), has_message) == expected)
                .collect::<Vec<u8>>()
        };
        assert_eq!(with(Outcome::Success, false), [0]);
        assert_eq!(with(Outcome::Rejected, false), [3, 5, 6, 7, 9, 10, 11, 12, 16]);
        assert_eq!(with(Outcome::Rejected, true), [3, 5, 6, 9, 11]);
        assert!(with(Outcome::Release, false).is_empty() && with(Outcome::Error, false).is_empty());

        assert_eq!(outcome(StatusCode::OK, None, false), Outcome::InDoubt);
        assert_eq!(outcome(StatusCode::FORBIDDEN, None, false), Outcome::Rejected, "a proxy answered");
        assert_eq!(
            outcome(StatusCode::BAD_GATEWAY, Some(5), false),
            Outcome::InDoubt,
            "its upstream may have died"
        );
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
