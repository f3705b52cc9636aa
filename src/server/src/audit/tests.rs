//! Lines, their chain, and what happens when the disk says no.

use super::Audit;
use super::chain::{Checker, Head};
use super::file::{AuditFile, Bounds};
use super::line_format::Entry;
use super::rate_limit::{Decision, Floods};
use hapax_core::request::{ForgetAsk, GetAsk};
use hapax_core::{Address, Ask, ErrorCode, Key, Operation, Principal, Reason, Refusal, Tenant, Token};
use hapax_host::env::Env;
use hapax_raft::base::call::Origin;
use hapax_raft::base::security::Denied;
use hapax_store::disk::{Disk, DiskOp, OpenMode, SimDisk, read_file, write_all_at};
use std::io::IoSlice;
use std::path::{Path, PathBuf};
use std::sync::Arc;

fn dir() -> PathBuf {
    PathBuf::from("/data/audit")
}

fn open(disk: &SimDisk, bounds: Bounds) -> anyhow::Result<AuditFile> {
    AuditFile::open(Arc::new(disk.clone()), dir(), bounds)
}

fn entry(client: &str) -> Entry {
    let address = Address::new(
        &Tenant::new("acme").unwrap(),
        &Operation::new("pay").unwrap(),
        &Key::new(client).unwrap(),
    );
    let ask = Ask::Get(GetAsk { address, fingerprint: None, wait_ms: 0, stale: false });
    Entry::asked(&Principal::new(client).unwrap(), &Origin::default(), &ask)
}

/// All lines, in the order of their files.
fn lines(disk: &SimDisk) -> Vec<String> {
    let names = disk.list(&dir()).unwrap();
    let text =
        |name: &String| String::from_utf8(read_file(disk, &dir().join(name), 1 << 20).unwrap()).unwrap();
    names.iter().flat_map(|name| text(name).lines().map(str::to_owned).collect::<Vec<_>>()).collect()
}

fn check(lines: &[String]) -> Result<Head, String> {
    let mut checker = Checker::default();
    lines.iter().try_for_each(|line| checker.take(line))?;
    Ok(checker.head())
}

#[test]
fn the_chain_goes_on_over_files_and_processes() {
    let disk = SimDisk::new();
    let bounds = Bounds { file_bytes: 600, ..Bounds::default() };
    for _ in 0..3 {
        let mut log = open(&disk, bounds).unwrap();
        for client in ["ann", "bob", "eve"] {
            log.append(vec![entry(client), entry(client)]).unwrap();
        }
    }
    let all = lines(&disk);
    assert_eq!(all.len(), 18);
    assert!(disk.list(&dir()).unwrap().len() > 3);
    let head = check(&all).unwrap();
    let log = open(&disk, bounds).unwrap();
    assert_eq!((head.seq, head.chain.as_str()), log.head());
}

#[test]
fn a_line_that_was_changed_cut_removed_or_moved_is_named() {
    let disk = SimDisk::new();
    let mut log = open(&disk, Bounds::default()).unwrap();
    log.append(["ann", "bob", "eve", "joe"].map(entry).into()).unwrap();
    let all = lines(&disk);
    let fault = |change: &dyn Fn(&mut Vec<String>)| {
        let mut lines = all.clone();
        change(&mut lines);
        check(&lines).unwrap_err()
    };
    assert!(
        fault(&|lines| lines[1] = lines[1].replace("bob", "bub")).contains("line 2 of the log was changed")
    );
    assert!(fault(&|lines| drop(lines.remove(1))).contains("line 2 of the log is missing"));
    assert!(fault(&|lines| lines.swap(1, 2)).contains("line 2 of the log is missing or moved"));
    assert!(fault(&|lines| lines[3].truncate(90)).contains("truncated"));
    // Without its last line a log looks whole: only a head from outside tells.
    assert_ne!(check(&all[..3]).unwrap(), check(&all).unwrap());
    // Old files may have been taken away.
    assert_eq!(check(&all[2..]), check(&all));
}

#[test]
fn half_a_line_from_a_crash_is_cut_off_and_what_is_no_line_is_set_aside() {
    let disk = SimDisk::new();
    let mut log = open(&disk, Bounds::default()).unwrap();
    log.append(vec![entry("ann")]).unwrap();
    drop(log);
    let path = dir().join(&disk.list(&dir()).unwrap()[0]);
    let spoil = |bytes: &[u8]| {
        let file = disk.open(&path, OpenMode::ReadWrite).unwrap();
        write_all_at(&*file, &mut [IoSlice::new(bytes)], file.len().unwrap()).unwrap();
    };
    spoil(b"{\"seq\":2,\"at\":\"20");
    let mut log = open(&disk, Bounds::default()).unwrap();
    log.append(vec![entry("bob")]).unwrap();
    assert_eq!(check(&lines(&disk)).unwrap().seq, 2);
    drop(log);
    // A power cut may leave zeros where lines were to be; whole lines behind them go on with nothing.
    let last = lines(&disk).pop().unwrap().replace("\"seq\":2", "\"seq\":4");
    spoil(&[&[0; 300][..], b"\n", last.as_bytes(), b"\n"].concat());
    let mut log = open(&disk, Bounds::default()).unwrap();
    assert!(log.set_aside() > 300);
    log.append(vec![entry("eve")]).unwrap();
    let names = disk.list(&dir()).unwrap();
    assert!(names.len() == 2 && names[1].ends_with(".damaged"), "{names:?}");
    disk.remove(&dir().join(&names[1])).unwrap();
    assert_eq!(check(&lines(&disk)).unwrap().seq, 3);
}

#[test]
fn after_a_full_disk_or_a_failed_sync_the_log_goes_on_with_what_it_has_taken() {
    let disk = SimDisk::new();
    let mut log = open(&disk, Bounds::default()).unwrap();
    log.append(vec![entry("ann")]).unwrap();
    for (op, error) in
        [(DiskOp::Write, std::io::ErrorKind::StorageFull), (DiskOp::Sync, std::io::ErrorKind::Other)]
    {
        let (seq, chain) = log.head();
        let before = (seq, chain.to_owned());
        disk.fail_after(op, 0, error);
        assert!(log.append(vec![entry("bob")]).is_err());
        assert_eq!((before.0, before.1.as_str()), log.head());
        log.append(vec![entry("eve")]).unwrap();
        assert_eq!(check(&lines(&disk)).unwrap().seq, before.0 + 1);
    }
    // All that was taken is on the disk, also what shares a block with the lines whose sync failed.
    for seed in 0..20 {
        let after = disk.fork();
        after.crash(seed);
        assert_eq!(check(&lines(&after)).unwrap().seq, 3);
    }
}

#[test]
fn what_the_process_before_could_not_sync_is_written_again() {
    let disk = SimDisk::new();
    let mut log = open(&disk, Bounds::default()).unwrap();
    log.append(vec![entry("ann")]).unwrap();
    disk.fail_after(DiskOp::Sync, 0, std::io::ErrorKind::Other);
    assert!(log.append(vec![entry("bob")]).is_err());
    drop(log);
    let mut log = open(&disk, Bounds::default()).unwrap();
    log.append(vec![entry("eve")]).unwrap();
    let seq = log.head().0;
    for seed in 0..20 {
        let after = disk.fork();
        after.crash(seed);
        assert_eq!(check(&lines(&after)).unwrap().seq, seq);
        assert_eq!(open(&after, Bounds::default()).unwrap().set_aside(), 0);
    }
}

#[test]
fn a_file_that_was_moved_or_cut_is_not_written_to_and_its_lines_are_missed() {
    for is_moved in [true, false] {
        let disk = SimDisk::new();
        let mut log = open(&disk, Bounds::default()).unwrap();
        log.append(vec![entry("ann"), entry("bob")]).unwrap();
        let path = dir().join(&disk.list(&dir()).unwrap()[0]);
        if is_moved {
            disk.remove(&path).unwrap();
        } else {
            disk.open(&path, OpenMode::ReadWrite).unwrap().set_len(0).unwrap();
        }
        log.append(vec![entry("eve")]).unwrap();
        let left = lines(&disk);
        assert_eq!(left.len(), 1);
        // The line goes on with the chain of those that were taken away.
        assert_eq!(check(&left).unwrap().seq, 3);
        drop(log);
        assert_eq!(open(&disk, Bounds::default()).unwrap().head().0, 3);
    }
}

#[test]
fn privileged_calls_leave_room_for_those_of_callers() {
    let disk = SimDisk::new();
    disk.limit_capacity(Some(1 << 20));
    let bounds = Bounds { free_bytes_min: 2 << 20, ..Bounds::default() };
    let mut log = open(&disk, bounds).unwrap();
    assert!(log.check_room().unwrap_err().contains("are free"));
    log.append(vec![entry("ann")]).unwrap();
}

#[test]
fn whatever_stands_in_a_field_a_line_is_one_line() {
    let disk = SimDisk::new();
    let mut log = open(&disk, Bounds::default()).unwrap();
    let nasty = "a\n\u{1b}[2J\",\"chain\":\"x\"}\r\u{2028}";
    let address = Address::new(
        &Tenant::new("acme").unwrap(),
        &Operation::new("pay").unwrap(),
        &Key::new(nasty.as_bytes()).unwrap(),
    );
    let forget = ForgetAsk {
        address,
        token: Token::NONE,
        mode: hapax_core::command::ForgetMode::Reset,
        force: true,
        reason: Reason::new(nasty).unwrap(),
    };
    let refusal = Refusal::definite(ErrorCode::Forbidden, nasty);
    let ask = Ask::Forget(forget);
    let denied = Denied {
        client: nasty,
        certificate: Some([1; 32]),
        from: None,
        port: None,
        ask: Some(&ask),
        refusal: &refusal,
    };
    log.append(vec![Entry::denied(&denied), entry("ann")]).unwrap();
    let all = lines(&disk);
    assert_eq!(all.len(), 2);
    assert!(all.iter().all(|line| line.chars().all(|c| !c.is_control())), "{all:?}");
    check(&all).unwrap();
    let first: serde_json::Value = serde_json::from_str(&all[0]).unwrap();
    assert_eq!((first["reason"].as_str(), first["event"].as_str()), (Some(nasty), Some("denied")));
}

#[test]
fn a_flood_of_refusals_is_counted_and_leaves_room_for_others() {
    let mut floods = Floods::default();
    let take = |floods: &mut Floods, source: &str, minute| {
        (0..200).filter(|_| floods.take(source, minute) == Decision::Write).count()
    };
    assert_eq!(take(&mut floods, "10.0.0.1", 5), 100);
    assert_eq!(take(&mut floods, "10.0.0.2", 5), 100);
    let all: usize = (3..30).map(|i| take(&mut floods, &format!("10.0.0.{i}"), 5)).sum();
    assert_eq!(all, 800);
    assert_eq!(take(&mut floods, "10.0.0.1", 6), 100);
}

#[test]
fn an_empty_directory_begins_at_one() {
    let disk = SimDisk::new();
    assert_eq!(open(&disk, Bounds::default()).unwrap().head().0, 0);
    assert!(disk.list(Path::new("/data/audit")).unwrap().is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_alarm_ends_by_itself_when_there_is_room_again() {
    let disk = SimDisk::new();
    let bounds = Bounds { free_bytes_min: 1, ..Bounds::default() };
    let audit =
        Audit::with(dir(), bounds, "node-1", Vec::new(), &Env::real(), Arc::new(disk.clone())).unwrap();
    disk.limit_capacity(Some(0));
    assert_eq!(audit.first(vec![entry("ann")]).await.unwrap_err().code, ErrorCode::Unavailable);
    assert!(audit.has_failed());
    disk.limit_capacity(None);
    tokio::time::sleep(super::WRITE_RETRY_INTERVAL * 2).await;
    assert!(!audit.has_failed(), "nobody has asked for anything meanwhile");
    audit.first(vec![entry("ann")]).await.unwrap();
}
