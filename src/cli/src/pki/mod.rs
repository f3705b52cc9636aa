//! Security directories: an authority for a cluster, and certificates for its nodes and clients.
//!
//! Contract: keys are readable only by their owner and group, and existing files are never replaced, except a
//! certificate that is renewed for the same name, a copy of the access table, and another region's authority. The authority's key stays in its own directory, which must not be
//! copied to a node.

mod ensure;
mod trust;

pub(crate) use ensure::{Wanted, ensure};
pub(crate) use trust::trust;

use anyhow::{Context as _, bail};
use hapax_core::access::{AccessTable, ClientTable, is_client_name};
use hapax_server::config::{ClusterSection, read_text};
use hapax_tls::authority::{Authority, Issued};
use hapax_tls::{ANY_NODE, CA_FILE, CERTIFICATE_FILE, Identity, KEY_FILE, Kind};
use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, chown};
use std::path::{Path, PathBuf};

/// The authority's own directory, below that of a cluster.
pub(crate) const CA_DIR: &str = "ca";
/// The name of the first client.
pub(crate) const ADMIN: &str = "admin";
const CA_KEY_FILE: &str = "ca.key";
const ACCESS_FILE: &str = "access.toml";

/// The beginning of every new access table.
const ACCESS_HEAD: &str = "\
# Roles of clients; the same file on all nodes, reloaded every 5 s. It contains no secrets: keep it under version control.
# Each role has a list of scopes: TENANT, TENANT:OPERATION or TENANT:START*; '*' alone means everything. See docs/operating/security.md.
#
# [clients.payments]
# caller = [\"acme:payments.*\"]     # claims, completes, releases

";

/// Creates an authority, a directory for each node, and one for the first client, below `out`.
///
/// # Errors
/// If there is an authority already, or a file cannot be written.
pub(crate) fn init(
    (cluster, id): (&ClusterSection, [u8; 16]),
    clients: &[(&str, ClientTable)],
    out: &Path,
    (days, now_s): (u64, u64),
) -> anyhow::Result<()> {
    let ca = out.join(CA_DIR);
    if ca.exists() {
        bail!(
            "{} already exists; use hapax cert node and hapax cert client to create more certificates with it",
            ca.display()
        );
    }
    let authority = Authority::new(id, now_s)?;
    directory(&ca)?;
    write(&ca.join(CA_FILE), authority.pem(), 0o644)?;
    write(&ca.join(CA_KEY_FILE), &authority.key_pem(), 0o600)?;
    let table = AccessTable {
        revoked: Vec::new(),
        clients: clients.iter().map(|(name, client)| ((*name).to_owned(), client.clone())).collect(),
    };
    let access = format!("{ACCESS_HEAD}{}", toml::to_string(&table)?);
    for node in &cluster.nodes {
        let dir = out.join(&node.name);
        issue(
            &authority,
            (Kind::Node, &node.name),
            &hosts(&node.name, &node.client, &node.peer),
            &dir,
            (days, now_s),
        )?;
        write(&dir.join(ACCESS_FILE), &access, 0o644)?;
    }
    for (name, _) in clients {
        issue(&authority, (Kind::Client, name), &[], &out.join(name), (days, now_s))?;
    }
    Ok(())
}

/// The administrator of a new cluster: all roles except that of a caller.
pub(crate) fn admin() -> ClientTable {
    let all = || vec!["*".to_owned()];
    ClientTable { reader: all(), operator: all(), admin: all(), monitor: true, ..ClientTable::default() }
}

/// The names and addresses under which HTTP tools reach a node.
pub(crate) fn hosts(name: &str, client: &str, peer: &str) -> Vec<String> {
    let host = |address: &str| {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        host.trim_start_matches('[').trim_end_matches(']').to_owned()
    };
    let local = ["localhost".to_owned(), "127.0.0.1".to_owned(), "::1".to_owned()];
    let hosts: BTreeSet<String> =
        [name.to_owned(), host(client), host(peer)].into_iter().chain(local).collect();
    hosts.into_iter().collect()
}

/// Loads the authority from a directory created by [`init`].
///
/// # Errors
/// Names the unreadable file.
pub(crate) fn authority(dir: &Path) -> anyhow::Result<Authority> {
    let read = |name: &str| {
        let path = dir.join(name);
        read_text(&path).with_context(|| format!("cannot read {}", path.display()))
    };
    Authority::open(&read(CA_FILE)?, &read(CA_KEY_FILE)?).with_context(|| format!("{}", dir.display()))
}

/// Creates a security directory, or renews the certificate with the same name in an existing one.
///
/// # Errors
/// If the directory has a certificate with another name, or a file cannot be written.
pub(crate) fn issue(
    authority: &Authority,
    (kind, name): (Kind, &str),
    hosts: &[String],
    dir: &Path,
    (days, now_s): (u64, u64),
) -> anyhow::Result<()> {
    if !is_client_name(name) && (kind, name) != (Kind::Node, ANY_NODE) {
        bail!("{name:?} is not a valid name: 1 to 64 of a-z 0-9 . _ -");
    }
    let wanted = Identity { cluster: authority.cluster(), kind, name: name.to_owned() };
    let certificate = dir.join(CERTIFICATE_FILE);
    if certificate.exists() && identity_in(&certificate).as_ref() != Some(&wanted) {
        bail!("{} is another client's certificate: choose another directory", certificate.display());
    }
    let Issued { certificate: pem, key } = authority.issue((kind, name), hosts, days, now_s)?;
    directory(dir)?;
    replace(&dir.join(KEY_FILE), &key, 0o640)?;
    replace(&certificate, &pem, 0o644)?;
    if !dir.join(CA_FILE).exists() {
        replace(&dir.join(CA_FILE), authority.pem(), 0o644)?;
    }
    Ok(())
}

/// The identity in a file's certificate.
fn identity_in(path: &Path) -> Option<Identity> {
    hapax_tls::identity_in(read_text(path).ok()?.as_bytes())
}

fn directory(path: &Path) -> anyhow::Result<()> {
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o750)
        .create(path)
        .with_context(|| format!("cannot create {}", path.display()))
}

/// Writes a new file; an existing one is kept.
fn write(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    let failed = || format!("cannot write {}", path.display());
    let mut options = fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(mode).open(path).with_context(failed)?;
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).with_context(failed)
}

/// Replaces a file atomically, so that readers never see a part of it. The new file has the same owner and group.
fn replace(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    let mut new = PathBuf::from(path);
    new.as_mut_os_string().push(".new");
    // Left by an interrupted run.
    let _none = fs::remove_file(&new);
    write(&new, text, mode)?;
    if let Ok(old) = fs::metadata(path) {
        let kept = fs::set_permissions(&new, old.permissions())
            .and_then(|()| chown(&new, Some(old.uid()), Some(old.gid())));
        kept.with_context(|| format!("cannot give {} the owner and group of the old one", new.display()))?;
    }
    fs::rename(&new, path).with_context(|| format!("cannot write {}", path.display()))
}

/// Replaces a text file that others may read.
pub(crate) fn replace_text(path: &Path, text: &str) -> anyhow::Result<()> {
    replace(path, text, 0o644)
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_server::config::PeerSection;
    use std::os::unix::fs::PermissionsExt as _;

    const DAY_S: u64 = 24 * 3600;

    fn cluster() -> ClusterSection {
        let node = |name: &str| PeerSection {
            name: name.to_owned(),
            peer: format!("{name}.internal:7411"),
            client: "[fd00::1]:7401".to_owned(),
            zone: String::new(),
        };
        ClusterSection {
            id: "07".repeat(16),
            shards: 1,
            replication: None,
            nodes: vec![node("node-1"), node("node-2")],
            join: Vec::new(),
            founding: None,
            spread_leaders: false,
            protocol_version: None,
        }
    }

    #[test]
    fn a_cluster_gets_a_directory_for_each_node_and_client() {
        let out = tempfile::tempdir().unwrap();
        init((&cluster(), [7; 16]), &[(ADMIN, admin())], out.path(), (365, 20_000 * DAY_S)).unwrap();
        for name in ["node-1", "node-2", ADMIN] {
            let dir = out.path().join(name);
            let identity = identity_in(&dir.join(CERTIFICATE_FILE)).unwrap();
            assert_eq!(identity.name, name);
            let mode = fs::metadata(dir.join(KEY_FILE)).unwrap().permissions().mode();
            assert_eq!(mode & 0o007, 0, "{mode:o}");
            assert_eq!(dir.join(ACCESS_FILE).exists(), name != ADMIN);
        }
        let again = init((&cluster(), [7; 16]), &[], out.path(), (365, 20_000 * DAY_S));
        assert!(again.unwrap_err().to_string().contains("already exists"));
    }

    #[test]
    fn a_certificate_is_renewed_in_place_and_no_other_is_overwritten() {
        let out = tempfile::tempdir().unwrap();
        init((&cluster(), [7; 16]), &[(ADMIN, admin())], out.path(), (365, 20_000 * DAY_S)).unwrap();
        let authority = authority(&out.path().join(CA_DIR)).unwrap();
        let (dir, times) = (out.path().join(ADMIN), (365, 20_100 * DAY_S));
        let before = fs::read(dir.join(CERTIFICATE_FILE)).unwrap();
        // As required by the unit file: the service's group may read the key. Only root can change the owner.
        let key = dir.join(KEY_FILE);
        fs::set_permissions(&key, fs::Permissions::from_mode(0o440)).unwrap();
        let _not_root = chown(&key, None, Some(7));
        let may_read = |path: &Path| fs::metadata(path).map(|it| (it.mode(), it.uid(), it.gid())).unwrap();
        let readers = may_read(&key);
        issue(&authority, (Kind::Client, ADMIN), &[], &dir, times).unwrap();
        assert_ne!(fs::read(dir.join(CERTIFICATE_FILE)).unwrap(), before);
        assert_eq!(may_read(&key), readers);
        let other = issue(&authority, (Kind::Client, "payments"), &[], &dir, times);
        assert!(other.unwrap_err().to_string().contains("another client"));
        assert!(issue(&authority, (Kind::Client, "Payments"), &[], &dir, times).is_err());
    }

    #[test]
    fn hosts_are_those_that_tools_dial() {
        let hosts = hosts("node-1", "[fd00::1]:7401", "node-1.internal:7411");
        assert_eq!(hosts, ["127.0.0.1", "::1", "fd00::1", "localhost", "node-1", "node-1.internal"]);
    }
}
