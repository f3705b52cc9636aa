//! An archive in a real S3 server, under load and faults. The ledger of the callers judges the restore.

mod long {
    use crate::archive::restoring::about;
    use crate::archive::{Archive, WITHIN, caught_up, lag_ms, lose_disks, now_ms, put_back};
    use crate::backup_encrypted::reaching;
    use crate::charges::keep;
    use crate::gaps::IMPORTED;
    use crate::s3::S3;
    use anyhow::{Context as _, Result, ensure};
    use hapax_client::{ClaimReply, ClaimRequest};
    use hapax_core::regions::RouteSettings;
    use hapax_core::regions::orders::RouteChange;
    use hapax_tests::ledger::Ledger;
    use hapax_tests::load::{Caller, Load, Running};
    use hapax_tests::process::NodeProcess;
    use hapax_tests::proxy::{Direction, Link};
    use hapax_tests::regions::{AP, EU, NAMES, ROUTE, US, World};
    use hapax_tests::{Spec, TestCluster, program, until};
    use rustix::process::Signal;
    use std::fs;
    use std::sync::Arc;
    use std::time::Duration;
    use tempfile::TempDir;

    const LOAD: Load = Load { keys: 10_000_000, copies: 2, workers: 8, within: Duration::from_secs(900) };

    /// A bucket behind a proxy, its follower, and a load.
    struct Run {
        archive: Archive,
        follower: NodeProcess,
        load: Running,
        s3: S3,
        link: Link,
        answers: Arc<Direction>,
        _dir: TempDir,
    }

    /// What was acknowledged as of some moments, and when the disks were lost.
    struct Loss {
        moments: Vec<(Vec<u32>, f64)>,
        at_ms: f64,
    }

    fn spec() -> Spec {
        Spec { spread_leaders: false, ..Spec::nodes(3).shards(2).joining(1) }
    }

    impl Run {
        async fn begin(cluster: &TestCluster) -> Result<Self> {
            let dir = tempfile::tempdir()?;
            let s3 = S3::start(&dir.path().join("s3")).await?;
            let (target, answers) = (s3.endpoint.trim_start_matches("http://").to_owned(), Arc::default());
            let link = Link::open("127.0.0.1", target, Arc::default(), Arc::clone(&answers)).await?;
            let hapax = reaching(&cluster.command(), &format!("http://{}", link.addr()));
            let archive =
                Archive { place: "s3://backups/archive".to_owned(), ..Archive::below(dir.path(), hapax)? };

            let load = LOAD.begin_with(Caller::of(cluster).await?, Ledger::of_tenant(ROUTE, "orders.place"));
            load.goes_on(500).await?;
            let mut follower = archive.follow("first", &[])?;
            caught_up(cluster, &mut follower).await?;
            Ok(Self { archive, follower, load, s3, link, answers, _dir: dir })
        }

        /// The archive catches up, and has every record of the cluster.
        async fn is_whole(&mut self, cluster: &TestCluster) -> Result<()> {
            caught_up(cluster, &mut self.follower).await?;
            self.archive.hapax.succeeds(&self.archive.words(&["verify-data"], &["--compare"])).await.map(drop)
        }

        async fn falls_behind(&self, cluster: &TestCluster) -> Result<()> {
            until("the archive to fall behind", WITHIN, async || match lag_ms(cluster).await {
                Ok(lag_ms) if lag_ms > 6_000.0 => Ok(()),
                other => Err(format!("{other:?}")),
            })
            .await
        }

        async fn store_fails(&mut self, cluster: &TestCluster) -> Result<()> {
            for (variable, value, why) in [
                ("AWS_SECRET_ACCESS_KEY", "wrong", "SignatureDoesNotMatch: "),
                ("AWS_ACCESS_KEY_ID", "expired", "The credentials have expired"),
            ] {
                let stranger = self.archive.hapax.clone().with_variable(variable, value);
                stranger.fails(&self.archive.follow_words(), why).await?;
                stranger.fails(&self.archive.words(&["verify-data"], &[]), why).await?;
            }

            self.s3.process.kill()?;
            self.archive.logs("first", "cannot write", 1).await?;
            self.s3.start_again().await?;
            caught_up(cluster, &mut self.follower).await?;

            self.s3.fill().await?;
            self.archive.logs("first", "The bucket is full", 1).await?;
            self.s3.make_room().await?;
            caught_up(cluster, &mut self.follower).await?;

            // The object is stored, and only the answer is lost.
            self.answers.change(|rule| rule.cuts = 1);
            self.falls_behind(cluster).await?;
            ensure!(self.link.reset() > 0);
            self.answers.change(|rule| rule.cuts = 0);
            caught_up(cluster, &mut self.follower).await?;
            let log = self.archive.log("first");
            ensure!(
                log.matches("following into").count() == 1 && log.matches("is complete").count() == 1,
                "{log}"
            );

            // The object arrives after its writer's death, beside that of the next follower.
            self.link.forward().change(|rule| rule.cuts = 1);
            self.falls_behind(cluster).await?;
            self.follower.kill()?;
            self.follower = self.archive.follow("second", &[])?;
            self.link.forward().change(|rule| rule.cuts = 0);
            self.is_whole(cluster).await
        }

        /// Afterwards the nodes 0, 1 and 3 have four shards.
        async fn cluster_changes(&mut self, cluster: &TestCluster) -> Result<()> {
            let (hapax, client) = (cluster.command(), cluster.client().await?);
            for node in 0..3 {
                let key = format!("reset-{node}");
                keep(&client, &key).await?;
                caught_up(cluster, &mut self.follower).await?;
                hapax.succeeds(&about("forget", &key, &["--reset", "--reason", "asked"])).await?;
                cluster.kill(node)?;
                self.load.goes_on(300).await?;
                cluster.launch(node)?;
                cluster.ready(node).await?;
            }

            // A split waits for its feed to be stored, whichever follower does that.
            self.follower.signal(Signal::STOP)?;
            hapax.succeeds(&["cluster", "set", "--shards", "4"]).await?;
            let mut rival = self.archive.follow("rival", &[])?;
            caught_up(cluster, &mut rival).await?;
            self.follower.signal(Signal::CONT)?;
            self.archive.logs("second", "another follower has written", 1).await?;
            rival.kill()?;
            hapax.succeeds(&["cluster", "set", "--shards", "4", "--wait", "--timeout", "120s"]).await?;

            cluster.launch(3)?;
            cluster.ready(3).await?;
            hapax.succeeds(&["node", "remove", "node-3", "--timeout", "120s"]).await?;
            cluster.settled(&[0, 1, 3]).await?;
            cluster.kill(2)?;
            self.is_whole(cluster).await
        }

        /// Node 0 misses some calls, and is then all that is left.
        async fn recover(&mut self, cluster: &TestCluster) -> Result<()> {
            let hapax = cluster.command();
            cluster.kill(0)?;
            self.load.goes_on(300).await?;
            let progress = Arc::clone(&self.load.progress);
            let paused = progress.pause().await;
            caught_up(cluster, &mut self.follower).await?;
            [1, 3].into_iter().try_for_each(|node| cluster.kill(node).map(drop))?;
            cluster.launch(0)?;
            let ran =
                hapax.run_with(b"all\n", &["shard", "recover", "all", "--lost", "node-2,node-4"]).await?;
            ensure!(ran.status == 0, "{ran:?}");

            until("the gap to wait for a merge", WITHIN, async || {
                let shown = hapax.run(&["status"]).await.map_err(|error| error.to_string())?.text();
                if shown.contains("hapax gap merge") { Ok(()) } else { Err(shown) }
            })
            .await?;
            hapax.fails(&IMPORTED, "run `hapax gap merge` first").await?;
            let merge = self.archive.words(&["gap", "merge"], &["--json"]);
            let merged = self.archive.hapax.succeeds(&merge).await?.json()?;
            ensure!(
                merged["conflicts"] == serde_json::json!([]) && merged["unmerged"] == merged["conflicts"],
                "{merged}"
            );
            hapax.succeeds(&IMPORTED).await?;
            self.load.ledger.check_on_every_node(cluster).await?;
            drop(paused);

            for node in [1, 2] {
                fs::remove_dir_all(cluster.data_dir(node))?;
                cluster.launch(node)?;
            }
            cluster.settled(&[0, 1, 2]).await?;
            self.is_whole(cluster).await
        }

        async fn lose_all(&mut self, cluster: &TestCluster) -> Result<Loss> {
            let mut moments = Vec::new();
            for _ in 0..60 {
                self.load.goes_on(50).await?;
                moments.push((self.load.ledger.acknowledged_keys(), now_ms()?));
            }
            self.follower.kill()?;
            lose_disks(cluster, "old")?;
            self.load.ledger.unbroken()?;
            Ok(Loss { moments, at_ms: now_ms()? })
        }

        /// Each acknowledged key is replayed or lies in the gap, and none runs twice.
        async fn judge(&self, restored: &TestCluster, loss: &Loss) -> Result<()> {
            let (hapax, ledger) = (restored.command(), &self.load.ledger);
            let status =
                hapax.run(&["status", "--json", "--cluster", &restored.client_addr(0)]).await?.json()?;
            let whole_ms =
                status["state"]["gaps"][0]["since_ms"].as_f64().with_context(|| status.to_string())?;
            let (whole, _) = loss
                .moments
                .iter()
                .rfind(|(_, at_ms)| *at_ms < whole_ms)
                .context("the archive was far behind")?;
            ensure!(ledger.check_keys_on(restored, 0, whole).await? > 1_000);
            for node in 0..3 {
                let reset = hapax.run(&about("get", &format!("reset-{node}"), &["--json"])).await?.json()?;
                ensure!(reset["state"] == "absent", "{reset}");
            }

            let (client, mut in_gap) = (restored.client().await?, 0);
            for key in ledger.acknowledged_keys().into_iter().filter(|key| whole.binary_search(key).is_err())
            {
                let claim = ClaimRequest::new(ledger.address(key)?).fingerprint(Ledger::fingerprint(key));
                match client.claim(claim).await.map(|answer| answer.reply) {
                    Ok(ClaimReply::Replayed(_)) => {}
                    Ok(ClaimReply::Granted(_)) => anyhow::bail!("key {key} runs twice"),
                    Ok(_) => in_gap += 1,
                    Err(error) if error.is_held_back() => in_gap += 1,
                    Err(error) => return Err(error.into()),
                }
            }

            // The workers may have gone on to the restored cluster, which fences a holder whose claim lies in the gap.
            let breaches = ledger.unbroken().err().map(|error| error.to_string()).unwrap_or_default();
            ensure!(
                breaches.lines().all(|it| it.ends_with("a complete was answered with Fenced")),
                "{breaches}"
            );
            hapax_tests::note!(
                "the archive lacked at most {:.0} ms, and {in_gap} keys",
                loss.at_ms - whole_ms
            );
            Ok(())
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn after_faults_and_the_loss_of_every_disk_each_key_is_replayed_or_lies_in_the_gap() -> Result<()> {
        let cluster = TestCluster::start(program!(), spec()).await?;
        let mut run = Run::begin(&cluster).await?;
        run.store_fails(&cluster).await?;
        run.cluster_changes(&cluster).await?;
        run.recover(&cluster).await?;
        let loss = run.lose_all(&cluster).await?;

        run.archive.restore(&cluster, &[]).await?;
        cluster.settled(&[0, 1, 2]).await?;
        cluster.kill(2)?;
        put_back(&cluster, 2, "old")?;
        cluster.launch(2)?;
        cluster.logs(2, "this is a second cluster").await?;
        run.judge(&cluster, &loss).await?;
        cluster.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn the_same_holds_in_a_region_also_for_what_the_other_region_has_granted() -> Result<()> {
        let lone = || Spec::nodes(1).shards(1);
        let mut world =
            World::start(program!(), vec![spec(), lone(), lone()], Duration::from_millis(10)).await?;
        let manual = RouteSettings { max_auto_lag_ms: 0, ..RouteSettings::default() };
        let handover = |to: usize| RouteChange::Handover { to: NAMES[to].to_owned() };
        world.add(manual).await?;
        let cluster = world.cluster(EU);
        let mut run = Run::begin(cluster).await?;
        run.store_fails(cluster).await?;
        run.cluster_changes(cluster).await?;

        // A recovery costs a region its votes, so the other one is home by then.
        world.insist(EU, handover(US)).await?;
        run.load.goes_on(300).await?;
        run.recover(cluster).await?;
        let loss = run.lose_all(cluster).await?;

        let old = world.replace(EU, lone().shards(2)).await?;
        run.archive.restore(world.cluster(EU), &[]).await?;
        come_back(&world, &old).await?;
        run.judge(world.cluster(EU), &loss).await?;
        old.finish()?;
        world.finish()
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn a_home_that_comes_back_after_its_restore_grants_nothing() -> Result<()> {
        let lone = || Spec::nodes(1).shards(1);
        let specs = vec![Spec::nodes(3).shards(2), lone(), lone()];
        let mut world = World::start(program!(), specs, Duration::from_millis(10)).await?;
        world.add(RouteSettings::default()).await?;
        let mut run = Run::begin(world.cluster(EU)).await?;
        run.lose_all(world.cluster(EU)).await?;

        let old = world.replace(EU, lone().shards(2)).await?;
        run.archive.restore(world.cluster(EU), &[]).await?;
        come_back(&world, &old).await?;
        old.finish()?;
        world.finish()
    }

    /// The route is removed as the manual says. Then the old region returns with its disks, and can reach the witness.
    async fn come_back(world: &World, old: &TestCluster) -> Result<()> {
        world.cluster(AP).launch_all()?;
        world.cluster(AP).all_ready().await?;
        for region in [EU, AP] {
            world
                .cluster(region)
                .command()
                .succeeds(&["region", "route", "remove", ROUTE, "--force"])
                .await?;
        }

        for node in 0..3 {
            fs::rename(old.node_dir(node).join("old"), old.data_dir(node))?;
            old.launch(node)?;
        }
        old.settled(&[0, 1, 2]).await?;
        let claim = ClaimRequest::new(Ledger::of_tenant(ROUTE, "after.restore").address(0)?);
        let answer = old.client().await?.claim(claim.fingerprint(Ledger::fingerprint(0))).await;
        ensure!(answer.as_ref().is_err_and(|error| error.to_string().contains("route")), "{answer:?}");
        Ok(())
    }
}
