//! The `hapax` binary under another name: cargo builds it for the tests of this package. A node that it runs
//! can be given wrong clocks and failing disks; see `hapax_tests::inject`. As `shop` it is a backend for the gateway's tests,
//! as `subject` the layer for the table of HTTP cases, and as `faulty-shop` for the matrix of failures.

use std::process::ExitCode;

fn main() -> ExitCode {
    match std::env::args_os().nth(1) {
        Some(first) if first == "shop" => hapax_tests::shop::backend::main(),
        Some(first) if first == "subject" => hapax_tests::subject::main(),
        Some(first) if first == "faulty-shop" => hapax_tests::faulty_shop::main(),
        _ => hapax_cli::run_in(std::env::args_os(), hapax_tests::inject::world).into(),
    }
}
