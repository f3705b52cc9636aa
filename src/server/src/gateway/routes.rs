//! The routes of a gateway, and the choice of one for a request.
//!
//! Contract: the first route that matches any spelling of the request applies, with these exceptions.
//! - An exemption applies only if every spelling matches it.
//! - At its path, a route also takes the methods that no route has, if it has a secret or they bring its own key header.
//! - At any other path without a route, that header is a key like `Idempotency-Key`, unless it is a webhook's.
//! - A request needs a key if it would need one as sent, or under any of its methods: an override must not lift that.
//! - Version 0.1 matched only the request as sent, and may have given it to a later route with another operation. A key
//!   that is in use there stays there, or its retry would run again.

use super::caller::{Caller, CallerConfig};
use super::config::GatewayConfig;
use super::forwarded_headers::KEY;
use super::metrics::GatewayMetrics;
use super::path_spellings::Spellings;
use super::proxy::Proxy;
use super::route_config::{KeyRule, RouteConfig, Unavailable};
use super::route_match::Target;
use anyhow::anyhow;
use axum::http::request::Parts;
use axum::http::{HeaderName, Method};
use hapax_client::Client;
use hapax_client::http_rules::DEFAULT_OPERATION;
use hapax_client::layer::{Idempotency, IdempotencyLayer, KeyFrom, NoCaller, Problem, method_overrides};
use std::sync::Arc;
use std::time::Duration;
use tower_layer::Layer as _;

/// The methods that a route may have.
const METHODS: [Method; 4] = [Method::POST, Method::PATCH, Method::PUT, Method::DELETE];

/// The routes, each with a layer with its own settings around the same proxy.
pub(super) struct Routes {
    listed: Vec<Route>,
    /// For the requests that match none.
    default: Idempotency<Proxy>,
    /// Whether every POST and PATCH needs a key, because no route says which do.
    requires_keys: bool,
    /// Whether a request with a key is refused unless it matches a route.
    refuses_unmatched: bool,
}

/// What becomes of a request.
pub(super) enum Choice<'a> {
    Protect(&'a Idempotency<Proxy>),
    Pass,
    /// It has a key and no route, and the configuration refuses that.
    Unmatched,
}

/// Requests with the same protection.
struct Route {
    target: Target,
    operation: String,
    key: KeyRule,
    unavailable: Unavailable,
    has_secret: bool,
    /// The header of its key, if that is not `Idempotency-Key`.
    own_key_header: Option<HeaderName>,
    service: Idempotency<Proxy>,
    /// The same, for a request that another route requires a key of.
    requiring_key: Idempotency<Proxy>,
    /// For a request with that header and without a route.
    unmatched: Option<Idempotency<Proxy>>,
}

impl Routes {
    /// The routes of a valid configuration.
    pub(super) fn new(
        config: &GatewayConfig,
        client: &Client,
        proxy: &Proxy,
        metrics: &Arc<GatewayMetrics>,
    ) -> anyhow::Result<Self> {
        let mut layer = IdempotencyLayer::new(client.clone(), DEFAULT_OPERATION)
            .answer_within(config.answer_within())
            .give_up(config.give_up())
            .wait(Duration::from_millis(config.wait_ms))
            .body_memory(size(config.limits.body_bytes))
            .request_bytes(size(config.limits.request_bytes));
        if config.warn {
            layer = layer.warn();
        }

        let default = layer.clone().watch(metrics.watcher(DEFAULT_OPERATION));
        let route = |route: &RouteConfig| {
            let own_key_header = route.rules().ok().and_then(|it| it.key_header()).filter(|it| *it != KEY);
            let unmatched = own_key_header.clone().filter(|_| route.webhook.is_none()).map(|header| {
                let layer = default.clone().key_from(KeyFrom::header(header));
                with_caller(layer, route.caller.as_ref().unwrap_or(&config.caller), config)
            });

            let layer = layer.clone().watch(metrics.watcher(&route.operation));
            let requiring_key = RouteConfig { key: KeyRule::Required, ..route.clone() };
            Ok(Route {
                target: Target::parse(&route.target).map_err(|why| anyhow!("route: match {why}"))?,
                operation: route.operation.clone(),
                key: route.key,
                unavailable: route.unavailable,
                has_secret: route.secret.is_some(),
                own_key_header,
                unmatched: unmatched.transpose()?.map(|layer| layer.layer(proxy.clone())),
                service: protect(layer.clone(), route, config)?.layer(proxy.clone()),
                requiring_key: protect(layer, &requiring_key, config)?.layer(proxy.clone()),
            })
        };
        let listed = config.routes.iter().map(route).collect::<anyhow::Result<_>>()?;

        let requires_keys = config.has_only_exemptions();
        let default = with_caller(default, &config.caller, config)?;
        Ok(Self {
            listed,
            default: default.layer(proxy.clone()),
            requires_keys,
            refuses_unmatched: config.unmatched.is_some(),
        })
    }

    /// Chooses what becomes of a request.
    ///
    /// # Errors
    /// The refusal of a request whose route depends on a cluster that does not answer.
    pub(super) async fn choose(&self, request: &Parts) -> Result<Choice<'_>, Problem> {
        let methods = methods_of(request);
        let is_safe = methods.iter().all(Method::is_safe);
        if is_safe && !self.listed.iter().any(|it| it.has_secret) {
            return Ok(Choice::Pass);
        }

        let path = Spellings::of(request.uri.path());
        match self.listed.iter().find(|it| applies(&it.target, it.key, &methods, &path)) {
            Some(first) if first.key == KeyRule::Ignored => return Ok(Choice::Pass),
            Some(first) => return self.protect(first, request, &methods, &path).await.map(Choice::Protect),
            None => {}
        }
        let has_own_key = |route: &Route| {
            let is_sent = route.own_key_header.as_ref().is_some_and(|it| request.headers.contains_key(it));
            is_sent && !is_safe && route.key != KeyRule::Ignored
        };
        let is_its_own = |it: &&Route| (it.has_secret || has_own_key(it)) && it.target.matches_path(&path);
        if let Some(route) = self.listed.iter().find(is_its_own) {
            return Ok(Choice::Protect(&route.service));
        }

        // A client that sends a key expects protection, whatever the routes say.
        let has_key = !is_safe && request.headers.contains_key(KEY);
        let by_own_key = self.listed.iter().filter(|it| has_own_key(it)).find_map(|it| it.unmatched.as_ref());
        if let Some(service) = by_own_key.filter(|_| !has_key) {
            return Ok(Choice::Protect(service));
        }
        let needs_key =
            self.requires_keys && methods.iter().any(|it| [Method::POST, Method::PATCH].contains(it));
        Ok(match (needs_key, has_key) {
            (false, false) => Choice::Pass,
            (false, true) if self.refuses_unmatched && !self.requires_keys => Choice::Unmatched,
            _ => Choice::Protect(&self.default),
        })
    }

    /// The service for a request that the route `first` is the first to match.
    async fn protect<'a>(
        &'a self,
        first: &'a Route,
        request: &Parts,
        methods: &[Method],
        path: &Spellings,
    ) -> Result<&'a Idempotency<Proxy>, Problem> {
        let routes = || self.listed.iter().filter(|it| it.key != KeyRule::Ignored);
        let first_for = |methods: &[Method]| routes().find(|it| it.target.matches(methods, path));
        let as_sent = routes().find(|it| it.target.matches_as_sent(&request.method, path));
        if let Some(earlier) = as_sent.filter(|it| it.operation != first.operation) {
            match earlier.service.has_key_of(request).await {
                Ok(true) => return Ok(&earlier.service),
                Err(problem) if first.unavailable == Unavailable::Refuse => return Err(problem),
                Ok(false) | Err(_) => {}
            }
        }
        if first.key == KeyRule::Required {
            return Ok(&first.service);
        }
        let each = METHODS.into_iter().filter(|it| methods.contains(it)).filter_map(|it| first_for(&[it]));
        let needs_key = each.chain(as_sent).any(|route| route.key == KeyRule::Required);
        Ok(if needs_key { &first.requiring_key } else { &first.service })
    }
}

/// The methods that a backend may run a request as: its own, and its overrides.
pub(super) fn methods_of(request: &Parts) -> Vec<Method> {
    let mut methods = method_overrides(request);
    methods.push(request.method.clone());
    methods
}

/// Whether a route applies to a request.
pub(super) fn applies(target: &Target, key: KeyRule, methods: &[Method], path: &Spellings) -> bool {
    if key == KeyRule::Ignored { target.matches_only(methods, path) } else { target.matches(methods, path) }
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

fn protect(
    layer: IdempotencyLayer<NoCaller>,
    route: &RouteConfig,
    config: &GatewayConfig,
) -> anyhow::Result<IdempotencyLayer> {
    let rules = route.rules().map_err(|faults| anyhow!("route: {faults:?}"))?;
    // The route has already matched the method.
    let mut layer = layer.operation(&route.operation).methods(METHODS).route(rules);
    if let Some(secret) = route.read_secret()? {
        layer = layer.secret(secret);
    }
    if route.verified_by_proxy {
        layer = layer.verified_by_proxy();
    }
    if let Some(ms) = route.wait_ms {
        layer = layer.wait(Duration::from_millis(ms));
    }
    if let Some(bytes) = route.request_bytes {
        layer = layer.request_bytes(size(bytes));
    }
    if route.unavailable == Unavailable::Pass {
        layer = layer.pass_when_unavailable();
    }
    with_caller(layer, route.caller.as_ref().unwrap_or(&config.caller), config)
}

fn with_caller(
    layer: IdempotencyLayer<NoCaller>,
    caller: &CallerConfig,
    config: &GatewayConfig,
) -> anyhow::Result<IdempotencyLayer> {
    let caller = Caller::parse(caller).map_err(|why| anyhow!("caller: {why}"))?;
    let tenant = config.tenant.clone();
    Ok(layer.caller(move |request| caller.tenant(request, &tenant)))
}
