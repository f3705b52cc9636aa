//! The records that a gateway or a middleware would have made of requests that were answered before it was there.
//!
//! Contract: pure. Route, caller, key, fingerprint and stored answer come from the code that serves requests, so a retry
//! through either finds the record.

use super::caller::{Caller, CallerConfig};
use super::config::GatewayConfig;
use super::forwarded_headers;
use super::path_spellings::Spellings;
use super::route_config::KeyRule;
use super::route_match::Target;
use super::routes::{applies, methods_of};
use anyhow::anyhow;
use axum::body::Bytes;
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, Uri};
use hapax_client::http_rules::{DEFAULT_OPERATION, Options, Route};
use hapax_client::http_rules::{Outcome, Problem};
use hapax_client::layer::caller;
use hapax_core::{Address, Forms, Operation, Tenant};
use std::time::Duration;

/// The routes of a gateway, or the one of a middleware, for requests of the past.
#[derive(Debug)]
pub struct ImportedRoutes {
    tenant: String,
    routes: Vec<ImportedRoute>,
    is_middleware: bool,
}

/// One route of a gateway.
pub struct ImportedRoute {
    /// `None` for a middleware, and for the requests that match no route of a gateway.
    target: Option<Target>,
    key: KeyRule,
    operation: Operation,
    caller: Caller,
    rules: Route,
    fingerprint_headers: Vec<String>,
    webhook: Option<String>,
    /// Whether a function of the application finds the key.
    has_key_function: bool,
}

/// What is known of a request.
#[derive(Debug)]
pub struct ImportedRequest {
    parts: Parts,
    /// What a middleware's function `caller` returned.
    caller: Option<HeaderValue>,
}

impl ImportedRoutes {
    /// The routes of a configuration.
    ///
    /// # Errors
    /// If the configuration was not validated, and is invalid.
    pub fn new(config: &GatewayConfig) -> anyhow::Result<Self> {
        let caller = |it| Caller::parse(it).map_err(|why| anyhow!("caller: {why}"));
        let mut routes = Vec::new();
        for route in &config.routes {
            routes.push(ImportedRoute {
                target: Some(Target::parse(&route.target).map_err(|why| anyhow!("route: match {why}"))?),
                key: route.key,
                operation: Operation::new(&*route.operation)?,
                caller: caller(route.caller.as_ref().unwrap_or(&config.caller))?,
                rules: route.rules().map_err(|faults| anyhow!("route: {faults:?}"))?,
                fingerprint_headers: route.fingerprint_headers.clone(),
                webhook: route.webhook.clone(),
                has_key_function: false,
            });
        }
        if config.unmatched.is_none() || config.has_only_exemptions() {
            routes.push(ImportedRoute {
                target: None,
                key: KeyRule::Optional,
                operation: Operation::new(DEFAULT_OPERATION)?,
                caller: caller(&config.caller)?,
                rules: Route::default(),
                fingerprint_headers: Vec::new(),
                webhook: None,
                has_key_function: false,
            });
        }
        Ok(Self { tenant: config.tenant.clone(), routes, is_middleware: false })
    }

    /// The route of a middleware with these options.
    ///
    /// # Errors
    /// The first invalid option, by its name, with a phrase that follows it.
    pub fn of_middleware(
        tenant: &str,
        options: &Options<'_>,
        has_key_function: bool,
    ) -> Result<Self, (&'static str, String)> {
        let route = ImportedRoute {
            target: None,
            key: KeyRule::Optional,
            operation: Operation::new(options.operation).map_err(|it| ("operation", it.why.to_string()))?,
            caller: Caller::parse(&CallerConfig::One("one".to_owned()))
                .map_err(|why| ("caller", why.to_owned()))?,
            rules: options.route().map_err(|mut faults| faults.swap_remove(0))?,
            fingerprint_headers: options.fingerprint_headers.to_vec(),
            webhook: options.webhook.map(str::to_owned),
            has_key_function,
        };
        Ok(Self { tenant: tenant.to_owned(), routes: vec![route], is_middleware: true })
    }

    /// Whose routes they are, for messages.
    #[must_use]
    pub fn owner(&self) -> &'static str {
        if self.is_middleware { "middleware" } else { "gateway" }
    }

    /// The operations whose sender can resend an event later than a policy remembers it by default, and for how long.
    #[must_use]
    pub fn memories(&self) -> Vec<(Operation, Duration)> {
        let memory = |route: &ImportedRoute| Some((route.operation.clone(), route.rules.retention()?));
        self.routes.iter().filter_map(memory).collect()
    }

    /// The route that protects a request.
    #[must_use]
    pub fn choose(&self, request: &ImportedRequest) -> Option<&ImportedRoute> {
        let (methods, path) = (methods_of(&request.parts), Spellings::of(request.parts.uri.path()));
        let first = self.routes.iter().find(|route| match &route.target {
            Some(target) => applies(target, route.key, &methods, &path),
            None => !methods.iter().all(Method::is_safe),
        });
        first.filter(|route| route.key != KeyRule::Ignored)
    }

    /// The address of a request on its route, and its forms unless they need a `body` that is not known. `key` is needed
    /// if the request does not show it.
    ///
    /// # Errors
    /// Why the gateway would refuse the request, or find another key.
    pub fn identify(
        &self,
        route: &ImportedRoute,
        ImportedRequest { mut parts, caller }: ImportedRequest,
        key: Option<&[u8]>,
        body: Option<&[u8]>,
    ) -> Result<(Address, Option<Forms>), String> {
        let tenant = match caller {
            Some(id) => tenant_of(&self.tenant, id),
            None => route.caller.tenant(&parts, &self.tenant),
        };
        let tenant = tenant.map_err(|it| format!("{} {}", it.field, it.why))?;

        let mut key = key;
        let found = key.take_if(|_| route.has_key_function).map(<[u8]>::to_vec);
        if let Some(name) = route.rules.key_header().filter(|name| !parts.headers.contains_key(name))
            && let Some(key) = key.take()
        {
            parts.headers.insert(name, key_line(key)?);
        }
        let keyed = |found| route.rules.keyed(&parts, body.unwrap_or_default(), found).map_err(detail);
        let keyed = match (keyed(found), key) {
            (Ok(Some(keyed)), Some(key)) if keyed.key.as_bytes() != key => {
                return Err("the route finds another key in the request than --key gives".to_owned());
            }
            (Ok(None) | Err(_), Some(key)) if body.is_none() => keyed(Some(key.to_vec()))?,
            (found, _) => found?,
        };
        let keyed = keyed.ok_or("the request has no key")?;
        let forms = Forms::of(keyed.print.fingerprint, &keyed.print.fields);
        let address = Address::new(&tenant, &route.operation, &keyed.key);
        Ok((address, (body.is_some() || route.is_webhook()).then_some(forms)))
    }
}

impl ImportedRoute {
    /// The headers that decide whose request it is, and whether two requests are the same.
    pub fn deciding_headers(&self) -> impl Iterator<Item = &str> {
        self.caller.headers().chain(self.fingerprint_headers.iter().map(String::as_str))
    }

    /// Whether it receives a webhook, whose bodies are not compared.
    #[must_use]
    pub fn is_webhook(&self) -> bool {
        self.webhook.is_some()
    }

    /// What is stored of an answer; see [`Route::stored_form`].
    ///
    /// # Errors
    /// If the status or a header is malformed.
    pub fn stored_form(
        &self,
        status: u16,
        headers: &[(String, String)],
        body: Option<Bytes>,
        stated: Option<Outcome>,
    ) -> Result<Result<hapax_core::Outcome, Outcome>, String> {
        let mut response = Response::new(body);
        *response.status_mut() =
            StatusCode::from_u16(status).map_err(|_| format!("{status} is no HTTP status"))?;
        *response.headers_mut() = header_map(headers)?;
        Ok(self.rules.stored_form(&response, stated))
    }
}

impl std::fmt::Debug for ImportedRoute {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ImportedRoute").field("operation", &self.operation).finish_non_exhaustive()
    }
}

impl ImportedRequest {
    /// The request of a line such as `POST https://shop.example/charges`.
    ///
    /// # Errors
    /// What is malformed.
    pub fn new(line: &str, headers: &[(String, String)]) -> Result<Self, String> {
        let malformed = || "is not a method and a URL with a host, as the client sent it".to_owned();
        let (method, url) = line.trim().split_once(' ').ok_or_else(malformed)?;
        let (mut parts, ()) = Request::new(()).into_parts();
        parts.method = method.to_ascii_uppercase().parse().map_err(|_| malformed())?;
        // The parser would drop a fragment.
        let uri =
            url.trim_start().parse().ok().filter(|it: &Uri| it.scheme().is_some() && !url.contains('#'));
        parts.uri = uri.ok_or_else(malformed)?;
        parts.headers = header_map(headers)?;
        forwarded_headers::take(&mut parts, &[]).map_err(detail)?;
        Ok(Self { parts, caller: None })
    }

    /// The same request, from the client with this id.
    ///
    /// # Errors
    /// If the id has a control character.
    pub fn of_caller(self, id: &[u8]) -> Result<Self, String> {
        let id = HeaderValue::from_bytes(id).map_err(|_| "has a caller with a control character")?;
        Ok(Self { caller: Some(id), ..self })
    }
}

/// The tenant of a middleware's caller, which is that of a gateway's caller with this id in a header.
fn tenant_of(tenant: &str, id: HeaderValue) -> Result<Tenant, hapax_core::Invalid> {
    let (mut parts, ()) = Request::new(()).into_parts();
    parts.headers.insert("caller", id);
    caller::header(&parts, tenant, "caller")
}

/// A key as a client sends it. One with a comma can only have been quoted.
fn key_line(key: &[u8]) -> Result<HeaderValue, String> {
    let mut line = key.to_vec();
    if key.contains(&b',') && !key.starts_with(b"\"") {
        let escaped =
            key.iter().flat_map(|byte| b"\"\\".contains(byte).then_some(b'\\').into_iter().chain([*byte]));
        line = std::iter::once(b'"').chain(escaped).chain(*b"\"").collect();
    }
    HeaderValue::from_bytes(&line).map_err(|_| "the key cannot be sent in a header".to_owned())
}

fn header_map(headers: &[(String, String)]) -> Result<HeaderMap, String> {
    let line = |(name, value): &(String, String)| {
        let line =
            name.parse::<HeaderName>().ok().zip(HeaderValue::from_bytes(value.trim_ascii().as_bytes()).ok());
        line.ok_or_else(|| format!("has a malformed header {name}"))
    };
    headers.iter().map(line).collect()
}

/// What a refusal says to people.
fn detail(problem: Problem) -> String {
    let document: serde_json::Value = serde_json::from_slice(problem.into_bytes().body()).unwrap_or_default();
    document["detail"].as_str().or(document["title"].as_str()).unwrap_or_default().to_owned()
}
