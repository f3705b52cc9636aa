//! The checks of the machine that a node runs on.

use super::check::Check;
use crate::render::figures::{millis, size};
use hapax_host::env::Env;
use hapax_host::files::FILE_SYSTEMS_IN_MEMORY;
use hapax_server::config::Config;
use hapax_server::node::{Findings, open_files_needed};
use hapax_store::disk::{Disk as _, RealDisk};
use hapax_tls::{Credentials, Directory};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// The most syncs that are measured.
const SYNCS_MAX: u64 = 200;
/// No further sync begins after this time.
const MEASURING_TIMEOUT: Duration = Duration::from_secs(2);
/// A 99th percentile of syncs above this is a warning, ms.
pub(super) const SLOW_SYNC_MS: f64 = 10.0;
/// One above this is a failure: heartbeats come at this interval, ms.
pub(super) const STALLING_SYNC_MS: f64 = 100.0;
/// What to do about slow syncs.
pub(super) const FASTER_DISK: &str =
    "every claim waits for a sync: use an SSD that nothing else writes to; see docs/runbooks/disk-slow.md";
/// What to do about a certificate.
pub(super) const RENEW: &str = "renew it; see docs/runbooks/certificate-expires.md";

/// Checks this machine for the node with this configuration, whose loading gave these warnings; blocks.
pub(super) fn check(config: &Config, warnings: Vec<String>) -> Vec<Check> {
    let data_dir = &config.node.data_dir;
    // Before the first start, the directory will be created on this file system.
    let dir = data_dir.ancestors().find(|dir| dir.exists()).unwrap_or(Path::new("."));
    vec![
        configuration(config, warnings),
        node_certificate(config),
        file_system(dir),
        free_space(dir, config.storage.reserve_bytes),
        match measure_syncs(dir) {
            Ok(syncs_ms) => sync_latency(syncs_ms),
            Err(error) => Check::failed(
                "sync-latency",
                format!("cannot write in {}: {error}", dir.display()),
                "create the data directory for the node's user, and run this command as that user",
            ),
        },
        open_files(hapax_host::files::raise_limit(), open_files_needed(config)),
    ]
}

fn configuration(config: &Config, warnings: Vec<String>) -> Check {
    let (user, dir) = (rustix::process::geteuid().as_raw(), &config.node.data_dir);
    let owner = dir.metadata().map(|it| it.uid()).ok().filter(|owner| *owner != user);
    Check::ok("configuration", "this user can start the node with it")
        .warn(
            owner.map(|owner| format!("{} belongs to the user {owner}, and this is {user}", dir.display())),
            "run this command as the node's user, who must own the data directory and all in it",
        )
        .warn(warnings.into_iter().chain(config.log.warnings()), "correct what is not intended")
        .warn(
            config.cluster.protocol_version.map(|version| format!("the node is held at protocol {version}")),
            "remove cluster.protocol_version once you will not roll back; see docs/operating/upgrade.md",
        )
        .fail(Findings::of_node(config).errors, "correct it: the node would not start")
}

fn node_certificate(config: &Config) -> Check {
    const NAME: &str = "node-certificate";
    match &config.security.dir {
        Some(dir) => certificate(NAME, dir),
        None => Check::ok(NAME, "the node has none").warn(
            ["anyone who reaches a port can read and change everything".to_owned()],
            "turn on certificates; see docs/operating/security.md",
        ),
    }
}

/// Checks when the certificate in a security directory, or its authority, expires.
pub(super) fn certificate(name: &'static str, dir: &Path) -> Check {
    match Directory::new(dir).read().and_then(|files| Credentials::read(&files)) {
        Ok(own) => expiry(name, [own.expires_s, own.ca_expires_s], Env::real().clock.wall_ms() / 1000),
        Err(error) => {
            Check::failed(name, format!("{}: {error}", dir.display()), "see docs/operating/security.md")
        }
    }
}

pub(super) fn expiry(name: &'static str, [own_s, authority_s]: [u64; 2], now_s: u64) -> Check {
    let (what, end_s) = if own_s <= authority_s { ("it", own_s) } else { ("its authority", authority_s) };
    let distance = crate::render::span(end_s.abs_diff(now_s).saturating_mul(1000));
    if end_s < now_s {
        return Check::failed(name, format!("{what} expired {distance} ago"), RENEW);
    }
    let found = format!("{what} expires in {distance}");
    Check::ok(name, &found).warn((end_s - now_s <= hapax_tls::EXPIRY_WARNING_S).then_some(found), RENEW)
}

fn file_system(dir: &Path) -> Check {
    match rustix::fs::statfs(dir) {
        Ok(found) => file_system_of_type(i128::from(found.f_type)),
        Err(error) => Check::skipped("file-system", format!("{}: {error}", dir.display())),
    }
}

/// The numbers are those of `statfs(2)`.
pub(super) fn file_system_of_type(magic: i128) -> Check {
    const NEXT: &str = "put the data directory on a block device, with ext4 or XFS";
    let fine = Check::ok("file-system", "it is neither memory, nor a container's layer, nor a network share");
    let found = |text: &str| [format!("the data directory is on {text}")];
    match magic {
        _ if FILE_SYSTEMS_IN_MEMORY.contains(&magic) => {
            fine.fail(found("a file system in memory: a reboot loses all records"), NEXT)
        }
        0x794c_7630 => {
            fine.fail(found("an overlay: its records end with the container"), "mount a volume there")
        }
        0x6969 | 0xff53_4d42 | 0xfe53_4d42 | 0x0102_1997 | 0x6573_5546 => {
            fine.warn(found("NFS, SMB, 9P or FUSE, whose syncs and locks may not hold"), NEXT)
        }
        _ => fine,
    }
}

fn free_space(dir: &Path, reserve: u64) -> Check {
    const NAME: &str = "free-space";
    const NEXT: &str = "free some space, or enlarge the disk; see docs/operating/sizing.md";
    let free = match RealDisk.free_bytes(dir) {
        Ok(free) => free,
        Err(error) => return Check::skipped(NAME, format!("{}: {error}", dir.display())),
    };
    let found = format!("{} are free, and the node refuses new claims at {}", size(free), size(reserve));
    let fine = Check::ok(NAME, &found);
    // The alert fires at four times the reserve.
    if free < reserve {
        fine.fail([found], NEXT)
    } else {
        fine.warn((free / 4 < reserve).then_some(found), NEXT)
    }
}

/// Writes blocks as the log does: into space that was written before, each with its own sync. The file has no name, so
/// nothing is left of it if this process is killed.
fn measure_syncs(dir: &Path) -> io::Result<Vec<f64>> {
    const BLOCK: [u8; 4096] = [0x5a; 4096];
    let file = tempfile::tempfile_in(dir)?;
    let offsets = || (0..SYNCS_MAX).map(|block| block * BLOCK.len() as u64);
    offsets().try_for_each(|offset| file.write_all_at(&BLOCK, offset))?;
    file.sync_all()?;
    let began = Instant::now();
    let measure = |offset| {
        let began = Instant::now();
        file.write_all_at(&BLOCK, offset).and_then(|()| file.sync_data())?;
        Ok(began.elapsed().as_secs_f64() * 1000.0)
    };
    offsets().take_while(|_| began.elapsed() < MEASURING_TIMEOUT).map(measure).collect()
}

pub(super) fn sync_latency(mut syncs_ms: Vec<f64>) -> Check {
    const NAME: &str = "sync-latency";
    syncs_ms.sort_by(f64::total_cmp);
    let count = syncs_ms.len();
    let percentile =
        |percent: usize| syncs_ms.get((count * percent).div_ceil(100).saturating_sub(1)).copied();
    let (Some(median), Some(tail)) = (percentile(50), percentile(99)) else {
        return Check::skipped(NAME, "no sync was measured");
    };
    let found = format!("{count} syncs: median {}, 99th percentile {}", millis(median), millis(tail));
    let fine = Check::ok(NAME, &found);
    if tail > STALLING_SYNC_MS {
        return fine.fail([found], FASTER_DISK);
    }
    fine.warn((tail > SLOW_SYNC_MS).then_some(found), FASTER_DISK)
}

pub(super) fn open_files(allowed: usize, needed: usize) -> Check {
    let found = format!("this process may open {allowed} files, and the node's limits need {needed}");
    Check::ok("open-files", &found).warn(
        (allowed < needed).then_some(found),
        "if the node has the same limit, it accepts fewer connections: raise it with LimitNOFILE or --ulimit nofile, or \
         lower limits.connections",
    )
}
