//! The callers of one load, connected by one of the ways.

use super::{Plan, Via};
use crate::load::gateway::Gateway;
use crate::load::hapax::Hapax;
use crate::load::http::Http;
use crate::load::run::{keys, run_on};
use crate::load::tenants::Tenants;
use crate::load::work::Work;
use crate::load::{Options, Report};
use crate::servers::gateway::Protected;
use crate::servers::usage::Servers;
use anyhow::{Context as _, Result};
use hapax_client::ClientConfig;
use std::net::SocketAddr;
use std::sync::Arc;

/// Keys that ran twice and are named in a report.
const REPEATED_SHOWN: usize = 10;

/// Callers that are ready to begin.
pub(super) struct Callers {
    options: Options,
    work: Arc<Work>,
    stores: Stores,
}

enum Stores {
    Native(Vec<Hapax>),
    Http(Vec<Http>),
    Gateway(Vec<Gateway>, Protected),
}

impl Callers {
    /// Connects them. They share no connection and no gateway with other callers; `api` is used over HTTP only.
    pub(super) async fn connect(
        plan: &Plan,
        (config, api): (&ClientConfig, &[SocketAddr]),
        tenants: &Arc<Tenants>,
        options: Options,
    ) -> Result<Self> {
        let work = keys(&options)?;
        let stores = match plan.via {
            Via::Native => {
                let mut stores = Vec::new();
                for _ in 0..plan.clients {
                    stores.push(connect_native(config, tenants).await?);
                }
                Stores::Native(stores)
            }
            Via::Http => {
                let addresses = api.iter().cycle().take(options.workers);
                Stores::Http(addresses.map(|at| Http::new(*at, plan.timeout, Arc::clone(tenants))).collect())
            }
            Via::Gateway => {
                // A gateway starts without its cluster, and would only answer 503.
                connect_native(config, tenants).await?;
                let service = Protected::start(&plan.program, config, tenants, Arc::clone(&work)).await?;
                let handle = |_| Gateway::new(service.address, plan.timeout, Arc::clone(tenants));
                Stores::Gateway((0..options.workers).map(handle).collect(), service)
            }
        };
        Ok(Self { options, work, stores })
    }

    /// Runs their load, and measures these processes. If any are given, a gateway is measured as the last one.
    pub(super) async fn run(&self, mut pids: Vec<u32>) -> Result<Report> {
        let Self { options, work, stores } = self;
        match stores {
            Stores::Native(stores) => run_on(stores, &Servers::new(pids), options, work).await,
            Stores::Http(stores) => run_on(stores, &Servers::new(pids), options, work).await,
            Stores::Gateway(stores, service) => {
                pids.extend((!pids.is_empty()).then(|| service.process.id()));
                let mut report = run_on(stores, &Servers::new(pids), options, work).await?;
                let repeated = service.upstream.repeated();
                report.wrong += repeated.len() as u64;
                let shown = repeated.iter().take(REPEATED_SHOWN);
                report.wrong_examples.extend(shown.map(|key| format!("{key}: reached the service twice")));
                Ok(report)
            }
        }
    }
}

async fn connect_native(config: &ClientConfig, tenants: &Arc<Tenants>) -> Result<Hapax> {
    let hint = "cannot connect; without --via http, --cluster names the nodes' client ports";
    Hapax::with(config.clone(), Arc::clone(tenants)).await.context(hint)
}
