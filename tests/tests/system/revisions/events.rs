//! Worker processes apply shuffled and duplicated events to a table that checks nothing, while workers and nodes are
//! killed: no entity goes back, and each ends at its highest revision or is listed as in doubt.
//!
//! The test is the workers' queue and their table. A worker sends a line and gets one back: `next` (a delivery), `begin`
//! (before its mark), `write` (after it), and then `done` or `again`. A delivery without `done` is made again.

use anyhow::{Context as _, Result, bail, ensure};
use hapax_client::{
    Client, ClientConfig, Ending, Executed, ListRequest, Revised, Revision, StateKind, Tenant, address,
    fingerprint,
};
use hapax_tests::rng::Rng;
use hapax_tests::{Spec, TestCluster, note, program, until};
use parking_lot::Mutex;
use std::collections::{BTreeSet, VecDeque};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufStream};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::task::JoinSet;

const WORKERS: usize = 50;
const ENTITIES: u64 = 200;
const REVISIONS: u64 = 50;
const COPIES: u64 = 2;
const DELIVERIES: u64 = ENTITIES * REVISIONS * COPIES;
const NODE_KILLS: u64 = 6;
/// A worker is killed at one of this many lines, instead of its answer.
const LINES_PER_KILL: u64 = 300;
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(240);
/// Tells a worker where its queue and its cluster are.
const WORKER: &str = "HAPAX_TEST_WORKER";

/// An entity and a revision.
type Event = (u64, u64);

struct Application {
    queue: VecDeque<Event>,
    done: u64,
    /// Each entity's revisions, as they were written.
    table: Vec<Vec<u64>>,
    /// The lines at which workers were killed.
    kills: Vec<String>,
    rng: Rng,
}

impl Application {
    /// Even entities arrive roughly in order, so that many of their revisions run; odd ones in any order.
    fn new() -> Self {
        let mut rng = Rng::new(40);
        let events = (0..DELIVERIES).map(|n| (n % ENTITIES, n / ENTITIES % REVISIONS + 1));
        let mut turn = |(entity, revision): Event| match entity % 2 {
            0 => revision * 1000 + rng.below(8000),
            _ => rng.below((REVISIONS + 8) * 1000),
        };
        let mut turns: Vec<_> = events.map(|event| (turn(event), event)).collect();
        turns.sort_unstable();
        let (queue, table) =
            (turns.into_iter().map(|(_, event)| event).collect(), (0..ENTITIES).map(|_| Vec::new()));
        Self { queue, done: 0, table: table.collect(), kills: Vec::new(), rng }
    }

    /// The answer to a worker's line; `None` if the worker is to be killed.
    fn answer(&mut self, line: &str, held: &mut Option<Event>) -> Option<String> {
        match (line, *held) {
            ("next", _) => *held = self.queue.pop_front(),
            ("write", Some((entity, revision))) => self.table[usize::try_from(entity).ok()?].push(revision),
            ("done", _) => self.done += u64::from(held.take().is_some()),
            ("again", _) => self.queue.extend(held.take()),
            _ => {}
        }
        if self.rng.below(LINES_PER_KILL) == 0 {
            self.kills.push(line.to_owned());
            return None;
        }
        Some(held.map_or_else(|| "none".to_owned(), |(entity, revision)| format!("{entity} {revision}")))
    }
}

/// Runs one worker after another, until one finds the queue empty.
async fn supervise(application: Arc<Mutex<Application>>, seeds: String) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    loop {
        let mut worker = Command::new(std::env::current_exe()?)
            .args(["--exact", "revisions::events::worker", "--ignored"])
            .env(WORKER, format!("{} {seeds}", listener.local_addr()?))
            .stdout(Stdio::null())
            .kill_on_drop(true)
            .spawn()?;
        let mut stream = tokio::select! {
            accepted = listener.accept() => BufStream::new(accepted?.0),
            status = worker.wait() => bail!("a worker ended by itself: {status:?}"),
        };
        let mut held = None;
        loop {
            let line = receive(&mut stream).await.context("a worker ended by itself")?;
            let Some(answer) = application.lock().answer(&line, &mut held) else { break };
            if line == "next" && held.is_none() {
                return Ok(worker.kill().await?);
            }
            send(&mut stream, &answer).await?;
        }
        worker.kill().await?;
        application.lock().queue.extend(held);
    }
}

async fn send(stream: &mut BufStream<TcpStream>, line: &str) -> Result<()> {
    stream.write_all(format!("{line}\n").as_bytes()).await?;
    Ok(stream.flush().await?)
}

async fn receive(stream: &mut BufStream<TcpStream>) -> Result<String> {
    let mut line = String::new();
    ensure!(stream.read_line(&mut line).await? > 0, "the connection was closed");
    Ok(line.trim_end().to_owned())
}

async fn ask(stream: &mut BufStream<TcpStream>, line: &str) -> Result<String> {
    send(stream, line).await?;
    receive(stream).await
}

#[tokio::test]
#[ignore = "other tests run it as a process of its own"]
async fn worker() -> Result<()> {
    let Ok(places) = std::env::var(WORKER) else { return Ok(()) };
    let (queue, seeds) = places.split_once(' ').context("a queue and seeds")?;
    let mut stream = BufStream::new(TcpStream::connect(queue).await?);
    let client = Client::connect_later(ClientConfig::from_list(seeds))?;
    loop {
        let event = ask(&mut stream, "next").await?;
        let (entity, revision) = event.split_once(' ').context("an event")?;
        let execute = client.execute(address("acme", "sync", entity)?, fingerprint::bytes(event.as_bytes()));
        let execute = execute
            .lease(Duration::from_secs(3))
            .manual_mark()
            .revision(Revision::new(revision.parse()?, None)?);
        let work = async |run: hapax_client::Execution| {
            ask(&mut stream, "begin").await?;
            run.mark().await?;
            ask(&mut stream, "write").await?;
            anyhow::Ok(Ending::Success(()))
        };
        let is_done = matches!(
            execute.cancel_with_caller().run(work).await,
            Ok(Revised::Own(Executed::Fresh(_) | Executed::Replayed(_) | Executed::InDoubt(_))
                | Revised::Superseded { .. }
                | Revised::OtherInDoubt { .. })
        );
        ask(&mut stream, if is_done { "done" } else { "again" }).await?;
    }
}

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn no_entity_goes_back_while_workers_and_nodes_are_killed() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(3)).await?;
        let application = Arc::new(Mutex::new(Application::new()));
        let workers: JoinSet<_> =
            (0..WORKERS).map(|_| supervise(Arc::clone(&application), cluster.seeds())).collect();
        let reach = async |wanted: u64| {
            let done = async || {
                Some(application.lock().done)
                    .filter(|done| *done < wanted)
                    .map_or(Ok(()), |done| Err(format!("{done} are done")))
            };
            until(&format!("{wanted} deliveries"), PROGRESS_TIMEOUT, done).await
        };
        for (kill, node) in (1..=NODE_KILLS).zip((0..cluster.len()).cycle()) {
            reach(DELIVERIES * kill / (NODE_KILLS + 1)).await?;
            cluster.kill(node)?;
            cluster.launch(node)?;
            cluster.ready(node).await?;
        }
        reach(DELIVERIES).await?;
        workers.join_all().await.into_iter().collect::<Result<()>>()?;

        let doubts = ListRequest::new(Tenant::new("acme")?).state(StateKind::InDoubt);
        let (rows, failed) = cluster.client().await?.list(doubts).rows(usize::MAX).await;
        ensure!(failed.is_empty(), "{failed:?}");
        let in_doubt: BTreeSet<&[u8]> = rows.iter().map(|row| row.address.key()).collect();
        let Application { table, kills, .. } = &*application.lock();
        for (entity, written) in table.iter().enumerate() {
            ensure!(written.is_sorted_by(|a, b| a < b), "entity {entity} went back or repeated: {written:?}");
            let is_listed = in_doubt.contains(entity.to_string().as_bytes());
            ensure!(
                written.last() == Some(&REVISIONS) || is_listed,
                "entity {entity} stopped at {written:?}"
            );
        }
        let killed_at = |line: &str| kills.iter().filter(|at| *at == line).count();
        let (writes, before, after) =
            (table.iter().map(Vec::len).sum::<usize>(), killed_at("begin"), killed_at("write"));
        note!(
            "{writes} writes; {} workers killed, {before} before a mark, {after} after; {} in doubt",
            kills.len(),
            rows.len()
        );
        ensure!(before > 0 && after > 0 && rows.len() < table.len() / 2, "nothing was shown");
        cluster.finish()
    }
}
