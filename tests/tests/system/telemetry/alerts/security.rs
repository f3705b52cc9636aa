//! Alerts about certificates, roles and the audit log. Prometheus scrapes with a certificate here.

use super::prometheus::Prometheus;
use anyhow::Result;
use hapax_tests::{Spec, TestCluster, program};

/// Renews the node's certificate for so many days.
async fn renew(cluster: &TestCluster, days: &str) -> Result<()> {
    let made = cluster.certificates()?;
    let [config, ca, out] =
        [cluster.config_file(0), made.of("ca"), made.of("node-1")].map(|path| path.display().to_string());
    let arguments =
        ["cert", "node", "node-1", "--config", &config, "--ca", &ca, "--out", &out, "--days", days];
    cluster.command().succeeds(&arguments).await.map(drop)
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_certificate_expires_the_roles_are_malformed_and_the_audit_log_has_no_space() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(1).shards(1).secure().faulty()).await?;
        let mut prometheus = Prometheus::start(&cluster, None).await?;
        let expires =
            [r#"HapaxCertificateEnds{certificate="own"}"#, r#"HapaxCertificateEndsSoon{certificate="own"}"#];
        let others = ["HapaxSecurityNotReloaded", "HapaxAuditFails"];
        let alerts = [expires, others].concat();
        prometheus.silent(&alerts).await?;
        renew(&cluster, "3").await?;
        prometheus.firing(&expires).await?;

        cluster.certificates()?.grant("[clients.watcher]\nmonitr = true\n")?;
        cluster.order_now(0, |orders| orders.disk.full = true).await?;
        // It needs a line in the audit log. Whether it is refused depends on when the node last looked at the disk.
        cluster.command().run(&["list", "--timeout", "2s"]).await?;
        prometheus.firing(&others).await?;

        cluster.order_now(0, |orders| orders.disk.full = false).await?;
        cluster.certificates()?.grant("")?;
        renew(&cluster, "365").await?;
        prometheus.silent(&alerts).await?;
        prometheus.all_hold(vec![r#"absent(ALERTS{alertname="HapaxOpen"})"#.to_owned()]).await?;
        prometheus.finish("security").await?;
        cluster.finish()
    }
}
