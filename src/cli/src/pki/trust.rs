//! Installs the authority of another region in the security directories of nodes.
//!
//! Contract: nothing is written unless the file and all directories have passed their checks.

use super::{ACCESS_FILE, directory, replace_text};
use anyhow::{Context as _, ensure};
use hapax_core::access::is_client_name;
use hapax_server::config::read_text;
use hapax_tls::RegionAuthorities;
use std::path::{Path, PathBuf};

/// Writes `regions/NAME.crt` in each directory.
///
/// # Errors
/// If the file is not an authority's certificate alone, a directory is not a node's, or a file cannot be written.
pub(crate) fn trust(region: &str, authority: &Path, dirs: &[PathBuf]) -> anyhow::Result<()> {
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
    for dir in dirs {
        let dir_name = dir.display();
        ensure!(
            dir.join(ACCESS_FILE).exists(),
            "{dir_name} is no security directory of a node: it has no {ACCESS_FILE}"
        );
    }
    dirs.iter().map(|dir| dir.join("regions")).try_for_each(|regions| {
        directory(&regions)?;
        replace_text(&regions.join(format!("{region}.crt")), &pem)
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
            trust(name, &file, &node).map_err(|error| format!("{error:#}"))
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
}
