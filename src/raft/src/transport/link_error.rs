//! Errors of requests to a peer.

/// The reason why a request got no reply.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// There is no connection.
    #[error("no connection to the peer")]
    Down,
    /// The queue to the peer is full.
    #[error("the queue to the peer is full")]
    Full,
    /// The connection broke before the reply arrived; the peer may have acted.
    #[error("the connection broke before the reply arrived")]
    Broken,
    /// No reply arrived in time; the peer may have acted.
    #[error("the peer did not reply in time")]
    Timeout,
    /// The request does not fit a frame.
    #[error("the message does not fit a frame: {0}")]
    TooLarge(String),
    /// The peer refused the request.
    #[error("the peer refused: {0}")]
    Refused(String),
    /// The reply does not match the request.
    #[error("the peer's reply does not match the request")]
    Confused,
}
