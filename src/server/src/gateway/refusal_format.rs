//! The field `refusal`: the gateway's refusals in the error format of its backend.
//!
//! Contract: only whole strings are replaced, by JSON values, so the result is always JSON.

use axum::body::Bytes;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderValue, Response};
use serde_json::Value;

/// Each variable, with its place in a problem's document.
const VARIABLES: [(&str, &str); 5] = [
    ("$reply", "/reply"),
    ("$message", "/error/message"),
    ("$status", "/status"),
    ("$definite", "/definite"),
    ("$fields", "/fields"),
];

/// A JSON document with variables.
pub(super) struct RefusalFormat(Value);

impl RefusalFormat {
    /// The error is a phrase that follows the field's name.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let format: Value = serde_json::from_str(text).map_err(|error| format!("is not JSON: {error}"))?;
        fill(&mut format.clone(), &Value::Null)?;
        Ok(Self(format))
    }

    /// The response for a problem's document. It keeps the problem's status.
    pub(super) fn render(&self, problem: &Value) -> Response<Bytes> {
        let mut document = self.0.clone();
        let _checked_by_parse = fill(&mut document, problem);
        let mut response = Response::new(Bytes::from(document.to_string()));
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        response
    }
}

fn fill(value: &mut Value, problem: &Value) -> Result<(), String> {
    match value {
        Value::Array(items) => items.iter_mut().try_for_each(|item| fill(item, problem)),
        Value::Object(members) => members.values_mut().try_for_each(|member| fill(member, problem)),
        Value::String(text) if text.contains('$') => {
            let Some((_, pointer)) = VARIABLES.iter().find(|(name, _)| name == text) else {
                let names = VARIABLES.map(|(name, _)| name).join(", ");
                return Err(format!("has {text:?}, but a string with $ must be exactly one of {names}"));
            };
            *value = problem.pointer(pointer).cloned().unwrap_or_default();
            Ok(())
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn variables_become_values_of_their_own_type() {
        let format = RefusalFormat::parse(
            r#"{"errors":[{"code":"$reply","http":"$status","why":"$message"}],"in":"$fields"}"#,
        );
        let problem = json!({"reply": "in_doubt", "status": 409, "error": {"message": "a \"b\" $reply"}});
        let body: Value = serde_json::from_slice(format.unwrap().render(&problem).body()).unwrap();
        assert_eq!(
            body,
            json!({"errors": [{"code": "in_doubt", "http": 409, "why": "a \"b\" $reply"}], "in": null})
        );
    }
}
