//! Tasks that end with a flag.

use hapax_host::stop::StopFlag;

/// Runs a task until it ends or `stop` is raised.
pub(super) fn spawn_until(stop: &StopFlag, task: impl Future<Output = ()> + Send + 'static) {
    let mut stop = stop.subscribe();
    let task = Box::pin(task);
    hapax_host::task::spawn(async move {
        tokio::select! {
            biased;
            () = stop.wait() => {}
            () = task => {}
        }
    });
}

/// Raises its flag when it is dropped.
#[derive(Default)]
pub(super) struct StopOnDrop(pub(super) StopFlag);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.raise();
    }
}
