//! Where a node serves the HTTP API. Since protocol version 4.

use super::body::body;
use crate::codec::fields;
use crate::limits::ADDR_BYTES;
use bincode::{Decode, Encode};

/// Requests an [`HttpReply`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub struct HttpAsk;
body!(HttpAsk, HTTP_ASK);

/// The reply to an [`HttpAsk`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpReply {
    /// `host:port`; empty if the node does not serve yet.
    pub addr: String,
}
fields!(HttpReply { addr: ADDR_BYTES });
body!(HttpReply, HTTP_REPLY);
