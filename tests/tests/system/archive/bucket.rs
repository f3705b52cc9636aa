//! An archive in a real S3 server, under load and faults.

mod long {
    use crate::archive::{Archive, caught_up, lose_disks, now_ms, put_back};
    use crate::backup_encrypted::reaching;
    use crate::s3::S3;
    use anyhow::{Context as _, Result, ensure};
    use hapax_client::{ClaimReply, ClaimRequest};
    use hapax_tests::ledger::Ledger;
    use hapax_tests::load::{Caller, Load};
    use hapax_tests::{Spec, TestCluster, program};
    use rustix::process::Signal;
    use std::time::Duration;

    const LOAD: Load = Load { keys: 10_000_000, copies: 2, workers: 8, within: Duration::from_secs(900) };

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn after_faults_and_the_loss_of_every_disk_each_key_is_replayed_or_lies_in_the_gap() -> Result<()> {
        let spec = Spec { spread_leaders: false, ..Spec::nodes(3).shards(2) };
        let cluster = TestCluster::start(program!(), spec).await?;
        let mut s3 = S3::start(&cluster.path("s3")).await?;
        let hapax = reaching(&cluster.command(), &s3.endpoint);
        let archive = Archive { place: "s3://backups/archive".to_owned(), hapax, ..Archive::of(&cluster)? };
        let stranger = archive.hapax.clone().with_variable("AWS_SECRET_ACCESS_KEY", "wrong");
        stranger.fails(&archive.follow_words(), "SignatureDoesNotMatch").await?;

        let load = LOAD.begin(Caller::of(&cluster).await?);
        load.goes_on(500).await?;
        let mut first = archive.follow("first", &[])?;
        caught_up(&cluster, &mut first).await?;
        for node in 0..3 {
            cluster.kill(node)?;
            load.goes_on(300).await?;
            cluster.launch(node)?;
            cluster.ready(node).await?;
        }

        s3.process.kill()?;
        archive.logs("first", "cannot write", 1).await?;
        s3.start_again().await?;
        caught_up(&cluster, &mut first).await?;

        // A split waits for its feed to be stored, whichever follower does that.
        first.signal(Signal::STOP)?;
        archive.hapax.succeeds(&["cluster", "set", "--shards", "4"]).await?;
        let mut second = archive.follow("second", &[])?;
        caught_up(&cluster, &mut second).await?;
        first.signal(Signal::CONT)?;
        archive.logs("first", "waiting while another", 1).await?;
        second.kill()?;
        archive.hapax.succeeds(&["cluster", "set", "--shards", "4", "--wait", "--timeout", "120s"]).await?;
        caught_up(&cluster, &mut first).await?;
        archive.hapax.succeeds(&archive.words(&["verify-data"], &["--compare"])).await?;

        // Only a leader that a follower has asked keeps the leftovers for it, and an election may come at any time.
        let logs = ["first", "second"]
            .map(|name| std::fs::read_to_string(archive.logs.join(name)).unwrap_or_default());
        hapax_tests::note!("{} bases were taken", logs.concat().matches("is complete").count());

        // What was acknowledged, as of some moments up to the loss.
        let (ledger, mut moments) = (load.ledger.clone(), Vec::new());
        for _ in 0..40 {
            load.goes_on(50).await?;
            moments.push((ledger.acknowledged_keys(), now_ms()?));
        }
        first.kill()?;
        lose_disks(&cluster, "old")?;
        let lost_ms = now_ms()?;
        ledger.unbroken()?;

        archive.restore(&cluster, &[]).await?;
        cluster.settled(&[0, 1, 2]).await?;
        cluster.kill(2)?;
        put_back(&cluster, 2, "old")?;
        cluster.launch(2)?;
        cluster.logs(2, "this is a second cluster").await?;

        let status = cluster
            .command()
            .run(&["status", "--json", "--cluster", &cluster.client_addr(0)])
            .await?
            .json()?;
        let whole_ms = status["state"]["gaps"][0]["since_ms"].as_f64().with_context(|| status.to_string())?;
        let whole =
            moments.iter().rfind(|(_, at_ms)| *at_ms < whole_ms).context("the archive was far behind")?;
        ensure!(ledger.check_keys_on(&cluster, 0, &whole.0).await? > 1_000);

        let (client, mut in_gap) = (cluster.client().await?, 0);
        for key in ledger.acknowledged_keys().into_iter().filter(|key| !whole.0.contains(key)) {
            let claim = ClaimRequest::new(ledger.address(key)?).fingerprint(Ledger::fingerprint(key));
            match client.claim(claim).await.map(|answer| answer.reply) {
                Ok(ClaimReply::Replayed(_)) => {}
                Ok(ClaimReply::Granted(_)) => anyhow::bail!("key {key} runs twice"),
                Ok(_) => in_gap += 1,
                Err(error) if error.is_held_back() => in_gap += 1,
                Err(error) => return Err(error.into()),
            }
        }

        // The workers have gone on to the restored cluster, which fences a holder whose claim lies in the gap.
        let breaches = ledger.unbroken().err().map(|error| error.to_string()).unwrap_or_default();
        ensure!(breaches.lines().all(|it| it.ends_with("a complete was answered with Fenced")), "{breaches}");
        hapax_tests::note!("the archive lacked at most {:.0} ms, and {in_gap} keys", lost_ms - whole_ms);
        cluster.finish()
    }
}
