//! Webhooks: where each sender puts the id of an event, and what a failed delivery leads to.

use super::key_from::KeyFrom;
use super::outcome::Outcome;
use http::{HeaderName, StatusCode};
use std::time::Duration;

/// Stripe's command line resends an event for so long.
const STRIPE_RESEND_MAX: Duration = Duration::from_hours(30 * 24);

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
    /// Events of one payment share their `pspReference`, so the id also has `eventCode` and `success`.
    Adyen,
    /// The id is in `I-Twilio-Idempotency-Token`.
    Twilio,
    /// The id is in `Svix-Id`.
    Svix,
}

/// What follows a delivery that ends in 408, a 5xx, a timeout or a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum OnFailure {
    /// The next delivery runs. That is at least once: the handler stores the id in its own transaction.
    Retry,
    /// The key is in doubt. The handler must check the signature before anything can fail.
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

    /// How long after an event its sender can resend it, if that is longer than the default policy remembers a key.
    pub(crate) fn resend_span(self) -> Option<Duration> {
        (self == Self::Stripe).then_some(STRIPE_RESEND_MAX)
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

/// The outcome of a delivery. Refusals are not remembered, or a forged delivery could use up an id.
pub(crate) fn outcome_of(status: StatusCode) -> Outcome {
    match status.as_u16() {
        200..=299 => Outcome::Success,
        300..=407 | 409..=499 => Outcome::Release,
        _ => Outcome::InDoubt,
    }
}

/// Whether a delivery with this status may be given this outcome: only a 2xx is remembered.
pub(crate) fn may_have(status: StatusCode, outcome: Outcome) -> bool {
    status.is_success() || matches!(outcome, Outcome::Release | Outcome::InDoubt)
}
