//! `hapax audit`: reads and verifies audit logs.

use crate::exit::Exit;
use crate::render::Screen;
use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use hapax_server::audit::DAMAGED;
use hapax_server::audit::chain::{Checker, Head};
use serde_json::{Map, Value};
use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

/// The values of `event` in a line.
const EVENTS: [&str; 9] = [
    "asked",
    "answered",
    "denied",
    "left_out",
    "set_aside",
    "started",
    "stopping",
    "security_changed",
    "joined",
];

/// The size limit of a line.
const LINE_BYTES_MAX: u64 = 16 << 20;

/// Read and verify audit logs
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Each node writes its own log, by default in the directory audit in its data directory. A FILE may be such a directory.

Examples:
  hapax audit verify /var/lib/hapax/audit
      reports the first line that was changed, truncated or moved
  hapax audit verify /var/lib/hapax/audit --head 1042:9c1f…
      with a head from the process log: also checks that the last lines are there
  hapax audit show node-1/audit node-2/audit node-3/audit --key order-991
      a call is logged only by the node that was asked, so name the logs of all nodes")]
pub(super) struct AuditArgs {
    #[command(subcommand)]
    command: AuditCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum AuditCommand {
    /// Verify that no line was changed, removed or moved
    Verify {
        /// Verify these files or directories, all of one node
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
        /// Also require this line and chain, as written to the process log
        #[arg(long, value_name = "SEQ:CHAIN", value_parser = head)]
        head: Option<Head>,
    },
    /// Show the lines of audit logs
    Show {
        /// Read these files or directories, of any nodes
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
        /// Show only entries about this key
        #[arg(long, value_name = "KEY")]
        key: Option<String>,
        /// Show only entries of this client
        #[arg(long, value_name = "NAME")]
        client: Option<String>,
        /// Show only this kind of event
        #[arg(long, value_name = "EVENT", value_parser = EVENTS)]
        event: Option<String>,
    },
}

fn head(text: &str) -> Result<Head, String> {
    let (seq, chain) = text.split_once(':').ok_or("not SEQ:CHAIN")?;
    let seq = seq.parse().map_err(|_| "not SEQ:CHAIN")?;
    if chain.len() != 64 {
        return Err("CHAIN must have all its 64 digits".to_owned());
    }
    Ok(Head { seq, chain: chain.to_owned() })
}

impl AuditArgs {
    /// Runs the subcommand.
    pub(super) fn run(&self, screen: Screen) -> anyhow::Result<Exit> {
        match &self.command {
            AuditCommand::Verify { files, head } => verify(screen, &all(files, true)?, head.as_ref()),
            AuditCommand::Show { files, key, client, event } => {
                let wanted = [("key", key), ("client", client), ("event", event)];
                let is_wanted = |line: &Map<String, Value>| {
                    wanted.iter().all(|(name, wanted)| {
                        wanted
                            .as_ref()
                            .is_none_or(|wanted| line.get(*name).and_then(Value::as_str) == Some(wanted))
                    })
                };
                show(screen, &all(files, false)?, is_wanted)
            }
        }
    }
}

/// The files, including those in directories, sorted by name.
fn all(given: &[PathBuf], is_check: bool) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in given {
        let failed = || format!("cannot read {}", path.display());
        if !path.is_dir() {
            files.push(path.clone());
            continue;
        }
        let mut inside = Vec::new();
        for entry in std::fs::read_dir(path).with_context(failed)? {
            inside.push(entry.with_context(failed)?.path());
        }
        if let (true, Some(damaged)) = (is_check, inside.iter().find(|path| is_damaged(path))) {
            bail!(
                "{} has data that did not belong to the log when the node started: a power cut leaves zeros, anything else \
                 was written by another program. Look at it, move it away, and check again",
                damaged.display()
            );
        }
        inside.retain(|path| path.extension().is_some_and(|extension| extension == "jsonl"));
        if inside.is_empty() {
            bail!("{} has no audit log", path.display());
        }
        inside.sort();
        files.extend(inside);
    }
    Ok(files)
}

fn is_damaged(path: &Path) -> bool {
    path.to_str().is_some_and(|path| path.ends_with(DAMAGED))
}

/// Passes each line with its location, `FILE:NUMBER`, to `take`.
fn lines(path: &Path, take: &mut dyn FnMut(&str, String) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let name = path.display();
    let file = File::open(path).with_context(|| format!("cannot open {name}"))?;
    let mut file = BufReader::new(file);
    for number in 1u64.. {
        let mut bytes = Vec::new();
        let read = file.by_ref().take(LINE_BYTES_MAX + 1).read_until(b'\n', &mut bytes);
        match read.with_context(|| format!("cannot read {name}"))? as u64 {
            0 => break,
            1..=LINE_BYTES_MAX => {}
            _ => bail!("{name}:{number}: the line is longer than 16 MiB, so it is not one of an audit log"),
        }

        let line = str::from_utf8(&bytes).with_context(|| format!("cannot read {name}"))?;
        take(line.lines().next().unwrap_or_default(), format!("{name}:{number}"))?;
    }
    Ok(())
}

fn verify(screen: Screen, files: &[PathBuf], head: Option<&Head>) -> anyhow::Result<Exit> {
    let (mut checker, mut has_head) = (Checker::default(), false);
    for file in files {
        let mut is_first = true;
        lines(file, &mut |line, location| {
            let hint = if is_first && file != &files[0] { " (verify one node's log at a time)" } else { "" };
            checker.take(line).map_err(|why| anyhow::anyhow!("{location}: {why}{hint}"))?;
            let last = checker.head();
            // A file is named after the number of its first line.
            let named = file.file_stem().and_then(|name| name.to_str()?.parse::<u64>().ok());
            if std::mem::take(&mut is_first) && named.is_some_and(|named| named != last.seq) {
                bail!("{location}: the first line of this file is missing: this one is {}", last.seq);
            }
            has_head |= head.is_some_and(|head| *head == last);
            Ok(())
        })?;
    }
    let last = checker.head();
    if last.seq == 0 {
        bail!("there are no lines to verify");
    }
    if let (Some(head), false) = (head, has_head) {
        bail!(
            "line {} with this chain is missing: the log ends with {}, or was rewritten",
            head.seq,
            last.seq
        );
    }
    let (first, seq, chain) = (checker.first, last.seq, &last.chain);
    let unchecked = if first > 1 {
        format!("line {} cannot be verified without the file before it\n", first - 1)
    } else {
        String::new()
    };
    let whole = if first <= seq { format!("lines {first} to {seq} are intact\n") } else { String::new() };
    screen.out(format!("{unchecked}{whole}head {seq}:{chain}\n").as_bytes())?;
    Ok(Exit::Ok)
}

fn show(
    screen: Screen,
    files: &[PathBuf],
    is_wanted: impl Fn(&Map<String, Value>) -> bool,
) -> anyhow::Result<Exit> {
    for file in files {
        lines(file, &mut |line, location| {
            let parsed: Map<String, Value> = serde_json::from_str(line).with_context(|| location.clone())?;
            if !is_wanted(&parsed) {
                return Ok(());
            }
            if screen.json {
                return Ok(screen.out(format!("{line}\n").as_bytes())?);
            }
            Ok(screen.out(format!("{}\n", human(&parsed)).as_bytes())?)
        })?;
    }
    Ok(Exit::Ok)
}

/// A line for people: time, node, event, and the rest by name. Values stay quoted as in JSON, so that none can imitate
/// other fields.
fn human(line: &Map<String, Value>) -> String {
    const LEADING_FIELDS: [&str; 4] = ["at", "node", "event", "client"];
    let text =
        |name: &&str| line.get(*name).and_then(Value::as_str).unwrap_or("-").escape_debug().to_string();
    let first: Vec<String> = LEADING_FIELDS.iter().map(text).collect();
    let is_rest = |name: &&String| {
        !LEADING_FIELDS.contains(&name.as_str()) && !["chain", "seq"].contains(&name.as_str())
    };
    let rest = line
        .iter()
        .filter(|(name, _)| is_rest(name))
        .map(|(name, value)| format!("{}={value}", name.escape_debug()));
    first.into_iter().chain(rest).collect::<Vec<_>>().join(" ")
}
