//! Where the key of a request is: in a header, the body or the path.
//!
//! Contract: a key is absent only if its source was read and has none. A source that cannot be read, or names two keys,
//! is refused: on a route with optional keys it would otherwise run unprotected.

use super::fingerprint::decoded_body;
use super::problem::Problem;
use super::{is_form, key, parameters};
use crate::fingerprint::document::{Document, Json, Scalar};
use hapax_core::Key;
use http::HeaderName;
use http::request::Parts;
use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The members that tell Adyen's events apart.
const ADYEN_PARTS: [&str; 3] = ["pspReference", "eventCode", "success"];

/// The decoded parameters of a path that a middleware's framework has matched, as an extension of the request.
#[derive(Clone, Debug)]
pub struct PathParameters(pub BTreeMap<String, String>);

/// The source of a request's key; by default the header `Idempotency-Key`.
#[derive(Clone)]
pub struct KeyFrom(Source);

type KeyOf = Arc<dyn Fn(&Parts, &[u8]) -> Option<Vec<u8>> + Send + Sync>;

#[derive(Clone)]
enum Source {
    Header(HeaderName),
    Json(String),
    Form(String),
    Path(PathParameter),
    /// One of the request's [`PathParameters`].
    Parameter(String),
    Function(KeyOf),
    All(Vec<KeyFrom>),
    Adyen,
}

/// What a value is to its key. A whole key cannot be `true` or `false`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Whole,
    Part,
}

/// A parameter that is one whole segment of a path.
#[derive(Clone)]
struct PathParameter {
    position: usize,
    /// The number of segments; `None` if the pattern ends in a wildcard.
    segments: Option<usize>,
}

impl Default for KeyFrom {
    fn default() -> Self {
        Self::header(HeaderName::from_static(key::HEADER))
    }
}

impl KeyFrom {
    /// A header, bare or quoted.
    #[must_use]
    pub fn header(name: HeaderName) -> Self {
        Self(Source::Header(name))
    }

    /// A string or a number of a JSON body, at a JSON pointer (RFC 6901) such as `/order/id`.
    ///
    /// # Panics
    /// If `pointer` does not begin with `/`.
    #[must_use]
    pub fn json(pointer: &str) -> Self {
        assert!(pointer.starts_with('/'), "a JSON pointer begins with /");
        Self(Source::Json(pointer.to_owned()))
    }

    /// A parameter of a body of the type `application/x-www-form-urlencoded`.
    #[must_use]
    pub fn form(name: &str) -> Self {
        Self(Source::Form(name.to_owned()))
    }

    /// The segment of the path that is `{name}` in `pattern`, such as `/orders/{id}/capture`.
    ///
    /// # Panics
    /// If `pattern` has no such segment.
    #[must_use]
    pub fn path(pattern: &str, name: &str) -> Self {
        Self(Source::Path(PathParameter::new(pattern, name).expect("the pattern has the segment {name}")))
    }

    /// What `key_of` finds in a request and its body.
    #[must_use]
    pub fn function(key_of: impl Fn(&Parts, &[u8]) -> Option<Vec<u8>> + Send + Sync + 'static) -> Self {
        Self(Source::Function(Arc::new(key_of)))
    }

    /// A key of several parts, which are joined with `:`. A request has all of them or none. A single part is the same key
    /// as without `all`.
    ///
    /// # Panics
    /// If there is no part.
    #[must_use]
    pub fn all(parts: impl IntoIterator<Item = Self>) -> Self {
        let mut parts: Vec<Self> = parts.into_iter().collect();
        assert!(!parts.is_empty(), "a key has at least one part");
        if parts.len() == 1 { parts.remove(0) } else { Self(Source::All(parts)) }
    }

    pub(crate) fn adyen() -> Self {
        Self(Source::Adyen)
    }

    /// Parses the option `key_from` of a route with this path, which is empty if a middleware has matched it.
    pub(crate) fn parse_all(texts: &[String], pattern: &str) -> Result<Self, &'static str> {
        let parse = |text: &String| match text.strip_prefix("path:") {
            Some(name) if pattern.is_empty() && texts.len() > 1 => {
                Ok(Self(Source::Parameter(name.to_owned())))
            }
            _ => Self::parse(text, pattern),
        };
        let parts: Vec<Self> = texts.iter().map(parse).collect::<Result<_, _>>()?;
        if parts.is_empty() { Err("is an empty list") } else { Ok(Self::all(parts)) }
    }

    fn parse(text: &str, pattern: &str) -> Result<Self, &'static str> {
        match text.split_once(':').filter(|(_, name)| !name.is_empty()) {
            Some(("header", name)) => {
                let name: HeaderName = name.parse().map_err(|_| "has a malformed header name")?;
                if ["authorization", "proxy-authorization", "cookie"].contains(&name.as_str()) {
                    return Err("names credentials, but keys are stored and listed");
                }
                Ok(Self::header(name))
            }
            Some(("json", pointer)) if pointer.starts_with('/') => Ok(Self::json(pointer)),
            Some(("form", name)) => Ok(Self::form(name)),
            Some(("path", name)) => PathParameter::new(pattern, name)
                .map(|parameter| Self(Source::Path(parameter)))
                .ok_or("names no whole segment of the route's path, as path:id does in /orders/{id}"),
            _ => Err("is not header:NAME, json:/POINTER, form:NAME or path:NAME"),
        }
    }

    pub(crate) fn header_name(&self) -> Option<&HeaderName> {
        if let Source::Header(name) = &self.0 { Some(name) } else { None }
    }

    /// All headers that it reads.
    pub(crate) fn header_names(&self) -> Vec<HeaderName> {
        match &self.0 {
            Source::All(parts) => parts.iter().flat_map(Self::header_names).collect(),
            _ => self.header_name().cloned().into_iter().collect(),
        }
    }

    pub(crate) fn needs_body(&self) -> bool {
        match &self.0 {
            Source::All(parts) => parts.iter().any(Self::needs_body),
            source => !matches!(source, Source::Header(_) | Source::Path(_) | Source::Parameter(_)),
        }
    }

    /// The place as the option spells it, if it has a name that can be misspelt without another sign.
    pub(crate) fn place(&self) -> Option<String> {
        match &self.0 {
            Source::Header(name) if name != key::HEADER => Some(format!("header:{name}")),
            Source::Json(pointer) => Some(format!("json:{pointer}")),
            Source::Form(name) => Some(format!("form:{name}")),
            Source::All(parts) => parts.iter().find_map(Self::place),
            _ => None,
        }
    }

    /// The key of a request. A compressed body is decoded up to `limit` bytes.
    pub(crate) fn find(&self, request: &Parts, body: &[u8], limit: usize) -> Result<Option<Key>, Problem> {
        self.find_as(Role::Whole, request, body, limit)
    }

    fn find_as(
        &self,
        role: Role,
        request: &Parts,
        body: &[u8],
        limit: usize,
    ) -> Result<Option<Key>, Problem> {
        let plain = || decoded_body(request, body, limit).map_err(|_| "is in a body that cannot be decoded");
        let found = match &self.0 {
            Source::Header(name) => {
                return key::key_of(&request.headers, name).map_err(|why| self.refusal(why));
            }
            Source::Json(_) | Source::Form(_) | Source::Adyen if body.is_empty() => Ok(None),
            Source::Json(pointer) => plain().and_then(|body| in_json(&body, pointer, role)),
            Source::Form(name) => plain().and_then(|body| in_form(request, &body, name)),
            Source::Path(parameter) => parameter.find(request.uri.path()).map(Some),
            Source::Parameter(name) => {
                let found = request.extensions.get::<PathParameters>().and_then(|it| it.0.get(name));
                found
                    .map(|it| Some(it.clone().into_bytes()))
                    .ok_or("is in a parameter that the path does not have")
            }
            Source::Function(key_of) => Ok(key_of(request, body)),
            Source::All(parts) => {
                let found = parts.iter().map(|part| part.find_as(Role::Part, request, body, limit));
                joined(found.collect::<Result<_, _>>()?)
            }
            Source::Adyen => {
                let parts = plain().and_then(|body| adyen_parts(request, &body));
                return parts.map_err(|why| self.refusal(why))?.find(request, body, limit);
            }
        };
        found.and_then(|bytes| bytes.map(key::checked).transpose()).map_err(|why| self.refusal(why))
    }

    /// The refusal of a request for its key.
    pub(crate) fn refusal(&self, why: &str) -> Problem {
        Problem::invalid(self.header_name().map_or("key", HeaderName::as_str), why)
            .for_key(super::KeyPresence::Invalid)
    }
}

/// Joins the parts of a key so that different parts never give the same key.
fn joined(parts: Vec<Option<Key>>) -> Result<Option<Vec<u8>>, &'static str> {
    if parts.iter().all(Option::is_none) {
        return Ok(None);
    }

    let escape = |byte: &u8| match byte {
        b':' => b"%3A".to_vec(),
        b'%' => b"%25".to_vec(),
        _ => vec![*byte],
    };
    let escaped = parts.into_iter().map(|part| Some(part?.as_bytes().iter().flat_map(escape).collect()));
    let escaped: Vec<Vec<u8>> = escaped.collect::<Option<_>>().ok_or("lacks one of its parts")?;
    Ok(Some(escaped.join(&b':')))
}

/// Adyen sends one event, as JSON or as a form. A second one would be dropped with a duplicate of the first.
fn adyen_parts(request: &Parts, body: &[u8]) -> Result<KeyFrom, &'static str> {
    if is_form(&request.headers) {
        return Ok(KeyFrom::all(ADYEN_PARTS.map(KeyFrom::form)));
    }
    if Document::exact(body).is_ok_and(|document| document.pointer("/notificationItems/1").is_some()) {
        return Err("is in a body with more than one event");
    }
    let member = |name| KeyFrom::json(&format!("/notificationItems/0/NotificationRequestItem/{name}"));
    Ok(KeyFrom::all(ADYEN_PARTS.map(member)))
}

fn in_json(body: &[u8], pointer: &str, role: Role) -> Result<Option<Vec<u8>>, &'static str> {
    let document = Document::exact(body).map_err(|_| "is in a body that is not JSON, or repeats a name")?;
    match document.pointer(pointer).map_or(Some(Scalar::Null), Json::scalar) {
        Some(Scalar::Null) => Ok(None),
        Some(Scalar::StringOrNumber(text)) => Ok(Some(text)),
        Some(Scalar::Bool(text)) if role == Role::Part => Ok(Some(text)),
        _ => Err("is neither a string nor a number"),
    }
}

fn in_form(request: &Parts, body: &[u8], name: &str) -> Result<Option<Vec<u8>>, &'static str> {
    if !is_form(&request.headers) {
        return Err("is in a body that is not application/x-www-form-urlencoded");
    }
    let mut named = parameters::decode(body).into_iter().filter(|it| it.name == name.as_bytes());
    match (named.next(), named.next()) {
        (only, None) => Ok(only.map(|it| it.value.unwrap_or_default())),
        _ => Err("appears more than once"),
    }
}

impl PathParameter {
    fn new(pattern: &str, name: &str) -> Option<Self> {
        let segments: Vec<&str> = pattern.split('/').filter(|it| !it.is_empty()).collect();
        let position =
            segments.iter().position(|it| *it == format!("{{{name}}}") && !name.starts_with('*'))?;
        Some(Self { position, segments: (!pattern.contains("{*")).then_some(segments.len()) })
    }

    /// Services disagree on which segment is which after a dot segment or an escaped slash, and on whether `;` ends a
    /// value, so those are refused.
    fn find(&self, path: &str) -> Result<Vec<u8>, &'static str> {
        let decode = |segment| percent_decode_str(segment).collect::<Vec<u8>>();
        let mut sent = path.split('/').filter(|it| !it.is_empty());
        let mut segments: Vec<Vec<u8>> = sent.clone().map(decode).collect();
        let is_dots =
            |it: &Vec<u8>| matches!(it.split(|byte| *byte == b';').next(), Some(b"" | b"." | b".."));
        let may_split = |it: &Vec<u8>| it.iter().any(|byte| b"/\\%".contains(byte));
        let is_plain = sent.nth(self.position).is_some_and(|own| !own.contains(';'))
            && !segments.iter().any(is_dots)
            && match self.segments {
                Some(count) => count == segments.len(),
                None => !segments[..=self.position].iter().any(may_split),
            };
        is_plain.then(|| segments.swap_remove(self.position)).ok_or("is in a path that is ambiguous")
    }
}

impl std::fmt::Debug for KeyFrom {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("KeyFrom")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_in_the_path_is_decoded_and_never_guessed() {
        let key = |pattern, path| {
            let found = PathParameter::new(pattern, "id").expect("a parameter").find(path);
            found.ok().map(|key| String::from_utf8(key).expect("text"))
        };
        for (path, expected) in [("/o/Ab/pay", "Ab"), ("//O/%41b/pay/", "Ab"), ("/o/a%2Fb/pay", "a/b")] {
            assert_eq!(key("/o/{id}/pay", path).as_deref(), Some(expected), "{path}");
        }
        for path in ["/x/../o/7/pay", "/o/7;v=1/pay", "/o%2F7/pay", "/o/%2e/pay", "/;x/o%2F7/pay", "/"] {
            assert_eq!(key("/o/{id}/pay", path), None, "{path}");
        }
        assert_eq!(key("/o/{id}/{*rest}", "/o/7/a/b").as_deref(), Some("7"));
        assert_eq!(key("/o/{id}/{*rest}", "/o%2F7/a/b"), None);
    }

    fn key_in(source: &KeyFrom, content_type: &str, body: &str) -> Result<Option<String>, ()> {
        let request = http::Request::builder().header("content-type", content_type).body(());
        let found = source.find(&request.expect("a request").into_parts().0, body.as_bytes(), 1000);
        Ok(found.map_err(drop)?.map(|key| String::from_utf8_lossy(key.as_bytes()).into_owned()))
    }

    #[test]
    fn different_parts_never_make_the_same_key() {
        let source = KeyFrom::all([KeyFrom::json("/a"), KeyFrom::json("/b")]);
        for (body, expected) in [
            (r#"{"a":"x:y","b":"z"}"#, Ok(Some("x%3Ay:z"))),
            (r#"{"a":"x","b":"y:z"}"#, Ok(Some("x:y%3Az"))),
            (r#"{"a":"x%3Ay","b":"z"}"#, Ok(Some("x%253Ay:z"))),
            (r#"{"a":7,"b":false}"#, Ok(Some("7:false"))),
            (r#"{"a":"x"}"#, Err(())),
            ("{}", Ok(None)),
        ] {
            assert_eq!(key_in(&source, "", body), expected.map(|it| it.map(str::to_owned)), "{body}");
        }
        let alone = KeyFrom::all([KeyFrom::json("/a")]);
        assert_eq!(key_in(&alone, "", r#"{"a":"x:y"}"#), Ok(Some("x:y".to_owned())));
    }

    #[test]
    fn an_event_of_adyen_has_one_key_in_both_forms_and_comes_alone() {
        let item =
            r#"{"NotificationRequestItem":{"pspReference":"88","eventCode":"CHARGEBACK","success":"true"}}"#;
        let key = |content_type, body: &str| key_in(&KeyFrom::adyen(), content_type, body);
        let expected = Ok(Some("88:CHARGEBACK:true".to_owned()));
        assert_eq!(key("application/json", &format!(r#"{{"notificationItems":[{item}]}}"#)), expected);
        assert_eq!(
            key("application/x-www-form-urlencoded", "success=true&eventCode=CHARGEBACK&pspReference=88"),
            expected
        );
        assert_eq!(key("application/json", &format!(r#"{{"notificationItems":[{item},{item}]}}"#)), Err(()));
    }

    #[test]
    fn what_is_no_source_is_refused() {
        for text in ["", "id", "header:", "header:a b", "header:Cookie", "json:id", "path:x", "path:*rest"] {
            assert!(KeyFrom::parse(text, "/o/{id}/{*rest}").is_err(), "{text}");
        }
    }
}
