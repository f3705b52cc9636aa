//! Accepts the sockets of every port.
//!
//! Contract: a failed accept is logged with the port's name and tried again; it never ends the port. Each port has its own rule
//! for when it is full. One with a handshake runs it through [`arrivals`].

pub mod arrivals;
mod handshake_limit;

use crate::net::Listener;
use std::net::SocketAddr;
use std::time::Duration;

/// The pause after a failed accept, for example when file descriptors run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// Returns the next connection of `port`, or `None` once `stop` has completed.
pub async fn next_connection<L: Listener>(
    listener: &L,
    port: &'static str,
    stop: impl Future,
) -> Option<(L::Stream, SocketAddr)> {
    let accepting = async {
        loop {
            match listener.accept_once().await {
                Ok(connection) => return connection,
                Err(error) => tracing::warn!(port, %error, "could not accept a connection"),
            }
            tokio::time::sleep(ACCEPT_BACKOFF).await;
        }
    };

    tokio::select! {
        biased;
        _ = stop => None,
        connection = accepting => Some(connection),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};
    use std::io;
    use tokio::time::{Instant, sleep};

    /// Fails until that time, and then always has a connection.
    struct OutOfFiles(Instant);

    impl Listener for OutOfFiles {
        type Stream = ();

        async fn accept_once(&self) -> io::Result<((), SocketAddr)> {
            if Instant::now() < self.0 {
                return Err(rustix::io::Errno::MFILE.into());
            }
            Ok(((), SocketAddr::from(([127, 0, 0, 1], 1))))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_accept_is_tried_again_after_a_pause() {
        let begun = Instant::now();
        let listener = OutOfFiles(begun + ACCEPT_BACKOFF * 5 / 2);
        assert!(next_connection(&listener, "test", pending::<()>()).await.is_some());
        assert_eq!(begun.elapsed(), 3 * ACCEPT_BACKOFF);
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_the_pause_and_goes_before_a_waiting_connection() {
        let begun = Instant::now();
        let listener = OutOfFiles(begun + ACCEPT_BACKOFF / 4);
        assert_eq!(next_connection(&listener, "test", sleep(ACCEPT_BACKOFF / 2)).await, None);
        assert_eq!(begun.elapsed(), ACCEPT_BACKOFF / 2);
        assert_eq!(next_connection(&listener, "test", ready(())).await, None);
    }
}
