//! Configuration errors, by field.

use std::fmt;
use std::path::PathBuf;

/// An invalid field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldError {
    /// The field's path, e.g. `cluster.nodes[1].peer`.
    pub field: String,
    /// What is wrong with it.
    pub why: String,
}

impl FieldError {
    /// An error about `field`; one without a name is shown as in TOML.
    pub(super) fn new(field: impl Into<String>, why: impl Into<String>) -> Self {
        let field = field.into();
        Self { field: if field.is_empty() { "\"\"".to_owned() } else { field }, why: why.into() }
    }

    /// The field that a parser's error is about.
    pub(super) fn of(error: &toml::de::Error) -> Self {
        let text = error.to_string();
        let parent = text.lines().find_map(|line| line.strip_prefix("in `")?.strip_suffix('`'));
        let message = error.message();
        let quoted = message.split('`').nth(1).unwrap_or_default();
        let names_field = message.starts_with("unknown field") || message.starts_with("missing field");
        let field = match (parent, names_field) {
            (Some(parent), true) => format!("{parent}.{quoted}"),
            (Some(parent), false) => parent.to_owned(),
            (None, true) => quoted.to_owned(),
            (None, false) => "configuration".to_owned(),
        };
        Self::new(field, message)
    }
}

impl fmt::Display for FieldError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.why)
    }
}

/// The reason why the configuration is unusable.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file is unreadable.
    #[error("cannot read {}: {error}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The system's error.
        error: std::io::Error,
    },
    /// The file is not TOML.
    #[error("{} is not valid TOML: {text}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// The position and the reason.
        text: String,
    },
    /// Some fields are invalid.
    #[error("{}", list(.0))]
    Fields(Vec<FieldError>),
}

impl ConfigError {
    /// An error about one field.
    pub(super) fn field(field: impl Into<String>, why: impl Into<String>) -> Self {
        Self::Fields(vec![FieldError::new(field, why)])
    }
}

fn list(errors: &[FieldError]) -> String {
    errors.iter().map(FieldError::to_string).collect::<Vec<_>>().join("\n")
}
