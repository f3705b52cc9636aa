//! The error of a call that got no reply of the protocol.

use hapax_core::{ErrorCode, Invalid, Refusal};

/// An error as the caller sees it, after every retry that was safe and had time.
///
/// **Definite**: the verb had no effect and will have none. **Indefinite**: it may have taken effect, or may still do
/// so. Resend the same request verbatim (same nonce, same token): only its reply shows what happened. An error is
/// definite only if every copy that was sent was definitely refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} ({}): {text}", code.name(), if *definite { "definite" } else { "indefinite" })]
pub struct Error {
    code: ErrorCode,
    definite: bool,
    text: String,
    field: Option<String>,
}

pub(crate) fn is_held_back(code: ErrorCode, field: Option<&str>) -> bool {
    code == ErrorCode::Unavailable && matches!(field, Some("gap" | "conflict"))
}

impl Error {
    pub(crate) fn definite(code: ErrorCode, text: impl Into<String>) -> Self {
        Self { code, definite: true, text: text.into(), field: None }
    }

    pub(crate) fn indefinite(code: ErrorCode, text: impl Into<String>) -> Self {
        Self { definite: false, ..Self::definite(code, text) }
    }

    /// An invalid field of the configuration, with a reason that depends on this machine.
    pub(crate) fn invalid(field: &str, why: String) -> Self {
        Self {
            field: Some(field.to_owned()),
            ..Self::definite(ErrorCode::Invalid, format!("invalid {field}: {why}"))
        }
    }

    /// A node whose certificate has expired. Another node may work.
    pub(crate) fn expired_node(text: String) -> Self {
        Self { field: Some("certificate".to_owned()), ..Self::definite(ErrorCode::Unavailable, text) }
    }

    pub(crate) fn too_large(field: &str, limit_bytes: usize) -> Self {
        let text = format!("{field} has more than {limit_bytes} bytes");
        Self { field: Some(field.to_owned()), ..Self::definite(ErrorCode::TooLarge, text) }
    }

    /// The call's deadline passed; definite only if the call was never sent.
    pub(crate) fn late(sent: bool) -> Self {
        if sent {
            Self::indefinite(ErrorCode::Deadline, "the call's deadline passed before its reply came")
        } else {
            Self::definite(ErrorCode::Deadline, "the call's deadline passed before it could be sent")
        }
    }

    /// What to report after the error of an `earlier` copy, which explains more than a deadline does.
    pub(crate) fn after(self, earlier: Option<Self>) -> Self {
        match earlier.filter(|_| self.code == ErrorCode::Deadline) {
            Some(earlier) if self.definite => earlier,
            Some(earlier) if earlier.code != ErrorCode::Deadline => {
                Self { text: format!("{}; before that: {}", self.text, earlier.text), ..self }
            }
            _ => self,
        }
    }

    /// The final error of a call. A caller cannot follow a redirect that led nowhere in time: to it, the shard is
    /// unavailable.
    pub(crate) fn given_up(self) -> Self {
        match self.code {
            ErrorCode::NotLeader => {
                let text = "the shard's leader was not found before the deadline".to_owned();
                Self { code: ErrorCode::Unavailable, text, ..self }
            }
            _ => self,
        }
    }

    /// The same error, indefinite if an earlier copy of the request may have taken effect.
    pub(crate) fn weakened(mut self, in_doubt: bool) -> Self {
        self.definite &= !in_doubt;
        self
    }

    /// The same error of a request without effects.
    pub(crate) fn made_definite(mut self) -> Self {
        self.definite = true;
        self
    }

    /// The error as a node reports it.
    #[cfg(feature = "tower")]
    pub(crate) fn to_refusal(&self) -> Refusal {
        let Self { code, definite, text, field } = self.clone();
        Refusal { code, definite, text, field, hint: None }
    }

    /// The stable code.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        self.code
    }

    /// Whether the verb certainly had no effect and will have none.
    #[must_use]
    pub fn is_definite(&self) -> bool {
        self.definite
    }

    /// A description for people. Never contains a byte of a payload.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The field at fault, for `invalid` and `too_large`; `certificate` for a node that is `unavailable` because its
    /// certificate has expired.
    #[must_use]
    pub fn field(&self) -> Option<&str> {
        self.field.as_deref()
    }

    /// Whether the cluster serves, but holds this key back: it may have run in another region. The request must not run,
    /// even where an outage would let it.
    #[must_use]
    pub fn is_held_back(&self) -> bool {
        is_held_back(self.code(), self.field())
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        let Refusal { code, definite, text, field, hint: _ } = refusal;
        Self { code, definite, text, field }
    }
}

impl From<Invalid> for Error {
    fn from(invalid: Invalid) -> Self {
        Refusal::from(invalid).into()
    }
}
