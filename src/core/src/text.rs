//! Short texts with a length limit: labels, traces, reasons, principals.

use crate::error::Invalid;
use crate::limits;
use bincode::Encode;

macro_rules! bounded_text {
    ($(#[$doc:meta])* $name:ident, $field:literal, $max:expr) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Encode)]
        pub struct $name(String);

        impl $name {
            /// Checks the length.
            ///
            /// # Errors
            /// [`Invalid`] names the field if the text is too long.
            pub fn new(text: impl Into<String>) -> Result<Self, Invalid> {
                let text = text.into();
                if text.len() > $max {
                    return Err(Invalid::new($field, "too long"));
                }
                Ok(Self(text))
            }

            /// The text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }

            /// Whether it is empty.
            #[must_use]
            pub fn is_empty(&self) -> bool {
                self.0.is_empty()
            }
        }

        impl TryFrom<String> for $name {
            type Error = Invalid;

            fn try_from(text: String) -> Result<Self, Invalid> {
                Self::new(text)
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&self.0)
            }
        }

        crate::decode_checked!($name, String);
    };
}

bounded_text!(
    /// A caller's free-text label on a claim, shown to operators; at most 256 bytes.
    Label,
    "label",
    limits::LABEL_BYTES
);
bounded_text!(
    /// The trace parent of the caller that claimed; at most 128 bytes.
    Trace,
    "trace",
    limits::TRACE_BYTES
);
bounded_text!(
    /// The reason for a release, resolve or forget; at most 512 bytes.
    Reason,
    "reason",
    limits::REASON_BYTES
);
bounded_text!(
    /// The authenticated caller; empty if authentication is off; at most 128 bytes.
    Principal,
    "principal",
    limits::PRINCIPAL_BYTES
);

bounded_text!(
    /// The name of a step of a flow; at most 64 bytes.
    StepName,
    "name",
    limits::STEP_NAME_BYTES
);
bounded_text!(
    /// The host and process of a caller; at most 128 bytes.
    HolderName,
    "holder",
    limits::HOLDER_BYTES
);

impl Reason {
    /// As much of a text as fits.
    #[must_use]
    pub fn cut(text: &str) -> Self {
        Self(text[..text.floor_char_boundary(limits::REASON_BYTES)].to_owned())
    }
}

const PROTECTION: &str = "@protection";

impl Principal {
    /// The nodes themselves. No client can have this name.
    #[must_use]
    pub fn of_cluster() -> Self {
        Self("@cluster".to_owned())
    }

    /// The sender of the [note](crate::protect) that a value was protected. No client can have this name.
    pub(crate) fn of_protection() -> Self {
        Self(PROTECTION.to_owned())
    }

    /// Whether it is that sender.
    pub fn is_protection(&self) -> bool {
        self.0 == PROTECTION
    }

    /// Whether it is the nodes themselves.
    #[must_use]
    pub fn is_cluster(&self) -> bool {
        self.0.starts_with('@')
    }
}
