//! Two data regions and perhaps a witness, with proxies between them.
//!
//! Contract: all traffic between regions passes a proxy of this process. Clients, and nodes of one region, connect directly.

use crate::proxy::{Direction, Link};
use crate::{Spec, TestCluster, spec};
use anyhow::Result;
use futures_util::future::try_join_all;
use hapax_client::{Client, ClientConfig};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The region in which routes are added.
pub const EU: usize = 0;
/// Its standby.
pub const US: usize = 1;
/// The witness.
pub const AP: usize = 2;
/// The names of the regions.
pub const NAMES: [&str; 3] = ["eu", "us", "ap"];

/// The last section of a node's configuration begins with this.
const SECTION: &str = "\n[region]\n";

/// The other data region.
#[must_use]
pub fn opposite(region: usize) -> usize {
    if region == EU { US } else { EU }
}

/// The regions; their processes and proxies end with it.
#[derive(Debug)]
pub struct World {
    clusters: Vec<TestCluster>,
    /// By the region that sends, and the one that receives.
    directions: [[Arc<Direction>; 3]; 3],
    /// By the region that dials, and the one that is dialled: one for each node of that.
    links: BTreeMap<(usize, usize), Vec<Link>>,
}

impl World {
    /// Configures two or three regions that may share all tenants, and starts no node.
    ///
    /// # Errors
    /// If directories, ports or certificates cannot be had.
    pub async fn prepare(program: impl AsRef<Path>, specs: Vec<Spec>, round_trip: Duration) -> Result<Self> {
        let clusters = specs.into_iter().map(|spec| TestCluster::prepare(&program, spec));
        let mut world = Self {
            clusters: clusters.collect::<Result<_>>()?,
            directions: Default::default(),
            links: BTreeMap::new(),
        };
        for direction in world.directions.iter().flatten() {
            direction.change(|rule| rule.delay = round_trip / 2);
        }
        world.connect().await?;
        Ok(world)
    }

    /// The same, and waits until all nodes are ready.
    ///
    /// # Errors
    /// If a node does not become ready.
    pub async fn start(program: impl AsRef<Path>, specs: Vec<Spec>, round_trip: Duration) -> Result<Self> {
        let world = Self::prepare(program, specs, round_trip).await?;
        world.launch_all().await?;
        Ok(world)
    }

    async fn connect(&mut self) -> Result<()> {
        for from in 0..self.clusters.len() {
            for to in self.others(from) {
                let mut links = Vec::new();
                for node in 0..self.clusters[to].len() {
                    let (there, back) = (&self.directions[from][to], &self.directions[to][from]);
                    let target = self.clusters[to].region_addr(node);
                    links.push(Link::open("127.0.0.1", target, Arc::clone(there), Arc::clone(back)).await?);
                }
                self.links.insert((from, to), links);
                self.trust(from, to, to)?;
            }
            self.share(from, "*")?;
        }
        Ok(())
    }

    /// The regions other than this one.
    #[must_use]
    pub fn others(&self, region: usize) -> Vec<usize> {
        (0..self.clusters.len()).filter(|other| *other != region).collect()
    }

    /// Lets a region's peers share only this prefix with it, from the next start of its nodes.
    ///
    /// # Errors
    /// If a configuration cannot be written.
    pub fn share(&self, region: usize, prefix: &str) -> Result<()> {
        self.configure(&self.clusters[region], region, prefix)
    }

    fn configure(&self, cluster: &TestCluster, region: usize, prefix: &str) -> Result<()> {
        for node in 0..cluster.len() {
            let old = fs::read_to_string(cluster.config_file(node))?;
            let mut text = old.split(SECTION).next().unwrap_or_default().to_owned();
            let (name, listen) = (NAMES[region], cluster.region_addr(node));
            writeln!(text, "{SECTION}name = {name:?}\nlisten = {listen:?}")?;
            for peer in self.others(region) {
                let addresses: Vec<&str> = self.links[&(region, peer)].iter().map(Link::addr).collect();
                let (name, id) = (NAMES[peer], self.clusters[peer].id());
                writeln!(text, "[region.peers.{name}]\ncluster = {id:?}")?;
                writeln!(text, "addresses = {addresses:?}\ntenants = [{prefix:?}]")?;
            }
            fs::write(cluster.config_file(node), text)?;
        }
        Ok(())
    }

    /// Makes a secure region take the authority of the region `authority` for that of `peer`.
    ///
    /// # Errors
    /// If the file cannot be copied.
    pub fn trust(&self, region: usize, peer: usize, authority: usize) -> Result<()> {
        let cluster = &self.clusters[region];
        let Ok(own) = cluster.certificates() else { return Ok(()) };
        let file = self.clusters[authority].certificates()?.of(&spec::name(0)).join("ca.crt");
        for node in 0..cluster.len() {
            let dir = own.of(&spec::name(node)).join("regions");
            fs::create_dir_all(&dir)?;
            fs::write(dir.join(format!("{}.crt", NAMES[peer])), fs::read(&file)?)?;
        }
        Ok(())
    }

    /// Kills a region's cluster, and puts a new one, not yet started, in its place. The others are killed too, since their
    /// configurations must name it. Returns the old one, which still has their addresses.
    ///
    /// # Errors
    /// If a node had ended by itself, or the new cluster cannot be prepared.
    pub async fn replace(&mut self, region: usize, spec: Spec) -> Result<TestCluster> {
        (0..self.clusters.len()).try_for_each(|any| self.kill(any))?;
        let new = TestCluster::prepare(self.clusters[region].program(), spec)?;
        let old = std::mem::replace(&mut self.clusters[region], new);
        self.connect().await?;
        self.configure(&old, region, "*")?;
        Ok(old)
    }

    /// From now on the nodes of a region are started with this program.
    pub fn set_program(&mut self, region: usize, program: &Path) {
        self.clusters[region].set_program(program);
    }

    /// The cluster of a region.
    #[must_use]
    pub fn cluster(&self, region: usize) -> &TestCluster {
        &self.clusters[region]
    }

    /// A new client of a region, which retries each call for this long.
    ///
    /// # Errors
    /// If its certificate cannot be read.
    pub fn client(&self, region: usize, timeout: Duration) -> Result<Client> {
        let connect_backoff = (Duration::from_millis(50), Duration::from_millis(200));
        let config = ClientConfig { timeout, connect_backoff, ..self.clusters[region].client_config() };
        Ok(Client::connect_later(config)?)
    }

    /// Starts every node that does not run, and waits until all are ready.
    ///
    /// # Errors
    /// If one does not become ready.
    pub async fn launch_all(&self) -> Result<()> {
        self.clusters.iter().try_for_each(TestCluster::launch_all)?;
        try_join_all(self.clusters.iter().map(TestCluster::all_ready)).await.map(drop)
    }

    /// Kills every running node of a region. What it has sent and is still under way is lost.
    ///
    /// # Errors
    /// If a node had ended by itself.
    pub fn kill(&self, region: usize) -> Result<()> {
        let cluster = &self.clusters[region];
        for node in (0..cluster.len()).filter(|node| cluster.runs(*node)) {
            cluster.kill(node)?;
        }
        let own = self.links.iter().filter(|((from, to), _)| region == *from || region == *to);
        for link in own.flat_map(|(_, links)| links) {
            let _broken: usize = link.reset();
        }
        Ok(())
    }

    /// Stops all bytes between two regions, until [`Self::heal`].
    pub fn cut(&self, one: usize, other: usize) {
        for direction in [&self.directions[one][other], &self.directions[other][one]] {
            direction.change(|rule| rule.cuts = 1);
        }
    }

    /// Cuts all links of a region.
    pub fn isolate(&self, region: usize) {
        self.others(region).into_iter().for_each(|other| self.cut(region, other));
    }

    /// Ends all cuts. The bytes that were stopped arrive late.
    pub fn heal(&self) {
        self.directions.iter().flatten().for_each(|direction| direction.change(|rule| rule.cuts = 0));
    }

    /// The end of a test that went well.
    ///
    /// # Errors
    /// If a node has ended by itself or has panicked.
    pub fn finish(self) -> Result<()> {
        self.clusters.into_iter().try_for_each(TestCluster::finish)
    }
}
