//! Uses of `hapax_client::first_sent`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn call_checked(a0: hapax::LogTime, a1: u64) -> Result<hapax::LogTime, hapax::Invalid> { hapax::first_sent::checked(a0, a1) }
};

const _: () = {
    fn call_of_key(a0: &[u8], a1: u64) -> Result<hapax::LogTime, hapax::Invalid> { hapax::first_sent::of_key(a0, a1) }
};

const _: () = {
    fn call_parse(a0: &str, a1: u64) -> Result<hapax::LogTime, hapax::Invalid> { hapax::first_sent::parse(a0, a1) }
};
