//! What nodes and clients connect with: name lookups, certificates, their identities, and encrypted streams.
//!
//! Contract: an encrypted stream from this crate belongs to the holder of a certificate of this cluster or, if the port allows
//! that, to a client without one. Only TLS 1.3 is supported, and every connection does a full handshake: a resumed one
//! would skip the check of the certificate. This crate knows nothing about what a client may do.
//!
//! A certificate identifies a client or a node by one URI, `hapax://CLUSTER/client/NAME` or
//! `hapax://CLUSTER/node/NAME`; `hapax://CLUSTER/node/*` serves any node. Subject, common name and DNS names are
//! ignored: a connection to a node's port needs some node of the cluster, not a certain host.

#[cfg(feature = "authority")]
pub mod authority;
mod credentials;
mod cryptography;
mod directory;
mod expiry;
mod identity;
mod name_lookup;
mod regions;
mod stream;
mod tls;
mod verifier;
mod wall_clock;

pub use credentials::{Credentials, CredentialsError, identity_in};
pub use cryptography::cryptography;
pub use directory::{CA_FILE, CERTIFICATE_FILE, Directory, Files, KEY_FILE};
pub use expiry::EXPIRY_WARNING_S;
pub use identity::{ANY_NODE, Identity, Kind};
pub use name_lookup::connect;
pub use regions::{NamedAuthority, RegionAuthorities, authorities_in};
pub use stream::Stream;
pub use tls::{Peer, Port, Tls, is_expiry, refusal_of};
pub use wall_clock::wall_clock;

pub use rustls::pki_types::UnixTime;
pub use rustls::time_provider::TimeProvider;
