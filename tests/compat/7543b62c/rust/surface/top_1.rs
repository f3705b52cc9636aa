//! Uses of the top level of `hapax_client`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn call_0_new(a0: &hapax::Tenant, a1: &hapax::Operation, a2: &hapax::Key) -> hapax::Address { <hapax::Address>::new(a0, a1, a2) }
    fn call_0_tenant_prefix(a0: &hapax::Tenant) -> Vec<u8> { <hapax::Address>::tenant_prefix(a0) }
    fn call_0_prefixes_below(a0: &hapax::Tenant) -> impl Iterator<Item = Vec<u8>> { <hapax::Address>::prefixes_below(a0) }
    fn call_0_operation_prefix(a0: &hapax::Tenant, a1: &hapax::Operation) -> Vec<u8> { <hapax::Address>::operation_prefix(a0, a1) }
    fn call_0_from_canonical(a0: &[u8]) -> Result<hapax::Address, hapax::Invalid> { <hapax::Address>::from_canonical(a0) }
    fn call_0_canonical<'this>(a0: &'this hapax::Address) -> &'this [u8] { <hapax::Address>::canonical(a0) }
    fn call_0_tenant<'this>(a0: &'this hapax::Address) -> &'this str { <hapax::Address>::tenant(a0) }
    fn call_0_operation<'this>(a0: &'this hapax::Address) -> &'this str { <hapax::Address>::operation(a0) }
    fn call_0_key<'this>(a0: &'this hapax::Address) -> &'this [u8] { <hapax::Address>::key(a0) }
    fn call_0_placement_hash<'this>(a0: &'this hapax::Address) -> u64 { <hapax::Address>::placement_hash(a0) }
    fn call_0_is_reserved<'this>(a0: &'this hapax::Address) -> bool { <hapax::Address>::is_reserved(a0) }
    fn call_0_shard<'this>(a0: &'this hapax::Address, a1: u32) -> u32 { <hapax::Address>::shard(a0, a1) }
    fn call_0_tenant_root<'this>(a0: &'this hapax::Address) -> &'this [u8] { <hapax::Address>::tenant_root(a0) }
    fn call_0_pair_bytes<'this>(a0: &'this hapax::Address) -> &'this [u8] { <hapax::Address>::pair_bytes(a0) }
    fn call_0_pair_of(a0: &[u8]) -> Option<(&str, &str)> { <hapax::Address>::pair_of(a0) }
    fn has_traits() where hapax::Address: Send + Sync + Unpin + Clone + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + std::fmt::Debug + std::borrow::Borrow<[u8]> + TryFrom<Vec<u8>> {}
};

const _: () = {
    fn rebuild(it: hapax::Answer) -> hapax::Answer {
        match it {
            hapax::Answer { reply, witness } => hapax::Answer {
                reply: is::<hapax::Reply>(reply),
                witness: is::<Option<hapax::Witness>>(witness),
            },
        }
    }
    fn call_0_refused(a0: hapax::Refusal) -> hapax::Answer { <hapax::Answer>::refused(a0) }
    fn has_traits() where hapax::Answer: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::Ask) -> hapax::Ask {
        match it {
            hapax::Ask::Claim(f0) => hapax::Ask::Claim(is::<hapax::request::ClaimAsk>(f0)),
            hapax::Ask::Renew(f0) => hapax::Ask::Renew(is::<hapax::request::RenewAsk>(f0)),
            hapax::Ask::Complete(f0) => hapax::Ask::Complete(is::<hapax::request::CompleteAsk>(f0)),
            hapax::Ask::Release(f0) => hapax::Ask::Release(is::<hapax::request::ReleaseAsk>(f0)),
            hapax::Ask::Resolve(f0) => hapax::Ask::Resolve(is::<hapax::request::ResolveAsk>(f0)),
            hapax::Ask::Forget(f0) => hapax::Ask::Forget(is::<hapax::request::ForgetAsk>(f0)),
            hapax::Ask::Get(f0) => hapax::Ask::Get(is::<hapax::request::GetAsk>(f0)),
            hapax::Ask::List(f0) => hapax::Ask::List(is::<hapax::request::ListAsk>(f0)),
            hapax::Ask::ReleaseUnknown(f0) => hapax::Ask::ReleaseUnknown(is::<hapax::request::ReleaseAsk>(f0)),
            hapax::Ask::Correct(f0) => hapax::Ask::Correct(is::<hapax::request::CorrectAsk>(f0)),
        }
    }
    fn call_0_name<'this>(a0: &'this hapax::Ask) -> &'static str { <hapax::Ask>::name(a0) }
    fn call_0_address<'this>(a0: &'this hapax::Ask) -> Option<&'this hapax::Address> { <hapax::Ask>::address(a0) }
    fn call_0_format<'this>(a0: &'this hapax::Ask) -> u8 { <hapax::Ask>::format(a0) }
    fn call_0_check_format<'this>(a0: &'this hapax::Ask, a1: u8) -> Result<(), hapax::Refusal> { <hapax::Ask>::check_format(a0, a1) }
    fn call_0_shard<'this>(a0: &'this hapax::Ask, a1: u32) -> u32 { <hapax::Ask>::shard(a0, a1) }
    fn has_traits() where hapax::Ask: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn call_0_run<T, E, W, F>(a0: hapax::AttachedExecute, a1: W) -> impl Future<Output = Result<hapax::Executed<T>, hapax::ExecuteError<T, E>>> where T: serde::Serialize + serde::de::DeserializeOwned, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<T>, E>> { <hapax::AttachedExecute>::run(a0, a1) }
    fn call_0_run_raw<E, W, F>(a0: hapax::AttachedExecute, a1: W) -> impl Future<Output = Result<hapax::Executed<hapax::Raw>, hapax::ExecuteError<hapax::Raw, E>>> where W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<hapax::Raw>, E>> { <hapax::AttachedExecute>::run_raw(a0, a1) }
    fn has_traits() where hapax::AttachedExecute: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::Basis) -> hapax::Basis {
        match it {
            hapax::Basis::Applied => hapax::Basis::Applied,
            hapax::Basis::Read => hapax::Basis::Read,
            hapax::Basis::Stale => hapax::Basis::Stale,
        }
    }
    fn call_0_name(a0: hapax::Basis) -> &'static str { <hapax::Basis>::name(a0) }
    fn has_traits() where hapax::Basis: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash {}
};

const _: () = {
    fn call_0_as_slice<'this>(a0: &'this hapax::Blob) -> &'this [u8] { <hapax::Blob>::as_slice(a0) }
    fn call_0_into_bytes(a0: hapax::Blob) -> bytes::Bytes { <hapax::Blob>::into_bytes(a0) }
    fn call_0_len<'this>(a0: &'this hapax::Blob) -> usize { <hapax::Blob>::len(a0) }
    fn call_0_is_empty<'this>(a0: &'this hapax::Blob) -> bool { <hapax::Blob>::is_empty(a0) }
    fn has_trait_31<'any>(it: hapax::Blob) -> impl From<&'any [u8]> { it }
    fn has_trait_32<'any>(it: hapax::Blob) -> impl From<&'any str> { it }
    fn has_traits() where hapax::Blob: Send + Sync + Unpin + Clone + Default + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + std::fmt::Debug + From<bytes::Bytes> + From<Vec<u8>> {}
};

const _: () = {
    const _: std::time::Duration = hapax::CACHE_KEEP_MAX;
};

const _: () = {
    fn rebuild(it: hapax::CacheConfig) -> hapax::CacheConfig {
        match it {
            hapax::CacheConfig { entries, bytes, keep } => hapax::CacheConfig {
                entries: is::<usize>(entries),
                bytes: is::<usize>(bytes),
                keep: is::<std::time::Duration>(keep),
            },
        }
    }
    fn has_traits() where hapax::CacheConfig: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + Default {}
};

const _: () = {
    fn rebuild(it: hapax::ClaimReply) -> hapax::ClaimReply {
        match it {
            hapax::ClaimReply::Granted(f0) => hapax::ClaimReply::Granted(is::<hapax::replies::Granted>(f0)),
            hapax::ClaimReply::InFlight(f0) => hapax::ClaimReply::InFlight(is::<hapax::replies::InFlight>(f0)),
            hapax::ClaimReply::Mismatch(f0) => hapax::ClaimReply::Mismatch(is::<hapax::replies::Mismatch>(f0)),
            hapax::ClaimReply::Ended(f0) => hapax::ClaimReply::Ended(is::<hapax::replies::Ended>(f0)),
            hapax::ClaimReply::InDoubt(f0) => hapax::ClaimReply::InDoubt(is::<hapax::replies::InDoubtReply>(f0)),
            hapax::ClaimReply::Replayed(f0) => hapax::ClaimReply::Replayed(is::<hapax::replies::Replayed>(f0)),
            hapax::ClaimReply::Spent(f0) => hapax::ClaimReply::Spent(is::<hapax::replies::SpentReply>(f0)),
            hapax::ClaimReply::TooOld => hapax::ClaimReply::TooOld,
        }
    }
    fn has_traits() where hapax::ClaimReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + TryFrom<hapax::Reply>, hapax::Reply: From<hapax::ClaimReply> {}
};

const _: () = {
    fn call_0_new(a0: hapax::Address) -> hapax::ClaimRequest { <hapax::ClaimRequest>::new(a0) }
    fn call_0_fingerprint(a0: hapax::ClaimRequest, a1: impl Into<hapax::fingerprint::Print>) -> hapax::ClaimRequest { <hapax::ClaimRequest>::fingerprint(a0, a1) }
    fn call_0_nonce(a0: hapax::ClaimRequest, a1: hapax::Nonce) -> hapax::ClaimRequest { <hapax::ClaimRequest>::nonce(a0, a1) }
    fn call_0_lease(a0: hapax::ClaimRequest, a1: std::time::Duration) -> hapax::ClaimRequest { <hapax::ClaimRequest>::lease(a0, a1) }
    fn call_0_wait(a0: hapax::ClaimRequest, a1: std::time::Duration) -> hapax::ClaimRequest { <hapax::ClaimRequest>::wait(a0, a1) }
    fn call_0_first_sent(a0: hapax::ClaimRequest, a1: hapax::LogTime) -> hapax::ClaimRequest { <hapax::ClaimRequest>::first_sent(a0, a1) }
    fn call_0_first_sent_from_key(a0: hapax::ClaimRequest) -> hapax::ClaimRequest { <hapax::ClaimRequest>::first_sent_from_key(a0) }
    fn call_0_label(a0: hapax::ClaimRequest, a1: hapax::Label) -> hapax::ClaimRequest { <hapax::ClaimRequest>::label(a0, a1) }
    fn call_0_trace(a0: hapax::ClaimRequest, a1: hapax::Trace) -> hapax::ClaimRequest { <hapax::ClaimRequest>::trace(a0, a1) }
    fn call_0_value(a0: hapax::ClaimRequest, a1: hapax::Money) -> hapax::ClaimRequest { <hapax::ClaimRequest>::value(a0, a1) }
    fn has_traits() where hapax::ClaimRequest: Send + Sync + Unpin + Clone + std::fmt::Debug + From<hapax::request::ClaimAsk> {}
};

const _: () = {
    fn call_0_batch<'this>(a0: &'this hapax::Client, a1: Vec<hapax::Ask>) -> impl Future<Output = Result<Vec<Result<hapax::Answer, hapax::Error>>, hapax::Error>> + Send { <hapax::Client>::batch(a0, a1) }
    fn call_1_claim<'this>(a0: &'this hapax::Client, a1: hapax::ClaimRequest) -> impl Future<Output = Result<hapax::Replied<hapax::ClaimReply>, hapax::Error>> + Send { <hapax::Client>::claim(a0, a1) }
    fn call_2_connect(a0: impl Into<hapax::ClientConfig>) -> impl Future<Output = Result<hapax::Client, hapax::Error>> { <hapax::Client>::connect(a0) }
    fn call_2_connect_in(a0: impl Into<hapax::ClientConfig>, a1: hapax::env::Env) -> impl Future<Output = Result<hapax::Client, hapax::Error>> { <hapax::Client>::connect_in(a0, a1) }
    fn call_2_connect_later(a0: impl Into<hapax::ClientConfig>) -> Result<hapax::Client, hapax::Error> { <hapax::Client>::connect_later(a0) }
    fn call_2_within<'this>(a0: &'this hapax::Client, a1: std::time::Duration) -> hapax::Client { <hapax::Client>::within(a0, a1) }
    fn call_2_not_after<'this>(a0: &'this hapax::Client, a1: hapax::LogTime) -> hapax::Client { <hapax::Client>::not_after(a0, a1) }
    fn call_2_with_release_reasons<'this>(a0: &'this hapax::Client) -> hapax::Client { <hapax::Client>::with_release_reasons(a0) }
    fn call_2_call<'this>(a0: &'this hapax::Client, a1: hapax::Request) -> impl Future<Output = Result<hapax::Answer, hapax::Error>> + Send { <hapax::Client>::call(a0, a1) }
    fn call_2_table<'this>(a0: &'this hapax::Client) -> std::sync::Arc<hapax::ShardTable> { <hapax::Client>::table(a0) }
    fn call_2_refresh_table<'this>(a0: &'this hapax::Client) -> impl Future<Output = Result<std::sync::Arc<hapax::ShardTable>, hapax::Error>> + Send { <hapax::Client>::refresh_table(a0) }
    fn call_2_seeds<'this>(a0: &'this hapax::Client) -> &'this [String] { <hapax::Client>::seeds(a0) }
    fn call_2_cluster<'this>(a0: &'this hapax::Client) -> Option<hapax::ClusterId> { <hapax::Client>::cluster(a0) }
    fn call_2_status<'this>(a0: &'this hapax::Client) -> impl Future<Output = Vec<hapax::NodeReport>> + Send { <hapax::Client>::status(a0) }
    fn call_2_map<'this>(a0: &'this hapax::Client, a1: Vec<hapax::map::Change>) -> impl Future<Output = Result<hapax::map::Map, hapax::Error>> + Send { <hapax::Client>::map(a0, a1) }
    fn call_2_admin<'this>(a0: &'this hapax::Client, a1: &str, a2: hapax::admin::AdminRequest) -> impl Future<Output = Result<hapax::admin::AdminReply, hapax::Error>> + Send { <hapax::Client>::admin(a0, a1, a2) }
    fn call_2_drain<'this>(a0: &'this hapax::Client, a1: std::time::Duration) -> impl Future<Output = usize> + Send { <hapax::Client>::drain(a0, a1) }
    fn call_2_executions<'this>(a0: &'this hapax::Client) -> Vec<hapax::Address> { <hapax::Client>::executions(a0) }
    fn call_2_counters<'this>(a0: &'this hapax::Client) -> hapax::Counters { <hapax::Client>::counters(a0) }
    fn call_2_env<'this>(a0: &'this hapax::Client) -> &'this hapax::env::Env { <hapax::Client>::env(a0) }
    fn call_3_reconcile<'this>(a0: &'this hapax::Client, a1: hapax::Tenant, a2: hapax::Operation, a3: std::time::Duration) -> hapax::Reconcile { <hapax::Client>::reconcile(a0, a1, a2, a3) }
    fn call_4_execute<'this>(a0: &'this hapax::Client, a1: hapax::Address, a2: impl Into<hapax::fingerprint::Print>) -> hapax::Execute { <hapax::Client>::execute(a0, a1, a2) }
    fn call_5_list<'this>(a0: &'this hapax::Client, a1: hapax::ListRequest) -> hapax::Listing { <hapax::Client>::list(a0, a1) }
    fn call_6_claim_revision<'this>(a0: &'this hapax::Client, a1: hapax::ClaimRequest, a2: hapax::Revision) -> impl Future<Output = Result<hapax::Replied<hapax::Revised<hapax::RevisionClaim>>, hapax::Error>> + Send { <hapax::Client>::claim_revision(a0, a1, a2) }
    fn call_6_revisions<'this>(a0: &'this hapax::Client, a1: hapax::Address) -> impl Future<Output = Result<Option<hapax::Revisions>, hapax::Error>> + Send { <hapax::Client>::revisions(a0, a1) }
    fn call_7_with_trace<'this>(a0: &'this hapax::Client, a1: impl Into<Option<hapax::TraceParent>>) -> hapax::Client { <hapax::Client>::with_trace(a0, a1) }
    fn call_8_renew<'this>(a0: &'this hapax::Client, a1: hapax::request::RenewAsk) -> impl Future<Output = Result<hapax::Replied<hapax::RenewReply>, hapax::Error>> + Send { <hapax::Client>::renew(a0, a1) }
    fn call_8_complete<'this>(a0: &'this hapax::Client, a1: hapax::request::CompleteAsk) -> impl Future<Output = Result<hapax::Replied<hapax::CompleteReply>, hapax::Error>> + Send { <hapax::Client>::complete(a0, a1) }
    fn call_8_release<'this>(a0: &'this hapax::Client, a1: hapax::request::ReleaseAsk) -> impl Future<Output = Result<hapax::Replied<hapax::ReleaseReply>, hapax::Error>> + Send { <hapax::Client>::release(a0, a1) }
    fn call_8_release_unknown<'this>(a0: &'this hapax::Client, a1: hapax::request::ReleaseAsk) -> impl Future<Output = Result<hapax::Replied<hapax::ReleaseReply>, hapax::Error>> + Send { <hapax::Client>::release_unknown(a0, a1) }
    fn call_8_resolve<'this>(a0: &'this hapax::Client, a1: hapax::request::ResolveAsk) -> impl Future<Output = Result<hapax::Replied<hapax::ResolveReply>, hapax::Error>> + Send { <hapax::Client>::resolve(a0, a1) }
    fn call_8_correct<'this>(a0: &'this hapax::Client, a1: hapax::request::CorrectAsk) -> impl Future<Output = Result<hapax::Replied<hapax::ResolveReply>, hapax::Error>> + Send { <hapax::Client>::correct(a0, a1) }
    fn call_8_forget<'this>(a0: &'this hapax::Client, a1: hapax::request::ForgetAsk) -> impl Future<Output = Result<hapax::Replied<hapax::ForgetReply>, hapax::Error>> + Send { <hapax::Client>::forget(a0, a1) }
    fn call_8_get<'this>(a0: &'this hapax::Client, a1: hapax::request::GetAsk) -> impl Future<Output = Result<hapax::Replied<hapax::GetReply>, hapax::Error>> + Send { <hapax::Client>::get(a0, a1) }
    fn has_traits() where hapax::Client: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::ClientConfig) -> hapax::ClientConfig {
        match it {
            hapax::ClientConfig { seeds, name, cluster, security, open, timeout, attempt_timeout, connect_timeout, max_in_flight, max_executions, ping_after, ping_timeout, retry_backoff, connect_backoff, cache } => hapax::ClientConfig {
                seeds: is::<Vec<String>>(seeds),
                name: is::<String>(name),
                cluster: is::<Option<hapax::ClusterId>>(cluster),
                security: is::<Option<std::path::PathBuf>>(security),
                open: is::<bool>(open),
                timeout: is::<std::time::Duration>(timeout),
                attempt_timeout: is::<std::time::Duration>(attempt_timeout),
                connect_timeout: is::<std::time::Duration>(connect_timeout),
                max_in_flight: is::<usize>(max_in_flight),
                max_executions: is::<usize>(max_executions),
                ping_after: is::<std::time::Duration>(ping_after),
                ping_timeout: is::<std::time::Duration>(ping_timeout),
                retry_backoff: is::<(std::time::Duration, std::time::Duration)>(retry_backoff),
                connect_backoff: is::<(std::time::Duration, std::time::Duration)>(connect_backoff),
                cache: is::<Option<hapax::CacheConfig>>(cache),
            },
        }
    }
    fn call_0_new<S>(a0: impl IntoIterator<Item = S>) -> hapax::ClientConfig where S: Into<String> { <hapax::ClientConfig>::new(a0) }
    fn call_0_from_list(a0: &str) -> hapax::ClientConfig { <hapax::ClientConfig>::from_list(a0) }
    fn call_0_check<'this>(a0: &'this hapax::ClientConfig) -> Result<(), hapax::Error> { <hapax::ClientConfig>::check(a0) }
    fn has_trait_22<'any>(it: hapax::ClientConfig) -> impl From<&'any str> { it }
    fn has_traits() where hapax::ClientConfig: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::ClusterId) -> hapax::ClusterId {
        match it {
            hapax::ClusterId(f0) => hapax::ClusterId(is::<[u8; 16]>(f0)),
        }
    }
    fn has_traits() where hapax::ClusterId: Send + Sync + Unpin + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + std::fmt::Display + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::CompleteReply) -> hapax::CompleteReply {
        match it {
            hapax::CompleteReply::Completed(f0) => hapax::CompleteReply::Completed(is::<hapax::replies::CompletedReply>(f0)),
            hapax::CompleteReply::AlreadyCompleted => hapax::CompleteReply::AlreadyCompleted,
            hapax::CompleteReply::Conflict => hapax::CompleteReply::Conflict,
            hapax::CompleteReply::Fenced => hapax::CompleteReply::Fenced,
            hapax::CompleteReply::Ignored => hapax::CompleteReply::Ignored,
        }
    }
    fn has_traits() where hapax::CompleteReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + TryFrom<hapax::Reply>, hapax::Reply: From<hapax::CompleteReply> {}
};

const _: () = {
    fn rebuild(it: hapax::Counters) -> hapax::Counters {
        match it {
            hapax::Counters { calls, retries, redirects, connects, cached } => hapax::Counters {
                calls: is::<u64>(calls),
                retries: is::<u64>(retries),
                redirects: is::<u64>(redirects),
                connects: is::<u64>(connects),
                cached: is::<u64>(cached),
            },
        }
    }
    fn has_traits() where hapax::Counters: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn field_address(it: &hapax::Doubt) { is::<&hapax::Address>(&it.address); }
    fn field_token(it: &hapax::Doubt) { is::<&hapax::Token>(&it.token); }
    fn field_attempt(it: &hapax::Doubt) { is::<&u32>(&it.attempt); }
    fn field_since(it: &hapax::Doubt) { is::<&hapax::LogTime>(&it.since); }
    fn field_checkpoint(it: &hapax::Doubt) { is::<&Option<hapax::Blob>>(&it.checkpoint); }
    fn field_label(it: &hapax::Doubt) { is::<&Option<hapax::Label>>(&it.label); }
    fn field_value(it: &hapax::Doubt) { is::<&Option<hapax::Money>>(&it.value); }
    fn field_release_reason(it: &hapax::Doubt) { is::<&Option<String>>(&it.release_reason); }
    fn field_revision(it: &hapax::Doubt) { is::<&Option<u64>>(&it.revision); }
    fn has_traits() where hapax::Doubt: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild<T>(it: hapax::Ending<T>) -> hapax::Ending<T> {
        match it {
            hapax::Ending::Success(f0) => hapax::Ending::Success(is::<T>(f0)),
            hapax::Ending::Rejected(f0) => hapax::Ending::Rejected(is::<T>(f0)),
            hapax::Ending::Error(f0) => hapax::Ending::Error(is::<T>(f0)),
            hapax::Ending::TryAgain(f0) => hapax::Ending::TryAgain(is::<String>(f0)),
            hapax::Ending::Unknown(f0) => hapax::Ending::Unknown(is::<String>(f0)),
        }
    }
    fn has_trait_0<T>(it: hapax::Ending<T>) -> impl Send where T: Send { it }
    fn has_trait_1<T>(it: hapax::Ending<T>) -> impl Sync where T: Sync { it }
    fn has_trait_4<T>(it: hapax::Ending<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_21<T>(it: hapax::Ending<T>) -> impl Clone where T: Clone { it }
    fn has_trait_22<T>(it: hapax::Ending<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_24<T>(it: hapax::Ending<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_25<T>(it: hapax::Ending<T>) -> impl Eq where T: Eq { it }
};

const _: () = {
    fn call_0_code<'this>(a0: &'this hapax::Error) -> hapax::ErrorCode { <hapax::Error>::code(a0) }
    fn call_0_is_definite<'this>(a0: &'this hapax::Error) -> bool { <hapax::Error>::is_definite(a0) }
    fn call_0_text<'this>(a0: &'this hapax::Error) -> &'this str { <hapax::Error>::text(a0) }
    fn call_0_field<'this>(a0: &'this hapax::Error) -> Option<&'this str> { <hapax::Error>::field(a0) }
    fn call_0_is_held_back<'this>(a0: &'this hapax::Error) -> bool { <hapax::Error>::is_held_back(a0) }
    fn has_traits() where hapax::Error: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + std::error::Error + std::fmt::Display + From<hapax::Refusal> + From<hapax::Invalid>, hapax::HoldError: From<hapax::Error> {}
};

const _: () = {
    fn rebuild(it: hapax::ErrorCode) -> hapax::ErrorCode {
        match it {
            hapax::ErrorCode::NotLeader => hapax::ErrorCode::NotLeader,
            hapax::ErrorCode::Unavailable => hapax::ErrorCode::Unavailable,
            hapax::ErrorCode::Deadline => hapax::ErrorCode::Deadline,
            hapax::ErrorCode::TooLate => hapax::ErrorCode::TooLate,
            hapax::ErrorCode::Overloaded => hapax::ErrorCode::Overloaded,
            hapax::ErrorCode::TooLarge => hapax::ErrorCode::TooLarge,
            hapax::ErrorCode::Invalid => hapax::ErrorCode::Invalid,
            hapax::ErrorCode::Unauthenticated => hapax::ErrorCode::Unauthenticated,
            hapax::ErrorCode::Forbidden => hapax::ErrorCode::Forbidden,
            hapax::ErrorCode::Quota => hapax::ErrorCode::Quota,
            hapax::ErrorCode::WrongCluster => hapax::ErrorCode::WrongCluster,
            hapax::ErrorCode::Version => hapax::ErrorCode::Version,
        }
    }
    const _: [hapax::ErrorCode; 12] = hapax::ErrorCode::ALL;
    fn call_0_number(a0: hapax::ErrorCode) -> u16 { <hapax::ErrorCode>::number(a0) }
    fn call_0_name(a0: hapax::ErrorCode) -> &'static str { <hapax::ErrorCode>::name(a0) }
    fn has_traits() where hapax::ErrorCode: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash {}
};

const _: () = {
    fn call_0_recover<L, A>(a0: hapax::Execute, a1: std::time::Duration, a2: L) -> hapax::RecoveringExecute<L> where L: FnOnce(hapax::Doubt) -> A { <hapax::Execute>::recover(a0, a1, a2) }
    fn call_1_revision(a0: hapax::Execute, a1: hapax::Revision) -> hapax::RevisedExecute { <hapax::Execute>::revision(a0, a1) }
    fn call_2_lease(a0: hapax::Execute, a1: std::time::Duration) -> hapax::Execute { <hapax::Execute>::lease(a0, a1) }
    fn call_2_wait(a0: hapax::Execute, a1: std::time::Duration) -> hapax::Execute { <hapax::Execute>::wait(a0, a1) }
    fn call_2_label(a0: hapax::Execute, a1: hapax::Label) -> hapax::Execute { <hapax::Execute>::label(a0, a1) }
    fn call_2_trace(a0: hapax::Execute, a1: hapax::Trace) -> hapax::Execute { <hapax::Execute>::trace(a0, a1) }
    fn call_2_value(a0: hapax::Execute, a1: hapax::Money) -> hapax::Execute { <hapax::Execute>::value(a0, a1) }
    fn call_2_first_sent(a0: hapax::Execute, a1: hapax::LogTime) -> hapax::Execute { <hapax::Execute>::first_sent(a0, a1) }
    fn call_2_first_sent_from_key(a0: hapax::Execute) -> hapax::Execute { <hapax::Execute>::first_sent_from_key(a0) }
    fn call_2_retention(a0: hapax::Execute, a1: std::time::Duration) -> hapax::Execute { <hapax::Execute>::retention(a0, a1) }
    fn call_2_mark_with_claim(a0: hapax::Execute) -> hapax::Execute { <hapax::Execute>::mark_with_claim(a0) }
    fn call_2_cancel_with_caller(a0: hapax::Execute) -> hapax::AttachedExecute { <hapax::Execute>::cancel_with_caller(a0) }
    fn call_2_run<T, E, W, F>(a0: hapax::Execute, a1: W) -> impl Future<Output = Result<hapax::Executed<T>, hapax::ExecuteError<T, E>>> where T: serde::Serialize + serde::de::DeserializeOwned + Send + 'static, E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<T>, E>> + Send + 'static { <hapax::Execute>::run(a0, a1) }
    fn call_2_run_raw<E, W, F>(a0: hapax::Execute, a1: W) -> impl Future<Output = Result<hapax::Executed<hapax::Raw>, hapax::ExecuteError<hapax::Raw, E>>> where E: Send + 'static, W: FnOnce(hapax::Execution) -> F, F: Future<Output = Result<hapax::Ending<hapax::Raw>, E>> + Send + 'static { <hapax::Execute>::run_raw(a0, a1) }
    fn has_traits() where hapax::Execute: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn rebuild<T, E>(it: hapax::ExecuteError<T, E>) -> hapax::ExecuteError<T, E> {
        match it {
            hapax::ExecuteError::Claim(f0) => hapax::ExecuteError::Claim(is::<hapax::Error>(f0)),
            hapax::ExecuteError::Work { error, in_doubt } => hapax::ExecuteError::Work {
                error: is::<E>(error),
                in_doubt: is::<bool>(in_doubt),
            },
            hapax::ExecuteError::Unrecorded { fresh, error } => hapax::ExecuteError::Unrecorded {
                fresh: is::<Box<hapax::Fresh<T>>>(fresh),
                error: is::<hapax::Error>(error),
            },
            hapax::ExecuteError::Undoubted(f0) => hapax::ExecuteError::Undoubted(is::<hapax::HoldError>(f0)),
            hapax::ExecuteError::Interrupted { in_doubt } => hapax::ExecuteError::Interrupted {
                in_doubt: is::<bool>(in_doubt),
            },
            hapax::ExecuteError::Undecoded { replayed, error } => hapax::ExecuteError::Undecoded {
                replayed: is::<Box<hapax::replies::Replayed>>(replayed),
                error: is::<hapax::Error>(error),
            },
        }
    }
    fn has_trait_0<T, E>(it: hapax::ExecuteError<T, E>) -> impl Send where E: Send, T: Send { it }
    fn has_trait_1<T, E>(it: hapax::ExecuteError<T, E>) -> impl Sync where E: Sync, T: Sync { it }
    fn has_trait_4<T, E>(it: hapax::ExecuteError<T, E>) -> impl Unpin where E: Unpin { it }
    fn has_trait_19<T, E>(it: hapax::ExecuteError<T, E>) -> impl std::fmt::Debug where T: std::fmt::Debug, E: std::fmt::Debug { it }
    fn has_trait_20<T, E>(it: hapax::ExecuteError<T, E>) -> impl std::error::Error where hapax::ExecuteError<T, E>: std::fmt::Debug + std::fmt::Display { it }
    fn has_trait_21<T, E>(it: hapax::ExecuteError<T, E>) -> impl std::fmt::Display where E: std::fmt::Display { it }
};

const _: () = {
    fn rebuild<T>(it: hapax::Executed<T>) -> hapax::Executed<T> {
        match it {
            hapax::Executed::Fresh(f0) => hapax::Executed::Fresh(is::<hapax::Fresh<T>>(f0)),
            hapax::Executed::Replayed(f0) => hapax::Executed::Replayed(is::<hapax::Replay<T>>(f0)),
            hapax::Executed::ReplayedWithoutResult(f0) => hapax::Executed::ReplayedWithoutResult(is::<hapax::Replay<hapax::Omitted>>(f0)),
            hapax::Executed::TryAgain(f0) => hapax::Executed::TryAgain(is::<String>(f0)),
            hapax::Executed::Unknown(f0) => hapax::Executed::Unknown(is::<String>(f0)),
            hapax::Executed::InFlight(f0) => hapax::Executed::InFlight(is::<hapax::replies::InFlight>(f0)),
            hapax::Executed::Mismatch(f0) => hapax::Executed::Mismatch(is::<hapax::replies::Mismatch>(f0)),
            hapax::Executed::InDoubt(f0) => hapax::Executed::InDoubt(is::<hapax::replies::InDoubtReply>(f0)),
            hapax::Executed::Spent(f0) => hapax::Executed::Spent(is::<hapax::replies::SpentReply>(f0)),
            hapax::Executed::TooOld => hapax::Executed::TooOld,
            hapax::Executed::Fenced(f0) => hapax::Executed::Fenced(is::<hapax::Fresh<T>>(f0)),
            hapax::Executed::Conflict(f0) => hapax::Executed::Conflict(is::<hapax::Fresh<T>>(f0)),
        }
    }
    fn call_0_outcome<'this, T>(a0: &'this hapax::Executed<T>) -> Option<(hapax::OutcomeClass, &'this T)> { <hapax::Executed<T>>::outcome(a0) }
    fn call_0_is_fresh<'this, T>(a0: &'this hapax::Executed<T>) -> bool { <hapax::Executed<T>>::is_fresh(a0) }
    fn call_0_name<'this, T>(a0: &'this hapax::Executed<T>) -> &'static str { <hapax::Executed<T>>::name(a0) }
    fn has_trait_1<T>(it: hapax::Executed<T>) -> impl Send where T: Send { it }
    fn has_trait_2<T>(it: hapax::Executed<T>) -> impl Sync where T: Sync { it }
    fn has_trait_5<T>(it: hapax::Executed<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_22<T>(it: hapax::Executed<T>) -> impl Clone where T: Clone { it }
    fn has_trait_23<T>(it: hapax::Executed<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_25<T>(it: hapax::Executed<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_26<T>(it: hapax::Executed<T>) -> impl Eq where T: Eq { it }
};

const _: () = {
    fn call_0_address<'this>(a0: &'this hapax::Execution) -> &'this hapax::Address { <hapax::Execution>::address(a0) }
    fn call_0_token<'this>(a0: &'this hapax::Execution) -> hapax::Token { <hapax::Execution>::token(a0) }
    fn call_0_attempt<'this>(a0: &'this hapax::Execution) -> u32 { <hapax::Execution>::attempt(a0) }
    fn call_0_previous<'this>(a0: &'this hapax::Execution) -> Option<u64> { <hapax::Execution>::previous(a0) }
    fn call_0_is_takeover<'this>(a0: &'this hapax::Execution) -> bool { <hapax::Execution>::is_takeover(a0) }
    fn call_0_prior_mark<'this>(a0: &'this hapax::Execution) -> bool { <hapax::Execution>::prior_mark(a0) }
    fn call_0_is_shadow<'this>(a0: &'this hapax::Execution) -> bool { <hapax::Execution>::is_shadow(a0) }
    fn call_0_shadow_of<'this>(a0: &'this hapax::Execution) -> Option<&'this hapax::Reply> { <hapax::Execution>::shadow_of(a0) }
    fn call_0_last_checkpoint<'this>(a0: &'this hapax::Execution) -> Option<&'this hapax::Blob> { <hapax::Execution>::last_checkpoint(a0) }
    fn call_0_last_checkpoint_json<'this, T>(a0: &'this hapax::Execution) -> Result<Option<T>, hapax::Invalid> where T: serde::de::DeserializeOwned { <hapax::Execution>::last_checkpoint_json(a0) }
    fn call_0_checkpoint<'this>(a0: &'this hapax::Execution, a1: impl Into<hapax::Blob>) -> impl Future<Output = Result<(), hapax::HoldError>> { <hapax::Execution>::checkpoint(a0, a1) }
    fn call_0_checkpoint_json<'this, T>(a0: &'this hapax::Execution, a1: &T) -> impl Future<Output = Result<(), hapax::HoldError>> where T: serde::Serialize { <hapax::Execution>::checkpoint_json(a0, a1) }
    fn call_0_mark<'this>(a0: &'this hapax::Execution) -> impl Future<Output = Result<(), hapax::HoldError>> + Send { <hapax::Execution>::mark(a0) }
    fn call_0_lease_left<'this>(a0: &'this hapax::Execution) -> std::time::Duration { <hapax::Execution>::lease_left(a0) }
    fn call_0_is_lost<'this>(a0: &'this hapax::Execution) -> bool { <hapax::Execution>::is_lost(a0) }
    fn call_0_lost<'this>(a0: &'this hapax::Execution) -> impl Future<Output = ()> + Send { <hapax::Execution>::lost(a0) }
    fn has_traits() where hapax::Execution: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::FieldDigest) -> hapax::FieldDigest {
        match it {
            hapax::FieldDigest { name, digest } => hapax::FieldDigest {
                name: is::<String>(name),
                digest: is::<[u8; 32]>(digest),
            },
        }
    }
    fn has_traits() where hapax::FieldDigest: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    const _: &str = hapax::Fields::EXACT;
    fn call_0_new(a0: Vec<hapax::FieldDigest>) -> Result<hapax::Fields, hapax::Invalid> { <hapax::Fields>::new(a0) }
    fn call_0_with_exact(a0: hapax::Fields, a1: [u8; 32]) -> hapax::Fields { <hapax::Fields>::with_exact(a0, a1) }
    fn call_0_exact<'this>(a0: &'this hapax::Fields) -> Option<&'this [u8; 32]> { <hapax::Fields>::exact(a0) }
    fn call_0_as_slice<'this>(a0: &'this hapax::Fields) -> &'this [hapax::FieldDigest] { <hapax::Fields>::as_slice(a0) }
    fn call_0_entries<'this>(a0: &'this hapax::Fields) -> &'this [hapax::FieldDigest] { <hapax::Fields>::entries(a0) }
    fn call_0_is_empty<'this>(a0: &'this hapax::Fields) -> bool { <hapax::Fields>::is_empty(a0) }
    fn has_traits() where hapax::Fields: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq + TryFrom<Vec<hapax::FieldDigest>> {}
};

const _: () = {
    fn rebuild<T>(it: hapax::Finding<T>) -> hapax::Finding<T> {
        match it {
            hapax::Finding::Success(f0) => hapax::Finding::Success(is::<T>(f0)),
            hapax::Finding::Rejected(f0) => hapax::Finding::Rejected(is::<T>(f0)),
            hapax::Finding::NothingHappened => hapax::Finding::NothingHappened,
            hapax::Finding::Unknown => hapax::Finding::Unknown,
            other => other,
        }
    }
    fn has_trait_0<T>(it: hapax::Finding<T>) -> impl Send where T: Send { it }
    fn has_trait_1<T>(it: hapax::Finding<T>) -> impl Sync where T: Sync { it }
    fn has_trait_4<T>(it: hapax::Finding<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_21<T>(it: hapax::Finding<T>) -> impl Clone where T: Clone { it }
    fn has_trait_22<T>(it: hapax::Finding<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_24<T>(it: hapax::Finding<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_25<T>(it: hapax::Finding<T>) -> impl Eq where T: Eq { it }
};

const _: () = {
    fn rebuild(it: hapax::Fingerprint) -> hapax::Fingerprint {
        match it {
            hapax::Fingerprint { algorithm, digest } => hapax::Fingerprint {
                algorithm: is::<u8>(algorithm),
                digest: is::<[u8; 32]>(digest),
            },
        }
    }
    const _: u8 = hapax::Fingerprint::ALGORITHM_NONE;
    const _: u8 = hapax::Fingerprint::ALGORITHM_SHA256_BYTES;
    const _: u8 = hapax::Fingerprint::ALGORITHM_SHA256_JSON;
    const _: u8 = hapax::Fingerprint::ALGORITHM_SHA256_JSON_PAIRED;
    const _: u8 = hapax::Fingerprint::ALGORITHM_OPAQUE;
    const _: hapax::Fingerprint = hapax::Fingerprint::EMPTY;
    fn call_0_paired(a0: &[u8; 32], a1: &[u8; 32]) -> hapax::Fingerprint { <hapax::Fingerprint>::paired(a0, a1) }
    fn has_traits() where hapax::Fingerprint: Send + Sync + Unpin + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::ForgetReply) -> hapax::ForgetReply {
        match it {
            hapax::ForgetReply::Forgotten => hapax::ForgetReply::Forgotten,
            hapax::ForgetReply::Changed => hapax::ForgetReply::Changed,
            hapax::ForgetReply::Ignored => hapax::ForgetReply::Ignored,
        }
    }
    fn has_traits() where hapax::ForgetReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + TryFrom<hapax::Reply>, hapax::Reply: From<hapax::ForgetReply> {}
};

const _: () = {
    fn rebuild<T>(it: hapax::Fresh<T>) -> hapax::Fresh<T> {
        match it {
            hapax::Fresh { class, value, token, attempt, late, expires_at, shadow_of, witness } => hapax::Fresh {
                class: is::<hapax::OutcomeClass>(class),
                value: is::<T>(value),
                token: is::<hapax::Token>(token),
                attempt: is::<u32>(attempt),
                late: is::<bool>(late),
                expires_at: is::<Option<hapax::LogTime>>(expires_at),
                shadow_of: is::<Option<hapax::Reply>>(shadow_of),
                witness: is::<Option<hapax::Witness>>(witness),
            },
        }
    }
    fn has_trait_0<T>(it: hapax::Fresh<T>) -> impl Send where T: Send { it }
    fn has_trait_1<T>(it: hapax::Fresh<T>) -> impl Sync where T: Sync { it }
    fn has_trait_4<T>(it: hapax::Fresh<T>) -> impl Unpin where T: Unpin { it }
    fn has_trait_21<T>(it: hapax::Fresh<T>) -> impl Clone where T: Clone { it }
    fn has_trait_22<T>(it: hapax::Fresh<T>) -> impl std::fmt::Debug where T: std::fmt::Debug { it }
    fn has_trait_24<T>(it: hapax::Fresh<T>) -> impl PartialEq where T: PartialEq { it }
    fn has_trait_25<T>(it: hapax::Fresh<T>) -> impl Eq where T: Eq { it }
};

const _: () = {
    fn rebuild(it: hapax::GetReply) -> hapax::GetReply {
        match it {
            hapax::GetReply::State(f0) => hapax::GetReply::State(is::<Box<hapax::View>>(f0)),
        }
    }
    fn has_traits() where hapax::GetReply: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + TryFrom<hapax::Reply>, hapax::Reply: From<hapax::GetReply> {}
};

const _: () = {
    fn rebuild(it: hapax::HoldError) -> hapax::HoldError {
        match it {
            hapax::HoldError::Lost => hapax::HoldError::Lost,
            hapax::HoldError::Call(f0) => hapax::HoldError::Call(is::<hapax::Error>(f0)),
        }
    }
    fn has_traits() where hapax::HoldError: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + std::error::Error + std::fmt::Display + From<hapax::Error> {}
};

const _: () = {
    fn call_0_ask<'this>(a0: &'this mut hapax::Inspector, a1: &[u8]) -> impl Future<Output = Result<bytes::Bytes, hapax::Error>> + Send { <hapax::Inspector>::ask(a0, a1) }
    fn has_traits() where hapax::Inspector: Send + Unpin + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::Invalid) -> hapax::Invalid {
        match it {
            hapax::Invalid { field, why } => hapax::Invalid {
                field: is::<&'static str>(field),
                why: is::<&'static str>(why),
            },
        }
    }
    fn call_0_new(a0: &'static str, a1: &'static str) -> hapax::Invalid { <hapax::Invalid>::new(a0, a1) }
    fn has_traits() where hapax::Invalid: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::error::Error + std::fmt::Display, hapax::Refusal: From<hapax::Invalid> {}
};

const _: () = {
    fn call_0_new(a0: impl Into<Vec<u8>>) -> Result<hapax::Key, hapax::Invalid> { <hapax::Key>::new(a0) }
    fn call_0_as_bytes<'this>(a0: &'this hapax::Key) -> &'this [u8] { <hapax::Key>::as_bytes(a0) }
    fn has_traits() where hapax::Key: Send + Sync + Unpin + Clone + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + std::fmt::Debug + TryFrom<Vec<u8>> {}
};

const _: () = {
    fn call_0_new(a0: impl Into<String>) -> Result<hapax::Label, hapax::Invalid> { <hapax::Label>::new(a0) }
    fn call_0_as_str<'this>(a0: &'this hapax::Label) -> &'this str { <hapax::Label>::as_str(a0) }
    fn call_0_is_empty<'this>(a0: &'this hapax::Label) -> bool { <hapax::Label>::is_empty(a0) }
    fn has_traits() where hapax::Label: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + TryFrom<String> + std::fmt::Display {}
};

const _: () = {
    fn call_0_new(a0: hapax::Tenant) -> hapax::ListRequest { <hapax::ListRequest>::new(a0) }
    fn call_0_operation(a0: hapax::ListRequest, a1: hapax::Operation) -> hapax::ListRequest { <hapax::ListRequest>::operation(a0, a1) }
    fn call_0_state(a0: hapax::ListRequest, a1: hapax::StateKind) -> hapax::ListRequest { <hapax::ListRequest>::state(a0, a1) }
    fn call_0_page(a0: hapax::ListRequest, a1: u32) -> hapax::ListRequest { <hapax::ListRequest>::page(a0, a1) }
    fn has_traits() where hapax::ListRequest: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn call_0_next<'this>(a0: &'this mut hapax::Listing) -> impl Future<Output = Option<Result<hapax::ShardPage, (u32, hapax::Error)>>> + Send { <hapax::Listing>::next(a0) }
    fn call_0_rows(a0: hapax::Listing, a1: usize) -> impl Future<Output = (Vec<hapax::view::Row>, Vec<(u32, hapax::Error)>)> + Send { <hapax::Listing>::rows(a0, a1) }
    fn has_traits() where hapax::Listing: Send + Unpin {}
};

const _: () = {
    fn rebuild(it: hapax::LogTime) -> hapax::LogTime {
        match it {
            hapax::LogTime(f0) => hapax::LogTime(is::<u64>(f0)),
        }
    }
    const _: hapax::LogTime = hapax::LogTime::ZERO;
    fn call_0_after(a0: hapax::LogTime, a1: u64) -> hapax::LogTime { <hapax::LogTime>::after(a0, a1) }
    fn call_0_left_at(a0: hapax::LogTime, a1: hapax::LogTime) -> u64 { <hapax::LogTime>::left_at(a0, a1) }
    fn call_0_has_passed_at(a0: hapax::LogTime, a1: hapax::LogTime) -> bool { <hapax::LogTime>::has_passed_at(a0, a1) }
    fn has_traits() where hapax::LogTime: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + Default + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + std::fmt::Display {}
};

const _: () = {
    fn rebuild(it: hapax::Metadata) -> hapax::Metadata {
        match it {
            hapax::Metadata { content_type, status, headers } => hapax::Metadata {
                content_type: is::<Option<String>>(content_type),
                status: is::<Option<u16>>(status),
                headers: is::<Vec<(String, String)>>(headers),
            },
        }
    }
    fn call_0_size_bytes<'this>(a0: &'this hapax::Metadata) -> usize { <hapax::Metadata>::size_bytes(a0) }
    fn has_traits() where hapax::Metadata: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq {}
};

const _: () = {
    fn call_0_new(a0: u64, a1: [u8; 3]) -> Result<hapax::Money, hapax::Invalid> { <hapax::Money>::new(a0, a1) }
    fn call_0_minor_units<'this>(a0: &'this hapax::Money) -> u64 { <hapax::Money>::minor_units(a0) }
    fn call_0_currency<'this>(a0: &'this hapax::Money) -> &'this str { <hapax::Money>::currency(a0) }
    fn has_traits() where hapax::Money: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash + TryFrom<(u64, [u8; 3])> {}
};

const _: () = {
    fn rebuild(it: hapax::NodeReport) -> hapax::NodeReport {
        match it {
            hapax::NodeReport { client_addr, name, status } => hapax::NodeReport {
                client_addr: is::<String>(client_addr),
                name: is::<String>(name),
                status: is::<Result<hapax::status::NodeStatus, hapax::Error>>(status),
            },
        }
    }
    fn has_traits() where hapax::NodeReport: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn call_0_as_bytes<'this>(a0: &'this hapax::Nonce) -> &'this [u8; 16] { <hapax::Nonce>::as_bytes(a0) }
    fn has_traits() where hapax::Nonce: Send + Sync + Unpin + Clone + Copy + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + TryFrom<[u8; 16]> + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::Omitted) -> hapax::Omitted {
        match it {
            hapax::Omitted { length, digest } => hapax::Omitted {
                length: is::<u64>(length),
                digest: is::<[u8; 32]>(digest),
            },
        }
    }
    fn has_traits() where hapax::Omitted: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn call_0_new(a0: impl Into<String>) -> Result<hapax::Operation, hapax::Invalid> { <hapax::Operation>::new(a0) }
    fn call_0_as_str<'this>(a0: &'this hapax::Operation) -> &'this str { <hapax::Operation>::as_str(a0) }
    fn has_traits() where hapax::Operation: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + TryFrom<String> {}
};

const _: () = {
    fn rebuild(it: hapax::Outcome) -> hapax::Outcome {
        match it {
            hapax::Outcome { class, result, metadata } => hapax::Outcome {
                class: is::<hapax::OutcomeClass>(class),
                result: is::<hapax::Payload>(result),
                metadata: is::<hapax::Metadata>(metadata),
            },
        }
    }
    fn call_0_digest<'this>(a0: &'this hapax::Outcome) -> [u8; 16] { <hapax::Outcome>::digest(a0) }
    fn call_1_size_bytes<'this>(a0: &'this hapax::Outcome) -> usize { <hapax::Outcome>::size_bytes(a0) }
    fn call_1_format<'this>(a0: &'this hapax::Outcome) -> u8 { <hapax::Outcome>::format(a0) }
    fn has_traits() where hapax::Outcome: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::OutcomeClass) -> hapax::OutcomeClass {
        match it {
            hapax::OutcomeClass::Success => hapax::OutcomeClass::Success,
            hapax::OutcomeClass::Rejected => hapax::OutcomeClass::Rejected,
            hapax::OutcomeClass::Error => hapax::OutcomeClass::Error,
        }
    }
    fn call_0_name(a0: hapax::OutcomeClass) -> &'static str { <hapax::OutcomeClass>::name(a0) }
    fn has_traits() where hapax::OutcomeClass: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::hash::Hash {}
};

const _: () = {
    fn rebuild(it: hapax::Payload) -> hapax::Payload {
        match it {
            hapax::Payload::Kept(f0) => hapax::Payload::Kept(is::<hapax::Blob>(f0)),
            hapax::Payload::Omitted(f0) => hapax::Payload::Omitted(is::<hapax::Omitted>(f0)),
        }
    }
    fn call_0_kept<'this>(a0: &'this hapax::Payload) -> Option<&'this hapax::Blob> { <hapax::Payload>::kept(a0) }
    fn call_0_size_bytes<'this>(a0: &'this hapax::Payload) -> usize { <hapax::Payload>::size_bytes(a0) }
    fn has_trait_24<B>(it: hapax::Payload) -> impl From<B> where B: Into<hapax::Blob> { it }
    fn has_traits() where hapax::Payload: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::Raw) -> hapax::Raw {
        match it {
            hapax::Raw { result, metadata } => hapax::Raw {
                result: is::<hapax::Blob>(result),
                metadata: is::<hapax::Metadata>(metadata),
            },
        }
    }
    fn has_trait_27<B>(it: hapax::Raw) -> impl From<B> where B: Into<hapax::Blob> { it }
    fn has_traits() where hapax::Raw: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq {}
};

const _: () = {
    fn call_0_new(a0: impl Into<String>) -> Result<hapax::Reason, hapax::Invalid> { <hapax::Reason>::new(a0) }
    fn call_0_as_str<'this>(a0: &'this hapax::Reason) -> &'this str { <hapax::Reason>::as_str(a0) }
    fn call_0_is_empty<'this>(a0: &'this hapax::Reason) -> bool { <hapax::Reason>::is_empty(a0) }
    fn has_traits() where hapax::Reason: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq + PartialOrd + Ord + std::hash::Hash + TryFrom<String> + std::fmt::Display {}
};

const _: () = {
    fn call_0_run<T, X, A>(a0: hapax::Reconcile, a1: impl FnMut(hapax::Doubt) -> A) -> impl Future<Output = Result<hapax::Reconciled, hapax::Error>> where T: serde::Serialize + serde::de::DeserializeOwned, X: std::fmt::Display, A: Future<Output = Result<hapax::Finding<T>, X>> { <hapax::Reconcile>::run(a0, a1) }
    fn call_0_run_raw<X, A>(a0: hapax::Reconcile, a1: impl FnMut(hapax::Doubt) -> A) -> impl Future<Output = Result<hapax::Reconciled, hapax::Error>> where X: std::fmt::Display, A: Future<Output = Result<hapax::Finding<hapax::Raw>, X>> { <hapax::Reconcile>::run_raw(a0, a1) }
    fn has_traits() where hapax::Reconcile: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};
