//! A security directory: `ca.crt`, `own.crt`, `own.key`; or `tls.crt` and `tls.key` for the last two, as in a
//! Kubernetes secret.

use crate::credentials::CredentialsError;
use std::path::{Path, PathBuf};

/// The trusted authorities.
pub const CA_FILE: &str = "ca.crt";
/// The own certificate, followed by the intermediate ones.
pub const CERTIFICATE_FILE: &str = "own.crt";
/// The private key of the own certificate.
pub const KEY_FILE: &str = "own.key";

/// The names that count if there is no [`CERTIFICATE_FILE`].
const OTHER_NAMES: (&str, &str) = ("tls.crt", "tls.key");

/// The maximum size of a file in a security directory.
const FILE_BYTES: u64 = 1 << 20;

/// The path of a security directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Directory(PathBuf);

/// The contents of the files. They may have been read while they were being written.
#[derive(Clone, PartialEq, Eq)]
pub struct Files {
    /// The bytes of [`CA_FILE`].
    pub ca: Vec<u8>,
    /// The bytes of [`CERTIFICATE_FILE`].
    pub certificate: Vec<u8>,
    /// The bytes of [`KEY_FILE`].
    pub key: Vec<u8>,
}

impl Directory {
    /// The directory at `path`.
    #[must_use]
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self(path.into())
    }

    /// The names of the own certificate and its key in this directory.
    #[must_use]
    pub fn names(&self) -> (&'static str, &'static str) {
        let has = |name| self.0.join(name).exists();
        if !has(CERTIFICATE_FILE) && has(OTHER_NAMES.0) { OTHER_NAMES } else { (CERTIFICATE_FILE, KEY_FILE) }
    }

    /// Reads all three files.
    ///
    /// # Errors
    /// [`CredentialsError::Read`], and [`CredentialsError::Exposed`] if every user of the machine can read the key.
    pub fn read(&self) -> Result<Files, CredentialsError> {
        let (certificate, key) = self.names();
        let key = self.0.join(key);
        if is_exposed(&key) {
            return Err(CredentialsError::Exposed { path: key });
        }
        Ok(Files {
            ca: read(&self.0.join(CA_FILE))?,
            certificate: read(&self.0.join(certificate))?,
            key: read(&key)?,
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, CredentialsError> {
    let failed = |error| CredentialsError::Read { path: path.to_owned(), error };
    if std::fs::metadata(path).map_err(failed)?.len() > FILE_BYTES {
        return Err(failed(std::io::ErrorKind::FileTooLarge.into()));
    }
    std::fs::read(path).map_err(failed)
}

#[cfg(unix)]
fn is_exposed(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt as _;
    std::fs::metadata(path).is_ok_and(|found| found.permissions().mode() & 0o007 != 0)
}

#[cfg(not(unix))]
fn is_exposed(_: &Path) -> bool {
    false
}

impl std::fmt::Debug for Files {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Files")
    }
}
