//! No import goes in a circle, so that each module can be read after those that it uses.

use crate::all_keep;
use crate::source::{Source, files};
use std::collections::{BTreeMap, BTreeSet};

/// Where that holds.
const FOLDERS: [&str; 3] = ["src/raft/src", "src/regions/src", "src/cluster/src"];

/// The product code of a crate's `src`, by module: `shard/replica/mod.rs` is `shard::replica`.
pub(crate) fn code_of(folder: &str) -> BTreeMap<String, String> {
    let modules = files(&[folder], ".rs").into_iter().filter(Source::is_product).filter_map(|source| {
        let path = source.path.strip_prefix(folder)?.strip_prefix('/')?.strip_suffix(".rs")?;
        let code: Vec<&str> = source.code().into_iter().map(|(_, line)| line).collect();
        Some((path.strip_suffix("/mod").unwrap_or(path).replace('/', "::"), code.join("\n")))
    });
    modules.collect()
}

/// All that a module names through `crate::` or `super::`, as paths from the root of the crate.
pub(crate) fn paths_named(module: &str, code: &str) -> Vec<String> {
    let mut written = Vec::new();
    for (at, _) in code.match_indices("crate::").chain(code.match_indices("super::")) {
        if !code[..at].ends_with("::") && !code[..at].ends_with("pub(in ") {
            let _after = expand(&code[at..], String::new(), &mut written);
        }
    }
    let from_root = |path: &String| {
        let mut parts: Vec<&str> = module.split("::").collect();
        for part in path.split("::") {
            match part {
                "crate" => parts.clear(),
                "super" => parts.truncate(parts.len().saturating_sub(1)),
                _ => parts.push(part),
            }
        }
        parts.join("::")
    };
    written.iter().map(from_root).collect()
}

/// Adds all paths of a tree like `a::{b, c::{d, e}}`, and returns what follows it.
fn expand<'a>(mut rest: &'a str, mut prefix: String, paths: &mut Vec<String>) -> &'a str {
    loop {
        rest = rest.trim_start();
        let end = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
        prefix.push_str(&rest[..end]);
        rest = &rest[end..];
        if let Some(after) = rest.strip_prefix("::") {
            (prefix, rest) = (prefix + "::", after);
        } else if let Some(mut inside) = rest.strip_prefix('{') {
            loop {
                inside = expand(inside, prefix.clone(), paths).trim_start();
                match inside.strip_prefix(',') {
                    Some(next) => inside = next,
                    None => return inside.strip_prefix('}').unwrap_or(inside),
                }
            }
        } else {
            paths.push(prefix);
            return rest;
        }
    }
}

/// What each module names of the others. What a `mod.rs` has in its own files, and they of it by `super`, does not count.
fn imports(code: &BTreeMap<String, String>) -> BTreeMap<&str, BTreeSet<&str>> {
    let owner = |path: &str| {
        let ends = path.match_indices("::").map(|(at, _)| at).chain([path.len()]);
        let found = ends.filter_map(|end| code.get_key_value(&path[..end])).last();
        found.map(|(module, _)| module.as_str())
    };
    let named = |(module, code): (&'_ String, &String)| {
        let mut paths = Vec::new();
        for rest in code.split("crate::").skip(1) {
            let _after = expand(rest, String::new(), &mut paths);
        }
        paths.iter().filter_map(|path| owner(path)).filter(|other| other != module).collect::<BTreeSet<_>>()
    };
    code.iter().map(|entry| (entry.0.as_str(), named(entry))).collect()
}

/// The modules that are in circles, or between two.
fn circular<'a>(mut imports: BTreeMap<&'a str, BTreeSet<&'a str>>) -> BTreeMap<&'a str, BTreeSet<&'a str>> {
    loop {
        let named: BTreeSet<&str> = imports.values().flatten().copied().collect();
        let left = imports.len();
        imports.retain(|module, others| !others.is_empty() && named.contains(module));
        let kept: BTreeSet<&str> = imports.keys().copied().collect();
        imports.values_mut().for_each(|others| others.retain(|other| kept.contains(other)));
        if imports.len() == left {
            return imports;
        }
    }
}

#[test]
fn no_import_goes_in_a_circle() {
    let mut breaches = Vec::new();
    for folder in FOLDERS {
        let code = code_of(folder);
        assert!(code.len() > 20, "only {} modules in {folder}", code.len());
        let circles = circular(imports(&code));
        breaches.extend(circles.iter().map(|(module, others)| format!("{folder}: {module} uses {others:?}")));
    }
    all_keep("modules import one another in circles", &breaches);
}

#[test]
fn a_circle_is_found() {
    let code = [
        ("a", "use crate::b::{c::D, E};"),
        ("b", "fn f() { crate::d::g() }"),
        ("b::c", ""),
        ("d", "use crate::a;"),
    ];
    let code = code.map(|(module, code)| (module.to_owned(), code.to_owned())).into();
    let found = circular(imports(&code));
    assert_eq!(found.keys().copied().collect::<Vec<_>>(), ["a", "b", "d"]);
}
