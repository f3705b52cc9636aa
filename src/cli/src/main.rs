//! The `hapax` program.

use mimalloc::MiMalloc;
use std::process::ExitCode;

/// Faster than the system allocator for the many small buffers of a node.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    hapax_cli::run(std::env::args_os()).into()
}
