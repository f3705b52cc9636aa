//! The response to a request that is not run: that of an earlier run, or the reason.

use super::headers;
use super::problem::{Own, Problem};
use super::route::Route;
use bytes::Bytes;
use hapax_core::reply::{InDoubtReply, InFlight, Replayed, SpentReply};
use hapax_core::{Fields, OutcomeClass, Payload, Reply};
use http::{HeaderMap, HeaderValue, Response, StatusCode};

/// The header that identifies a replay.
const REPLAYED: &str = "idempotent-replayed";

/// The response to a request whose claim was not granted.
pub(crate) fn answer(reply: Reply, route: &Route) -> Response<Bytes> {
    match reply {
        Reply::Replayed(replayed) if route.webhook.is_some() => return delivered(replayed, route.keep_body),
        // Senders disable endpoints that keep failing.
        Reply::Spent(_) if route.webhook.is_some() => return bare(StatusCode::OK),
        Reply::Replayed(replayed) => return replay(replayed),
        Reply::InFlight(running) => in_flight(&running),
        Reply::InDoubt(doubt) => in_doubt(&doubt),
        Reply::Spent(spent) => gone(&spent),
        Reply::Mismatch(_) if route.webhook.is_some() => {
            let title = "this event was delivered to another endpoint with the same operation";
            Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "mismatch", title).with("fields", vec!["path"])
        }
        Reply::Mismatch(mut mismatch) => {
            // To a node of version 0.1 it is a field like any other.
            mismatch.fields.retain(|name| name != Fields::EXACT);
            let title = "this key was used with another request";
            Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "mismatch", title).with("fields", mismatch.fields)
        }
        Reply::TooOld => {
            Problem::new(StatusCode::GONE, "too_old", "the request was first sent too long ago to be checked")
        }
        _ => Problem::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "ended",
            "the claim ended before the request was run",
        )
        .retry_after_ms(0),
    }
    .into_bytes()
}

/// The response to a delivery whose event was handled. It is a 2xx whatever an operator has stored, or the sender would go on.
fn delivered(replayed: Replayed, keep_body: bool) -> Response<Bytes> {
    match status_of(&replayed) {
        status if !status.is_success() => bare(StatusCode::OK),
        _ if keep_body && replayed.result.kept().is_some() => replay(replayed),
        // No signature has been checked, so the delivery learns nothing but the status.
        status => bare(status),
    }
}

fn bare(status: StatusCode) -> Response<Bytes> {
    replay_of(status, HeaderMap::new(), Bytes::new())
}

fn replay(replayed: Replayed) -> Response<Bytes> {
    let (status, headers) = (status_of(&replayed), headers::restored(&replayed.metadata));
    match replayed.result {
        Payload::Kept(bytes) => replay_of(status, headers, bytes.into_bytes()),
        Payload::Omitted(_) => without_body(replayed.class, replayed.completed_at.0, headers),
    }
}

fn replay_of(status: StatusCode, mut headers: HeaderMap, body: Bytes) -> Response<Bytes> {
    headers.insert(REPLAYED, HeaderValue::from_static("true"));
    let mut response = Response::new(body);
    *response.status_mut() = status;
    *response.headers_mut() = headers;
    response.extensions_mut().insert(Own::Replay);
    response
}

/// A result without a status was stored by another client of the protocol, or by an operator.
fn status_of(replayed: &Replayed) -> StatusCode {
    let stored = replayed.metadata.status.and_then(|status| StatusCode::from_u16(status).ok());
    stored.unwrap_or(match replayed.class {
        OutcomeClass::Success => StatusCode::OK,
        OutcomeClass::Rejected => StatusCode::UNPROCESSABLE_ENTITY,
        OutcomeClass::Error => StatusCode::INTERNAL_SERVER_ERROR,
    })
}

/// It ran, and its response was a stream or too large to be stored. Running it again would repeat the effect.
fn without_body(class: OutcomeClass, completed_at_ms: u64, mut headers: HeaderMap) -> Response<Bytes> {
    for of_the_body in headers::OF_THE_BODY {
        headers.remove(of_the_body);
    }
    Problem::new(StatusCode::GONE, "replayed", "the request was run, but its response was not stored")
        .with("result_kept", false)
        .with("outcome", class.name())
        .with("completed_at_ms", completed_at_ms)
        .with_headers(headers)
        .into_bytes()
}

fn in_flight(running: &InFlight) -> Problem {
    Problem::new(StatusCode::CONFLICT, "in_flight", "another request with this key is running")
        .with("attempt", running.attempt)
        .with("lease_left_ms", running.lease_left_ms)
        .retry_after_ms(running.retry_after_ms)
}

/// Omits the token and the checkpoint: both are for the service, not for its clients.
fn in_doubt(doubt: &InDoubtReply) -> Problem {
    let title = "the request may have had its effect and is not run again until this is resolved";
    Problem::new(StatusCode::CONFLICT, "in_doubt", title)
        .with("attempt", doubt.attempt)
        .with("since_ms", doubt.since.0)
}

fn gone(spent: &SpentReply) -> Problem {
    Problem::new(StatusCode::GONE, "spent", "the request was run, but its response is no longer stored")
        .with("outcome", spent.class.map(OutcomeClass::name))
        .with("completed_at_ms", spent.completed_at.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_core::reply::Mismatch;
    use hapax_core::{Blob, LogTime, Metadata, Token};

    fn parts(reply: Reply) -> (u16, HeaderMap, Vec<u8>) {
        let (parts, body) = answer(reply, &Route::default()).into_parts();
        (parts.status.as_u16(), parts.headers, body.to_vec())
    }

    fn replayed(result: Payload) -> Reply {
        let headers = vec![("location".to_owned(), "/charges/7".to_owned())];
        let metadata = Metadata { content_type: Some("text/plain".to_owned()), status: Some(201), headers };
        Reply::Replayed(Replayed {
            class: OutcomeClass::Success,
            result,
            metadata,
            completed_at: LogTime(5),
            expires_at: LogTime(6),
            attempt: 1,
            first_trace: None,
        })
    }

    #[test]
    fn a_replay_is_the_first_answer_with_a_marker() {
        let (status, headers, body) = parts(replayed("receipt".into()));
        assert_eq!((status, &body[..]), (201, &b"receipt"[..]));
        assert_eq!(headers["content-type"], "text/plain");
        assert_eq!(headers["location"], "/charges/7");
        assert_eq!(headers["idempotent-replayed"], "true");
    }

    #[test]
    fn an_answer_that_was_not_kept_is_gone_and_its_headers_are_not() {
        let (status, headers, body) = parts(replayed(crate::omitted(b"long")));
        assert_eq!((status, &headers["location"]), (410, &HeaderValue::from_static("/charges/7")));
        assert_eq!(headers["content-type"], "application/problem+json");
        assert!(!headers.contains_key("idempotent-replayed"));
        let body: serde_json::Value = serde_json::from_slice(&body).expect("json");
        assert_eq!(body["result_kept"], false);
    }

    #[test]
    fn each_refusal_has_its_status_and_says_when_to_ask_again() {
        let (token, checkpoint) = (Token::from(7), Blob::from("private"));
        let doubt =
            InDoubtReply { token, attempt: 2, since: LogTime(9), checkpoint, revision: None, flow: None };
        let running =
            InFlight { attempt: 1, lease_left_ms: 900, retry_after_ms: 1001, revision: None, flow: None };
        let spent = SpentReply { class: Some(OutcomeClass::Error), completed_at: LogTime(3) };
        let mismatch = Mismatch { algorithm: false, fields: vec![], revision: false };
        for (reply, name, status, again) in [
            (Reply::InFlight(running), "in_flight", 409, Some("2")),
            (Reply::InDoubt(doubt), "in_doubt", 409, None),
            (Reply::Spent(spent), "spent", 410, None),
            (Reply::TooOld, "too_old", 410, None),
            (Reply::Mismatch(mismatch), "mismatch", 422, None),
        ] {
            let (found, headers, body) = parts(reply);
            assert_eq!(found, status, "{name}");
            assert_eq!(headers.get("retry-after").and_then(|it| it.to_str().ok()), again, "{name}");
            assert!(!String::from_utf8_lossy(&body).contains("private"));
            let body: serde_json::Value = serde_json::from_slice(&body).expect("json");
            assert_eq!((&body["reply"], &body["status"]), (&name.into(), &status.into()));
            assert_eq!(body["type"], format!("/hapax/problems/{name}"));
            assert!(super::super::explain::explain(name).is_some(), "{name}");
            let error =
                serde_json::json!({"type": "idempotency_error", "code": name, "message": body["title"]});
            assert_eq!(body["error"], error);
        }
    }
}
