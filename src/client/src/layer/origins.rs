//! CORS for refusals and replays, which bypass the service's own middleware.
//!
//! Responses of the service are never changed, and neither is anything while no origin is configured.

use super::body::Body;
use crate::http_rules::problem::Own;
use hapax_core::Invalid;
use http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, VARY,
};
use http::{HeaderMap, HeaderName, HeaderValue, Response, Uri};

/// The web origins whose pages may read refusals and replays.
#[derive(Clone, Debug, Default)]
pub struct Origins(Vec<String>);

impl Origins {
    /// Checks a list of origins, such as `https://shop.example`; `*` stands for all.
    ///
    /// # Errors
    /// [`Invalid`] names `origins` if one is neither `*` nor what a browser sends as `Origin`.
    pub fn new<O: AsRef<str>>(origins: impl IntoIterator<Item = O>) -> Result<Self, Invalid> {
        let origins: Vec<String> = origins.into_iter().map(|it| it.as_ref().to_ascii_lowercase()).collect();
        if origins.iter().all(|origin| origin == "*" || is_origin(origin)) {
            return Ok(Self(origins));
        }
        Err(Invalid::new(
            "origins",
            "is not a list of * or SCHEME://HOST[:PORT], without a path or a default port",
        ))
    }

    /// Lets `origin`, the `Origin` of a request, read its response if that is a replay or a
    /// [`Problem`](super::Problem). For services around the layer that refuse in the same format.
    pub fn allow(&self, origin: Option<&HeaderValue>, response: &mut Response<Body>) {
        if self.0.is_empty() {
            return;
        }
        let Some(own) = response.extensions_mut().remove::<Own>() else { return };
        let headers = response.headers_mut();
        add_to_list(headers, VARY, "Origin");
        // What the service allowed the first caller holds for the present one only if it has the same origin.
        let stored = headers.remove(ACCESS_CONTROL_ALLOW_ORIGIN).filter(|it| it == "*" || Some(it) == origin);
        let named =
            origin.filter(|it| self.0.iter().any(|own| it.as_bytes().eq_ignore_ascii_case(own.as_bytes())));
        let any = self.0.iter().any(|own| own == "*").then(|| HeaderValue::from_static("*"));
        let Some(allowed) = named.cloned().or(stored).or(any) else { return };
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, allowed);
        add_to_list(headers, ACCESS_CONTROL_EXPOSE_HEADERS, "Retry-After");
        add_to_list(headers, ACCESS_CONTROL_EXPOSE_HEADERS, "Idempotent-Replayed");
        // Whether a page with cookies may read the service's own answer is for the service to say.
        if own == Own::Refusal && named.is_some() {
            headers.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
        }
    }
}

fn is_origin(text: &str) -> bool {
    let Ok(uri) = text.parse::<Uri>() else { return false };
    let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else { return false };
    let has_default_port =
        matches!((scheme, authority.port_u16()), ("http", Some(80)) | ("https", Some(443)));
    text == format!("{scheme}://{authority}") && !text.contains(['@', '*']) && !has_default_port
}

/// Adds `item` to a list unless it is there, and leaves the list on one line.
fn add_to_list(headers: &mut HeaderMap, name: HeaderName, item: &'static str) {
    let lines = headers.get_all(&name).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    let mut items: Vec<&[u8]> = lines.map(<[u8]>::trim_ascii).filter(|it| !it.is_empty()).collect();
    if !items.iter().any(|it| it.eq_ignore_ascii_case(item.as_bytes())) {
        items.push(item.as_bytes());
    }
    if let Ok(line) = HeaderValue::from_bytes(&items.join(&b", "[..])) {
        headers.insert(name, line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_that_no_browser_sends_is_refused() {
        assert!(
            Origins::new(["*", "https://Shop.example", "http://[::1]:3000", "capacitor://localhost"]).is_ok()
        );
        for origin in
            ["", "null", "shop.example", "https://shop.example/", "https://*.example", "https://a:443"]
        {
            assert!(Origins::new([origin]).is_err(), "{origin}");
        }
    }
}
