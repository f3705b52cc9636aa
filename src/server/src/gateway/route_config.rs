//! One route in the gateway's configuration.

use super::caller::{Caller, CallerConfig};
use super::config::{GatewayConfig, SHED_WITHIN_MAX_MS};
use super::route_match::Target;
use crate::config::Errors;
use hapax_client::Operation;
use hapax_client::http_rules::{DEFAULT_OPERATION, Faults, KeyPlaces, Options, Route};
use hapax_client::limits::WAIT_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Requests with the same protection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouteConfig {
    /// The route applies to this method (POST, PATCH, PUT or DELETE) and path, such as `POST /charges/{id}/refund` or
    /// `POST /shops/{*path}`.
    #[serde(rename = "match")]
    pub target: String,
    /// The keys belong to this operation: 1 to 128 of `a-z 0-9 . _ -`. Routes with the same operation share their keys.
    #[serde(default = "default_operation")]
    pub operation: String,
    /// A request without a key is refused with `required`, and forwarded unprotected with `optional`.
    #[serde(default)]
    pub key: KeyRule,
    /// The key is in `header:NAME`, `json:/POINTER`, `form:NAME` or `path:NAME`; by default, where the webhook has it, or
    /// else in the header `Idempotency-Key`. With a list, the key consists of all these parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_from: Option<KeyPlaces>,
    /// The time at which a request was first sent is in its `key` (a UUID of version 7 or a ULID), in `header:NAME`, or
    /// with `header` in `Idempotency-First-Sent`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_sent_from: Option<String>,
    /// The route receives the webhooks of `stripe`, `github`, `shopify`, `standard`, `adyen`, `twilio` or `svix`. It needs
    /// `on_failure`, an `operation` of its own, and a `caller` unless the gateway's is `one`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<String>,
    /// After a webhook's delivery ends in 408, a 5xx, a timeout or a crash, the next one runs with `retry`, and none does
    /// with `in_doubt`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_failure: Option<String>,
    /// If `true`, a webhook takes an id at another path for the same event, as an endpoint that moves needs it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any_path: bool,
    /// If `true`, a webhook's replay has the body of the first answer. Set it only behind a proxy that checks signatures.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_body: bool,
    /// This replaces the gateway's `strict` for the route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub strict: Option<bool>,
    /// This replaces the gateway's `wait_ms` for the route, in milliseconds: 0 to 60000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait_ms: Option<u64>,
    /// This replaces the gateway's `limits.request_bytes` for the route, in bytes: 1 to 1 GiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_bytes: Option<u64>,
    /// This replaces the gateway's `caller` for the route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<CallerConfig>,
    /// Only these members of a JSON body distinguish requests. Each is a JSON pointer, such as `/source/id`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
    /// These members of a JSON body are ignored when requests are compared. Each is a JSON pointer. It cannot be
    /// combined with `only`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignore: Vec<String>,
    /// These request headers also distinguish requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fingerprint_headers: Vec<String>,
    /// Replays include these headers of the first answer, in addition to the default ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keep_headers: Vec<String>,
    /// Replays omit these headers, which they would have by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub drop_headers: Vec<String>,
    /// While the cluster does not answer, requests get status 503 with `refuse`, and are forwarded unprotected with
    /// `pass`.
    #[serde(default)]
    pub unavailable: Unavailable,
    /// This replaces the gateway's `shed_within_ms` for the route, in milliseconds: 0 to 60000.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shed_within_ms: Option<u64>,
    /// This table overrides the outcome of the backend's answers. It maps a status from 200 to 999 to `success`,
    /// `rejected`, `error`, `release` or `in_doubt`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, String>,
}

/// Whether a request needs a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KeyRule {
    /// Requests without a key are refused.
    #[default]
    Required,
    /// Requests without a key are forwarded unprotected.
    Optional,
}

/// What happens to requests while the cluster does not answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Unavailable {
    /// They get status 503.
    #[default]
    Refuse,
    /// They are forwarded unprotected.
    Pass,
}

fn default_operation() -> String {
    DEFAULT_OPERATION.to_owned()
}

impl RouteConfig {
    /// The rules that it describes.
    pub(super) fn rules(&self, gateway: &GatewayConfig) -> Result<Route, Faults> {
        Options {
            operation: &self.operation,
            path: self.target.split_once(' ').map_or("", |(_, path)| path.trim_start()),
            key_from: self.key_from.as_ref(),
            first_sent_from: self.first_sent_from.as_deref(),
            required: self.key == KeyRule::Required,
            webhook: self.webhook.as_deref(),
            on_failure: self.on_failure.as_deref(),
            any_path: self.any_path,
            keep_body: self.keep_body,
            only: &self.only,
            ignore: &self.ignore,
            fingerprint_headers: &self.fingerprint_headers,
            keep_headers: &self.keep_headers,
            drop_headers: &self.drop_headers,
            outcomes: &self.outcomes,
            shed_within_ms: self.shed_within_ms.or(Some(gateway.shed_within_ms)),
            strict: self.strict.or(gateway.strict),
        }
        .route()
    }

    pub(super) fn check(
        &self,
        gateway: &GatewayConfig,
        errors: &mut Errors,
        field: &impl Fn(&str) -> String,
    ) {
        if let Err(why) = Target::parse(&self.target) {
            errors.add(field("match"), why);
        }
        errors.that(
            Operation::new(&*self.operation).is_ok(),
            field("operation"),
            "is not 1 to 128 of a-z 0-9 . _ -",
        );
        if let Some(caller) = &self.caller {
            gateway.check_caller(caller, &field("caller"), errors);
        }
        for (name, why) in self.rules(gateway).err().unwrap_or_default() {
            errors.add(field(name), why);
        }
        if let Some(ms) = self.shed_within_ms {
            errors.between(&field("shed_within_ms"), ms, 0, SHED_WITHIN_MAX_MS);
        }
        if let Some(ms) = self.wait_ms {
            errors.between(&field("wait_ms"), ms, 0, WAIT_MS);
        }
        if let Some(bytes) = self.request_bytes {
            errors.between(&field("request_bytes"), bytes, 1, gateway.limits.request_bytes_max());
        }
        if self.webhook.is_some() {
            let sharing = gateway.routes.iter().filter(|route| route.operation == self.operation);
            errors.that(
                sharing.count() == 1 || self.operation == DEFAULT_OPERATION,
                field("operation"),
                "must be the webhook's own, but another route has it",
            );
            errors.that(
                self.caller.is_some() || !Caller::parse(&gateway.caller).is_ok_and(|it| it.adds_segment()),
                field("caller"),
                "must be stated for a webhook, whose sender is no client of yours: usually \"one\"",
            );
        }
    }
}
