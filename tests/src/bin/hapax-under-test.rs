//! The `hapax` binary under another name: cargo builds it for the tests of this package. A node that it runs
//! can be given wrong clocks and failing disks; see `hapax_tests::inject`. As `shop` it is a backend for the gateway's tests.

use std::process::ExitCode;

fn main() -> ExitCode {
    if std::env::args_os().nth(1).is_some_and(|first| first == "shop") {
        return hapax_tests::shop::backend::main();
    }
    hapax_cli::run_in(std::env::args_os(), hapax_tests::inject::world).into()
}
