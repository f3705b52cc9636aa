//! Uses of `hapax_client::layer`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn call_0_new<B>(a0: B) -> hapax::layer::Body where B: http_body::Body<Data = bytes::Bytes> + Send + 'static, B::Error: Into<hapax::layer::BoxError> { <hapax::layer::Body>::new(a0) }
    fn has_traits() where hapax::layer::Body: Send + Unpin + std::fmt::Debug + From<bytes::Bytes> + http_body::Body {}
};

const _: () = {
    fn is_alias(it: hapax::layer::BoxError) { is::<Box<dyn std::error::Error + Send + Sync>>(it); }
};

const _: () = {
    fn has_traits() where hapax::layer::Caller: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    fn call_0_header(a0: http::HeaderName) -> hapax::layer::FirstSentFrom { <hapax::layer::FirstSentFrom>::header(a0) }
    fn call_0_key() -> hapax::layer::FirstSentFrom { <hapax::layer::FirstSentFrom>::key() }
    fn call_0_function(a0: impl Fn(&http::request::Parts, &[u8]) -> Option<hapax::LogTime> + Send + Sync + 'static) -> hapax::layer::FirstSentFrom { <hapax::layer::FirstSentFrom>::function(a0) }
    fn has_traits() where hapax::layer::FirstSentFrom: Send + Sync + Unpin + Clone + Default + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::layer::Handled) -> hapax::layer::Handled {
        match it {
            hapax::layer::Handled::Success => hapax::layer::Handled::Success,
            hapax::layer::Handled::Rejected => hapax::layer::Handled::Rejected,
            hapax::layer::Handled::Error => hapax::layer::Handled::Error,
            hapax::layer::Handled::Released => hapax::layer::Handled::Released,
            hapax::layer::Handled::Unknown => hapax::layer::Handled::Unknown,
            hapax::layer::Handled::Replayed => hapax::layer::Handled::Replayed,
            hapax::layer::Handled::Gone => hapax::layer::Handled::Gone,
            hapax::layer::Handled::InFlight => hapax::layer::Handled::InFlight,
            hapax::layer::Handled::InDoubt => hapax::layer::Handled::InDoubt,
            hapax::layer::Handled::Mismatch => hapax::layer::Handled::Mismatch,
            hapax::layer::Handled::Refused => hapax::layer::Handled::Refused,
            hapax::layer::Handled::Unavailable => hapax::layer::Handled::Unavailable,
            hapax::layer::Handled::Unprotected => hapax::layer::Handled::Unprotected,
            hapax::layer::Handled::WithoutKey => hapax::layer::Handled::WithoutKey,
            hapax::layer::Handled::Grpc => hapax::layer::Handled::Grpc,
        }
    }
    const _: [hapax::layer::Handled; 15] = hapax::layer::Handled::ALL;
    fn call_0_name(a0: hapax::layer::Handled) -> &'static str { <hapax::layer::Handled>::name(a0) }
    fn has_traits() where hapax::layer::Handled: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn call_0_has_key_of<'this, S>(a0: &'this hapax::layer::Idempotency<S>, a1: &http::request::Parts) -> impl Future<Output = Result<bool, hapax::layer::Problem>> { <hapax::layer::Idempotency<S>>::has_key_of(a0, a1) }
    fn has_trait_1<S>(it: hapax::layer::Idempotency<S>) -> impl Send where S: Send { it }
    fn has_trait_2<S>(it: hapax::layer::Idempotency<S>) -> impl Sync where S: Sync { it }
    fn has_trait_5<S>(it: hapax::layer::Idempotency<S>) -> impl Unpin where S: Unpin { it }
    fn has_trait_20<S>(it: hapax::layer::Idempotency<S>) -> impl Clone where S: Clone { it }
    fn has_trait_21<S>(it: hapax::layer::Idempotency<S>) -> impl std::fmt::Debug where S: std::fmt::Debug { it }
    fn has_trait_22<S, Q, R>(it: hapax::layer::Idempotency<S>) -> impl tower_service::Service<http::Request<Q>> where S: tower_service::Service<http::Request<hapax::layer::Body>, Response = http::Response<R>> + Clone + Send + 'static, S::Future: Send + 'static, S::Error: Send + 'static, Q: http_body::Body<Data = bytes::Bytes> + Send + 'static, Q::Error: Into<hapax::layer::BoxError>, R: http_body::Body<Data = bytes::Bytes> + Send + 'static, R::Error: Into<hapax::layer::BoxError> { it }
};

const _: () = {
    fn call_0_new(a0: hapax::Client, a1: &str) -> hapax::layer::IdempotencyLayer<hapax::layer::NoCaller> { <hapax::layer::IdempotencyLayer<hapax::layer::NoCaller>>::new(a0, a1) }
    fn call_0_caller(a0: hapax::layer::IdempotencyLayer<hapax::layer::NoCaller>, a1: impl Fn(&http::request::Parts) -> Result<hapax::Tenant, hapax::Invalid> + Send + Sync + 'static) -> hapax::layer::IdempotencyLayer { <hapax::layer::IdempotencyLayer<hapax::layer::NoCaller>>::caller(a0, a1) }
    fn call_1_operation<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: &str) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::operation(a0, a1) }
    fn call_1_methods<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: impl IntoIterator<Item = http::Method>) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::methods(a0, a1) }
    fn call_1_optional_key<C>(a0: hapax::layer::IdempotencyLayer<C>) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::optional_key(a0) }
    fn call_1_key_from<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: hapax::layer::KeyFrom) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::key_from(a0, a1) }
    fn call_1_first_sent_from<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: hapax::layer::FirstSentFrom) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::first_sent_from(a0, a1) }
    fn call_1_webhook<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: hapax::layer::Webhook, a2: hapax::layer::OnFailure) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::webhook(a0, a1, a2) }
    fn call_1_recover<C, F>(a0: hapax::layer::IdempotencyLayer<C>, a1: std::time::Duration, a2: impl Fn(http::Request<bytes::Bytes>, hapax::Doubt) -> F + Send + Sync + 'static) -> hapax::layer::IdempotencyLayer<C> where F: Future<Output = Result<hapax::Finding<http::Response<bytes::Bytes>>, hapax::layer::BoxError>> + Send + 'static { <hapax::layer::IdempotencyLayer<C>>::recover(a0, a1, a2) }
    fn call_1_only<C, P>(a0: hapax::layer::IdempotencyLayer<C>, a1: impl IntoIterator<Item = P>) -> hapax::layer::IdempotencyLayer<C> where P: Into<String> { <hapax::layer::IdempotencyLayer<C>>::only(a0, a1) }
    fn call_1_ignore<C, P>(a0: hapax::layer::IdempotencyLayer<C>, a1: impl IntoIterator<Item = P>) -> hapax::layer::IdempotencyLayer<C> where P: Into<String> { <hapax::layer::IdempotencyLayer<C>>::ignore(a0, a1) }
    fn call_1_fingerprint_header<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: http::HeaderName) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::fingerprint_header(a0, a1) }
    fn call_1_shed_within<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: std::time::Duration) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::shed_within(a0, a1) }
    fn call_1_outcome<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: http::StatusCode, a2: hapax::layer::Outcome) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::outcome(a0, a1, a2) }
    fn call_1_keep_header<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: http::HeaderName) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::keep_header(a0, a1) }
    fn call_1_drop_header<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: http::HeaderName) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::drop_header(a0, a1) }
    fn call_1_origins<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: hapax::layer::Origins) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::origins(a0, a1) }
    fn call_1_request_bytes<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: usize) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::request_bytes(a0, a1) }
    fn call_1_pass_when_unavailable<C>(a0: hapax::layer::IdempotencyLayer<C>) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::pass_when_unavailable(a0) }
    fn call_1_warn<C>(a0: hapax::layer::IdempotencyLayer<C>) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::warn(a0) }
    fn call_1_answer_within<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: std::time::Duration) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::answer_within(a0, a1) }
    fn call_1_give_up<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: std::time::Duration) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::give_up(a0, a1) }
    fn call_1_body_memory<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: usize) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::body_memory(a0, a1) }
    fn call_1_watch<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: impl Fn(&hapax::layer::Report) + Send + Sync + 'static) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::watch(a0, a1) }
    fn has_trait_2<C>(it: hapax::layer::IdempotencyLayer<C>) -> impl Send where C: Send { it }
    fn has_trait_3<C>(it: hapax::layer::IdempotencyLayer<C>) -> impl Sync where C: Sync { it }
    fn has_trait_6<C>(it: hapax::layer::IdempotencyLayer<C>) -> impl Unpin where C: Unpin { it }
    fn has_trait_21<C>(it: hapax::layer::IdempotencyLayer<C>) -> impl Clone where C: Clone { it }
    fn has_trait_22<C>(it: hapax::layer::IdempotencyLayer<C>) -> impl std::fmt::Debug where C: std::fmt::Debug { it }
    fn has_trait_23<S>(it: hapax::layer::IdempotencyLayer) -> impl tower_layer::Layer<S> { it }
};

const _: () = {
    fn call_0_header(a0: http::HeaderName) -> hapax::layer::KeyFrom { <hapax::layer::KeyFrom>::header(a0) }
    fn call_0_json(a0: &str) -> hapax::layer::KeyFrom { <hapax::layer::KeyFrom>::json(a0) }
    fn call_0_form(a0: &str) -> hapax::layer::KeyFrom { <hapax::layer::KeyFrom>::form(a0) }
    fn call_0_path(a0: &str, a1: &str) -> hapax::layer::KeyFrom { <hapax::layer::KeyFrom>::path(a0, a1) }
    fn call_0_function(a0: impl Fn(&http::request::Parts, &[u8]) -> Option<Vec<u8>> + Send + Sync + 'static) -> hapax::layer::KeyFrom { <hapax::layer::KeyFrom>::function(a0) }
    fn has_traits() where hapax::layer::KeyFrom: Send + Sync + Unpin + Clone + Default + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::layer::KeyPresence) -> hapax::layer::KeyPresence {
        match it {
            hapax::layer::KeyPresence::Present => hapax::layer::KeyPresence::Present,
            hapax::layer::KeyPresence::Missing => hapax::layer::KeyPresence::Missing,
            hapax::layer::KeyPresence::Invalid => hapax::layer::KeyPresence::Invalid,
            other => other,
        }
    }
    const _: &[hapax::layer::KeyPresence] = hapax::layer::KeyPresence::ALL;
    fn call_0_name(a0: hapax::layer::KeyPresence) -> &'static str { <hapax::layer::KeyPresence>::name(a0) }
    fn has_traits() where hapax::layer::KeyPresence: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn rebuild(it: hapax::layer::NoCaller) -> hapax::layer::NoCaller {
        match it {
            hapax::layer::NoCaller => hapax::layer::NoCaller,
        }
    }
    fn has_traits() where hapax::layer::NoCaller: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::layer::OnFailure) -> hapax::layer::OnFailure {
        match it {
            hapax::layer::OnFailure::Retry => hapax::layer::OnFailure::Retry,
            hapax::layer::OnFailure::InDoubt => hapax::layer::OnFailure::InDoubt,
            other => other,
        }
    }
    fn has_traits() where hapax::layer::OnFailure: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn call_0_new<O>(a0: impl IntoIterator<Item = O>) -> Result<hapax::layer::Origins, hapax::Invalid> where O: AsRef<str> { <hapax::layer::Origins>::new(a0) }
    fn call_0_allow<'this>(a0: &'this hapax::layer::Origins, a1: Option<&http::HeaderValue>, a2: &mut http::Response<hapax::layer::Body>) -> () { <hapax::layer::Origins>::allow(a0, a1, a2) }
    fn has_traits() where hapax::layer::Origins: Send + Sync + Unpin + Clone + std::fmt::Debug + Default {}
};

const _: () = {
    fn rebuild(it: hapax::layer::Outcome) -> hapax::layer::Outcome {
        match it {
            hapax::layer::Outcome::Success => hapax::layer::Outcome::Success,
            hapax::layer::Outcome::Rejected => hapax::layer::Outcome::Rejected,
            hapax::layer::Outcome::Error => hapax::layer::Outcome::Error,
            hapax::layer::Outcome::Release => hapax::layer::Outcome::Release,
            hapax::layer::Outcome::InDoubt => hapax::layer::Outcome::InDoubt,
            other => other,
        }
    }
    fn call_0_by_name(a0: &str) -> Option<hapax::layer::Outcome> { <hapax::layer::Outcome>::by_name(a0) }
    fn has_traits() where hapax::layer::Outcome: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    const _: &str = hapax::layer::PROBLEMS_PATH;
};

const _: () = {
    fn call_0_new(a0: http::StatusCode, a1: &str, a2: &str) -> hapax::layer::Problem { <hapax::layer::Problem>::new(a0, a1, a2) }
    fn call_0_invalid(a0: &str, a1: &str) -> hapax::layer::Problem { <hapax::layer::Problem>::invalid(a0, a1) }
    fn call_0_indefinite(a0: hapax::layer::Problem) -> hapax::layer::Problem { <hapax::layer::Problem>::indefinite(a0) }
    fn call_0_key_fault<'this>(a0: &'this hapax::layer::Problem) -> Option<hapax::layer::KeyPresence> { <hapax::layer::Problem>::key_fault(a0) }
    fn call_0_retry_after_ms(a0: hapax::layer::Problem, a1: u64) -> hapax::layer::Problem { <hapax::layer::Problem>::retry_after_ms(a0, a1) }
    fn call_0_into_response(a0: hapax::layer::Problem) -> http::Response<hapax::layer::Body> { <hapax::layer::Problem>::into_response(a0) }
    fn call_0_into_bytes(a0: hapax::layer::Problem) -> http::Response<bytes::Bytes> { <hapax::layer::Problem>::into_bytes(a0) }
    fn has_traits() where hapax::layer::Problem: Send + Sync + Unpin + std::fmt::Debug {}
};

const _: () = {
    fn field_handled(it: &hapax::layer::Report) { is::<&hapax::layer::Handled>(&it.handled); }
    fn field_added(it: &hapax::layer::Report) { is::<&Option<std::time::Duration>>(&it.added); }
    fn field_would(it: &hapax::layer::Report) { is::<&Option<&'static str>>(&it.would); }
    fn field_fallback(it: &hapax::layer::Report) { is::<&Option<&'static str>>(&it.fallback); }
    fn field_key(it: &hapax::layer::Report) { is::<&Option<hapax::layer::KeyPresence>>(&it.key); }
    fn has_traits() where hapax::layer::Report: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::layer::Webhook) -> hapax::layer::Webhook {
        match it {
            hapax::layer::Webhook::Stripe => hapax::layer::Webhook::Stripe,
            hapax::layer::Webhook::GitHub => hapax::layer::Webhook::GitHub,
            hapax::layer::Webhook::Shopify => hapax::layer::Webhook::Shopify,
            hapax::layer::Webhook::Standard => hapax::layer::Webhook::Standard,
            other => other,
        }
    }
    fn has_traits() where hapax::layer::Webhook: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq {}
};

const _: () = {
    fn call_can_be_dropped(a0: &http::HeaderName) -> bool { hapax::layer::can_be_dropped(a0) }
};

const _: () = {
    fn call_can_be_kept(a0: &http::HeaderName) -> bool { hapax::layer::can_be_kept(a0) }
};

const _: () = {
    fn call_explain(a0: &str) -> Option<&'static str> { hapax::layer::explain(a0) }
};

const _: () = {
    fn call_overrides(a0: &http::request::Parts) -> Vec<http::Method> { hapax::layer::method_overrides(a0) }
};

const _: () = {
    fn call_authorization(a0: &http::request::Parts, a1: &str) -> Result<hapax::Tenant, hapax::Invalid> { hapax::layer::caller::authorization(a0, a1) }
};

const _: () = {
    fn call_header(a0: &http::request::Parts, a1: &str, a2: &str) -> Result<hapax::Tenant, hapax::Invalid> { hapax::layer::caller::header(a0, a1, a2) }
};

const _: () = {
    fn call_one(a0: &str) -> Result<hapax::Tenant, hapax::Invalid> { hapax::layer::caller::one(a0) }
};

const _: () = {
    fn call_with_headers(a0: &http::request::Parts, a1: &str, a2: hapax::Tenant, a3: &[impl AsRef<str>]) -> Result<hapax::Tenant, hapax::Invalid> { hapax::layer::caller::with_headers(a0, a1, a2, a3) }
};
