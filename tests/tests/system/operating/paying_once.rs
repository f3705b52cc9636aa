//! The obvious use of `hapax run`, `claim`, `import` and `policy set` pays once, by a ledger.

use super::{WITHIN, text};
use anyhow::{Context as _, Result, ensure};
use hapax_tests::{Ran, Spec, TestCluster, program, until};
use std::fs;
use std::time::SystemTime;

const DAY_S: u64 = 24 * 3600;

async fn start(configuration: &str) -> Result<TestCluster> {
    let cluster =
        TestCluster::start(program!(), Spec::nodes(1).shards(1).faulty().extra(configuration)).await?;
    fs::write(cluster.path("ledger"), "")?;
    Ok(cluster)
}

fn ledger(cluster: &TestCluster) -> Result<String> {
    Ok(fs::read_to_string(cluster.path("ledger"))?)
}

/// Runs a line of shell in the cluster's directory, in which `hapax` is the program.
async fn shell(cluster: &TestCluster, line: &str) -> Result<Ran> {
    let mut command = std::process::Command::new("sh");
    command.args(["-c", &format!("hapax() {{ \"$0\" \"$@\"; }}; {line}"), program!()]);
    command.current_dir(cluster.path("")).env("HAPAX_CLUSTER", cluster.seeds());
    hapax_tests::command::run_to_end(command, None).await
}

async fn exits(cluster: &TestCluster, line: &str, status: i32) -> Result<Ran> {
    let ran = shell(cluster, line).await?;
    ensure!(ran.status == status, "{line}: {ran:?}");
    Ok(ran)
}

/// A caller that pays if it is granted the key.
async fn pay(cluster: &TestCluster, key: &str, options: &str) -> Result<Ran> {
    shell(cluster, &format!("hapax claim pay {key} {options} && echo {key} >> ledger")).await
}

/// Starts the node again so many days after the test began: at most seven more than before, or it distrusts its clock.
async fn restart_on_day(cluster: &TestCluster, day: i64) -> Result<()> {
    cluster.stop(0).await?;
    // As after a reboot: only then does log time follow the wall clock at once.
    fs::remove_file(cluster.data_dir(0).join("clocks")).or_else(|error| match error.kind() {
        std::io::ErrorKind::NotFound => Ok(()),
        _ => Err(error),
    })?;
    cluster.order(0, |orders| orders.clock.offset_ms = day * 86_400_000)?;
    cluster.launch(0)?;
    cluster.ready(0).await?;
    exits(cluster, &format!("hapax claim clock day-{day}"), 0).await.map(drop)
}

/// Waits until the process whose id is in this file has ended.
async fn has_ended(cluster: &TestCluster, file: &str) -> Result<()> {
    let stat = format!("/proc/{}/stat", fs::read_to_string(cluster.path(file))?.trim());
    until("the command to end", WITHIN, async || match fs::read_to_string(&stat) {
        Ok(stat) if !stat.contains(") Z ") => Err(stat),
        _ => Ok(()),
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_fails_is_in_doubt_and_only_a_named_status_is_a_refusal() -> Result<()> {
    let cluster = start("").await?;
    let timed_out = "hapax run pay a -- sh -c 'echo a >> ledger; exit 28'";
    exits(&cluster, timed_out, 28).await?;
    exits(&cluster, timed_out, 12).await?;
    ensure!(
        exits(&cluster, "hapax list pay --state in_doubt --json", 0).await?.json()?["rows"][0]["key"] == "a"
    );

    // The bank was down: once an operator has seen that, the payment is made.
    let unreachable = "hapax run pay b --rejected 3 -- sh -c 'test -e bank || exit 7; echo b >> ledger'";
    let advice = exits(&cluster, unreachable, 7).await?.stderr;
    let release =
        advice.lines().find_map(|line| line.strip_prefix("  to run it again: ")).context("no advice")?;
    exits(&cluster, &format!("touch bank; {release}; {unreachable}; {unreachable}"), 0).await?;

    for (key, options) in [("c", ""), ("d", "--retry-on-failure"), ("e", "--revision 1")] {
        let declined =
            format!("hapax run pay {key} --rejected 2,3 {options} -- sh -c 'echo {key} >> ledger; exit 3'");
        exits(&cluster, &format!("{declined}; {declined}"), 3).await?;
    }
    ensure!(ledger(&cluster)? == "a\nb\nc\nd\ne\n", "{}", ledger(&cluster)?);
    for status in ["0", "137", "256"] {
        exits(&cluster, &format!("hapax run pay f --rejected {status} -- true"), 2).await?;
    }
    cluster.finish()
}

/// As under `docker exec`, the leaders of its session and of its group are outside, so the kernel gives both the id 0.
#[tokio::test(flavor = "multi_thread")]
async fn a_failed_command_is_ended_in_a_container_that_hides_its_session() -> Result<()> {
    let cluster = start("").await?;
    let container = "unshare --user --map-root-user --pid --fork --kill-child --mount-proc";
    if shell(&cluster, &format!("{container} true")).await?.status != 0 {
        hapax_tests::not_checked("`hapax run` in a container, since this process may not make namespaces");
        return cluster.finish();
    }

    // The payer has a group of its own. `cat` ends when the payer does.
    fs::write(cluster.path("payer"), "exec 3> alive; touch started; sleep 30; echo a >> ledger")?;
    let command = "timeout 90 sh payer & until test -e started; do :; done; exit 28";
    let inside = format!("mkfifo alive; cat alive & \"$0\" run pay a -- sh -c '{command}'; echo $?; wait");
    fs::write(cluster.path("inside"), inside)?;
    let ran = exits(&cluster, &format!("{container} sh -c '. ./inside' \"$0\""), 0).await?;
    ensure!(ran.stdout == b"28\n" && ledger(&cluster)?.is_empty(), "{ran:?}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_of_a_command_pays_after_its_run_was_killed_or_has_failed() -> Result<()> {
    let cluster = start("").await?;
    let payer = "echo $$ > $1.new; mv $1.new $1; for i in $(seq 600); do test -e go && break; sleep 0.1; done; echo $1 >> ledger";
    fs::write(cluster.path("payer"), payer)?;
    for (key, command, status) in [
        ("at-once", "echo $$ > at-once; kill -9 $PPID; . ./payer", 137),
        ("child", "sh payer child & until test -e child; do :; done; kill -9 $PPID; wait", 137),
        ("bare", "env -i sh payer bare & until test -e bare; do :; done; kill -9 $PPID; wait", 137),
        ("group", "timeout 90 sh payer group & until test -e group; do :; done; kill -9 $PPID; wait", 137),
        ("failed", "sh payer failed & until test -e failed; do :; done; exit 1", 1),
        ("apart", "timeout 90 sh payer apart & until test -e apart; do :; done; exit 1", 1),
        ("asked", "timeout 90 sh payer asked & until test -e asked; do :; done; kill $PPID; wait", 143),
    ] {
        exits(&cluster, &format!("hapax run pay {key} -- sh -c '{command}' - {key}"), status).await?;
    }

    // An operator who finds the ledger empty now may release the keys.
    let keys = ["at-once", "child", "bare", "group", "failed", "apart", "asked"];
    let ended = futures_util::future::try_join_all(keys.map(|key| has_ended(&cluster, key))).await;
    fs::write(cluster.path("go"), "")?;
    futures_util::future::try_join_all(keys.map(|key| has_ended(&cluster, key))).await?;
    ensure!(ledger(&cluster)?.is_empty(), "paid late: {}", ledger(&cluster)?);
    ended?;

    // What a command that succeeded has started goes on.
    let daemon =
        "(until test -e later; do sleep 0.1; done; echo daemon >> ledger) >/dev/null 2>&1 & echo $! > daemon";
    exits(&cluster, &format!("hapax run start daemon -- sh -c '{daemon}'; touch later"), 0).await?;
    has_ended(&cluster, "daemon").await?;
    ensure!(ledger(&cluster)? == "daemon\n");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_whose_caller_crashed_is_in_doubt_unless_it_is_resumable() -> Result<()> {
    let cluster = start("").await?;
    pay(&cluster, "plain", "--lease 1s").await?;
    let retry = pay(&cluster, "plain", "--wait 30s").await?;
    ensure!(ledger(&cluster)? == "plain\n" && retry.status == 12, "{retry:?}");

    exits(&cluster, "hapax claim pay resumed --lease 1s --resumable", 0).await?;
    pay(&cluster, "resumed", "--wait 30s").await?;
    ensure!(ledger(&cluster)? == "plain\nresumed\n");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_is_remembered_for_longer_than_other_keys_unless_a_policy_says_otherwise() -> Result<()> {
    let cluster =
        start("[[policies.rules]]\ntenant = 'default'\noperation = 'brief'\nmemory_ms = '2d'").await?;
    let run = async |operation| {
        shell(&cluster, &format!("hapax run {operation} 0042 -- sh -c 'echo {operation} >> ledger'")).await
    };
    run("migrations").await?;
    run("brief").await?;
    restart_on_day(&cluster, 6).await?;
    restart_on_day(&cluster, 12).await?;
    let again = run("migrations").await?;
    run("brief").await?;
    ensure!(ledger(&cluster)? == "migrations\nbrief\nbrief\n" && again.status == 14, "{again:?}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_import_must_say_how_its_rows_ended() -> Result<()> {
    let cluster = start("").await?;
    fs::write(cluster.path("rows.csv"), "id,status,code\na,paid,201\nb,failed,500\n")?;
    let import = "hapax import rows.csv --operation pay --key id";
    let mut refused = Vec::new();
    for options in ["", "--status code", "--http 'POST https://shop.example/' --one-caller"] {
        refused.push(shell(&cluster, &format!("{import} {options}")).await?);
    }
    shell(&cluster, &format!("{import} --state status:paid=success,failed=skip")).await?;
    for key in ["a", "b"] {
        pay(&cluster, key, "").await?;
    }
    ensure!(ledger(&cluster)? == "b\n", "paid: {:?}", ledger(&cluster)?);
    ensure!(refused.iter().all(|it| it.status == 2 && it.stderr.contains("--state success")), "{refused:?}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_imported_key_is_remembered_from_the_import_on_however_old_its_row() -> Result<()> {
    let cluster = start("[[policies.rules]]\ntenant = 'long'\nmemory_ms = '365d'").await?;
    let now_s = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
    let ages = [("default", 7), ("default", 90), ("default", 5000), ("long", 400)];
    let rows = ages.map(|(tenant, days)| format!("{tenant},k{days},{}\n", now_s - days * DAY_S)).concat();
    fs::write(cluster.path("rows.csv"), format!("tenant,id,at\n{rows}"))?;
    let import =
        "hapax import rows.csv --tenant '{tenant}' --key id --completed-at at --state success --json";
    exits(&cluster, &format!("{import} --operation pay"), 0).await?;
    let at_ms = (now_s - 30 * DAY_S) * 1000;
    let exported = serde_json::json!({
        "tenant": "default", "operation": "pay", "key": "exported", "state": "spent", "outcome": "success",
        "completed_at_ms": at_ms, "forgotten_at_ms": at_ms + 1,
    });
    exits(&cluster, &format!("echo '{exported}' | hapax import -"), 0).await?;
    let skipping = shell(&cluster, &format!("{import} --operation other --skip-old")).await?;

    restart_on_day(&cluster, 6).await?;
    for key in ["k7", "k90", "k5000", "exported"] {
        pay(&cluster, key, "").await?;
    }
    restart_on_day(&cluster, 12).await?;
    pay(&cluster, "k400", "--tenant long").await?;
    ensure!(ledger(&cluster)?.is_empty(), "paid again: {}", ledger(&cluster)?);
    ensure!(skipping.status == 0 && skipping.json()?["skipped"] == 3, "{skipping:?}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn policies_are_weakened_only_on_purpose() -> Result<()> {
    const YEAR: &str = "[[policies.rules]]\ntenant = 'acme'\noperation = 'pay'\nmemory_ms = '365d'\n";
    const QUOTA: &str = "[[policies.rules]]\ntenant = 'acme/m-42'\nmax_inflight = 50\n";
    let cluster = start(YEAR).await?;
    let set = async |file: &str, options: &str| {
        fs::write(cluster.path("policies.toml"), file)?;
        shell(&cluster, &format!("hapax policy set policies.toml {options}")).await
    };
    let dropped = set(QUOTA, "--replaces 0").await?;
    let overridden = set(&format!("{YEAR}{QUOTA}"), "--replaces 0").await?;

    let charge = "T=$(hapax claim pay k --tenant acme/m-42 --json) && echo k >> ledger && \
                  hapax complete pay k --tenant acme/m-42 --token $(echo $T | sed 's/.*\"token\": *\"//; s/\".*//')";
    exits(&cluster, charge, 0).await?;
    restart_on_day(&cluster, 6).await?;
    restart_on_day(&cluster, 12).await?;
    shell(&cluster, charge).await?;
    ensure!(ledger(&cluster)? == "k\n", "paid: {}", ledger(&cluster)?);
    ensure!(dropped.stderr.contains("acme:pay: memory_ms 31536000000 -> 604800000"), "{dropped:?}");
    ensure!(overridden.stderr.contains("State memory_ms in the rule"), "{overridden:?}");

    ensure!(set(&format!("{YEAR}{QUOTA}memory_ms = '365d'"), "--replaces 0").await?.status == 0);
    let shorter = format!("{YEAR}{QUOTA}memory_ms = '7d'");
    ensure!(set(&shorter, "").await?.stderr.contains("--weaken"));
    ensure!(set(&shorter, "--weaken").await?.status == 0);
    exits(&cluster, "hapax policy show > shown.toml && hapax policy set shown.toml", 0).await?;

    let file = cluster.config_file(0);
    fs::write(&file, fs::read_to_string(&file)? + QUOTA)?;
    let checked = cluster.command().run(&["server", "--config", text(&file)?, "--check-config"]).await?;
    ensure!(checked.status == 2 && checked.stderr.contains("policies.rules[1].memory_ms"), "{checked:?}");
    cluster.finish()
}
