//! Hapax itself, on the same terms.

use super::{TIMEOUT, Target};
use crate::load::hapax::Hapax;
use crate::load::http::Http;
use crate::servers;
use crate::servers::usage::Servers;
use anyhow::Result;
use hapax_nodes::TestCluster;
use std::sync::Arc;

impl Target for TestCluster {
    type Store = Hapax;

    fn servers(&self) -> Servers {
        servers::of(self)
    }

    async fn connect(&self, _: usize) -> Result<Vec<Hapax>> {
        Ok(vec![Hapax::connect(&self.seeds(), TIMEOUT).await?])
    }
}

/// A cluster behind the HTTP API of its first node, with a connection for each caller.
pub(super) struct OverHttp(pub(super) TestCluster);

impl Target for OverHttp {
    type Store = Http;

    fn servers(&self) -> Servers {
        servers::of(&self.0)
    }

    async fn connect(&self, workers: usize) -> Result<Vec<Http>> {
        let address = self.0.api_addr(0).parse()?;
        Ok((0..workers).map(|_| Http::new(address, TIMEOUT, Arc::default())).collect())
    }
}

/// Starts one in a directory, with the default number of shards.
pub(super) async fn start(plan: &super::Plan, dir: &std::path::Path, nodes: u16) -> Result<TestCluster> {
    TestCluster::start(&plan.program, servers::hapax(nodes, None, Some(dir.to_owned()))).await
}
