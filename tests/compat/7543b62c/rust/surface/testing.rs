//! Uses of `hapax_client::testing`. Written by `tests/compat/make/rust_surface.py`.

use super::{any, is};
use hapax_client as hapax;

const _: () = {
    fn call_0_new() -> hapax::testing::Cluster { <hapax::testing::Cluster>::new() }
    fn call_0_with_policies(a0: &hapax::testing::PolicyTable) -> Result<hapax::testing::Cluster, hapax::testing::PolicyError> { <hapax::testing::Cluster>::with_policies(a0) }
    fn call_0_client<'this>(a0: &'this hapax::testing::Cluster) -> impl Future<Output = hapax::Client> + Send { <hapax::testing::Cluster>::client(a0) }
    fn call_0_connect<'this>(a0: &'this hapax::testing::Cluster, a1: hapax::ClientConfig) -> impl Future<Output = Result<hapax::Client, hapax::Error>> + Send { <hapax::testing::Cluster>::connect(a0, a1) }
    fn call_0_advance<'this>(a0: &'this hapax::testing::Cluster, a1: std::time::Duration) -> () { <hapax::testing::Cluster>::advance(a0, a1) }
    fn call_0_set_reachable<'this>(a0: &'this hapax::testing::Cluster, a1: bool) -> () { <hapax::testing::Cluster>::set_reachable(a0, a1) }
    fn has_traits() where hapax::testing::Cluster: Send + Sync + Unpin + Clone + Default + std::fmt::Debug {}
};

const _: () = {
    fn rebuild(it: hapax::testing::Mode) -> hapax::testing::Mode {
        match it {
            hapax::testing::Mode::Enforce => hapax::testing::Mode::Enforce,
            hapax::testing::Mode::Observe => hapax::testing::Mode::Observe,
            hapax::testing::Mode::Off => hapax::testing::Mode::Off,
        }
    }
    fn has_trait_27<'de>(it: hapax::testing::Mode) -> impl serde::Deserialize<'de> { it }
    fn has_traits() where hapax::testing::Mode: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + Default + PartialEq + Eq + serde::Serialize {}
};

const _: () = {
    fn rebuild(it: hapax::testing::OnLapse) -> hapax::testing::OnLapse {
        match it {
            hapax::testing::OnLapse::TakeoverUnlessMarked => hapax::testing::OnLapse::TakeoverUnlessMarked,
            hapax::testing::OnLapse::AlwaysInDoubt => hapax::testing::OnLapse::AlwaysInDoubt,
            hapax::testing::OnLapse::AlwaysTakeover => hapax::testing::OnLapse::AlwaysTakeover,
        }
    }
    fn has_trait_27<'de>(it: hapax::testing::OnLapse) -> impl serde::Deserialize<'de> { it }
    fn has_traits() where hapax::testing::OnLapse: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + Default + PartialEq + Eq + serde::Serialize {}
};

const _: () = {
    fn rebuild(it: hapax::testing::Policy) -> hapax::testing::Policy {
        match it {
            hapax::testing::Policy { lease_ms, lease_min_ms, lease_max_ms, max_hold_ms, retention_success_ms, retention_rejected_ms, retention_error_ms, retention_min_ms, retention_max_ms, abandoned_ms, memory_ms, on_lapse, fingerprint, name_fields, mode, max_result_bytes, max_inflight, max_records } => hapax::testing::Policy {
                lease_ms: is::<u64>(lease_ms),
                lease_min_ms: is::<u64>(lease_min_ms),
                lease_max_ms: is::<u64>(lease_max_ms),
                max_hold_ms: is::<u64>(max_hold_ms),
                retention_success_ms: is::<u64>(retention_success_ms),
                retention_rejected_ms: is::<u64>(retention_rejected_ms),
                retention_error_ms: is::<u64>(retention_error_ms),
                retention_min_ms: is::<u64>(retention_min_ms),
                retention_max_ms: is::<u64>(retention_max_ms),
                abandoned_ms: is::<u64>(abandoned_ms),
                memory_ms: is::<u64>(memory_ms),
                on_lapse: is::<hapax::testing::OnLapse>(on_lapse),
                fingerprint: is::<_>(fingerprint),
                name_fields: is::<bool>(name_fields),
                mode: is::<hapax::testing::Mode>(mode),
                max_result_bytes: is::<u64>(max_result_bytes),
                max_inflight: is::<Option<u64>>(max_inflight),
                max_records: is::<Option<u64>>(max_records),
            },
        }
    }
    fn call_0_check<'this>(a0: &'this hapax::testing::Policy) -> Result<(), hapax::Invalid> { <hapax::testing::Policy>::check(a0) }
    fn call_0_terms<'this>(a0: &'this hapax::testing::Policy) { let _ = <hapax::testing::Policy>::terms(a0); }
    fn has_trait_26<'de>(it: hapax::testing::Policy) -> impl serde::Deserialize<'de> where hapax::testing::Policy: Default { it }
    fn has_traits() where hapax::testing::Policy: Send + Sync + Unpin + Clone + std::fmt::Debug + PartialEq + Eq + serde::Serialize + Default {}
};

const _: () = {
    fn rebuild(it: hapax::testing::PolicyError) -> hapax::testing::PolicyError {
        match it {
            hapax::testing::PolicyError { rule, invalid } => hapax::testing::PolicyError {
                rule: is::<Option<usize>>(rule),
                invalid: is::<hapax::Invalid>(invalid),
            },
        }
    }
    fn has_traits() where hapax::testing::PolicyError: Send + Sync + Unpin + Clone + Copy + std::fmt::Debug + PartialEq + Eq + std::error::Error + std::fmt::Display {}
};

const _: () = {
    fn rebuild(it: hapax::testing::PolicyTable) -> hapax::testing::PolicyTable {
        match it {
            hapax::testing::PolicyTable { default, rules } => hapax::testing::PolicyTable {
                default: is::<hapax::testing::Policy>(default),
                rules: is::<Vec<_>>(rules),
            },
        }
    }
    fn call_0_of() { let _ = <hapax::testing::PolicyTable>::of(any()); }
    fn has_trait_27<'de>(it: hapax::testing::PolicyTable) -> impl serde::Deserialize<'de> where hapax::testing::PolicyTable: Default { it }
    fn has_traits() where hapax::testing::PolicyTable: Send + Sync + Unpin + Clone + std::fmt::Debug + Default + PartialEq + Eq + serde::Serialize {}
};
