//! Handshakes on the region port.
//!
//! Contract: another region's authority is trusted only here, and only for nodes of that region's cluster. This cluster's own
//! authority counts for nothing here.

use crate::credentials::{CredentialsError, certificates};
use crate::identity::{Identity, Kind};
use crate::stream::{Stream, buffered};
use crate::tls::{Peer, Tls, explain};
use crate::verifier::Verifier;
use rustls::client::Resumption;
use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::SingleCertAndKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    ServerConfig, SignatureScheme,
};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The protocol's name in the handshake (ALPN).
const PROTOCOL: &[u8] = b"hapax-region";

/// The authorities of other regions, by the ids of their clusters.
#[derive(Debug, Default)]
pub struct RegionAuthorities(BTreeMap<[u8; 16], Arc<Verifier>>);

impl RegionAuthorities {
    /// Trusts the authorities in a PEM file for the nodes of a cluster.
    ///
    /// # Errors
    /// [`CredentialsError::Content`] if the file has no usable certificate.
    pub fn add(&mut self, cluster: [u8; 16], pem: &[u8]) -> Result<(), CredentialsError> {
        const FILE: &str = "its authority";
        let wrong = |why: String| CredentialsError::Content { file: FILE, why };
        let mut roots = RootCertStore::empty();
        for authority in certificates(FILE, pem)? {
            roots.add(authority).map_err(|error| wrong(error.to_string()))?;
        }
        let provider = Arc::new(crate::cryptography());
        let verifier = Verifier::new((cluster, Kind::Node, true), &Arc::new(roots), &provider);
        self.0.insert(cluster, verifier.map_err(|error| wrong(error.to_string()))?);
        Ok(())
    }

    fn of(&self, certificate: &CertificateDer<'_>) -> Result<&Arc<Verifier>, Error> {
        let verifier = Identity::of(certificate).and_then(|identity| self.0.get(&identity.cluster));
        verifier.ok_or_else(|| CertificateError::ApplicationVerificationFailure.into())
    }
}

/// A certificate as DER, with the cluster that it names if `hapax cert init` has made it as an authority.
pub type NamedAuthority = (Vec<u8>, Option<[u8; 16]>);

/// Each certificate of a PEM file.
///
/// # Errors
/// [`CredentialsError::Content`] if the file has no usable certificate.
pub fn authorities_in(pem: &[u8]) -> Result<Vec<NamedAuthority>, CredentialsError> {
    let named = |found: CertificateDer<'_>| {
        let parsed = webpki::EndEntityCert::try_from(&found).ok();
        (found.to_vec(), parsed.and_then(|parsed| parsed.valid_uri_names().find_map(cluster_of)))
    };
    Ok(certificates("the authority", pem)?.into_iter().map(named).collect())
}

/// The cluster that the URI of an authority names.
pub(crate) fn cluster_of(uri: &str) -> Option<[u8; 16]> {
    let id = uri.strip_prefix("hapax://")?.strip_suffix("/ca")?;
    Some(Identity::parse(&format!("hapax://{id}/node/x"))?.cluster)
}

impl ClientCertVerifier for RegionAuthorities {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.of(own)?.verify_client_cert(own, others, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.of(own)?.verify_tls12_signature(message, own, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        own: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.of(own)?.verify_tls13_signature(message, own, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}

impl Tls {
    /// Trusts these regions from the next handshake on.
    pub fn set_regions(&self, authorities: RegionAuthorities) {
        *self.regions.write() = Arc::new(authorities);
    }

    /// Accepts a node of another region.
    ///
    /// # Errors
    /// If it requests another protocol, or has no certificate of a node of a trusted region.
    pub async fn accept_region<T: AsyncRead + AsyncWrite + Unpin>(&self, stream: T) -> io::Result<Stream<T>> {
        let authorities: Arc<RegionAuthorities> = Arc::clone(&self.regions.read());
        let mut config = ServerConfig::builder_with_details(Arc::clone(&self.provider), self.time())
            .with_protocol_versions(&[&TLS13])
            .map_err(io::Error::other)?
            .with_client_cert_verifier(authorities)
            .with_cert_resolver(self.own());
        config.alpn_protocols = vec![PROTOCOL.to_vec()];
        // A resumed session would skip the check of its certificate.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        let stream = TlsAcceptor::from(Arc::new(config)).accept(buffered(stream)).await?;
        check_protocol(stream.get_ref().1.alpn_protocol())?;
        Ok(Stream::Tls(Box::new(stream.into())))
    }

    /// Starts TLS on a connection to a node of the region with this cluster id.
    ///
    /// # Errors
    /// If the peer is no node of that region, or rejects this side.
    pub async fn dial_region<T: AsyncRead + AsyncWrite + Unpin>(
        &self,
        cluster: [u8; 16],
        stream: T,
    ) -> io::Result<Stream<T>> {
        let verifier = self.regions.read().0.get(&cluster).cloned();
        let verifier =
            verifier.ok_or_else(|| io::Error::other("the authority of the region is not known"))?;
        let mut config = ClientConfig::builder_with_details(Arc::clone(&self.provider), self.time())
            .with_protocol_versions(&[&TLS13])
            .map_err(io::Error::other)?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_client_cert_resolver(self.own());
        config.alpn_protocols = vec![PROTOCOL.to_vec()];
        config.resumption = Resumption::disabled();
        config.enable_sni = false;
        let any = ServerName::try_from("node.hapax.invalid").map_err(io::Error::other)?;
        let stream =
            TlsConnector::from(Arc::new(config)).connect(any, buffered(stream)).await.map_err(explain)?;
        check_protocol(stream.get_ref().1.alpn_protocol())?;
        Ok(Stream::Tls(Box::new(stream.into())))
    }

    /// Whether a node of another region would still be accepted now.
    #[must_use]
    pub fn still_trusts_region(&self, peer: &Peer) -> bool {
        let (Some(now), Some((own, others))) = (self.time().current_time(), peer.chain.split_first()) else {
            return false;
        };
        self.regions.read().verify_client_cert(own, others, now).is_ok()
    }

    fn own(&self) -> Arc<SingleCertAndKey> {
        Arc::new(SingleCertAndKey::from(Arc::clone(&self.credentials().own)))
    }
}

fn check_protocol(agreed: Option<&[u8]>) -> io::Result<()> {
    let other =
        || io::Error::new(io::ErrorKind::InvalidData, "the other side does not speak the region protocol");
    (agreed == Some(PROTOCOL)).then_some(()).ok_or_else(other)
}
