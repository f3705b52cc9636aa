//! A connection to the cluster for one command.

use super::args::{Globals, ms};
use super::render::{Screen, Shown, span};
use hapax_client::{Client, ClientConfig};
use hapax_core::{Answer, Ask, Nonce, Request};
use std::pin::pin;
use std::time::Duration;

/// How long connecting may take before the user is notified.
const QUIET: Duration = Duration::from_secs(1);

/// A client with the command's options.
pub(super) struct Session {
    client: Client,
}

impl Session {
    /// Connects to any of the nodes. Notifies the user if that takes long.
    pub(super) async fn open(globals: &Globals, screen: Screen) -> Result<Self, hapax_client::Error> {
        let mut config = ClientConfig::new(globals.cluster.0.clone());
        "hapax command line".clone_into(&mut config.name);
        (config.security, config.open) = (globals.security_dir.clone(), globals.open);
        config.timeout = globals.timeout;
        config.attempt_timeout = config.attempt_timeout.min(globals.timeout);
        let mut connecting = pin!(Client::connect(config));
        let client = tokio::select! {
            client = &mut connecting => client?,
            () = tokio::time::sleep(QUIET) => {
                let (seeds, within) = (globals.cluster.0.join(", "), span(ms(globals.timeout)));
                let _unread = screen.err(&format!("hapax: no answer from {seeds} yet; trying for {within}\n"));
                connecting.await?
            }
        };
        Ok(Self { client: client.with_release_reasons() })
    }

    /// Sends a request; an error reply is returned as an error. The wait may be longer than a node's limit.
    pub(super) async fn call(&self, ask: Ask) -> Result<Answer, hapax_client::Error> {
        match ask {
            Ask::Claim(ask) => Ok(self.client.claim(ask.into()).await?.into_answer()),
            Ask::Get(ask) => Ok(self.client.get(ask).await?.into_answer()),
            ask => self.client.call(Request { not_after: None, ask }).await,
        }
    }

    /// A nonce for a new logical call.
    pub(super) fn nonce(&self) -> Result<Nonce, hapax_client::Error> {
        self.client.env().nonce()
    }

    /// Milliseconds since 1970.
    pub(super) fn wall_ms(&self) -> u64 {
        self.client.env().wall_ms()
    }

    /// The number of data shards in the cluster.
    pub(super) fn shards(&self) -> u32 {
        u32::try_from(self.client.table().shards.len()).unwrap_or(u32::MAX)
    }

    /// The client.
    pub(super) fn client(&self) -> &Client {
        &self.client
    }
}

/// A client error, for display.
pub(super) fn shown(error: &hapax_client::Error) -> Shown<'_> {
    Shown { code: error.code(), definite: error.is_definite(), text: error.text(), field: error.field() }
}
