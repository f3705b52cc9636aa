//! One node at a time is killed with SIGKILL, every two seconds, under load: each key is granted
//! once, and what was acknowledged is returned byte for byte by every node afterwards.

use anyhow::{Result, ensure};
use hapax_tests::load::{Caller, Load};
use hapax_tests::{Spec, TestCluster, note, program};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Between two kills.
const KILL_EVERY: Duration = Duration::from_secs(2);
/// The load ends with the kills, however far it has come: that depends on the machine.
const KILLS: usize = 21;
const LOAD: Load = Load { keys: 1_000_000, copies: 3, workers: 64, within: Duration::from_secs(240) };

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn each_key_is_granted_once_while_one_node_at_a_time_is_killed() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3)).await?;
        let callers = Caller::of(&cluster).await?;
        let (begun, load) = (Instant::now(), LOAD.begin(callers));
        let mut at = begun + KILL_EVERY;
        for kill in 0..KILLS {
            sleep_until(at).await;
            at = Instant::now() + KILL_EVERY;
            let victim = kill % cluster.len();
            cluster.kill(victim)?;
            cluster.launch(victim)?;
            cluster.ready(victim).await?;
        }
        let (took, progress) = (begun.elapsed(), load.progress.clone());
        ensure!(progress.done() >= LOAD.workers, "the load stood still during the kills: nothing was shown");
        let ledger = load.end().await?;
        note!("{} calls in {took:?}; {} errors reached the workers", progress.done(), progress.errors());
        ensure!(progress.errors() > 0, "no error reached anybody: nothing was shown");
        cluster.all_ready().await?;
        ledger.is_everywhere(&cluster).await?;
        cluster.finish()
    }
}
