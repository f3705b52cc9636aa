//! Brings a directory to the authority and the certificates that are wanted.
//!
//! Contract: it can be interrupted between any two steps, repeated, and run several times at once. An authority that has signed a certificate in the
//! directory is never replaced.

use super::{ACCESS_FILE, CA_DIR, CA_KEY_FILE, authority, directory, identity_in, issue, replace};
use anyhow::{Context as _, ensure};
use hapax_core::access::{Access, AccessTable, is_client_name};
use hapax_server::config::read_text;
use hapax_tls::authority::Authority;
use hapax_tls::{ANY_NODE, CA_FILE, CERTIFICATE_FILE, Kind};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The directory of the certificate that serves every node.
const ANY_NODE_DIR: &str = "node";

/// The certificates of one cluster.
pub(crate) struct Wanted {
    pub(crate) cluster: [u8; 16],
    /// The name of each node, with the hosts under which HTTP tools reach it.
    pub(crate) nodes: Vec<(String, Vec<String>)>,
    pub(crate) clients: Vec<String>,
    /// The text of the nodes' access table; its clients are wanted, too.
    pub(crate) access: Option<String>,
}

/// What a run has done.
#[derive(Debug)]
pub(crate) struct Ensured {
    /// The directories that have got a certificate.
    pub(crate) directories: Vec<String>,
    pub(crate) has_new_authority: bool,
}

/// Creates the authority below `out` if there is none, and issues each wanted certificate, and that of each client which is there.
///
/// # Errors
/// Before anything is written: a name or the access table is invalid, or the authority is missing or of another cluster.
pub(crate) fn ensure(wanted: Wanted, out: &Path, (days, now_s): (u64, u64)) -> anyhow::Result<Ensured> {
    let mut clients = BTreeSet::from_iter(wanted.clients);
    if let Some(text) = &wanted.access {
        let table: AccessTable = toml::from_str(text).context("--access")?;
        Access::new(&table).context("--access")?;
        clients.extend(table.clients.into_keys());
    }
    let nodes = wanted.nodes.into_iter().map(|(name, hosts)| (Kind::Node, name, hosts));
    let mut holders = BTreeMap::new();
    for (kind, name, hosts) in nodes.chain(clients.into_iter().map(|name| (Kind::Client, name, Vec::new()))) {
        let dir =
            if (kind, &*name) == (Kind::Node, ANY_NODE) { ANY_NODE_DIR.to_owned() } else { name.clone() };
        ensure!(
            is_client_name(&dir) && ![".", "..", CA_DIR].contains(&&*dir),
            "{dir:?} cannot name a directory of {}",
            out.display()
        );
        ensure!(
            holders.insert(dir.clone(), (kind, name, hosts)).is_none(),
            "a node and a client are named {dir}"
        );
    }
    directory(out)?;
    let lock = fs::File::open(out).and_then(|dir| dir.lock().map(|()| dir));
    let _one_at_a_time = lock.with_context(|| format!("cannot lock {}", out.display()))?;
    let (authority, has_new_authority) = open_or_create(out, wanted.cluster, now_s)?;
    // A client of an earlier command would expire unnoticed.
    for entry in fs::read_dir(out)?.flatten() {
        let found = identity_in(&entry.path().join(CERTIFICATE_FILE));
        let client = found.filter(|it| (it.cluster, it.kind) == (wanted.cluster, Kind::Client));
        if let (Some(client), Ok(dir)) = (client, entry.file_name().into_string()) {
            holders.entry(dir).or_insert((Kind::Client, client.name, Vec::new()));
        }
    }
    for trusted in holders.keys().map(|dir| out.join(dir).join(CA_FILE)) {
        let is_other = read_text(&trusted).is_ok_and(|text| !text.contains(authority.pem().trim()));
        ensure!(!is_other, "{} has another authority than {CA_DIR}/{CA_FILE}", trusted.display());
    }
    for (dir, (kind, name, hosts)) in &holders {
        issue(&authority, (*kind, name), hosts, &out.join(dir), (days, now_s))?;
        if let (Kind::Node, Some(text)) = (kind, &wanted.access) {
            replace(&out.join(dir).join(ACCESS_FILE), text, 0o644)?;
        }
    }
    Ok(Ensured { directories: holders.into_keys().collect(), has_new_authority })
}

/// The authority, and whether it is new.
fn open_or_create(out: &Path, cluster: [u8; 16], now_s: u64) -> anyhow::Result<(Authority, bool)> {
    let dir = out.join(CA_DIR);
    let is_new =
        !dir.join(CA_KEY_FILE).try_exists().with_context(|| format!("cannot read {}", dir.display()))?;
    if is_new {
        let mut others = fs::read_dir(out).into_iter().flatten().flatten();
        ensure!(
            !others.any(|entry| entry.path().join(CERTIFICATE_FILE).exists()),
            "{} has certificates, but not {CA_DIR}/{CA_KEY_FILE}: put the authority back, or choose another directory",
            out.display()
        );
        let new = Authority::new(cluster, now_s)?;
        directory(&dir)?;
        replace(&dir.join(CA_FILE), new.pem(), 0o644)?;
        // The key comes last: with it, the authority exists.
        replace(&dir.join(CA_KEY_FILE), &new.key_pem(), 0o600)?;
    }
    let found = authority(&dir)?;
    ensure!(found.cluster() == cluster, "{} is the authority of a cluster with another id", dir.display());
    Ok((found, is_new))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_tls::{Credentials, Directory, KEY_FILE};

    const TIMES: (u64, u64) = (365, 1_800_000_000);

    fn wanted(client: &str) -> Wanted {
        let access = Some("[clients.shop]\ncaller = ['*']\n".to_owned());
        Wanted {
            cluster: [7; 16],
            nodes: vec![(ANY_NODE.to_owned(), Vec::new())],
            clients: vec![client.to_owned()],
            access,
        }
    }

    #[test]
    fn an_interrupted_run_is_finished_under_the_same_authority() {
        let out = tempfile::tempdir().unwrap();
        let path = |name: &str| out.path().join(name);
        fs::create_dir(path(CA_DIR)).unwrap();
        fs::write(path("ca/ca.crt"), "an authority whose key was never written").unwrap();
        assert!(ensure(wanted("admin"), out.path(), TIMES).unwrap().has_new_authority);
        let authority = fs::read(path("ca/ca.crt")).unwrap();
        fs::copy(path("admin").join(KEY_FILE), path("shop").join(KEY_FILE)).unwrap();
        let again = ensure(wanted("late"), out.path(), TIMES).unwrap();
        assert!(!again.has_new_authority);
        assert_eq!(again.directories, ["admin", "late", "node", "shop"]);
        for dir in again.directories {
            let files = Directory::new(path(&dir)).read().unwrap();
            assert!(Credentials::read(&files).is_ok() && files.ca == authority, "{dir}");
            assert_eq!(path(&dir).join(ACCESS_FILE).exists(), dir == "node");
        }
    }

    #[test]
    fn runs_at_the_same_time_agree_on_the_authority() {
        let out = tempfile::tempdir().unwrap();
        std::thread::scope(|scope| {
            for _ in 0..8 {
                scope.spawn(|| ensure(wanted("admin"), out.path(), TIMES).unwrap());
            }
        });
        let files = Directory::new(out.path().join("admin")).read().unwrap();
        assert!(
            Credentials::read(&files).is_ok() && files.ca == fs::read(out.path().join("ca/ca.crt")).unwrap()
        );
    }

    #[test]
    fn no_second_authority_is_made_and_no_directory_is_shared() {
        let out = tempfile::tempdir().unwrap();
        let error = |wanted| format!("{:#}", ensure(wanted, out.path(), TIMES).unwrap_err());
        for name in ["ca", "..", "node", "Shop", "*"] {
            assert!(error(wanted(name)).contains(name));
        }
        assert!(error(Wanted { access: Some("[client.a]".to_owned()), ..wanted("a") }).contains("--access"));
        assert_eq!(fs::read_dir(out.path()).unwrap().count(), 0);
        ensure(wanted("a"), out.path(), TIMES).unwrap();
        assert!(error(Wanted { cluster: [8; 16], ..wanted("a") }).contains("another id"));
        fs::write(out.path().join("a/ca.crt"), "another one").unwrap();
        assert!(error(wanted("a")).contains("has another authority"));
        fs::remove_dir_all(out.path().join(CA_DIR)).unwrap();
        assert!(error(wanted("a")).contains("put the authority back"));
    }
}
