//! A client as the way of the HTTP rules to the cluster.

use crate::client::Client;
use crate::env::Instant;
use crate::error::Error;
use crate::http_rules::Calls;
use hapax_core::{Answer, Ask, Nonce};
use std::time::Duration;

impl Calls for Client {
    async fn ask(&self, ask: Ask) -> Result<Answer, Error> {
        self.inner().call(self.request(ask), self.until(self.now(), Duration::ZERO), &mut false).await
    }

    fn nonce(&self) -> Result<Nonce, Error> {
        self.env().nonce()
    }

    fn now(&self) -> Instant {
        self.env().now()
    }

    fn wall_ms(&self) -> u64 {
        self.env().wall_ms()
    }
}
