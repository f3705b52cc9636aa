//! The credentials of a node or a client, and the authorities that it trusts.

use crate::directory::Files;
use crate::identity::Identity;
use rustls::RootCertStore;
use rustls::SignatureScheme;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::sign::CertifiedKey;
use sha2::{Digest as _, Sha256};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use webpki::EndEntityCert;

/// The reason why a security directory is unusable.
#[derive(Debug, thiserror::Error)]
pub enum CredentialsError {
    /// A file is unreadable.
    #[error("cannot read {}: {error}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The reason.
        error: std::io::Error,
    },
    /// Every user of the machine can read the key.
    #[error("{}: every user of this machine can read it; allow its owner and one group (chmod 640; in Kubernetes defaultMode: 0440)", path.display())]
    Exposed {
        /// The key.
        path: PathBuf,
    },
    /// A file has invalid content.
    #[error("{file}: {why}")]
    Content {
        /// The file's name.
        file: &'static str,
        /// What is wrong with it.
        why: String,
    },
}

/// A certificate with its key, and the trusted authorities.
pub struct Credentials {
    /// The identity in the certificate.
    pub identity: Identity,
    /// When the certificate expires, or before it an intermediate authority in its file, seconds since 1970.
    pub expires_s: u64,
    /// When the first trusted authority expires, seconds since 1970.
    pub ca_expires_s: u64,
    /// The SHA-256 of the certificate.
    pub digest: [u8; 32],
    pub(crate) own: Arc<CertifiedKey>,
    pub(crate) roots: Arc<RootCertStore>,
}

impl Credentials {
    /// Like [`Credentials::new`], only to inspect the files.
    ///
    /// # Errors
    /// As for [`Credentials::new`].
    pub fn read(files: &Files) -> Result<Self, CredentialsError> {
        Self::new(files, &crate::cryptography())
    }

    /// Checks that the files are valid and belong together.
    ///
    /// # Errors
    /// [`CredentialsError::Content`] names the file.
    pub fn new(files: &Files, provider: &CryptoProvider) -> Result<Self, CredentialsError> {
        let wrong = |file, why: &str| CredentialsError::Content { file, why: why.to_owned() };
        let authorities = certificates("ca.crt", &files.ca)?;
        let mut roots = RootCertStore::empty();
        for authority in &authorities {
            roots.add(authority.clone()).map_err(|error| wrong("ca.crt", &error.to_string()))?;
        }
        let chain = certificates("own.crt", &files.certificate)?;
        let certificate = chain.first().ok_or_else(|| wrong("own.crt", "has no certificate"))?;
        let why = "the certificate has no name of the form hapax://CLUSTER/client/NAME or hapax://CLUSTER/node/NAME, \
                   or more than one that begins with hapax://";
        let identity = Identity::of(certificate).ok_or_else(|| wrong("own.crt", why))?;
        let (expires_s, digest) = (chain.iter().map(expires_s_of).min().unwrap_or(0), digest(certificate));
        let key =
            PrivateKeyDer::from_pem_slice(&files.key).map_err(|_| wrong("own.key", "has no private key"))?;
        let own = CertifiedKey::from_der(chain, key, provider)
            .map_err(|_| wrong("own.key", "is not the key of the certificate in own.crt"))?;
        // Other keys work too, but make a handshake several times as expensive.
        if own.key.choose_scheme(&[SignatureScheme::ECDSA_NISTP256_SHA256]).is_none() {
            return Err(wrong("own.key", "is not a P-256 key (openssl ecparam -name prime256v1 -genkey)"));
        }
        Ok(Self {
            identity,
            expires_s,
            ca_expires_s: authorities.iter().map(expires_s_of).min().unwrap_or(0),
            digest,
            own: Arc::new(own),
            roots: Arc::new(roots),
        })
    }
}

pub(crate) fn certificates(
    file: &'static str,
    pem: &[u8],
) -> Result<Vec<CertificateDer<'static>>, CredentialsError> {
    let wrong = |why: String| CredentialsError::Content { file, why };
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Ok(found) if found.is_empty() && heads(pem) == 0 => Err(wrong("has no certificate".to_owned())),
        // The parser skips a header that does not start its line: an authority would then be missing silently.
        Ok(found) if found.len() != heads(pem) => {
            let (found, heads) = (found.len(), heads(pem));
            Err(wrong(format!(
                "has {heads} certificates, of which {found} can be read: each -----BEGIN CERTIFICATE----- needs a line of its own, \
                 without a byte order mark"
            )))
        }
        Ok(found) => Ok(found),
        Err(error) => Err(wrong(error.to_string())),
    }
}

fn heads(pem: &[u8]) -> usize {
    const HEAD: &[u8] = b"-----BEGIN CERTIFICATE-----";
    pem.windows(HEAD.len()).filter(|window| *window == HEAD).count()
}

/// The SHA-256 of a certificate, by which it can be revoked.
pub(crate) fn digest(certificate: &CertificateDer<'_>) -> [u8; 32] {
    Sha256::digest(certificate).into()
}

fn expires_s_of(certificate: &CertificateDer<'static>) -> u64 {
    expires_s(certificate)
}

/// When a certificate expires, seconds since 1970; 0 if that is unreadable.
///
/// The library offers no accessor, so the certificate is verified at a time far in the future: the error contains the
/// expiry time.
pub(crate) fn expires_s(certificate: &CertificateDer<'_>) -> u64 {
    let far = UnixTime::since_unix_epoch(Duration::from_secs(u64::from(u32::MAX) * 1000));
    let Ok(certificate) = EndEntityCert::try_from(certificate) else { return 0 };
    let algorithms = crate::cryptography().signature_verification_algorithms.all;
    let usage = webpki::KeyUsage::client_auth();
    match certificate.verify_for_usage(algorithms, &[], &[], far, usage, None, None) {
        Err(webpki::Error::CertExpired { not_after, .. }) => not_after.as_secs(),
        _ => 0,
    }
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Credentials({})", self.identity)
    }
}

/// The identity in the first certificate of a PEM file.
#[must_use]
pub fn identity_in(pem: &[u8]) -> Option<Identity> {
    Identity::of(certificates("own.crt", pem).ok()?.first()?)
}
