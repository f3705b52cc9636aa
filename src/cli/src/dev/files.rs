//! The plan's directory: created once, checked at each start, emptied on request.

use super::Plan;
use super::plan::USER;
use crate::pki;
use anyhow::{Context as _, bail};
use hapax_core::access::ClientTable;
use hapax_host::env::Env;
use hapax_tls::Kind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::path::Path;

/// Identifies a directory created by this command, and records its parameters.
const MARKER: &str = "dev.toml";

/// The parameters of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Marker {
    cluster: String,
    /// The founders; more nodes may have joined.
    nodes: u16,
    shards: u32,
    engine: hapax_server::config::Engine,
    /// The founders that were replaced. They join, as the nodes that were added do.
    #[serde(default)]
    replaced: BTreeSet<u16>,
    /// The base port of the latest run.
    #[serde(default)]
    base_port: u16,
    /// Whether the latest run uses TLS.
    #[serde(default)]
    secure: bool,
    /// Whether the latest run listens on all addresses.
    #[serde(default)]
    listen_all: bool,
}

/// The plan of the latest run in a directory, if there was one, with one thread for each node.
#[must_use]
pub(crate) fn plan_in(dir: &Path) -> Option<Plan> {
    let Marker { nodes, shards, engine, base_port, secure, listen_all, .. } =
        read(&dir.join(MARKER)).ok()??;
    let plan = Plan {
        nodes,
        dir: dir.to_owned(),
        base_port,
        shards,
        engine,
        threads: 1,
        secure,
        demo: false,
        listen_all,
    };
    // An even number means that the last node is missing.
    Some(Plan { nodes: plan.present().last().map_or(nodes, |last| last | 1), ..plan })
}

/// Whether another command runs the cluster in a directory.
#[must_use]
pub(crate) fn is_running(dir: &Path) -> bool {
    File::open(dir.join("lock")).is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}

/// Creates or checks the directory and writes each node's configuration. The lock is held while the returned file is
/// open.
pub(super) fn prepare(plan: &Plan, reset: bool) -> anyhow::Result<File> {
    let dir = &plan.dir;
    let path = dir.join(MARKER);
    let known = read(&path)?;
    let is_foreign =
        |entry: std::io::Result<fs::DirEntry>| !entry.is_ok_and(|it| super::regions::is_folder(&it.path()));
    if known.is_none() && dir.exists() && fs::read_dir(dir)?.any(is_foreign) {
        bail!("{} is not empty and was not created by this command; choose another --dir", dir.display());
    }
    fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let lock = lock(&dir.join("lock"))?;
    // Without any node, nothing is left of the cluster.
    let reset = reset || !has_nodes(dir)?;
    if reset && known.is_some() {
        empty(dir)?;
    }
    let marker = match known.filter(|_| !reset) {
        Some(marker) => {
            if (plan.shards, plan.engine) != (marker.shards, marker.engine) {
                bail!(
                    "{} was created with --shards {} --engine {}; use those, or --reset to start empty",
                    dir.display(),
                    marker.shards,
                    format!("{:?}", marker.engine).to_lowercase()
                );
            }
            Marker { base_port: plan.base_port, secure: plan.secure, listen_all: plan.listen_all, ..marker }
        }
        None => wanted(plan, draw_cluster_id()?),
    };
    write(&path, &toml::to_string(&marker)?)?;
    // Further nodes are added once these run.
    let present = plan.present();
    for number in if present.is_empty() { (1..=marker.nodes).collect() } else { present } {
        write_node(plan, &marker, number)?;
    }
    Ok(lock)
}

/// The id of the cluster in a directory that was prepared.
pub(super) fn cluster_id(plan: &Plan) -> anyhow::Result<String> {
    let path = plan.dir.join(MARKER);
    Ok(read(&path)?.with_context(|| format!("{} is missing", path.display()))?.cluster)
}

/// Creates the directory of a node that joins the cluster.
pub(super) fn add_node(plan: &Plan, number: u16) -> anyhow::Result<()> {
    let path = plan.dir.join(MARKER);
    let mut marker = read(&path)?.with_context(|| format!("{} is missing", path.display()))?;
    if number <= marker.nodes {
        marker.replaced.insert(number);
        write(&path, &toml::to_string(&marker)?)?;
    }
    write_node(plan, &marker, number)
}

fn write_node(plan: &Plan, marker: &Marker, number: u16) -> anyhow::Result<()> {
    if plan.secure {
        make_certificates(plan, marker, number)?;
    }
    fs::create_dir_all(plan.node_dir(number))?;
    let founders = if marker.replaced.contains(&number) { 0 } else { marker.nodes };
    write(&plan.config_file(number), &plan.config(number, &marker.cluster, founders).to_toml())
}

/// Replaces a file atomically: another process may read it at any time.
pub(super) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    let new = path.with_extension("new");
    let written = fs::write(&new, text).and_then(|()| fs::rename(&new, path));
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// Creates an authority, and a user with all roles: for development, one client combines what production keeps
/// separate.
fn make_certificates(plan: &Plan, marker: &Marker, number: u16) -> anyhow::Result<()> {
    let (pki, validity) = (plan.pki(), (3650, Env::real().clock.wall_ms() / 1000));
    if !pki.exists() {
        let config = plan.config(1, &marker.cluster, marker.nodes);
        let user = ClientTable { caller: vec!["*".to_owned()], ..pki::admin() };
        pki::init((&config.cluster, config.cluster_id()), &[(USER, user)], &pki, validity)?;
    }
    let name = Plan::name(number);
    if !pki.join(&name).exists() {
        let hosts = pki::hosts(&name, "127.0.0.1:0", "127.0.0.1:0");
        pki::issue(
            &pki::authority(&pki.join("ca"))?,
            (Kind::Node, &name),
            &hosts,
            &pki.join(&name),
            validity,
        )?;
        fs::copy(pki.join("node-1/access.toml"), pki.join(&name).join("access.toml"))?;
    }
    Ok(())
}

fn wanted(plan: &Plan, cluster: String) -> Marker {
    let Plan { nodes, shards, engine, base_port, secure, listen_all, .. } = *plan;
    Marker { cluster, nodes, shards, engine, replaced: BTreeSet::new(), base_port, secure, listen_all }
}

fn read(path: &Path) -> anyhow::Result<Option<Marker>> {
    match hapax_server::config::read_toml(path) {
        Ok(text) => {
            Ok(Some(toml::from_str(&text).with_context(|| format!("{} is damaged", path.display()))?))
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
    }
}

pub(super) fn lock(path: &Path) -> anyhow::Result<File> {
    let file = File::options().create(true).truncate(false).write(true).open(path)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => bail!("{} is in use by another `hapax dev`", path.display()),
        Err(TryLockError::Error(error)) => {
            Err(error).with_context(|| format!("cannot lock {}", path.display()))
        }
    }
}

fn has_nodes(dir: &Path) -> anyhow::Result<bool> {
    Ok(fs::read_dir(dir)?.flatten().any(|entry| entry.file_name().to_string_lossy().starts_with("node-")))
}

/// Removes only what this command has created.
fn empty(dir: &Path) -> anyhow::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let is_node = name.to_str().is_some_and(|name| name.starts_with("node-"));
        if (is_node || name == "pki") && entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())
                .with_context(|| format!("cannot remove {}", entry.path().display()))?;
        }
    }
    Ok(())
}

fn draw_cluster_id() -> anyhow::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)
        .map_err(|error| anyhow::anyhow!("no randomness for a cluster id: {error}"))?;
    Ok(hex::encode(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_server::config::Engine;

    fn plan(dir: &Path) -> Plan {
        let (dir, engine) = (dir.to_owned(), Engine::Fjall);
        Plan {
            nodes: 3,
            dir,
            base_port: 7400,
            shards: 16,
            engine,
            threads: 1,
            secure: false,
            demo: false,
            listen_all: false,
        }
    }

    fn cluster(dir: &Path) -> String {
        read(&dir.join(MARKER)).unwrap().unwrap().cluster
    }

    #[test]
    fn a_second_start_keeps_the_cluster_and_a_reset_makes_a_new_one() {
        let dir = tempfile::tempdir().unwrap();
        drop(prepare(&plan(dir.path()), false).unwrap());
        let first = cluster(dir.path());
        let data = dir.path().join("node-2/data");
        fs::create_dir(&data).unwrap();
        drop(prepare(&plan(dir.path()), false).unwrap());
        assert_eq!(cluster(dir.path()), first);
        assert!(data.exists());
        drop(prepare(&plan(dir.path()), true).unwrap());
        assert_ne!(cluster(dir.path()), first);
        assert!(!data.exists() && dir.path().join("node-2/config.toml").exists());
    }

    #[test]
    fn another_plan_is_refused_until_reset() {
        let dir = tempfile::tempdir().unwrap();
        drop(prepare(&plan(dir.path()), false).unwrap());
        for other in
            [Plan { engine: Engine::Sled, ..plan(dir.path()) }, Plan { shards: 4, ..plan(dir.path()) }]
        {
            let error = prepare(&other, false).unwrap_err().to_string();
            assert!(error.contains("--shards 16") && error.contains("--reset"), "{error}");
        }
        drop(prepare(&Plan { nodes: 1, ..plan(dir.path()) }, true).unwrap());
        assert!(!dir.path().join("node-2").exists());
    }

    #[test]
    fn new_and_replaced_nodes_join_the_others() {
        let dir = tempfile::tempdir().unwrap();
        drop(prepare(&plan(dir.path()), false).unwrap());
        let first = cluster(dir.path());
        let five = Plan { nodes: 5, secure: true, ..plan(dir.path()) };
        fs::remove_dir_all(five.node_dir(1)).unwrap();
        [1, 5].into_iter().for_each(|number| add_node(&five, number).unwrap());
        drop(prepare(&five, false).unwrap());
        let replaced = fs::read_to_string(five.config_file(1)).unwrap();
        assert!(replaced.contains("join = [\"127.0.0.1:7412\""), "{replaced}");
        assert_eq!(cluster(dir.path()), first);
        let config = fs::read_to_string(dir.path().join("node-5/config.toml")).unwrap();
        assert!(config.contains("join = [\"127.0.0.1:7411\""), "{config}");
        assert!(dir.path().join("pki/node-5/access.toml").exists());
    }

    #[test]
    fn somebody_elses_directory_is_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let theirs = dir.path().join("node-1");
        fs::create_dir(&theirs).unwrap();
        for reset in [false, true] {
            let error = prepare(&plan(dir.path()), reset).unwrap_err().to_string();
            assert!(error.contains("not created by this command"), "{error}");
        }
        assert!(theirs.exists());
    }

    #[test]
    fn two_at_once_are_refused() {
        let dir = tempfile::tempdir().unwrap();
        let held = prepare(&plan(dir.path()), false).unwrap();
        assert!(prepare(&plan(dir.path()), false).unwrap_err().to_string().contains("in use"));
        drop(held);
        prepare(&plan(dir.path()), false).unwrap();
    }
}
