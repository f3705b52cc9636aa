//! The `hapax` program.

use mimalloc::MiMalloc;
use std::process::ExitCode;

/// Faster than the system allocator; measurements are in docs/internals/decisions/0008-fast-path.md.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

fn main() -> ExitCode {
    hapax_cli::run(std::env::args_os()).into()
}
