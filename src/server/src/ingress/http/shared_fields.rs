//! The parts shared by several bodies: addresses, tokens, nonces, fingerprints and outcomes.

use super::encoding::Encoding;
use super::strict_json::{Member, Members, invalid, word};
use crate::text::values;
use hapax_client::fingerprint::Print;
use hapax_core::command::ForgetMode;
use hapax_core::flow::FlowAsk;
use hapax_core::request::ClaimAsk;
use hapax_core::{
    Address, Dated, Fields, HolderName, Key, Label, LogTime, Metadata, Nonce, Omitted, Operation, Outcome,
    OutcomeClass, Payload, Refusal, Tenant, Token, Trace, limits,
};
use serde_json::value::RawValue;
use std::borrow::Cow;
#[cfg(test)]
use utoipa::ToSchema;
use uuid::{Uuid, Variant};

/// The tenant of a call that does not name one.
pub(super) const TENANT: &str = "default";
/// The content type of a result sent as a JSON value, if the caller does not specify one.
const JSON: &str = "application/json";

/// Defines a member that is one of a few words.
macro_rules! words {
    ($($(#[$doc:meta])* $name:ident: $why:literal { $($(#[$word_doc:meta])* $word:ident = $text:tt,)+ })+) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[cfg_attr(test, derive(ToSchema))]
        pub(super) enum $name {
            $($(#[$word_doc])* #[cfg_attr(test, serde(rename = $text))] $word,)+
        }

        impl Member for $name {
            fn read(raw: &RawValue) -> Result<Self, &'static str> {
                match &*word(raw) {
                    $($text => Ok(Self::$word),)+
                    _ => Err($why),
                }
            }
        }
    )+};
}
pub(super) use words;

words! {
    /// How an operation ended.
    Class: "is not success, rejected or error" {
        /// It succeeded.
        Success = "success",
        /// A definite business refusal, such as a declined card.
        Rejected = "rejected",
        /// It failed unexpectedly; kept for a short time.
        Error = "error",
    }
    /// The decision about a claim in doubt.
    VerdictBody: "is not complete or release" {
        /// It happened.
        Complete = "complete",
        /// It did not happen.
        Release = "release",
    }
    /// What forget leaves behind.
    #[derive(Default)]
    WhatIsLeft: "is not erase or reset" {
        /// The memory that the key was used; it does not run again.
        #[default]
        Erase = "erase",
        /// Nothing; it may run again.
        Reset = "reset",
    }
}

impl From<WhatIsLeft> for ForgetMode {
    fn from(left: WhatIsLeft) -> Self {
        match left {
            WhatIsLeft::Erase => Self::Erase,
            WhatIsLeft::Reset => Self::Reset,
        }
    }
}

/// Names with a JSON pointer each.
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(value_type = std::collections::HashMap<String, String>))]
pub(super) struct Pointers(Vec<(String, String)>);

impl Member for Pointers {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        let wrong = "is not an object of names and JSON pointers";
        let members = Members::read(raw.get(), "fields").map_err(|_| wrong)?.rest();
        let pointer = |(name, raw): (Cow<'_, str>, &RawValue)| {
            Ok((name.into_owned(), String::read(raw).map_err(|_| wrong)?))
        };
        Ok(Self(members.into_iter().map(pointer).collect::<Result<_, &'static str>>()?))
    }
}

/// Metadata of a result.
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, serde(deny_unknown_fields))]
pub(super) struct MetadataBody {
    /// The media type of the result; default: `application/json` if the result is a JSON value.
    content_type: Option<String>,
    /// A status code of the caller's own protocol.
    status: Option<u16>,
    /// Headers, each a name and a value.
    headers: Option<Vec<(String, String)>>,
}

impl Member for MetadataBody {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        let read = || {
            let mut members = Members::read(raw.get(), "metadata")?;
            let body = Self {
                content_type: members.take("content_type")?,
                status: members.take("status")?,
                headers: members.take("headers")?,
            };
            members.end().map(|()| body)
        };
        read().map_err(|_: Refusal| "is not an object of content_type, status and headers")
    }
}

impl Member for Vec<(String, String)> {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        serde_json::from_str(raw.get()).map_err(|_| "is not a list of names and values")
    }
}

/// What is known about a result that is not stored.
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, serde(deny_unknown_fields))]
pub(super) struct OmittedBody {
    /// Its length, bytes.
    length: u64,
    /// Its SHA-256, 64 hex digits.
    #[cfg_attr(test, schema(pattern = "^[0-9a-fA-F]{64}$"))]
    sha256: String,
}

impl Member for OmittedBody {
    fn read(raw: &RawValue) -> Result<Self, &'static str> {
        let read = || {
            let mut members = Members::read(raw.get(), "result_omitted")?;
            let body = Self { length: members.take("length")?, sha256: members.take("sha256")? };
            members.end().map(|()| body)
        };
        read().map_err(|_: Refusal| "is not an object of length and sha256")
    }
}

/// The address of a record.
pub(super) fn address(
    tenant: Option<&str>,
    operation: &str,
    (key, encoding): (&RawValue, Option<Encoding>),
) -> Result<Address, Refusal> {
    let key = key_bytes(key, encoding)?;
    let (tenant, operation) = (Tenant::new(tenant.unwrap_or(TENANT))?, Operation::new(operation)?);
    Ok(Address::new(&tenant, &operation, &Key::new(key)?))
}

/// The bytes of a key, of any length.
pub(super) fn key_bytes(key: &RawValue, encoding: Option<Encoding>) -> Result<Vec<u8>, Refusal> {
    // The text of a JSON value is kept as sent, so a retry that is formatted differently would be a new key.
    if encoding == Some(Encoding::Json) {
        return Err(invalid("key_encoding", "is not utf-8 or base64"));
    }
    encoding.unwrap_or(Encoding::Utf8).decode("key", key)
}

/// The members of a claim beside its address and its request.
pub(super) struct ClaimTerms {
    pub(super) nonce: Option<String>,
    pub(super) lease_ms: Option<u64>,
    pub(super) wait_ms: Option<u64>,
    pub(super) first_sent_ms: Option<u64>,
    pub(super) label: Option<String>,
    pub(super) trace: Option<String>,
    pub(super) value: Option<String>,
    pub(super) holder: Option<String>,
    pub(super) flow: Option<FlowAsk>,
}

impl ClaimTerms {
    /// The claim. `draw` generates a nonce for one without.
    pub(super) fn ask(
        self,
        address: Address,
        print: Option<Print>,
        draw: &dyn Fn() -> Nonce,
    ) -> Result<ClaimAsk, Refusal> {
        let (fingerprint, fields) =
            print.map(|print| (Some(print.fingerprint), print.fields)).unwrap_or_default();
        let no_money =
            "is not an amount and a currency, such as 12.34EUR, or is finer than that currency's minor unit";
        Ok(ClaimAsk {
            address,
            fingerprint,
            fields,
            nonce: self.nonce.as_deref().map_or_else(|| Ok(draw()), nonce)?,
            lease_ms: self.lease_ms,
            wait_ms: self.wait_ms.unwrap_or_default().min(limits::WAIT_MS),
            first_sent: self.first_sent_ms.map(LogTime),
            label: self.label.map(Label::new).transpose()?,
            trace: self.trace.map(Trace::new).transpose()?,
            value: self
                .value
                .as_deref()
                .map(values::money)
                .transpose()
                .map_err(|_| invalid("value", no_money))?,
            revision: None,
            mark: false,
            resumable: false,
            dated: None,
            is_lasting: false,
            holder: self.holder.map(HolderName::new).transpose()?,
            flow: self.flow,
        })
    }
}

/// Parses a token, a string of digits.
pub(super) fn token(text: &str) -> Result<Token, Refusal> {
    let is_token = text.len() <= 19 && text.bytes().all(|byte| byte.is_ascii_digit());
    let number = text.parse::<u64>().ok().filter(|_| is_token);
    number.map(Token::from).ok_or_else(|| invalid("token", "is not a string of 1 to 19 decimal digits"))
}

/// Parses a nonce. Only random UUID versions are accepted: one derived from a name would be the same for two callers,
/// and both would be granted.
pub(super) fn nonce(text: &str) -> Result<Nonce, Refusal> {
    let uuid = Uuid::try_parse(text).ok();
    let is_random =
        |uuid: &Uuid| uuid.get_variant() == Variant::RFC4122 && matches!(uuid.get_version_num(), 4 | 7);
    let uuid = uuid.filter(is_random).ok_or_else(|| invalid("nonce", "is not a UUID of version 4 or 7"))?;
    Ok(Nonce::try_from(uuid.into_bytes())?)
}

/// The fingerprint of a request, with the digests of its named fields.
pub(super) fn fingerprint(
    request: Option<&RawValue>,
    fields: Option<Pointers>,
    ready: Option<String>,
) -> Result<Option<Print>, Refusal> {
    let named = |error: hapax_core::Invalid| match error.field {
        "body" => invalid("request", error.why),
        field => invalid(field, error.why),
    };
    match (request, fields, ready) {
        (Some(_), _, Some(_)) => Err(invalid("fingerprint", "must not be combined with request")),
        (None, Some(_), _) => Err(invalid("fields", "requires request")),
        (None, None, None) => Ok(None),
        (None, None, Some(text)) => {
            let wrong = "is not 64 hex digits, alone or after json: or opaque:";
            let fingerprint = values::fingerprint(&text).map_err(|_| invalid("fingerprint", wrong))?;
            Ok(Some(fingerprint.into()))
        }
        (Some(request), None, None) => Print::json(request.get().as_bytes()).map(Some).map_err(named),
        (Some(request), Some(chosen), None) => {
            Print::json_fields(request.get().as_bytes(), &pairs(&chosen)).map(Some).map_err(named)
        }
    }
}

fn pairs(Pointers(chosen): &Pointers) -> Vec<(&str, &str)> {
    chosen.iter().map(|(name, pointer)| (name.as_str(), pointer.as_str())).collect()
}

/// The digest of a request, or of its chosen fields, without the members that are null.
pub(super) fn digest_without_nulls(request: &RawValue, fields: Option<&Pointers>) -> Option<[u8; 32]> {
    Print::digest_without_nulls(request.get().as_bytes(), fields.map(pairs).as_deref())
}

/// The fields with the digest of the request's types, which is given as `LANGUAGE:HEX`.
pub(super) fn with_types(fields: Fields, text: &str) -> Result<Fields, Refusal> {
    let parts = text.split_once(':').and_then(|(language, hex)| Some((language, values::hex::<32>(hex)?)));
    let (language, digest) =
        parts.ok_or_else(|| invalid("types", "is not a language, a colon and 64 hex digits"))?;
    Ok(fields.with_types(language, digest)?)
}

/// A broker's timestamp. One in seconds would put every new request in doubt.
pub(super) fn queued_at(time_ms: u64) -> Result<Dated, Refusal> {
    const SEPTEMBER_2001_MS: u64 = 1_000_000_000_000;
    if time_ms < SEPTEMBER_2001_MS {
        return Err(invalid("queued_at_ms", "is before September 2001: give milliseconds since 1970"));
    }
    Ok(Dated::Queued(LogTime(time_ms)))
}

/// The outcome of an operation.
pub(super) fn outcome(
    class: Option<Class>,
    (result, encoding): (Option<&RawValue>, Option<Encoding>),
    omitted: Option<OmittedBody>,
    metadata: Option<MetadataBody>,
) -> Result<Outcome, Refusal> {
    let class = match class.unwrap_or(Class::Success) {
        Class::Success => OutcomeClass::Success,
        Class::Rejected => OutcomeClass::Rejected,
        Class::Error => OutcomeClass::Error,
    };
    let mut metadata = metadata.map_or_else(Metadata::default, |it| Metadata {
        content_type: it.content_type,
        status: it.status,
        headers: it.headers.unwrap_or_default(),
    });
    let result = match (result, omitted) {
        (Some(_), Some(_)) => return Err(invalid("result_omitted", "must not be combined with result")),
        (None, Some(it)) => {
            let digest = values::hex::<32>(&it.sha256)
                .ok_or_else(|| invalid("result_omitted", "has no sha256 of 64 hex digits"))?;
            Payload::Omitted(Omitted { length: it.length, digest })
        }
        (None, None) => Payload::from(Vec::new()),
        (Some(raw), None) => {
            let encoding = encoding.unwrap_or(Encoding::Json);
            if encoding == Encoding::Json {
                // So that it is returned as JSON.
                metadata.content_type.get_or_insert_with(|| JSON.to_owned());
            }
            Payload::from(encoding.decode("result", raw)?)
        }
    };
    Ok(Outcome { class, result, metadata })
}
