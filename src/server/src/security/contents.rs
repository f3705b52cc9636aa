//! The files of a security directory, read at one moment.

use crate::config::read_text;
use crate::text::sha256;
use anyhow::Context as _;
use hapax_core::{Access, AccessTable};
use hapax_tls::{Directory, Files, RegionAuthorities, Tls};
use std::path::Path;

/// The access table.
pub(super) const ACCESS_FILE: &str = "access.toml";

/// The contents of all files.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Contents {
    pub(super) files: Files,
    access: String,
    /// The authority of each other region, with the name of its file and the id of its cluster.
    regions: Vec<(String, [u8; 16], Vec<u8>)>,
}

impl Contents {
    /// Reads the files, including those of these regions.
    pub(super) fn read(dir: &Path, regions: &[(String, [u8; 16])]) -> anyhow::Result<Self> {
        let files = Directory::new(dir).read()?;
        let path = dir.join(ACCESS_FILE);
        let access =
            crate::config::read_toml(&path).with_context(|| format!("cannot read {}", path.display()))?;
        let authority = |(name, cluster): &(String, [u8; 16])| {
            let file = format!("regions/{name}.crt");
            let pem = read_text(&dir.join(&file))
                .map(String::into_bytes)
                .with_context(|| format!("cannot read {file}: copy ca.crt of the region {name} there"))?;
            anyhow::Ok((file, *cluster, pem))
        };
        Ok(Self { files, access, regions: regions.iter().map(authority).collect::<Result<_, _>>()? })
    }

    /// Parses the authorities of the other regions.
    pub(super) fn regions(&self) -> anyhow::Result<RegionAuthorities> {
        let mut authorities = RegionAuthorities::default();
        for (file, cluster, pem) in &self.regions {
            authorities.add(*cluster, pem).with_context(|| file.clone())?;
        }
        Ok(authorities)
    }

    /// Checks that no region has only the authorities of other clusters. A foreign authority names no cluster, and passes.
    pub(super) fn check_regions(&self) -> anyhow::Result<()> {
        for (file, cluster, pem) in &self.regions {
            let authorities = hapax_tls::authorities_in(pem).with_context(|| file.clone())?;
            anyhow::ensure!(
                authorities.iter().any(|(_, named)| named.is_none_or(|named| named == *cluster)),
                "{file} is the authority of another cluster than {}: copy ca.crt of that region there",
                hex::encode(cluster)
            );
        }
        Ok(())
    }

    /// Parses the access table.
    pub(super) fn access(&self) -> anyhow::Result<Access> {
        let table: AccessTable = toml::from_str(&self.access).map_err(|error| {
            anyhow::anyhow!("{ACCESS_FILE}: {}", without_tokens(error.to_string().trim_end()))
        })?;
        Access::new(&table).context(ACCESS_FILE)
    }

    /// The SHA-256 of the current files, by name.
    pub(super) fn digests(&self, tls: &Tls) -> Vec<(&'static str, String)> {
        let regions: Vec<u8> = self.regions.iter().flat_map(|(.., pem)| pem).copied().collect();
        let regions = (!regions.is_empty()).then(|| ("regions_sha256", sha256(&regions)));
        let own = [
            ("access_sha256", sha256(self.access.as_bytes())),
            ("ca_sha256", sha256(&self.files.ca)),
            ("certificate", hex::encode(tls.credentials().digest)),
        ];
        own.into_iter().chain(regions).collect()
    }
}

/// Hides tokens: an error quotes the invalid line and goes to the process log, where a pasted token must not appear.
fn without_tokens(text: &str) -> String {
    let mut parts = text.split("hapax_");
    let first = parts.next().unwrap_or_default().to_owned();
    let is_of_token = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
    parts.fold(first, |text, part| format!("{text}hapax_…{}", part.trim_start_matches(is_of_token)))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_pasted_token_is_not_quoted() {
        let quoted = "3 | token = \"hapax_9f-A_1\"\ninvalid type: string \"hapax_9f-A_1\"";
        assert_eq!(
            super::without_tokens(quoted),
            "3 | token = \"hapax_…\"\ninvalid type: string \"hapax_…\""
        );
    }
}
