//! What the whole-system tests share beside the nodes of [`hapax_nodes`]: faults of every kind, inside and around them, and
//! loads that are judged.

pub mod bad_machines;
pub mod bugs;
#[cfg(feature = "long")]
pub mod chaos;
pub mod faulty_shop;
pub mod inject;
#[cfg(feature = "long")]
pub mod power;
pub mod proxy;
pub mod regions;
#[cfg(feature = "long")]
pub mod rot;
pub mod shop;
pub mod subject;
pub mod workload;

pub use hapax_nodes::{
    Gateway, Hapax, Ran, Spec, TestCluster, certificates, command, failover, files, http, leaders, ledger,
    load, ports, process, raw, rng, spec, until,
};

/// The program under test, as cargo built it for the test that asks.
#[macro_export]
macro_rules! program {
    () => {
        env!("CARGO_BIN_EXE_hapax-under-test")
    };
}

/// Notes a figure of a test in its output: what was measured, beside whether it passed.
#[macro_export]
macro_rules! note {
    ($($text:tt)*) => { $crate::write_note(&format!($($text)*)) };
}

/// What [`note!`] calls.
pub fn write_note(text: &str) {
    println!("{text}");
}

/// Reports what a test leaves out for lack of a tool or a right. The line is not captured, so that `.ci/run` sees it.
pub fn not_checked(what: &str) {
    use std::io::Write as _;
    std::io::stderr()
        .write_all(format!("\nnot checked: {what}\n").as_bytes())
        .expect("standard error is open");
}
