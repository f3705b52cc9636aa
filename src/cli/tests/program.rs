//! The program itself. With this test, `cargo test` builds it, and the tests of the SDKs find it.

use std::process::Command;

#[test]
fn the_program_prints_its_version() {
    let output = Command::new(env!("CARGO_BIN_EXE_hapax")).arg("--version").output().expect("it starts");
    let expected = concat!("hapax ", env!("CARGO_PKG_VERSION"));
    assert!(output.status.success() && output.stdout.starts_with(expected.as_bytes()), "{output:?}");
}
