//! Arguments shared by all commands: global options, and the record to act on.

mod backup;
mod first_sent;
pub(crate) mod input;
pub(crate) mod named_tenant;
pub(crate) mod paste;
mod revision;

pub(crate) use backup::IdentityArgs;
pub(crate) use first_sent::FirstSentArgs;
pub(crate) use revision::RevisionArgs;

use anyhow::Context as _;
use clap::Args;
use clap::builder::{OsStringValueParser, TypedValueParser as _, ValueParser};
use hapax_client::fingerprint;
use hapax_core::outcome::{Metadata, Outcome, OutcomeClass};
use hapax_core::{Address, Fingerprint, Key, Operation, Reason, Tenant, Token, limits};
use hapax_server::text::values;
use std::path::{Path, PathBuf};
use std::time::Duration;

const CLUSTER_VARIABLE: &str = "HAPAX_CLUSTER";
const DEFAULT_CLUSTER: &str = "127.0.0.1:7401,7402,7403";
const SECURITY_VARIABLE: &str = "HAPAX_SECURITY_DIR";
const TENANT_VARIABLE: &str = "HAPAX_TENANT";
const DEFAULT_TENANT: &str = "default";

/// The initial nodes, `host:port`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Seeds(pub(super) Vec<String>);

fn seeds(text: &str) -> Result<Seeds, String> {
    values::cluster(text).map(Seeds)
}

/// Options that may appear anywhere before a `--`.
#[derive(Args, Clone, Debug)]
pub(crate) struct Globals {
    /// Contact these nodes first, HOST:PORT,…; a port alone uses the previous host
    #[arg(
        long,
        global = true,
        env = CLUSTER_VARIABLE,
        value_name = "HOST:PORT,…",
        default_value = DEFAULT_CLUSTER,
        value_parser = seeds,
        help_heading = "Everywhere"
    )]
    pub(crate) cluster: Seeds,
    /// Act in this tenant: 1 to 4 segments of a-z 0-9 . _ -, joined by '/'
    #[arg(
        long,
        global = true,
        env = TENANT_VARIABLE,
        value_name = "TENANT",
        default_value = DEFAULT_TENANT,
        value_parser = tenant,
        help_heading = "Everywhere"
    )]
    pub(crate) tenant: Tenant,
    /// Authenticate with the certificate in this directory, as created by `hapax cert client`
    #[arg(long, global = true, env = SECURITY_VARIABLE, value_name = "DIR", help_heading = "Everywhere")]
    pub(crate) security_dir: Option<PathBuf>,
    /// Connect to nodes on other machines without a certificate and without encryption
    #[arg(long, global = true, conflicts_with = "security_dir", help_heading = "Everywhere")]
    pub(crate) open: bool,
    /// Print one JSON object instead of text
    #[arg(long, global = true, help_heading = "Everywhere")]
    pub(crate) json: bool,
    /// Give up after this time, such as 500ms, 30s or 2m; the time of --wait is not included
    #[arg(
        long,
        global = true,
        value_name = "SPAN",
        default_value = "10s",
        value_parser = values::duration,
        help_heading = "Everywhere"
    )]
    pub(crate) timeout: Duration,
}

impl Globals {
    /// The options that a pasted command needs to reach the same records from the same shell.
    pub(crate) fn to_repeat(&self) -> String {
        if implied(TENANT_VARIABLE, DEFAULT_TENANT) == self.tenant.as_str() {
            return self.to_reach();
        }
        format!("--tenant {} {}", self.tenant.as_str(), self.to_reach()).trim_end().to_owned()
    }

    /// The options that a pasted command needs to reach the same cluster from the same shell.
    pub(crate) fn to_reach(&self) -> String {
        let mut options = Vec::new();
        if seeds(&implied(CLUSTER_VARIABLE, DEFAULT_CLUSTER)).as_ref() != Ok(&self.cluster) {
            options.push(format!("--cluster {}", paste::word(&self.cluster.0.join(","))));
        }
        if let Some(dir) = self.security_dir.as_ref().and_then(|dir| dir.to_str())
            && std::env::var(SECURITY_VARIABLE).as_deref() != Ok(dir)
        {
            options.push(format!("--security-dir {}", paste::word(dir)));
        }
        if self.open {
            options.push("--open".to_owned());
        }
        options.join(" ")
    }
}

/// The value of an option that is not given.
fn implied(variable: &str, default: &str) -> String {
    std::env::var(variable).unwrap_or_else(|_| default.to_owned())
}

/// The record to act on.
#[derive(Args, Clone, Debug)]
pub(crate) struct Target {
    /// Act on this operation, such as payments.charge: 1 to 128 of a-z 0-9 . _ -
    #[arg(value_name = "OPERATION", value_parser = operation)]
    pub(crate) operation: Operation,
    /// Act on this idempotency key: any 1 to 255 bytes
    #[arg(value_name = "KEY", value_parser = key(), required_unless_present = "key_hex")]
    key: Option<Key>,
    /// Give the key in hex digits, if it cannot be typed
    #[arg(long, value_name = "HEX", value_parser = values::key_hex, conflicts_with = "key")]
    key_hex: Option<Key>,
}

impl Target {
    #[cfg(test)]
    pub(crate) fn new(operation: &str, key: &str) -> Self {
        let operation = Operation::new(operation).unwrap();
        Self { operation, key: Some(Key::new(key).unwrap()), key_hex: None }
    }

    /// The key, from either argument.
    pub(crate) fn key(&self) -> &Key {
        self.key.as_ref().or(self.key_hex.as_ref()).expect("the command line is refused without one")
    }

    /// The record's address.
    pub(crate) fn address(&self, globals: &Globals) -> Address {
        Address::new(&globals.tenant, &self.operation, self.key())
    }

    /// A command for this record, ready to be pasted into a shell.
    pub(crate) fn command(&self, globals: &Globals, verb: &str, rest: &str) -> String {
        paste::command(globals, verb, (self.operation.as_str(), self.key().as_bytes()), rest)
    }
}

/// The fingerprint of the request.
#[derive(Args, Clone, Debug)]
pub(crate) struct Print {
    /// Use this fingerprint: the SHA-256 of the request body as 64 hex digits, or json:HEX or opaque:HEX for other
    /// algorithms
    #[arg(long, value_name = "HEX", value_parser = values::fingerprint, conflicts_with_all = ["body", "json_body"])]
    pub(crate) fingerprint: Option<Fingerprint>,
    /// Use the SHA-256 of this request body as the fingerprint: a file, or '-' for standard input
    #[arg(long, value_name = "FILE|-", conflicts_with = "json_body")]
    pub(crate) body: Option<PathBuf>,
    /// Take the fingerprint from this JSON request body, a file or '-'; the order of fields, whitespace and the
    /// notation of numbers are ignored
    #[arg(long, value_name = "FILE|-")]
    json_body: Option<PathBuf>,
    /// Compare only these fields of the JSON body, each given by a JSON pointer: amount=/amount,source=/source/id. A
    /// mismatch names those that differ
    #[arg(
        long,
        value_name = "NAME=/POINTER,…",
        requires = "json_body",
        value_delimiter = ',',
        value_parser = values::field
    )]
    fields: Vec<(String, String)>,
}

impl Print {
    /// The fingerprint, if one was given.
    pub(crate) fn given(&self) -> anyhow::Result<Option<fingerprint::Print>> {
        let read = |path: &Path, what| input::read(path, input::BODY_BYTES_MAX, what);
        if let Some(fingerprint) = self.fingerprint {
            return Ok(Some(fingerprint.into()));
        }
        if let Some(path) = &self.body {
            return Ok(Some(fingerprint::bytes(&read(path, "--body")?).into()));
        }
        let Some(path) = &self.json_body else { return Ok(None) };
        let body = read(path, "--json-body")?;
        let chosen: Vec<_> = self.fields.iter().map(|(name, pointer)| (&**name, &**pointer)).collect();
        let print = if chosen.is_empty() {
            fingerprint::Print::json(&body)
        } else {
            fingerprint::Print::json_fields(&body, &chosen)
        };
        Ok(Some(print.context("--json-body")?))
    }

    /// The fingerprint for a claim. Without a body, that of an empty one, so that such claims always match.
    pub(crate) fn to_claim(&self) -> anyhow::Result<fingerprint::Print> {
        Ok(self.given()?.unwrap_or_else(|| fingerprint::bytes(b"").into()))
    }
}

/// The holder's token.
#[derive(Args, Clone, Debug)]
pub(crate) struct Holder {
    /// Act with this token, the number from the grant
    #[arg(long, value_name = "TOKEN", value_parser = token)]
    pub(crate) token: Token,
}

/// A result and its metadata.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct About {
    /// Store this result: a file, or '-' for standard input; default: empty
    #[arg(long, value_name = "FILE|-")]
    pub(crate) result: Option<PathBuf>,
    /// Store only the length and SHA-256 of the result, if it is too large or must not be stored here
    #[arg(long, requires = "result")]
    pub(crate) omit_result: bool,
    /// Store this media type with the result; default: application/json if the result is a JSON object
    #[arg(long, value_name = "TYPE")]
    pub(crate) content_type: Option<String>,
    /// Store this status code with the result, such as an HTTP status or an exit status: 0 to 65535
    #[arg(long, value_name = "NUMBER")]
    pub(crate) status: Option<u16>,
    /// Store this header with the result; may be repeated
    #[arg(long, value_name = "NAME: VALUE", value_parser = header)]
    pub(crate) header: Vec<(String, String)>,
    /// Replay the result for this long, such as 1h or 7d; the policy sets the default and the bounds
    #[arg(long, value_name = "SPAN", value_parser = values::duration)]
    pub(crate) retention: Option<Duration>,
}

impl About {
    /// The outcome with this class.
    pub(crate) fn outcome(&self, class: OutcomeClass) -> anyhow::Result<Outcome> {
        let bytes_max = if self.omit_result { input::BODY_BYTES_MAX } else { limits::RESULT_BYTES };
        let result = match &self.result {
            Some(path) => input::read(path, bytes_max, "--result")?,
            None => Vec::new(),
        };
        // Clients in other languages parse JSON only if the content type says so.
        let is_json =
            result.starts_with(b"{") && serde_json::from_slice::<serde::de::IgnoredAny>(&result).is_ok();
        let content_type = is_json.then(|| "application/json".to_owned());
        let result = if self.omit_result { hapax_client::omitted(&result) } else { result.into() };
        let metadata = Metadata {
            content_type: self.content_type.clone().or(content_type),
            status: self.status,
            headers: self.header.clone(),
        };
        Ok(Outcome { class, result, metadata })
    }

    /// The requested retention.
    pub(crate) fn retention_ms(&self) -> Option<u64> {
        self.retention.map(ms)
    }
}

/// A duration in ms, as used by the protocol.
pub(crate) fn ms(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}

/// Validates a reason.
pub(crate) fn reason(text: &str) -> anyhow::Result<Reason> {
    Reason::new(text).context("--reason")
}

pub(crate) fn outcome_class(text: &str) -> Result<OutcomeClass, String> {
    [OutcomeClass::Success, OutcomeClass::Rejected, OutcomeClass::Error]
        .into_iter()
        .find(|class| class.name() == text)
        .ok_or_else(|| "success, rejected or error".to_owned())
}

pub(crate) fn operation(text: &str) -> Result<Operation, String> {
    Operation::new(text).map_err(|invalid| invalid.to_string())
}

pub(crate) fn token(text: &str) -> Result<Token, String> {
    text.parse::<u64>().map(Token::from).map_err(|_| "not a token: a whole number".to_owned())
}

/// The parser for keys: any bytes that the shell can pass.
pub(crate) fn key() -> ValueParser {
    OsStringValueParser::new().try_map(values::key).into()
}

pub(crate) fn tenant(text: &str) -> Result<Tenant, String> {
    Tenant::new(text).map_err(|invalid| invalid.to_string())
}

fn header(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once(':').ok_or("not NAME: VALUE")?;
    if name.trim().is_empty() {
        return Err("the name is empty".to_owned());
    }
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}
