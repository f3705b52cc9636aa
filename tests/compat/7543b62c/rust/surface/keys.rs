//! Uses of `hapax_client::keys`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn call_composed<P>(a0: &[P]) -> Result<hapax::Key, hapax::Invalid> where P: AsRef<[u8]> { hapax::keys::composed(a0) }
};

const _: () = {
    fn call_content<P>(a0: &str, a1: &[P]) -> Result<hapax::Key, hapax::Invalid> where P: AsRef<[u8]> { hapax::keys::content(a0, a1) }
};

const _: () = {
    fn call_time_window(a0: &hapax::Key, a1: u64, a2: std::time::Duration) -> Result<hapax::Key, hapax::Invalid> { hapax::keys::time_window(a0, a1, a2) }
};
