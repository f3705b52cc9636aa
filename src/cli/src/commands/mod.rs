//! The command line, with one file for each command.
//!
//! Contract: the output of a command and its exit status are stable, because scripts depend on them; see [`crate::exit`] for
//! the statuses. Answers go to standard output, hints and error messages to standard error.

mod anomalies;
mod audit;
mod backup;
mod cert;
mod claim;
mod cluster;
mod complete;
mod completions;
mod console;
mod copies;
mod dev;
mod doctor;
mod explain;
mod export;
mod forget;
mod gap;
mod gateway;
mod get;
mod groups;
mod health;
mod import;
mod init;
mod list;
mod man_pages;
mod map_change;
mod node;
mod policy;
mod region;
mod release;
mod renew;
mod resolve;
mod restore;
mod run;
mod server;
mod shard;
mod sql;
mod status;
#[cfg(test)]
mod tests;
mod token;
mod top;
mod verify_data;
mod watch;

pub use gap::close_gaps;
pub use shard::recover_all;

use crate::args::Globals;
use crate::exit::Exit;
use crate::render::clamped::Asked;
use crate::render::{Columns, Screen, Shown};
use crate::session::{Session, shown};
use clap::{Parser, Subcommand};
use forget::Found;
use hapax_core::request::GetAsk;
use hapax_core::{Ask, ErrorCode, Reply};
use hapax_server::node::World;
use std::ffi::OsString;
use std::sync::LazyLock;

/// What `--version` prints after the name; `-V` prints only the number.
static LONG_VERSION: LazyLock<String> = LazyLock::new(|| {
    let (version, commit) = (env!("CARGO_PKG_VERSION"), env!("HAPAX_BUILD_COMMIT"));
    let (protocol, format) = (hapax_wire::version::VERSION, hapax_core::command::FORMAT);
    format!("{version} (commit {commit}, protocol {protocol}, format {format})")
});

const FIRST_STEPS: &str = "\
Start here:
  hapax dev                                    a cluster of three nodes on this machine
  hapax claim payments.charge order-991        granted: a token, and the right to run
  echo paid | hapax complete payments.charge order-991 --token TOKEN --result -
  hapax claim payments.charge order-991        replayed: the result, and exit status 10";

/// The end of `hapax --help`: the first steps, and the exit statuses in three columns.
fn after_help() -> String {
    let cell = |(exit, name): &(Exit, &str)| format!("  {:>3}  {name:<19}", exit.status());
    let rows: Vec<String> = Exit::NAMED.chunks(3).map(|row| row.iter().map(cell).collect()).collect();
    let rows: Vec<&str> = rows.iter().map(|row| row.trim_end()).collect();
    format!("{FIRST_STEPS}\n\nExit status:\n{}", rows.join("\n"))
}

/// Hapax: a distributed idempotency store
///
/// Claim a key before you act: one caller is granted, and every retry gets the result of the first attempt.
#[derive(Parser, Debug)]
#[command(
    name = "hapax",
    version,
    long_version = LONG_VERSION.as_str(),
    disable_help_subcommand = true,
    after_help = after_help()
)]
pub(crate) struct Cli {
    #[command(flatten)]
    globals: Globals,
    #[command(subcommand)]
    command: Command,
}

/// The commands.
#[derive(Subcommand, Debug)]
enum Command {
    Dev(dev::DevArgs),
    Server(Box<server::ServerArgs>),
    Init(init::InitArgs),
    Gateway(gateway::GatewayArgs),
    Claim(claim::ClaimArgs),
    Renew(renew::RenewArgs),
    Complete(complete::CompleteArgs),
    Release(release::ReleaseArgs),
    Get(get::GetArgs),
    List(list::ListArgs),
    Resolve(resolve::ResolveArgs),
    Forget(forget::ForgetArgs),
    Run(run::RunArgs),
    Import(Box<import::ImportArgs>),
    Export(export::ExportArgs),
    Status(status::StatusArgs),
    Doctor(doctor::DoctorArgs),
    Health(health::HealthArgs),
    Top(top::TopArgs),
    Anomalies(anomalies::AnomaliesArgs),
    Explain(explain::ExplainArgs),
    Watch(watch::WatchArgs),
    Console(console::ConsoleArgs),
    Policy(policy::PolicyArgs),
    Cluster(cluster::ClusterArgs),
    Node(node::NodeArgs),
    Shard(shard::ShardArgs),
    Region(region::RegionArgs),
    Backup(backup::BackupArgs),
    Restore(restore::RestoreArgs),
    Gap(gap::GapArgs),
    VerifyData(verify_data::VerifyDataArgs),
    Cert(cert::CertArgs),
    Token(token::TokenArgs),
    Audit(audit::AuditArgs),
    Sql(sql::SqlArgs),
    Completions(completions::CompletionsArgs),
    ManPages(man_pages::ManPagesArgs),
}

/// The commands and their arguments, from which the reference page is made.
#[must_use]
pub fn definition() -> clap::Command {
    <Cli as clap::CommandFactory>::command()
}

impl Cli {
    /// Refuses what only two options together make wrong.
    fn checked(self) -> Result<Self, clap::Error> {
        let (revision, first_sent) = match &self.command {
            Command::Claim(args) => (args.revision, args.first_sent.of(args.target.key())),
            Command::Run(args) => (args.revision, args.first_sent.of(args.target.key())),
            _ => return Ok(self),
        };
        let usage = |text: String| clap::Error::raw(clap::error::ErrorKind::ValueValidation, text);
        revision.checked().map_err(|it| usage(format!("--{} is {}\n", it.field, it.why)))?;
        first_sent.map_err(|it| usage(format!("--first-sent-from key: the key {}\n", it.why)))?;
        Ok(self)
    }
}

/// Parses the command line, runs the command, and returns its exit status.
pub(crate) fn run(arguments: impl IntoIterator<Item = OsString>) -> Exit {
    run_in(arguments, World::real)
}

/// Like [`run()`]; `world` creates the environment of a node when it starts.
pub(crate) fn run_in(arguments: impl IntoIterator<Item = OsString>, world: impl FnOnce() -> World) -> Exit {
    let cli = match Cli::try_parse_from(arguments).and_then(Cli::checked) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version are not errors: clap prints them to standard output.
            let _closed = if error.use_stderr() {
                Screen { json: false }.err(&error.to_string())
            } else {
                error.print()
            };
            return if error.use_stderr() { Exit::Usage } else { Exit::Ok };
        }
    };
    let screen = Screen { json: cli.globals.json };
    let ended = match &cli.command {
        Command::Server(args) => args.run(screen, world),
        Command::Gateway(args) => args.run(&cli.globals, screen),
        Command::Restore(args) => args.run(screen, &world()),
        Command::VerifyData(args) if !args.compare => args.run(screen),
        Command::Cert(args) => args.run(screen),
        Command::Token(args) => args.run(screen),
        Command::Audit(args) => args.run(screen),
        Command::Sql(args) => args.run(screen),
        Command::Completions(args) => args.run(screen),
        Command::ManPages(args) => args.run(),
        _ => client_side(&cli, screen),
    };
    match (ended, &cli.command) {
        (Ok(exit), _) => exit,
        (Err(error), Command::Run(_)) => {
            fail(screen, &error);
            Exit::RunFailed
        }
        (Err(error), _) => fail(screen, &error),
    }
}

/// The suggestion shown if the cluster does not answer.
const NO_CLUSTER: &str = "
next: check that the nodes are running, and that --cluster or HAPAX_CLUSTER names them;
  for a trial, `hapax dev` starts a new, empty cluster on this machine
";

/// Prints an error.
fn fail(screen: Screen, error: &anyhow::Error) -> Exit {
    let _closed = match error.downcast_ref::<hapax_client::Error>() {
        Some(error) if error.is_held_back() => screen.error(&shown(error)),
        Some(error) if error.code() == ErrorCode::Unavailable && error.is_definite() && !screen.json => {
            screen.error(&shown(error)).and_then(|()| screen.err(NO_CLUSTER))
        }
        Some(error) => screen.error(&shown(error)),
        // An error found on this side, before anything was sent.
        None if screen.json => {
            let text = format!("{error:#}");
            screen.error(&Shown { code: ErrorCode::Invalid, definite: true, text: &text, field: None })
        }
        None => screen.err(&format!("error: {error:#}\n")),
    };
    Exit::Error
}

fn client_side(cli: &Cli, screen: Screen) -> anyhow::Result<Exit> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let ended = runtime.block_on(async {
        let globals = &cli.globals;
        match &cli.command {
            Command::Dev(args) => args.run(globals, screen).await,
            Command::Init(args) => args.run(globals, screen).await,
            Command::Run(args) => Box::pin(args.run(globals, screen)).await,
            Command::Backup(args) => Box::pin(args.run(globals, screen)).await,
            Command::VerifyData(args) => Box::pin(args.drill(globals, screen)).await,
            Command::Import(args) => Box::pin(args.run(globals, screen)).await,
            Command::Export(args) => Box::pin(args.run(globals, screen)).await,
            Command::Status(args) => Box::pin(args.run(globals, screen)).await,
            Command::Doctor(args) => Box::pin(args.run(globals, screen)).await,
            Command::Health(args) => Box::pin(args.run(globals, screen)).await,
            Command::Top(args) => Box::pin(args.run(globals, screen)).await,
            Command::Anomalies(args) => Box::pin(args.run(globals, screen)).await,
            Command::Explain(args) => Box::pin(args.run(globals, screen)).await,
            Command::Watch(args) => Box::pin(args.run(globals, screen)).await,
            Command::Console(args) => Box::pin(args.run(globals, screen)).await,
            Command::Policy(args) => args.run(globals, screen).await,
            Command::Cluster(args) => args.run(globals, screen).await,
            Command::Node(args) => args.run(globals, screen).await,
            Command::Shard(args) => args.run(globals, screen).await,
            Command::Gap(args) => Box::pin(args.run(globals, screen)).await,
            Command::Region(args) => Box::pin(args.run(globals, screen)).await,
            command => {
                let session = Session::open(globals, screen).await?;
                verb(command, globals, &session, screen).await
            }
        }
    });
    // Blocked output must not prevent the exit.
    runtime.shutdown_background();
    ended
}

async fn verb(
    command: &Command,
    globals: &Globals,
    session: &Session,
    screen: Screen,
) -> anyhow::Result<Exit> {
    let ask = match command {
        Command::Claim(args) => {
            screen.warn(args.first_sent.warning().as_slice())?;
            args.ask(globals, session.nonce()?)?
        }
        Command::Renew(args) => args.ask(globals, session.wall_ms())?,
        Command::Complete(args) => args.ask(globals)?,
        Command::Release(args) => args.ask(globals)?,
        Command::Resolve(args) => args.ask(globals)?,
        Command::Get(args) => args.ask(globals)?,
        Command::Forget(args) => match args.find(globals, session).await? {
            Found::Token(token) => args.ask(globals, token)?,
            Found::Nothing(answer) => {
                screen.answer(&answer, Some("nothing was deleted; check the key and the tenant"))?;
                return Ok(Exit::Error);
            }
        },
        Command::List(args) => {
            let listed = args.rows(globals, session).await?;
            let failed: Vec<u32> = listed.failed.iter().map(|(shard, _)| *shard).collect();
            let columns = Columns {
                tenant: args.all
                    || listed.rows.iter().any(|row| row.address.tenant() != globals.tenant.as_str()),
                operation: args.operation.is_none(),
            };
            screen.rows(&listed.rows, listed.more, &failed, columns)?;
            if listed.rows.is_empty() && failed.is_empty() && !screen.json {
                screen.err(&format!("nothing found in {}\n", args.scope(globals)))?;
            }
            for (shard, error) in &listed.failed {
                screen.err(&format!("shard {shard} did not answer: {error}\n"))?;
            }
            return Ok(if failed.is_empty() { Exit::Ok } else { Exit::Error });
        }
        Command::Dev(_)
        | Command::Server(_)
        | Command::Init(_)
        | Command::Gateway(_)
        | Command::Run(_)
        | Command::Import(_)
        | Command::Export(_)
        | Command::Status(_)
        | Command::Doctor(_)
        | Command::Health(_)
        | Command::Sql(_)
        | Command::Completions(_)
        | Command::ManPages(_)
        | Command::Top(_)
        | Command::Anomalies(_)
        | Command::Explain(_)
        | Command::Watch(_)
        | Command::Console(_)
        | Command::Policy(_)
        | Command::Cluster(_)
        | Command::Node(_)
        | Command::Shard(_)
        | Command::Region(_)
        | Command::Cert(_)
        | Command::Token(_)
        | Command::Backup(_)
        | Command::Restore(_)
        | Command::Gap(_)
        | Command::VerifyData(_)
        | Command::Audit(_) => {
            anyhow::bail!("not a verb of the protocol")
        }
    };
    let address = ask.address().cloned();
    let renewal = if let Ask::Renew(renewal) = &ask { Some(renewal.clone()) } else { None };
    let answer = session.call(ask).await?;
    let (next, asked) = match command {
        Command::Claim(args) => (args.next(globals, &answer.reply), args.asked()),
        Command::Renew(args) => (None, args.asked()),
        Command::Complete(args) => (None, args.asked()),
        Command::Resolve(args) => (args.next(globals, &answer.reply), args.asked()),
        Command::Get(_) => {
            (copies::gap_advice(session, address.as_ref(), &answer.reply).await, Asked::default())
        }
        Command::Forget(args) => (args.next(globals, session, &answer.reply).await, Asked::default()),
        _ => (None, Asked::default()),
    };
    screen.answer(&answer, next.as_deref())?;
    if let Some(renewal) = renewal
        && renew::is_outrun(&renewal, &answer, session).await?
    {
        let text = "error: a renewal with a higher --seq arrived earlier: mark and checkpoint of this one were ignored\n";
        screen.err(text)?;
        return Ok(Exit::Error);
    }
    let given = match address {
        // The reply to a resolve does not include the retention of the outcome; the record does.
        Some(address) if answer.reply == Reply::Resolved && asked.retention.is_some() => {
            session.call(Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false })).await.ok()
        }
        _ => None,
    };
    if let Some(text) = asked.differs(given.as_ref().unwrap_or(&answer)) {
        screen.err(&format!("note: {text}\n"))?;
    }
    Ok(Exit::of(&answer))
}
