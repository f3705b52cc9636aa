//! How a step or the function of a flow fails.

use super::BoxError;
use crate::error::Error;
use crate::execute::payload;
use hapax_core::{Metadata, Outcome, OutcomeClass, Payload};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt;

/// The error of a step's work, of the step, and of the flow's function. `?` turns any other error into [`Failure::Unknown`].
///
/// The function may go on after the first two, and every later attempt then gets the same from that step. After the third, no
/// further step runs and the flow does not complete.
#[derive(Debug)]
#[non_exhaustive]
pub enum Failure {
    /// A final refusal, such as a declined card.
    Rejected(Rejection),
    /// This attempt at the step had no effect.
    #[non_exhaustive]
    NothingHappened {
        /// What operators see.
        reason: String,
        /// The error of a read or a transaction, in the attempt that met it.
        source: Option<BoxError>,
    },
    /// The effect may have happened.
    Unknown(BoxError),
}

/// A final refusal, as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection {
    pub(super) outcome: Box<Outcome>,
    /// Whether a step has returned it, so that it is not the function's own.
    pub(super) is_of_step: bool,
}

impl Failure {
    /// A final refusal, which is stored as JSON. In a step with `repeat_within`, only for an answer that the provider saves under
    /// the key: a declined card, but not a 401 or a 429.
    pub fn reject(value: impl Serialize) -> Self {
        let class = OutcomeClass::Rejected;
        let outcome = match serde_json::to_value(value) {
            Ok(value) => payload::json().outcome(class, &value),
            Err(_) => Outcome { class, result: crate::omitted(&[]), metadata: Metadata::default() },
        };
        Self::Rejected(Rejection { outcome: Box::new(outcome), is_of_step: false })
    }

    /// Says that this call had no effect, as when no connection could be made. The reason is stored, and operators see it.
    pub fn nothing_happened(reason: impl Into<String>) -> Self {
        Self::NothingHappened { reason: reason.into(), source: None }
    }

    /// The same for work whose failure has no effect. The text of its error may hold secrets, so the reason is ours.
    pub(super) fn without_effect(self) -> Self {
        match self {
            Self::Unknown(error) => {
                Self::NothingHappened { reason: "it has returned an error".to_owned(), source: Some(error) }
            }
            stated => stated,
        }
    }

    /// The application's own error, or else the text.
    pub(super) fn into_source(self) -> BoxError {
        match self {
            Self::Unknown(error) | Self::NothingHappened { source: Some(error), .. } => error,
            stated => stated.to_string().into(),
        }
    }
}

impl<E: Into<BoxError>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Unknown(error.into())
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rejected(rejection) => write!(f, "refused: {rejection}"),
            Self::NothingHappened { reason, .. } => write!(f, "nothing happened: {reason}"),
            Self::Unknown(error) => error.fmt(f),
        }
    }
}

impl Rejection {
    /// The value of [`Failure::reject`], or of an operator's verdict.
    ///
    /// # Errors
    /// `invalid` if it was not stored, or is not the JSON of that type.
    pub fn value<R: Serialize + DeserializeOwned>(&self) -> Result<R, Error> {
        value_of(&self.outcome)
    }
}

/// Its JSON.
impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.outcome.result {
            Payload::Kept(bytes) => f.write_str(&String::from_utf8_lossy(bytes.as_slice())),
            Payload::Omitted(_) => f.write_str("(not stored)"),
        }
    }
}

/// The value of a stored outcome. That of a verdict without a result is `null`.
pub(super) fn value_of<T: Serialize + DeserializeOwned>(outcome: &Outcome) -> Result<T, Error> {
    let bytes = outcome.result.kept().ok_or(hapax_core::Invalid::new("result", "was not stored"))?;
    let bytes = if bytes.is_empty() { &"null".into() } else { bytes };
    (payload::json().decode)(bytes, &outcome.metadata)
}

/// The outcome of a success.
pub(super) fn success<T: Serialize + DeserializeOwned>(value: &T) -> Outcome {
    payload::json().outcome(OutcomeClass::Success, value)
}
