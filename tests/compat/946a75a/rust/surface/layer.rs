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
    fn has_trait_0<S>(it: hapax::layer::Idempotency<S>) -> impl Send where S: Send { it }
    fn has_trait_1<S>(it: hapax::layer::Idempotency<S>) -> impl Sync where S: Sync { it }
    fn has_trait_4<S>(it: hapax::layer::Idempotency<S>) -> impl Unpin where S: Unpin { it }
    fn has_trait_19<S>(it: hapax::layer::Idempotency<S>) -> impl Clone where S: Clone { it }
    fn has_trait_20<S>(it: hapax::layer::Idempotency<S>) -> impl std::fmt::Debug where S: std::fmt::Debug { it }
    fn has_trait_21<S, Q, R>(it: hapax::layer::Idempotency<S>) -> impl tower_service::Service<http::Request<Q>> where S: tower_service::Service<http::Request<hapax::layer::Body>, Response = http::Response<R>> + Clone + Send + 'static, S::Future: Send + 'static, S::Error: Send + 'static, Q: http_body::Body<Data = bytes::Bytes> + Send + 'static, Q::Error: Into<hapax::layer::BoxError>, R: http_body::Body<Data = bytes::Bytes> + Send + 'static, R::Error: Into<hapax::layer::BoxError> { it }
};

const _: () = {
    fn call_0_new(a0: hapax::Client, a1: &str) -> hapax::layer::IdempotencyLayer<hapax::layer::NoCaller> { <hapax::layer::IdempotencyLayer<hapax::layer::NoCaller>>::new(a0, a1) }
    fn call_0_caller(a0: hapax::layer::IdempotencyLayer<hapax::layer::NoCaller>, a1: impl Fn(&http::request::Parts) -> Result<hapax::Tenant, hapax::Invalid> + Send + Sync + 'static) -> hapax::layer::IdempotencyLayer { <hapax::layer::IdempotencyLayer<hapax::layer::NoCaller>>::caller(a0, a1) }
    fn call_1_operation<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: &str) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::operation(a0, a1) }
    fn call_1_methods<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: impl IntoIterator<Item = http::Method>) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::methods(a0, a1) }
    fn call_1_optional_key<C>(a0: hapax::layer::IdempotencyLayer<C>) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::optional_key(a0) }
    fn call_1_only<C, P>(a0: hapax::layer::IdempotencyLayer<C>, a1: impl IntoIterator<Item = P>) -> hapax::layer::IdempotencyLayer<C> where P: Into<String> { <hapax::layer::IdempotencyLayer<C>>::only(a0, a1) }
    fn call_1_ignore<C, P>(a0: hapax::layer::IdempotencyLayer<C>, a1: impl IntoIterator<Item = P>) -> hapax::layer::IdempotencyLayer<C> where P: Into<String> { <hapax::layer::IdempotencyLayer<C>>::ignore(a0, a1) }
    fn call_1_keep_header<C>(a0: hapax::layer::IdempotencyLayer<C>, a1: http::HeaderName) -> hapax::layer::IdempotencyLayer<C> { <hapax::layer::IdempotencyLayer<C>>::keep_header(a0, a1) }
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
    fn rebuild(it: hapax::layer::NoCaller) -> hapax::layer::NoCaller {
        match it {
            hapax::layer::NoCaller => hapax::layer::NoCaller,
        }
    }
    fn has_traits() where hapax::layer::NoCaller: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug {}
};

const _: () = {
    fn call_0_new(a0: http::StatusCode, a1: &str, a2: &str) -> hapax::layer::Problem { <hapax::layer::Problem>::new(a0, a1, a2) }
    fn call_0_indefinite(a0: hapax::layer::Problem) -> hapax::layer::Problem { <hapax::layer::Problem>::indefinite(a0) }
    fn call_0_retry_after_ms(a0: hapax::layer::Problem, a1: u64) -> hapax::layer::Problem { <hapax::layer::Problem>::retry_after_ms(a0, a1) }
    fn call_0_into_response(a0: hapax::layer::Problem) -> http::Response<hapax::layer::Body> { <hapax::layer::Problem>::into_response(a0) }
    fn has_traits() where hapax::layer::Problem: Send + Sync + Unpin + std::fmt::Debug {}
};

const _: () = {
    fn field_handled(it: &hapax::layer::Report) { is::<&hapax::layer::Handled>(&it.handled); }
    fn field_added(it: &hapax::layer::Report) { is::<&Option<std::time::Duration>>(&it.added); }
    fn field_would(it: &hapax::layer::Report) { is::<&Option<&'static str>>(&it.would); }
    fn has_traits() where hapax::layer::Report: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug {}
};

const _: () = {
    fn call_can_be_kept(a0: &http::HeaderName) -> bool { hapax::layer::can_be_kept(a0) }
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
