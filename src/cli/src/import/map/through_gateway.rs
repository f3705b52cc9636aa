//! Rows as requests that a gateway or a middleware would have protected: the option `--http`.

use super::columns::{ColumnId, Columns, Values, is_json};
use super::template::{Headers, Template};
use super::{Fate, Meaning, middleware};
use crate::import::fault::{Fault, ambiguous, bad};
use anyhow::Context as _;
use hapax_client::http_rules;
use hapax_core::{Address, Forms, Metadata, Operation, OutcomeClass, Payload};
use hapax_server::gateway::GatewayConfig;
use hapax_server::gateway::imported::{ImportedRequest, ImportedRoute, ImportedRoutes};
use std::time::Duration;

/// Where a row has its request.
#[derive(Debug)]
pub(super) struct Requests {
    routes: ImportedRoutes,
    /// What a middleware's function `caller` returns.
    caller: Option<Template>,
    line: Template,
    headers: Headers,
    key: Option<Template>,
    body: Option<ColumnId>,
}

impl Requests {
    pub(super) fn of_gateway(
        meaning: &Meaning,
        config: &GatewayConfig,
        columns: &mut Columns,
    ) -> anyhow::Result<Self> {
        Self::new(meaning, ImportedRoutes::new(config)?, columns)
    }

    pub(super) fn of_middleware(
        meaning: &Meaning,
        tenant: &str,
        columns: &mut Columns,
    ) -> anyhow::Result<Self> {
        Self::new(meaning, middleware::routes(meaning, tenant)?, columns)
    }

    fn new(meaning: &Meaning, routes: ImportedRoutes, columns: &mut Columns) -> anyhow::Result<Self> {
        let mut named = |option, text: Option<&str>| {
            text.map(|it| Template::parse_or_column(option, it, columns)).transpose()
        };
        Ok(Self {
            routes,
            caller: named("--caller", meaning.middleware.caller.as_deref())?,
            key: named("--key", meaning.key.as_deref())?,
            line: Template::parse("--http", meaning.http.as_deref().context("--http is missing")?, columns)?,
            headers: Headers::parse("--http-header", &meaning.http_header, columns)?,
            body: meaning.request.as_ref().or(meaning.body.as_ref()).map(|name| columns.add(name)),
        })
    }

    pub(super) fn memories(&self) -> Vec<(Operation, Duration)> {
        self.routes.memories()
    }

    /// The route, the address and, if the row has what they need, the forms of its request.
    pub(super) fn identify(
        &self,
        values: Values<'_>,
    ) -> Result<(&ImportedRoute, Address, Option<Forms>), Fault> {
        let line = self.line.text(values)?;
        let blame = |why: String| bad(why).of("the request", &line);
        let request = ImportedRequest::new(&line, &self.headers.of(values)?).map_err(blame)?;
        let request = match &self.caller {
            Some(caller) => request.of_caller(&caller.bytes(values)?).map_err(blame)?,
            None => request,
        };
        let owner = self.routes.owner();
        let route =
            self.routes.choose(&request).ok_or_else(|| blame(format!("matches no route of the {owner}")))?;
        // Without one of these, a retry would look for its key in another tenant, or be a mismatch.
        if let Some(name) = route.deciding_headers().find(|name| !self.headers.states(name)) {
            return Err(ambiguous(format!(
                "the {owner} reads the header {name}: give --http-header '{name}: {{COLUMN}}', or '{name}:' if no \
                 request had it"
            )));
        }
        let key = self.key.as_ref().map(|key| key.bytes(values)).transpose()?;
        let value = self.body.and_then(|id| values.get(id));
        let body = value.map(|value| value.bytes()).transpose()?;
        if let Some((value, body)) = value.zip(body.as_deref())
            && !(self.headers.states("content-type")
                || route.is_webhook()
                || body.is_empty()
                || is_json(body))
        {
            let why =
                "is no JSON, so its type decides how it is compared: give --http-header 'Content-Type: TYPE'";
            return Err(value.blame(ambiguous(why)));
        }
        let identified = self.routes.identify(route, request, key.as_deref(), body.as_deref());
        let (address, forms) = identified.map_err(|why| blame(format!("cannot be protected: {why}")))?;
        Ok((route, address, forms))
    }
}

/// What the gateway would have stored. The status decides unless an ending is `stated`; `None` if a retry would run.
pub(super) fn fate(
    route: &ImportedRoute,
    stated: Option<OutcomeClass>,
    (result, metadata): (Option<Vec<u8>>, Metadata),
) -> Result<Option<Fate>, Fault> {
    let Metadata { content_type, status, mut headers } = metadata;
    // An old system notes the status when it has answered.
    let Some(status) = status else { return Ok(Some(stated.map_or(Fate::InDoubt, Fate::Spent))) };
    headers.extend(content_type.map(|it| ("content-type".to_owned(), it)));
    let body = result.or_else(|| [204, 205, 304].contains(&status).then(Vec::new));
    let outcome = stated.and_then(|class| http_rules::Outcome::by_name(class.name()));
    let stored = route.stored_form(status, &headers, body.map(Into::into), outcome);
    Ok(match stored.map_err(|why| bad(format!("the answer cannot be stored: {why}")))? {
        Ok(outcome) if matches!(outcome.result, Payload::Omitted(_)) => Some(Fate::Spent(outcome.class)),
        Ok(outcome) => Some(Fate::Completed(outcome)),
        Err(http_rules::Outcome::Release) => None,
        Err(_) => Some(Fate::InDoubt),
    })
}
