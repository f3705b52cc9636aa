//! Finds the commit that `hapax --version` names, and passes it on as `HAPAX_BUILD_COMMIT`.
//!
//! A build outside a repository may set that variable itself. Builds for the tests name no commit, or each commit would
//! compile them again.

use std::env;
use std::path::Path;
use std::process::Command;

const VARIABLE: &str = "HAPAX_BUILD_COMMIT";

fn main() {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let is_for_tests = env::var_os("CARGO_CFG_DEBUG_ASSERTIONS").is_some();
    let given = env::var(VARIABLE).ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(|| if is_for_tests { None } else { checked_out() });
    println!("cargo::rustc-env={VARIABLE}={}", commit.as_deref().unwrap_or("unknown"));
}

fn checked_out() -> Option<String> {
    // Sources that were copied into another repository must not name its commit.
    git(&["rev-parse", "--show-prefix"]).filter(|prefix| prefix == "src/cli/")?;
    for name in ["HEAD", "logs/HEAD"] {
        let path = git(&["rev-parse", "--git-path", name])?;
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "--short=12", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output =
        Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
