//! What nodes tell each other of their cluster's [past](hapax_core::past). Since protocol version 5.

use super::body::body;
use bincode::{Decode, Encode};
use hapax_core::past::Past;

/// What the requesting node knows, and a request for what the peer knows.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PastAsk(pub Box<Past>);
body!(PastAsk, PAST_ASK);

/// The reply to a [`PastAsk`].
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct PastReply(pub Box<Past>);
body!(PastReply, PAST_REPLY);
