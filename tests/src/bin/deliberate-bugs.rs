//! Shows that the tests catch every deliberate bug.
//!
//! `deliberate-bugs [NAME...]` runs, for each bug or for those named, the test that must catch it, and then the same
//! tests without a bug. It fails when a bug is not caught, or a test fails without one.
//!
//! Any other program can be run with a bug, too: the tree with all bugs stays in `target/bugs`, and there the environment
//! variable `DELIBERATE_BUG` chooses one. `DELIBERATE_BUG=NAME cargo test --workspace --test it` shows which other tests
//! catch it; in `tests/sim`, the simulator takes it in the same way.

use anyhow::{Context as _, Result, bail, ensure};
use hapax_tests::bugs::switch::VARIABLE;
use hapax_tests::bugs::{Bug, copy};
use hapax_tests::note;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

/// How long a test has, in seconds. One that catches a bug may first wait 90 s in vain.
const TEST_SECONDS: &str = "240";

/// A test program.
struct Suite {
    program: PathBuf,
    /// Where its package is: tests look for their files from there.
    folder: PathBuf,
}

fn main() -> Result<()> {
    let names: Vec<String> = std::env::args().skip(1).collect();
    let mut bugs = Bug::all()?;
    let copy = copy(&bugs)?;
    // The simulator is no part of the workspace: `.ci/run` runs it with these.
    bugs.retain(|bug| !bug.suite.starts_with("hapax-sim/"));
    bugs.retain(|bug| names.is_empty() || names.contains(&bug.name));
    ensure!(names.is_empty() || bugs.len() == names.len(), "there is no such bug");
    let suites = build(&copy, &bugs)?;
    let with_bugs = bugs.iter().map(|bug| (bug.name.as_str(), &bug.suite, &bug.test));
    let without: BTreeSet<_> = bugs.iter().map(|bug| ("", &bug.suite, &bug.test)).collect();
    let mut wrong = 0;
    for (bug, suite, test) in with_bugs.chain(without) {
        let begun = Instant::now();
        let verdict =
            suites.get(suite).with_context(|| format!("there is no suite {suite}"))?.run(test, bug)?;
        let seconds = begun.elapsed().as_secs_f64();
        note!("{bug:<28} {verdict:<10} {seconds:>6.2} s  {suite} {test}");
        wrong += usize::from(!["caught", "passes"].contains(&verdict));
    }
    ensure!(wrong == 0, "{wrong} are not as they must be");
    Ok(())
}

/// Builds the tests that catch these bugs, by suite. The whole workspace is chosen, so that its dependencies are those
/// that are built already; other test programs of the same name are built, too.
fn build(copy: &Path, bugs: &[Bug]) -> Result<BTreeMap<String, Suite>> {
    let targets: BTreeSet<&str> = bugs.iter().filter_map(|bug| Some(bug.suite.split_once('/')?.1)).collect();
    let mut cargo = Command::new("cargo");
    cargo.args(["test", "--no-run", "--workspace", "--message-format=json-render-diagnostics"]);
    cargo.args(targets.iter().flat_map(|target| ["--test", *target])).current_dir(copy);
    let output = cargo.stderr(Stdio::inherit()).output().context("cargo does not start")?;
    ensure!(output.status.success(), "the tests do not build");
    let suite = |line: &str| {
        let message: serde_json::Value = serde_json::from_str(line).ok()?;
        let program = PathBuf::from(message["executable"].as_str()?);
        let folder = Path::new(message["manifest_path"].as_str()?).parent()?.to_owned();
        let (_, package) = message["package_id"].as_str()?.rsplit_once('#')?;
        let name = format!("{}/{}", package.split('@').next()?, message["target"]["name"].as_str()?);
        Some((name, Suite { program, folder }))
    };
    Ok(String::from_utf8(output.stdout)?.lines().filter_map(suite).collect())
}

impl Suite {
    /// Runs a test, and returns what to say of it.
    fn run(&self, test: &str, bug: &str) -> Result<&'static str> {
        let mut command = Command::new("timeout");
        command.args(["--foreground", "--kill-after=5", TEST_SECONDS]).arg(&self.program).args([
            "--include-ignored",
            "--exact",
            test,
        ]);
        // A case that fails has done its work: no one needs the smallest one.
        command.env("PROPTEST_MAX_SHRINK_ITERS", "0").env(VARIABLE, bug);
        let output = command.current_dir(&self.folder).stderr(Stdio::null()).output()?;
        verdict(!bug.is_empty(), &String::from_utf8_lossy(&output.stdout))
    }
}

/// Only a test that ends by itself, and fails, has caught a bug.
fn verdict(has_bug: bool, output: &str) -> Result<&'static str> {
    let result = output.lines().find_map(|line| line.strip_prefix("test result: ")).unwrap_or_default();
    Ok(match (result.split(';').next().unwrap_or_default(), has_bug) {
        ("FAILED. 0 passed", true) => "caught",
        ("FAILED. 0 passed", false) => "FAILS",
        ("ok. 1 passed", true) => "NOT CAUGHT",
        ("ok. 1 passed", false) => "passes",
        ("", _) => "NO RESULT",
        _ => bail!("there is no such test"),
    })
}

#[test]
fn only_a_test_that_fails_by_itself_catches_a_bug() {
    let failed = "test a ... FAILED\n\ntest result: FAILED. 0 passed; 1 failed; 0 ignored";
    let passed = "test a ... ok\n\ntest result: ok. 1 passed; 0 failed; 0 ignored";
    assert_eq!(verdict(true, failed).unwrap(), "caught");
    assert_eq!(verdict(false, failed).unwrap(), "FAILS");
    assert_eq!(verdict(true, passed).unwrap(), "NOT CAUGHT");
    assert_eq!(verdict(false, passed).unwrap(), "passes");
    assert_eq!(verdict(true, "running 1 test\n").unwrap(), "NO RESULT");
    assert!(verdict(true, "test result: ok. 0 passed; 0 failed").is_err());
}
