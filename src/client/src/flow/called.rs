//! The flows that a request has called in any of its attempts.
//!
//! Contract: the request's checkpoint names a flow before that is claimed.

use hapax_core::limits::CHECKPOINT_BYTES;
use hapax_core::{Address, Blob};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The checkpoint of a request. Every SDK writes it, and [the core](hapax_core::flow::names_flows) knows its beginning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CalledFlows {
    /// Tenant, operation and the key in hex, with spaces between them.
    hapax_flows: Vec<String>,
}

/// Why the client of a request must not get its handler's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overruled {
    /// It may ask again after this time.
    InFlight(Duration),
    InDoubt,
    Mismatch,
    Unavailable,
    /// A refusal would hide that the flow has had its effects.
    Ran,
}

impl CalledFlows {
    /// Those in a grant's checkpoint; none in any other.
    pub(crate) fn of(checkpoint: Option<&Blob>) -> Self {
        checkpoint.and_then(|it| serde_json::from_slice(it.as_slice()).ok()).unwrap_or_default()
    }

    /// With one more flow; `None` if it is among them. The oldest ones make room.
    pub(crate) fn with(&self, flow: &Address) -> Option<Self> {
        let entry = format!("{} {} {}", flow.tenant(), flow.operation(), hex::encode(flow.key()));
        if self.hapax_flows.contains(&entry) {
            return None;
        }

        let mut more = self.clone();
        more.hapax_flows.push(entry);
        while more.to_bytes().len() > CHECKPOINT_BYTES {
            more.hapax_flows.remove(0);
        }
        Some(more)
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("strings have a JSON form")
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = Address> {
        self.hapax_flows.iter().filter_map(|entry| address_of(entry))
    }
}

fn address_of(entry: &str) -> Option<Address> {
    let (tenant, rest) = entry.split_once(' ')?;
    let (operation, key) = rest.split_once(' ')?;
    crate::address(tenant, operation, hex::decode(key).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_names_each_flow_once_and_as_many_as_fit() {
        let flow = |n: u8| crate::address("acme/m-1", "pay", [n; 255]).unwrap();
        let called = (1..=20).fold(CalledFlows::default(), |called, n| called.with(&flow(n)).unwrap());
        assert_eq!(called.with(&flow(20)), None);

        let checkpoint = Blob::from(called.to_bytes());
        assert!(hapax_core::flow::names_flows(&checkpoint));
        assert!(CalledFlows::of(Some(&checkpoint)).addresses().eq((14..=20).map(flow)));
    }
}
