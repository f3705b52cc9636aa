//! The options of a route as text, from a gateway's file or a middleware's call.
//!
//! Contract: every invalid option is reported, by its name.

use super::fingerprint::Members;
use super::first_sent_from::FirstSentFrom;
use super::headers::{can_be_dropped, can_be_kept};
use super::key_from::KeyFrom;
use super::outcome::Outcome;
use super::route::Route;
use super::webhook::{self, OnFailure, Webhook};
use http::{HeaderName, StatusCode};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The operation of a route that names none.
pub const DEFAULT_OPERATION: &str = "http";

/// The options of a route, unchecked.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "the gateway's configuration documents them")]
pub struct Options<'a> {
    pub operation: &'a str,
    /// The pattern of the path; empty if it is not known.
    pub path: &'a str,
    pub key_from: Option<&'a KeyPlaces>,
    pub first_sent_from: Option<&'a str>,
    pub required: bool,
    pub webhook: Option<&'a str>,
    pub on_failure: Option<&'a str>,
    pub any_path: bool,
    pub keep_body: bool,
    pub only: &'a [String],
    pub ignore: &'a [String],
    pub fingerprint_headers: &'a [String],
    pub keep_headers: &'a [String],
    pub drop_headers: &'a [String],
    pub outcomes: &'a BTreeMap<String, String>,
    /// Refused if it is set.
    pub shed_within_ms: Option<u64>,
    /// Refused if it is false.
    pub strict: Option<bool>,
}

/// The option `key_from`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "is not header:NAME, json:/POINTER, form:NAME, path:NAME, or a list of them")]
pub enum KeyPlaces {
    /// The place of the whole key.
    One(String),
    /// The places of its parts.
    List(Vec<String>),
}

impl KeyPlaces {
    fn as_slice(&self) -> &[String] {
        match self {
            Self::One(place) => std::slice::from_ref(place),
            Self::List(places) => places,
        }
    }
}

/// Invalid options: the name of each, and a phrase that follows it.
pub type Faults = Vec<(&'static str, String)>;

impl Options<'_> {
    /// The rules that these options describe.
    ///
    /// # Errors
    /// All invalid options; at least one.
    pub fn route(&self) -> Result<Route, Faults> {
        let (mut route, mut faults) = (Route::default(), Faults::new());
        route.key_required = self.required;
        match self.key_from.map(|places| KeyFrom::parse_all(places.as_slice(), self.path)).transpose() {
            Ok(source) => route.key_from = source,
            Err(why) => faults.push(("key_from", why.into())),
        }
        route.webhook = self.webhook(&mut faults);
        route.any_path = self.any_path;
        route.keep_body = self.keep_body;
        route.rules.members = self.members(&mut faults);
        self.headers(&mut route, &mut faults);
        match self.first_sent_from.map(FirstSentFrom::parse).transpose() {
            Ok(source) => route.first_sent_from = source,
            Err(why) => faults.push(("first_sent_from", why.into())),
        }
        if route.compares_first_sent() {
            faults.push(("first_sent_from", "names a header that is also in fingerprint_headers".into()));
        }
        faults.extend(guessing_options(self.strict, self.shed_within_ms));
        route.outcomes = self.outcomes(&mut faults);
        let is_allowed = |(status, outcome): (&StatusCode, &Outcome)| webhook::may_have(*status, *outcome);
        if self.webhook.is_some() && !route.outcomes.iter().all(is_allowed) {
            faults.push(("outcomes", "must be release or in_doubt: a webhook remembers only a 2xx".into()));
        }
        if faults.is_empty() { Ok(route) } else { Err(faults) }
    }

    fn webhook(&self, faults: &mut Faults) -> Option<(Webhook, OnFailure)> {
        let mut check = |holds: bool, name, why: &str| faults.extend((!holds).then(|| (name, why.into())));
        let Some(sender) = self.webhook.map(Webhook::by_name) else {
            check(self.on_failure.is_none(), "on_failure", "applies only to a webhook");
            check(!self.any_path, "any_path", "applies only to a webhook");
            check(!self.keep_body, "keep_body", "applies only to a webhook");
            return None;
        };
        let on_failure = self.on_failure.map_or(Some(OnFailure::default()), OnFailure::by_name);
        check(sender.is_some(), "webhook", "is not stripe, github, shopify, standard, adyen, twilio or svix");
        check(on_failure.is_some(), "on_failure", "is not retry or in_doubt");
        check(self.operation != DEFAULT_OPERATION, "operation", "must be the webhook's own");
        for (name, list) in [
            ("only", self.only),
            ("ignore", self.ignore),
            ("fingerprint_headers", self.fingerprint_headers),
            ("keep_headers", self.keep_headers),
            ("drop_headers", self.drop_headers),
        ] {
            check(list.is_empty(), name, "does not apply to a webhook");
        }
        sender.zip(on_failure)
    }

    fn members(&self, faults: &mut Faults) -> Members {
        for (name, pointers) in [("only", self.only), ("ignore", self.ignore)] {
            if !pointers.iter().all(|pointer| pointer.starts_with('/')) {
                faults.push((name, "is not a list of JSON pointers (/amount, /source/id)".into()));
            }
        }
        match (self.only, self.ignore) {
            ([], []) => Members::All,
            (only, []) => Members::Only(only.to_vec()),
            ([], ignore) => Members::Ignore(ignore.to_vec()),
            _ => {
                faults.push(("ignore", "must not be combined with only".into()));
                Members::All
            }
        }
    }

    fn headers(&self, route: &mut Route, faults: &mut Faults) {
        let mut parse = |list, texts: &[String], is_allowed: fn(&HeaderName) -> bool, why: &str| {
            let mut names = Vec::new();
            for text in texts {
                match text.parse::<HeaderName>() {
                    Err(_) => faults.push((list, format!("{text:?} is not a header name"))),
                    Ok(name) if !is_allowed(&name) => faults.push((list, format!("{name} {why}"))),
                    Ok(name) => names.push(name),
                }
            }
            names
        };
        let why = "applies to a single client or connection, and cannot be stored";
        route.kept.more = parse("keep_headers", self.keep_headers, can_be_kept, why);
        let why = "is needed to read a replay";
        route.kept.dropped = parse("drop_headers", self.drop_headers, can_be_dropped, why);
        let why = "applies to a single connection, and cannot be compared";
        route.rules.headers = parse("fingerprint_headers", self.fingerprint_headers, can_be_compared, why);
        for name in self.drop_headers {
            if self.keep_headers.iter().any(|kept| kept.eq_ignore_ascii_case(name)) {
                faults.push(("drop_headers", format!("{name:?} is also in keep_headers")));
            }
        }
    }

    fn outcomes(&self, faults: &mut Faults) -> BTreeMap<StatusCode, Outcome> {
        let parse = |(number, name): (&String, &String)| {
            let status = number.parse::<StatusCode>().ok().filter(|status| !status.is_informational());
            if status.is_none() {
                faults.push(("outcomes", format!("{number:?} is not a status from 200 to 999")));
            }
            let outcome = Outcome::by_name(name);
            if outcome.is_none() {
                let why = format!("{name:?} is not success, rejected, error, release or in_doubt");
                faults.push(("outcomes", why));
            }
            status.zip(outcome)
        };
        self.outcomes.iter().filter_map(parse).collect()
    }
}

/// The faults of the options that would let a status alone release a key.
#[must_use]
pub fn guessing_options(strict: Option<bool>, shed_within_ms: Option<u64>) -> Faults {
    const REMEDY: &str = "a status alone does not prove that nothing was done. Remove it, and let a rate limiter send \
        `Hapax-Outcome: release`, or set `outcomes` for its status";
    let faults = [
        (strict == Some(false)).then(|| ("strict", format!("must not be false: {REMEDY}"))),
        shed_within_ms.map(|_| ("shed_within_ms", format!("must not be set: {REMEDY}"))),
    ];
    faults.into_iter().flatten().collect()
}

pub(crate) fn can_be_compared(name: &HeaderName) -> bool {
    !["connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade"]
        .contains(&name.as_str())
}
