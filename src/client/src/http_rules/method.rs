//! Method overrides: many frameworks run a POST as the method that a header or the query names.

use super::parameters::{self, Parameter};
use http::request::Parts;
use http::{HeaderName, Method};

/// The headers that name another method.
const HEADERS: [&str; 3] = ["x-http-method-override", "x-http-method", "x-method-override"];

/// The methods other than its own that a service may run a request as: those in `X-HTTP-Method-Override`,
/// `X-HTTP-Method`, `X-Method-Override`, and `_method` in the query, in any letter case.
///
/// OPTIONS has none: a browser's preflight repeats the query of the request that it asks about.
#[must_use]
pub fn overrides(request: &Parts) -> Vec<Method> {
    if request.method == Method::OPTIONS {
        return Vec::new();
    }
    let lines = HEADERS.iter().flat_map(|it| request.headers.iter().filter(|(name, _)| is_named(name, it)));
    let in_headers =
        lines.flat_map(|(_, line)| line.as_bytes().split(|byte| *byte == b',')).filter_map(parse);
    let query = parameters::decode(request.uri.query().unwrap_or_default().as_bytes());
    let named = in_headers.chain(query.iter().filter_map(named_by));
    let mut methods: Vec<Method> = named.filter(|method| *method != request.method).collect();
    methods.dedup();
    methods
}

/// The method of a parameter that is an override.
pub(crate) fn named_by(parameter: &Parameter) -> Option<Method> {
    parse(parameter.value.as_ref().filter(|_| parameter.name.eq_ignore_ascii_case(b"_method"))?)
}

/// Services behind CGI or WSGI cannot tell `_` from `-` in the name of a header.
fn is_named(name: &HeaderName, expected: &str) -> bool {
    name.as_str().bytes().map(|byte| if byte == b'_' { b'-' } else { byte }).eq(expected.bytes())
}

fn parse(text: &[u8]) -> Option<Method> {
    Method::from_bytes(&text.trim_ascii().to_ascii_uppercase()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(method: &str, target: &str, header: (&str, &str)) -> String {
        let request = http::Request::builder().method(method).uri(target).header(header.0, header.1).body(());
        let methods = overrides(&request.expect("a request").into_parts().0);
        methods.iter().map(Method::as_str).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn every_usual_override_is_found_in_any_letter_case() {
        for name in ["X-HTTP-Method-Override", "X-HTTP-Method", "X-Method-Override", "X_HTTP_Method"] {
            assert_eq!(named("POST", "/", (name, "dElete")), "DELETE", "{name}");
        }
        let other = ("accept", "PUT");
        for target in ["/?_method=delete", "/?a=1&_METHOD=DELETE", "/?%5Fmethod=%44ELETE"] {
            assert_eq!(named("POST", target, other), "DELETE", "{target}");
        }
        assert_eq!(named("POST", "/?_method=patch", ("x-http-method", "PUT, delete")), "PUT DELETE PATCH");
        assert_eq!(named("POST", "/?_method=post&payment_method=put&_method=", other), "");
        assert_eq!(named("OPTIONS", "/?_method=DELETE", other), "");
    }
}
