//! The verbs, one file each: the rows of the protocol's tables, in their order.

mod begin_step;
pub(crate) mod claim;
mod claim_flow;
pub(crate) mod complete;
pub(crate) mod forget;
pub(crate) mod get;
pub(crate) mod give_up;
pub(crate) mod import;
pub(crate) mod release;
pub(crate) mod renew;
pub(crate) mod resolve;
pub(crate) mod resolve_flow;
pub(crate) mod step;

use crate::record::Record;
use crate::token::Token;
use crate::transition::VerbInput;

/// The owner of a token.
pub(crate) enum Owner<'a> {
    /// A shadow grant.
    Shadow,
    /// None: there is no record.
    Absent,
    /// A claim other than the record's last one.
    Other,
    /// The record's last claim.
    Own(&'a Record),
}

impl<'a> VerbInput<'a> {
    /// The owner of `token` at this address.
    pub(crate) fn owner(&self, token: Token) -> Owner<'a> {
        match self.found {
            _ if token.is_none() => Owner::Shadow,
            None => Owner::Absent,
            Some(record) if record.token == token => Owner::Own(record),
            Some(_) => Owner::Other,
        }
    }
}
