//! `hapax shard recover` and `hapax shard drop-old`: shards that have lost their quorum.
//!
//! Contract: nothing changes before the operator has seen what is left and has confirmed. A shard with a leader is never
//! recovered. The nodes carry a recovery out by themselves, so the command may be interrupted and run again.

use crate::commands::gap;
use crate::exit::Exit;
use crate::render::Screen;
use crate::survey::Survey;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use hapax_client::Client;
use hapax_client::admin::AdminRequest;
use hapax_client::map::{Change, Map, Row};
use hapax_core::split::Place;
use hapax_core::{META_SHARD, shard_name};
use hapax_server::text::times::utc;
use hapax_wire::client::CHANGES;
use hapax_wire::ids::ReplicaId;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, Read as _};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How much of the typed answer is read.
const CONFIRMATION_BYTES_MAX: u64 = 1024;

/// After this time a shard that is only between two leaders has one again, and a dead leader no longer counts.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(3);
/// How often the nodes are asked whether a recovery is done.
const RECOVERY_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often a long wait is reported.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

const DESTROY_FIRST: &str = "Destroy the lost nodes first: if they come back apart from the others, they grant the same keys again.\n";
const CHANGED: &str = "the cluster has changed in the meantime: run the command again";
const HELD: &str = "\
next: a node is held at an earlier protocol, so no gap has opened. Keep callers away, finish the upgrade, and then
  hapax gap declare --reason TEXT
";
const NEXT: &str =
    "next: add nodes until `hapax shard list` shows enough replicas; then `hapax shard drop-old all`\n";

/// The shards that a command is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shards {
    All,
    One(u32),
}

impl Shards {
    fn parse(text: &str) -> Result<Self, String> {
        match text {
            "all" => Ok(Self::All),
            "meta" => Ok(Self::One(META_SHARD)),
            _ => text.parse().map(Self::One).map_err(|_| "a number, `meta` or `all`".to_owned()),
        }
    }

    fn name(self) -> String {
        if let Self::One(shard) = self { shard_name(shard) } else { "all".to_owned() }
    }

    fn rows(self, map: &Map) -> anyhow::Result<Vec<&Row>> {
        match self {
            Self::All => Ok(map.rows.iter().collect()),
            Self::One(shard) => {
                Ok(vec![map.row(shard).with_context(|| format!("there is no shard {shard}"))?])
            }
        }
    }
}

/// The shards to recover, each with the replica that it begins from; `None` to begin without records.
type Sources = BTreeMap<u32, Option<ReplicaId>>;

/// Bring back shards that have lost the majority of their replicas for good
///
/// Each shard restarts from the surviving replica with the newest log, and grows as nodes become available. Data that
/// only the lost nodes had is lost. The command shows what is left, and asks before it changes anything.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax shard recover all --lost node-2,node-3
  hapax shard recover 7 --lost node-2,node-3 --empty      no replica of it is left")]
pub(super) struct RecoverArgs {
    /// Recover this shard: a number, `meta`, or `all` for every shard that has lost its majority
    #[arg(value_parser = Shards::parse)]
    shard: Shards,
    /// Declare that these nodes will never come back with their data; all others must answer
    #[arg(long, value_name = "NODE,…", value_delimiter = ',')]
    lost: Vec<String>,
    /// Begin from this replica instead of the newest, by the id that the command shows
    #[arg(long, value_name = "REPLICA")]
    from: Option<String>,
    /// Begin without records where no replica is left
    #[arg(long, conflicts_with = "from")]
    empty: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// Shows a text to the operator.
type Print<'a> = &'a dyn Fn(&str) -> std::io::Result<()>;

/// Does what `hapax shard recover all --lost … [--empty] --yes` does, through a given client; returns the recovered shards.
///
/// # Errors
/// What the command would print. It may be called again.
pub async fn recover_all(
    client: &Client,
    lost: Vec<String>,
    empty: bool,
    print: Print<'_>,
) -> anyhow::Result<BTreeSet<u32>> {
    RecoverArgs { shard: Shards::All, lost, from: None, empty, yes: true }.recover(client, print).await
}

impl RecoverArgs {
    /// Runs the command.
    pub(super) async fn run(&self, client: &Client, screen: Screen) -> anyhow::Result<Exit> {
        let recovered = self.recover(client, &|text| screen.err(text)).await?;
        let has_lost = recovered.iter().any(|shard| *shard != META_SHARD);
        report(screen, "recovered", recovered.into_iter())?;

        let is_held = Survey::take(client).await.is_ok_and(|survey| survey.map.losses().is_none());
        match (has_lost, is_held) {
            (false, _) => {}
            (true, false) => screen.err(gap::NEXT)?,
            (true, true) => screen.err(HELD)?,
        }
        screen.err(NEXT)?;
        Ok(Exit::Ok)
    }

    /// Recovers the shards, and waits until they serve.
    async fn recover(&self, client: &Client, print: Print<'_>) -> anyhow::Result<BTreeSet<u32>> {
        ensure!(self.from.is_none() || self.shard != Shards::All, "--from is for one shard");
        print(DESTROY_FIRST)?;
        Survey::take(client).await?.lost(&self.lost)?;
        sleep(ELECTION_TIMEOUT).await;
        let shown = Survey::take(client).await?.with_halts(client).await?;
        let sources = self.choose(&shown, Some(print))?;
        print(&assumptions(&shown)?)?;
        self.confirm(print)?;
        // The operator may have taken hours.
        let mut survey = Survey::take(client).await?.with_halts(client).await?;
        let lost = survey.lost(&self.lost)?;
        ensure!(self.choose(&survey, None)? == sources, CHANGED);
        let (node, survivor) = survey.newest()?;
        if sources.contains_key(&META_SHARD) {
            client.admin(&survivor.client_addr, AdminRequest::RecoverMeta(survey.map.version)).await?;
            survey = wait(client, print, &BTreeSet::from([META_SHARD])).await?;
        }
        let mut changes: Vec<Change> = lost.into_iter().map(|id| Change::Lost { id }).collect();
        for row in survey.map.rows.iter().filter(|row| row.shard != META_SHARD) {
            let Some(&from) = sources.get(&row.shard) else { continue };
            // A lost node may have returned while the meta shard was recovered.
            ensure!(!survey.is_led(row) && self.source(&survey, row)? == from, CHANGED);
            let beside = from.or_else(|| survey.copy_in_child(row.shard));
            let seed = row.next_seed(beside.map_or(node, ReplicaId::node), from, survey.now()?);
            changes.push(Change::Recover { shard: row.shard, seed });
        }
        order(client, &changes).await?;
        let recovered = sources.into_keys().collect();
        wait(client, print, &recovered).await?;
        Ok(recovered)
    }

    /// The shards that need a recovery, and their sources; shows what is left of them through `print`.
    fn choose(&self, survey: &Survey, print: Option<Print<'_>>) -> anyhow::Result<Sources> {
        let mut rows = self.shard.rows(&survey.map)?;
        rows.retain(|row| !survey.is_led(row) && (self.shard != Shards::All || !survey.has_quorum(row)));
        rows.retain(|row| !matches!(survey.map.place(row.shard), Place::Discarded(_)));
        match self.shard {
            _ if !rows.is_empty() => {}
            Shards::All => bail!(
                "no shard has lost its majority with these nodes; for a single lost node, use `hapax node remove`"
            ),
            Shards::One(shard) => bail!("shard {} has a leader: it needs no recovery", shard_name(shard)),
        }
        // No other shard can be recovered without it.
        let meta = survey.map.row(META_SHARD).filter(|row| !survey.is_led(row) && !rows.contains(row));
        rows.extend(meta);
        let mut sources = Sources::new();
        for row in rows {
            let source = self.source(survey, row);
            if let Some(print) = print {
                print(&describe(survey, row, source.as_ref().ok().copied().flatten()))?;
            }
            sources.insert(row.shard, source?);
        }
        Ok(sources)
    }

    fn source(&self, survey: &Survey, row: &Row) -> anyhow::Result<Option<ReplicaId>> {
        let shard = row.shard;
        let usable: Vec<ReplicaId> = survey
            .stored(shard)
            .filter(|stored| stored.last.is_some())
            .map(|stored| stored.replica)
            .collect();
        match (&self.from, survey.best(row)) {
            _ if shard == META_SHARD => Ok(None),
            (Some(from), _) => {
                let found = usable.into_iter().find(|replica| replica.to_string() == *from);
                found.map(Some).with_context(|| format!("shard {shard} has no usable replica {from}"))
            }
            (None, Some(best)) => match survey.suspicion(row, best.replica) {
                None => Ok(Some(best.replica)),
                Some(why) => bail!(
                    "the newest replica of shard {shard} {why}, so its records may be wrong: restore a backup, or \
                     choose a replica with `hapax shard recover {shard} --from REPLICA`"
                ),
            },
            (None, None) if self.empty && (self.shard != Shards::All || usable.is_empty()) => Ok(None),
            (None, None) if usable.is_empty() && matches!(survey.map.place(shard), Place::Child(_)) => bail!(
                "no replica of shard {shard} is left. Its split has not ended, so --empty fills it with what shard {} still \
                 has; what it has served itself is then lost",
                shard - survey.map.modulus()
            ),
            (None, None) if usable.is_empty() => bail!(
                "no replica of shard {shard} is left: restore a backup, or give up its records with --empty"
            ),
            (None, None) => bail!(
                "shard {shard} has only replicas from before its last recovery. If that is still running, wait for it; \
                 otherwise use `hapax shard recover {shard}` with --from or --empty"
            ),
        }
    }

    fn confirm(&self, print: Print<'_>) -> anyhow::Result<()> {
        if self.yes {
            return Ok(());
        }
        let (name, mut answer) = (self.shard.name(), String::new());
        print(&format!("What only the lost nodes had is lost. Type `{name}` to recover: "))?;
        std::io::stdin().lock().take(CONFIRMATION_BYTES_MAX).read_line(&mut answer)?;
        ensure!(answer.trim() == name, "not confirmed, so nothing was changed; scripts use --yes");
        Ok(())
    }
}

/// What the recovery relies on, and only the operator can check.
fn assumptions(survey: &Survey) -> anyhow::Result<String> {
    let names: Vec<&str> = survey.map.nodes.iter().map(|node| node.name.as_str()).collect();
    let (names, now) = (names.join(", "), utc(survey.now()?.0));
    let mut text = format!(
        "The cluster is taken to be {names}. If it has other nodes, STOP and name them in --cluster.\n\
         Records expire by the nodes' clocks, which say {now}.\n"
    );
    if survey.map.settings.paused {
        text.push_str("The shards stay at one replica until `hapax cluster set --paused false`.\n");
    }
    Ok(text)
}

/// What is left of a shard.
fn describe(survey: &Survey, row: &Row, source: Option<ReplicaId>) -> String {
    if row.shard == META_SHARD {
        return format!(
            "shard meta: begins from map {}; later changes of nodes and policies are lost\n",
            survey.map.version
        );
    }
    let lines = survey.stored(row.shard).map(|stored| {
        let last = stored.last.map_or_else(
            || "no usable data".to_owned(),
            |it| format!("last entry {} of term {}", it.index, it.term),
        );
        let old = if row.is_old(stored.replica) { ", old" } else { "" };
        let suspicion =
            survey.suspicion(row, stored.replica).map(|why| format!(", {why}")).unwrap_or_default();
        let chosen = if source == Some(stored.replica) { "  <- begins from here" } else { "" };
        format!(
            "  {} on {}: {last}{old}{suspicion}{chosen}\n",
            stored.replica,
            survey.name(stored.replica.node())
        )
    });
    let none = match (source, survey.copy_in_child(row.shard)) {
        (Some(_), _) => "",
        (None, Some(_)) => " NO RECORDS but those that its split has copied",
        (None, None) => " NO RECORDS",
    };
    format!("shard {}:{none}\n{}", row.shard, lines.collect::<String>())
}

/// Waits until these shards have leaders.
async fn wait(client: &Client, print: Print<'_>, shards: &BTreeSet<u32>) -> anyhow::Result<Survey> {
    let mut reported = Instant::now();
    loop {
        sleep(RECOVERY_POLL_INTERVAL).await;
        let survey = Survey::take(client).await?;
        let left =
            survey.map.rows.iter().filter(|row| shards.contains(&row.shard) && !survey.is_led(row)).count();
        if left == 0 {
            return Ok(survey);
        }
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            print(&format!(
                "{left} shards are still being copied; /readyz of their nodes reports any error\n"
            ))?;
        }
    }
}

async fn order(client: &Client, changes: &[Change]) -> anyhow::Result<()> {
    for some in changes.chunks(CHANGES) {
        client.map(some.to_vec()).await?;
    }
    Ok(())
}

fn report(screen: Screen, done: &str, shards: impl Iterator<Item = u32>) -> std::io::Result<()> {
    let names: Vec<String> = shards.map(shard_name).collect();
    let listed = if names.is_empty() { "nothing".to_owned() } else { names.join(" ") };
    screen.show(&json!({ done: names }), &format!("{done}: {listed}\n"))
}

/// Delete the replicas that a recovery has replaced
#[derive(Args, Clone, Debug)]
pub(super) struct DropOldArgs {
    /// Delete the old replicas of this shard: a number, `meta` or `all`
    #[arg(value_parser = Shards::parse)]
    shard: Shards,
    /// Delete them even while a shard has fewer replicas than it should
    #[arg(long)]
    force: bool,
}

impl DropOldArgs {
    /// Drops the old replicas of shards that serve again.
    pub(super) async fn run(&self, client: &Client, screen: Screen) -> anyhow::Result<Exit> {
        let survey = Survey::take(client).await?;
        let mut rows = self.shard.rows(&survey.map)?;
        rows.retain(|row| !row.lineage.old.is_empty());
        if let Some(row) = rows.iter().find(|row| !survey.is_led(row)) {
            bail!("shard {} has no leader: its old replicas may still be needed", shard_name(row.shard));
        }
        let wanted = usize::from(survey.map.settings.replication);
        let is_short = |row: &&&Row| row.staying().len() - row.arriving().count() < wanted;
        if let Some(row) = rows.iter().find(is_short).filter(|_| !self.force) {
            bail!(
                "shard {} has fewer than {wanted} replicas: add nodes first, or use --force",
                shard_name(row.shard)
            );
        }
        let drop = |row: &&Row| Some(Change::DropOld { shard: row.shard, seed: row.lineage.seed?.replica });
        order(client, &rows.iter().filter_map(drop).collect::<Vec<_>>()).await?;
        report(screen, "dropped", rows.iter().map(|row| row.shard))?;
        Ok(Exit::Ok)
    }
}
