//! Logs the steps of `hapax init`.

use super::Audit;
use super::line_format::Entry;
use hapax_core::Refusal;
use hapax_raft::base::call::Caller;
use hapax_wire::client::init::InitRequest;

impl Audit {
    /// Runs a step. One that changes something runs only after its line is on disk.
    pub(crate) async fn init_step<T>(
        &self,
        request: &InitRequest,
        caller: &Caller,
        step: impl Future<Output = Result<T, Refusal>>,
    ) -> Result<T, Refusal> {
        let entry = Entry::admin(caller.principal(), caller.origin(), request);
        match request {
            InitRequest::Identify | InitRequest::Report => return step.await,
            InitRequest::Survey => self.note(entry.clone()),
            _ => self.first(vec![entry.clone()]).await?,
        }
        let result = step.await;
        self.note(Entry::accepted(entry, result.as_ref().err()));
        result
    }
}
