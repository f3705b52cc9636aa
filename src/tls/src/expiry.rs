//! Logs the certificates of others that have expired, and those of clients that soon will.
//!
//! Contract: each is logged once an hour, and at most [`LOGGED_MAX`] different ones: anybody can present a certificate.
//! Nodes report the approaching end of their own certificates themselves.

use crate::credentials::{digest, expires_s};
use crate::identity::{Identity, Kind};
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error};
use std::collections::BTreeSet;

/// How long before its end a certificate is warned about, seconds.
pub const EXPIRY_WARNING_S: u64 = 30 * 24 * HOUR_S;
const HOUR_S: u64 = 3600;
const LOGGED_MAX: usize = 256;

/// The certificates that were logged in the current hour.
#[derive(Debug, Default)]
pub(crate) struct ExpiryLog(Mutex<Logged>);

#[derive(Debug, Default)]
struct Logged {
    hour: u64,
    /// Their digests, and whether they had expired.
    certificates: BTreeSet<([u8; 32], bool)>,
}

impl ExpiryLog {
    /// Takes the result of a verification.
    pub(crate) fn note(&self, certificate: &CertificateDer<'_>, error: Option<&Error>, now: UnixTime) {
        let (Some(holder), now_s) = (Identity::of(certificate), now.as_secs()) else { return };
        if error.is_some_and(is_expired) {
            if self.is_due((digest(certificate), true), now_s) {
                tracing::warn!(%holder, "refused a certificate that has expired");
            }
        } else if error.is_none() && holder.kind == Kind::Client {
            let left_s = expires_s(certificate).saturating_sub(now_s);
            if left_s <= EXPIRY_WARNING_S && self.is_due((digest(certificate), false), now_s) {
                tracing::warn!(%holder, hours_left = left_s / HOUR_S, "a client's certificate expires soon");
            }
        }
    }

    fn is_due(&self, certificate: ([u8; 32], bool), now_s: u64) -> bool {
        let (mut logged, hour) = (self.0.lock(), now_s / HOUR_S);
        if logged.hour != hour {
            *logged = Logged { hour, certificates: BTreeSet::new() };
        }
        logged.certificates.len() < LOGGED_MAX && logged.certificates.insert(certificate)
    }
}

/// Whether a verification failed because the certificate, or an intermediate one, has expired.
pub(crate) fn is_expired(error: &Error) -> bool {
    matches!(
        error,
        Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. })
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_logged_once_an_hour_and_a_flood_is_not() {
        let log = ExpiryLog::default();
        let due = [(false, 0), (false, 5), (true, 6), (true, HOUR_S)];
        assert_eq!(
            due.map(|(expired, now_s)| log.is_due(([0; 32], expired), now_s)),
            [true, false, true, true]
        );
        let flood = (0..=255).flat_map(|n| [([n; 32], true), ([n; 32], false)]);
        assert_eq!(flood.filter(|it| log.is_due(*it, 2 * HOUR_S)).count(), LOGGED_MAX);
    }
}
