//! Every test and every check belongs to a tier that runs it.

use crate::source::{Source, files, rust};
use crate::{all_keep, root};
use std::collections::BTreeSet;
use std::fs;
use toml::{Table, Value};

/// The modules of ignored tests, each with the reason that its tests give. `.ci/run` has a phase of the same name.
const TIERS: [(&str, &str); 2] = [("slow", "run by .ci/run full"), ("long", "run by .ci/run full")];
const CHILD: &str = "other tests run it as a process of its own";
/// The README's command does not build these, so no phase runs an ignored test in them.
const TOOLS: [&str; 7] = [
    "benches/",
    "tests/sim/",
    "tests/tests/tools/",
    "tests/src/bin/",
    "tests/src/chaos/",
    "tests/src/power/",
    "tests/src/rot/",
];

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).expect(path)
}

/// The ignored tests of a formatted file that nothing runs.
fn never_run(source: &Source) -> Vec<String> {
    let lines: Vec<&str> = source.text.lines().collect();
    let indent = |line: &str| line.len() - line.trim_start().len();
    let is_tool = TOOLS.iter().any(|folder| source.path.starts_with(folder));

    let mut breaches = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        let attribute = line.trim_start();
        if !(attribute.starts_with("#[ignore")
            || attribute.starts_with("#[cfg_attr") && attribute.contains(" ignore"))
        {
            continue;
        }
        let reason = attribute.split('"').nth(1).unwrap_or_default();
        let outer = lines[..at].iter().rfind(|it| !it.is_empty() && indent(it) < indent(line));
        let module = outer.and_then(|it| it.trim().strip_prefix("mod ")?.strip_suffix(" {"));
        let name = lines[at..].iter().find_map(|it| it.split_once("fn ")?.1.split('(').next());

        let has_tier = !is_tool && module.is_some_and(|module| TIERS.contains(&(module, reason)));
        let has_parent =
            reason == CHILD && name.is_some_and(|name| source.text.contains(&format!("{name}\"")));
        if !has_tier && !has_parent {
            breaches.push(format!("{}:{}", source.path, at + 1));
        }
    }
    breaches
}

#[test]
fn every_ignored_test_is_run_by_a_tier() {
    let breaches: Vec<String> = rust().iter().flat_map(never_run).collect();
    all_keep(&format!("an ignored test has one of these modules and reasons: {TIERS:?}"), &breaches);

    let phases = read(".ci/phases/rust.sh");
    for (module, _) in TIERS {
        assert!(phases.contains(&format!("--ignored {module}::")), "no phase runs the modules {module}");
    }
}

#[test]
fn a_test_outside_the_tiers_is_found() {
    let count = |path: &str, text: &str| never_run(&Source { path: path.into(), text: text.into() }).len();
    let slow = "mod slow {\n\n    #[ignore = \"run by .ci/run full\"]\n    fn a() {}\n}\n";
    assert_eq!(count("src/a.rs", slow), 0);
    assert_eq!(count("benches/a.rs", slow), 1);
    assert_eq!(count("src/a.rs", &slow.replace("slow", "tests")), 1);
    assert_eq!(count("src/a.rs", &format!("{slow}#[ignore = \"run by .ci/run full\"]\nfn b() {{}}")), 1);
    assert_eq!(count("src/a.rs", &format!("#[ignore = \"{CHILD}\"]\nfn orphan() {{}}")), 1);
}

/// Cargo passes over the tests of a program with `test = false` without a word, also over those of its modules.
#[test]
fn a_program_whose_tests_are_not_built_has_none() {
    let mut breaches = Vec::new();
    for manifest in files(&["src", "tests", "benches"], "Cargo.toml") {
        let table: Table = manifest.text.parse().unwrap();
        let programs = table.get("bin").and_then(Value::as_array).into_iter().flatten();
        for program in programs.filter(|it| it.get("test") == Some(&Value::Boolean(false))) {
            let usual = format!("src/bin/{}.rs", program["name"].as_str().unwrap());
            let path = program.get("path").and_then(Value::as_str).unwrap_or(&usual);
            let path = manifest.path.replace("Cargo.toml", path);
            let may_have_tests = |line: &str| line.contains("test]") || line.starts_with("mod ");
            if read(&path).lines().any(may_have_tests) {
                breaches.push(path);
            }
        }
    }
    all_keep("a program with `test = false` has neither tests nor modules", &breaches);
}

#[test]
fn every_phase_is_in_a_group_and_every_group_in_the_night() {
    let run = read(".ci/run").replace('&', "");
    let plan = run.split("plan=(").nth(1).and_then(|rest| rest.split(')').next()).unwrap();
    let groups: Vec<Vec<&str>> =
        plan.split('\'').skip(1).step_by(2).map(|it| it.split_whitespace().collect()).collect();

    let planned: BTreeSet<String> =
        groups.iter().flat_map(|it| &it[1..]).map(|it| (*it).to_owned()).collect();
    let scripts: String = files(&[".ci/phases"], ".sh").into_iter().map(|it| it.text).collect();
    let defined = scripts.lines().filter_map(|line| line.strip_prefix("phase_")?.strip_suffix("() {"));
    assert_eq!(planned, defined.map(|name| name.replace('_', "-")).collect());

    let page = read("docs/internals/contributing.md");
    let missing: Vec<String> = planned.into_iter().filter(|it| !page.contains(&format!("`{it}`"))).collect();
    all_keep("contributing.md describes each phase", &missing);

    let names: Vec<&str> = groups.iter().map(|it| it[0]).collect();
    assert!(read(".github/workflows/night.yml").contains(&format!("group: [{}]", names.join(", "))));
}
