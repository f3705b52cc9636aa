//! Uses of the top level of `hapax_client`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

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
    fn has_trait_3<T>(it: hapax::Replied<T>) -> impl Send where T: Send { it }
    fn has_trait_4<T>(it: hapax::Replied<T>) -> impl Sync where T: Sync { it }
    fn has_trait_7<T>(it: hapax::Replied<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_24<T>(it: hapax::Replied<T>) -> impl Clone where T: Clone { it }
    fn has_trait_25<T>(it: hapax::Replied<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_27<T>(it: hapax::Replied<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_28<T>(it: hapax::Replied<T>) -> impl Eq where T: Eq { it }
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
    fn has_traits() where hapax::Reply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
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
    fn call_0_limit<'this>(a0: &'this mut hapax::View) { let _ = <hapax::View>::limit(a0, any()); }
    fn call_0_absent() -> hapax::View { <hapax::View>::absent() }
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
