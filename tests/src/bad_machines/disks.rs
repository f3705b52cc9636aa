//! A disk that another program fills.

use super::traffic::{Traffic, check_results};
use crate::{Spec, TestCluster, until};
use anyhow::{Result, ensure};
use rustix::fs::{FallocateFlags, fallocate};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// How long the node may take to serve again.
const WITHIN: Duration = Duration::from_secs(30);

/// A file system of its own, gone with this.
#[derive(Debug)]
pub struct Small(pub PathBuf);

impl Small {
    /// None where this process may not mount.
    ///
    /// # Errors
    /// If its image cannot be made.
    pub fn mount(at: &Path, mib: u32) -> Result<Option<Self>> {
        fs::create_dir_all(at)?;
        let image = at.with_extension("img");
        fs::File::create(&image)?.set_len(u64::from(mib) << 20)?;
        let succeeds = |command: &mut Command| command.output().is_ok_and(|output| output.status.success());
        let is_mounted =
            succeeds(Command::new("mkfs.ext4").args(["-q", "-m", "0", "-N", "4096"]).arg(&image))
                && succeeds(Command::new("mount").args(["-o", "loop"]).arg(&image).arg(at));
        Ok(is_mounted.then(|| Self(at.to_owned())))
    }
}

impl Drop for Small {
    fn drop(&mut self) {
        let _still_used = Command::new("umount").arg("-l").arg(&self.0).output();
    }
}

/// Takes all that is left.
///
/// # Errors
/// If the file cannot be made.
pub fn fill(file: &Path) -> Result<()> {
    let mut out = fs::File::create(file)?;
    let block = vec![0; 1 << 20];
    for step in [block.len(), 65_536, 4096] {
        while out.write_all(&block[..step]).is_ok() {}
    }
    Ok(())
}

/// Fills the disk of a busy node at a stroke and frees it, `fills` times. Returns how often that stopped its engine, or `None` if
/// this process may not mount.
///
/// # Errors
/// If the process ends, or what the judges find.
pub async fn filled(program: &Path, fills: usize) -> Result<Option<usize>> {
    let config = "reserve_bytes = 33554432\nsegment_bytes = 50331648\nwindow_bytes = 100000";
    let cluster = TestCluster::prepare(program, Spec::nodes(1).shards(4).extra(config))?;
    let Some(disk) = Small::mount(&cluster.data_dir(0), 512)? else { return cluster.finish().map(|()| None) };
    cluster.launch(0)?;
    cluster.ready(0).await?;
    let client = cluster.client().await?;
    let (traffic, filler) = (Traffic::start(&client, "filled", 16), disk.0.join("filler"));

    for _ in 0..fills {
        let before = traffic.done();
        until("new keys", WITHIN, async || {
            (traffic.done() > before + 300 || cluster.ended(0).is_some())
                .then_some(())
                .ok_or_else(|| cluster.log(0))
        })
        .await?;
        ensure!(
            cluster.ended(0).is_none(),
            "the node has ended: {}",
            crate::process::tail(&cluster.log_file(0), 3)
        );

        // A node must not see it coming.
        let (file, mut length) = (fs::File::create(&filler)?, 0);
        for step in [64 << 20, 1 << 20, 4096] {
            while fallocate(&file, FallocateFlags::empty(), length, step).is_ok() {
                length += step;
            }
        }

        // It serves on from the segments that its log has set aside.
        let before = traffic.done();
        until("more keys, or a refusal", WITHIN, async || match cluster.readiness(0).await {
            Ok((200, why)) if traffic.done() < before + 600 => Err(why),
            _ => Ok(()),
        })
        .await?;
        drop(file);
        fs::remove_file(&filler)?;
    }

    let keys = traffic.finish(Duration::ZERO, WITHIN).await?;
    cluster.ready(0).await?;
    check_results(&client, &keys).await?;
    let stops = cluster.log(0).matches("starting again in this process").count();
    cluster.kill(0)?;
    drop(disk);
    cluster.finish().map(|()| Some(stops))
}
