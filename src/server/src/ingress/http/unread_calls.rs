//! Counts a call that the API has refused itself for its tenant and operation, as far as they can be read.

use super::Api;
use super::shared_fields::{self, TENANT};
use super::strict_json::Members;
use super::trace_context::TraceContext;
use crate::security::Identified;
use hapax_core::{Address, Answer, Key, Operation, Refusal, Tenant};
use hapax_raft::base::served::{Served, address_hash};
use serde_json::value::RawValue;

/// Stands for a key that is missing or invalid.
const NO_KEY: &str = "(no valid key)";

/// Who made a call.
#[derive(Clone, Copy)]
pub(super) struct Sender<'a> {
    pub(super) api: &'a Api,
    pub(super) caller: &'a Identified,
    pub(super) trace: &'a TraceContext,
}

impl Sender<'_> {
    /// Reads the body of a call, and reports a refusal.
    pub(super) fn read<T>(
        self,
        verb: &'static str,
        body: &str,
        read: impl FnOnce(Members<'_>) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        read(Members::read(body, "the body")?).inspect_err(|refusal| self.report(verb, body, refusal))
    }

    /// Reports the refusal of a call with this body.
    pub(super) fn report(self, verb: &'static str, body: &str, refusal: &Refusal) {
        if let Some(address) = address_in(body) {
            self.report_at(verb, &address, refusal);
        }
    }

    /// The same for a known address.
    pub(super) fn report_at(self, verb: &'static str, address: &Address, refusal: &Refusal) {
        // A client must not raise an alarm for names that it may not use.
        if !self.may_call(address.clone()) {
            return;
        }
        self.api.backend.count_refused(Served {
            shard: 0,
            verb,
            address: Some(address),
            address_hash: address_hash(address),
            claim: None,
            token: None,
            answer: &Answer::refused(refusal.clone()),
            facts: Default::default(),
            stopped_duplicate: false,
            is_dry_run: false,
            principal: &self.caller.principal,
            from: self.caller.origin().from.map(|from| from.ip()),
            trace: self.trace.parent,
            trace_state: self.trace.state.as_deref(),
            timing: Default::default(),
        });
    }

    /// Whether the client has the role caller for an address.
    pub(super) fn may_call(self, address: Address) -> bool {
        let ask = hapax_core::request::ReleaseAsk { address, token: hapax_core::Token::NONE, reason: None };
        self.api.security.access().check(&self.caller.principal, &hapax_core::Ask::Release(ask)).is_ok()
    }
}

/// The address of a pair's calls without a valid key.
pub(super) fn without_key(tenant: Option<&str>, operation: &str) -> Option<Address> {
    let tenant = Tenant::new(tenant.unwrap_or(TENANT)).ok()?;
    Some(Address::new(&tenant, &Operation::new(operation).ok()?, &Key::new(NO_KEY).ok()?))
}

/// The address in a body, whatever is wrong with its other members.
fn address_in(body: &str) -> Option<Address> {
    let mut members = Members::read(body, "the body").ok()?;
    let tenant: Option<String> = members.take("tenant").ok()?;
    let operation: String = members.take("operation").ok()?;
    let encoding = members.take("key_encoding").ok();
    let key: Option<&RawValue> = members.rest().into_iter().find(|(name, _)| name == "key").map(|it| it.1);
    let whole =
        key.zip(encoding).and_then(|key| shared_fields::address(tenant.as_deref(), &operation, key).ok());
    whole.or_else(|| without_key(tenant.as_deref(), &operation))
}
