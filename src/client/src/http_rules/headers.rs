//! The response headers that are stored for replays, and their stored form.
//!
//! The first response is sent with all of its headers. A replay has those that describe the response, and none meant
//! for one client or one connection.

use super::outcome::SHOULD_RETRY;
use hapax_core::Metadata;
use http::header::{self, HeaderName};
use http::{HeaderMap, HeaderValue, StatusCode};

/// Stored from every response, in addition to `content-type`, `access-control-*` and `grpc-*`.
const KEPT: [HeaderName; 13] = [
    header::CACHE_CONTROL,
    header::CONTENT_LOCATION,
    header::RETRY_AFTER,
    HeaderName::from_static(SHOULD_RETRY[0]),
    HeaderName::from_static(SHOULD_RETRY[1]),
    header::CONTENT_DISPOSITION,
    header::CONTENT_LANGUAGE,
    header::CONTENT_ENCODING,
    header::LOCATION,
    header::LINK,
    header::ETAG,
    header::LAST_MODIFIED,
    header::VARY,
];

/// Never stored, even if the service requests it: credentials, headers of one connection or one body, and the content
/// type, which has a field of its own.
const NEVER: [&str; 15] = [
    "authorization",
    "connection",
    "content-length",
    "content-type",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "set-cookie",
    "set-cookie2",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "www-authenticate",
];

/// Appended to the name of a header whose value is not UTF-8, and is stored as one character for each byte. No header
/// name has a colon.
const LATIN_1: &str = ":latin-1";

/// The headers that describe the body, and so are left out where it is.
pub(crate) const OF_THE_BODY: [HeaderName; 4] =
    [header::CONTENT_TYPE, header::CONTENT_ENCODING, header::CONTENT_LANGUAGE, header::CONTENT_DISPOSITION];

/// How the stored headers of a layer differ from the default.
#[derive(Clone, Debug, Default)]
pub(crate) struct Kept {
    pub(crate) more: Vec<HeaderName>,
    pub(crate) dropped: Vec<HeaderName>,
}

/// The metadata stored with a response body. A replay has no trailers, so those given are stored as headers.
pub(crate) fn metadata(
    status: StatusCode,
    headers: &HeaderMap,
    trailers: Option<&HeaderMap>,
    kept: &Kept,
) -> Metadata {
    let lines = headers.iter().chain(trailers.into_iter().flatten());
    let text = |value: &HeaderValue| std::str::from_utf8(value.as_bytes()).ok().map(str::to_owned);
    let stored = |(name, value): (&HeaderName, &HeaderValue)| match text(value) {
        Some(text) => (name.to_string(), text),
        None => (format!("{name}{LATIN_1}"), value.as_bytes().iter().copied().map(char::from).collect()),
    };
    Metadata {
        content_type: headers.get(header::CONTENT_TYPE).and_then(text),
        status: Some(status.as_u16()),
        headers: lines.filter(|(name, _)| kept.has(name)).map(stored).collect(),
    }
}

/// The metadata of a redirect, which is stored without its body and always with its `Location`.
pub(crate) fn of_redirect(status: StatusCode, headers: &HeaderMap, kept: &Kept) -> Metadata {
    let (mut headers, mut kept) = (headers.clone(), kept.clone());
    for name in OF_THE_BODY {
        headers.remove(name);
    }
    kept.dropped.retain(|name| name != header::LOCATION);
    metadata(status, &headers, None, &kept)
}

/// Whether a header may be stored if the service requests it.
#[must_use]
pub fn can_be_kept(name: &HeaderName) -> bool {
    !NEVER.contains(&name.as_str())
}

/// Whether a header may be left out of replays. A client could not read the body without the others.
#[must_use]
pub fn can_be_dropped(name: &HeaderName) -> bool {
    !["content-type", "content-encoding", "grpc-encoding", "grpc-status"].contains(&name.as_str())
}

impl Kept {
    fn has(&self, name: &HeaderName) -> bool {
        let is_of_family = ["access-control-", "grpc-"].iter().any(|it| name.as_str().starts_with(it));
        let is_wanted = KEPT.contains(name) || is_of_family || self.more.contains(name);
        let is_dropped = self.dropped.contains(name) && can_be_dropped(name);
        is_wanted && !is_dropped && can_be_kept(name)
    }
}

/// The headers that were stored.
pub(crate) fn restored(metadata: &Metadata) -> HeaderMap {
    let content_type = metadata.content_type.iter().map(|value| (header::CONTENT_TYPE.as_str(), value));
    let others = metadata.headers.iter().map(|(name, value)| (name.as_str(), value));
    content_type.chain(others).filter_map(|(name, value)| header_of(name, value)).collect()
}

/// A stored header; `None` if it is invalid, as those of other clients of the protocol may be.
fn header_of(name: &str, value: &str) -> Option<(HeaderName, HeaderValue)> {
    let (name, bytes) = match name.strip_suffix(LATIN_1) {
        Some(name) => (name, value.chars().map(|it| u8::try_from(it).ok()).collect::<Option<_>>()?),
        None => (name, value.as_bytes().to_vec()),
    };
    Some((name.parse().ok()?, HeaderValue::from_bytes(&bytes).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(lines: &[(&str, &str)], more: &[&'static str]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in lines {
            let name: HeaderName = name.parse().expect("a header name");
            headers.append(name, HeaderValue::from_bytes(value.as_bytes()).expect("a header value"));
        }
        let more: Vec<HeaderName> = more.iter().map(|name| HeaderName::from_static(name)).collect();
        let metadata = metadata(StatusCode::CREATED, &headers, None, &Kept { more, dropped: Vec::new() });
        assert_eq!(metadata.status, Some(201));
        restored(&metadata)
    }

    #[test]
    fn what_describes_the_answer_is_kept_as_it_was() {
        for (name, value) in [
            ("content-type", "application/json; charset=utf-8"),
            ("content-language", "de"),
            ("content-disposition", "attachment; filename=\"receipt.pdf\""),
            ("grpc-status", "9"),
            ("content-encoding", "gzip"),
            ("location", "/charges/é"),
            ("link", "</charges?page=2>; rel=next"),
            ("etag", "\"v1\""),
            ("last-modified", "Wed, 21 Oct 2026 07:28:00 GMT"),
            ("vary", "origin"),
            ("access-control-allow-origin", "https://shop.example"),
            ("access-control-expose-headers", "x-request-id"),
        ] {
            let headers = kept(&[(name, value)], &[]);
            assert_eq!(headers.get(name).map(HeaderValue::as_bytes), Some(value.as_bytes()), "{name}");
        }
        let links = kept(&[("link", "<a>"), ("link", "<b>")], &[]);
        assert_eq!(links.get_all("link").iter().collect::<Vec<_>>(), ["<a>", "<b>"]);
    }

    #[test]
    fn what_was_meant_for_one_client_or_connection_is_not() {
        for name in NEVER.into_iter().filter(|name| *name != "content-type") {
            assert!(kept(&[(name, "1")], &[name]).is_empty(), "{name}");
        }
        assert!(kept(&[("x-request-id", "1"), ("date", "now"), ("server", "x")], &[]).is_empty());
    }

    #[test]
    fn a_value_that_is_not_utf_8_is_kept_byte_for_byte() {
        let value = HeaderValue::from_bytes(b"/charges/\xe4").expect("a header value");
        let headers = HeaderMap::from_iter([(header::LOCATION, value)]);
        assert_eq!(restored(&metadata(StatusCode::CREATED, &headers, None, &Kept::default())), headers);
    }

    #[test]
    fn a_service_may_name_more() {
        assert_eq!(kept(&[("x-request-id", "1")], &["x-request-id"])["x-request-id"], "1");
    }
}
