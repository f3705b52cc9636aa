//! One route in the gateway's configuration.

use super::caller::{Caller, CallerConfig};
use super::config::GatewayConfig;
use super::route_match::Target;
use crate::config::Errors;
use anyhow::anyhow;
use hapax_client::Operation;
use hapax_client::http_rules::{DEFAULT_OPERATION, Faults, KeyPlaces, Options, Route};
use hapax_client::limits::WAIT_MS;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Begins a secret that names an environment variable.
const FROM_ENVIRONMENT: &str = "env:";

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
    /// A request without a key is refused with `required`, and forwarded unprotected with `optional`. With `ignored`,
    /// the route is exempt: its requests are forwarded unprotected even if they have a key.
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
    /// `secret` or `verified_by_proxy`, an `operation` of its own, and a `caller` unless the gateway's is `one`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub webhook: Option<String>,
    /// The gateway admits only deliveries that the webhook's sender has signed with this secret. With `env:NAME`, it reads the
    /// secret from that environment variable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret: Option<SecretConfig>,
    /// If `true`, a proxy before the gateway lets only signed deliveries reach the webhook.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub verified_by_proxy: bool,
    /// After a webhook's delivery ends in a status from 300, a timeout or a crash, no further one runs with `in_doubt`, the
    /// default. The next one runs with `retry`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_failure: Option<String>,
    /// If `true`, a webhook takes an id at another path for the same event, as an endpoint that moves needs it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub any_path: bool,
    /// If `true`, a webhook's replay has the body of the first answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_body: bool,
    /// This can only be `true`, which changes nothing.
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
    /// This is refused, with its remedy.
    #[serde(default, skip_serializing)]
    pub(super) shed_within_ms: Option<u64>,
    /// This table overrides the outcome of the backend's answers. It maps a status from 200 to 999 to `success`,
    /// `rejected`, `error`, `release` or `in_doubt`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, String>,
}

/// The field `secret`, which `Debug` does not show.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SecretConfig(String);

impl std::fmt::Debug for SecretConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SecretConfig")
    }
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
    /// All requests are forwarded unprotected.
    Ignored,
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
    pub(super) fn rules(&self) -> Result<Route, Faults> {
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
            shed_within_ms: self.shed_within_ms,
            strict: self.strict,
        }
        .route()
    }

    /// The text of the secret.
    ///
    /// # Errors
    /// If its variable is not set, or has no secret of this sender.
    pub(super) fn read_secret(&self) -> anyhow::Result<Option<String>> {
        let Some(SecretConfig(given)) = &self.secret else { return Ok(None) };
        let fault = |why: &str| anyhow!("the secret of the route `{}` {why}", self.target);
        let text = match given.strip_prefix(FROM_ENVIRONMENT) {
            Some(name) => {
                std::env::var(name).map_err(|_| fault(&format!("needs the environment variable {name}")))?
            }
            None => given.clone(),
        };

        self.rules().unwrap_or_default().with_secret(&text).map_err(fault)?;
        Ok(Some(text))
    }

    /// A webhook takes only deliveries that are known to be signed.
    fn check_signing(&self, errors: &mut Errors, field: &impl Fn(&str) -> String) {
        if self.webhook.is_none() {
            errors.that(self.secret.is_none(), field("secret"), "applies only to a webhook");
            errors.that(!self.verified_by_proxy, field("verified_by_proxy"), "applies only to a webhook");
            return;
        }

        errors.that(
            self.secret.is_some() || self.verified_by_proxy,
            field("secret"),
            "is missing, so anyone could forge a delivery: give the sender's secret, such as \"env:WEBHOOK_SECRET\", or \
             set verified_by_proxy = true",
        );
        errors.that(self.key != KeyRule::Ignored, field("key"), "must not be ignored for a webhook");
        // A variable is read at the start: an import takes the same file without it.
        if let Some(SecretConfig(text)) =
            self.secret.as_ref().filter(|it| !it.0.starts_with(FROM_ENVIRONMENT))
            && let Ok(Err(why)) = self.rules().map(|rules| rules.with_secret(text))
        {
            errors.add(field("secret"), why);
        }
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
        for (name, why) in self.rules().err().unwrap_or_default() {
            errors.add(field(name), why);
        }
        self.check_signing(errors, field);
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
