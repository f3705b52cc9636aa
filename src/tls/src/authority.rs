//! The certificate authority of a cluster.
//!
//! Contract: it issues certificates only to clients and nodes of its own cluster, with P-256 keys that leave the
//! machine where they are created only if copied by hand. Its key allows impersonating any client or node, so it must
//! not be stored on a node.

use crate::credentials::{CredentialsError, certificates};
use crate::identity::{Identity, Kind};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType, date_time_ymd,
};
use std::net::IpAddr;
use std::time::Duration;
use webpki::EndEntityCert;

const DAY_S: u64 = 24 * 3600;
/// Certificates are backdated by this much, because clocks differ.
const BACKDATE_S: u64 = 3600;
/// The lifetime of an authority.
const CA_DAYS: u64 = 3650;

/// An error of the authority.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// A cryptographic operation failed, or a host name has a byte that certificates do not allow.
    #[error(transparent)]
    Certificate(#[from] rcgen::Error),
    /// A file does not belong to an authority.
    #[error(transparent)]
    Content(#[from] CredentialsError),
}

/// The authority with its key.
pub struct Authority {
    cluster: [u8; 16],
    key: KeyPair,
    pem: String,
}

/// A new certificate and its key.
pub struct Issued {
    /// PEM.
    pub certificate: String,
    /// PEM. A secret.
    pub key: String,
}

impl Authority {
    /// Creates an authority for a cluster.
    ///
    /// # Errors
    /// [`AuthorityError::Certificate`].
    pub fn new(cluster: [u8; 16], now_s: u64) -> Result<Self, AuthorityError> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let mut params = authority_of(cluster)?;
        params.not_before = date_time_ymd(1970, 1, 1) + Duration::from_secs(now_s.saturating_sub(BACKDATE_S));
        params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(now_s + CA_DAYS * DAY_S);
        let pem = params.self_signed(&key)?.pem();
        Ok(Self { cluster, key, pem })
    }

    /// Loads the authority from `ca.crt` and `ca.key`.
    ///
    /// # Errors
    /// [`AuthorityError::Content`] if the certificate was not created by [`Authority::new`].
    pub fn open(certificate: &str, key: &str) -> Result<Self, AuthorityError> {
        let foreign = || {
            CredentialsError::Content {
            file: "ca.crt",
            why: "was not made by hapax cert init; let your own authority sign the names in docs/operating/security.md"
                .to_owned(),
        }
        };
        let found = certificates("ca.crt", certificate.as_bytes())?;
        let parsed =
            found.first().and_then(|found| EndEntityCert::try_from(found).ok()).ok_or_else(foreign)?;
        let cluster = parsed.valid_uri_names().find_map(crate::regions::cluster_of).ok_or_else(foreign)?;
        Ok(Self { cluster, key: KeyPair::from_pem(key)?, pem: certificate.to_owned() })
    }

    /// The cluster.
    #[must_use]
    pub fn cluster(&self) -> [u8; 16] {
        self.cluster
    }

    /// The certificate, PEM.
    #[must_use]
    pub fn pem(&self) -> &str {
        &self.pem
    }

    /// The key, PEM. A secret.
    #[must_use]
    pub fn key_pem(&self) -> String {
        self.key.serialize_pem()
    }

    /// Issues a certificate for a client or a node, valid for `days`. `hosts` are the names and addresses under which
    /// HTTP tools reach a node.
    ///
    /// # Errors
    /// [`AuthorityError::Certificate`].
    pub fn issue(
        &self,
        (kind, name): (Kind, &str),
        hosts: &[String],
        days: u64,
        now_s: u64,
    ) -> Result<Issued, AuthorityError> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let identity = Identity { cluster: self.cluster, kind, name: name.to_owned() };
        let mut params = CertificateParams::default();
        params.not_before = date_time_ymd(1970, 1, 1) + Duration::from_secs(now_s.saturating_sub(BACKDATE_S));
        params.not_after = date_time_ymd(1970, 1, 1) + Duration::from_secs(now_s + days * DAY_S);
        params.distinguished_name = named(name);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        params.subject_alt_names.push(SanType::URI(identity.to_string().try_into()?));
        if kind == Kind::Node {
            // Each node is also a client of the others.
            params.extended_key_usages.push(ExtendedKeyUsagePurpose::ServerAuth);
        }
        for host in hosts {
            params.subject_alt_names.push(match host.parse::<IpAddr>() {
                Ok(address) => SanType::IpAddress(address),
                Err(_) => SanType::DnsName(host.as_str().try_into()?),
            });
        }
        let issuer = Issuer::new(authority_of(self.cluster)?, &self.key);
        Ok(Issued { certificate: params.signed_by(&key, &issuer)?.pem(), key: key.serialize_pem() })
    }
}

/// The fields shared by all authorities of a cluster; a certificate refers to its issuer by them.
fn authority_of(cluster: [u8; 16]) -> Result<CertificateParams, rcgen::Error> {
    let id = format!("{:032x}", u128::from_be_bytes(cluster));
    let mut params = CertificateParams::default();
    params.distinguished_name = named(&format!("Hapax {id}"));
    params.subject_alt_names = vec![SanType::URI(format!("hapax://{id}/ca").try_into()?)];
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn named(name: &str) -> DistinguishedName {
    let mut named = DistinguishedName::new();
    named.push(DnType::CommonName, name);
    named
}
