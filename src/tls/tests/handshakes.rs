//! Who gets a connection, and who does not.
#![allow(clippy::unwrap_used, clippy::panic, reason = "a test says what went wrong by failing")]

use hapax_tls::authority::Authority;
use hapax_tls::{
    Credentials, Files, Identity, Kind, Peer, Port, RegionAuthorities, TimeProvider, Tls, UnixTime,
    refusal_of,
};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

const CLUSTER: [u8; 16] = [7; 16];
const OTHER: [u8; 16] = [8; 16];
const DAY_S: u64 = 24 * 3600;
const NOW_S: u64 = 20_000 * DAY_S;

#[derive(Debug)]
struct Clock(AtomicU64);

impl TimeProvider for Clock {
    fn current_time(&self) -> Option<UnixTime> {
        Some(UnixTime::since_unix_epoch(Duration::from_secs(self.0.load(Ordering::Relaxed))))
    }
}

fn clock(now_s: u64) -> Arc<Clock> {
    Arc::new(Clock(AtomicU64::new(now_s)))
}

fn files(authority: &Authority, kind: Kind, name: &str) -> Files {
    let issued = authority.issue((kind, name), &[], 365, NOW_S).unwrap();
    Files { ca: authority.pem().into(), certificate: issued.certificate.into(), key: issued.key.into() }
}

fn tls(files: &Files) -> Tls {
    Tls::new(files, clock(NOW_S)).unwrap()
}

/// A handshake, and a byte in each direction: in TLS 1.3 the dialling side learns only then whether it was let in.
async fn meet(
    dials: &Tls,
    by: Port,
    accepts: &Tls,
    at: Port,
) -> (io::Result<Peer>, io::Result<Option<Peer>>) {
    let (here, there) = duplex(4096);
    let dialling = async {
        let mut stream = dials.dial(by, here).await?;
        let peer = stream.peer().unwrap();
        stream.write_all(b"?").await?;
        stream.flush().await?;
        stream.read_u8().await.map(|_| peer)
    };
    let accepting = async {
        let mut stream = accepts.accept(at, there).await?;
        let peer = stream.peer();
        stream.read_u8().await?;
        stream.write_all(b"!").await?;
        stream.flush().await.map(|()| peer)
    };
    tokio::join!(dialling, accepting)
}

fn refusal(met: (io::Result<Peer>, io::Result<Option<Peer>>)) -> String {
    let (Err(error), Err(_)) = met else { panic!("they met") };
    refusal_of(&error).map_or_else(|| error.to_string(), str::to_owned)
}

#[tokio::test]
async fn both_sides_learn_who_the_other_is() {
    let ca = Authority::new(CLUSTER, NOW_S).unwrap();
    let (node, client) = (tls(&files(&ca, Kind::Node, "node-1")), tls(&files(&ca, Kind::Client, "payments")));
    for port in [Port::Client, Port::Http] {
        let (server, found) = meet(&client, port, &node, port).await;
        let (server, found) = (server.unwrap(), found.unwrap().unwrap());
        assert_eq!(
            server.identity,
            Identity { cluster: CLUSTER, kind: Kind::Node, name: "node-1".to_owned() }
        );
        assert_eq!(
            found.identity,
            Identity { cluster: CLUSTER, kind: Kind::Client, name: "payments".to_owned() }
        );
        assert_eq!(found.digest, client.credentials().digest);
        assert_eq!(found.expires_s, NOW_S + 365 * DAY_S);
    }
    let other = tls(&files(&ca, Kind::Node, "node-2"));
    assert_eq!(meet(&other, Port::Peer, &node, Port::Peer).await.1.unwrap().unwrap().identity.name, "node-2");
}

#[tokio::test]
async fn a_certificate_is_good_for_its_cluster_its_kind_and_its_time() {
    let ca = Authority::new(CLUSTER, NOW_S).unwrap();
    let node = tls(&files(&ca, Kind::Node, "node-1"));
    let client = tls(&files(&ca, Kind::Client, "payments"));
    let elsewhere = "the certificate is for another cluster, or for another port";
    assert_eq!(refusal(meet(&client, Port::Peer, &node, Port::Peer).await), elsewhere);
    assert_eq!(refusal(meet(&node, Port::Client, &node, Port::Client).await), elsewhere);

    let stranger = Authority::new(CLUSTER, NOW_S).unwrap();
    let mut forged = files(&stranger, Kind::Client, "payments");
    forged.ca = ca.pem().into();
    let unknown = refusal(meet(&tls(&forged), Port::Client, &node, Port::Client).await);
    assert!(unknown.contains("authority") || unknown.contains("not accepted"), "{unknown}");

    // The authority of a company may sign for several clusters.
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let mut params = rcgen::CertificateParams::default();
    let theirs = Identity { cluster: OTHER, kind: Kind::Client, name: "payments".to_owned() };
    params.subject_alt_names = vec![rcgen::SanType::URI(theirs.to_string().try_into().unwrap())];
    let mut company = rcgen::CertificateParams::default();
    company.distinguished_name.push(rcgen::DnType::CommonName, format!("Hapax {}", "07".repeat(16)));
    let company = rcgen::Issuer::new(company, rcgen::KeyPair::from_pem(&ca.key_pem()).unwrap());
    let certificate = params.signed_by(&key, &company).unwrap().pem().into();
    let signed = Files { ca: ca.pem().into(), certificate, key: key.serialize_pem().into() };
    let foreign = refusal(meet(&tls(&signed), Port::Client, &node, Port::Client).await);
    assert_eq!(foreign, "the other side has no certificate of a node of this cluster");

    let late = Tls::new(&files(&ca, Kind::Node, "node-1"), clock(NOW_S + 366 * DAY_S)).unwrap();
    let early = Tls::new(&files(&ca, Kind::Client, "payments"), clock(NOW_S)).unwrap();
    assert!(refusal(meet(&early, Port::Client, &late, Port::Client).await).contains("has expired"));
    let (error, _) = meet(&late, Port::Peer, &node, Port::Peer).await;
    assert!(error.unwrap_err().to_string().contains("expired"), "a dialling side checks as well");
}

#[test]
fn a_certificate_that_others_would_refuse_is_found_before_it_is_in_force() {
    let ca = Authority::new(CLUSTER, NOW_S).unwrap();
    let own = files(&ca, Kind::Node, "node-1");
    let check = |files: &Files, now_s| Tls::new(files, clock(now_s)).unwrap().check_own();
    assert!(check(&own, NOW_S).is_ok());
    assert!(check(&own, NOW_S - 30 * DAY_S).unwrap_err().to_string().contains("not valid yet"));
    let stranger = Authority::new(CLUSTER, NOW_S).unwrap();
    let foreign = Files { ca: stranger.pem().into(), ..own.clone() };
    assert!(check(&foreign, NOW_S).unwrap_err().to_string().contains("would reject it"));
}

#[test]
fn every_authority_of_a_file_counts_or_none() {
    let (old, new) = (Authority::new(CLUSTER, NOW_S).unwrap(), Authority::new(CLUSTER, NOW_S).unwrap());
    let own = files(&old, Kind::Node, "node-1");
    let with = |ca: String| Tls::new(&Files { ca: ca.into(), ..own.clone() }, clock(NOW_S)).map(drop);
    assert!(with(format!("{}{}", old.pem(), new.pem())).is_ok());
    assert!(with(format!("{}{}", old.pem(), new.pem()).replace('\n', "\r\n")).is_ok());
    for broken in
        [format!("{}{}", old.pem().trim_end(), new.pem()), format!("\u{feff}{}{}", old.pem(), new.pem())]
    {
        let error = with(broken).unwrap_err().to_string();
        assert!(error.contains("ca.crt: has 2 certificates, of which 1 can be read"), "{error}");
    }
}

#[tokio::test]
async fn ports_are_kept_apart_by_protocol() {
    let ca = Authority::new(CLUSTER, NOW_S).unwrap();
    let (node, client) = (tls(&files(&ca, Kind::Node, "node-1")), tls(&files(&ca, Kind::Client, "payments")));
    let (dialled, accepted) = meet(&client, Port::Http, &node, Port::Client).await;
    assert!(dialled.is_err() && accepted.is_err());
    // Who speaks no TLS at all learns nothing.
    let (mut plain, there) = duplex(4096);
    let accepting = node.accept(Port::Client, there);
    let speaking = async {
        plain.write_all(b"HPX1, and more than the head of a record").await.unwrap();
        let mut heard = Vec::new();
        plain.read_to_end(&mut heard).await.unwrap();
        heard
    };
    let (heard, accepted) = tokio::join!(speaking, async { accepting.await.map(drop) });
    assert!(accepted.is_err() && heard.len() < 16, "{heard:?}");
}

#[tokio::test]
async fn new_credentials_count_from_the_next_connection_and_old_peers_are_judged_again() {
    let (old, new) = (Authority::new(CLUSTER, NOW_S).unwrap(), Authority::new(CLUSTER, NOW_S).unwrap());
    let time = clock(NOW_S);
    let node = Tls::new(&files(&old, Kind::Node, "node-1"), Arc::clone(&time) as _).unwrap();
    let client = tls(&files(&old, Kind::Client, "payments"));
    let peer = meet(&client, Port::Client, &node, Port::Client).await.1.unwrap().unwrap();
    let both = [old.pem(), new.pem()].concat();

    let mut renewed = files(&new, Kind::Node, "node-1");
    renewed.ca = both.clone().into();
    node.replace(&renewed).unwrap();
    assert!(node.still_trusts(&peer), "both authorities are trusted");
    assert!(
        meet(&client, Port::Client, &node, Port::Client).await.0.is_err(),
        "the client does not know the new one"
    );
    let mut client_files = files(&old, Kind::Client, "payments");
    client_files.ca = both.into();
    client.replace(&client_files).unwrap();
    assert!(meet(&client, Port::Client, &node, Port::Client).await.0.is_ok());

    time.0.store(NOW_S + 366 * DAY_S, Ordering::Relaxed);
    assert!(!node.still_trusts(&peer), "its certificate has ended");
    time.0.store(NOW_S, Ordering::Relaxed);
    node.replace(&files(&new, Kind::Node, "node-1")).unwrap();
    assert!(!node.still_trusts(&peer), "its authority is no longer trusted");
}

#[test]
fn files_that_do_not_belong_together_are_refused_by_name() {
    let ca = Authority::new(CLUSTER, NOW_S).unwrap();
    let (good, other) = (files(&ca, Kind::Node, "node-1"), files(&ca, Kind::Node, "node-2"));
    let fault = |change: &dyn Fn(&mut Files)| {
        let mut files = good.clone();
        change(&mut files);
        Credentials::new(&files, &hapax_tls::cryptography()).map(drop).unwrap_err().to_string()
    };
    assert!(fault(&|files| files.key = other.key.clone()).starts_with("own.key: is not the key"));
    assert!(fault(&|files| files.key.clear()).starts_with("own.key: "));
    assert!(fault(&|files| files.certificate.truncate(100)).starts_with("own.crt: "));
    assert!(
        fault(&|files| files.certificate = ca.pem().into())
            .starts_with("own.crt: the certificate has no name")
    );
    assert!(fault(&|files| files.ca = b"nothing".to_vec()).starts_with("ca.crt: has no certificate"));
}

#[test]
fn a_certificate_with_two_names_has_none() {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let certificate = |names: &[&str]| {
        let mut params = rcgen::CertificateParams::default();
        params.subject_alt_names =
            names.iter().map(|uri| rcgen::SanType::URI((*uri).try_into().unwrap())).collect();
        params.self_signed(&key).unwrap()
    };
    let one = "hapax://07070707070707070707070707070707/client/payments";
    let two = "hapax://07070707070707070707070707070707/client/admin";
    assert!(Identity::of(certificate(&[one]).der()).is_some());
    assert!(Identity::of(certificate(&["spiffe://example/payments", one]).der()).is_some());
    assert!(Identity::of(certificate(&[one, two]).der()).is_none());
    assert!(Identity::of(certificate(&[one, "hapax://x"]).der()).is_none());
    assert!(Identity::of(certificate(&["hapax://x", one]).der()).is_none());
    assert!(Identity::of(certificate(&[]).der()).is_none());
}

/// A node that trusts this authority for the region with this cluster id.
fn trusting(own: &Files, cluster: [u8; 16], authority: &Authority) -> Tls {
    let (tls, mut regions) = (tls(own), RegionAuthorities::default());
    regions.add(cluster, authority.pem().as_bytes()).unwrap();
    tls.set_regions(regions);
    tls
}

/// Like [`meet`], on the region port: who each side has found, if it has accepted the other.
async fn meet_region(dials: &Tls, cluster: [u8; 16], accepts: &Tls) -> (Option<Peer>, Option<Peer>) {
    let (here, there) = duplex(4096);
    let dialling = async {
        let mut stream = dials.dial_region(cluster, here).await.ok()?;
        stream.read_u8().await.ok()?;
        Some(stream.peer().unwrap())
    };
    let accepting = async {
        let mut stream = accepts.accept_region(there).await.ok()?;
        stream.write_all(b"!").await.unwrap();
        stream.flush().await.unwrap();
        Some(stream.peer().unwrap())
    };
    tokio::join!(dialling, accepting)
}

/// A node's certificate for `cluster`, from an authority that was made for the cluster [`OTHER`].
fn signed_for(cluster: [u8; 16], authority: &Authority) -> Files {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let (mut params, mut issuer) = (rcgen::CertificateParams::default(), rcgen::CertificateParams::default());
    let identity = Identity { cluster, kind: Kind::Node, name: "node-1".to_owned() };
    params.subject_alt_names = vec![rcgen::SanType::URI(identity.to_string().try_into().unwrap())];
    issuer.distinguished_name.push(rcgen::DnType::CommonName, format!("Hapax {}", "08".repeat(16)));
    let issuer = rcgen::Issuer::new(issuer, rcgen::KeyPair::from_pem(&authority.key_pem()).unwrap());
    let certificate = params.signed_by(&key, &issuer).unwrap().pem().into();
    Files { ca: authority.pem().into(), certificate, key: key.serialize_pem().into() }
}

#[tokio::test]
async fn the_region_port_admits_only_nodes_of_a_trusted_region() {
    let (own, theirs) = (Authority::new(CLUSTER, NOW_S).unwrap(), Authority::new(OTHER, NOW_S).unwrap());
    let eu = trusting(&files(&own, Kind::Node, "eu-1"), OTHER, &theirs);
    for admitted in [files(&theirs, Kind::Node, "node-1"), signed_for(OTHER, &theirs)] {
        let (dialled, accepted) = meet_region(&trusting(&admitted, CLUSTER, &own), CLUSTER, &eu).await;
        assert_eq!(
            dialled.unwrap().identity,
            Identity { cluster: CLUSTER, kind: Kind::Node, name: "eu-1".to_owned() }
        );
        assert_eq!(accepted.unwrap().identity.cluster, OTHER);
        assert!(meet_region(&eu, OTHER, &trusting(&admitted, CLUSTER, &own)).await.0.is_some());
    }
    for (who, refused) in [
        ("a foreign authority", files(&Authority::new(OTHER, NOW_S).unwrap(), Kind::Node, "node-1")),
        ("a client", files(&theirs, Kind::Client, "payments")),
        ("a node of another cluster", signed_for([9; 16], &theirs)),
        ("the own authority", files(&own, Kind::Node, "eu-2")),
    ] {
        let other = trusting(&refused, CLUSTER, &own);
        assert!(matches!(meet_region(&other, CLUSTER, &eu).await, (None, None)), "{who} is accepted");
        assert!(matches!(meet_region(&eu, OTHER, &other).await, (None, None)), "{who} is dialled");
    }
}

#[tokio::test]
async fn the_authority_of_a_region_counts_on_no_other_port() {
    let (own, theirs) = (Authority::new(CLUSTER, NOW_S).unwrap(), Authority::new(OTHER, NOW_S).unwrap());
    let eu = trusting(&files(&own, Kind::Node, "eu-1"), OTHER, &theirs);
    // It names this cluster, and accepts its nodes, so only this side can refuse.
    let member = tls(&Files { ca: own.pem().into(), ..signed_for(CLUSTER, &theirs) });
    assert!(meet(&member, Port::Peer, &eu, Port::Peer).await.1.is_err());

    let us = trusting(&files(&theirs, Kind::Node, "us-1"), CLUSTER, &own);
    for port in [Port::Peer, Port::Client, Port::Http] {
        let (here, there) = duplex(4096);
        let dialling = async { us.dial_region(CLUSTER, here).await.map(drop) };
        let (_, accepted) = tokio::join!(dialling, async { eu.accept(port, there).await.map(drop) });
        assert!(accepted.is_err(), "{port:?}");
    }
}

#[tokio::test]
async fn a_region_that_is_removed_is_no_longer_trusted() {
    let (own, theirs) = (Authority::new(CLUSTER, NOW_S).unwrap(), Authority::new(OTHER, NOW_S).unwrap());
    let eu = trusting(&files(&own, Kind::Node, "eu-1"), OTHER, &theirs);
    let us = trusting(&files(&theirs, Kind::Node, "us-1"), CLUSTER, &own);
    let peer = meet_region(&us, CLUSTER, &eu).await.1.unwrap();
    assert!(eu.still_trusts_region(&peer) && !eu.still_trusts(&peer));
    eu.set_regions(RegionAuthorities::default());
    assert!(!eu.still_trusts_region(&peer));
    assert!(matches!(meet_region(&us, CLUSTER, &eu).await, (None, None)));
    assert!(RegionAuthorities::default().add(OTHER, b"nothing").is_err());
}

/// Many HTTP clients read only after they have sent their whole request, and take a failed write for an outage.
#[tokio::test]
async fn plain_http_with_a_large_body_gets_the_alert() {
    const ALERT: u8 = 21;
    let node = tls(&files(&Authority::new(CLUSTER, NOW_S).unwrap(), Kind::Node, "node-1"));
    for port in [Port::Api, Port::Http] {
        let (mut client, server) = duplex(4096);
        let request = async move {
            client.write_all(b"POST /v1/claim HTTP/1.1\r\n\r\n").await?;
            client.write_all(&vec![b' '; 300_000]).await?;
            client.read_u8().await
        };
        let (answer, accepted) = tokio::join!(request, node.accept(port, server));
        assert_eq!(answer.unwrap(), ALERT);
        assert!(accepted.is_err());
    }
}
