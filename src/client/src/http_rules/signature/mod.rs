//! The signatures of webhooks, as each sender makes them.
//!
//! Contract: pure. Signatures are compared in constant time. A secret appears in no text, not even by `Debug`. Whatever is
//! missing, repeated or malformed makes a delivery invalid.

use super::fingerprint::{BodyDigest, host_as_sent, without_port};
use super::webhook::Webhook;
use super::{is_form, parameters};
use crate::digest::sha256;
use crate::fingerprint::document::{Document, Json, Scalar};
use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use http::request::Parts;
use ring::hmac::{self, HMAC_SHA1_FOR_LEGACY_USE_ONLY, HMAC_SHA256, Key};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How far a signed time may be from now, in seconds. The senders' own libraries allow the same.
const CLOCK_DIFFERENCE_MAX_S: u64 = 300;

/// What Adyen signs, in this order: the name in a form, and the pointer in an item of JSON.
const ADYEN_SIGNED: [(&str, &str); 8] = [
    ("pspReference", "pspReference"),
    ("originalReference", "originalReference"),
    ("merchantAccountCode", "merchantAccountCode"),
    ("merchantReference", "merchantReference"),
    ("value", "amount/value"),
    ("currency", "amount/currency"),
    ("eventCode", "eventCode"),
    ("success", "success"),
];
const ADYEN_SIGNATURE: (&str, &str) = ("additionalData.hmacSignature", "additionalData/hmacSignature");

/// The key with which one sender signs.
#[derive(Clone)]
pub(crate) struct Secret {
    sender: Webhook,
    key: Arc<[u8]>,
}

impl Secret {
    /// Reads a secret as its sender shows it. Space around it, such as the line break of a file, is no part of it.
    ///
    /// # Errors
    /// A phrase that follows the option's name.
    pub(crate) fn new(sender: Webhook, text: &str) -> Result<Self, &'static str> {
        let text = text.trim();
        let key = match sender {
            Webhook::Standard | Webhook::Svix => {
                let digits = text.strip_prefix("whsec_").unwrap_or(text);
                from_base64(digits.as_bytes()).ok_or("is not whsec_ and base64, as the sender shows it")?
            }
            Webhook::Adyen => hex::decode(text).map_err(|_| "is not Adyen's HMAC key in hex")?,
            Webhook::Stripe | Webhook::GitHub | Webhook::Shopify | Webhook::Twilio => text.into(),
        };
        if key.is_empty() {
            return Err("is empty, so anyone could sign");
        }
        Ok(Self { sender, key: key.into() })
    }

    /// Whether the sender has signed this delivery.
    pub(crate) fn has_signed(&self, request: &Parts, body: &[u8], now_ms: u64) -> bool {
        // A body that is known only by its digest cannot be checked.
        if request.extensions.get::<BodyDigest>().is_some() {
            return false;
        }

        let checked = match self.sender {
            Webhook::Stripe => self.stripe(request, body, now_ms),
            Webhook::GitHub => self.github(request, body),
            Webhook::Shopify => self.shopify(request, body),
            Webhook::Standard => self.standard("webhook", request, body, now_ms),
            Webhook::Svix => self.standard("svix", request, body, now_ms),
            Webhook::Twilio => self.twilio(request, body),
            Webhook::Adyen => self.adyen(request, body),
        };
        checked == Some(true)
    }

    fn matches(&self, message: &[u8], signature: &[u8]) -> bool {
        hmac::verify(&Key::new(HMAC_SHA256, &self.key), message, signature).is_ok()
    }

    /// Only so many are tried: each costs a hash of the body. A sender lists several while it changes its secret.
    fn matches_any(&self, message: &[u8], signatures: impl Iterator<Item = Vec<u8>>) -> bool {
        signatures.take(16).any(|signature| self.matches(message, &signature))
    }

    /// `t=TIME,v1=HEX`, over `TIME.BODY`.
    fn stripe(&self, request: &Parts, body: &[u8], now_ms: u64) -> Option<bool> {
        let items = header(request, "stripe-signature")?.split(',').map(str::trim);
        let time = items.clone().find_map(|item| item.strip_prefix("t="))?;
        let signatures = items.filter_map(|item| hex::decode(item.strip_prefix("v1=")?).ok());

        let message = [time.as_bytes(), body].join(&b'.');
        Some(is_recent(time, now_ms) && self.matches_any(&message, signatures))
    }

    /// `sha256=HEX`, over the body.
    fn github(&self, request: &Parts, body: &[u8]) -> Option<bool> {
        let digits = header(request, "x-hub-signature-256")?.strip_prefix("sha256=")?;
        Some(self.matches(body, &hex::decode(digits).ok()?))
    }

    /// Base64, over the body.
    fn shopify(&self, request: &Parts, body: &[u8]) -> Option<bool> {
        Some(self.matches(body, &from_base64(header(request, "x-shopify-hmac-sha256")?.as_bytes())?))
    }

    /// `v1,BASE64`, over `ID.TIME.BODY`.
    fn standard(&self, prefix: &str, request: &Parts, body: &[u8], now_ms: u64) -> Option<bool> {
        let id = header(request, &format!("{prefix}-id"))?;
        let time = header(request, &format!("{prefix}-timestamp"))?;
        let items = header(request, &format!("{prefix}-signature"))?.split(' ');
        let signatures = items.filter_map(|item| from_base64(item.strip_prefix("v1,")?.as_bytes()));

        let message = [id.as_bytes(), time.as_bytes(), body].join(&b'.');
        Some(is_recent(time, now_ms) && self.matches_any(&message, signatures))
    }

    /// Base64, over the URL and the sorted parameters of a form. Any other body has its hash in the query.
    fn twilio(&self, request: &Parts, body: &[u8]) -> Option<bool> {
        let signature = from_base64(header(request, "x-twilio-signature")?.as_bytes())?;
        // An auth token signs with SHA-1, and a shared key may sign with SHA-256.
        let algorithm = if signature.len() == 32 { HMAC_SHA256 } else { HMAC_SHA1_FOR_LEGACY_USE_ONLY };
        let key = Key::new(algorithm, &self.key);

        let query = parameters::decode(request.uri.query().unwrap_or_default().as_bytes());
        let form = match query.into_iter().find(|it| it.name == b"bodySHA256") {
            Some(hash) => (hex::decode(hash.value?).ok()? == sha256(body)).then(Vec::new)?,
            None if body.is_empty() || is_form(&request.headers) => parameters::decode(body),
            None => return None,
        };
        let sorted: BTreeSet<_> =
            form.into_iter().map(|it| [it.name, it.value.unwrap_or_default()]).collect();
        let form: Vec<u8> = sorted.into_iter().flatten().flatten().collect();

        // A proxy hides the scheme, and Twilio signs some URLs with their port and others without.
        let host = host_as_sent(request);
        let target = request.uri.path_and_query()?.as_str().as_bytes();
        let is_signed = |(scheme, port): (&str, &str)| {
            let hosts = [host, without_port(host), &[without_port(host), port.as_bytes()].concat()];
            let message = |host| [scheme.as_bytes(), host, target, &form].concat();
            hosts.into_iter().any(|host| hmac::verify(&key, &message(host), &signature).is_ok())
        };
        Some([("https://", ":443"), ("http://", ":80")].into_iter().any(is_signed))
    }

    /// Base64 within the event, over some of its members.
    fn adyen(&self, request: &Parts, body: &[u8]) -> Option<bool> {
        let event = match is_form(&request.headers) {
            true => AdyenEvent::Form(parameters::decode(body)),
            false => AdyenEvent::Json(Document::exact(body).ok()?),
        };
        let signed: Vec<Vec<u8>> = ADYEN_SIGNED.iter().map(|it| event.member(*it)).collect::<Option<_>>()?;
        Some(self.matches(&signed.join(&b':'), &from_base64(&event.member(ADYEN_SIGNATURE)?)?))
    }
}

/// The body of a delivery from Adyen.
enum AdyenEvent {
    Form(Vec<parameters::Parameter>),
    Json(Document),
}

impl AdyenEvent {
    /// The text of a member, which is empty if it is absent; `None` if the handler might read another.
    fn member(&self, (name, pointer): (&str, &str)) -> Option<Vec<u8>> {
        match self {
            Self::Form(form) => {
                let mut named = form.iter().filter(|it| it.name == name.as_bytes());
                let value = named.next().and_then(|it| it.value.clone()).unwrap_or_default();
                named.next().is_none().then_some(value)
            }
            // The signature of one event does not vouch for a second.
            Self::Json(document) if document.pointer("/notificationItems/1").is_some() => None,
            Self::Json(document) => {
                let value =
                    document.pointer(&format!("/notificationItems/0/NotificationRequestItem/{pointer}"));
                match value.map_or(Some(Scalar::Null), Json::scalar)? {
                    Scalar::Null => Some(Vec::new()),
                    Scalar::StringOrNumber(text) | Scalar::Bool(text) => Some(text),
                }
            }
        }
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

/// The value of a header that appears once.
fn header<'a>(request: &'a Parts, name: &str) -> Option<&'a str> {
    let mut lines = request.headers.get_all(name).iter();
    lines.next().filter(|_| lines.next().is_none())?.to_str().ok()
}

/// Decodes base64, with or without padding.
fn from_base64(mut text: &[u8]) -> Option<Vec<u8>> {
    while let Some(rest) = text.strip_suffix(b"=") {
        text = rest;
    }
    BASE64_STANDARD_NO_PAD.decode(text).ok()
}

/// An old delivery may be one that was recorded, and is sent again after its id is forgotten.
fn is_recent(seconds: &str, now_ms: u64) -> bool {
    seconds.parse::<u64>().is_ok_and(|time| time.abs_diff(now_ms / 1000) <= CLOCK_DIFFERENCE_MAX_S)
}

#[cfg(test)]
mod tests;
