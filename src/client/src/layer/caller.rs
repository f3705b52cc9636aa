//! Functions that identify the caller of a request. Each returns the caller's tenant, below a tenant of the service,
//! for use in [`IdempotencyLayer::caller`](super::IdempotencyLayer::caller).
//!
//! The same key from two callers means two requests; one caller's response never reaches the other. So a caller must be
//! the same in every try: these functions refuse a JWT that expires, and credentials that sign each request.

use super::stable_caller;
use crate::digest::sha256;
use hapax_core::{Invalid, Tenant};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use http::request::Parts;
use std::collections::BTreeMap;

/// The value of the header `name`, as `tenant/VALUE`; a value other than 1 to 63 of `a-z 0-9 . _ -` as `tenant/HASH`.
/// For services behind an authenticating proxy that sets this header and removes it from external requests.
///
/// # Errors
/// [`Invalid`] if the header is missing, empty or repeated, or changes between tries.
pub fn header(request: &Parts, tenant: &str, name: &str) -> Result<Tenant, Invalid> {
    let value = only_line(&request.headers, name)?;
    if value.trim_ascii().is_empty() {
        return Err(Invalid::new("caller", "is unknown: its header is empty"));
    }
    // A slash would make the caller a sub-tenant of another one. Every value used verbatim is shorter than a hash.
    let plain = std::str::from_utf8(value).ok().filter(|value| value.len() < 64 && !value.contains('/'));
    match plain.map(|value| Tenant::new(format!("{tenant}/{value}"))) {
        Some(Ok(tenant)) => Ok(tenant),
        _ => hashed(tenant, value),
    }
}

/// A hash of the header `Authorization`, as `tenant/HASH`. For constant API keys.
///
/// # Errors
/// [`Invalid`] if the header is missing or repeated, has no credentials, or changes between tries.
pub fn authorization(request: &Parts, tenant: &str) -> Result<Tenant, Invalid> {
    let line = only_line(&request.headers, AUTHORIZATION.as_str())?;
    let is_bare = |scheme: &&[u8]| line.trim_ascii().eq_ignore_ascii_case(scheme);
    if [&b""[..], b"basic", b"bearer", b"digest", b"token"].iter().any(is_bare) {
        return Err(Invalid::new("caller", "the header Authorization has no credentials"));
    }
    hashed(tenant, line)
}

/// Narrows `caller`, the result of another function of this module, by headers that may be absent, such as
/// `Stripe-Account`. A request with none of them keeps `caller`; any other gets `tenant/HASH`, a hash of `caller` and
/// the headers. An empty header counts as absent, and the order of `names` does not matter.
///
/// ```
/// use hapax_client::layer::caller;
/// # let (request, ()) = http::Request::post("/").header("authorization", "Bearer 1").body(())?.into_parts();
/// let platform = caller::authorization(&request, "acme")?;
/// let account = caller::with_headers(&request, "acme", platform.clone(), &["stripe-account"])?;
/// assert_eq!(account, platform, "this request names no account");
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// [`Invalid`] if one of the headers is repeated, or changes between tries.
pub fn with_headers(
    request: &Parts,
    tenant: &str,
    caller: Tenant,
    names: &[impl AsRef<str>],
) -> Result<Tenant, Invalid> {
    let mut present = BTreeMap::new();
    for name in names.iter().map(AsRef::as_ref).filter(|name| request.headers.contains_key(*name)) {
        let value = only_line(&request.headers, name)?.trim_ascii();
        if !value.is_empty() {
            present.insert(name.to_ascii_lowercase(), value);
        }
    }
    if present.is_empty() {
        return Ok(caller);
    }
    // No header has a line break, so this text equals neither that of other headers nor the value of a single one.
    let mut text = caller.as_str().as_bytes().to_vec();
    for (name, value) in present {
        text.extend([b"\n", name.as_bytes(), b":", value].concat());
    }
    hashed(tenant, &text)
}

fn hashed(tenant: &str, value: &[u8]) -> Result<Tenant, Invalid> {
    Tenant::new(format!("{tenant}/{}", hex::encode(sha256(value))))
}

/// The same caller for all requests: any of them may see the response to a key that another one used.
///
/// # Errors
/// [`Invalid`] if `tenant` is not 1 to 4 segments of `a-z 0-9 . _ -`, joined by `/`.
pub fn one(tenant: &str) -> Result<Tenant, Invalid> {
    Tenant::new(tenant)
}

fn only_line<'a>(headers: &'a HeaderMap, name: &str) -> Result<&'a [u8], Invalid> {
    let mut lines = headers.get_all(name).iter();
    match (lines.next(), lines.next()) {
        (Some(line), None) => stable_caller::check(name, line.as_bytes()).map(|()| line.as_bytes()),
        (None, _) => Err(Invalid::new("caller", "is unknown: its header is missing")),
        _ => Err(Invalid::new("caller", "is unknown: its header appears more than once")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderName, Request};

    fn request(headers: &[(&'static str, &str)]) -> Parts {
        let (mut parts, ()) = Request::new(()).into_parts();
        for (name, value) in headers {
            let value = value.as_bytes().try_into().expect("a header value");
            parts.headers.append(HeaderName::from_static(name), value);
        }
        parts
    }

    #[test]
    fn a_header_names_one_segment_of_the_tenant() {
        let tenant = |headers: &[(&'static str, &str)]| header(&request(headers), "acme", "x-merchant");
        assert_eq!(
            tenant(&[("x-merchant", "m-42")]).map(|it| it.as_str().to_owned()),
            Ok("acme/m-42".into())
        );
        let mut hashes = std::collections::HashSet::new();
        for other in ["m/42", "M42", "m 42", "é", &"m".repeat(64), &"m".repeat(65)] {
            let hashed = tenant(&[("x-merchant", other)]).expect("a tenant");
            assert_eq!(hashed.as_str().len(), "acme/".len() + 64, "{other}");
            assert!(hashes.insert(hashed));
        }
        assert!(tenant(&[("x-merchant", " ")]).is_err());
        assert!(tenant(&[]).is_err());
        assert!(tenant(&[("x-merchant", "a"), ("x-merchant", "b")]).is_err());
    }

    #[test]
    fn headers_that_may_be_absent_narrow_a_caller() {
        let tenant = |headers: &[(&'static str, &str)]| {
            let request = request(headers);
            with_headers(&request, "acme", authorization(&request, "acme")?, &["x-account", "X-Context"])
        };
        let (one, two) = (("authorization", "Bearer one"), ("authorization", "Bearer two"));
        assert_eq!(tenant(&[one]), authorization(&request(&[one]), "acme"));
        assert_eq!(tenant(&[one, ("x-account", "")]), tenant(&[one]));
        let callers: [&[(&str, &str)]; 6] = [
            &[one],
            &[one, ("x-account", "1")],
            &[one, ("x-account", "2")],
            &[two, ("x-account", "1")],
            &[one, ("x-context", "1")],
            &[one, ("x-account", "1"), ("x-context", "1")],
        ];
        let tenants: std::collections::HashSet<_> = callers.map(|it| tenant(it).expect("a tenant")).into();
        assert_eq!(tenants.len(), callers.len());
        assert!(tenant(&[one, ("x-account", "1"), ("x-account", "2")]).is_err());
    }

    #[test]
    fn a_caller_that_changes_between_tries_is_refused() {
        // {"exp":1}, and {"sub":1}
        let expiring = "e30.eyJleHAiOjF9.c2ln";
        let lasting = "e30.eyJzdWIiOjF9.c2ln";
        let by_credentials = |value: &str| authorization(&request(&[("authorization", value)]), "acme");
        assert!(by_credentials(&format!("Bearer {lasting}")).is_ok());
        for value in [
            &format!("Bearer {expiring}"),
            "AWS4-HMAC-SHA256 Credential=a/20220222, Signature=1",
            "Digest username=\"a\", nc=00000002",
            "OAuth oauth_token=\"a\", oauth_nonce=\"1\"",
        ] {
            assert!(by_credentials(value).expect_err(value).why.contains("by an id"));
        }

        let by_header = |value: &str| header(&request(&[("x-merchant", value)]), "acme", "x-merchant");
        assert!(by_header("Hawk Tools Ltd.").is_ok() && by_header("eu.shop.example").is_ok());
        assert!(by_header(&format!("a=1; session={expiring}")).is_err());
        let narrowed = request(&[("x-account", expiring)]);
        assert!(with_headers(&narrowed, "acme", one("acme").expect("a tenant"), &["x-account"]).is_err());
    }

    #[test]
    fn credentials_are_told_apart_and_not_stored() {
        let tenant = |value: &str| authorization(&request(&[("authorization", value)]), "acme");
        let first = tenant("Bearer one").expect("a tenant");
        assert!(first.as_str().starts_with("acme/") && !first.as_str().contains("one"));
        assert_eq!(tenant("Bearer one"), Ok(first.clone()));
        assert_ne!(tenant("Bearer two"), Ok(first));
        assert!(authorization(&request(&[]), "acme").is_err());
        for anonymous in ["", "Bearer", "basic "] {
            assert!(tenant(anonymous).is_err(), "{anonymous}");
        }
    }
}
