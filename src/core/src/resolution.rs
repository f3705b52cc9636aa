//! How a claim in doubt was resolved. Records keep it, and views show it.

use crate::text::{Principal, Reason};
use crate::time::LogTime;
use crate::token::Token;
use bincode::{Decode, Encode};

/// The decision of an operator or a reconciler about a claim in doubt.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct Resolution {
    /// The token that was in doubt.
    pub token: Token,
    /// The digest of the verdict, which identifies a repeated resolve.
    pub verdict_digest: [u8; 16],
    /// When it was decided.
    pub at: LogTime,
    /// The client that decided; empty if authentication is off.
    pub principal: Principal,
    /// The reason.
    pub reason: Reason,
}
