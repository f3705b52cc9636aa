use super::capture::{Capture, KEPT_BYTES, Streams};
use super::job::End;
use super::result::Ran;
use super::*;
use hapax_core::reply::Replayed;
use hapax_core::{LogTime, OutcomeClass, limits};
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::process::Stdio;

fn replayed(outcome: Outcome) -> Replayed {
    Replayed {
        class: outcome.class,
        result: outcome.result,
        metadata: outcome.metadata,
        completed_at: LogTime(0),
        expires_at: LogTime(1),
        attempt: 1,
        first_trace: None,
    }
}

fn words(line: &str) -> Vec<OsString> {
    ["sh", "-c", line].map(OsString::from).to_vec()
}

/// Runs a line of shell whose lease is lost when `lost` ends.
async fn attend(line: &str, lost: impl Future<Output = ()>, patience: Duration) -> Attended {
    let job = Job::start(&words(line), Stdio::null(), None).unwrap();
    let watch = Watch {
        streams: Streams::Kept,
        rejected: &[],
        signals: &mut Signals::none(),
        lost: async {
            lost.await;
            Duration::MAX
        },
        pausing: async || {},
        patience,
    };
    let attended = tokio::time::timeout(Duration::from_secs(60), job.attend(watch));
    attended.await.expect("it ends").unwrap()
}

async fn run(line: &str) -> Ran {
    Ran::of(attend(line, std::future::pending(), Duration::from_secs(60)).await).0
}

async fn exists(file: &Path) {
    while !file.exists() {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// The process whose number a file has, once it is there.
fn process(file: &Path) -> PathBuf {
    PathBuf::from(format!("/proc/{}/stat", std::fs::read_to_string(file).unwrap().trim()))
}

/// Until it is reaped it is a zombie, whose state is Z.
async fn is_gone(stat: &Path) {
    let gone = async {
        while std::fs::read_to_string(stat).is_ok_and(|stat| !stat.contains(") Z ")) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), gone).await.expect("it is dead");
}

/// A line of shell that notes its process in a file at once, and then waits.
fn noted(file: &Path) -> String {
    format!("echo $$ > {0}.new; mv {0}.new {0}; exec sleep 600", file.display())
}

#[test]
fn a_replay_ends_and_writes_as_the_run_did() {
    for (status, signalled, class) in [
        (0, false, OutcomeClass::Success),
        (3, false, OutcomeClass::Rejected),
        (137, true, OutcomeClass::Error),
    ] {
        let ran = Ran { status, signalled, stdout: b"out\xff".to_vec(), stderr: b"err".to_vec() };
        let outcome = ran.outcome();
        assert_eq!(outcome.class, class);
        assert_eq!(Ran::from_replayed(&replayed(outcome)), ran);
    }
}

#[test]
fn a_result_of_another_tool_is_standard_output() {
    let outcome = Outcome {
        class: OutcomeClass::Rejected,
        result: "by hand".into(),
        metadata: hapax_core::Metadata::default(),
    };
    let ran = Ran::from_replayed(&replayed(outcome));
    assert_eq!((ran.status, ran.stdout.as_slice(), ran.stderr.len()), (1, &b"by hand"[..], 0));
}

#[test]
fn what_is_kept_fits_one_result() {
    let mut capture = Capture::default();
    for _ in 0..100 {
        capture.take(&[b'x'; 4000]);
    }
    let kept = capture.finish();
    let left_out = 400_000 - KEPT_BYTES;
    assert!(kept.ends_with(format!("\n[hapax: {left_out} bytes left out]\n").as_bytes()));
    let ran = Ran { status: 0, signalled: false, stdout: kept.clone(), stderr: kept };
    assert!(ran.outcome().result.size_bytes() <= limits::RESULT_BYTES);
    assert!(ran.without_output().outcome().result.size_bytes() < 100);

    let mut whole = Capture::default();
    whole.take(&vec![b'x'; KEPT_BYTES]);
    assert_eq!(whole.finish().len(), KEPT_BYTES, "just fitting has no marker");
}

#[tokio::test]
async fn output_and_exit_status_of_a_command() {
    let ran = run("echo out; echo err >&2; exit 7").await;
    assert_eq!(
        ran,
        Ran { status: 7, signalled: false, stdout: b"out\n".to_vec(), stderr: b"err\n".to_vec() }
    );
    let ran = run("kill -9 $$").await;
    assert_eq!((ran.status, ran.signalled), (137, true));
    assert!(Job::start(&["/nonexistent/command".into()], Stdio::null(), None).is_err());
}

#[tokio::test]
async fn a_process_left_behind_does_not_hold_the_run() {
    let left = tokio::time::timeout(Duration::from_secs(20), run("echo out; sleep 60 & exit 0")).await;
    let ran = left.expect("the run ends without the process that it left behind");
    assert_eq!((ran.status, ran.stdout.as_slice()), (0, &b"out\n"[..]));
}

#[tokio::test]
async fn a_lost_lease_ends_all_that_the_command_has_started() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pid");
    // The shell waits for the job, and has something left to do after it.
    let line = format!("sh -c '{}'; true", noted(&file));
    let attended = attend(&line, exists(&file), Duration::from_secs(60)).await;
    assert!(attended.is_lost);
    assert_eq!(attended.end, End::Signal(Signal::TERM.as_raw()));
    is_gone(&process(&file)).await;
}

#[tokio::test]
async fn a_command_has_time_to_end_before_it_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("ready");
    let line =
        format!("trap 'echo tidied up; exit 0' TERM; touch {}; while :; do sleep 0.01; done", file.display());
    let attended = attend(&line, exists(&file), Duration::from_secs(60)).await;
    assert_eq!((attended.end, attended.stdout.as_slice()), (End::Status(0), &b"tidied up\n"[..]));

    std::fs::remove_file(&file).unwrap();
    let line = format!("trap '' TERM; touch {}; sleep 600", file.display());
    let attended = attend(&line, exists(&file), Duration::from_millis(100)).await;
    assert_eq!(attended.end, End::Signal(Signal::KILL.as_raw()), "it does not listen");
}

#[tokio::test]
async fn what_a_killed_shell_has_started_is_ended_too() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pid");
    let line = format!(
        "sh -c '{}' & while ! [ -e {} ]; do sleep 0.01; done; kill -9 $$",
        noted(&file),
        file.display()
    );
    let attended = attend(&line, std::future::pending(), Duration::from_secs(60)).await;
    assert_eq!(attended.end, End::Signal(Signal::KILL.as_raw()));
    is_gone(&process(&file)).await;
}

#[test]
fn a_command_was_interrupted_if_it_did_not_end_by_itself() {
    let (int, kill, term) = (Signal::INT.as_raw(), Signal::KILL.as_raw(), Signal::TERM);
    for (end, asked, status, by) in [
        (End::Status(0), None, 0, None),
        (End::Status(3), None, 3, None),
        // It had finished when it was asked to end.
        (End::Status(0), Some(term), 0, None),
        (End::Status(3), Some(term), 3, Some("SIGTERM")),
        (End::Signal(int), None, 130, Some("SIGINT")),
        (End::Signal(kill), Some(term), 137, Some("SIGKILL")),
        // The shell ended by itself, after what it ran was killed.
        (End::Status(137), None, 137, Some("SIGKILL")),
        (End::Status(129), None, 129, None),
        (End::Status(255), None, 255, None),
    ] {
        let attended =
            Attended { end, stdout: vec![], stderr: vec![], is_output_cut: false, asked, is_lost: false };
        let (ran, interrupted) = Ran::of(attended);
        assert_eq!((ran.status, interrupted.as_deref()), (status, by), "{end:?} {asked:?}");
    }
}

#[test]
fn the_arguments_and_the_input_are_the_fingerprint() {
    let request = |command: &[&str], input| {
        let args = RunArgs {
            first_sent: Default::default(),
            target: Target::new("op", "k"),
            lease: None,
            wait: None,
            value: None,
            rejected: Vec::new(),
            retry_on_failure: false,
            kill_after: Duration::from_secs(1),
            stdin: false,
            no_stdin: false,
            command: command.iter().map(OsString::from).collect(),
            revision: Default::default(),
        };
        args.request(input)
    };
    assert_ne!(request(&["a", "bc"], None), request(&["ab", "c"], None));
    // As it was before input counted, so that two versions beside each other agree.
    assert_eq!(request(&["a", "b"], None), b"a\0b\0");
    let other = request(&["a"], Some([1; 32]));
    assert_eq!(other.len(), 2 + 7 + 64);
    assert_ne!(other, request(&["a"], Some([2; 32])));
}
