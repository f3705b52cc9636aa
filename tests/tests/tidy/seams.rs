//! Effects at the edges: clocks, randomness, sockets, files and threads are touched in the files
//! named here and nowhere else, so that a simulator can own them all. Timers and tasks are tokio's
//! throughout, whose paused clock a simulator owns.

use crate::all_keep;
use crate::source::files;

/// One kind of effect: what its code looks like, and where it may be.
struct Effect {
    what: &'static str,
    needles: &'static [&'static str],
    /// File or folder, and why it may.
    allowed: &'static [(&'static str, &'static str)],
}

const EFFECTS: [Effect; 6] = [
    Effect {
        what: "an accept",
        needles: &[".accept()", ".accept_once()"],
        allowed: &[
            ("src/host/src/net.rs", "of a real or a simulated socket"),
            ("src/host/src/listener/mod.rs", "the one loop of all ports"),
        ],
    },
    Effect {
        what: "a socket",
        needles: &["tokio::net", "std::net::Tcp", "std::net::Udp", "std::os::unix::net"],
        allowed: &[
            ("src/host/src/net.rs", "the nodes' one alias"),
            ("src/client/src/env.rs", "the client's one alias"),
            ("src/tls/src/name_lookup.rs", "connects for both, on a real network"),
            ("src/server/src/gateway/", "a process of its own; never simulated"),
            ("src/cli/src/commands/console/port.rs", "the same"),
        ],
    },
    Effect {
        what: "a clock",
        needles: &[
            "SystemTime",
            "std::time::Instant",
            "time::{Duration, Instant}",
            "Boottime",
            "clock_gettime",
        ],
        allowed: &[
            ("src/host/src/env.rs", "the nodes' clock"),
            ("src/client/src/env.rs", "the client's clock"),
            ("src/server/src/node/world.rs", "measures syncs for a figure; decides nothing"),
        ],
    },
    Effect {
        what: "randomness",
        needles: &["getrandom", "rand::", "RandomState", "thread_rng"],
        allowed: &[
            ("src/host/src/env.rs", "the nodes' randomness"),
            ("src/client/src/env.rs", "the client's randomness"),
            (
                "src/store/src/address_map.rs",
                "seeds of hash maps, against keys chosen to collide; decide nothing",
            ),
            ("src/cli/src/dev/files.rs", "draws the id of a development cluster"),
        ],
    },
    Effect {
        what: "a file",
        needles: &["std::fs", "tokio::fs", "rustix::fs", "OpenOptions"],
        allowed: &[
            ("src/store/src/disk/real.rs", "the disk itself"),
            ("src/store/src/disk/direct.rs", "the same, past the page cache"),
            ("src/host/src/env.rs", "the kernel's name for the start of the machine"),
            ("src/store/src/records/engine/sled/mod.rs", "sled's folders, which no `Disk` made"),
            ("src/store/src/records/engine/sled/rows.rs", "the file of rows beside them"),
            ("src/store/src/records/engine/migrate/sled_database.rs", "sled's files of earlier releases"),
            ("src/store/src/records/engine/inspect.rs", "looks at the engine's files before it does"),
            ("src/store/src/records/engine/meta.rs", "keeps the engine from reusing its directories"),
            ("src/store/src/records/engine/windows/part.rs", "the windows in the engine's directories"),
            ("src/store/src/records/removal.rs", "removes an engine's folder, which no `Disk` made"),
            ("src/store/src/records/salvage.rs", "copies an engine's folder, and cuts its journals"),
            ("src/server/src/config/", "reads the configuration before a node is made"),
            ("src/host/src/files.rs", "sets the mode of new files for the process"),
            ("src/server/src/node/preflight.rs", "checks that the directories can be written"),
            ("src/cli/src/dev/", "lays out directories for real processes"),
            ("src/cli/src/args/", "reads what the command line names"),
            ("src/cli/src/commands/", "the same"),
            ("src/cli/src/watcher.rs", "finds the processes of a command"),
            ("src/cli/src/import/read/source.rs", "the file of an import"),
            ("src/cli/src/import/load/", "its rejects, and its temporary files"),
            ("src/server/src/backup/", "writes and reads backups for the command line"),
            ("src/cli/src/pki/", "makes certificates for the command line"),
            ("src/tls/src/directory.rs", "reads keys and certificates"),
        ],
    },
    Effect {
        what: "a thread or a process",
        needles: &[
            "thread::spawn",
            "thread::Builder",
            "process::exit",
            "process::abort",
            "std::process::Command",
            "tokio::process",
        ],
        allowed: &[
            ("src/server/src/backup/scratch.rs", "writes a record store for the command line"),
            (
                "src/server/src/process/",
                "ends the process; starts the threads for the disk, the log and standard input",
            ),
            ("src/store/src/records/engine/merger.rs", "beside fjall's own threads; never simulated"),
            ("src/store/src/records/engine/windows/rewriter.rs", "the same"),
            ("src/cli/src/dev/", "runs real processes"),
            ("src/cli/src/commands/run/", "runs the command of `hapax run`"),
            ("src/cli/src/watcher.rs", "kills that command"),
        ],
    },
];

#[test]
fn effects_are_made_at_the_edges_only() {
    let product: Vec<_> = files(&["src"], ".rs").into_iter().filter(|source| source.is_product()).collect();
    let mut breaches = Vec::new();
    for effect in &EFFECTS {
        let mut used: Vec<&str> = Vec::new();
        for source in &product {
            let places = source.places(effect.needles);
            if places.is_empty() {
                continue;
            }
            match effect.allowed.iter().find(|(allowed, _)| source.path.starts_with(allowed)) {
                Some((allowed, _)) => used.push(allowed),
                None => breaches.extend(places.into_iter().map(|place| format!("{}: {place}", effect.what))),
            }
        }
        for (allowed, _) in effect.allowed.iter().filter(|(allowed, _)| !used.contains(allowed)) {
            breaches.push(format!("{}: {allowed} makes none any more; strike it from the list", effect.what));
        }
    }
    all_keep("effects are made at the edges only", &breaches);
}

/// Each removal must state what replaces the data: see the contract of the one file that may.
#[test]
fn data_leaves_the_record_store_in_one_place() {
    let folder = "src/store/src/records/";
    let may = |path: &str| path.ends_with("/removal.rs") || path.starts_with(&format!("{folder}engine/"));
    let sources =
        files(&[folder], ".rs").into_iter().filter(|source| source.is_product() && !may(&source.path));
    let places: Vec<String> = sources
        .flat_map(|source| source.places(&["drop_space(&", "engine.drop_space", "remove_dir", "remove_file"]))
        .collect();
    all_keep("data leaves the record store in removal.rs alone", &places);
    let elsewhere = ["src/raft/src", "src/regions/src", "src/cluster/src", "src/server/src/node"];
    let places: Vec<String> = files(&elsewhere, ".rs")
        .into_iter()
        .flat_map(|source| source.places(&["remove_dir", "remove_file"]))
        .collect();
    all_keep("nobody else removes files of a node", &places);
}

/// The types keep the two apart only if a reading of the wall clock never begins as a log time. A caller's dates do.
#[test]
fn a_node_converts_between_wall_time_and_log_time_in_one_place() {
    let may =
        |path: &str| path == "src/core/src/time_conversion.rs" || path.starts_with("src/raft/src/log_time/");
    let mut sources = files(
        &[
            "src/core/src",
            "src/raft/src",
            "src/regions/src",
            "src/cluster/src",
            "src/server/src",
            "src/store/src",
            "src/wire/src",
        ],
        ".rs",
    );
    sources.retain(|source| source.is_product() && !may(&source.path));

    let is_mixed = |line: &str| line.split_once("LogTime(").is_some_and(|(_, rest)| rest.contains("wall_ms"));
    let mut places = Vec::new();
    for source in &sources {
        let mixed = source.code().into_iter().filter(|(_, line)| is_mixed(line));
        places.extend(mixed.map(|(number, _)| format!("{}:{number}", source.path)));
    }
    all_keep("a reading of the wall clock is a WallTime", &places);
}

#[test]
fn the_core_compares_a_format_with_a_number_in_one_place() {
    let compares = |line: &str| {
        let after = [">= ", "< ", "> ", "<= "].map(|sign| line.split_once(&format!("format {sign}")));
        after.into_iter().flatten().any(|(_, rest)| rest.starts_with(|it: char| it.is_ascii_digit()))
    };
    let mut places = Vec::new();
    for source in files(&["src/core/src"], ".rs").iter().filter(|source| source.is_product()) {
        let found = source.code().into_iter().filter(|(_, line)| compares(line));
        places.extend(found.map(|(number, _)| format!("{}:{number}", source.path)));
    }
    all_keep("a rule that differs between formats has a name in formats.rs", &places);
}
