//! `hapax cluster set --shards`: says what a split costs, and waits for it.

use crate::render::figures::{count, counted};
use crate::render::progress::stepped_bar;
use crate::render::{Screen, splits};
use crate::session::Session;
use anyhow::{Context as _, ensure};
use hapax_client::ErrorCode;
use hapax_client::map::{Map, SplitStage};
use hapax_server::telemetry::report::{ClusterState, Question, SplitRow};
use std::time::Duration;

/// How often the progress is read.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The steps of the bar for one split: half of them for copying, and half for dropping.
const STEPS_PER_SPLIT: u64 = 200;

/// The cluster's state, unless no node reports it now, or to this user.
pub(super) async fn state(session: &Session) -> Option<ClusterState> {
    session.report(&Question::State).await.ok()
}

/// What an operator must know before the shards of this map double until they are `target`.
pub(super) fn notice(map: &Map, target: u32, state: Option<&ClusterState>) -> String {
    let doublings = (target / map.modulus()).ilog2();
    let records: Option<u64> = state.and_then(|state| state.shards.iter().map(|it| it.records).sum());
    let amount =
        records.map_or("half of the records".to_owned(), |it| format!("about {} records", count(it / 2)));
    let again = if doublings > 1 { format!(" in each of {doublings} doublings") } else { String::new() };
    format!(
        "splitting {} into {target}: {amount} will be copied{again}, while the cluster serves.\n\
         warning: a split cannot be undone, and backups then need this version of `hapax` or a later one.\n",
        counted(map.modulus().into(), "shard"),
    )
}

/// Shows the progress until the cluster has the shards that this map aims at. They go on splitting if the command is interrupted.
pub(super) async fn wait(session: &Session, screen: Screen, mut map: Map) -> anyhow::Result<Map> {
    let first = map.modulus();
    let target = map.target_shards();
    let bar = stepped_bar(u64::from(target - first) * STEPS_PER_SPLIT);
    let mut said = Vec::new();
    screen.err("the change goes on if you interrupt this command; run it again to watch\n")?;

    // A cancellation has ended when the rows of its children are gone.
    let is_cancelling = target == first;
    while if is_cancelling { map.shards() > target } else { map.modulus() < target } {
        ensure!(map.target_shards() >= target, "another command has cancelled the split");
        ensure!(
            !is_cancelling || map.target_shards() == target,
            "a shard has split already, so the others follow"
        );

        let rows = state(session).await.map(|state| state.splits).unwrap_or_default();
        let ended = map.modulus() - first
            + map.splits().map(|it| u32::from(it.stage == SplitStage::Done)).sum::<u32>();
        let steps = u64::from(ended) * STEPS_PER_SPLIT + rows.iter().map(steps_of).sum::<u64>();
        bar.set_position(steps.max(bar.position()));
        bar.set_message(rows.first().map(splits::line).unwrap_or_default());

        // Without a terminal: a line for each change, but not for each percent.
        let coarse = |row: &SplitRow| SplitRow {
            percent: row.percent.map(|it| it / 10),
            left_ms: None,
            ..row.clone()
        };
        for row in rows.iter().filter(|row| bar.is_hidden() && !said.contains(&coarse(row))) {
            screen.err(&format!("{}\n", splits::line(row)))?;
        }
        said = rows.iter().map(coarse).collect();

        tokio::time::sleep(POLL_INTERVAL).await;
        match session.client().map(Vec::new()).await {
            Ok(newer) if newer.version > map.version => map = newer,
            Ok(_) => {}
            Err(error) if matches!(error.code(), ErrorCode::Unavailable | ErrorCode::Deadline) => {}
            Err(error) => return Err(error).context("the split continues; `hapax cluster show` shows it"),
        }
    }

    bar.finish_and_clear();
    screen.err(&format!("done: the cluster has {}\n", counted(map.modulus().into(), "shard")))?;
    Ok(map)
}

fn steps_of(row: &SplitRow) -> u64 {
    let percent = row.percent.map_or(0, u64::from);
    match row.activity.as_deref() {
        Some("copying") => percent,
        Some("switching" | "dropping") => STEPS_PER_SPLIT / 2 + percent,
        _ => 0,
    }
}
