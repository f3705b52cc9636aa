//! Hop-by-hop headers, and their replacements on the next connection (RFC 9110, section 7.6).
//!
//! Contract: the length of a message is determined by the data received, never by what its sender claims: hyper frames
//! it again. Requests that are ambiguous about their host or length are refused, so that no two parsers can disagree
//! about them.

use axum::http::header::{CONNECTION, CONTENT_LENGTH, HOST, HeaderName, TE, TRANSFER_ENCODING, UPGRADE, VIA};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, Version};
use hapax_client::layer::Problem;

/// The key of a request.
pub(super) const KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// The fencing token of a protected request.
pub(super) const TOKEN: HeaderName = HeaderName::from_static("hapax-token");
/// The outcome reported by a backend.
pub(super) const OUTCOME: HeaderName = HeaderName::from_static("hapax-outcome");

const KEEP_ALIVE: HeaderName = HeaderName::from_static("keep-alive");
const PROXY_CONNECTION: HeaderName = HeaderName::from_static("proxy-connection");

/// The headers that always apply to one connection only.
const OF_CONNECTION: [HeaderName; 6] =
    [CONNECTION, KEEP_ALIVE, PROXY_CONNECTION, TE, TRANSFER_ENCODING, UPGRADE];

/// What a request requires of its connection.
#[derive(Debug, Default)]
pub(super) struct Wishes {
    /// A switch to another protocol.
    pub(super) upgrade: Option<HeaderValue>,
    /// Whether its body is chunked, and may have trailers.
    is_chunked: bool,
}

/// Removes hop-by-hop headers from a request, and headers that only a gateway may send to a backend. `keys` are the
/// headers that routes take their keys from.
///
/// # Errors
/// The refusal of a request that is ambiguous or not meant for a gateway.
pub(super) fn take(request: &mut Parts, keys: &[HeaderName]) -> Result<Wishes, Problem> {
    if request.method == Method::CONNECT {
        return Err(Problem::new(
            StatusCode::NOT_IMPLEMENTED,
            "invalid",
            "this is not a proxy for other hosts",
        ));
    }
    let headers = &mut request.headers;
    let is_chunked = headers.contains_key(TRANSFER_ENCODING);
    if headers
        .get_all(TRANSFER_ENCODING)
        .iter()
        .any(|value| !value.as_bytes().eq_ignore_ascii_case(b"chunked"))
    {
        let title = "the only supported transfer encoding is chunked";
        return Err(Problem::new(StatusCode::NOT_IMPLEMENTED, "invalid", title));
    }
    // An HTTP/2 connection would carry requests around the gateway.
    let upgrade = headers.get(UPGRADE).filter(|it| names(headers, "upgrade") && !is_http_2(it)).cloned();
    let wants_trailers = headers.get_all(TE).iter().any(|it| it.as_bytes().eq_ignore_ascii_case(b"trailers"));
    strip(headers, keys);
    for own in [TOKEN, OUTCOME] {
        headers.remove(own);
    }
    if wants_trailers {
        headers.insert(TE, HeaderValue::from_static("trailers"));
        headers.insert(CONNECTION, HeaderValue::from_static("te"));
    }
    let via = if request.version == Version::HTTP_10 { "1.0 hapax" } else { "1.1 hapax" };
    headers.append(VIA, HeaderValue::from_static(via));
    check_host(request)?;
    Ok(Wishes { upgrade, is_chunked })
}

impl Wishes {
    /// Adds the corresponding headers for the backend.
    pub(super) fn put(&self, headers: &mut HeaderMap) {
        if self.is_chunked {
            // Without it, a GET would lose its body.
            headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        }
        if let Some(protocol) = &self.upgrade {
            headers.insert(UPGRADE, protocol.clone());
            headers.append(CONNECTION, HeaderValue::from_static("upgrade"));
        }
    }
}

/// Removes hop-by-hop headers from an answer.
pub(super) fn strip_answer(headers: &mut HeaderMap) {
    if headers.contains_key(TRANSFER_ENCODING) {
        // It was ignored here, and must not be forwarded to the client.
        headers.remove(CONTENT_LENGTH);
    }
    strip(headers, &[]);
}

fn strip(headers: &mut HeaderMap, keys: &[HeaderName]) {
    let lines = headers.get_all(CONNECTION).iter();
    let named = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    let named: Vec<HeaderName> =
        named.filter_map(|name| HeaderName::from_bytes(name.trim_ascii()).ok()).collect();
    // Without its key, a request could pass unprotected.
    for name in named.into_iter().filter(|name| *name != KEY && !keys.contains(name)).chain(OF_CONNECTION) {
        headers.remove(name);
    }
}

/// Whether the header `Connection` names this option.
fn names(headers: &HeaderMap, option: &str) -> bool {
    let mut lines = headers.get_all(CONNECTION).iter();
    lines.any(|line| {
        let mut options = line.as_bytes().split(|byte| *byte == b',');
        options.any(|it| it.trim_ascii().eq_ignore_ascii_case(option.as_bytes()))
    })
}

fn is_http_2(protocol: &HeaderValue) -> bool {
    protocol.as_bytes().to_ascii_lowercase().windows(2).any(|part| part == b"h2")
}

/// Requires a single host, as in RFC 9112 (section 3.2): that of the target if it has one, otherwise that of the
/// header.
fn check_host(request: &mut Parts) -> Result<(), Problem> {
    let named = request.uri.authority().map(|authority| HeaderValue::from_str(authority.as_str()));
    match named {
        Some(Ok(host)) if !host.as_bytes().contains(&b'@') => {
            request.headers.insert(HOST, host);
        }
        None if request.headers.get_all(HOST).iter().count() == 1 => {}
        None if request.version == Version::HTTP_10 && !request.headers.contains_key(HOST) => {}
        _ => {
            return Err(Problem::new(
                StatusCode::BAD_REQUEST,
                "invalid",
                "the request does not name exactly one host",
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::Request;

    /// A request with these headers, as forwarded to the backend.
    fn taken(target: &str, lines: &[(&str, &str)]) -> Result<(HeaderMap, Wishes), u16> {
        let mut request = Request::builder().method("POST").uri(target);
        for (name, value) in lines {
            request = request.header(*name, *value);
        }
        let (mut parts, ()) = request.body(()).expect("a request").into_parts();
        let wishes = take(&mut parts, &[]).map_err(|problem| problem.into_response().status().as_u16())?;
        Ok((parts.headers, wishes))
    }

    fn names(headers: &HeaderMap) -> Vec<&str> {
        let mut names: Vec<&str> = headers.keys().map(HeaderName::as_str).collect();
        names.sort_unstable();
        names
    }

    #[test]
    fn what_belongs_to_a_connection_stays_there() {
        let lines = [
            ("host", "shop"),
            ("connection", "close, X-Mine, Idempotency-Key"),
            ("idempotency-key", "k"),
            ("x-mine", "1"),
            ("x-yours", "2"),
            ("keep-alive", "5"),
            ("te", "gzip"),
            ("proxy-connection", "close"),
            ("hapax-token", "9"),
            ("hapax-outcome", "success"),
        ];
        let (headers, wishes) = taken("/", &lines).expect("accepted");
        assert_eq!(names(&headers), ["host", "idempotency-key", "via", "x-yours"]);
        assert!(wishes.upgrade.is_none());
    }

    #[test]
    fn upgrades_and_trailers_are_asked_for_again() {
        let lines = [
            ("host", "shop"),
            ("connection", "Upgrade"),
            ("upgrade", "websocket"),
            ("te", "trailers"),
            ("transfer-encoding", "chunked"),
        ];
        let (mut headers, wishes) = taken("/", &lines).expect("accepted");
        assert_eq!(names(&headers), ["connection", "host", "te", "via"]);
        wishes.put(&mut headers);
        assert_eq!(names(&headers), ["connection", "host", "te", "transfer-encoding", "upgrade", "via"]);
        let connection: Vec<&HeaderValue> = headers.get_all(CONNECTION).iter().collect();
        assert_eq!(connection, ["te", "upgrade"]);
        for (connection, protocol) in [("close", "websocket"), ("upgrade", "h2c")] {
            let lines = [("host", "shop"), ("connection", connection), ("upgrade", protocol)];
            let (headers, wishes) = taken("/", &lines).expect("accepted");
            assert!(wishes.upgrade.is_none() && names(&headers) == ["host", "via"], "{protocol}");
        }
    }

    #[test]
    fn a_request_has_one_host() {
        assert_eq!(taken("/", &[]).err(), Some(400));
        assert_eq!(taken("/", &[("host", "a"), ("host", "b")]).err(), Some(400));
        assert_eq!(taken("/", &[("host", "a"), ("connection", "host")]).err(), Some(400));
        assert_eq!(taken("http://me@a/", &[("host", "a")]).err(), Some(400));
        let (headers, _) = taken("http://a:80/x", &[("host", "b")]).expect("accepted");
        assert_eq!(headers.get_all(HOST).iter().collect::<Vec<_>>(), ["a:80"]);
        assert_eq!(taken("/", &[("host", "a"), ("transfer-encoding", "gzip, chunked")]).err(), Some(501));
    }

    #[test]
    fn an_answer_has_one_length() {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_LENGTH, HeaderValue::from(5));
        strip_answer(&mut headers);
        assert_eq!(names(&headers), ["content-length"]);
        headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
        headers.insert("trailer", HeaderValue::from_static("checksum"));
        strip_answer(&mut headers);
        assert_eq!(names(&headers), ["trailer"]);
    }
}
