//! Writes the head of the chain to the process log, which is kept where root on this node cannot change it.
//!
//! Contract: every line is covered by a head within a minute, whether or not further lines follow, and a head is
//! written at most once a minute.

use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const HEAD_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The head that has yet to be written.
#[derive(Default)]
pub(super) struct Witness {
    /// The number of the last line, and its chain.
    head: (u64, String),
    due: Option<Instant>,
}

impl Witness {
    /// Notes the head after a write.
    pub(super) fn moved_to(&mut self, (seq, chain): (u64, &str)) {
        if seq != self.head.0 {
            self.head = (seq, chain.to_owned());
            self.due.get_or_insert_with(|| Instant::now() + HEAD_LOG_INTERVAL);
        }
    }

    /// Completes when the head must be written.
    pub(super) async fn due(&self) {
        match self.due {
            Some(due) => sleep_until(due).await,
            None => std::future::pending().await,
        }
    }

    /// Writes the head.
    pub(super) fn log_head(&mut self) {
        let (seq, chain) = &self.head;
        tracing::info!(
            seq,
            chain,
            "the head of the audit log: store it elsewhere, and compare it with hapax audit verify --head SEQ:CHAIN"
        );
        self.due = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::{advance, timeout};

    #[tokio::test(start_paused = true)]
    async fn a_head_is_due_a_minute_after_the_first_line_that_none_covers() {
        let (mut witness, begun) = (Witness::default(), Instant::now());
        witness.moved_to((1, "a"));
        advance(HEAD_LOG_INTERVAL / 2).await;
        witness.moved_to((2, "b"));
        witness.due().await;
        assert_eq!(begun.elapsed(), HEAD_LOG_INTERVAL);
        witness.log_head();
        witness.moved_to((2, "b"));
        assert!(timeout(HEAD_LOG_INTERVAL * 10, witness.due()).await.is_err(), "it has not moved");
    }
}
