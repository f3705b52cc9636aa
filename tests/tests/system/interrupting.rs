//! `hapax run` that is interrupted, fails, or cannot start: what it leaves running (nothing), what it
//! leaves under its key, and what it says.

use crate::scripted_node::ScriptedNode;
use anyhow::{Context as _, Result, ensure};
use hapax_core::reply::{Granted, Renewed};
use hapax_core::{Ask, ErrorCode, LogTime, Refusal, Reply, Token};
use hapax_tests::{Hapax, Ran, Spec, TestCluster, program, until};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Output};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(30);

/// A line of shell that writes its process's number to a file, and then waits.
fn noted(file: &Path) -> String {
    format!("echo $$ > {0}.new; mv {0}.new {0}; exec sleep 600", file.display())
}

async fn appears(file: &Path) -> Result<Pid> {
    until("the command to start", PATIENCE, async || match file.exists() {
        true => Ok(()),
        false => Err("it does not run".to_owned()),
    })
    .await?;
    Pid::from_raw(fs::read_to_string(file)?.trim().parse()?).context("no process has that number")
}

/// Until it is reaped it is a zombie, whose state is Z.
async fn is_gone(process: Pid) -> Result<()> {
    let stat = format!("/proc/{}/stat", process.as_raw_nonzero());
    until("the command to end", PATIENCE, async || match fs::read_to_string(&stat) {
        Ok(stat) if !stat.contains(") Z ") => Err(stat),
        _ => Ok(()),
    })
    .await
}

async fn end(run: Child) -> Result<Output> {
    // A thread of its own: the runtime would wait for one of its blocking threads, also after the timeout.
    let (sender, ended) = tokio::sync::oneshot::channel();
    let pid = Pid::from_child(&run);
    std::thread::spawn(move || sender.send(run.wait_with_output()));
    let Ok(ended) = tokio::time::timeout(PATIENCE, ended).await else {
        kill_process(pid, Signal::KILL)?;
        anyhow::bail!("the run does not end");
    };
    Ok(ended??)
}

/// Runs a line that `hapax` printed, as a person does who pastes it.
async fn paste(hapax: &Hapax, said: &str, after: &str) -> Result<Ran> {
    let line = said.lines().find_map(|line| line.trim().strip_prefix(after));
    let line = line.with_context(|| format!("{after:?} is not said: {said}"))?.trim().to_owned();
    let arguments = line.strip_prefix("hapax ").context("not a command of hapax")?;
    let mut shell = std::process::Command::new("sh");
    let command = hapax.command(&[]);
    shell.args(["-c", &format!("\"$0\" {arguments}")]).arg(command.get_program());
    shell.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    hapax_tests::command::run_to_end(shell, None).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_signal_reaches_all_of_a_command_and_what_it_cut_short_is_no_result() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let hapax = cluster.command();
    for (signal, name, status) in [
        (Signal::TERM, "SIGTERM", 143),
        (Signal::HUP, "SIGHUP", 129),
        (Signal::INT, "SIGINT", 130),
        (Signal::QUIT, "SIGQUIT", 131),
    ] {
        let file = cluster.path(name);
        // The shell waits for the job, and has something left to do after it.
        let line = format!("sh -c '{}'; true", noted(&file));
        let key = format!("nightly {name}");
        // The key is in doubt when the run has ended, not when its lease does.
        let arguments = ["run", "jobs.cut", &key, "--lease", "1h", "--wait", "5s", "--", "sh", "-c", &line];
        let run = hapax.command(&arguments).spawn()?;
        let job = appears(&file).await?;
        let hapax_itself = Pid::from_child(&run);
        kill_process(hapax_itself, signal)?;
        let ended = end(run).await?;
        let said = String::from_utf8_lossy(&ended.stderr).into_owned();
        ensure!(ended.status.code() == Some(status), "{name}: {ended:?}");
        ensure!(said.contains(name) && said.contains("in doubt"), "{said}");
        is_gone(job).await?;

        fs::remove_file(&file)?;
        let doubt = hapax.run(&arguments).await?;
        ensure!(doubt.status == 12 && !file.exists(), "it was run again: {doubt:?}");
        let resolved = paste(&hapax, &said, "to run it again:").await?;
        ensure!(resolved.status == 0, "{resolved:?}");
        let again = hapax.command(&arguments).spawn()?;
        kill_process(appears(&file).await?, Signal::KILL)?;
        end(again).await?;
    }
    cluster.finish()
}

fn granted(token: u64) -> Reply {
    Reply::Granted(Granted {
        token: Token::from(token),
        attempt: 1,
        lease_ms: 30_000,
        lease_left_ms: 30_000,
        checkpoint: None,
        takeover: false,
        prior_mark: false,
        recovered: false,
        shadow_of: None,
        previous: None,
        marked: false,
        flow: None,
    })
}

fn renewed(marked: bool) -> Reply {
    Reply::Renewed(Renewed { deadline: LogTime(1_700_000_030_000), lease_left_ms: 30_000, marked })
}

/// The first claim is over before its mark is kept, so the run claims again; it can still be ended then.
#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_has_to_claim_again_gives_the_first_claim_back_and_can_be_ended() -> Result<()> {
    let mut claims = 0;
    let node = ScriptedNode::start(move |request| match &request.ask {
        Ask::Claim(_) => {
            claims += 1;
            (claims == 1).then(|| granted(5))
        }
        Ask::Release(_) => Some(Reply::Released),
        _ => Some(Reply::Fenced),
    })
    .await?;
    let hapax = Hapax::new(program!().as_ref(), &node.address);
    let run = hapax.command(&["run", "o", "k", "--", "true"]).spawn()?;
    until("the second claim", PATIENCE, async || match node.verbs()[..] {
        ["claim", "renew", "release", "claim", ..] => Ok(()),
        _ => Err(format!("{:?}", node.verbs())),
    })
    .await?;
    kill_process(Pid::from_child(&run), Signal::TERM)?;
    let ended = end(run).await?;
    ensure!(ended.status.code() == Some(143), "{ended:?}");
    Ok(())
}

/// A result that the cluster refuses for good leaves an effect that nobody knows of.
#[tokio::test(flavor = "multi_thread")]
async fn a_result_that_cannot_be_kept_leaves_the_key_in_doubt() -> Result<()> {
    let refused = || Reply::Error(Refusal::definite(ErrorCode::Forbidden, "scripted"));
    for can_doubt in [true, false] {
        let node = ScriptedNode::start(move |request| {
            Some(match &request.ask {
                Ask::Claim(_) => granted(5),
                Ask::Renew(ask) => renewed(ask.mark),
                Ask::ReleaseUnknown(_) if can_doubt => Reply::Released,
                _ => refused(),
            })
        })
        .await?;
        let hapax = Hapax::new(program!().as_ref(), &node.address);
        let ran = hapax.run(&["run", "o", "k", "--", "true"]).await?;
        ensure!(ran.status == 12 && node.verbs().contains(&"release_unknown"), "{:?}: {ran:?}", node.verbs());
        let when = if can_doubt { "in doubt until you decide" } else { "ends, at 2023-11-14T22:13:50" };
        ensure!(ran.stderr.contains(when) && ran.stderr.contains("--complete success"), "{ran:?}");
    }
    Ok(())
}

/// A log file on a full disk must not end a payment half-way.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_whose_output_cannot_be_written_runs_to_its_end() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let hapax = cluster.command();
    let effects = cluster.path("effects");
    let line = format!("echo begun; sleep 1; echo ran >> {}", effects.display());
    let arguments = ["run", "o", "k", "--", "sh", "-c", &line];
    // The first run, and a replay: neither may pass for a success.
    for _ in 0..2 {
        let mut run = hapax.command(&arguments);
        run.stdout(fs::File::options().write(true).open("/dev/full")?);
        let ended = end(run.spawn()?).await?;
        let said = String::from_utf8_lossy(&ended.stderr).into_owned();
        ensure!(ended.status.code() == Some(125) && said.contains("be shown: No space left"), "{ended:?}");
    }
    ensure!(fs::read_to_string(&effects)? == "ran\n");
    let again = hapax.run(&arguments).await?;
    ensure!(again.status == 0 && again.text() == "begun\n", "what it wrote is kept: {again:?}");
    cluster.finish()
}

/// The pager is still at the first page: what the command gave is recorded when its user has had enough.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_has_ended_is_recorded_although_nobody_reads_what_it_wrote() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let (hapax, file) = (cluster.command(), cluster.path("ended"));
    // More than one pipe holds, and less than two.
    let line = format!("trap '' TERM; head -c 100000 /dev/zero; touch {}", file.display());
    let arguments = ["run", "o", "k", "--", "sh", "-c", &line];
    let mut run = hapax.command(&arguments).spawn()?;
    until("the command to end", PATIENCE, async || match file.exists() {
        true => Ok(()),
        false => Err("it runs".to_owned()),
    })
    .await?;
    let mut looks = 0;
    let ended = until("the run to end", PATIENCE, async || {
        // The first signal may come before the run knows that its command has ended; another one soon after it would
        // end the recording of the result.
        if looks % 300 == 0 {
            kill_process(Pid::from_child(&run), Signal::TERM).map_err(|error| error.to_string())?;
        }
        looks += 1;
        run.try_wait().ok().flatten().ok_or_else(|| "it waits for its reader".to_owned())
    })
    .await?;
    ensure!(ended.success(), "{ended:?}");
    let again = hapax.run(&arguments).await?;
    ensure!(again.status == 0 && again.stdout.len() == 100_000, "{} bytes", again.stdout.len());
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failure_is_repeated_with_a_word_and_run_again_on_request() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let hapax = cluster.command();
    let effects = cluster.path("effects");
    let line = format!("echo ran >> {0}; [ $(wc -l < {0}) -ge 3 ] || exit 7", effects.display());
    let ran = || fs::read_to_string(&effects).map(|text| text.lines().count());

    let final_one = ["run", "jobs.final", "Müller's", "--rejected", "2,7", "--", "sh", "-c", &line];
    for _ in 0..2 {
        ensure!(hapax.run(&final_one).await?.status == 7 && ran()? == 1);
    }
    let repeated = hapax.run(&final_one).await?;
    ensure!(repeated.stderr.contains("earlier run"), "{repeated:?}");
    let forgotten = paste(&hapax, &repeated.stderr, "to run it again:").await?;
    ensure!(forgotten.status == 0, "{forgotten:?}");
    ensure!(hapax.run(&final_one).await?.status == 7 && ran()? == 2);

    let until_it_works = ["run", "jobs.retried", "k", "--retry-on-failure", "--", "sh", "-c", &line];
    fs::remove_file(&effects)?;
    for status in [7, 7, 0, 0] {
        ensure!(hapax.run(&until_it_works).await?.status == status, "after {} runs", ran()?);
    }
    ensure!(ran()? == 3, "a success is final");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn its_own_failures_have_statuses_of_their_own() -> Result<()> {
    let nowhere = Hapax::new(program!().as_ref(), "127.0.0.1:9");
    let no_cluster = nowhere.run(&["run", "o", "k", "--timeout", "300ms", "--", "false"]).await?;
    ensure!(no_cluster.status == 125, "{no_cluster:?}");

    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let hapax = cluster.command();
    let not_found = hapax.run(&["run", "o", "k", "--", "no-such-command"]).await?;
    ensure!(not_found.status == 127 && not_found.stderr.contains("no-such-command"), "{not_found:?}");
    let plain = cluster.path("plain");
    fs::write(&plain, "text")?;
    fs::set_permissions(&plain, fs::Permissions::from_mode(0o644))?;
    let plain = plain.to_str().context("a path of this test")?;
    let not_executable = hapax.run(&["run", "o", "k2", "--", plain]).await?;
    ensure!(not_executable.status == 126, "{not_executable:?}");
    let command = hapax.run(&["run", "o", "k", "--", "no-such-command"]).await?;
    ensure!(command.status == 127, "nothing happened, so it may be tried again: {command:?}");
    cluster.finish()
}

#[tokio::test(flavor = "multi_thread")]
async fn another_input_is_another_request() -> Result<()> {
    let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
    let hapax = cluster.command();
    let unasked = hapax.run_with(b"b\na\n", &["run", "reports.sort", "k", "--", "sort"]).await?;
    ensure!(unasked.status == 125 && unasked.stderr.contains("--no-stdin"), "{unasked:?}");
    let sort = ["run", "reports.sort", "k", "--stdin", "--", "sort"];
    for _ in 0..2 {
        let sorted = hapax.run_with(b"b\na\n", &sort).await?;
        ensure!(sorted.status == 0 && sorted.text() == "a\nb\n", "{sorted:?}");
    }
    let other = hapax.run_with(b"d\nc\n", &sort).await?;
    ensure!(other.status == 13 && !other.text().starts_with("a\n"), "the first input's output: {other:?}");
    let none = ["run", "reports.sort", "k", "--no-stdin", "--", "sort"];
    ensure!(hapax.run_with(b"b\na\n", &none).await?.status == 13);
    cluster.finish()
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "run by .ci/run full"]
    async fn an_interrupted_run_without_a_cluster_says_when_its_lease_decides() -> Result<()> {
        let cluster = TestCluster::start(program!(), Spec::nodes(1)).await?;
        let (hapax, file) = (cluster.command(), cluster.path("pid"));
        let line = noted(&file);
        let arguments =
            ["run", "jobs.cut", "k", "--lease", "10s", "--timeout", "1s", "--", "sh", "-c", &line];
        let run = hapax.command(&arguments).spawn()?;
        appears(&file).await?;
        cluster.kill(0)?;
        kill_process(Pid::from_child(&run), Signal::TERM)?;
        let ended = end(run).await?;
        let said = String::from_utf8_lossy(&ended.stderr).into_owned();
        ensure!(ended.status.code() == Some(143), "{ended:?}");
        ensure!(said.contains("in doubt when its lease ends, at 20"), "{said}");
        cluster.launch(0)?;
        cluster.ready(0).await?;
        let doubt = hapax.run(&arguments).await?;
        ensure!(doubt.status == 12, "its mark did it: {doubt:?}");
        ensure!(paste(&hapax, &said, "if it is done:").await?.status == 0);
        cluster.finish()
    }
}
