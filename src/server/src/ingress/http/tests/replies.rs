//! What each reply becomes over HTTP.

use super::super::strict_json::Members;
use super::*;
use hapax_core::flow::{StepKey, Stopped};
use hapax_core::outcome::{Metadata, OutcomeClass};
use hapax_core::reply::{
    CompletedReply, Ended, Granted, InDoubtReply, InFlight, Mismatch, Renewed, Replayed, SpentReply,
};
use hapax_core::view::{Page, View};
use hapax_core::{Answer, Blob, LogTime, Nonce, Reason, Reply, StateKind, StepName, Token};
use serde_json::{Value, json};
use status_codes::{KINDS, render};

fn granted() -> Reply {
    Reply::Granted(Granted {
        token: Token::from(u64::MAX >> 1),
        attempt: 1,
        lease_ms: 30_000,
        lease_left_ms: 30_000,
        checkpoint: None,
        takeover: false,
        prior_mark: false,
        recovered: false,
        shadow_of: None,
        previous: None,
        marked: false,
        flow: None,
    })
}

fn replayed(result: &str, content_type: Option<&str>) -> Reply {
    Reply::Replayed(Replayed {
        class: OutcomeClass::Success,
        result: result.into(),
        metadata: Metadata { content_type: content_type.map(str::to_owned), ..Metadata::default() },
        completed_at: LogTime(1),
        expires_at: LogTime(2),
        attempt: 1,
        first_trace: None,
    })
}

fn state() -> Reply {
    let (state, token, class, detail) = (StateKind::Absent, Token::NONE, None, None);
    Reply::State(Box::new(View {
        state,
        token,
        attempt: 0,
        since: None,
        until: None,
        marked: false,
        class,
        detail,
        imported: false,
        revisions: None,
    }))
}

fn in_doubt() -> Reply {
    let (token, since, checkpoint) = (Token::from(7), LogTime(1), Blob::default());
    Reply::InDoubt(InDoubtReply { token, attempt: 1, since, checkpoint, revision: None, flow: None })
}

fn error(code: ErrorCode, definite: bool) -> Reply {
    let text = "why";
    Reply::Error(if definite { Refusal::definite(code, text) } else { Refusal::indefinite(code, text) })
}

/// Reply, status, its name in the body, seconds to wait.
fn table() -> Vec<(Reply, u16, &'static str, Option<u64>)> {
    let in_flight = |retry_after_ms| {
        Reply::InFlight(InFlight { attempt: 1, lease_left_ms: 9, retry_after_ms, revision: None, flow: None })
    };
    let renewed = Renewed { deadline: LogTime(1), lease_left_ms: 1, marked: true };
    let completed = CompletedReply { late: false, expires_at: LogTime(1) };
    vec![
        (granted(), 201, "granted", None),
        (replayed("1", None), 200, "replayed", None),
        (Reply::Renewed(renewed), 200, "renewed", None),
        (Reply::Completed(completed), 200, "completed", None),
        (Reply::AlreadyCompleted, 200, "already_completed", None),
        (Reply::Released, 200, "released", None),
        (Reply::Resolved, 200, "resolved", None),
        (Reply::Forgotten, 200, "forgotten", None),
        (Reply::Ignored, 200, "ignored", None),
        (state(), 200, "state", None),
        (Reply::Page(Page { rows: vec![], next: None }), 200, "page", None),
        (in_flight(1), 409, "in_flight", Some(1)),
        (in_flight(1001), 409, "in_flight", Some(2)),
        (Reply::Ended(Ended::Lapsed), 409, "ended", None),
        (in_doubt(), 409, "in_doubt", None),
        (Reply::Conflict, 409, "conflict", None),
        (Reply::Fenced, 409, "fenced", None),
        (Reply::NotInDoubt, 409, "not_in_doubt", None),
        (Reply::Changed, 409, "changed", None),
        (error(ErrorCode::TooLate, true), 409, "too_late", None),
        (Reply::Spent(SpentReply { class: None, completed_at: LogTime(1) }), 410, "spent", None),
        (Reply::TooOld, 410, "too_old", None),
        (
            Reply::Mismatch(Mismatch { algorithm: false, fields: vec![], revision: false }),
            422,
            "mismatch",
            None,
        ),
        (error(ErrorCode::Invalid, true), 400, "invalid", None),
        (error(ErrorCode::Unauthenticated, true), 401, "unauthenticated", None),
        (error(ErrorCode::Forbidden, true), 403, "forbidden", None),
        (error(ErrorCode::TooLarge, true), 413, "too_large", None),
        (error(ErrorCode::Quota, true), 429, "quota", Some(1)),
        (error(ErrorCode::Unavailable, true), 503, "unavailable", Some(1)),
        (error(ErrorCode::NotLeader, true), 503, "unavailable", Some(1)),
        (error(ErrorCode::Overloaded, true), 503, "overloaded", Some(1)),
        (error(ErrorCode::Deadline, true), 503, "deadline", Some(1)),
        (error(ErrorCode::Version, true), 503, "version", Some(1)),
        (error(ErrorCode::Unavailable, false), 504, "unavailable", Some(1)),
        (error(ErrorCode::Deadline, false), 504, "deadline", Some(1)),
        (error(ErrorCode::Overloaded, false), 504, "unavailable", Some(1)),
    ]
}

#[test]
fn each_reply_has_its_status() {
    for (reply, status, name, retry_after_s) in table() {
        let is_definite = !matches!(&reply, Reply::Error(refusal) if !refusal.definite);
        let rendered = render(&Answer { reply, witness: None }, false);
        let body: Value = serde_json::from_slice(&rendered.text).unwrap();
        assert_eq!((rendered.status, &body["reply"]), (status, &json!(name)));
        assert_eq!(rendered.retry_after_s, retry_after_s, "{name}");
        if status >= 400 {
            assert_eq!(body["type"], format!("/hapax/problems/{name}"));
            assert_eq!((&body["status"], &body["definite"]), (&json!(status), &json!(is_definite)), "{name}");
            assert!(KINDS.iter().any(|kind| kind.name == name && body["title"] == kind.title), "{name}");
        } else {
            assert_eq!(body.get("status"), None);
        }
    }
}

#[test]
fn a_problem_has_the_members_of_its_reply() {
    let rendered = render(&Answer { reply: in_doubt(), witness: None }, true);
    let body: Value = serde_json::from_slice(&rendered.text).unwrap();
    assert_eq!((&body["token"], &body["since_ms"], &body["status"]), (&json!("7"), &json!(1), &json!(409)));
    let rendered = render(&Answer { reply: granted(), witness: None }, true);
    let body: Value = serde_json::from_slice(&rendered.text).unwrap();
    assert_eq!((&body["status"], &body["token"]), (&json!(201), &json!("9223372036854775807")));
}

#[test]
fn a_result_is_json_only_where_it_says_so_and_is() {
    let shown = |result: &str, content_type| {
        let rendered = render(&Answer { reply: replayed(result, content_type), witness: None }, false);
        let text = String::from_utf8(rendered.text).unwrap();
        let body: Value = serde_json::from_str(&text).unwrap();
        (text, body["result_encoding"].as_str().unwrap().to_owned())
    };
    let odd = "{ \"b\" : 1.50,\n \"a\":\"\\u0078\" }";
    let (text, encoding) = shown(odd, Some("Application/JSON; charset=utf-8"));
    assert!(text.contains(&format!("\"result\":{odd},")), "{text}");
    assert_eq!(encoding, "json");
    let deep = format!("{}{}", "[".repeat(101), "]".repeat(101));
    for (result, content_type) in [
        (odd, None),
        (odd, Some("text/plain")),
        ("{", Some("application/json")),
        (" 1", Some("application/json")),
        ("", Some("application/json")),
        (&deep, Some("application/json")),
    ] {
        assert_eq!(shown(result, content_type).1, "utf-8", "{result} {content_type:?}");
    }
}

#[test]
fn a_doubt_that_answers_a_step_has_the_key_of_the_step_in_doubt() {
    let body = r#"{"operation":"pay","key":"k","token":"7","position":1,"begin":{"name":"mail"}}"#;
    let draw = || Nonce::try_from([7; 16]).unwrap();
    let ask = Verb::Step.read(Members::read(body, "the body").unwrap(), &draw, 1).unwrap().request.ask;
    let Reply::InDoubt(doubt) = in_doubt() else { unreachable!() };
    let step = Some(StepName::new("charge").unwrap());
    let flow = Some(Box::new(Stopped { step, cause: Reason::cut("it timed out"), is_blocked: false }));

    for revision in [None, Some(3)] {
        let reply = Reply::InDoubt(InDoubtReply { revision, flow: flow.clone(), ..doubt.clone() });
        let added = WithStepKey::of(WithStepKey::subject(&ask).as_ref(), &reply);
        let key = StepKey::of(ask.address().unwrap(), revision, "charge");
        assert_eq!(json!(added), json!({"step_key": key.to_string()}));
    }
}
