//! What the layer would have stored of a response that was sent without it. For imports; not a stable interface.

use super::outcome::Outcome;
use super::route::{Answered, Route};
use crate::execute::{Ending, stored};
use bytes::Bytes;
use hapax_core::OutcomeClass;
use http::Response;

impl Route {
    /// The stored form of a response, which has no body if that is not known. Its status decides unless an outcome is
    /// `stated`.
    ///
    /// # Errors
    /// [`Outcome::Release`] or [`Outcome::InDoubt`] if nothing would have been stored.
    #[doc(hidden)]
    pub fn stored_form(
        &self,
        response: &Response<Option<Bytes>>,
        stated: Option<Outcome>,
    ) -> Result<hapax_core::Outcome, Outcome> {
        let answered = Answered {
            status: response.status(),
            headers: response.headers(),
            stated,
            whole: response.body().as_ref().map(|body| (body, None)),
            has_begun: false,
            is_repeat: false,
            is_grpc: false,
        };
        match self.judge(&answered).ending {
            Ending::Success(it) => Ok(stored().outcome(OutcomeClass::Success, &it)),
            Ending::Rejected(it) => Ok(stored().outcome(OutcomeClass::Rejected, &it)),
            Ending::Error(it) => Ok(stored().outcome(OutcomeClass::Error, &it)),
            Ending::TryAgain(_) => Err(Outcome::Release),
            Ending::Unknown(_) => Err(Outcome::InDoubt),
        }
    }
}
