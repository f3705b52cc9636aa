//! The routes of a gateway, and the choice of one for a request.
//!
//! Contract: the first route that matches any spelling of the request applies, with two exceptions.
//! - A request needs a key if it would need one as sent, or under any of its methods: an override must not lift that.
//! - Version 0.1 matched only the request as sent, and may have given it to a later route with another operation. A key
//!   that is in use there stays there, or its retry would run again.

use super::caller::{Caller, CallerConfig};
use super::config::GatewayConfig;
use super::hop_headers::KEY;
use super::metrics::GatewayMetrics;
use super::path_spellings::Spellings;
use super::proxy::Proxy;
use super::route_config::{KeyRule, RouteConfig, Unavailable};
use super::route_match::Target;
use anyhow::anyhow;
use axum::http::Method;
use axum::http::request::Parts;
use hapax_client::Client;
use hapax_client::http_rules::DEFAULT_OPERATION;
use hapax_client::layer::{Idempotency, IdempotencyLayer, NoCaller, Problem, method_overrides};
use std::sync::Arc;
use std::time::Duration;
use tower_layer::Layer as _;

/// The methods that a route may have.
const METHODS: [Method; 4] = [Method::POST, Method::PATCH, Method::PUT, Method::DELETE];

/// The routes, each with a layer with its own settings around the same proxy.
pub(super) enum Routes {
    /// None is configured: every POST and PATCH with a key is protected, and with `strict` every other unsafe method.
    Default {
        service: Box<Idempotency<Proxy>>,
        is_strict: bool,
    },
    Listed(Vec<Route>),
}

/// Requests with the same protection.
pub(super) struct Route {
    target: Target,
    operation: String,
    key: KeyRule,
    unavailable: Unavailable,
    service: Idempotency<Proxy>,
    /// The same, for a request that another route requires a key of.
    requiring_key: Idempotency<Proxy>,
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
            .shed_within(Duration::from_millis(config.shed_within_ms))
            .body_memory(size(config.limits.body_bytes))
            .request_bytes(size(config.limits.request_bytes));
        if config.warn {
            layer = layer.warn();
        }
        if let Some(is_strict) = config.strict {
            layer = layer.strict(is_strict);
        }

        if config.routes.is_empty() {
            let layer = layer.watch(metrics.watcher(&config.tenant, DEFAULT_OPERATION));
            let service = with_caller(layer, &config.caller, config)?.optional_key().layer(proxy.clone());
            return Ok(Self::Default { service: Box::new(service), is_strict: config.strict == Some(true) });
        }
        let route = |route: &RouteConfig| {
            let layer = layer.clone().watch(metrics.watcher(&config.tenant, &route.operation));
            let requiring_key = RouteConfig { key: KeyRule::Required, ..route.clone() };
            Ok(Route {
                target: Target::parse(&route.target).map_err(|why| anyhow!("route: match {why}"))?,
                operation: route.operation.clone(),
                key: route.key,
                unavailable: route.unavailable,
                service: protect(layer.clone(), route, config)?.layer(proxy.clone()),
                requiring_key: protect(layer, &requiring_key, config)?.layer(proxy.clone()),
            })
        };
        config.routes.iter().map(route).collect::<anyhow::Result<_>>().map(Self::Listed)
    }

    /// The service that protects a request; `None` if it matches no route.
    ///
    /// # Errors
    /// The refusal of a request whose route depends on a cluster that does not answer.
    pub(super) async fn choose(&self, request: &Parts) -> Result<Option<&Idempotency<Proxy>>, Problem> {
        let methods = methods_of(request);
        let routes = match self {
            Self::Listed(routes) => routes,
            Self::Default { service, is_strict } => {
                let is_covered =
                    is_covered_by_default(&methods, *is_strict && request.headers.contains_key(KEY));
                return Ok(is_covered.then_some(&**service));
            }
        };
        if !methods.iter().any(|method| METHODS.contains(method)) {
            return Ok(None);
        }
        let path = Spellings::of(request.uri.path());
        let first_for = |methods: &[Method]| routes.iter().find(|it| it.target.matches(methods, &path));
        let Some(first) = first_for(&methods) else { return Ok(None) };
        let as_sent = routes.iter().find(|it| it.target.matches_as_sent(&request.method, &path));
        if let Some(earlier) = as_sent.filter(|it| it.operation != first.operation) {
            match earlier.service.has_key_of(request).await {
                Ok(true) => return Ok(Some(&earlier.service)),
                Err(problem) if first.unavailable == Unavailable::Refuse => return Err(problem),
                Ok(false) | Err(_) => {}
            }
        }
        if first.key == KeyRule::Required {
            return Ok(Some(&first.service));
        }
        let each = METHODS.into_iter().filter(|it| methods.contains(it)).filter_map(|it| first_for(&[it]));
        let needs_key = each.chain(as_sent).any(|route| route.key == KeyRule::Required);
        Ok(Some(if needs_key { &first.requiring_key } else { &first.service }))
    }
}

/// The methods that a backend may run a request as: its own, and its overrides.
pub(super) fn methods_of(request: &Parts) -> Vec<Method> {
    let mut methods = method_overrides(request);
    methods.push(request.method.clone());
    methods
}

/// Whether a gateway without routes protects a request with these methods.
pub(super) fn is_covered_by_default(methods: &[Method], covers_all_unsafe: bool) -> bool {
    methods
        .iter()
        .any(|it| [Method::POST, Method::PATCH].contains(it) || (covers_all_unsafe && !it.is_safe()))
}

fn size(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

fn protect(
    layer: IdempotencyLayer<NoCaller>,
    route: &RouteConfig,
    config: &GatewayConfig,
) -> anyhow::Result<IdempotencyLayer> {
    let rules = route.rules(config).map_err(|faults| anyhow!("route: {faults:?}"))?;
    // The route has already matched the method.
    let mut layer = layer.operation(&route.operation).methods(METHODS).route(rules);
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
