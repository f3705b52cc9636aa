//! The one provider of cryptography.

use rustls::crypto::CryptoProvider;
use rustls::crypto::ring::{self, cipher_suite};

/// The algorithms of every connection, and of every check of a certificate.
#[must_use]
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but the simulator can seed its randomness"
)]
pub fn cryptography() -> CryptoProvider {
    CryptoProvider {
        cipher_suites: vec![
            cipher_suite::TLS13_AES_128_GCM_SHA256,
            cipher_suite::TLS13_AES_256_GCM_SHA384,
            cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        ],
        ..ring::default_provider()
    }
}
