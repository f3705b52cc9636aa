//! Certificates as a company's authority issues them, their end, and the limits that come with them.

use super::{WITHIN, text};
use anyhow::{Result, ensure};
use hapax_client::admin::AdminRequest;
use hapax_client::{Client, ClientConfig, ErrorCode};
use hapax_tests::certificates::tls;
use hapax_tests::{Spec, TestCluster, http, program, until};
use hapax_tls::authority::Authority;
use hapax_tls::{Kind, Port, UnixTime};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use tokio::net::TcpStream;

/// Replaces a certificate by one that ends in `left_s` seconds, at most an hour.
fn reissue(cluster: &TestCluster, holder: (Kind, &str), left_s: i64) -> Result<()> {
    let (ca, dir) = (cluster.certificates()?.of("ca"), cluster.certificates()?.of(holder.1));
    let authority =
        Authority::open(&fs::read_to_string(ca.join("ca.crt"))?, &fs::read_to_string(ca.join("ca.key"))?)?;
    let issued = authority.issue(holder, &[], 0, UnixTime::now().as_secs().saturating_add_signed(left_s))?;
    fs::write(dir.join("own.crt"), issued.certificate)?;
    Ok(fs::write(dir.join("own.key"), issued.key)?)
}

#[tokio::test(flavor = "multi_thread")]
async fn one_certificate_serves_all_nodes_under_the_names_of_a_kubernetes_secret() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(1).secure())?;
    let (made, hapax, config) = (cluster.certificates()?, cluster.command(), cluster.config_file(0));
    let (ca, shared) = (made.of("ca"), cluster.path("shared"));
    hapax
        .succeeds(&[
            "cert",
            "node",
            "*",
            "--config",
            text(&config)?,
            "--ca",
            text(&ca)?,
            "--out",
            text(&shared)?,
        ])
        .await?;
    for dir in ["node-1", "node-2", "node-3"].map(|node| made.of(node)) {
        for (own, other) in [("own.crt", "tls.crt"), ("own.key", "tls.key")] {
            fs::remove_file(dir.join(own))?;
            fs::copy(shared.join(own), dir.join(other))?;
        }
    }
    cluster.launch_all()?;
    cluster.all_ready().await?;
    hapax.succeeds(&["claim", "pay", "k"]).await?;
    let client = tls(&made.of("admin"))?;
    for (address, has_http2) in [(cluster.api_addr(0), true), (cluster.http_addr(0), false)] {
        ensure!(client.dial(Port::Api, TcpStream::connect(&address).await?).await.is_ok() == has_http2);
        ensure!(http::get_over(Some(&client), &address, "/healthz").await?.0 == 200);
    }
    fs::set_permissions(made.of("node-1").join("tls.key"), fs::Permissions::from_mode(0o644))?;
    hapax.fails(&["cert", "show", text(&made.of("node-1"))?], "tls.key: every user").await?;
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_request_counts_against_the_rate_and_a_backup_still_ends() -> Result<()> {
    let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).secure())?;
    let made = cluster.certificates()?;
    let dir = made.client(cluster.program(), "slow")?;
    made.grant("[clients.slow]\nadmin = ['*']\nreader = ['*']\nmonitor = true\nrate = 1\n")?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    cluster.command().succeeds(&["claim", "pay", "k"]).await?;
    let backup = cluster.path("backup");
    cluster.command().with_certificate(&dir).succeeds(&["backup", text(&backup)?]).await?;
    let client =
        Client::connect(ClientConfig { security: Some(dir.clone()), ..cluster.client_config() }).await?;
    let (node, api, tls) = (cluster.client_addr(0), cluster.api_addr(0), tls(&dir)?);
    let is_refused =
        |error: Option<&hapax_client::Error>| error.is_some_and(|it| it.code() == ErrorCode::Overloaded);
    let mut refused = [false; 4];
    until("each kind of request to be refused", WITHIN, async || {
        refused[0] |= is_refused(client.map(Vec::new()).await.as_ref().err());
        refused[1] |= is_refused(client.admin(&node, AdminRequest::Inventory).await.as_ref().err());
        refused[2] |= client.status().await.iter().any(|report| is_refused(report.status.as_ref().err()));
        refused[3] |=
            http::get_over(Some(&tls), &api, "/v1/status").await.is_ok_and(|it| it.1.contains("its rate"));
        if refused == [true; 4] { Ok(()) } else { Err(format!("{refused:?}")) }
    })
    .await?;
    cluster.finish()
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_end_of_a_certificate_is_announced_and_named_at_both_ends() -> Result<()> {
        let cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(1).secure())?;
        let (made, hapax) = (cluster.certificates()?, cluster.command());
        let late = hapax.with_certificate(&made.client(cluster.program(), "late")?);
        reissue(&cluster, (Kind::Client, "late"), -10)?;
        reissue(&cluster, (Kind::Client, hapax_tests::certificates::ALL), 1800)?;
        reissue(&cluster, (Kind::Node, "node-1"), 1800)?;
        cluster.launch_all()?;
        cluster.logs(0, "node-1 expires in").await?;
        cluster.all_ready().await?;
        hapax.run(&["status"]).await?;
        cluster.logs(0, "a client's certificate expires soon").await?;
        late.fails(&["status", "--cluster", &cluster.client_addr(0)], "the certificate has expired").await?;
        cluster.logs(0, "refused a certificate that has expired holder=hapax://").await?;
        // A node takes only a certificate that is still valid.
        cluster.stop(0).await?;
        reissue(&cluster, (Kind::Node, "node-1"), 8)?;
        cluster.launch(0)?;
        cluster.logs(0, "node-1 expired at").await?;
        hapax.fails(&["status"], "the node's certificate has expired").await?;
        cluster.finish()
    }
}
