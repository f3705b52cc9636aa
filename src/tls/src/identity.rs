//! The identity in a certificate.

use rustls::pki_types::CertificateDer;
use std::fmt;
use webpki::EndEntityCert;

/// The kind of certificate holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// A service, a person, a tool.
    Client,
    /// A node of the cluster.
    Node,
}

/// The holder of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    /// The cluster's id.
    pub cluster: [u8; 16],
    /// Client or node.
    pub kind: Kind,
    /// The name, 1–64 of `a-z 0-9 . _ -`; for a node also [`ANY_NODE`].
    pub name: String,
}

/// The name in a certificate that serves every node of its cluster.
pub const ANY_NODE: &str = "*";

const SCHEME: &str = "hapax://";

impl Identity {
    /// Parses `hapax://CLUSTER/client/NAME` or `hapax://CLUSTER/node/NAME`. Only the exact form is accepted: no other
    /// case, escape or trailing slash.
    #[must_use]
    pub fn parse(uri: &str) -> Option<Self> {
        let mut parts = uri.strip_prefix(SCHEME)?.split('/');
        let (cluster, kind, name) = (parts.next()?, parts.next()?, parts.next()?);
        let kind = match kind {
            "client" => Kind::Client,
            "node" => Kind::Node,
            _ => return None,
        };
        let is_name = (1..=64).contains(&name.len())
            && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-'));
        let is_name = is_name || (kind == Kind::Node && name == ANY_NODE);
        let is_hex =
            cluster.len() == 32 && cluster.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        if parts.next().is_some() || !is_name || !is_hex {
            return None;
        }
        let cluster = u128::from_str_radix(cluster, 16).ok()?.to_be_bytes();
        Some(Self { cluster, kind, name: name.to_owned() })
    }

    /// Whether its holder may act as the node with this name.
    #[must_use]
    pub fn is_node(&self, name: &str) -> bool {
        self.kind == Kind::Node && (self.name == name || self.name == ANY_NODE)
    }

    /// The identity in a certificate; `None` unless it has exactly one URI that starts with `hapax://`.
    #[must_use]
    pub fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let certificate = EndEntityCert::try_from(certificate).ok()?;
        let mut names = certificate.valid_uri_names().filter(|uri| uri.starts_with(SCHEME));
        let identity = Self::parse(names.next()?);
        if names.next().is_some() { None } else { identity }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.kind {
            Kind::Client => "client",
            Kind::Node => "node",
        };
        write!(f, "{SCHEME}{:032x}/{kind}/{}", u128::from_be_bytes(self.cluster), self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nodes_have_a_name_for_all() {
        let parse = |rest: &str| Identity::parse(&format!("hapax://{}/{rest}", "07".repeat(16)));
        let is_node = |rest| parse(rest).map(|identity| identity.is_node("node-1"));
        assert_eq!(["node/*", "node/node-1"].map(is_node), [Some(true); 2]);
        assert_eq!(["node/node-2", "client/node-1"].map(is_node), [Some(false); 2]);
        assert_eq!(["client/*", "node/node-*", "node/**"].map(is_node), [None; 3]);
    }

    #[test]
    fn a_name_is_taken_whole_or_not_at_all() {
        let cluster = "00112233445566778899aabbccddeeff";
        let uri = format!("hapax://{cluster}/node/node-1");
        let identity = Identity::parse(&uri).expect("it is one");
        assert_eq!(
            (identity.kind, identity.name.as_str(), identity.cluster[1]),
            (Kind::Node, "node-1", 0x11)
        );
        assert_eq!(identity.to_string(), uri);
        for wrong in [
            format!("hapax://{cluster}/node/"),
            format!("hapax://{cluster}/node/node-1/"),
            format!("hapax://{cluster}/node/node-1?x"),
            format!("hapax://{cluster}/node/Node-1"),
            format!("hapax://{cluster}/node/node%2d1"),
            format!("hapax://{cluster}/peer/node-1"),
            format!("hapax://{cluster}//node/node-1"),
            format!("hapax://{}/node/node-1", cluster.to_ascii_uppercase()),
            format!("hapax://+{}/node/node-1", &cluster[1..]),
            format!("HAPAX://{cluster}/node/node-1"),
            format!("hapax://{cluster}/node/{}", "x".repeat(65)),
            "hapax://".to_owned(),
        ] {
            assert_eq!(Identity::parse(&wrong), None, "{wrong}");
        }
    }
}
