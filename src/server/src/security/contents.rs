//! The files of a security directory, read at one moment.

use crate::text::sha256;
use crate::text::values::show_hex;
use anyhow::Context as _;
use hapax_core::{Access, AccessTable};
use hapax_tls::{Directory, Files, Tls};
use std::path::Path;

/// The access table.
pub(super) const ACCESS_FILE: &str = "access.toml";

/// The contents of all four files.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Contents {
    pub(super) files: Files,
    access: String,
}

impl Contents {
    /// Reads the files.
    pub(super) fn read(dir: &Path) -> anyhow::Result<Self> {
        let files = Directory::new(dir).read()?;
        let path = dir.join(ACCESS_FILE);
        let access =
            std::fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        Ok(Self { files, access })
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
        vec![
            ("access_sha256", sha256(self.access.as_bytes())),
            ("ca_sha256", sha256(&self.files.ca)),
            ("certificate", show_hex(&tls.credentials().digest)),
        ]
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
