//! Starting tasks.
//!
//! Contract: a task begins at once and runs to its own end, even if its handle is dropped.

use std::pin::Pin;
use tokio::task::JoinHandle;

/// Starts a task. It is boxed because the runtime's part of a task is compiled for each type of future: that was a
/// twelfth of this crate's code.
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    let task: Pin<Box<dyn Future<Output = ()> + Send>> = Box::pin(task);
    tokio::spawn(task)
}
