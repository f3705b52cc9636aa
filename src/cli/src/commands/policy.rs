//! `hapax policy`: the policies of a running cluster.

use super::map_change::show;
use crate::args::Globals;
use crate::exit::Exit;
use crate::render::Screen;
use crate::session::Session;
use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use hapax_client::map::{Change, PackedPolicies};
use hapax_core::PolicyTable;
use hapax_core::regions::orders::RouteStatus;
use hapax_server::config::{self, policies};
use hapax_server::telemetry::report::Question;
use serde_json::json;
use std::path::{Path, PathBuf};

const NEVER_SET: &str = "no policies were set yet: each node applies those of its configuration. To begin, edit the output of \
     `hapax server --config FILE --dump-config`, and pass it to `hapax policy set --replaces 0`";

/// Show, compare and change the policies, without a restart
///
/// The policies in the nodes' configurations apply until the first `set`, and are ignored from then on.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  hapax policy set node-1.toml --replaces 0     the first time: take over the configured policies
  hapax policy show > policies.toml             then edit the file
  hapax policy diff policies.toml
  hapax policy set policies.toml --replaces 1

With TLS, all of these need the role admin for the tenant .cluster. See docs/guides/policies.md.")]
pub(super) struct PolicyArgs {
    #[command(subcommand)]
    command: PolicyCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum PolicyCommand {
    /// Print the policies and their version, as a file for `set`
    Show,
    /// Check a file, and show what setting it would change
    Diff {
        /// Compare with this TOML file with a `policies` section, such as a node's configuration
        file: PathBuf,
    },
    /// Replace all policies with those of a file
    Set {
        /// Take the policies from this TOML file with a `policies` section, such as a node's configuration
        file: PathBuf,
        /// Fail unless the policies still have this version; 0 is required the first time
        #[arg(long, value_name = "VERSION")]
        replaces: Option<u64>,
        /// Set them although they protect less than the present ones, as with a shorter memory or the mode observe
        #[arg(long)]
        weaken: bool,
    },
}

impl PolicyArgs {
    /// Shows, compares or sets the policies.
    pub(super) async fn run(&self, globals: &Globals, screen: Screen) -> anyhow::Result<Exit> {
        let session = Session::open(globals, screen).await?;
        let map = session.client().map(Vec::new()).await?;
        let (version, current) = (map.policies_version(), map.policy_table()?);
        match &self.command {
            PolicyCommand::Show => {
                let text = current.as_ref().map_or_else(|| format!("# {NEVER_SET}\n"), policies::to_toml);
                show(
                    screen,
                    json!({ "version": version, "policies": current }),
                    format!("# version {version}\n{text}"),
                )
            }
            PolicyCommand::Diff { file } => {
                let (new, _) = read(file, screen)?;
                let lines = policies::differences(&current.context(NEVER_SET)?, &new);
                report(
                    screen,
                    version,
                    &lines,
                    &format!("differences from version {version}: {}", lines.len()),
                )
            }
            PolicyCommand::Set { file, replaces, weaken } => {
                let (new, table) = read(file, screen)?;
                if current.is_none() && replaces.is_none() {
                    bail!("{NEVER_SET}; add --replaces 0 to replace all of them with this file");
                }
                if !weaken {
                    refuse_weaker(&session, current.as_ref(), &new).await?;
                }
                let change = Change::Policies { replaces: replaces.unwrap_or(version), table };
                let version = session.client().map(vec![change]).await?.policies_version();
                let lines = current.map(|current| policies::differences(&current, &new)).unwrap_or_default();
                screen.warn(&differing_regions(&session).await)?;
                report(screen, version, &lines, &format!("the policies have version {version}"))
            }
        }
    }
}

/// Fails if the new policies protect less than those that were set or, before that, configured.
async fn refuse_weaker(
    session: &Session,
    set: Option<&PolicyTable>,
    new: &PolicyTable,
) -> anyhow::Result<()> {
    const LINES_MAX: usize = 20;
    let old = match set {
        Some(set) => set.clone(),
        None => session.report(&Question::ConfiguredPolicies).await.context(
            "cannot compare with the configured policies: upgrade the nodes, or compare them yourself and add --weaken",
        )?,
    };
    let mut lines = policies::weakenings(&old, new)?;
    if lines.len() > LINES_MAX {
        let more = lines.split_off(LINES_MAX).len();
        lines.push(format!("and {more} more"));
    }
    ensure!(
        lines.is_empty(),
        "nothing was changed, since these policies protect less than the present ones:\n  {}\n\
         The file replaces all rules: add those that it lacks. If less protection is intended, add --weaken",
        lines.join("\n  ")
    );
    Ok(())
}

/// A warning for each route whose other data region has other policies.
async fn differing_regions(session: &Session) -> Vec<String> {
    let status = super::copies::status_for_remark(session, &hapax_core::regions::Prefix::ALL).await;
    let warning = |it: &RouteStatus| {
        let other = if status.region.as_ref() == Some(&it.home) { &it.standby } else { &it.home };
        format!(
            "route {}: the region {other} has other policies, as of its last vote; set the same ones there, unless you just have",
            it.route
        )
    };
    status.routes.iter().filter(|route| route.policies_differ).map(warning).collect()
}

/// Reads and checks a file, and prints its warnings.
fn read(file: &Path, screen: Screen) -> anyhow::Result<(PolicyTable, PackedPolicies)> {
    let name = || file.display().to_string();
    let (table, warnings) = policies::from_toml(config::read(file)?).with_context(name)?;
    let packed = PackedPolicies::pack(&table).with_context(name)?;
    screen.warn(&warnings)?;
    Ok((table, packed))
}

fn report(screen: Screen, version: u64, differences: &[String], summary: &str) -> anyhow::Result<Exit> {
    let lines: Vec<&str> = differences.iter().map(String::as_str).chain([summary]).collect();
    show(screen, json!({ "version": version, "differences": differences }), lines.join("\n") + "\n")
}
