//! The JSON Lines of `hapax export`: a first line, a line for each record, and a last line with their number.
//!
//! Contract: a record is read as it was written. The format only grows, and an unknown member is refused, not dropped.

use super::fault::{Fault, bad};
use super::read::json::cause;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use hapax_core::flow::Flow;
use hapax_core::portable::{
    PortableCompleted, PortableDoubt, PortableFlow, PortableOpen, PortableRequest, PortableSpent,
    PortableState,
};
use hapax_core::{
    Address, Blob, Fingerprint, Forms, Key, Label, LogTime, Metadata, Omitted, Operation, Outcome, Payload,
    Portable, Revision, Revisions, Tenant,
};
use hapax_server::text::values;
use serde::{Deserialize, Serialize};

/// The version of the format.
const VERSION: u64 = 1;
/// What every export says of itself.
pub(crate) const NO_BACKUP: &str =
    "This is not a backup: shards are read one after another. Use `hapax backup`.";

/// Defines an object whose members without a value are absent.
macro_rules! object {
    ($name:ident { $($needed:ident: $needed_type:ty,)* ; $($member:ident: $type:ty,)* }) => {
        #[derive(Default, Serialize, Deserialize)]
        #[serde(deny_unknown_fields, expecting = "an object")]
        struct $name {
            $($needed: $needed_type,)*
            $(#[serde(skip_serializing_if = "Option::is_none")] $member: Option<$type>,)*
        }
    };
}

object!(Line {
    tenant: String, operation: String, key: String, state: String,;
    key_encoding: Base64, outcome: String, completed_at_ms: u64, since_ms: u64, expires_at_ms: u64,
    forgotten_at_ms: u64, void: bool, marked: bool, revisions: Numbers, fingerprint: Print, replay_unchecked: bool, label: String,
    value: String, metadata: About, result: String, result_encoding: Base64, result_omitted: Digest,
    checkpoint: String, checkpoint_encoding: Base64, flow: String,
});
object!(Numbers { last: String,; current: String, floor: String, });
object!(Print { algorithm: u8, digest: String,; exact: String, });
object!(About { ; content_type: String, status: u16, headers: Vec<(String, String)>, });
object!(Digest { length: u64, sha256: String,; });

/// The encoding of bytes that are no plain text.
#[derive(Serialize, Deserialize)]
enum Base64 {
    #[serde(rename = "base64")]
    Base64,
}

/// The first or the last line of an export.
#[derive(Serialize, Deserialize)]
#[serde(tag = "hapax_export", rename_all = "snake_case")]
enum Bound {
    Begin { version: u64, note: String },
    End { records: u64 },
}

/// The first line of an export.
pub(crate) fn begin() -> String {
    to_line(&Bound::Begin { version: VERSION, note: NO_BACKUP.to_owned() })
}

/// The last line of an export that is whole.
pub(crate) fn end(records: u64) -> String {
    to_line(&Bound::End { records })
}

fn to_line(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("its maps have texts as keys") + "\n"
}

/// Bytes as text, and whether that is base64: it is unless they are UTF-8 without unusual control characters.
pub(crate) fn as_text(bytes: &[u8]) -> (String, bool) {
    let is_plain = |text: &&str| !text.bytes().any(|byte| byte < b' ' && !b"\t\r\n".contains(&byte));
    match str::from_utf8(bytes).ok().filter(is_plain) {
        Some(text) => (text.to_owned(), false),
        None => (BASE64_STANDARD.encode(bytes), true),
    }
}

fn encoded(bytes: &[u8]) -> (Option<String>, Option<Base64>) {
    let (text, is_base64) = as_text(bytes);
    (Some(text), is_base64.then_some(Base64::Base64))
}

/// The line of a record.
pub(crate) fn line(address: &Address, record: &Portable) -> String {
    let (key, key_encoding) = encoded(address.key());
    let text = |number: u64| number.to_string();
    let mut line = Line {
        tenant: address.tenant().to_owned(),
        operation: address.operation().to_owned(),
        key: key.unwrap_or_default(),
        key_encoding,
        state: record.state.kind().name().to_owned(),
        revisions: record.revisions.map(|it| Numbers {
            last: text(it.last),
            current: it.current.map(text),
            floor: it.floor.map(text),
        }),
        replay_unchecked: (record.request == PortableRequest::Any).then_some(true),
        label: record.label.as_ref().map(ToString::to_string),
        value: record.value.as_ref().map(values::show_money),
        ..Line::default()
    };
    if let PortableRequest::Known(Forms { fingerprint: Fingerprint { algorithm, digest }, exact }) =
        record.request
    {
        let exact = exact.map(hex::encode);
        line.fingerprint = Some(Print { algorithm, digest: hex::encode(digest), exact });
    }
    let ms = |time: Option<LogTime>| time.map(|it| it.0);
    match &record.state {
        PortableState::Completed(PortableCompleted { outcome, at, expires_at, forgotten_at }) => {
            (line.outcome, line.completed_at_ms) = (Some(outcome.class.name().to_owned()), Some(at.0));
            (line.expires_at_ms, line.forgotten_at_ms) = (ms(*expires_at), ms(*forgotten_at));
            let Metadata { content_type, status, headers } = outcome.metadata.clone();
            let about = About { content_type, status, headers: Some(headers).filter(|it| !it.is_empty()) };
            line.metadata = (outcome.metadata != Metadata::default()).then_some(about);
            match &outcome.result {
                Payload::Kept(bytes) => (line.result, line.result_encoding) = encoded(bytes.as_slice()),
                Payload::Omitted(it) => {
                    line.result_omitted = Some(Digest { length: it.length, sha256: hex::encode(it.digest) });
                }
            }
        }
        PortableState::Spent(PortableSpent { class, at, forgotten_at }) => {
            line.outcome = class.map(|class| class.name().to_owned());
            (line.completed_at_ms, line.forgotten_at_ms) = (Some(at.0), ms(*forgotten_at));
        }
        PortableState::InDoubt(PortableDoubt { since, checkpoint }) => {
            line.set_unfinished(*since, checkpoint)
        }
        PortableState::Flow(PortableFlow { since, flow }) => {
            (line.since_ms, line.flow) = (Some(since.0), Some(BASE64_STANDARD.encode(flow.to_bytes())));
        }
        PortableState::Open(PortableOpen { since, until, is_void, is_marked, checkpoint }) => {
            line.set_unfinished(*since, checkpoint);
            (line.forgotten_at_ms, line.void, line.marked) =
                (Some(until.0), Some(*is_void), Some(*is_marked));
        }
    }
    to_line(&line)
}

/// Reads the lines of exports, and notices one that is not whole. Lines without a first and a last line around them were
/// chosen by the user.
#[derive(Default)]
pub(crate) struct ExportReader {
    /// The lines since a first line that has had no last one yet.
    open: Option<u64>,
}

impl ExportReader {
    /// The record of the next line; `None` for a first or last line.
    pub(crate) fn read(&mut self, text: &[u8]) -> Result<Option<(Address, Portable)>, Fault> {
        let line = serde_json::from_slice::<Line>(text);
        if line.is_err()
            && let Ok(bound) = serde_json::from_slice(text)
        {
            return self.bound(&bound).map(|()| None);
        }
        self.open = self.open.map(|lines| lines + 1);
        let foreign = |error| {
            bad(format!("the line is no record of `hapax export`: {}; other files need --key", cause(&error)))
        };
        line.map_err(foreign)?.record().map(Some)
    }

    fn bound(&mut self, bound: &Bound) -> Result<(), Fault> {
        let is_begin = matches!(bound, Bound::Begin { .. });
        match (bound, std::mem::replace(&mut self.open, is_begin.then_some(0))) {
            (Bound::Begin { version, .. }, _) if *version > VERSION => {
                Err(Fault::Ambiguous("a newer version of hapax wrote this export: use that one".to_owned()))
            }
            (Bound::Begin { .. }, None) => Ok(()),
            (Bound::Begin { .. }, Some(_)) => Err(bad("the export above is cut off: it has no last line")),
            (Bound::End { .. }, None) => Err(bad("the export is cut off: it has no first line")),
            (Bound::End { records }, Some(lines)) if *records == lines => Ok(()),
            (Bound::End { records }, Some(lines)) => {
                Err(bad(format!("the export had {records} records, but {lines} are here")))
            }
        }
    }

    /// The fault of a file that ends here, if that is within an export.
    pub(crate) fn finish(&mut self) -> Option<Fault> {
        self.open.take().map(|_| bad("the export is cut off: it has no last line"))
    }
}

impl Line {
    fn set_unfinished(&mut self, since: LogTime, checkpoint: &Blob) {
        self.since_ms = Some(since.0);
        if !checkpoint.is_empty() {
            (self.checkpoint, self.checkpoint_encoding) = encoded(checkpoint.as_slice());
        }
    }

    fn record(mut self) -> Result<(Address, Portable), Fault> {
        let state = self.state()?;
        let key = Key::new(decoded("key", self.key, self.key_encoding.as_ref())?).map_err(bad)?;
        let (tenant, operation) =
            (Tenant::new(self.tenant).map_err(bad)?, Operation::new(self.operation).map_err(bad)?);
        let request = match (self.fingerprint, self.replay_unchecked) {
            (Some(Print { algorithm, digest, exact }), _) => PortableRequest::Known(Forms {
                fingerprint: Fingerprint { algorithm, digest: sha256("fingerprint", &digest)? },
                exact: exact
                    .map(|it| values::digest(&it).map_err(|why| bad(format!("exact is {why}"))))
                    .transpose()?,
            }),
            (None, Some(true)) => PortableRequest::Any,
            (None, _) => PortableRequest::Unknown,
        };
        let number = |text: String| {
            text.parse::<u64>()
                .ok()
                .filter(|it| *it <= Revision::MAX + 1)
                .ok_or_else(|| bad("revisions has no number"))
        };
        let revisions = |it: Numbers| {
            let (current, floor) = (it.current.map(number).transpose()?, it.floor.map(number).transpose()?);
            Ok(Revisions { last: number(it.last)?, current, floor })
        };
        let record = Portable {
            state,
            request,
            revisions: self.revisions.map(revisions).transpose()?,
            label: self.label.map(Label::new).transpose().map_err(bad)?,
            value: self
                .value
                .map(|it| values::money(&it).map_err(|why| bad(format!("value: {why}"))))
                .transpose()?,
        };
        Ok((Address::new(&tenant, &operation, &key), record))
    }

    fn state(&mut self) -> Result<PortableState, Fault> {
        let missing = |name: &str| bad(format!("{name} is missing"));
        let time = |name, ms: Option<u64>| ms.map(LogTime).ok_or_else(|| missing(name));
        let class = self.outcome.as_deref().map(crate::args::outcome_class).transpose();
        let class = class.map_err(|names| bad(format!("outcome is not {names}")))?;
        let (at, since) =
            (|| time("completed_at_ms", self.completed_at_ms), || time("since_ms", self.since_ms));
        let forgotten_at = self.forgotten_at_ms.map(LogTime);
        let checkpoint = self.checkpoint.take().unwrap_or_default();
        let checkpoint = decoded("checkpoint", checkpoint, self.checkpoint_encoding.as_ref())?.into();
        Ok(match &*self.state {
            "completed" => {
                let result = match (self.result.take(), &self.result_omitted) {
                    (Some(text), _) => decoded("result", text, self.result_encoding.as_ref())?.into(),
                    (None, Some(it)) => Payload::Omitted(Omitted {
                        length: it.length,
                        digest: sha256("result_omitted", &it.sha256)?,
                    }),
                    (None, None) => return Err(missing("result")),
                };
                let About { content_type, status, headers } = self.metadata.take().unwrap_or_default();
                let metadata = Metadata { content_type, status, headers: headers.unwrap_or_default() };
                let outcome = Outcome { class: class.ok_or_else(|| missing("outcome"))?, result, metadata };
                let expires_at = self.expires_at_ms.map(LogTime);
                PortableState::Completed(PortableCompleted { outcome, at: at()?, expires_at, forgotten_at })
            }
            "spent" => PortableState::Spent(PortableSpent { class, at: at()?, forgotten_at }),
            "in_doubt" if let Some(text) = self.flow.take() => {
                let flow = Flow::from_bytes(&decoded("flow", text, Some(&Base64::Base64))?);
                let flow = Box::new(flow.ok_or_else(|| bad("flow is not the journal of an export"))?);
                PortableState::Flow(PortableFlow { since: since()?, flow })
            }
            "in_doubt" => PortableState::InDoubt(PortableDoubt { since: since()?, checkpoint }),
            "open" => PortableState::Open(PortableOpen {
                since: since()?,
                until: time("forgotten_at_ms", self.forgotten_at_ms)?,
                is_void: self.void.ok_or_else(|| missing("void"))?,
                is_marked: self.marked.ok_or_else(|| missing("marked"))?,
                checkpoint,
            }),
            _ => return Err(bad("state is not completed, spent, in_doubt or open")),
        })
    }
}

fn decoded(name: &str, text: String, encoding: Option<&Base64>) -> Result<Vec<u8>, Fault> {
    match encoding {
        Some(_) => BASE64_STANDARD.decode(text).map_err(|_| bad(format!("{name} is not base64"))),
        None => Ok(text.into_bytes()),
    }
}

fn sha256(name: &str, digits: &str) -> Result<[u8; 32], Fault> {
    values::fingerprint(digits).map(|it| it.digest).map_err(|why| bad(format!("{name} is {why}")))
}
