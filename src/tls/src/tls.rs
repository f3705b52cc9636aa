//! Handshakes with the current credentials.

use crate::credentials::{Credentials, CredentialsError, digest, expires_s};
use crate::directory::Files;
use crate::expiry::is_expired;
use crate::identity::{Identity, Kind};
use crate::regions::RegionAuthorities;
use crate::stream::{Stream, buffered, close_after_alert};
use crate::verifier::Verifier;
use parking_lot::{Mutex, RwLock};
use rustls::client::Resumption;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier as _;
use rustls::time_provider::TimeProvider;
use rustls::version::TLS13;
use rustls::{AlertDescription, CertificateError, ClientConfig, ServerConfig};
use std::io;
use std::sync::{Arc, Weak};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The ports of a node. A connection made for one is rejected at the others, whatever its certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// Clients of the binary protocol. They may use a token instead of a certificate.
    Client,
    /// Other nodes, always with a certificate.
    Peer,
    /// HTTP/1.1: metrics and health. The API accepts such a connection, too.
    Http,
    /// The HTTP API, which prefers HTTP/2.
    Api,
}

impl Port {
    const ALL: [Self; 4] = [Self::Client, Self::Peer, Self::Http, Self::Api];

    /// `client`, `peer` or `http`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Peer => "peer",
            Self::Http | Self::Api => "http",
        }
    }

    /// The protocol's name in the handshake (ALPN).
    fn protocol(self) -> &'static [u8] {
        match self {
            Self::Client => b"hapax",
            Self::Peer => b"hapax-peer",
            Self::Http => b"http/1.1",
            Self::Api => b"h2",
        }
    }
}

/// The peer of a stream, as identified by its certificate.
#[derive(Clone, Debug)]
pub struct Peer {
    /// Its identity.
    pub identity: Identity,
    /// The SHA-256 of its certificate.
    pub digest: [u8; 32],
    /// When its certificate expires, seconds since 1970.
    pub expires_s: u64,
    pub(crate) chain: Arc<[CertificateDer<'static>]>,
    verified: Arc<Mutex<Verified>>,
}

/// The credentials under which a chain was last found valid, and the period of [`REVERIFY_INTERVAL_S`] in which that was.
type Verified = (Weak<Configs>, u64);

/// How long a verified chain is not verified again, seconds: that takes longer than a whole call.
const REVERIFY_INTERVAL_S: u64 = 10;

impl Peer {
    pub(crate) fn new(chain: Option<&[CertificateDer<'static>]>) -> Option<Self> {
        let chain = chain?;
        let own = chain.first()?;
        Some(Self {
            identity: Identity::of(own)?,
            digest: digest(own),
            expires_s: expires_s(own),
            chain: chain.into(),
            verified: Arc::default(),
        })
    }
}

/// The handshake configurations for one set of credentials.
struct Configs {
    credentials: Arc<Credentials>,
    accept: [Arc<ServerConfig>; 4],
    dial: [Arc<ClientConfig>; 4],
    clients: Arc<Verifier>,
    nodes: Arc<Verifier>,
}

/// The TLS configuration of a node or client. Its credentials can be replaced while connections are open.
pub struct Tls {
    configs: RwLock<Arc<Configs>>,
    pub(crate) regions: RwLock<Arc<RegionAuthorities>>,
    pub(crate) provider: Arc<CryptoProvider>,
    time: Arc<dyn TimeProvider>,
}

impl Tls {
    /// Uses the credentials in these files.
    ///
    /// # Errors
    /// [`CredentialsError`] names the invalid file.
    pub fn new(files: &Files, time: Arc<dyn TimeProvider>) -> Result<Self, CredentialsError> {
        let provider = Arc::new(crate::cryptography());
        let configs = Configs::new(files, &provider, &time)?;
        Ok(Self { configs: RwLock::new(Arc::new(configs)), regions: RwLock::default(), provider, time })
    }

    /// Uses these files from the next handshake on.
    ///
    /// # Errors
    /// [`CredentialsError`] names the invalid file; the old credentials stay in use.
    pub fn replace(&self, files: &Files) -> Result<(), CredentialsError> {
        let configs = Configs::new(files, &self.provider, &self.time)?;
        *self.configs.write() = Arc::new(configs);
        Ok(())
    }

    /// The current credentials.
    #[must_use]
    pub fn credentials(&self) -> Arc<Credentials> {
        Arc::clone(&self.configs().credentials)
    }

    /// Accepts a connection on one of this node's ports. The peer is certain to have a certificate only on
    /// [`Port::Peer`].
    ///
    /// # Errors
    /// If the peer does not support TLS 1.3, requests another port's protocol, or presents an unacceptable certificate.
    pub async fn accept<T: AsyncRead + AsyncWrite + Unpin>(
        &self,
        port: Port,
        stream: T,
    ) -> io::Result<Stream<T>> {
        let config = Arc::clone(&self.configs().accept[port as usize]);
        let is_http = matches!(port, Port::Http | Port::Api);
        let stream = match TlsAcceptor::from(config).accept(buffered(stream)).into_fallible().await {
            Ok(stream) => stream,
            Err((error, stream)) => {
                if is_http {
                    close_after_alert(stream).await;
                }
                return Err(error);
            }
        };

        let session = stream.get_ref().1;
        // The library accepts peers that request no protocol at all. HTTP tools may do that.
        if !is_http && session.alpn_protocol() != Some(port.protocol()) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the client did not request this port's protocol",
            ));
        }
        Ok(Stream::Tls(Box::new(stream.into())))
    }

    /// Starts TLS on a connection to a node.
    ///
    /// # Errors
    /// If the peer is not a node of this cluster, or rejects this side; see [`refusal_of`].
    pub async fn dial<T: AsyncRead + AsyncWrite + Unpin>(
        &self,
        port: Port,
        stream: T,
    ) -> io::Result<Stream<T>> {
        let config = Arc::clone(&self.configs().dial[port as usize]);
        // The library requires a name, but it is neither sent nor compared: see the verifier.
        let any = ServerName::try_from("node.hapax.invalid").map_err(io::Error::other)?;
        let stream = TlsConnector::from(config).connect(any, buffered(stream)).await.map_err(explain)?;
        let session = stream.get_ref().1;
        if session.alpn_protocol() != Some(port.protocol()) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the node did not accept the protocol"));
        }
        Ok(Stream::Tls(Box::new(stream.into())))
    }

    /// Whether an accepted peer would still be accepted now: its certificate has not expired, and its authority is
    /// still trusted. Cheap enough for each call; the end of an intermediate authority is noticed up to 10 s late.
    #[must_use]
    pub fn still_trusts(&self, peer: &Peer) -> bool {
        let (Some(now), Some((own, others))) = (self.time.current_time(), peer.chain.split_first()) else {
            return false;
        };
        let (configs, period) = (self.configs(), now.as_secs() / REVERIFY_INTERVAL_S);
        let mut verified = peer.verified.lock();
        if verified.0.as_ptr() == Arc::as_ptr(&configs) && verified.1 == period {
            return now.as_secs() <= peer.expires_s;
        }
        let is_valid = match peer.identity.kind {
            Kind::Client => configs.clients.verify_client_cert(own, others, now).is_ok(),
            Kind::Node => {
                let any = ServerName::try_from("node.hapax.invalid");
                any.is_ok_and(|any| configs.nodes.verify_server_cert(own, others, &any, &[], now).is_ok())
            }
        };
        if is_valid {
            *verified = (Arc::downgrade(&configs), period);
        }
        is_valid
    }

    /// Checks that other nodes would accept this node's own certificate now, both as a server and as a client.
    ///
    /// # Errors
    /// [`CredentialsError::Content`] contains the reason why they would not.
    pub fn check_own(&self) -> Result<(), CredentialsError> {
        let wrong = |why: String| CredentialsError::Content {
            file: "own.crt",
            why: format!("other nodes would reject it: {why}"),
        };
        let configs = self.configs();
        let (Some(now), Some((own, others))) =
            (self.time.current_time(), configs.credentials.own.cert.split_first())
        else {
            return Err(wrong("there is no certificate, or no clock".to_owned()));
        };
        let any = ServerName::try_from("node.hapax.invalid").map_err(|error| wrong(error.to_string()))?;
        let dialled = configs.nodes.verify_server_cert(own, others, &any, &[], now).map(drop);
        let dials = configs.nodes.verify_client_cert(own, others, now).map(drop);
        dialled.and(dials).map_err(|error| match error {
            rustls::Error::InvalidCertificate(
                CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
            ) => wrong(format!("{error}; a node needs both serverAuth and clientAuth")),
            error => wrong(error.to_string()),
        })
    }

    /// The clock used to check certificates.
    #[must_use]
    pub fn time(&self) -> Arc<dyn TimeProvider> {
        Arc::clone(&self.time)
    }

    /// The current time of that clock, seconds since 1970.
    #[must_use]
    pub fn now_s(&self) -> u64 {
        self.time.current_time().map_or(0, |now: UnixTime| now.as_secs())
    }

    fn configs(&self) -> Arc<Configs> {
        Arc::clone(&self.configs.read())
    }
}

impl Configs {
    fn new(
        files: &Files,
        provider: &Arc<CryptoProvider>,
        time: &Arc<dyn TimeProvider>,
    ) -> Result<Self, CredentialsError> {
        let credentials = Arc::new(Credentials::new(files, provider)?);
        let cluster = credentials.identity.cluster;
        let verifier = |kind, is_mandatory| {
            Verifier::new((cluster, kind, is_mandatory), &credentials.roots, provider)
                .map_err(|error| CredentialsError::Content { file: "ca.crt", why: error.to_string() })
        };
        let (clients, peers) = (verifier(Kind::Client, false)?, verifier(Kind::Node, true)?);
        let broken =
            |error: rustls::Error| CredentialsError::Content { file: "own.crt", why: error.to_string() };
        let own = || Arc::new(rustls::sign::SingleCertAndKey::from(Arc::clone(&credentials.own)));
        let accept = |port: Port| {
            let verifier = if port == Port::Peer { &peers } else { &clients };
            let mut config = ServerConfig::builder_with_details(Arc::clone(provider), Arc::clone(time))
                .with_protocol_versions(&[&TLS13])
                .map_err(broken)?
                .with_client_cert_verifier(Arc::clone(verifier) as _)
                .with_cert_resolver(own());
            config.alpn_protocols = vec![port.protocol().to_vec()];
            if port == Port::Api {
                config.alpn_protocols.push(Port::Http.protocol().to_vec());
            }
            // A resumed session would skip the check of its certificate.
            config.session_storage = Arc::new(NoServerSessionStorage {});
            config.send_tls13_tickets = 0;
            Ok(Arc::new(config))
        };
        let dial = |port: Port| {
            let mut config = ClientConfig::builder_with_details(Arc::clone(provider), Arc::clone(time))
                .with_protocol_versions(&[&TLS13])
                .map_err(broken)?
                .dangerous()
                .with_custom_certificate_verifier(Arc::clone(&peers) as _)
                .with_client_cert_resolver(own());
            config.alpn_protocols = vec![port.protocol().to_vec()];
            config.resumption = Resumption::disabled();
            config.enable_sni = false;
            Ok(Arc::new(config))
        };
        let [client, peer, http, api] = Port::ALL;
        Ok(Self {
            accept: [accept(client)?, accept(peer)?, accept(http)?, accept(api)?],
            dial: [dial(client)?, dial(peer)?, dial(http)?, dial(api)?],
            credentials,
            clients,
            nodes: peers,
        })
    }
}

/// The error of [`Tls::dial`] if the other side's certificate has expired.
#[derive(Debug, thiserror::Error)]
#[error("the node's certificate has expired")]
struct Expired;

/// Whether [`Tls::dial`] failed because the node's certificate has expired.
#[must_use]
pub fn is_expiry(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|error| error.is::<Expired>())
}

/// The library has no specific error for a wrong name, and gives times as seconds since 1970.
pub(crate) fn explain(error: io::Error) -> io::Error {
    const WRONG_NAME: rustls::Error =
        rustls::Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure);
    let found = error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>());
    if found.is_some_and(is_expired) {
        return io::Error::new(io::ErrorKind::InvalidData, Expired);
    }
    if found == Some(&WRONG_NAME) {
        return io::Error::new(
            io::ErrorKind::InvalidData,
            "the other side has no certificate of a node of this cluster",
        );
    }
    error
}

/// The reason why the peer ended a handshake, if it rejected this side's certificate.
#[must_use]
pub fn refusal_of(error: &io::Error) -> Option<&'static str> {
    let error = error.get_ref()?.downcast_ref::<rustls::Error>()?;
    let rustls::Error::AlertReceived(alert) = error else { return None };
    Some(match alert {
        AlertDescription::CertificateExpired => {
            "the certificate has expired, or is not yet valid by the node's clock"
        }
        AlertDescription::UnknownCA => "the certificate is from an authority that the node does not trust",
        AlertDescription::CertificateRevoked => "the certificate was revoked",
        AlertDescription::CertificateRequired => "the node requires a certificate",
        AlertDescription::AccessDenied => "the certificate is for another cluster, or for another port",
        AlertDescription::BadCertificate
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::DecryptError => "the certificate was not accepted",
        _ => return None,
    })
}

impl std::fmt::Debug for Tls {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Tls({})", self.credentials().identity)
    }
}
