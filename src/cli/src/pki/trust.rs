//! Installs the authority of another region in the security directories of nodes.
//!
//! Contract: nothing is written unless the file and all directories have passed their checks.

use super::{ACCESS_FILE, directory, replace_text};
use anyhow::{Context as _, ensure};
use hapax_core::access::is_client_name;
use hapax_server::config::read_text;
use hapax_server::text::sha256;
use hapax_tls::{CERTIFICATE_FILE, RegionAuthorities, authorities_in};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// Adds an authority to `regions/NAME.crt` in each directory, or makes it the `only` one. Returns what each directory trusts then.
///
/// # Errors
/// If the file is not another cluster's authority alone, a directory is not a node's, or a file cannot be written.
pub(crate) fn trust(region: &str, authority: &Path, dirs: &[PathBuf], only: bool) -> anyhow::Result<String> {
    ensure!(is_client_name(region), "{region:?} is not a valid name: 1 to 64 of a-z 0-9 . _ -");
    let file = authority.display();
    let pem = read_text(authority).with_context(|| format!("cannot read {file}"))?;
    ensure!(
        !pem.contains("PRIVATE KEY"),
        "{file} holds a key, which must stay in its region: give ca.crt alone"
    );
    if let Some(holder) = hapax_tls::identity_in(pem.as_bytes()) {
        anyhow::bail!("{file} is the certificate of {holder}: give that region's ca.crt");
    }
    RegionAuthorities::default().add([0; 16], pem.as_bytes()).with_context(|| file.to_string())?;

    let name = format!("regions/{region}.crt");
    let texts =
        dirs.iter().map(|dir| with_authority(dir, &name, &pem, only)).collect::<anyhow::Result<Vec<_>>>()?;

    let mut said = String::new();
    for (dir, text) in dirs.iter().zip(texts) {
        directory(&dir.join("regions"))?;
        replace_text(&dir.join(&name), &text)?;
        writeln!(said, "{} trusts:", dir.join(&name).display())?;
        for (certificate, cluster) in authorities_in(text.as_bytes())? {
            let of = cluster.map_or_else(
                || "a foreign authority".to_owned(),
                |id| format!("cluster {}", hex::encode(id)),
            );
            writeln!(said, "  {of}, sha256 {}", sha256(&certificate))?;
        }
    }
    Ok(said)
}

/// The text of the file `name` in a node's directory, once it has the authorities of `pem`.
fn with_authority(dir: &Path, name: &str, pem: &str, only: bool) -> anyhow::Result<String> {
    let dir_name = dir.display();
    ensure!(
        dir.join(ACCESS_FILE).exists(),
        "{dir_name} is no security directory of a node: it has no {ACCESS_FILE}"
    );

    let given = authorities_in(pem.as_bytes())?;
    let own =
        read_text(&dir.join(CERTIFICATE_FILE)).ok().and_then(|own| hapax_tls::identity_in(own.as_bytes()));
    ensure!(
        own.is_none_or(|own| given.iter().all(|(_, cluster)| *cluster != Some(own.cluster))),
        "that is the authority of the own cluster of {dir_name}: give ca.crt of the other region"
    );

    let path = dir.join(name);
    if only || !path.exists() {
        return Ok(pem.to_owned());
    }
    let unreadable = || format!("cannot read {}; --only replaces it", path.display());
    let known = read_text(&path).with_context(unreadable)?;
    let trusted = authorities_in(known.as_bytes()).with_context(unreadable)?;
    Ok(if given.iter().all(|it| trusted.contains(it)) {
        known
    } else {
        format!("{}\n{pem}", known.trim_end())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use hapax_tls::Kind;
    use hapax_tls::authority::Authority;
    use std::fs;

    #[test]
    fn only_an_authority_is_installed_and_only_for_nodes() {
        let dir = tempfile::tempdir().unwrap();
        let (file, node) = (dir.path().join("given"), [dir.path().to_owned()]);
        let theirs = Authority::new([7; 16], 1_800_000_000).unwrap();
        let own = theirs.issue((Kind::Node, "node-1"), &[], 1, 1_800_000_000).unwrap().certificate;
        let given = |name: &str, pem: &str| {
            fs::write(&file, pem).unwrap();
            trust(name, &file, &node, false).map_err(|error| format!("{error:#}"))
        };
        assert!(given("us", theirs.pem()).unwrap_err().contains("no access.toml"));
        fs::write(dir.path().join(ACCESS_FILE), "").unwrap();
        assert!(
            given("us", &(theirs.pem().to_owned() + &theirs.key_pem())).unwrap_err().contains("holds a key")
        );
        assert!(given("us", &own).unwrap_err().contains("node-1"));
        assert!(given("us", "text").is_err() && given("../us", theirs.pem()).is_err());
        assert!(!dir.path().join("regions").exists());
        given("us", theirs.pem()).unwrap();
        assert_eq!(fs::read_to_string(dir.path().join("regions/us.crt")).unwrap(), theirs.pem());
    }

    #[test]
    fn a_further_authority_is_added_and_a_node_s_own_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let (file, node) = (dir.path().join("given"), [dir.path().to_owned()]);
        let [ours, old, new] = [1, 7, 7].map(|id| Authority::new([id; 16], 1_800_000_000).unwrap());
        let own = ours.issue((Kind::Node, "node-1"), &[], 1, 1_800_000_000).unwrap().certificate;
        fs::write(dir.path().join(CERTIFICATE_FILE), own).unwrap();
        fs::write(dir.path().join(ACCESS_FILE), "").unwrap();
        let trusted = |authority: &Authority, only| {
            fs::write(&file, authority.pem()).unwrap();
            trust("us", &file, &node, only).map(|said| said.matches("cluster 0707").count())
        };
        assert!(trusted(&ours, false).unwrap_err().to_string().contains("own cluster"));
        assert_eq!([&old, &new, &new].map(|it| trusted(it, false).unwrap()), [1, 2, 2]);
        assert_eq!(trusted(&new, true).unwrap(), 1);
        assert_eq!(fs::read_to_string(dir.path().join("regions/us.crt")).unwrap(), new.pem());
    }
}
