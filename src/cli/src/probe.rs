//! Asks the HTTP port of a node or gateway whether it is alive, or ready; and a client port whose it is.
//!
//! Contract: only the status 200 counts as yes.

use anyhow::Context as _;
use bytes::Bytes;
use hapax_client::{Client, ClientConfig};
use hapax_tls::{Identity, Port, Tls};
use hapax_wire::ClusterId;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::client::conn::http1;
use hyper::header::{CONNECTION, HOST};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, SignatureScheme};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// The maximum size of an answer.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// How long a port may take for each step of showing its cluster.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(3);

/// How to talk to the port.
#[derive(Clone, Copy)]
pub(crate) enum Transport<'a> {
    Plain,
    /// TLS, with a certificate on both sides.
    Certified(&'a Tls),
    /// TLS without any check of the other side, as the probes of Kubernetes do it. Nothing secret is sent.
    Unchecked,
}

/// Why the answer is not yes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum No {
    /// No connection was made.
    Unreachable(String),
    /// There is a connection, but no answer in HTTP: the port may need another [`Transport`].
    Unanswered(String),
    /// The process said no, with its first reason if it gives this caller one.
    Answered(Option<String>),
}

impl std::fmt::Display for No {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unreachable(why) | Self::Unanswered(why) | Self::Answered(Some(why)) => f.write_str(why),
            Self::Answered(None) => f.write_str("it gives no reason"),
        }
    }
}

/// Requests `/healthz` or `/readyz` from `host:port`.
pub(crate) async fn ask(address: &str, path: &str, transport: Transport<'_>) -> Result<(), No> {
    let stream = hapax_tls::connect(address).await.map_err(|error| No::Unreachable(error.to_string()))?;
    let in_http = |answer: anyhow::Result<_>| answer.context("it does not answer in HTTP");
    let asked = async {
        match transport {
            Transport::Plain => in_http(get(stream, path).await),
            Transport::Certified(tls) => in_http(get(tls.dial(Port::Http, stream).await?, path).await),
            Transport::Unchecked => {
                let name = ServerName::try_from("node.hapax.invalid").map_err(io::Error::other)?;
                in_http(get(unchecked()?.connect(name, stream).await?, path).await)
            }
        }
    };
    let (status, body) = asked.await.map_err(|error| No::Unanswered(format!("{error:#}")))?;
    judge(status, &body)
}

/// Whether a node of this cluster answers at a client address. It needs no certificate: with TLS, the node's names its cluster.
pub(crate) async fn is_node_of(address: &str, cluster: ClusterId) -> bool {
    let Ok(Ok(stream)) = timeout(IDENTIFY_TIMEOUT, hapax_tls::connect(address)).await else { return false };
    let certified = async {
        let name = ServerName::try_from("node.hapax.invalid").ok()?;
        let stream = unchecked().ok()?.connect(name, stream).await.ok()?;
        Identity::of(stream.get_ref().1.peer_certificates()?.first()?)
    };
    if let Ok(Some(identity)) = timeout(IDENTIFY_TIMEOUT, certified).await {
        return identity.cluster == cluster.0;
    }

    let mut config = ClientConfig::new([address.to_owned()]);
    config.cluster = Some(cluster);
    config.timeout = IDENTIFY_TIMEOUT;
    Box::pin(Client::connect(config)).await.is_ok()
}

/// The status and the body of the answer.
async fn get(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    path: &str,
) -> anyhow::Result<(StatusCode, String)> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let request = Request::get(path).header(HOST, "localhost").header(CONNECTION, "close");
    let answer = async move {
        let (head, body) = sender.send_request(request.body(Empty::<Bytes>::new())?).await?.into_parts();
        let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await.map_err(anyhow::Error::from_boxed)?;
        anyhow::Ok((head.status, String::from_utf8_lossy(&body.to_bytes()).into_owned()))
    };
    // What breaks the connection fails the answer too.
    let (answer, _closed) = tokio::join!(answer, connection);
    answer
}

fn judge(status: StatusCode, body: &str) -> Result<(), No> {
    match status {
        StatusCode::OK => Ok(()),
        // The first line says that it is not ready; the others contain the reasons, those for the whole node first.
        StatusCode::SERVICE_UNAVAILABLE => Err(No::Answered(body.lines().nth(1).map(str::to_owned))),
        status => Err(No::Answered(Some(format!("it answers with the status {}", status.as_u16())))),
    }
}

fn unchecked() -> io::Result<TlsConnector> {
    let config = rustls::ClientConfig::builder_with_provider(Arc::new(hapax_tls::cryptography()))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyServer))
        .with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Accepts every server.
#[derive(Debug)]
struct AnyServer;

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ECDSA_NISTP256_SHA256]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_ready_only_when_it_says_so() {
        let said = |why: &str| Err(No::Answered(Some(why.to_owned())));
        assert_eq!(judge(StatusCode::OK, "ready\n"), Ok(()));
        let refused = |body| judge(StatusCode::SERVICE_UNAVAILABLE, body);
        assert_eq!(refused("not ready\n"), Err(No::Answered(None)));
        assert_eq!(refused("not ready\nshard 3: no leader\nshard 4: none\n"), said("shard 3: no leader"));
        assert_eq!(judge(StatusCode::NOT_FOUND, "a\nb"), said("it answers with the status 404"));
    }

    #[tokio::test]
    async fn what_is_no_http_is_no_answer() {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        for (sent, is_answer) in [
            ("", false),
            ("\u{15}\u{3}\u{3}", false),
            ("HTTP/1.1 2", false),
            ("HTTP/1.1 200 OK\r\n\r\nready", true),
        ] {
            let (own, mut other) = tokio::io::duplex(1024);
            let answer = async move {
                other.read_u8().await.unwrap();
                other.write_all(sent.as_bytes()).await.unwrap();
            };
            assert_eq!(tokio::join!(get(own, "/readyz"), answer).0.is_ok(), is_answer, "{sent:?}");
        }
    }
}
