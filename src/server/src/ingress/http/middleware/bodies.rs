//! The bodies of a middleware's calls.
//!
//! Contract: each is defined once, for both its parser and its schema. A refusal names a nested member by its path, as in
//! `route.only`.

use super::messages::Base64;
use crate::ingress::http::encoding::Encoding;
use crate::ingress::http::shared_fields::ClaimTerms;
use crate::ingress::http::strict_json::{Given, Member, Members, invalid, objects};
use crate::text::values;
use hapax_client::http_rules::{KeyPlaces, Options, Route};
use hapax_core::flow::FlowAsk;
use hapax_core::{LogTime, Refusal};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
#[cfg(test)]
use utoipa::ToSchema;

objects! {
    /// Asks for the right to run the handler of an HTTP request.
    HttpClaim {
        /// The tenant of the end client; default: `default`.
        tenant: Option<String>,
        /// The name of the operation.
        operation: String,
        /// The key, if the middleware has found it itself.
        #[cfg_attr(test, schema(value_type = Option<String>))]
        key: Option<Given>,
        /// The encoding of `key`: `utf-8` (the default) or `base64`.
        key_encoding: Option<Encoding>,
        /// The options of the route.
        route: Option<HttpRoute>,
        /// The request.
        http: HttpRequest,
        /// As in a claim.
        nonce: Option<String>,
        /// As in a claim.
        lease_ms: Option<u64>,
        /// As in a claim.
        wait_ms: Option<u64>,
        /// As in a claim. It takes precedence over `route.first_sent_from`.
        first_sent: Option<String>,
        /// As in a claim.
        label: Option<String>,
        /// As in a claim.
        trace: Option<String>,
        /// As in a claim, in any letter case. One that is malformed is logged and left out.
        value: Option<String>,
        /// As in a claim. A middleware that may have lost the grant must send this body to `/v1/http/release`.
        mark: Option<bool>,
        /// With `mark`: the claim has no effect after this log time, ms since 1970.
        not_after_ms: Option<u64>,
        /// As in a claim.
        holder: Option<String>,
        /// As in a claim.
        repeat_within_ms: Option<u64>,
    }
    /// Ends a claim as the handler's response demands.
    HttpEnd {
        /// The tenant of the claim.
        tenant: Option<String>,
        /// The operation of the claim.
        operation: String,
        /// The key of the grant.
        #[cfg_attr(test, schema(value_type = String))]
        key: Given,
        /// The encoding of `key`.
        key_encoding: Option<Encoding>,
        /// The token of the grant.
        token: String,
        /// The context of the grant.
        context: String,
        /// The options of the route.
        route: Option<HttpRoute>,
        /// The handler's response.
        http: HttpResponse,
    }
    /// Stores the response of a request in doubt.
    HttpResolve {
        /// The tenant of the claim.
        tenant: Option<String>,
        /// The operation of the claim.
        operation: String,
        /// The key in doubt.
        #[cfg_attr(test, schema(value_type = String))]
        key: Given,
        /// The encoding of `key`.
        key_encoding: Option<Encoding>,
        /// The token in doubt.
        token: String,
        /// The reason, at most 512 bytes.
        reason: String,
        /// The options of the route.
        route: Option<HttpRoute>,
        /// The response for retries: a success or a final refusal.
        http: HttpResponse,
    }
    /// The request of an end client.
    HttpRequest {
        /// Its method.
        method: String,
        /// Its header `Host`.
        host: String,
        /// Its path and query, as sent.
        target: String,
        /// The headers that count, each a name and a value, with one character for each byte.
        #[cfg_attr(test, schema(value_type = Option<Vec<Vec<String>>>))]
        headers: Option<Vec<(String, String)>>,
        /// Its body in base64, at most 1 MiB once decoded.
        #[cfg_attr(test, schema(value_type = String))]
        body: Base64,
        /// For a larger body, which is left empty: its SHA-256 in hex.
        body_sha256: Option<String>,
        /// The decoded parameters of the path that a list in `route.key_from` names.
        parameters: Option<BTreeMap<String, String>>,
    }
    /// The response of a handler.
    HttpResponse {
        /// Its status.
        status: u16,
        /// Its headers, each a name and a value, with one character for each byte.
        #[cfg_attr(test, schema(value_type = Option<Vec<Vec<String>>>))]
        headers: Option<Vec<(String, String)>>,
        /// Its body in base64; absent for a stream, or a body over 256 KiB.
        #[cfg_attr(test, schema(value_type = Option<String>))]
        body: Option<Base64>,
        /// Ignored.
        #[expect(dead_code, reason = "a middleware of 0.3.0 sends it")]
        elapsed_ms: Option<u64>,
        /// Whether the framework made it of an exception.
        raised: Option<bool>,
        /// Whether the work is known to have begun, as by the handler's own mark, checkpoint or claim. Then neither a 401 with
        /// `WWW-Authenticate` nor a redirect releases.
        begun: Option<bool>,
    }
    /// The options of a route, as in the gateway's configuration.
    HttpRoute {
        /// Ignored: a key is always released only on proof that nothing happened.
        #[expect(dead_code, reason = "a middleware sends it for nodes of 0.3.0")]
        strict: Option<bool>,
        /// `header:NAME`, `json:/POINTER` or `form:NAME`; or a list of several of these and `path:NAME`.
        #[cfg_attr(test, schema(inline, value_type = Option<OneOrList>))]
        key_from: Option<KeyPlaces>,
        /// Where a request says when it was first sent: `key`, `header` or `header:NAME`.
        first_sent_from: Option<String>,
        /// Whether a request without a key is refused; default: true.
        required: Option<bool>,
        /// `stripe`, `github`, `shopify`, `standard`, `adyen`, `twilio` or `svix`.
        webhook: Option<String>,
        /// For a webhook: the secret with which its sender signs. A claim is refused unless its request is signed with it.
        secret: Option<String>,
        /// For a webhook: `in_doubt` (the default) or `retry`.
        on_failure: Option<String>,
        /// For a webhook: whether an id at another path is the same event.
        any_path: Option<bool>,
        /// For a webhook whose signature was checked: whether a replay has the body of the first response.
        keep_body: Option<bool>,
        /// The members of a JSON body that are compared.
        only: Option<Vec<String>>,
        /// The members of a JSON body that are not compared.
        ignore: Option<Vec<String>>,
        /// The request headers that are compared.
        fingerprint_headers: Option<Vec<String>>,
        /// More response headers to store.
        keep_headers: Option<Vec<String>>,
        /// Response headers not to store.
        drop_headers: Option<Vec<String>>,
        /// Whether the handler has no effect outside its flows. Its failure then releases the key.
        only_flows: Option<bool>,
        /// Outcomes by status.
        outcomes: Option<BTreeMap<String, String>>,
        /// Ignored.
        #[expect(dead_code, reason = "a middleware of 0.3.0 sends it")]
        shed_within_ms: Option<u64>,
    }
}

/// The place of a key, or those of its parts.
#[cfg(test)]
#[derive(ToSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it only describes `KeyPlaces`")]
enum OneOrList {
    One(String),
    List(Vec<String>),
}

impl Member for KeyPlaces {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        serde_json::from_str(raw.get()).map_err(|_| "is not a string or a list of strings")
    }
}

impl HttpClaim {
    /// The time after which it has no effect, if it asks for the mark.
    pub(super) fn marks_until(&self) -> Result<Option<LogTime>, Refusal> {
        match (self.mark.unwrap_or_default(), &self.nonce, self.not_after_ms) {
            (true, None, _) => Err(invalid("nonce", "is missing: a claim with mark needs it")),
            (true, _, None) => Err(invalid("not_after_ms", "is missing: a claim with mark needs it")),
            (false, _, Some(_)) => Err(invalid("not_after_ms", "is only for a claim with mark")),
            (_, _, not_after_ms) => Ok(not_after_ms.map(LogTime)),
        }
    }

    pub(super) fn take_terms(&mut self) -> ClaimTerms {
        // It comes from the end client's request, which the handler has yet to check. A statistic must not stop that.
        let mut value = self.value.take().map(|text| text.to_ascii_uppercase());
        if value.take_if(|text| values::money(text).is_err()).is_some() {
            let operation = self.operation.as_str();
            tracing::warn!(
                operation,
                "ignored a middleware's `value` that is not an amount such as 12.34EUR"
            );
        }
        ClaimTerms {
            nonce: self.nonce.take(),
            lease_ms: self.lease_ms,
            wait_ms: self.wait_ms,
            first_sent_ms: None,
            label: self.label.take(),
            trace: self.trace.take(),
            value,
            holder: self.holder.take(),
            flow: self.repeat_within_ms.map(FlowAsk::RepeatWithin),
        }
    }
}

/// Whether these options say that the handler has no effect outside its flows.
pub(super) fn has_only_flows(options: Option<&HttpRoute>) -> bool {
    options.and_then(|it| it.only_flows).unwrap_or_default()
}

/// The rules of a route with these options.
pub(super) fn route(options: Option<HttpRoute>, operation: &str) -> Result<Route, Refusal> {
    let Some(it) = options else { return Ok(Route::default()) };
    let options = Options {
        operation,
        path: "",
        key_from: it.key_from.as_ref(),
        first_sent_from: it.first_sent_from.as_deref(),
        required: it.required.unwrap_or(true),
        webhook: it.webhook.as_deref(),
        on_failure: it.on_failure.as_deref(),
        any_path: it.any_path.unwrap_or_default(),
        keep_body: it.keep_body.unwrap_or_default(),
        only: &it.only.unwrap_or_default(),
        ignore: &it.ignore.unwrap_or_default(),
        fingerprint_headers: &it.fingerprint_headers.unwrap_or_default(),
        keep_headers: &it.keep_headers.unwrap_or_default(),
        drop_headers: &it.drop_headers.unwrap_or_default(),
        outcomes: &it.outcomes.unwrap_or_default(),
        shed_within_ms: None,
        strict: None,
    };
    let route = options.route().map_err(|faults| match faults.into_iter().next().unwrap_or_default() {
        ("operation", why) => invalid("operation", &why),
        (name, why) => invalid(&format!("route.{name}"), &why),
    })?;
    match &it.secret {
        Some(secret) => route.with_secret(secret).map_err(|why| invalid("route.secret", why)),
        None => Ok(route),
    }
}
