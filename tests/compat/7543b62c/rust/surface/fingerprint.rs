//! Uses of `hapax_client::fingerprint`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn rebuild(it: hapax::fingerprint::Print) -> hapax::fingerprint::Print {
        match it {
            hapax::fingerprint::Print { fingerprint, fields } => hapax::fingerprint::Print {
                fingerprint: is::<hapax::Fingerprint>(fingerprint),
                fields: is::<hapax::Fields>(fields),
            },
        }
    }
    fn call_0_json(a0: &[u8]) -> Result<hapax::fingerprint::Print, hapax::Invalid> { <hapax::fingerprint::Print>::json(a0) }
    fn call_0_json_fields(a0: &[u8], a1: &[(&str, &str)]) -> Result<hapax::fingerprint::Print, hapax::Invalid> { <hapax::fingerprint::Print>::json_fields(a0, a1) }
    fn call_0_to_get<'this>(a0: &'this hapax::fingerprint::Print) -> hapax::Fingerprint { <hapax::fingerprint::Print>::to_get(a0) }
    fn call_0_keyed(a0: hapax::fingerprint::Print, a1: &[u8]) -> hapax::fingerprint::Print { <hapax::fingerprint::Print>::keyed(a0, a1) }
    fn has_traits() where hapax::fingerprint::Print: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + From<hapax::Fingerprint> {}
};

const _: () = {
    fn call_bytes(a0: &[u8]) -> hapax::Fingerprint { hapax::fingerprint::bytes(a0) }
};

const _: () = {
    fn call_canonical(a0: &serde_json::Value) -> Result<Vec<u8>, hapax::Invalid> { hapax::fingerprint::canonical(a0) }
};

const _: () = {
    fn call_json(a0: &[u8]) -> Result<hapax::Fingerprint, hapax::Invalid> { hapax::fingerprint::json(a0) }
};

const _: () = {
    fn call_json_fields(a0: &[u8], a1: &[(&str, &str)]) -> Result<hapax::fingerprint::Print, hapax::Invalid> { hapax::fingerprint::json_fields(a0, a1) }
};

const _: () = {
    fn call_of<T>(a0: &T) -> Result<hapax::Fingerprint, hapax::Invalid> where T: serde::Serialize + ?Sized { hapax::fingerprint::of(a0) }
};
