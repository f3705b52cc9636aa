//! Uses of `hapax_client::env`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    struct Own;
    impl hapax::env::Clock for Own {
        fn wall_ms(self: &Self) -> u64 { any() }
        fn boot_ms(self: &Self) -> u64 { any() }
    }
    fn as_object(it: &Own) -> &dyn hapax::env::Clock { it }
};

const _: () = {
    fn is_alias<'a>(it: hapax::env::Connecting<'a>) { is::<std::pin::Pin<Box<dyn Future<Output = std::io::Result<Box<dyn hapax::env::Stream>>> + Send + 'a>>>(it); }
};

const _: () = {
    struct Own;
    impl hapax::env::Entropy for Own {
        fn fill(self: &Self, bytes: &mut [u8]) -> std::io::Result<()> { any() }
    }
    fn as_object(it: &Own) -> &dyn hapax::env::Entropy { it }
};

const _: () = {
    fn call_0_real() -> hapax::env::Env { <hapax::env::Env>::real() }
    fn call_0_new(a0: impl hapax::env::Clock, a1: impl hapax::env::Entropy, a2: impl hapax::env::Network) -> hapax::env::Env { <hapax::env::Env>::new(a0, a1, a2) }
    fn call_0_now<'this>(a0: &'this hapax::env::Env) -> tokio::time::Instant { <hapax::env::Env>::now(a0) }
    fn call_0_suspended<'this>(a0: &'this hapax::env::Env) -> std::time::Duration { <hapax::env::Env>::suspended(a0) }
    fn call_0_wall_ms<'this>(a0: &'this hapax::env::Env) -> u64 { <hapax::env::Env>::wall_ms(a0) }
    fn call_0_nonce<'this>(a0: &'this hapax::env::Env) -> Result<hapax::Nonce, hapax::Error> { <hapax::env::Env>::nonce(a0) }
    fn call_0_part_of<'this>(a0: &'this hapax::env::Env, a1: std::time::Duration) -> std::time::Duration { <hapax::env::Env>::part_of(a0, a1) }
    fn has_traits() where hapax::env::Env: Send + Sync + Unpin + Clone + std::fmt::Debug {}
};

const _: () = {
    struct Own;
    impl hapax::env::Network for Own {
        fn connect<'a>(self: &'a Self, addr: &'a str) -> hapax::env::Connecting<'a> { any() }
        fn connect_here<'a>(self: &'a Self, addr: &'a str) -> hapax::env::Connecting<'a> { any() }
    }
    fn as_object(it: &Own) -> &dyn hapax::env::Network { it }
};

const _: () = {
    fn is_trait(_: impl hapax::env::Stream) {}
};
