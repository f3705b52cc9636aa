//! The client's certificate, and the protection of its connections.

use crate::config::ClientConfig;
use crate::env::{Clock, Stream};
use crate::error::Error;
use hapax_core::Invalid;
use hapax_tls::{Directory, Files, Port, Tls};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;

/// How connections are protected.
#[derive(Clone)]
pub(crate) enum Protection {
    /// Mutual TLS.
    Certificates(Arc<Certificates>),
    /// Unprotected, with connections to this machine only.
    ThisMachine,
    /// Unprotected.
    None,
}

/// A security directory, and the files last read from it.
pub(crate) struct Certificates {
    directory: Directory,
    tls: Tls,
    read: Mutex<Files>,
}

impl Protection {
    /// The configured protection.
    ///
    /// # Errors
    /// `invalid`, definite, names `security` and the invalid file.
    pub(crate) fn of(config: &ClientConfig, clock: &Arc<dyn Clock>) -> Result<Self, Error> {
        let Some(dir) = &config.security else {
            return Ok(if config.open { Self::None } else { Self::ThisMachine });
        };
        let (directory, now) = (Directory::new(dir), Arc::clone(clock));
        let opened = directory.read().and_then(|files| {
            let tls = Tls::new(&files, hapax_tls::wall_clock(move || now.wall_ms()))?;
            Ok(Certificates { directory: directory.clone(), tls, read: Mutex::new(files) })
        });
        let wrong = |error| Error::invalid("security", format!("{}: {error}", dir.display()));
        opened.map(|opened| Self::Certificates(Arc::new(opened))).map_err(wrong)
    }
}

impl Certificates {
    /// Starts TLS on a new connection, with the certificate currently in the directory. If that is just being replaced,
    /// uses the previous one.
    pub(crate) async fn dial(&self, stream: Box<dyn Stream>) -> io::Result<Box<dyn Stream>> {
        if let Ok(files) = self.directory.read() {
            let mut read = self.read.lock();
            if *read != files && self.tls.replace(&files).is_ok() {
                *read = files;
            }
        }
        // A node without TLS answers with a frame, or not at all.
        let failed = |error: io::Error| {
            if hapax_tls::is_expiry(&error) {
                return error;
            }
            io::Error::new(
                error.kind(),
                format!("no secure connection ({error}); does the node have security.dir?"),
            )
        };
        Ok(Box::new(self.tls.dial(Port::Client, stream).await.map_err(failed)?))
    }
}

/// Checks that `open` and `security` are not both set.
pub(crate) fn check(config: &ClientConfig) -> Result<(), Error> {
    if config.open && config.security.is_some() {
        return Err(Invalid::new("open", "set together with security: remove one of them").into());
    }
    Ok(())
}
