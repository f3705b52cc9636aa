//! Uses of `hapax_client::request`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn is_same(it: hapax::request::Ask) -> hapax::Ask { it }
};

const _: () = {
    fn rebuild(it: hapax::request::ClaimAsk) -> hapax::request::ClaimAsk {
        match it {
            hapax::request::ClaimAsk { address, fingerprint, fields, nonce, lease_ms, wait_ms, first_sent, label, trace, value } => hapax::request::ClaimAsk {
                address: is::<hapax::Address>(address),
                fingerprint: is::<Option<hapax::Fingerprint>>(fingerprint),
                fields: is::<hapax::Fields>(fields),
                nonce: is::<hapax::Nonce>(nonce),
                lease_ms: is::<Option<u64>>(lease_ms),
                wait_ms: is::<u64>(wait_ms),
                first_sent: is::<Option<hapax::LogTime>>(first_sent),
                label: is::<Option<hapax::Label>>(label),
                trace: is::<Option<hapax::Trace>>(trace),
                value: is::<Option<hapax::Money>>(value),
            },
        }
    }
    fn has_traits() where hapax::request::ClaimAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq, hapax::ClaimRequest: From<hapax::request::ClaimAsk> {}
};

const _: () = {
    fn rebuild(it: hapax::request::CompleteAsk) -> hapax::request::CompleteAsk {
        match it {
            hapax::request::CompleteAsk { address, token, outcome, retention_ms } => hapax::request::CompleteAsk {
                address: is::<hapax::Address>(address),
                token: is::<hapax::Token>(token),
                outcome: is::<hapax::Outcome>(outcome),
                retention_ms: is::<Option<u64>>(retention_ms),
            },
        }
    }
    fn has_traits() where hapax::request::CompleteAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::request::CorrectAsk) -> hapax::request::CorrectAsk {
        match it {
            hapax::request::CorrectAsk { address, token, replaces, outcome, retention_ms, reason } => hapax::request::CorrectAsk {
                address: is::<hapax::Address>(address),
                token: is::<hapax::Token>(token),
                replaces: is::<[u8; 16]>(replaces),
                outcome: is::<hapax::Outcome>(outcome),
                retention_ms: is::<Option<u64>>(retention_ms),
                reason: is::<hapax::Reason>(reason),
            },
        }
    }
    fn has_traits() where hapax::request::CorrectAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::request::ForgetAsk) -> hapax::request::ForgetAsk {
        match it {
            hapax::request::ForgetAsk { address, token, mode, force, reason } => hapax::request::ForgetAsk {
                address: is::<hapax::Address>(address),
                token: is::<hapax::Token>(token),
                mode: is::<hapax::command::ForgetMode>(mode),
                force: is::<bool>(force),
                reason: is::<hapax::Reason>(reason),
            },
        }
    }
    fn has_traits() where hapax::request::ForgetAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::request::GetAsk) -> hapax::request::GetAsk {
        match it {
            hapax::request::GetAsk { address, fingerprint, wait_ms, stale } => hapax::request::GetAsk {
                address: is::<hapax::Address>(address),
                fingerprint: is::<Option<hapax::Fingerprint>>(fingerprint),
                wait_ms: is::<u64>(wait_ms),
                stale: is::<bool>(stale),
            },
        }
    }
    fn has_traits() where hapax::request::GetAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::request::ListAsk) -> hapax::request::ListAsk {
        match it {
            hapax::request::ListAsk { shard, tenant, operation, state, after, limit } => hapax::request::ListAsk {
                shard: is::<u32>(shard),
                tenant: is::<hapax::Tenant>(tenant),
                operation: is::<Option<hapax::Operation>>(operation),
                state: is::<Option<hapax::StateKind>>(state),
                after: is::<Option<hapax::Address>>(after),
                limit: is::<u32>(limit),
            },
        }
    }
    fn call_0_of_all_tenants(a0: u32) -> hapax::request::ListAsk { <hapax::request::ListAsk>::of_all_tenants(a0) }
    fn call_0_is_of_all_tenants<'this>(a0: &'this hapax::request::ListAsk) -> bool { <hapax::request::ListAsk>::is_of_all_tenants(a0) }
    fn has_traits() where hapax::request::ListAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::request::ReleaseAsk) -> hapax::request::ReleaseAsk {
        match it {
            hapax::request::ReleaseAsk { address, token, reason } => hapax::request::ReleaseAsk {
                address: is::<hapax::Address>(address),
                token: is::<hapax::Token>(token),
                reason: is::<Option<hapax::Reason>>(reason),
            },
        }
    }
    fn has_traits() where hapax::request::ReleaseAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::request::RenewAsk) -> hapax::request::RenewAsk {
        match it {
            hapax::request::RenewAsk { address, token, seq, lease_ms, checkpoint, mark } => hapax::request::RenewAsk {
                address: is::<hapax::Address>(address),
                token: is::<hapax::Token>(token),
                seq: is::<u64>(seq),
                lease_ms: is::<Option<u64>>(lease_ms),
                checkpoint: is::<Option<hapax::Blob>>(checkpoint),
                mark: is::<bool>(mark),
            },
        }
    }
    fn has_traits() where hapax::request::RenewAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn is_same(it: hapax::request::Request) -> hapax::Request { it }
};

const _: () = {
    fn rebuild(it: hapax::request::ResolveAsk) -> hapax::request::ResolveAsk {
        match it {
            hapax::request::ResolveAsk { address, token, outcome, retention_ms, reason } => hapax::request::ResolveAsk {
                address: is::<hapax::Address>(address),
                token: is::<hapax::Token>(token),
                outcome: is::<Option<hapax::Outcome>>(outcome),
                retention_ms: is::<Option<u64>>(retention_ms),
                reason: is::<hapax::Reason>(reason),
            },
        }
    }
    fn has_traits() where hapax::request::ResolveAsk: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};
