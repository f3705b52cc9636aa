//! What `hapax dev --regions` suggests to try.
//!
//! Contract: the indented lines are a shell script. Its results do not depend on how fast it is run, so it cuts the standby off
//! first: what the home then writes is certain to be lost in the failover.

use super::Region;
use crate::args::paste;
use hapax_core::regions::orders::RouteStatus;
use std::path::Path;

/// The command that stands for a charge.
const CHARGE: &str = "-- sh -c 'echo paid $$'";

/// The message shown when the regions are ready. `program` is the file of this program.
pub(super) fn welcome(regions: &[Region], route: &RouteStatus, dir: &Path, program: &Path) -> String {
    let pages: Vec<String> = regions.iter().map(|it| format!("{} {}", it.name, it.plan.page())).collect();
    let function =
        |it: &Region| format!("  {}() {{ hapax --cluster {} \"$@\"; }}", it.name, it.plan.cluster_flag());
    let functions: Vec<String> = regions.iter().take(2).map(function).collect();
    let (pages, functions, program) = (pages.join(", "), functions.join("\n"), program.display());
    let (first, second, dir) = (&route.home, &route.standby, dir.display().to_string());
    let quoted = paste::word(&dir);
    format!(
        r#"ready: {first} is home of all tenants, {second} is standby, ap is witness

the status pages: {pages}

try in another terminal, part by part; a charge prints its process id, and a replay the same one:
{functions}
  links() {{ hapax dev --dir {quoted} "$@"; }}
  n=$(date +%s)
the standby replays what the home has run, and a handover loses nothing:
  {first} run payments.charge a-$n {CHARGE}
  {second} run payments.charge a-$n {CHARGE}
  {first} region handover '*' --to {second}
two charges do not reach {first}; then {second} is cut off instead, and {first} takes over as soon as it reaches ap:
  links --cut {first}
  {second} run payments.charge b-$n --first-sent ${{n}}000 {CHARGE}
  {second} run payments.charge c-$n {CHARGE}
  links --cut {second}
  until {first} region failover '*'; do sleep 1; done
the retry with --first-sent is in doubt; the one without waits, and runs again only if you accept the loss:
  {first} run payments.charge b-$n --first-sent ${{n}}000 {CHARGE}
  {first} run payments.charge c-$n {CHARGE}
  {first} gap close --accept-loss --reason demo
  {first} run payments.charge c-$n {CHARGE}
  {first} region status
{second} returns: the doubt becomes a replay, and the second run is a conflict:
  links --heal
  until {first} region status --json | grep -q '"gap_end_ms":null'; do sleep 1; done
  {first} run payments.charge b-$n --first-sent ${{n}}000 {CHARGE}
  {first} region conflicts '*'
  token=$({first} region conflicts '*' 2>/dev/null | sed -n 's/^ *other .*token //p')
  {first} region result default payments.charge c-$n --token $token
  {first} region ack default payments.charge c-$n --token $token --reason refunded

(hapax is {program})
Ctrl-C ends it; the data stays in {dir}"#
    )
}
