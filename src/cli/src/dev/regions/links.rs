//! The links between the regions: one proxy for each direction, which can be cut.
//!
//! Contract: another process orders a cut by writing a region's name to a file, and an empty name heals. The name appears in a
//! second file once no further byte passes that region's links.

use super::super::files;
use super::{FOLDER, Region};
use anyhow::{Context as _, ensure};
use hapax_host::listener::next_connection;
use hapax_host::net::{TcpListener, TcpStream, connect};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// Names the region that should be cut off.
const ORDERED_FILE: &str = "cut-ordered";
/// Names the region that is cut off.
pub(super) const IN_FORCE_FILE: &str = "cut-in-force";
/// How often these files are read.
const FILE_POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The region that connects, and the one that listens.
type Ends = [&'static str; 2];

/// The proxies; they end when this is dropped.
pub(super) struct Links {
    folder: PathBuf,
    addresses: BTreeMap<Ends, SocketAddr>,
    cut: watch::Sender<String>,
    _proxies: JoinSet<()>,
}

impl Links {
    /// Opens all links, on free ports.
    pub(super) async fn open(folder: &Path, regions: &[Region]) -> anyhow::Result<Self> {
        [ORDERED_FILE, IN_FORCE_FILE]
            .into_iter()
            .try_for_each(|file| files::write(&folder.join(file), ""))?;
        let (cut, mut addresses, mut proxies) =
            (watch::Sender::new(String::new()), BTreeMap::new(), JoinSet::new());
        for from in regions {
            for to in regions.iter().filter(|to| to.name != from.name) {
                let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
                addresses.insert([from.name, to.name], listener.local_addr()?);
                proxies.spawn(proxy(listener, [from.name, to.name], to.listen, cut.subscribe()));
            }
        }
        Ok(Self { folder: folder.to_owned(), addresses, cut, _proxies: proxies })
    }

    /// The address at which one region reaches another.
    pub(super) fn proxy(&self, from: &'static str, to: &'static str) -> Option<SocketAddr> {
        self.addresses.get(&[from, to]).copied()
    }

    /// Cuts and heals as ordered; returns only if a file cannot be written.
    pub(super) async fn follow_orders(&mut self, say: &dyn Fn(&str)) -> anyhow::Result<()> {
        loop {
            sleep(FILE_POLL_INTERVAL).await;
            let ordered = read(&self.folder, ORDERED_FILE);
            if ordered != *self.cut.borrow() {
                self.cut.send_replace(ordered.clone());
                files::write(&self.folder.join(IN_FORCE_FILE), &ordered)?;
                say(&described(&ordered));
            }
        }
    }
}

async fn proxy(listener: TcpListener, ends: Ends, to: SocketAddr, cut: watch::Receiver<String>) {
    let mut connections = JoinSet::new();
    while let Some((near, _)) = next_connection(&listener, "link", std::future::pending::<()>()).await {
        while connections.try_join_next().is_some() {}
        let mut cut = cut.clone();
        connections.spawn(async move {
            tokio::select! {
                biased;
                _ = cut.wait_for(|name| ends.contains(&name.as_str())) => {}
                _closed = carry(near, to) => {}
            }
        });
    }
}

async fn carry(mut near: TcpStream, to: SocketAddr) -> std::io::Result<()> {
    let mut far = connect(&to.to_string()).await?;
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut near, &mut far).await.map(drop)
}

/// Has the regions that run in `dir` cut off this region and no other, and says what then holds.
///
/// # Errors
/// If no regions run there, or they do not follow `within` the time.
pub(crate) async fn cut(dir: &Path, region: Option<&str>, within: Duration) -> anyhow::Result<String> {
    let (folder, region, deadline) = (dir.join(FOLDER), region.unwrap_or_default(), Instant::now() + within);
    ensure!(files::is_running(&folder), "no `hapax dev --regions 2` runs in {}; check --dir", dir.display());
    files::write(&folder.join(ORDERED_FILE), region).context("nothing was changed")?;
    while read(&folder, IN_FORCE_FILE) != region {
        ensure!(Instant::now() < deadline, "the running `hapax dev` has not changed the links yet");
        sleep(FILE_POLL_INTERVAL).await;
    }
    Ok(described(region))
}

fn read(folder: &Path, file: &str) -> String {
    std::fs::read_to_string(folder.join(file)).unwrap_or_default()
}

fn described(cut: &str) -> String {
    if cut.is_empty() {
        "all links are up".to_owned()
    } else {
        format!("{cut} is cut off; the other links are up")
    }
}
