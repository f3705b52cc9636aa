//! Webhooks: where each sender puts the id of an event, and what a failed delivery leads to.

use super::key_from::KeyFrom;
use super::outcome::Outcome;
use hapax_core::{Dated, LogTime};
use http::{HeaderName, StatusCode};
use std::time::Duration;

/// Stripe's command line resends an event for so long, and Adyen's queue retries it.
const RESEND_MAX: Duration = Duration::from_hours(30 * 24);

/// A sender of webhooks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Webhook {
    /// The id is the body's member `id`. It is remembered for over 30 days, for which Stripe can resend an event.
    Stripe,
    /// The id is in `X-GitHub-Delivery`.
    GitHub,
    /// The id is in `X-Shopify-Webhook-Id`. `X-Shopify-Event-Id` would drop deliveries: all that one action of a merchant
    /// causes share it.
    Shopify,
    /// Standard Webhooks: the id is in `Webhook-Id`.
    Standard,
    /// Events of one payment share their `pspReference`, so the id also has `eventCode` and `success`. It is remembered as
    /// long as one of Stripe.
    Adyen,
    /// The id is in `I-Twilio-Idempotency-Token`.
    Twilio,
    /// The id is in `Svix-Id`.
    Svix,
}

/// What follows a delivery that ends in a status from 300, a timeout or a crash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnFailure {
    /// The next delivery runs. That is at least once: the handler stores the id in its own transaction.
    Retry,
    /// The key is in doubt, and no delivery runs until it is resolved.
    #[default]
    InDoubt,
}

impl Webhook {
    pub(crate) fn by_name(name: &str) -> Option<Self> {
        Some(match name {
            "stripe" => Self::Stripe,
            "github" => Self::GitHub,
            "shopify" => Self::Shopify,
            "standard" => Self::Standard,
            "adyen" => Self::Adyen,
            "twilio" => Self::Twilio,
            "svix" => Self::Svix,
            _ => return None,
        })
    }

    pub(crate) fn key_from(self) -> KeyFrom {
        let header = |name| KeyFrom::header(HeaderName::from_static(name));
        match self {
            Self::Stripe => KeyFrom::json("/id"),
            Self::GitHub => header("x-github-delivery"),
            Self::Shopify => header("x-shopify-webhook-id"),
            Self::Standard => header("webhook-id"),
            Self::Adyen => KeyFrom::adyen(),
            Self::Twilio => header("i-twilio-idempotency-token"),
            Self::Svix => header("svix-id"),
        }
    }

    /// When an event happened, if its signed body says so. The time of a signature does not: each delivery renews it.
    pub(crate) fn dated(self, body: &[u8]) -> Option<Dated> {
        let event: serde_json::Value = (self == Self::Stripe).then(|| serde_json::from_slice(body))?.ok()?;
        let time = match event.get("created")? {
            // Events of Stripe's API v2 have RFC 3339.
            serde_json::Value::String(text) => crate::first_sent::parse(text, u64::MAX / 2).ok()?,
            seconds => LogTime(seconds.as_u64()?.checked_mul(1000)?),
        };
        Some(Dated::Created(time))
    }

    /// How long after an event its sender can resend it, if that is longer than the default policy remembers a key.
    pub(crate) fn resend_span(self) -> Option<Duration> {
        matches!(self, Self::Stripe | Self::Adyen).then_some(RESEND_MAX)
    }
}

impl OnFailure {
    pub(crate) fn by_name(name: &str) -> Option<Self> {
        match name {
            "retry" => Some(Self::Retry),
            "in_doubt" => Some(Self::InDoubt),
            _ => None,
        }
    }
}

/// The outcome of a delivery, before `on_failure` applies. A refusal is no answer to an event: its sender goes on.
pub(crate) fn outcome_of(status: StatusCode) -> Outcome {
    if status.is_success() { Outcome::Success } else { Outcome::InDoubt }
}

/// Whether a delivery with this status may be given this outcome: only a 2xx is remembered.
pub(crate) fn may_have(status: StatusCode, outcome: Outcome) -> bool {
    status.is_success() || matches!(outcome, Outcome::Release | Outcome::InDoubt)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_event_of_stripe_is_dated_by_its_body() {
        let created = Some(Dated::Created(LogTime(1_645_557_742_000)));
        assert_eq!(Webhook::Stripe.dated(br#"{"created": 1645557742, "data": {"created": 1}}"#), created);
        assert_eq!(Webhook::Stripe.dated(br#"{"created": "2022-02-22T19:22:22.000Z"}"#), created);
        assert_eq!(Webhook::GitHub.dated(br#"{"created": 1645557742}"#), None);
        for body in ["", "{}", r#"{"created": true}"#, r#"{"created": -1}"#, r#"{"created": "soon"}"#] {
            assert_eq!(Webhook::Stripe.dated(body.as_bytes()), None, "{body}");
        }
    }
}
