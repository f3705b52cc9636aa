//! A connection to the cluster for one command.

use crate::args::{Globals, ms};
use crate::init::ask_each;
use crate::render::{Screen, Shown, span};
use anyhow::Context as _;
use hapax_client::{Client, ClientConfig, Inspector};
use hapax_core::{Answer, Ask, Nonce};
use hapax_server::telemetry::report::Question;
use hapax_wire::ClusterId;
use hapax_wire::client::init::{InitReply, InitRequest};
use hapax_wire::founding::FoundingId;
use serde::de::DeserializeOwned;
use std::future::pending;
use std::time::Duration;

/// How long connecting may take before the user is notified.
const CONNECT_NOTICE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long one node may take to name its founding.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(3);

/// A client with the command's options.
pub(crate) struct Session {
    client: Client,
    /// Whether its cluster has stopped for another one.
    is_stopped: bool,
}

impl Session {
    /// Connects to any of the nodes. Notifies the user if that takes long. If all that answer have stopped for another cluster,
    /// it connects to those: they still list and export their records.
    pub(crate) async fn open(globals: &Globals, screen: Screen) -> Result<Self, hapax_client::Error> {
        let config = client_config(globals);
        let stopped = async {
            tokio::time::sleep(CONNECT_NOTICE_TIMEOUT.min(globals.timeout / 4)).await;
            if !have_all_stopped(&Client::connect_later(config.clone())?).await {
                return pending().await;
            }
            let _unread =
                screen.err("hapax: this is a second cluster, which has stopped: see `hapax status`\n");
            Client::connect_to_stopped(config.clone()).await
        };
        let notify = async {
            tokio::time::sleep(CONNECT_NOTICE_TIMEOUT).await;
            let (seeds, within) = (globals.cluster.0.join(", "), span(ms(globals.timeout)));
            let _unread = screen.err(&format!("hapax: no answer from {seeds} yet; trying for {within}\n"));
            pending().await
        };
        let (client, is_stopped) = tokio::select! {
            client = Box::pin(Client::connect(config.clone())) => (client?, false),
            client = Box::pin(stopped) => (client?, true),
            never = notify => never,
        };
        Ok(Self { client, is_stopped })
    }

    /// Another client with connections of its own; `None` unless it reaches this session's cluster, with this founding.
    pub(crate) async fn another(
        &self,
        globals: &Globals,
        cluster: ClusterId,
        founding: FoundingId,
    ) -> Option<Client> {
        let mut config = client_config(globals);
        config.cluster = Some(cluster);
        let client = if self.is_stopped {
            Box::pin(Client::connect_to_stopped(config)).await
        } else {
            Box::pin(Client::connect(config)).await
        };
        let other = Self { client: client.ok()?, is_stopped: self.is_stopped };
        (other.founding().await.ok()? == founding).then_some(other.client)
    }

    /// Sends a request; an error reply is returned as an error. The wait may be longer than a node's limit.
    pub(crate) async fn call(&self, ask: Ask) -> Result<Answer, hapax_client::Error> {
        self.client.send_waiting(ask).await
    }

    /// The record of an address, for a remark that may be left out.
    pub(crate) async fn view(&self, address: hapax_core::Address) -> Option<hapax_core::View> {
        let get = hapax_core::request::GetAsk { address, fingerprint: None, wait_ms: 0, stale: false };
        match self.call(Ask::Get(get)).await.ok()?.reply {
            hapax_core::Reply::State(view) => Some(*view),
            _ => None,
        }
    }

    /// Asks any node for a report of the whole cluster.
    pub(crate) async fn report<T: DeserializeOwned>(&self, question: &Question) -> anyhow::Result<T> {
        ask(&mut self.client.inspect().await?, question).await
    }

    /// The founding of the cluster.
    pub(crate) async fn founding(&self) -> anyhow::Result<FoundingId> {
        Ok(self.ranked_founding().await?.0)
    }

    /// The same with its [rank](hapax_wire::founding::Rank::kept_ms).
    pub(crate) async fn ranked_founding(&self) -> anyhow::Result<(FoundingId, u64)> {
        let (table, client) = (self.client.table(), self.client.within(IDENTIFY_TIMEOUT));
        for node in &table.nodes {
            if let Ok((welcome, InitReply::Identity(identity))) =
                client.ask_init(&node.client_addr, InitRequest::Identify).await
                && let Some(founding) = identity.founding.filter(|_| welcome.node == node.id)
            {
                return Ok((founding, identity.kept_ms));
            }
        }
        anyhow::bail!("no node says which cluster it belongs to")
    }

    /// A nonce for a new logical call.
    pub(crate) fn nonce(&self) -> Result<Nonce, hapax_client::Error> {
        self.client.env().nonce()
    }

    /// Milliseconds since 1970.
    pub(crate) fn wall_ms(&self) -> u64 {
        self.client.env().wall_ms()
    }

    /// The number of data shards at the founding, which a listing names.
    pub(crate) fn shards(&self) -> u32 {
        self.client.founded_shards()
    }

    /// The client.
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }
}

/// Asks one node for a report of the whole cluster.
pub(crate) async fn ask<T: DeserializeOwned>(
    inspector: &mut Inspector,
    question: &Question,
) -> anyhow::Result<T> {
    let report = inspector.ask(&serde_json::to_vec(question)?).await?;
    serde_json::from_slice(&report)
        .context("the node's report cannot be read; use the `hapax` of its version")
}

/// The configuration of a client with the command's options.
pub(crate) fn client_config(globals: &Globals) -> ClientConfig {
    let mut config = ClientConfig::new(globals.cluster.0.clone());
    "hapax command line".clone_into(&mut config.name);
    (config.security, config.open) = (globals.security_dir.clone(), globals.open);
    config.timeout = globals.timeout;
    config.attempt_timeout = config.attempt_timeout.min(globals.timeout);
    config
}

/// Whether a seed belongs to a cluster that has stopped for another one, and none to one that serves.
async fn have_all_stopped(client: &Client) -> bool {
    let answers = ask_each(client, client.seeds(), &InitRequest::Identify).await;
    let is_stopped = |reply| match reply {
        InitReply::Identity(it) => it.founding.map(|_| it.unavailable.is_some()),
        _ => Some(false),
    };
    let stopped: Vec<bool> =
        answers.into_iter().filter_map(|(_, answer)| is_stopped(answer.ok()?.1)).collect();
    !stopped.is_empty() && !stopped.contains(&false)
}

/// A client error, for display.
pub(crate) fn shown(error: &hapax_client::Error) -> Shown<'_> {
    Shown { code: error.code(), definite: error.is_definite(), text: error.text(), field: error.field() }
}
