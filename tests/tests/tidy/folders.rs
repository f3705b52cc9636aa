//! Within a crate, a folder imports only folders above it, so that each can be read after those that it uses.

use crate::imports::{code_of, paths_named};
use crate::{all_keep, root};
use std::collections::BTreeMap;
use std::fs;

/// The folders of each directory that has several, from the lowest to the highest. After a `<` stand the only ones that a folder
/// may import. Files can be listed too; those that are not may import, and be imported by, all.
const ORDERS: [(&str, &[&str]); 16] = [
    (
        "src/core/src",
        &[
            "policy",
            "flow",
            "view",
            "record",
            "access",
            "verbs",
            "cluster_history",
            "regions",
            "split",
            "quota",
        ],
    ),
    ("src/wire/src", &["codec", "frame", "status", "map", "client", "peer"]),
    ("src/store/src", &["disk", "log", "codec", "records"]),
    ("src/store/src/records", &["engine", "filter", "snapshot", "shard"]),
    ("src/host/src", &["net", "listener"]),
    ("src/host/src/listener", &["handshake_limit", "arrivals"]),
    ("src/client/src", &["fingerprint", "link", "execute", "flow", "http_rules", "layer", "testing"]),
    (
        "src/raft/src",
        &[
            "base",
            "boot_record < base",
            "founding_record < base",
            "transport",
            "log_time < base",
            "shard",
            "router",
            "map_edit",
            "membership",
            "status",
            "rpc",
        ],
    ),
    (
        "src/raft/src/shard",
        &["consensus", "serve < consensus", "health < consensus", "context", "replica", "tasks"],
    ),
    (
        "src/regions/src",
        &[
            "refusals",
            "spawn",
            "rules < refusals",
            "facts",
            "link",
            "local",
            "leaders",
            "register",
            "coordinator",
            "tasks",
            "standby",
            "port",
            "supervisor",
            "answers",
        ],
    ),
    (
        "src/regions/src/tasks",
        &[
            "ballots",
            "status",
            "sweeps",
            "gaps",
            "founding",
            "changes",
            "voter",
            "feed_source",
            "feed_pull",
            "publish",
        ],
    ),
    (
        "src/server/src",
        &[
            "text",
            "config < text",
            "process < text config",
            "telemetry",
            "audit < text config",
            "security",
            "service",
            "ingress",
            "backup < text",
            "regions < text telemetry audit service",
            "node",
            "gateway < text config process telemetry ingress",
        ],
    ),
    ("src/server/src/ingress", &["monitor", "native", "http < monitor"]),
    ("src/cluster/src", &["plan", "founding", "formation", "splits", "backup", "inbound", "node"]),
    (
        "src/cli/src",
        &[
            "exit", "args", "render", "pki", "probe", "watcher", "init", "session", "survey", "import",
            "dev", "commands",
        ],
    ),
    ("src/cli/src/import", &["fault", "read", "exported", "map", "load"]),
];

/// Limits across levels: a folder, a module, and the only parts of that module that the folder may import.
const ONLY: [(&str, &str, &[&str]); 3] = [
    ("src/raft/src/shard/serve/", "", &["base", "shard"]),
    ("src/raft/src/shard/health/", "", &["base", "transport", "shard"]),
    ("src/server/src/gateway/", "ingress", &["monitor"]),
];

/// The first part of `path` below the module `parent`; the root of the crate is "".
fn part_below<'a>(parent: &str, path: &'a str) -> Option<&'a str> {
    let rest = if parent.is_empty() { path } else { path.strip_prefix(parent)?.strip_prefix("::")? };
    rest.split("::").next()
}

/// The imports between the children of `parent` that break this order.
fn upward(parent: &str, order: &[&str], code: &BTreeMap<String, String>) -> Vec<String> {
    let names: Vec<&str> = order.iter().filter_map(|line| line.split(' ').next()).collect();
    let rank = |path: &str| part_below(parent, path).and_then(|part| names.iter().position(|it| *it == part));
    let mut breaches = Vec::new();
    for (module, text) in code {
        let Some(from) = rank(module) else { continue };
        let only = order[from].split_once(" < ").map(|(_, only)| only);
        let may = |to: usize| to < from && only.is_none_or(|only| only.split(' ').any(|it| it == names[to]));
        for path in paths_named(module, text) {
            // An import of the parent itself would hide which of its children are used.
            if path == parent || rank(&path).is_some_and(|to| to != from && !may(to)) {
                breaches.push(format!("{module} imports {path}"));
            }
        }
    }
    breaches
}

/// The `src` of the crate that a directory is in, and the directory's module.
fn split(directory: &str) -> (&str, String) {
    let end = directory.rfind("/src").expect("it is in a crate") + "/src".len();
    (&directory[..end], directory[end..].trim_matches('/').replace('/', "::"))
}

#[test]
fn no_import_points_upwards() {
    let mut breaches = Vec::new();
    for (directory, order) in ORDERS {
        let (source, parent) = split(directory);
        breaches.extend(upward(&parent, order, &code_of(source)).iter().map(|it| format!("{source}: {it}")));
    }
    for (directory, parent, allowed) in ONLY {
        let (source, folder) = split(directory);
        for (module, text) in code_of(source).iter().filter(|(module, _)| module.starts_with(&folder)) {
            let mut paths = paths_named(module, text);
            paths.retain(|path| {
                path == parent || part_below(parent, path).is_some_and(|part| !allowed.contains(&part))
            });
            breaches.extend(paths.iter().map(|path| format!("{source}: {module} imports {path}")));
        }
    }
    all_keep("a folder imports only folders above it", &breaches);
}

#[test]
fn every_folder_has_its_rank() {
    let crates = fs::read_dir(root().join("src")).unwrap().map(|entry| entry.unwrap().file_name());
    let mut directories: Vec<String> = crates.map(|name| format!("src/{}/src", name.display())).collect();
    directories.extend(ORDERS.iter().map(|(directory, _)| (*directory).to_owned()));
    let mut breaches = Vec::new();
    for directory in directories {
        let Ok(entries) = fs::read_dir(root().join(&directory)) else { continue };
        let order = ORDERS.iter().find(|(it, _)| *it == directory).map_or(&[][..], |(_, order)| order);
        let names: Vec<&str> = order.iter().filter_map(|line| line.split(' ').next()).collect();
        let entries: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
        for folder in entries.iter().filter(|path| path.is_dir()) {
            if !names.iter().any(|name| folder.ends_with(name)) {
                breaches.push(format!("{} has no rank", folder.display()));
            }
        }
        for name in names {
            if !entries.iter().any(|path| path.file_stem().is_some_and(|stem| stem == name)) {
                breaches.push(format!("there is no {directory}/{name}"));
            }
        }
    }
    all_keep("the order of folders names all of them, and no others", &breaches);
}

#[test]
fn an_upward_import_is_found_however_it_is_written() {
    let code = [
        ("p::a", "use crate::p::{a::X, b::Y};"),
        ("p::a::deep", "fn f() { super::super::c::g(); super::h() }"),
        ("p::b", "use super::a::X; use crate::other::Z; use crate::p;"),
        ("p::c", "use crate::p::a::X; use crate::p::b::Y;"),
    ];
    let code = code.map(|(module, code)| (module.to_owned(), code.to_owned())).into();
    assert_eq!(
        upward("p", &["a", "b", "c < a"], &code),
        ["p::a imports p::b::Y", "p::a::deep imports p::c::g", "p::b imports p", "p::c imports p::b::Y"]
    );
}
