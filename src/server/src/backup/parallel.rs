//! Work on several shards at once.
//!
//! Contract: at most [`SHARDS_AT_ONCE`] run. After a failure none begins, and the call returns only when all have ended.

use tokio::task::JoinSet;

/// The number of shards that a backup or a restore works on at once. A node runs 16 exports.
pub const SHARDS_AT_ONCE: usize = 4;

/// Runs each piece of work as a task, and passes its result to `done`, in the order in which they end.
pub(crate) async fn run_all<T: Send + 'static>(
    work: impl IntoIterator<Item = impl Future<Output = anyhow::Result<T>> + Send + 'static>,
    mut done: impl FnMut(T),
) -> anyhow::Result<()> {
    let (mut waiting, mut running) = (work.into_iter(), JoinSet::new());
    loop {
        for next in waiting.by_ref().take(SHARDS_AT_ONCE - running.len()) {
            running.spawn(next);
        }
        let Some(ended) = running.join_next().await else { return Ok(()) };
        match ended.map_err(anyhow::Error::from).flatten() {
            Ok(result) => done(result),
            Err(error) => {
                running.shutdown().await;
                return Err(error);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::Barrier;

    #[tokio::test]
    async fn exactly_so_many_run_at_once() {
        let (together, running) = (Arc::new(Barrier::new(SHARDS_AT_ONCE)), Arc::new(AtomicUsize::new(0)));
        let work = (0..3 * SHARDS_AT_ONCE).map(|_| {
            let (together, running) = (Arc::clone(&together), Arc::clone(&running));
            async move {
                let at_once = running.fetch_add(1, Ordering::Relaxed) + 1;
                together.wait().await;
                running.fetch_sub(1, Ordering::Relaxed);
                Ok(at_once)
            }
        });
        let mut seen = Vec::new();
        run_all(work, |at_once| seen.push(at_once)).await.unwrap();
        assert_eq!((seen.len(), seen.iter().max()), (3 * SHARDS_AT_ONCE, Some(&SHARDS_AT_ONCE)));
    }

    #[tokio::test]
    async fn a_failure_ends_the_others_and_begins_no_more() {
        let begun = Arc::new(AtomicUsize::new(0));
        let work = (0..10).map(|shard| {
            begun.fetch_add(1, Ordering::Relaxed);
            let held = Arc::clone(&begun);
            async move {
                anyhow::ensure!(shard != 2, "shard {shard} failed");
                std::future::pending::<()>().await;
                Ok(held)
            }
        });
        assert_eq!(run_all(work, drop).await.unwrap_err().to_string(), "shard 2 failed");
        assert_eq!((begun.load(Ordering::Relaxed), Arc::strong_count(&begun)), (SHARDS_AT_ONCE, 1));
    }
}
