//! Where the key of a request is: in a header, the body or the path.
//!
//! Contract: a key is absent only if its source was read and has none. A source that cannot be read, or names two keys,
//! is refused: on a route with optional keys it would otherwise run unprotected.

use super::fingerprint::decoded_body;
use super::problem::Problem;
use super::{key, media_type, parameters};
use crate::fingerprint::exact::Json;
use hapax_core::Key;
use http::HeaderName;
use http::request::Parts;
use percent_encoding::percent_decode_str;
use std::sync::Arc;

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
    Function(KeyOf),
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

    /// Parses the option `key_from` of a route with this path.
    pub(crate) fn parse(text: &str, pattern: &str) -> Result<Self, &'static str> {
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

    pub(crate) fn needs_body(&self) -> bool {
        !matches!(self.0, Source::Header(_) | Source::Path(_))
    }

    /// The key of a request. A compressed body is decoded up to `limit` bytes.
    pub(crate) fn find(&self, request: &Parts, body: &[u8], limit: usize) -> Result<Option<Key>, Problem> {
        let plain = || decoded_body(request, body, limit).map_err(|_| "is in a body that cannot be decoded");
        let found = match &self.0 {
            Source::Header(name) => {
                return key::key_of(&request.headers, name).map_err(|why| self.refusal(why));
            }
            Source::Json(_) | Source::Form(_) if body.is_empty() => Ok(None),
            Source::Json(pointer) => plain().and_then(|body| in_json(&body, pointer)),
            Source::Form(name) => plain().and_then(|body| in_form(request, &body, name)),
            Source::Path(parameter) => parameter.find(request.uri.path()).map(Some),
            Source::Function(key_of) => Ok(key_of(request, body)),
        };
        found.and_then(|bytes| bytes.map(key::checked).transpose()).map_err(|why| self.refusal(why))
    }

    /// The refusal of a request for its key.
    pub(crate) fn refusal(&self, why: &str) -> Problem {
        Problem::invalid(self.header_name().map_or("key", HeaderName::as_str), why)
            .for_key(super::KeyPresence::Invalid)
    }
}

fn in_json(body: &[u8], pointer: &str) -> Result<Option<Vec<u8>>, &'static str> {
    let document = Json::parse(body).map_err(|_| "is in a body that is not JSON, or repeats a name")?;
    match document.pointer(pointer) {
        None | Some(Json::Null) => Ok(None),
        Some(Json::String(text)) => Ok(Some(text.clone())),
        Some(Json::Number(number)) => Ok(Some(number.clone().into_bytes())),
        Some(_) => Err("is neither a string nor a number"),
    }
}

fn in_form(request: &Parts, body: &[u8], name: &str) -> Result<Option<Vec<u8>>, &'static str> {
    if media_type(&request.headers) != b"application/x-www-form-urlencoded" {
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
        Some(Self { position, segments: Some(segments.len()).filter(|_| !pattern.contains("{*")) })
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

    #[test]
    fn what_is_no_source_is_refused() {
        for text in ["", "id", "header:", "header:a b", "header:Cookie", "json:id", "path:x", "path:*rest"] {
            assert!(KeyFrom::parse(text, "/o/{id}/{*rest}").is_err(), "{text}");
        }
    }
}
