//! What a secure cluster lets in, and what not: the attacks of its page, with the tools that an attacker has.

use anyhow::{Context as _, Result, ensure};
use hapax_client::{Client, ClientConfig, ErrorCode};
use hapax_core::request::{Ask, GetAsk};
use hapax_core::{Answer, Basis, Blob, Reply, StateKind};
use hapax_tests::certificates::{ALL, tls};
use hapax_tests::command::run_to_end;
use hapax_tests::raw::Raw;
use hapax_tests::{Hapax, Ran, Spec, TestCluster, note, program, until};
use hapax_wire::client::{Hello, ToClient};
use hapax_wire::{Message as _, Versions};
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::Instant;

const WITHIN: Duration = Duration::from_secs(20);
/// How long a change of the security directory takes at most to be in force.
const IN_FORCE: Duration = Duration::from_secs(12);

/// Runs a program of the machine to its end, with this on its standard input.
async fn tool(name: &str, arguments: &[&str], input: &str) -> Result<Ran> {
    let mut command = Command::new(name);
    command.args(arguments);
    run_to_end(command, Some(input.as_bytes())).await
}

fn text(path: &Path) -> Result<&str> {
    path.to_str().context("a path is no text")
}

/// What `hapax audit show` prints once that `is_whole`: a refusal or an answer may reach its client before its line is written.
async fn audit_log(
    cluster: &TestCluster,
    arguments: &[&str],
    is_whole: impl Fn(&str) -> bool,
) -> Result<String> {
    let arguments = [&["audit", "show"], arguments].concat();
    until("lines in the audit log", WITHIN, async || {
        let lines = cluster.command().run(&arguments).await.map_err(|error| error.to_string())?.text();
        if is_whole(&lines) { Ok(lines) } else { Err(lines) }
    })
    .await
}

/// The command line with another certificate.
fn as_client(cluster: &TestCluster, dir: &Path) -> Hapax {
    cluster.command().with_certificate(dir)
}

/// What each client may do. They are there before the nodes are, which take changes only after some seconds.
const GRANTS: &str = "\
[clients.payments]\ncaller = [\"acme:pay.*\"]\n[clients.anna]\noperator = [\"acme\"]\n[clients.many]\ncaller = [\"acme\"]\n\
[clients.leaver]\ncaller = [\"*\"]\n[clients.web]\ncaller = [\"default\"]\n";

/// Makes their certificates, and a token for one.
async fn clients(cluster: &TestCluster) -> Result<String> {
    let made = cluster.certificates()?;
    for name in ["payments", "anna", "many", "leaver", "mover", "stranger"] {
        made.client(cluster.program(), name)?;
    }
    made.grant(GRANTS)?;
    let table = made.of("node-1").join("access.toml");
    let token = cluster.command().run(&["token", "create", "web", "--access", text(&table)?]).await?;
    ensure!(token.status == 0, "{token:?}");
    for node in ["node-2", "node-3"] {
        std::fs::copy(&table, made.of(node).join("access.toml"))?;
    }
    // As while a grant is taken away, and not every node has read that yet.
    for (node, role) in [("node-1", "operator"), ("node-2", "reader"), ("node-3", "reader")] {
        let table = made.of(node).join("access.toml");
        let grants = std::fs::read_to_string(&table)?;
        std::fs::write(&table, format!("{grants}\n[clients.mover]\n{role} = [\"acme\"]\n"))?;
    }
    Ok(token.text().trim().to_owned())
}

/// No TLS, an old one, or none of the port's protocols: closed before a hello is read.
async fn handshakes(cluster: &TestCluster) -> Result<()> {
    for (address, own) in [(cluster.client_addr(0), ALL), (cluster.peer_addr(0), "node-2")] {
        let mut plain = Raw::over(None, TcpStream::connect(&address).await?).await?;
        plain.send(&hapax_tests::raw::hello()?).await?;
        ensure!(plain.closed(WITHIN).await? < 16, "a plain hello is answered with more than an alert");
        let (own, pki) = (cluster.certificates()?.of(own), cluster.certificates()?.of("ca"));
        let (cert, key, ca) = (own.join("own.crt"), own.join("own.key"), pki.join("ca.crt"));
        let with = ["-cert", text(&cert)?, "-key", text(&key)?, "-CAfile", text(&ca)?];
        for (what, more) in [
            ("TLS 1.2", &["-tls1_2", "-alpn", "hapax"][..]),
            ("no protocol", &[][..]),
            ("another protocol", &["-alpn", "http/1.1"][..]),
        ] {
            let arguments = [&["s_client", "-quiet", "-connect", &address][..], &with, more].concat();
            let ran = tool("openssl", &arguments, "HPX1 is no frame\n").await?;
            ensure!(ran.stdout.is_empty(), "{what} at {address}: {ran:?}");
        }
    }
    Ok(())
}

/// A certificate of nobody, of another authority, of another cluster, ended, or revoked.
async fn certificates(cluster: &TestCluster) -> Result<()> {
    let (made, program) = (cluster.certificates()?, cluster.program());
    let refused = async |dir: &Path, code: ErrorCode| {
        let config =
            ClientConfig { security: Some(dir.to_owned()), ..ClientConfig::from_list(&cluster.seeds()) };
        let error =
            Client::connect(config).await.err().with_context(|| format!("{} was let in", dir.display()))?;
        ensure!(error.code() == code && error.is_definite(), "{}: {error}", dir.display());
        Ok::<_, anyhow::Error>(error.text().to_owned())
    };
    // Signed, but not listed.
    refused(&made.of("stranger"), ErrorCode::Unauthenticated).await?;

    // Another authority of the same cluster, which this side trusts as well as its own.
    let (other, config) = (cluster.path("other"), cluster.config_file(0));
    let hapax = Hapax::new(program, "127.0.0.1:1");
    let ran = hapax.run(&["cert", "init", "--config", text(&config)?, "--out", text(&other)?]).await?;
    ensure!(ran.status == 0, "{ran:?}");
    let forged = other.join("admin");
    std::fs::copy(made.of("ca").join("ca.crt"), forged.join("ca.crt"))?;
    let why = refused(&forged, ErrorCode::Unauthenticated).await?;
    ensure!(why.contains("authority") || why.contains("not accepted"), "{why}");

    // A forged node, seen from a client.
    let fooled = cluster.path("fooled");
    copy(&made.of(ALL), &fooled)?;
    std::fs::copy(other.join("ca/ca.crt"), fooled.join("ca.crt"))?;
    refused(&fooled, ErrorCode::Unavailable).await.map(drop)
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        std::fs::copy(entry.path(), to.join(entry.file_name()))?;
    }
    Ok(())
}

/// A certificate that was revoked while its client is connected: the connection ends, and no new one is made.
async fn revoked(cluster: &TestCluster) -> Result<()> {
    let (made, leaver) = (cluster.certificates()?, cluster.certificates()?.of("leaver"));
    let config = ClientConfig { security: Some(leaver.clone()), ..ClientConfig::from_list(&cluster.seeds()) };
    let client = Client::connect(config).await?;
    let shown = cluster.command().run(&["cert", "show", text(&leaver)?]).await?.text();
    let digest =
        shown.lines().find_map(|line| line.trim().strip_prefix("sha256")).context("no digest")?.trim();
    made.grant(&format!("revoked = [\"{digest}\"]\n{GRANTS}"))?;
    until("a revoked client to be cut off", IN_FORCE, async || match client.refresh_table().await {
        Err(error) if error.code() == ErrorCode::Unauthenticated => Ok(()),
        other => Err(format!("{:?}", other.map(drop))),
    })
    .await
}

/// Roles hold where they are granted, and a get shows no payload to who has neither the fingerprint nor the role.
async fn scopes(cluster: &TestCluster) -> Result<()> {
    let made = cluster.certificates()?;
    let (service, person) = (as_client(cluster, &made.of("payments")), as_client(cluster, &made.of("anna")));
    let said = async |hapax: &Hapax, line: &str, status: i32, said: &str| {
        let arguments: Vec<&str> = line.split_whitespace().collect();
        let ran = hapax.run_with(b"the receipt", &arguments).await?;
        let all = format!("{}{}", ran.text(), ran.stderr);
        ensure!(
            ran.status == status && all.contains(said),
            "{line}: {status} and {said:?} instead of {ran:?}"
        );
        Ok::<_, anyhow::Error>(ran)
    };
    let granted = said(&service, "claim pay.card k1 --tenant acme/eu --json", 0, "granted").await?;
    let token = granted.field("token")?;
    said(&service, "claim ship k1 --tenant acme", 1, "not granted for this operation").await?;
    said(&service, "claim pay.card k1 --tenant acme2", 1, "not granted for the tenant acme2").await?;
    said(&service, "list pay.card --tenant acme", 1, "needs the role reader").await?;
    said(
        &service,
        &format!("forget pay.card k1 --tenant acme/eu --reset --token {token} --reason x"),
        1,
        "admin",
    )
    .await?;
    said(
        &service,
        &format!("complete pay.card k1 --tenant acme/eu --token {token} --result -"),
        0,
        "completed",
    )
    .await?;
    let seen = said(&service, "get pay.card k1 --tenant acme/eu", 0, "completed").await?;
    ensure!(!seen.text().contains("the receipt"), "{seen:?}");
    let seen = said(&service, "get pay.card k1 --tenant acme/eu --stale", 0, "completed").await?;
    ensure!(!seen.text().contains("the receipt"), "a stale read shows what a fresh one does not: {seen:?}");
    stale_reads(cluster).await?;
    let seen = said(&person, "get pay.card k1 --tenant acme/eu", 0, "completed").await?;
    ensure!(!seen.text().contains("the receipt"), "{seen:?}");
    said(&person, "list --tenant acme/eu pay.card", 0, "k1").await?;
    said(&person, "claim pay.card k2 --tenant acme", 1, "needs the role caller").await?;
    said(&person, "status", 1, "monitor").await?;
    said(&cluster.command(), "get pay.card k1 --tenant acme/eu", 0, "the receipt").await?;

    // What a person did stands in the log of the node that he asked, before it was done.
    let dir = cluster.data_dir(0).join("audit");
    let all = [0, 1, 2].map(|i| cluster.data_dir(i).join("audit"));
    let of_anna = [text(&all[0])?, text(&all[1])?, text(&all[2])?, "--client", "anna"];
    let is_whole =
        |lines: &str| ["asked anna", "answered anna", "verb=\"list\""].iter().all(|it| lines.contains(it));
    let lines = audit_log(cluster, &of_anna, is_whole).await?;
    ensure!(!lines.contains("the receipt"), "{lines}");
    let whole = cluster.command().run(&["audit", "verify", text(&dir)?]).await?;
    ensure!(whole.status == 0 && whole.text().contains("are intact"), "{whole:?}");
    Ok(())
}

/// Followers, too, show no result to a caller without the fingerprint.
async fn stale_reads(cluster: &TestCluster) -> Result<()> {
    let tls = tls(&cluster.certificates()?.of("payments"))?;
    let address = hapax_client::address("acme/eu", "pay.card", "k1")?;
    let get = [Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: true })];
    let by_a_follower = async || {
        for i in 0..cluster.len() {
            let (mut raw, _) = Raw::greeted_over(Some(&tls), &cluster.client_addr(i)).await?;
            if let Answer { reply: Reply::State(view), witness: Some(witness) } =
                raw.ask_all(&get, 10_000).await?.remove(0)
                && (witness.basis, view.state) == (Basis::Stale, StateKind::Completed)
            {
                return Ok(view);
            }
        }
        anyhow::bail!("none has answered")
    };
    let view = until("a follower", WITHIN, async || by_a_follower().await.map_err(|error| error.to_string()))
        .await?;
    ensure!(view.detail.as_ref().is_none_or(|detail| detail.outcome.is_none()), "{view:?}");
    Ok(())
}

/// One call that is forbidden spoils none of the others in its frame.
async fn one_of_many(cluster: &TestCluster) -> Result<()> {
    let dir = cluster.certificates()?.of("many");
    let mut raw = Raw::over(Some(&tls(&dir)?), TcpStream::connect(cluster.client_addr(1)).await?).await?;
    raw.send(&hapax_tests::raw::hello()?).await?;
    ensure!(matches!(raw.next().await?, Some(ToClient::Welcome(_))), "no welcome");
    let get = |tenant: &str, key: usize| {
        let address = hapax_client::address(tenant, "pay", key.to_string())?;
        Ok::<_, anyhow::Error>(Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false }))
    };
    let asks: Vec<Ask> =
        (0..1024).map(|i| get(if i == 500 { "zeta" } else { "acme" }, i)).collect::<Result<_>>()?;
    let answers = raw.ask_all(&asks, 10_000).await?;
    let is_forbidden =
        |answer: &Answer| matches!(&answer.reply, Reply::Error(error) if error.code == ErrorCode::Forbidden);
    let forbidden: Vec<usize> = (0..1024).filter(|i| is_forbidden(&answers[*i])).collect();
    ensure!(forbidden == [500], "{forbidden:?}");
    ensure!(
        answers.iter().filter(|answer| matches!(answer.reply, Reply::State(_))).count() == 1023,
        "{answers:?}"
    );
    Ok(())
}

/// Where the tables of two nodes differ, a call that one passes on to the other shows what both allow.
async fn stricter(cluster: &TestCluster) -> Result<()> {
    let all = cluster.command();
    let keys: Vec<String> = (0..24).map(|key| format!("moved-{key}")).collect();
    for key in &keys {
        let granted = all.run(&["claim", "pay", key, "--tenant", "acme", "--json"]).await?.field("token")?;
        let arguments = ["complete", "pay", key, "--tenant", "acme", "--token", &granted, "--result", "-"];
        let completed = all.run_with(b"paid", &arguments).await?;
        ensure!(completed.status == 0, "{completed:?}");
    }
    let address = |key: &String| hapax_client::address("acme", "pay", key.clone());
    let ask =
        |key| Ok(Ask::Get(GetAsk { address: address(key)?, fingerprint: None, wait_ms: 0, stale: false }));
    let asks: Vec<Ask> = keys.iter().map(ask).collect::<Result<_>>()?;
    let tls = tls(&cluster.certificates()?.of("mover"))?;
    let shown = async |node: usize| {
        let (mut raw, _) = Raw::greeted_over(Some(&tls), &cluster.client_addr(node)).await?;
        let answers = raw.ask_all(&asks, 10_000).await?;
        let detail = |answer: Answer| match answer.reply {
            Reply::State(view) => view.detail.context("no detail"),
            other => anyhow::bail!("{other:?}"),
        };
        let details = answers.into_iter().map(detail).collect::<Result<Vec<_>>>()?;
        Ok::<_, anyhow::Error>(details.iter().filter(|detail| detail.outcome.is_some()).count())
    };
    let by_node = [shown(0).await?, shown(1).await?, shown(2).await?];
    // What the others lead is read through them, what node 1 leads through none.
    ensure!(by_node[0] == 0 && by_node[1] == by_node[2] && by_node[1] > 0, "{by_node:?}");
    Ok(())
}

/// The HTTP ports: a token in place of a certificate, one word for everybody, and nothing else.
async fn http(cluster: &TestCluster, token: &str) -> Result<()> {
    let made = cluster.certificates()?;
    let ca = made.of("ca").join("ca.crt");
    let ca = text(&ca)?;
    let curl = async |address: String, path: &str, more: &[&str]| {
        let url = format!("https://{address}{path}");
        let arguments = [
            &[
                "--silent",
                "--show-error",
                "--max-time",
                "10",
                "--cacert",
                ca,
                "--write-out",
                "%{http_code}",
                &url,
            ],
            more,
        ]
        .concat();
        Ok::<_, anyhow::Error>(tool("curl", &arguments, "").await?.text())
    };
    let bearer = format!("Authorization: Bearer {token}");
    let claim = ["--json", r#"{"operation":"pay","key":"k1","request":1}"#];
    let said = curl(cluster.api_addr(1), "/v1/claim", &[&["-H", &bearer][..], &claim].concat()).await?;
    ensure!(said.ends_with("201"), "{said}");
    let said = curl(cluster.api_addr(0), "/v1/claim", &claim).await?;
    ensure!(said.ends_with("401") && said.contains("unauthenticated"), "{said}");
    let said = curl(
        cluster.api_addr(0),
        "/v1/claim",
        &[&["-H", "Authorization: Bearer hapax_x"][..], &claim].concat(),
    )
    .await?;
    ensure!(said.ends_with("401"), "{said}");
    for address in [cluster.http_addr(0), cluster.api_addr(0)] {
        ensure!(
            curl(address.clone(), "/readyz", &[]).await? == "ready\n200",
            "/readyz says more than a word"
        );
        ensure!(curl(address, "/healthz", &[]).await? == "ok\n200", "/healthz is for everybody");
    }
    ensure!(curl(cluster.http_addr(0), "/metrics", &[]).await?.ends_with("401"), "metrics are for monitors");
    ensure!(
        curl(cluster.http_addr(0), "/metrics", &["-H", &bearer]).await?.ends_with("403"),
        "a caller is no monitor"
    );
    ensure!(
        curl(cluster.api_addr(0), "/v1/status", &["-H", &bearer]).await?.ends_with("403"),
        "a caller is no monitor"
    );
    let metrics = cluster.metrics(0).await?;
    for name in [
        "hapax_certificate_expires_seconds{certificate=\"own\"} ",
        "hapax_audit_failed 0",
        "hapax_security_reload_failed 0",
    ] {
        ensure!(metrics.contains(&format!("\n{name}")), "no {name}");
    }

    // The hello of the binary protocol takes the same token.
    let mut raw =
        Raw::over(Some(&tls(&made.of("stranger"))?), TcpStream::connect(cluster.client_addr(0)).await?)
            .await?;
    let hello = Hello {
        versions: Versions::SPOKEN,
        cluster: None,
        name: "a token".to_owned(),
        credentials: Some(Blob::from(token.as_bytes().to_vec())),
    };
    let mut bytes = bytes::BytesMut::new();
    hello.put(&mut bytes).map_err(|fault| anyhow::anyhow!("{fault}"))?;
    raw.send(&bytes).await?;
    let said = raw.next().await?;
    ensure!(matches!(said, Some(ToClient::Welcome(_))), "{said:?}");
    Ok(())
}

/// The ports between nodes: a client's certificate opens none, and a node speaks for itself alone.
async fn peers(cluster: &TestCluster) -> Result<()> {
    use hapax_raft::base::security::{NoDenials, Security};
    use hapax_raft::transport::connection::{Introduction, dial};
    use hapax_wire::peer::Channel;
    let made = cluster.certificates()?;
    let id = u128::from_str_radix(cluster.id(), 16)?.to_be_bytes();
    let table = cluster.client().await?.table();
    let second =
        table.nodes.iter().find(|node| node.name == "node-2").context("node-2 is not in the table")?.id;
    for (own, name, node, expected) in [
        (ALL, "node-2", 99 << 20, "certificate"),
        ("node-1", "node-2", 99 << 20, "another node than the one that connects"),
        ("node-1", "node-1", second, "another name"),
    ] {
        let side = std::sync::Arc::new(tls(&made.of(own))?);
        let security = Security::new(side, hapax_core::Access::open(), std::sync::Arc::new(NoDenials));
        let (cluster_id, node) = (hapax_wire::ClusterId(id), hapax_wire::ids::NodeId::from_u64(node));
        let me = Introduction {
            cluster: cluster_id,
            node,
            name: name.to_owned(),
            versions: Versions::SPOKEN,
            security,
        };
        let error = dial(&cluster.peer_addr(2), &me, Channel::Control, WITHIN)
            .await
            .err()
            .context("a forged peer was let in")?;
        ensure!(
            format!("{error:?}").to_lowercase().contains(expected) || own == ALL,
            "{own} as {name}: {error:?}"
        );
    }
    let dir = cluster.data_dir(2).join("audit");
    let at_peer_port = |log: &str| log.lines().filter(|line| line.contains("port=\"peer\"")).count();
    let log = audit_log(cluster, &[text(&dir)?, "--event", "denied"], |log| at_peer_port(log) >= 3).await?;
    ensure!(log.contains("denied node-1") && at_peer_port(&log) == 3, "{log}");
    Ok(())
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_grant_that_is_taken_away_ends_what_waits_on_it() -> Result<()> {
        let cluster = TestCluster::prepare(program!(), Spec::nodes(1).shards(1).secure())?;
        let made = cluster.certificates()?;
        let dir = made.client(cluster.program(), "waiter")?;
        made.grant("[clients.waiter]\ncaller = [\"default\"]")?;
        cluster.launch(0)?;
        cluster.ready(0).await?;
        let made = cluster.certificates()?;
        let holder = cluster.command().run(&["claim", "pay", "k1", "--lease", "60s", "--json"]).await?;
        let token = holder.field("token")?;
        let mut waiting = as_client(&cluster, &dir)
            .command(&["claim", "pay", "k1", "--wait", "50s", "--timeout", "2s"])
            .spawn()?;
        until("a claim to wait", WITHIN, async || {
            let text = cluster.metrics(0).await.map_err(|error| error.to_string())?;
            let waiters = hapax_tests::http::metric(&text, "hapax_waiters", &[]);
            if waiters == 1.0 { Ok(()) } else { Err(format!("{waiters} wait")) }
        })
        .await?;
        made.grant("[clients.waiter]\nmonitor = true")?;
        until("the waiting claim to end", IN_FORCE, async || {
            match waiting.try_wait().map_err(|error| error.to_string())? {
                Some(status) if !status.success() => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await?;
        let released = cluster.command().run(&["release", "pay", "k1", "--token", &token]).await?;
        ensure!(released.status == 0, "{released:?}");
        let state = cluster.command().run(&["get", "pay", "k1", "--json"]).await?.field("state")?;
        ensure!(state == "open", "it was granted to who may not have it: {state}");
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_secure_cluster_lets_in_who_proves_it_and_nobody_else() -> Result<()> {
        let begun = Instant::now();
        let cluster = TestCluster::prepare(program!(), Spec::nodes(3).shards(3).secure())?;
        let token = clients(&cluster).await?;
        cluster.launch_all()?;
        cluster.all_ready().await?;
        handshakes(&cluster).await?;
        certificates(&cluster).await?;
        scopes(&cluster).await?;
        one_of_many(&cluster).await?;
        stricter(&cluster).await?;
        http(&cluster, &token).await?;
        peers(&cluster).await?;
        revoked(&cluster).await?;
        note!("the attacks on a secure cluster: {:.1} s", begun.elapsed().as_secs_f64());
        cluster.finish()
    }
}
