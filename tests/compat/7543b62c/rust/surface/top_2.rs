//! Uses of the top level of `hapax_client`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn field_completed(it: &hapax::Reconciled) { is::<&u64>(&it.completed); }
    fn field_released(it: &hapax::Reconciled) { is::<&u64>(&it.released); }
    fn field_unknown(it: &hapax::Reconciled) { is::<&u64>(&it.unknown); }
    fn field_not_due(it: &hapax::Reconciled) { is::<&u64>(&it.not_due); }
    fn field_changed(it: &hapax::Reconciled) { is::<&u64>(&it.changed); }
    fn field_failed(it: &hapax::Reconciled) { is::<&u64>(&it.failed); }
    fn has_traits() where hapax::Reconciled: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + Default + PartialEq + Eq {}
};

const _: () = {
    fn call_0_run<L, A, T, X, E, W, F>(a0: hapax::RecoveringExecute<L>, a1: W) -> impl Future<Output = Result<hapax::Executed<T>, hapax::ExecuteError<T, E>>> where L: FnOnce(hapax::Doubt) -> A, A: Future<Output = Result<hapax::Finding<T>, X>>, X: std::fmt::Display, T: serde::Serialize + serde::de::DeserializeOwned + Send + 'static, E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<T>, E>> + Send + 'static { <hapax::RecoveringExecute<L>>::run(a0, a1) }
    fn call_1_run_raw<L, A, X, E, W, F>(a0: hapax::RecoveringExecute<L>, a1: W) -> impl Future<Output = Result<hapax::Executed<hapax::Raw>, hapax::ExecuteError<hapax::Raw, E>>> where L: FnOnce(hapax::Doubt) -> A, A: Future<Output = Result<hapax::Finding<hapax::Raw>, X>>, X: std::fmt::Display, E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<hapax::Raw>, E>> + Send + 'static { <hapax::RecoveringExecute<L>>::run_raw(a0, a1) }
    fn has_trait_2<L>(it: hapax::RecoveringExecute<L>) -> impl Send where L: Send { it }
    fn has_trait_3<L>(it: hapax::RecoveringExecute<L>) -> impl Sync where L: Sync { it }
    fn has_trait_6<L>(it: hapax::RecoveringExecute<L>) -> impl Unpin where L: Unpin { it }
    fn has_trait_21<L>(it: hapax::RecoveringExecute<L>) -> impl Clone where L: Clone { it }
    fn has_trait_22<L>(it: hapax::RecoveringExecute<L>) -> impl std::fmt::Debug where L: std::fmt::Debug { it }
};

const _: () = {
    fn rebuild(it: hapax::Refusal) -> hapax::Refusal {
        match it {
            hapax::Refusal { code, definite, text, field, hint } => hapax::Refusal {
                code: is::<hapax::ErrorCode>(code),
                definite: is::<bool>(definite),
                text: is::<String>(text),
                field: is::<Option<String>>(field),
                hint: is::<Option<_>>(hint),
            },
        }
    }
    fn call_0_definite(a0: hapax::ErrorCode, a1: impl Into<String>) -> hapax::Refusal { <hapax::Refusal>::definite(a0, a1) }
    fn call_0_too_large(a0: &'static str, a1: u64) -> hapax::Refusal { <hapax::Refusal>::too_large(a0, a1) }
    fn call_0_indefinite(a0: hapax::ErrorCode, a1: impl Into<String>) -> hapax::Refusal { <hapax::Refusal>::indefinite(a0, a1) }
    fn has_traits() where hapax::Refusal: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + std::error::Error + std::fmt::Display + From<hapax::Invalid> {}
};

const _: () = {
    fn rebuild(it: hapax::ReleaseReply) -> hapax::ReleaseReply {
        match it {
            hapax::ReleaseReply::Released => hapax::ReleaseReply::Released,
            hapax::ReleaseReply::Fenced => hapax::ReleaseReply::Fenced,
            hapax::ReleaseReply::Ignored => hapax::ReleaseReply::Ignored,
        }
    }
    fn has_traits() where hapax::ReleaseReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + TryFrom<hapax::Reply>, hapax::Reply: From<hapax::ReleaseReply> {}
};

const _: () = {
    fn rebuild(it: hapax::RenewReply) -> hapax::RenewReply {
        match it {
            hapax::RenewReply::Renewed(f0) => hapax::RenewReply::Renewed(is::<hapax::replies::Renewed>(f0)),
            hapax::RenewReply::Fenced => hapax::RenewReply::Fenced,
            hapax::RenewReply::Ignored => hapax::RenewReply::Ignored,
        }
    }
    fn has_traits() where hapax::RenewReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + TryFrom<hapax::Reply>, hapax::Reply: From<hapax::RenewReply> {}
};

const _: () = {
    fn rebuild<T>(it: hapax::Replay<T>) -> hapax::Replay<T> {
        match it {
            hapax::Replay { class, value, completed_at, expires_at, attempt, first_trace, cached, witness } => hapax::Replay {
                class: is::<hapax::OutcomeClass>(class),
                value: is::<T>(value),
                completed_at: is::<hapax::LogTime>(completed_at),
                expires_at: is::<hapax::LogTime>(expires_at),
                attempt: is::<u32>(attempt),
                first_trace: is::<Option<hapax::Trace>>(first_trace),
                cached: is::<bool>(cached),
                witness: is::<Option<hapax::Witness>>(witness),
            },
        }
    }
    fn has_trait_0<T>(it: hapax::Replay<T>) -> impl Send where T: Send { it }
    fn has_trait_1<T>(it: hapax::Replay<T>) -> impl Sync where T: Sync { it }
    fn has_trait_4<T>(it: hapax::Replay<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_21<T>(it: hapax::Replay<T>) -> impl Clone where T: Clone { it }
    fn has_trait_22<T>(it: hapax::Replay<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_24<T>(it: hapax::Replay<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_25<T>(it: hapax::Replay<T>) -> impl Eq where T: Eq { it }
};

const _: () = {
    fn rebuild<T>(it: hapax::Replied<T>) -> hapax::Replied<T> {
        match it {
            hapax::Replied { reply, witness, cached, sent } => hapax::Replied {
                reply: is::<T>(reply),
                witness: is::<Option<hapax::Witness>>(witness),
                cached: is::<bool>(cached),
                sent: is::<tokio::time::Instant>(sent),
            },
        }
    }
    fn call_0_act_until<'this>(a0: &'this hapax::Replied<hapax::ClaimReply>) -> Option<tokio::time::Instant> { <hapax::Replied<hapax::ClaimReply>>::act_until(a0) }
    fn call_1_act_until<'this>(a0: &'this hapax::Replied<hapax::RenewReply>) -> Option<tokio::time::Instant> { <hapax::Replied<hapax::RenewReply>>::act_until(a0) }
    fn call_2_into_answer<T>(a0: hapax::Replied<T>) -> hapax::Answer where T: Into<hapax::Reply> { <hapax::Replied<T>>::into_answer(a0) }
    fn call_3_act_until<'this>(a0: &'this hapax::Replied<hapax::Revised<hapax::RevisionClaim>>) -> Option<tokio::time::Instant> { <hapax::Replied<hapax::Revised<hapax::RevisionClaim>>>::act_until(a0) }
    fn has_trait_4<T>(it: hapax::Replied<T>) -> impl Send where T: Send { it }
    fn has_trait_5<T>(it: hapax::Replied<T>) -> impl Sync where T: Sync { it }
    fn has_trait_8<T>(it: hapax::Replied<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_25<T>(it: hapax::Replied<T>) -> impl Clone where T: Clone { it }
    fn has_trait_26<T>(it: hapax::Replied<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_28<T>(it: hapax::Replied<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_29<T>(it: hapax::Replied<T>) -> impl Eq where T: Eq { it }
};

const _: () = {
    fn rebuild(it: hapax::Reply) -> hapax::Reply {
        match it {
            hapax::Reply::Granted(f0) => hapax::Reply::Granted(is::<hapax::replies::Granted>(f0)),
            hapax::Reply::InFlight(f0) => hapax::Reply::InFlight(is::<hapax::replies::InFlight>(f0)),
            hapax::Reply::Mismatch(f0) => hapax::Reply::Mismatch(is::<hapax::replies::Mismatch>(f0)),
            hapax::Reply::Ended(f0) => hapax::Reply::Ended(is::<hapax::replies::Ended>(f0)),
            hapax::Reply::InDoubt(f0) => hapax::Reply::InDoubt(is::<hapax::replies::InDoubtReply>(f0)),
            hapax::Reply::Replayed(f0) => hapax::Reply::Replayed(is::<hapax::replies::Replayed>(f0)),
            hapax::Reply::Spent(f0) => hapax::Reply::Spent(is::<hapax::replies::SpentReply>(f0)),
            hapax::Reply::TooOld => hapax::Reply::TooOld,
            hapax::Reply::Renewed(f0) => hapax::Reply::Renewed(is::<hapax::replies::Renewed>(f0)),
            hapax::Reply::Completed(f0) => hapax::Reply::Completed(is::<hapax::replies::CompletedReply>(f0)),
            hapax::Reply::AlreadyCompleted => hapax::Reply::AlreadyCompleted,
            hapax::Reply::Conflict => hapax::Reply::Conflict,
            hapax::Reply::Released => hapax::Reply::Released,
            hapax::Reply::Resolved => hapax::Reply::Resolved,
            hapax::Reply::NotInDoubt => hapax::Reply::NotInDoubt,
            hapax::Reply::Fenced => hapax::Reply::Fenced,
            hapax::Reply::Ignored => hapax::Reply::Ignored,
            hapax::Reply::Forgotten => hapax::Reply::Forgotten,
            hapax::Reply::Changed => hapax::Reply::Changed,
            hapax::Reply::State(f0) => hapax::Reply::State(is::<Box<hapax::View>>(f0)),
            hapax::Reply::Page(f0) => hapax::Reply::Page(is::<hapax::view::Page>(f0)),
            hapax::Reply::Error(f0) => hapax::Reply::Error(is::<hapax::Refusal>(f0)),
        }
    }
    fn call_0_name<'this>(a0: &'this hapax::Reply) -> &'static str { <hapax::Reply>::name(a0) }
    fn has_traits() where hapax::Reply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + From<hapax::ClaimReply> + From<hapax::RenewReply> + From<hapax::CompleteReply> + From<hapax::ReleaseReply> + From<hapax::ResolveReply> + From<hapax::ForgetReply> + From<hapax::GetReply>, hapax::ClaimReply: TryFrom<hapax::Reply>, hapax::RenewReply: TryFrom<hapax::Reply>, hapax::CompleteReply: TryFrom<hapax::Reply>, hapax::ReleaseReply: TryFrom<hapax::Reply>, hapax::ResolveReply: TryFrom<hapax::Reply>, hapax::ForgetReply: TryFrom<hapax::Reply>, hapax::GetReply: TryFrom<hapax::Reply> {}
};

const _: () = {
    fn rebuild(it: hapax::Request) -> hapax::Request {
        match it {
            hapax::Request { not_after, ask } => hapax::Request {
                not_after: is::<Option<hapax::LogTime>>(not_after),
                ask: is::<hapax::Ask>(ask),
            },
        }
    }
    fn has_traits() where hapax::Request: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::ResolveReply) -> hapax::ResolveReply {
        match it {
            hapax::ResolveReply::Resolved => hapax::ResolveReply::Resolved,
            hapax::ResolveReply::NotInDoubt => hapax::ResolveReply::NotInDoubt,
            hapax::ResolveReply::Fenced => hapax::ResolveReply::Fenced,
            hapax::ResolveReply::Ignored => hapax::ResolveReply::Ignored,
        }
    }
    fn has_traits() where hapax::ResolveReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + TryFrom<hapax::Reply>, hapax::Reply: From<hapax::ResolveReply> {}
};

const _: () = {
    fn rebuild<T>(it: hapax::Revised<T>) -> hapax::Revised<T> {
        match it {
            hapax::Revised::Own(f0) => hapax::Revised::Own(is::<T>(f0)),
            hapax::Revised::Superseded { current } => hapax::Revised::Superseded {
                current: is::<Option<u64>>(current),
            },
            hapax::Revised::RevisionConflict { current } => hapax::Revised::RevisionConflict {
                current: is::<u64>(current),
            },
            hapax::Revised::OtherInFlight { revision, in_flight } => hapax::Revised::OtherInFlight {
                revision: is::<u64>(revision),
                in_flight: is::<hapax::replies::InFlight>(in_flight),
            },
            hapax::Revised::OtherInDoubt { revision, doubt } => hapax::Revised::OtherInDoubt {
                revision: is::<u64>(revision),
                doubt: is::<hapax::replies::InDoubtReply>(doubt),
            },
            hapax::Revised::WithoutRevisions => hapax::Revised::WithoutRevisions,
            other => other,
        }
    }
    fn has_trait_0<T>(it: hapax::Revised<T>) -> impl Send where T: Send { it }
    fn has_trait_1<T>(it: hapax::Revised<T>) -> impl Sync where T: Sync { it }
    fn has_trait_4<T>(it: hapax::Revised<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_21<T>(it: hapax::Revised<T>) -> impl Clone where T: Clone { it }
    fn has_trait_22<T>(it: hapax::Revised<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_24<T>(it: hapax::Revised<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_25<T>(it: hapax::Revised<T>) -> impl Eq where T: Eq { it }
};

const _: () = {
    fn call_0_recover<L, A>(a0: hapax::RevisedExecute, a1: std::time::Duration, a2: L) -> hapax::RevisedExecute<hapax::RecoveringExecute<L>> where L: FnOnce(hapax::Doubt) -> A { <hapax::RevisedExecute>::recover(a0, a1, a2) }
    fn call_0_cancel_with_caller(a0: hapax::RevisedExecute) -> hapax::RevisedExecute<hapax::AttachedExecute> { <hapax::RevisedExecute>::cancel_with_caller(a0) }
    fn call_0_run<T, E, W, F>(a0: hapax::RevisedExecute, a1: W) -> impl Future<Output = Result<hapax::Revised<hapax::Executed<T>>, hapax::ExecuteError<T, E>>> where T: serde::Serialize + serde::de::DeserializeOwned + Send + 'static, E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<T>, E>> + Send + 'static { <hapax::RevisedExecute>::run(a0, a1) }
    fn call_0_run_raw<E, W, F>(a0: hapax::RevisedExecute, a1: W) -> impl Future<Output = Result<hapax::Revised<hapax::Executed<hapax::Raw>>, hapax::ExecuteError<hapax::Raw, E>>> where E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<hapax::Raw>, E>> + Send + 'static { <hapax::RevisedExecute>::run_raw(a0, a1) }
    fn call_1_run<T, E, W, F>(a0: hapax::RevisedExecute<hapax::AttachedExecute>, a1: W) -> impl Future<Output = Result<hapax::Revised<hapax::Executed<T>>, hapax::ExecuteError<T, E>>> where T: serde::Serialize + serde::de::DeserializeOwned, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<T>, E>> { <hapax::RevisedExecute<hapax::AttachedExecute>>::run(a0, a1) }
    fn call_1_run_raw<E, W, F>(a0: hapax::RevisedExecute<hapax::AttachedExecute>, a1: W) -> impl Future<Output = Result<hapax::Revised<hapax::Executed<hapax::Raw>>, hapax::ExecuteError<hapax::Raw, E>>> where W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<hapax::Raw>, E>> { <hapax::RevisedExecute<hapax::AttachedExecute>>::run_raw(a0, a1) }
    fn call_2_run<L, A, T, X, E, W, F>(a0: hapax::RevisedExecute<hapax::RecoveringExecute<L>>, a1: W) -> impl Future<Output = Result<hapax::Revised<hapax::Executed<T>>, hapax::ExecuteError<T, E>>> where L: FnOnce(hapax::Doubt) -> A, A: Future<Output = Result<hapax::Finding<T>, X>>, X: std::fmt::Display, T: serde::Serialize + serde::de::DeserializeOwned + Send + 'static, E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<T>, E>> + Send + 'static { <hapax::RevisedExecute<hapax::RecoveringExecute<L>>>::run(a0, a1) }
    fn call_3_run_raw<L, A, X, E, W, F>(a0: hapax::RevisedExecute<hapax::RecoveringExecute<L>>, a1: W) -> impl Future<Output = Result<hapax::Revised<hapax::Executed<hapax::Raw>>, hapax::ExecuteError<hapax::Raw, E>>> where L: FnOnce(hapax::Doubt) -> A, A: Future<Output = Result<hapax::Finding<hapax::Raw>, X>>, X: std::fmt::Display, E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<hapax::Raw>, E>> + Send + 'static { <hapax::RevisedExecute<hapax::RecoveringExecute<L>>>::run_raw(a0, a1) }
    fn has_trait_4<X>(it: hapax::RevisedExecute<X>) -> impl Send where X: Send { it }
    fn has_trait_5<X>(it: hapax::RevisedExecute<X>) -> impl Sync where X: Sync { it }
    fn has_trait_8<X>(it: hapax::RevisedExecute<X>) -> impl Unpin where X: Unpin { it }
    fn has_trait_23<X>(it: hapax::RevisedExecute<X>) -> impl Clone where X: Clone { it }
    fn has_trait_24<X>(it: hapax::RevisedExecute<X>) -> impl std::fmt::Debug where X: std::fmt::Debug { it }
};

const _: () = {
    const _: u64 = hapax::Revision::MAX;
    fn call_0_new(a0: u64, a1: Option<u64>) -> Result<hapax::Revision, hapax::Invalid> { <hapax::Revision>::new(a0, a1) }
    fn call_0_optional(a0: Option<u64>, a1: Option<u64>) -> Result<Option<hapax::Revision>, hapax::Invalid> { <hapax::Revision>::optional(a0, a1) }
    fn call_0_number(a0: hapax::Revision) -> u64 { <hapax::Revision>::number(a0) }
    fn call_0_expect(a0: hapax::Revision) -> Option<u64> { <hapax::Revision>::expect(a0) }
    fn has_traits() where hapax::Revision: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash + TryFrom<(u64, Option<u64>)> {}
};

const _: () = {
    fn field_reply(it: &hapax::RevisionClaim) { is::<&hapax::ClaimReply>(&it.reply); }
    fn field_previous(it: &hapax::RevisionClaim) { is::<&Option<u64>>(&it.previous); }
    fn has_traits() where hapax::RevisionClaim: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::Revisions) -> hapax::Revisions {
        match it {
            hapax::Revisions { last, current, floor } => hapax::Revisions {
                last: is::<u64>(last),
                current: is::<Option<u64>>(current),
                floor: is::<Option<u64>>(floor),
            },
        }
    }
    fn call_0_first(a0: u64) -> hapax::Revisions { <hapax::Revisions>::first(a0) }
    fn call_0_supersede<'this>(a0: &'this hapax::Revisions, a1: u64) -> bool { <hapax::Revisions>::supersede(a0, a1) }
    fn has_traits() where hapax::Revisions: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::ShardPage) -> hapax::ShardPage {
        match it {
            hapax::ShardPage { shard, witness, rows } => hapax::ShardPage {
                shard: is::<u32>(shard),
                witness: is::<Option<hapax::Witness>>(witness),
                rows: is::<Vec<hapax::view::Row>>(rows),
            },
        }
    }
    fn has_traits() where hapax::ShardPage: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::ShardTable) -> hapax::ShardTable {
        match it {
            hapax::ShardTable { version, shards, nodes } => hapax::ShardTable {
                version: is::<u64>(version),
                shards: is::<Vec<_>>(shards),
                nodes: is::<Vec<_>>(nodes),
            },
        }
    }
    fn has_traits() where hapax::ShardTable: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::StateKind) -> hapax::StateKind {
        match it {
            hapax::StateKind::Absent => hapax::StateKind::Absent,
            hapax::StateKind::Claimed => hapax::StateKind::Claimed,
            hapax::StateKind::Open => hapax::StateKind::Open,
            hapax::StateKind::InDoubt => hapax::StateKind::InDoubt,
            hapax::StateKind::Completed => hapax::StateKind::Completed,
            hapax::StateKind::Spent => hapax::StateKind::Spent,
        }
    }
    const _: [hapax::StateKind; 6] = hapax::StateKind::ALL;
    fn call_0_name(a0: hapax::StateKind) -> &'static str { <hapax::StateKind>::name(a0) }
    fn has_traits() where hapax::StateKind: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash {}
};

const _: () = {
    fn call_0_new(a0: impl Into<String>) -> Result<hapax::Tenant, hapax::Invalid> { <hapax::Tenant>::new(a0) }
    fn call_0_as_str<'this>(a0: &'this hapax::Tenant) -> &'this str { <hapax::Tenant>::as_str(a0) }
    fn call_0_is_reserved<'this>(a0: &'this hapax::Tenant) -> bool { <hapax::Tenant>::is_reserved(a0) }
    fn call_0_covers<'this>(a0: &'this hapax::Tenant, a1: &str) -> bool { <hapax::Tenant>::covers(a0, a1) }
    fn has_traits() where hapax::Tenant: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + TryFrom<String> {}
};

const _: () = {
    const _: hapax::Token = hapax::Token::NONE;
    const _: u8 = hapax::Token::EPOCH_MAX;
    const _: u64 = hapax::Token::INDEX_MAX;
    const _: u32 = hapax::Token::POSITION_MAX;
    fn call_0_of_grant(a0: u8, a1: u64, a2: u32) -> Option<hapax::Token> { <hapax::Token>::of_grant(a0, a1, a2) }
    fn call_0_as_u64(a0: hapax::Token) -> u64 { <hapax::Token>::as_u64(a0) }
    fn call_0_epoch(a0: hapax::Token) -> u8 { <hapax::Token>::epoch(a0) }
    fn call_0_index(a0: hapax::Token) -> u64 { <hapax::Token>::index(a0) }
    fn call_0_is_none(a0: hapax::Token) -> bool { <hapax::Token>::is_none(a0) }
    fn has_traits() where hapax::Token: Send + Sync + Unpin + Clone + Copy + Default + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + From<u64> + std::fmt::Display + std::fmt::Debug {}
};

const _: () = {
    fn call_0_new(a0: impl Into<String>) -> Result<hapax::Trace, hapax::Invalid> { <hapax::Trace>::new(a0) }
    fn call_0_as_str<'this>(a0: &'this hapax::Trace) -> &'this str { <hapax::Trace>::as_str(a0) }
    fn call_0_is_empty<'this>(a0: &'this hapax::Trace) -> bool { <hapax::Trace>::is_empty(a0) }
    fn has_traits() where hapax::Trace: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + TryFrom<String> + std::fmt::Display {}
};

const _: () = {
    const _: usize = hapax::TraceParent::BYTES;
    fn call_0_new(a0: [u8; 16], a1: [u8; 8], a2: u8) -> Option<hapax::TraceParent> { <hapax::TraceParent>::new(a0, a1, a2) }
    fn call_0_parse(a0: &str) -> Option<hapax::TraceParent> { <hapax::TraceParent>::parse(a0) }
    fn call_0_from_bytes(a0: &[u8; 25]) -> Option<hapax::TraceParent> { <hapax::TraceParent>::from_bytes(a0) }
    fn call_0_to_bytes<'this>(a0: &'this hapax::TraceParent) -> [u8; 25] { <hapax::TraceParent>::to_bytes(a0) }
    fn call_0_trace_id<'this>(a0: &'this hapax::TraceParent) -> [u8; 16] { <hapax::TraceParent>::trace_id(a0) }
    fn call_0_trace_id_text<'this>(a0: &'this hapax::TraceParent) -> String { <hapax::TraceParent>::trace_id_text(a0) }
    fn call_0_span_id<'this>(a0: &'this hapax::TraceParent) -> [u8; 8] { <hapax::TraceParent>::span_id(a0) }
    fn call_0_flags<'this>(a0: &'this hapax::TraceParent) -> u8 { <hapax::TraceParent>::flags(a0) }
    fn call_0_is_sampled<'this>(a0: &'this hapax::TraceParent) -> bool { <hapax::TraceParent>::is_sampled(a0) }
    fn has_traits() where hapax::TraceParent: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash + std::fmt::Display {}
};

const _: () = {
    fn rebuild(it: hapax::View) -> hapax::View {
        match it {
            hapax::View { state, token, attempt, since, until, marked, class, detail } => hapax::View {
                state: is::<hapax::StateKind>(state),
                token: is::<hapax::Token>(token),
                attempt: is::<u32>(attempt),
                since: is::<Option<hapax::LogTime>>(since),
                until: is::<Option<hapax::LogTime>>(until),
                marked: is::<bool>(marked),
                class: is::<Option<hapax::OutcomeClass>>(class),
                detail: is::<Option<hapax::view::ViewDetail>>(detail),
            },
        }
    }
    fn call_0_absent() -> hapax::View { <hapax::View>::absent() }
    fn call_0_limit<'this>(a0: &'this mut hapax::View) { let _ = <hapax::View>::limit(a0, any()); }
    fn call_0_release_reason<'this>(a0: &'this hapax::View) -> Option<&'this str> { <hapax::View>::release_reason(a0) }
    fn call_0_outcome<'this>(a0: &'this hapax::View) -> Option<&'this hapax::Outcome> { <hapax::View>::outcome(a0) }
    fn has_traits() where hapax::View: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::Witness) -> hapax::Witness {
        match it {
            hapax::Witness { shard, index, position, time, basis } => hapax::Witness {
                shard: is::<u32>(shard),
                index: is::<u64>(index),
                position: is::<u32>(position),
                time: is::<hapax::LogTime>(time),
                basis: is::<hapax::Basis>(basis),
            },
        }
    }
    fn has_traits() where hapax::Witness: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn call_address(a0: &str, a1: &str, a2: impl Into<Vec<u8>>) -> Result<hapax::Address, hapax::Invalid> { hapax::address(a0, a1, a2) }
};

const _: () = {
    fn call_omitted(a0: &[u8]) -> hapax::Payload { hapax::omitted(a0) }
};

use hapax::env::net::TcpStream as _;

use hapax::env::Instant as _;
