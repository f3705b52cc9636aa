//! The programs that the tests run.

use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

const BENCH: &str = env!("CARGO_BIN_EXE_hapax-bench");

/// The node program: that of `HAPAX_BENCH_PROGRAM`, or the one that the tests of the workspace build. This package alone
/// builds none, and then the tests that need one say so and end.
#[expect(clippy::print_stderr, reason = "a test that is left out says why")]
pub(crate) fn node() -> Option<PathBuf> {
    let built = ["hapax-under-test", "hapax"].map(|name| Path::new(BENCH).with_file_name(name));
    let named = std::env::var_os("HAPAX_BENCH_PROGRAM").map(PathBuf::from);
    let found = named.or_else(|| built.into_iter().find(|file| file.is_file()));
    if found.is_none() {
        eprintln!("not checked: no node program; cargo build -p hapax-cli, or set HAPAX_BENCH_PROGRAM");
    }
    found
}

/// `hapax-bench` with these arguments, which are split at spaces.
pub(crate) fn bench(arguments: &str) -> Command {
    let mut command = Command::new(BENCH);
    command.args(arguments.split_whitespace());
    command
}

/// Runs a command that must succeed with this node program; returns its JSON and its standard output.
pub(crate) fn report(program: &Path, arguments: &str) -> (Value, String) {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let mut command = bench(arguments);
    command.arg("--program").arg(program).arg("--json").arg(file.path());
    let Output { status, stdout, stderr } = command.output().expect("it runs");
    let text = String::from_utf8_lossy(&stdout).into_owned();
    assert!(status.success(), "{arguments}: {text}{}", String::from_utf8_lossy(&stderr));
    (serde_json::from_slice(&std::fs::read(file.path()).expect("a report")).expect("JSON"), text)
}
