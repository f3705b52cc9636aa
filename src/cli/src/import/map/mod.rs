//! Makes the record of a row, as the options say.
//!
//! Contract: pure. Address and fingerprint are those that a retry will have; what a row does not say is not made up.

mod answer;
mod columns;
mod meaning;
mod middleware;
mod states;
mod template;
#[cfg(test)]
mod tests;
mod through_gateway;
pub(crate) mod time;
mod wrappers;

pub(crate) use meaning::Meaning;

use super::fault::{Fault, bad};
use super::read::{Cells, Column, Spelling};
use answer::Answers;
use anyhow::{Context as _, ensure};
use columns::{ColumnId, Columns, Value, Values};
use hapax_client::fingerprint::{self, Print};
use hapax_core::portable::{PortableCompleted, PortableDoubt, PortableRequest, PortableSpent, PortableState};
use hapax_core::{
    Address, Blob, Forms, Key, LogTime, Operation, Outcome, OutcomeClass, Portable, Revision, Revisions,
    Tenant, limits,
};
use hapax_server::gateway::GatewayConfig;
use hapax_server::gateway::imported::ImportedRoute;
use hapax_server::text::times::span;
use hapax_server::text::values;
use states::{Ending, States};
use std::ops::Range;
use std::time::Duration;
use template::Template;
use through_gateway::Requests;
use time::{TimeFormat, Times};

/// How far a time may be ahead, as on a node.
const AHEAD_MAX_MS: u64 = 5 * 60_000;

/// Makes records of rows.
#[derive(Debug)]
pub(crate) struct Mapping {
    columns: Vec<Column>,
    identity: Identity,
    answers: Answers,
    /// The columns that only `answers` names.
    of_answers: Range<usize>,
    states: Option<States>,
    completed_at: Option<ColumnId>,
    revision: Option<ColumnId>,
    times: Times,
    replay_unchecked: bool,
    unwraps: bool,
    now: LogTime,
}

/// Where a row has its address and its request.
#[derive(Debug)]
enum Identity {
    Direct(Direct),
    ThroughGateway(Requests),
}

#[derive(Debug)]
struct Direct {
    tenant: Template,
    operation: Template,
    key: Template,
    request: Option<(ColumnId, RequestForm)>,
}

#[derive(Debug)]
enum RequestForm {
    /// With the names and pointers of the fields that count, unless all do.
    Json(Vec<(String, String)>),
    Bytes,
    Fingerprint,
}

/// What is kept of an operation.
enum Fate {
    Completed(Outcome),
    Spent(OutcomeClass),
    InDoubt,
}

impl Mapping {
    /// `now` is the time of rows that have none.
    pub(crate) fn new(
        meaning: &Meaning,
        tenant: &str,
        gateway: Option<&GatewayConfig>,
        now: LogTime,
    ) -> anyhow::Result<Self> {
        let mut columns = Columns::default();
        let identity = match gateway {
            Some(config) => Identity::ThroughGateway(Requests::of_gateway(meaning, config, &mut columns)?),
            None if meaning.http.is_some() => {
                Identity::ThroughGateway(Requests::of_middleware(meaning, tenant, &mut columns)?)
            }
            None => Identity::Direct(Direct::new(meaning, tenant, &mut columns)?),
        };
        let has_status = meaning.status.is_some() || meaning.result.is_none();
        ensure!(
            meaning.http.is_none() || has_status,
            "--result needs --status with --http: a number or a column"
        );
        let first = columns.0.len();
        let answers = Answers::new(meaning, &mut columns)?;
        let of_answers = first..columns.0.len();
        let states = meaning.state.as_deref().map(|it| States::parse(it, &mut columns)).transpose()?;
        let completed_at = meaning.completed_at.as_deref().map(|name| columns.add(name));
        let revision = meaning.revision.as_deref().map(|name| columns.add(name));
        let Columns(mut columns) = columns;
        ensure!(!columns.is_empty(), "no option names a column: write one as {{NAME}}");
        for (option, names, spelling) in [
            ("--as-written", &meaning.as_written, Spelling::AsWritten),
            ("--hex", &meaning.hex, Spelling::Hex),
            ("--base64", &meaning.base64, Spelling::Base64),
            ("--json-text", &meaning.json_text, Spelling::JsonText),
        ] {
            for name in names {
                let column =
                    columns.iter_mut().find(|it| it.name == *name && it.spelling == Spelling::Unstated);
                let wrong =
                    || format!("{option}: no other option names the column {name}, or it is given twice");
                column.with_context(wrong)?.spelling = spelling;
            }
        }
        let (format, zone) = (meaning.time_format.clone(), meaning.timezone.clone());
        let (times, replay_unchecked) =
            (Times { format, zone, clock_change: meaning.clock_change }, meaning.replay_unchecked);
        Ok(Self {
            columns,
            identity,
            answers,
            of_answers,
            states,
            completed_at,
            revision,
            times,
            replay_unchecked,
            unwraps: meaning.unwrap,
            now,
        })
    }

    /// The columns whose cells it takes, in this order.
    pub(crate) fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Those that a row in doubt may lack.
    pub(crate) fn of_answers(&self) -> Range<usize> {
        self.of_answers.clone()
    }

    /// Whether it takes address and request as an SDK sends them, and not by the rules of HTTP.
    pub(crate) fn is_direct(&self) -> bool {
        matches!(self.identity, Identity::Direct(_))
    }

    /// The operations whose keys need a longer memory than a policy has by default.
    pub(crate) fn memories(&self) -> Vec<(Operation, Duration)> {
        match &self.identity {
            Identity::Direct(_) => Vec::new(),
            Identity::ThroughGateway(requests) => requests.memories(),
        }
    }

    /// The order of day and month, if this row shows it.
    pub(crate) fn date_order(&self, cells: &Cells) -> Option<TimeFormat> {
        time::order_of(Values { columns: &self.columns, cells }.get(self.completed_at?)?.text())
    }

    pub(crate) fn set_date_order(&mut self, order: TimeFormat) {
        self.times.format = Some(order);
    }

    /// The record of a row; `None` if its operation had no effect.
    pub(crate) fn record(&self, cells: &Cells) -> Result<Option<(Address, Portable)>, Fault> {
        let cells = wrappers::opened(&self.columns, cells, self.unwraps, self.completed_at)?;
        let values = Values { columns: &self.columns, cells: &cells };
        let ending = self.states.as_ref().map(|states| states.of(values)).transpose();
        if ending == Ok(Some(Ending::Skip)) {
            return Ok(None);
        }
        // The address comes first: a line that has none, such as a total, is a bad row whatever its state.
        let (route, address, forms) = match &self.identity {
            Identity::Direct(direct) => (None, direct.address(values)?, direct.forms(values)?),
            Identity::ThroughGateway(requests) => {
                requests.identify(values).map(|(route, address, forms)| (Some(route), address, forms))?
            }
        };
        if address.is_reserved() {
            return Err(bad("the tenant is reserved"));
        }
        let (at, ending) = (self.time(values)?, ending?);
        let fate = match (ending, route) {
            (Some(Ending::Skip), _) => None,
            (Some(Ending::InDoubt), _) => Some(Fate::InDoubt),
            (Some(Ending::Done(class)), _) => self.fate(values, route, Some(class))?,
            (None, _) => self.fate(values, route, None)?,
        };
        let Some(fate) = fate else { return Ok(None) };
        let at = match (at, self.completed_at) {
            (None, Some(id)) if !matches!(fate, Fate::InDoubt) => {
                return Err(bad(format!("{} is empty", values.name(id))));
            }
            (at, _) => at.unwrap_or(self.now),
        };
        let unknown = if self.replay_unchecked { PortableRequest::Any } else { PortableRequest::Unknown };
        let revision = self.revision.map(|id| revision(values.needed(id)?)).transpose()?;
        let record = Portable {
            state: fate.at(at),
            request: forms.map_or(unknown, PortableRequest::Known),
            revisions: revision.map(|last| Revisions { last, current: None, floor: None }),
            label: None,
            value: None,
        };
        Ok(Some((address, record)))
    }

    /// What is kept of an operation that has ended. Its class is `stated`, follows from its HTTP status, or is success.
    fn fate(
        &self,
        values: Values<'_>,
        route: Option<&ImportedRoute>,
        stated: Option<OutcomeClass>,
    ) -> Result<Option<Fate>, Fault> {
        let class = stated.unwrap_or(OutcomeClass::Success);
        Ok(match (self.answers.of(values, route.is_some())?, route) {
            (answer, Some(route)) if self.answers.has_status() => {
                through_gateway::fate(route, stated, answer)?
            }
            ((Some(result), metadata), _) => {
                Some(Fate::Completed(Outcome { class, result: result.into(), metadata }))
            }
            ((None, _), _) => Some(Fate::Spent(class)),
        })
    }

    fn time(&self, values: Values<'_>) -> Result<Option<LogTime>, Fault> {
        let Some(value) = self.completed_at.and_then(|id| values.filled(id)) else { return Ok(None) };
        let ms = self.times.read(value.text()).map_err(|fault| value.blame(fault))?;
        if ms > self.now.0 + AHEAD_MAX_MS {
            let ahead = span(ms - self.now.0);
            return Err(
                value.blame(bad(format!("is {ahead} ahead of this machine's clock: check the time zone")))
            );
        }
        Ok(Some(LogTime(ms)))
    }
}

impl Fate {
    fn at(self, at: LogTime) -> PortableState {
        match self {
            Self::Completed(outcome) if outcome.result.size_bytes() <= limits::RESULT_BYTES => {
                PortableState::Completed(PortableCompleted {
                    outcome,
                    at,
                    expires_at: None,
                    forgotten_at: None,
                })
            }
            Self::Completed(Outcome { class, .. }) | Self::Spent(class) => {
                PortableState::Spent(PortableSpent { class: Some(class), at, forgotten_at: None })
            }
            Self::InDoubt => PortableState::InDoubt(PortableDoubt { since: at, checkpoint: Blob::default() }),
        }
    }
}

impl Direct {
    fn new(meaning: &Meaning, tenant: &str, columns: &mut Columns) -> anyhow::Result<Self> {
        let key =
            Template::parse_or_column("--key", meaning.key.as_deref().context("--key is missing")?, columns)?;
        ensure!(key.has_column(), "--key names no column");
        let name = meaning.operation.as_deref().context("--key needs --operation")?;
        let operation = Template::parse("--operation", name, columns)?;
        if !operation.has_column() {
            Operation::new(name).context("--operation")?;
        }
        let request = [
            (&meaning.request, RequestForm::Json(meaning.fields.clone())),
            (&meaning.body, RequestForm::Bytes),
            (&meaning.fingerprint, RequestForm::Fingerprint),
        ];
        let request = request.into_iter().find_map(|(name, form)| Some((columns.add(name.as_ref()?), form)));
        Ok(Self { tenant: Template::parse("--tenant", tenant, columns)?, operation, key, request })
    }

    fn address(&self, values: Values<'_>) -> Result<Address, Fault> {
        let key = Key::new(self.key.bytes(values)?).map_err(|_| bad("the key has more than 255 bytes"))?;
        let (tenant, operation) = (self.tenant.text(values)?, self.operation.text(values)?);
        let invalid =
            |text: &str, it: hapax_core::Invalid| bad(format!("is invalid: {}", it.why)).of(it.field, text);
        Ok(Address::new(
            &Tenant::new(&*tenant).map_err(|it| invalid(&tenant, it))?,
            &Operation::new(&*operation).map_err(|it| invalid(&operation, it))?,
            &key,
        ))
    }

    fn forms(&self, values: Values<'_>) -> Result<Option<Forms>, Fault> {
        let Some((id, form)) = &self.request else { return Ok(None) };
        let value = if matches!(form, RequestForm::Bytes) { values.get(*id) } else { values.filled(*id) };
        let Some(value) = value else { return Ok(None) };
        let print: Print = match form {
            RequestForm::Json(fields) => {
                let (text, chosen): (_, Vec<_>) =
                    (value.json()?, fields.iter().map(|(a, b)| (&**a, &**b)).collect());
                let print =
                    if chosen.is_empty() { Print::json(&text) } else { Print::json_fields(&text, &chosen) };
                print.map_err(|it| value.blame(bad(format!("has no fingerprint as JSON: {}", it.why))))?
            }
            RequestForm::Bytes => fingerprint::bytes(&value.bytes()?).into(),
            RequestForm::Fingerprint => {
                let text = value.decoded()?.map_or_else(|| value.text().trim().to_owned(), hex::encode);
                values::fingerprint(&text)
                    .map_err(|why| value.blame(bad(format!("is no fingerprint: {why}"))))?
                    .into()
            }
        };
        Ok(Some(Forms::of(print.fingerprint, &print.fields)))
    }
}

fn revision(value: Value<'_>) -> Result<u64, Fault> {
    let text = value.text().trim();
    if time::has_exponent(text) {
        return Err(value.blame(Fault::Ambiguous(
            "was rounded, probably by a spreadsheet: export the file again".into(),
        )));
    }
    let number = text.parse().ok().filter(|it| time::is_digits(text) && *it <= Revision::MAX);
    number.ok_or_else(|| value.blame(bad("is no whole number from 0 to 2^63-1")))
}
