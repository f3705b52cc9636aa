//! A failover between the lookup of a doubt and its verdict.

use super::{exports_agree, hapax, lose_the_home, short, start};
use crate::charges::charge;
use anyhow::{Context as _, Result, ensure};
use hapax_client::{Doubt, Ending, Finding, fingerprint};
use hapax_tests::regions::{ROUTE, US, WITHIN};
use std::future::ready;
use std::time::Duration;

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_lookup_from_before_a_gap_releases_nothing() -> Result<()> {
        let world = start(3).await?;
        let us = world.client(US, WITHIN)?;
        let address = charge("order")?;
        let execute = || us.execute(address.clone(), fingerprint::bytes(b"1"));
        world.add(short()).await?;
        execute().run(|_| ready(anyhow::Ok(Ending::<u8>::Unknown("timeout".into())))).await?;
        exports_agree(&world).await?;

        let mut seen = None;
        let lookup = async |doubt: Doubt| {
            lose_the_home(&world).await?;
            seen = Some(doubt);
            anyhow::Ok(Finding::NothingHappened)
        };
        let work = |_| ready(anyhow::Ok(Ending::Success(7)));
        let retry = execute().recover(Duration::ZERO, lookup).run(work).await?;
        ensure!(retry.name() == "in_doubt", "{retry:?}");

        let seen = seen.context("no lookup")?;
        let key = format!("{} order --tenant {ROUTE}", address.operation());
        let release = format!("resolve {key} --token {} --release --reason none --since-ms", seen.token);
        let outdated = hapax(&world, US, &format!("{release} {}", seen.since.0)).await?;
        ensure!(outdated.status == 1 && outdated.text().starts_with("changed"), "{}", outdated.text());

        let record: serde_json::Value =
            serde_json::from_str(&hapax(&world, US, &format!("get {key} --json")).await?.text())?;
        ensure!(
            hapax(&world, US, &format!("{release} {}", record["since_ms"])).await?.status == 0,
            "{record}"
        );
        world.finish()
    }
}
