//! The section for traces. Its doc comments are the text of docs/reference/config.md.

use super::check::Errors;
use axum::http::Uri;
use serde::{Deserialize, Serialize};

/// The path at which an OTLP/HTTP receiver takes spans.
const TRACES_PATH: &str = "/v1/traces";

/// The export of spans.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TracingSection {
    /// The node sends the spans of sampled calls to this OTLP/HTTP receiver, such as `http://127.0.0.1:4318`; `/v1/traces`
    /// is appended unless it is there. Without it, no spans are made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
}

impl TracingSection {
    pub(super) fn check(&self, errors: &mut Errors) {
        if let Some(Err(why)) = self.endpoint.as_deref().map(url_of) {
            errors.add("tracing.endpoint", why);
        }
    }

    /// The URL to which spans are sent; `None` without a valid endpoint.
    pub(crate) fn url(&self) -> Option<String> {
        url_of(self.endpoint.as_deref()?).ok()
    }
}

fn url_of(endpoint: &str) -> Result<String, &'static str> {
    const FORM: &str = "is not http://HOST:PORT with an optional path, such as http://127.0.0.1:4318";
    let uri: Uri = endpoint.parse().map_err(|_| FORM)?;
    if uri.scheme_str() == Some("https") {
        return Err("uses https, which is not supported: send to a collector on this machine with http://");
    }
    let authority = uri.authority().filter(|_| uri.scheme_str() == Some("http")).ok_or(FORM)?;
    if authority.as_str().contains('@') {
        return Err("has a user name: put credentials into the variable OTEL_EXPORTER_OTLP_HEADERS");
    }
    // The HTTP client would take a port that it cannot read for port 80.
    let has_valid_port = authority == authority.host() || authority.port_u16().is_some_and(|port| port > 0);
    if authority.host().is_empty() || !has_valid_port || endpoint.contains(['?', '#']) {
        return Err(FORM);
    }
    let path = uri.path().trim_end_matches('/');
    Ok(format!("http://{authority}{}{TRACES_PATH}", path.strip_suffix(TRACES_PATH).unwrap_or(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_for_traces_is_there_once() {
        for end in ["", "/", "/v1/traces", "/v1/traces/"] {
            for base in ["http://127.0.0.1:4318", "http://[::1]:4318/otlp", "http://collector"] {
                assert_eq!(url_of(&format!("{base}{end}")), Ok(format!("{base}/v1/traces")));
            }
        }
        assert_eq!(TracingSection::default().url(), None);
    }

    #[test]
    fn an_endpoint_that_cannot_work_is_refused_with_the_reason() {
        let refused = [
            ("https://collector:4318", "https"),
            ("http://user:secret@collector:4318", "OTEL_EXPORTER_OTLP_HEADERS"),
            ("", "HOST:PORT"),
            ("collector:4318", "HOST:PORT"),
            ("grpc://collector:4317", "HOST:PORT"),
            ("http://:4318", "HOST:PORT"),
            ("http://collector:otlp", "HOST:PORT"),
            ("http://collector:0", "HOST:PORT"),
            ("http://collector:70000", "HOST:PORT"),
            ("http://collector:4318?to=all", "HOST:PORT"),
        ];
        for (endpoint, why) in refused {
            assert!(url_of(endpoint).is_err_and(|error| error.contains(why)), "{endpoint}");
        }
    }
}
