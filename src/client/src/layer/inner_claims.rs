//! Notices a handler that makes a claim of its own, as by `execute`: its work has begun, so its 401 or its redirect proves
//! nothing. A claim in a task that the handler spawns is not seen.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

tokio::task_local! {
    static OF_HANDLER: InnerClaims;
}

/// The claims of one handler.
#[derive(Clone, Debug, Default)]
pub(super) struct InnerClaims(Arc<AtomicBool>);

impl InnerClaims {
    /// Runs a handler, and notes its claims.
    pub(super) async fn watch<T>(&self, handler: impl Future<Output = T>) -> T {
        OF_HANDLER.scope(self.clone(), handler).await
    }

    pub(super) fn are_any(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

/// Notes that this task makes a claim.
pub(crate) fn note_claim() {
    let _may_be_no_handler = OF_HANDLER.try_with(|claims| claims.0.store(true, Ordering::Release));
}
