//! Rules for every source file.

use crate::all_keep;
use crate::source::{Source, files, rust};

/// No file has more lines.
const LINES_MAX: usize = 800;
/// Files over this are told, so that they are looked at.
const LINES_MANY: usize = 500;

#[test]
fn no_file_is_longer_than_800_lines() {
    let lines = |source: &Source| source.text.lines().count();
    let over = |limit: usize| {
        let sources = rust();
        let long = sources.iter().filter(|source| lines(source) > limit);
        long.map(|source| format!("{}: {} lines", source.path, lines(source))).collect::<Vec<_>>()
    };
    let many = over(LINES_MANY);
    if !many.is_empty() {
        println!("over {LINES_MANY} lines, worth a look:\n  {}", many.join("\n  "));
    }
    all_keep("no file has more than 800 lines", &over(LINES_MAX));
}

#[test]
fn every_lint_exception_has_its_reason() {
    let mut breaches = Vec::new();
    for source in rust() {
        for opening in ["[allow(", "[expect("] {
            for (at, _) in source.text.match_indices(opening) {
                let before = source.text[..at].trim_end_matches('!');
                let end = source.text[at..].find(")]").map_or(source.text.len(), |end| at + end);
                if before.ends_with('#') && !source.text[at..end].contains("reason = \"") {
                    breaches.push(format!("{}:{}", source.path, before.matches('\n').count() + 1));
                }
            }
        }
    }
    all_keep("every allow and expect of a lint has a reason", &breaches);
}

#[test]
fn nothing_is_left_to_be_done() {
    let needles = [["to", "do!("], ["unimple", "mented!("], ["FIX", "ME"], ["TO", "DO"], ["X", "XX:"]];
    let needles: Vec<String> = needles.iter().map(|parts| parts.concat()).collect();
    let mut all = rust();
    all.extend(files(&["src", "tests", "deploy", ".ci"], ".toml"));
    all.extend(files(&["docs", "deploy"], ".md"));
    let mut breaches = Vec::new();
    for source in &all {
        for (number, line) in (1..).zip(source.text.lines()) {
            if let Some(needle) = needles.iter().find(|needle| line.contains(needle.as_str())) {
                breaches.push(format!("{}:{number}: {needle}", source.path));
            }
        }
    }
    all_keep("nothing is left to be done later", &breaches);
}

#[test]
fn nothing_sleeps_a_thread() {
    let sleep = ["thread::", "sleep"].concat();
    let mut places = Vec::new();
    for source in rust() {
        // An example measures, and is no test. A lock on a file cannot be waited for with a timeout.
        let is_example = source.path.contains("/examples/") || source.path.starts_with("benches/parts/");
        if !is_example && !source.path.ends_with("records/engine/meta.rs") {
            places.extend(source.places(&[&sleep]));
        }
    }
    all_keep("nothing waits by sleeping a thread", &places);
}

#[test]
fn every_module_begins_with_its_contract() {
    let unsaid = |source: &&Source| {
        let first = source.text.lines().find(|line| !line.trim().is_empty() && !line.starts_with("#!["));
        source.is_product() && !first.is_some_and(|line| line.starts_with("//!"))
    };
    let sources = rust();
    let breaches: Vec<String> = sources.iter().filter(unsaid).map(|source| source.path.clone()).collect();
    all_keep("every module of the product begins with its contract", &breaches);
}

#[test]
fn a_duration_says_what_it_bounds() {
    let endings = ["_TIMEOUT", "_INTERVAL", "_BACKOFF", "_MAX", "_MIN"];
    let mut breaches = Vec::new();
    for source in rust().iter().filter(|source| source.is_product()) {
        for (number, line) in source.code() {
            let name = line.split_once("const ").and_then(|(_, rest)| rest.split_once(": Duration ="));
            if let Some((name, _)) = name.filter(|(name, _)| !endings.iter().any(|end| name.ends_with(end))) {
                breaches.push(format!("{}:{number}: {name}", source.path));
            }
        }
    }
    all_keep("a duration's name ends in _TIMEOUT, _INTERVAL, _BACKOFF, _MAX or _MIN", &breaches);
}
