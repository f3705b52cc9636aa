//! The section for traces. Its doc comments are the text of docs/reference/config.md.

use super::check::Errors;
use serde::{Deserialize, Serialize};

/// The export of spans.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TracingSection {
    /// The node sends the spans of sampled calls to this OTLP/HTTP receiver, such as `http://127.0.0.1:4318`. Without it,
    /// no spans are made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
}

impl TracingSection {
    pub(super) fn check(&self, errors: &mut Errors) {
        let is_valid = self.endpoint.as_ref().is_none_or(|endpoint| endpoint.starts_with("http://"));
        errors.that(is_valid, "tracing.endpoint", "does not begin with http://");
    }
}
