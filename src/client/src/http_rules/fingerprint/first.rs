//! The first form of a request's fingerprint: method, host, path with query, and body. Records and callers of version
//! 0.1 have only this form, so it must never change, not even where it rounds numbers or gives up on a body.
//!
//! A JSON body is compared in its canonical form, if it has one: key order and whitespace do not matter. Any other body
//! is compared byte by byte, except for data that clients generate per attempt: the boundary between the parts of a
//! form, and the time in a gzip header. Headers do not count.

use super::Members;
use crate::digest::sha256_of_parts;
use crate::fingerprint::document::{Document, object_of};
use hapax_core::{Fingerprint, Invalid};
use http::HeaderValue;
use http::header::{CONTENT_ENCODING, CONTENT_TYPE, HOST};
use http::request::Parts;
use std::borrow::Cow;

/// The fingerprint of a request. Its form is frozen: a change would make every retry across an upgrade a mismatch.
pub(super) fn fingerprint_of(request: &Parts, body: &[u8], members: &Members) -> Fingerprint {
    let target = request.uri.path_and_query().map_or("/", |target| target.as_str());
    // HTTP/2 has the host in the target.
    let host = match request.uri.authority() {
        Some(authority) => authority.as_str().as_bytes(),
        None => request.headers.get(HOST).map_or(&b""[..], HeaderValue::as_bytes),
    };
    // Methods contain no space, hosts no slash and targets no line break, so two different requests never have the same
    // text.
    let mut text = format!("{} ", request.method).into_bytes();
    text.extend(without_port(host).to_ascii_lowercase());
    text.extend_from_slice(target.as_bytes());
    text.push(b'\n');
    let digest = digest_with_json(&text, body, members)
        .unwrap_or_else(|_| sha256_of_parts([&text[..], &lasting(request, body)]));
    Fingerprint { algorithm: Fingerprint::ALGORITHM_SHA256_BYTES, digest }
}

/// Removes the port: some clients send `shop:443`, others `shop`.
pub(crate) fn without_port(host: &[u8]) -> &[u8] {
    let digits = host.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    let name = &host[..host.len() - digits];
    name.strip_suffix(b":").unwrap_or(host)
}

/// Removes from a non-JSON body what differs between two attempts of a client.
pub(super) fn lasting<'a>(request: &Parts, body: &'a [u8]) -> Cow<'a, [u8]> {
    let text = |name| request.headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok());
    if let Some(boundary) = text(CONTENT_TYPE).and_then(boundary) {
        return without(body, boundary.as_bytes()).into();
    }
    match body {
        // RFC 1952: magic number, method and flags, and then the time in four bytes.
        [0x1f, 0x8b, _, _, _, _, _, _, rest @ ..] if text(CONTENT_ENCODING) == Some("gzip") => rest.into(),
        _ => body.into(),
    }
}

/// The boundary of a multipart form.
pub(super) fn boundary(content_type: &str) -> Option<&str> {
    let (essence, parameters) = content_type.split_once(';')?;
    let is_form = essence.trim().to_ascii_lowercase().starts_with("multipart/");
    let named = parameters.split(';').find_map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        name.trim().eq_ignore_ascii_case("boundary").then_some(value.trim().trim_matches('"'))
    });
    // Longer ones are malformed (RFC 2046) and would slow down the search below.
    named.filter(|boundary| is_form && (1..=70).contains(&boundary.len()))
}

/// `body` with a zero byte in place of each `boundary`.
fn without(body: &[u8], boundary: &[u8]) -> Vec<u8> {
    let (mut kept, mut rest) = (Vec::with_capacity(body.len()), body);
    while let Some((first, after)) = rest.split_first() {
        match rest.strip_prefix(boundary) {
            Some(after) => {
                kept.push(0);
                rest = after;
            }
            None => {
                kept.push(*first);
                rest = after;
            }
        }
    }
    kept
}

/// The digest of `head` and of the rounded form of what counts of a body.
fn digest_with_json(head: &[u8], body: &[u8], members: &Members) -> Result<[u8; 32], Invalid> {
    let mut document = Document::rounded(body)?;
    let mut chosen = Vec::new();
    match members {
        Members::All => {}
        Members::Ignore(pointers) => pointers.iter().for_each(|pointer| document.remove(pointer)),
        Members::Only(pointers) => {
            for (pointer, value) in
                pointers.iter().filter_map(|it| Some((it.as_str(), document.pointer(it)?)))
            {
                chosen.push((pointer, value.within_limits()?));
            }
        }
    }

    // A body without any of the chosen members is compared as a whole; otherwise all such requests would be the same.
    let form =
        if chosen.is_empty() { vec![document.root().within_limits()?.0.into()] } else { object_of(chosen) };
    Ok(sha256_of_parts([Cow::Borrowed(head)].into_iter().chain(form)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fingerprint::bytes;

    fn print(request: &str, body: &str, members: &Members) -> Fingerprint {
        let (method, uri) = request.split_once(' ').expect("a method and a target");
        let request = http::Request::builder().method(method).uri(uri).header(HOST, "Shop").body(());
        fingerprint_of(&request.expect("a request").into_parts().0, body.as_bytes(), members)
    }

    #[test]
    fn method_target_and_body_count_and_the_spelling_of_json_does_not() {
        let all = |request: &str, body: &str| print(request, body, &Members::All);
        let first = all("POST /charges?a=1", r#"{"amount": 12, "card": "c1"}"#);
        assert_eq!(first, all("POST /charges?a=1", r#"{"card":"c1","amount":12.0}"#));
        assert_eq!(
            first,
            bytes(b"POST shop/charges?a=1\n{\"amount\":12,\"card\":\"c1\"}"),
            "the form is frozen"
        );
        for (request, body) in [
            ("PATCH /charges?a=1", r#"{"amount":12,"card":"c1"}"#),
            ("POST /refunds?a=1", r#"{"amount":12,"card":"c1"}"#),
            ("POST /charges?a=2", r#"{"amount":12,"card":"c1"}"#),
            ("POST /charges?a=1", r#"{"amount":13,"card":"c1"}"#),
            ("POST /charges?a=1", ""),
            ("POST http://other/charges?a=1", r#"{"amount":12,"card":"c1"}"#),
        ] {
            assert_ne!(first, all(request, body), "{request} {body}");
        }
        assert_ne!(all("POST /", "a=1&b=2"), all("POST /", "b=2&a=1"), "other bodies count byte by byte");
    }

    #[test]
    fn what_a_client_makes_anew_for_each_try_does_not_count() {
        let print = |headers: &[(http::HeaderName, &str)], body: &[u8]| {
            let mut request = http::Request::builder().method("POST").uri("/charges");
            for (name, value) in headers {
                request = request.header(name, *value);
            }
            fingerprint_of(&request.body(()).expect("a request").into_parts().0, body, &Members::All)
        };
        let form = |boundary: &str, amount: u32| {
            let content_type = format!("multipart/form-data; boundary=\"{boundary}\"");
            let body = format!("--{boundary}\r\nname=amount\r\n\r\n{amount}\r\n--{boundary}--\r\n");
            print(&[(CONTENT_TYPE, &content_type)], body.as_bytes())
        };
        assert_eq!(form("a1b2", 12), form("c3d4e5", 12));
        assert_ne!(form("a1b2", 12), form("a1b2", 13));
        let frozen = b"POST /charges\n--\0\r\nname=amount\r\n\r\n12\r\n--\0--\r\n";
        assert_eq!(form("a1b2", 12), bytes(frozen), "the form is frozen");
        let gzip = |time: u8, rest: u8| {
            print(&[(CONTENT_ENCODING, "gzip")], &[0x1f, 0x8b, 8, 0, time, time, time, time, 0, 3, rest])
        };
        assert_eq!(gzip(1, 7), gzip(2, 7));
        assert_eq!(gzip(1, 7), bytes(b"POST /charges\n\x00\x03\x07"), "the form is frozen");
        assert_ne!(gzip(1, 7), gzip(1, 8));
        let host = |host| print(&[(HOST, host)], b"");
        assert_eq!(host("Shop"), host("shop:443"));
        assert_eq!(host("[::1]"), host("[::1]:80"));
        assert_ne!(host("[::1]"), host("[::2]"));
        assert_ne!(host("shop1"), host("shop2"));
    }

    #[test]
    fn members_may_be_chosen_or_ignored() {
        let pointers = |list: &[&str]| list.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
        let only = Members::Only(pointers(&["/amount", "/source/card"]));
        let ignore = Members::Ignore(pointers(&["/sent", "/source/a~1b", "/items/0", "/none/there"]));
        let first = r#"{"amount":1,"sent":1,"source":{"card":"c","a/b":1},"items":[1,2]}"#;
        let retry = r#"{"amount":1,"sent":2,"source":{"card":"c"},"items":[3,2]}"#;
        let other = r#"{"amount":2,"sent":1,"source":{"card":"c","a/b":1},"items":[1,2]}"#;
        for members in [only, ignore] {
            let of = |body| print("POST /", body, &members);
            assert_eq!(of(first), of(retry), "{members:?}");
            assert_ne!(of(first), of(other), "{members:?}");
        }
        let only = Members::Only(pointers(&["/amount"]));
        assert_ne!(print("POST /", "[1]", &only), print("POST /", "[2]", &only), "none of them is there");
    }
}
