//! The HTTP representation of a reply: its status and, from 400 up, a problem document (RFC 9457).
//!
//! Contract: 2xx means continue, every other status means stop. `definite` is true only if the call had no effect and
//! will have none. `Retry-After` is present if and only if the same request may still succeed later.

use super::answers::{Body, Witness};
use hapax_core::reply::{InDoubtReply, InFlight};
use hapax_core::{Answer, ErrorCode, OutcomeClass, Refusal, Reply};
use serde::Serialize;
#[cfg(test)]
use utoipa::ToSchema;

/// The path under which problems are explained.
pub(super) const PATH: &str = "/hapax/problems/";

/// A kind of problem.
pub(super) struct Kind {
    /// The stable name, which is the `reply` in its body.
    pub(super) name: &'static str,
    /// A short description.
    pub(super) title: &'static str,
    /// The explanation, and what to do.
    pub(super) advice: &'static str,
}

const fn kind(name: &'static str, title: &'static str, advice: &'static str) -> Kind {
    Kind { name, title, advice }
}

/// Every kind of problem.
pub(super) const KINDS: [Kind; 25] = [
    kind(
        "in_flight",
        "another caller is running it",
        "Another caller holds the key. Retry after Retry-After, or claim with wait_ms.",
    ),
    kind(
        "ended",
        "this call's own claim has ended",
        "The claim of this nonce was released or has lapsed. Claim with a new nonce.",
    ),
    kind(
        "in_doubt",
        "it may have happened",
        "The last holder set its mark and then disappeared, or does not know what happened. Find out, then send resolve with \
         the token.",
    ),
    kind(
        "mismatch",
        "this key was used for a different request",
        "The request differs from the first one with this key. Use a new key for a new request. With revision: true, \
         only one of them has a revision.",
    ),
    kind(
        "spent",
        "it ran, and its result has expired or was erased",
        "Do not run it again. The result was kept for as long as the policy says, or until `hapax forget`.",
    ),
    kind(
        "too_old",
        "it was first sent too long ago",
        "first_sent_ms is longer ago than keys are remembered. Do not run it again.",
    ),
    kind(
        "superseded",
        "a later revision has happened, or may have",
        "Drop this revision: it will not run. current is the highest one that succeeded.",
    ),
    kind(
        "revision_conflict",
        "the current revision is not the expected one",
        "Read the entity again, and send a change that is based on current.",
    ),
    kind(
        "fenced",
        "this token is no longer valid",
        "The claim lapsed, was released, or now belongs to another caller. Stop the work.",
    ),
    kind(
        "replayed",
        "it ran, and was refused or failed",
        "See outcome and result. Every retry gets the same answer.",
    ),
    kind(
        "conflict",
        "a different outcome is stored",
        "The operation was already completed with a different outcome, which stays.",
    ),
    kind(
        "not_in_doubt",
        "no claim with this token is in doubt",
        "Read the record with get: it was resolved, or was never in doubt.",
    ),
    kind(
        "changed",
        "the record has changed, or is running",
        "Read the record with get, then forget it by its last token. A running claim needs force. A doubt needs a new lookup.",
    ),
    kind("too_late", "not_after_ms has passed", "The call had no effect."),
    kind(
        "invalid",
        "the request is invalid",
        "Correct the member that field names. Sending the same request again does not help.",
    ),
    kind("unauthenticated", "no valid credentials", "Send valid credentials."),
    kind(
        "forbidden",
        "this caller may not do that",
        "Requests from web pages are refused: call from a server.",
    ),
    kind(
        "too_large",
        "a part exceeds its limit",
        "Make the part that field names smaller; in a batch, send the call separately.",
    ),
    kind(
        "quota",
        "a quota is exhausted",
        "The policy of this operation allows no more claims or records now. Try again later.",
    ),
    kind("overloaded", "the node is at a limit", "Send the same request again after Retry-After."),
    kind(
        "unavailable",
        "no answer from the cluster",
        "Send the same body again until it is answered. With definite: true nothing happened; otherwise it may have.",
    ),
    kind(
        "deadline",
        "no answer in time",
        "Send the same body again until it is answered. With definite: true nothing happened; otherwise it may have.",
    ),
    kind(
        "version",
        "not every node supports this yet",
        "Try again once all nodes of the cluster run the same version.",
    ),
    kind("not_found", "there is no such path", "The paths are in /openapi.json."),
    kind(
        "method_not_allowed",
        "this path requires another method",
        "The paths and their methods are in /openapi.json.",
    ),
];

/// The kind of problem with this name.
pub(super) fn find(name: &str) -> Option<&'static Kind> {
    KINDS.iter().find(|kind| kind.name == name)
}

/// A rendered answer.
#[derive(Debug)]
pub(super) struct Rendered {
    /// The HTTP status.
    pub(super) status: u16,
    /// When the same request may succeed, seconds from now.
    pub(super) retry_after_s: Option<u64>,
    /// The JSON object.
    pub(super) text: Vec<u8>,
}

impl Rendered {
    /// Adds the members of an object, which must have other names.
    pub(super) fn with(mut self, members: &impl Serialize) -> Self {
        if let [b'{', members @ ..] = &json(members)[..]
            && members != b"}"
        {
            self.text.pop();
            self.text.push(b',');
            self.text.extend_from_slice(members);
        }
        self
    }
}

/// A reply that means: continue.
#[derive(Serialize)]
struct Success {
    /// Only in a batch, whose answers have no status line of their own.
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    #[serde(flatten)]
    reply: Body,
    #[serde(skip_serializing_if = "Option::is_none")]
    witness: Option<Witness>,
}

/// A reply that means: stop.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(super) struct Problem {
    /// The path of the explanation.
    #[serde(rename = "type")]
    kind: String,
    /// A short description for people.
    title: &'static str,
    /// The HTTP status.
    status: u16,
    /// Whether the call had no effect and will have none.
    definite: bool,
    /// What to do, if a person has to decide.
    #[serde(skip_serializing_if = "Option::is_none")]
    advice: Option<String>,
    #[serde(flatten)]
    about: About,
    /// The log position that the answer is based on.
    #[serde(skip_serializing_if = "Option::is_none")]
    witness: Option<Witness>,
}

/// The cause of a problem.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(untagged)]
enum About {
    /// A reply of the protocol.
    Reply(Body),
    /// An error.
    Error(Trouble),
}

/// An error.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
struct Trouble {
    /// The stable name of the error.
    reply: &'static str,
    /// A description for people.
    detail: String,
    /// The invalid member.
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
}

/// Renders an answer, by itself or as part of a batch.
pub(super) fn render(answer: &Answer, in_batch: bool) -> Rendered {
    render_as(answer, |reply| reply.into(), in_batch)
}

/// Renders an answer with the members that `body` gives its reply.
pub(super) fn render_as(answer: &Answer, body: fn(&Reply) -> Body, in_batch: bool) -> Rendered {
    let (status, witness) = (status(&answer.reply), answer.witness.as_ref().map(Witness::from));
    if let Reply::Error(refusal) = &answer.reply {
        return problem(
            name(refusal),
            status,
            refusal.definite,
            About::Error(trouble(refusal)),
            witness,
            None,
        );
    }
    let reply = body(&answer.reply);
    if status < 400 {
        let text = json(&Success { status: in_batch.then_some(status), reply, witness });
        return Rendered { status, retry_after_s: None, text };
    }
    // A protocol refusal describes the record; the call itself has changed nothing.
    let mut rendered =
        problem(answer.reply.name(), status, true, About::Reply(reply), witness, advice(&answer.reply));
    if let Reply::InFlight(it) = &answer.reply {
        rendered.retry_after_s = Some(it.retry_after_ms.div_ceil(1000).max(1));
    }
    rendered
}

/// What to do, if a person has to decide or the title would mislead. The SDKs put it into their errors.
fn advice(reply: &Reply) -> Option<String> {
    let usual = || find(reply.name()).map_or("", |kind| kind.advice);
    match reply {
        Reply::InFlight(InFlight { flow: Some(it), .. }) => Some(match it.is_blocked {
            true => format!("The flow is blocked, and needs other code or an operator: {}.", it.cause),
            false => {
                format!("The flow is unfinished, and a retry or a worker goes on with it: {}.", it.cause)
            }
        }),
        Reply::InDoubt(InDoubtReply { flow: Some(it), .. }) => Some(match &it.step {
            Some(step) => {
                format!("The step `{step}` is in doubt: {}. Find out, then resolve that step.", it.cause)
            }
            None => format!("The whole flow is in doubt: {}. Find out, then resolve the flow.", it.cause),
        }),
        Reply::InDoubt(doubt) => Some(match doubt.revision {
            Some(revision) => {
                format!("Revision {revision} is in doubt, and no other one runs meanwhile. {}", usual())
            }
            None => usual().to_owned(),
        }),
        Reply::Mismatch(it) if it.revision => Some(
            "Only one of the record and this claim has a revision. A key is used always with one, or never."
                .into(),
        ),
        _ => None,
    }
}

/// Renders a body that means: continue.
pub(super) fn success(reply: Body) -> Rendered {
    let text = json(&Success { status: None, reply, witness: None });
    Rendered { status: 200, retry_after_s: None, text }
}

/// Renders a refusal that never reached the cluster.
pub(super) fn refuse(refusal: &Refusal) -> Rendered {
    render(&Answer::refused(refusal.clone()), false)
}

/// Renders an HTTP error, such as 404.
pub(super) fn refuse_path(name: &'static str, status: u16) -> Rendered {
    let detail = find(name).map_or("", |kind| kind.advice).to_owned();
    problem(name, status, true, About::Error(Trouble { reply: name, detail, field: None }), None, None)
}

fn problem(
    name: &'static str,
    status: u16,
    definite: bool,
    about: About,
    witness: Option<Witness>,
    advice: Option<String>,
) -> Rendered {
    let title = match &about {
        About::Error(Trouble { field: Some(field), .. })
            if name == "unavailable" && ["gap", "conflict"].contains(&field.as_str()) =>
        {
            "the key may have run before records were lost, or in another region"
        }
        About::Reply(body) if body.is_unfinished_flow() => "the flow has not ended",
        _ => find(name).map_or("", |kind| kind.title),
    };
    let text =
        json(&Problem { kind: format!("{PATH}{name}"), title, status, definite, advice, about, witness });
    Rendered { status, retry_after_s: matches!(status, 429 | 503 | 504).then_some(1), text }
}

/// Converts a value to JSON. Cannot fail: all maps have string keys, and all numbers are whole.
pub(super) fn json(value: &impl Serialize) -> Vec<u8> {
    // Most answers are shorter.
    let mut text = Vec::with_capacity(512);
    serde_json::to_writer(&mut text, value).expect("every answer has a JSON form");
    text
}

fn status(reply: &Reply) -> u16 {
    match reply {
        Reply::Granted(_) => 201,
        // 2xx means continue: a declined card is not a receipt.
        Reply::Replayed(it) if it.class != OutcomeClass::Success => 409,
        Reply::Replayed(_)
        | Reply::Renewed(_)
        | Reply::Step(_)
        | Reply::Completed(_)
        | Reply::AlreadyCompleted
        | Reply::Released
        | Reply::Resolved
        | Reply::Ignored
        | Reply::Forgotten
        | Reply::State(_)
        | Reply::Page(_) => 200,
        Reply::InFlight(_)
        | Reply::Ended(_)
        | Reply::InDoubt(_)
        | Reply::Conflict
        | Reply::Fenced
        | Reply::NotInDoubt
        | Reply::Changed
        | Reply::Superseded(_) => 409,
        Reply::RevisionConflict(_) => 412,
        Reply::Imported(_) | Reply::Exists(_) | Reply::Exported(_) => 500,
        Reply::Spent(_) | Reply::TooOld => 410,
        Reply::Mismatch(_) => 422,
        Reply::Error(refusal) if !refusal.definite => 504,
        Reply::Error(refusal) => match refusal.code {
            ErrorCode::Invalid => 400,
            ErrorCode::Unauthenticated => 401,
            ErrorCode::Forbidden => 403,
            ErrorCode::TooLate => 409,
            ErrorCode::TooLarge => 413,
            ErrorCode::Quota => 429,
            ErrorCode::NotLeader
            | ErrorCode::Unavailable
            | ErrorCode::Deadline
            | ErrorCode::Overloaded
            | ErrorCode::WrongCluster
            | ErrorCode::Version => 503,
        },
    }
}

/// The name of an error. The leader is irrelevant to HTTP callers, because every node forwards their calls.
fn name(refusal: &Refusal) -> &'static str {
    match refusal.code {
        ErrorCode::Deadline => "deadline",
        ErrorCode::NotLeader | ErrorCode::WrongCluster => "unavailable",
        _ if !refusal.definite => "unavailable",
        code => code.name(),
    }
}

fn trouble(refusal: &Refusal) -> Trouble {
    Trouble { reply: name(refusal), detail: refusal.text.clone(), field: refusal.field.clone() }
}
