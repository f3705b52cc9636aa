//! The flag that stops the tasks of a node or of one of its replicas.

use tokio::sync::watch;

/// A flag that is raised once.
#[derive(Clone, Debug, Default)]
pub struct StopFlag(watch::Sender<bool>);

/// Waits for the flag.
#[derive(Clone, Debug)]
pub struct Stopping(watch::Receiver<bool>);

impl StopFlag {
    /// A flag that is not raised.
    #[must_use]
    pub fn new() -> Self {
        Self(watch::Sender::new(false))
    }

    /// Raises it.
    pub fn raise(&self) {
        self.0.send_replace(true);
    }

    /// Whether it is raised.
    #[must_use]
    pub fn is_up(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits until it is raised.
    pub async fn raised(&self) {
        self.subscribe().wait().await;
    }

    /// A handle that waits for it.
    #[must_use]
    pub fn subscribe(&self) -> Stopping {
        Stopping(self.0.subscribe())
    }
}

impl Stopping {
    /// Whether the flag is raised.
    #[must_use]
    pub fn is_up(&self) -> bool {
        *self.0.borrow()
    }

    /// Resolves once the flag is raised, or can no longer be raised.
    pub async fn wait(&mut self) {
        // In both cases there is nothing left to run for.
        let _up_or_gone = self.0.wait_for(|up| *up).await.is_ok();
    }
}
