//! A node's security directory: `ca.crt`, `own.crt`, `own.key` and `access.toml`; and `regions/NAME.crt` for each other region.
//!
//! Contract: the directory is read every 5 s. If two consecutive readings are identical and valid, they replace the
//! current state; otherwise the old state is kept, and a metric shows that. After a change, all open connections are
//! checked again. The expiry of the certificates in use is logged in advance.

mod callers;
mod contents;
mod expiry;

pub use expiry::is_expiry_warning;

pub(crate) use callers::{Identified, identify};

use crate::audit::{Audit, Change};
use crate::config::Config;
use crate::telemetry::metrics::{Families, Kind as MetricKind};
use anyhow::{Context as _, bail};
use contents::Contents;
use expiry::Report;
use hapax_host::env::{self, Env};
use hapax_raft::base::security::{Denials, Denied, Security};
use hapax_tls::{CA_FILE, CERTIFICATE_FILE, Directory, Kind, TimeProvider, Tls};
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The beginning of a node's warning that it cannot use its directory.
pub const REJECTED: &str = "its security directory was rejected";
/// The reading interval.
const RELOAD_INTERVAL: Duration = Duration::from_secs(5);

/// The security directory of a running node.
pub(crate) struct SecurityDir {
    path: PathBuf,
    node: String,
    cluster: [u8; 16],
    /// The names and cluster ids of the other regions.
    regions: Vec<(String, [u8; 16])>,
    security: Arc<Security>,
    tls: Arc<Tls>,
    audit: Arc<Late>,
    /// The files currently in use.
    in_force: Mutex<Contents>,
    /// Why the newest files are not in use.
    failure: Mutex<Option<String>>,
    /// The current reports of expiry, which are logged already.
    reported: Mutex<Vec<Report>>,
}

/// The audit log, set once this process has locked the data directory. Until then nothing is served, and refusals are
/// not logged.
#[derive(Default)]
struct Late(OnceLock<Arc<Audit>>);

impl Denials for Late {
    fn denied(&self, denied: &Denied<'_>) {
        if let Some(audit) = self.0.get() {
            audit.denied(denied);
        }
    }

    fn joined(&self, name: &str, change: &hapax_wire::map::Change) {
        if let Some(audit) = self.0.get() {
            audit.joined(name, change);
        }
    }
}

/// The clock for the validity of certificates.
pub fn wall_clock(env: &Env) -> Arc<dyn TimeProvider> {
    let clock = Arc::clone(&env.clock);
    hapax_tls::wall_clock(move || clock.wall_ms())
}

impl SecurityDir {
    /// Reads the configured directory; `None` if there is none.
    ///
    /// # Errors
    /// Names the invalid file, and how to fix it.
    pub(crate) fn open(config: &Config, env: &Env) -> anyhow::Result<Option<Arc<Self>>> {
        let Some(path) = &config.security.dir else { return Ok(None) };
        // Clients use a variable with the same name.
        let by =
            if std::env::var_os("HAPAX_SECURITY_DIR").is_some() { " (of HAPAX_SECURITY_DIR)" } else { "" };
        let within = || format!("security.dir: {}{by}{}", path.display(), other_names(path));
        let peers = config.region.iter().flat_map(|region| region.to_config().peers);
        let regions: Vec<_> = peers.map(|(name, peer)| (name, peer.cluster.0)).collect();
        let contents = Contents::read(path, &regions).with_context(within)?;
        let access = contents.access().with_context(within)?;
        let tls = Arc::new(Tls::new(&contents.files, wall_clock(env)).with_context(within)?);
        tls.set_regions(contents.regions().with_context(within)?);
        let (node, cluster) = (config.node.name.clone(), config.cluster_id());
        check_identity(&tls, &node, cluster).with_context(within)?;
        let audit = Arc::new(Late::default());
        let security = Security::new(Arc::clone(&tls), access, Arc::<Late>::clone(&audit));
        let (in_force, failure) = (Mutex::new(contents), Mutex::default());
        let (path, reported) = (path.clone(), Mutex::default());
        Ok(Some(Arc::new(Self {
            path,
            node,
            cluster,
            regions,
            security,
            tls,
            audit,
            in_force,
            failure,
            reported,
        })))
    }

    /// The state used by the node's ports.
    pub(crate) fn security(&self) -> &Arc<Security> {
        &self.security
    }

    /// Sets the audit log, to which refusals are written from now on.
    pub(crate) fn set_audit(&self, audit: &Arc<Audit>) {
        // It is set only once.
        let _set = self.audit.0.set(Arc::clone(audit));
    }

    /// Checks that the authority of each other region can be that region's.
    pub(crate) fn check_regions(&self) -> anyhow::Result<()> {
        self.in_force.lock().check_regions().context("security.dir")
    }

    /// Reads the directory periodically until the node stops.
    pub(crate) async fn watch(self: Arc<Self>, audit: Arc<Audit>) {
        let mut last = None;
        loop {
            tokio::time::sleep(RELOAD_INTERVAL).await;
            self.log_expiry();
            let (path, regions) = (self.path.clone(), self.regions.clone());
            let read = env::aside(move || Contents::read(&path, &regions)).await;
            let Some(Ok(read)) = read else {
                self.fail(&read.map_or_else(String::new, |read| read.err().map_or_else(String::new, chain)));
                last = None;
                continue;
            };
            if *self.in_force.lock() == read {
                *self.failure.lock() = None;
            } else if last.as_ref() == Some(&read) {
                match self.replace(&read) {
                    Ok(()) => {
                        tracing::info!(dir = %self.path.display(), "loaded new certificates or grants");
                        *self.failure.lock() = None;
                        audit.changed(Change::Security, &read.digests(&self.tls));
                    }
                    Err(error) => self.fail(&chain(error)),
                }
            }
            last = Some(read);
        }
    }

    /// One line for each certificate in use that expires soon, or has expired.
    pub(crate) fn expiry_warnings(&self) -> Vec<String> {
        expiry_reports(&self.tls, &self.path).into_iter().map(|report| report.text).collect()
    }

    /// Logs those lines, if they are due.
    pub(crate) fn log_expiry(&self) {
        let (reports, mut reported) = (expiry_reports(&self.tls, &self.path), self.reported.lock());
        for report in reports.iter().filter(|new| reported.iter().all(|old| old.period != new.period)) {
            match report.is_expired {
                true => tracing::error!("{}", report.text),
                false => tracing::warn!("{}", report.text),
            }
        }
        *reported = reports;
    }

    fn replace(&self, contents: &Contents) -> anyhow::Result<()> {
        let (access, regions) = (contents.access()?, contents.regions()?);
        // If the node used another node's certificate, all others would refuse it.
        let trial = Tls::new(&contents.files, self.tls.time())?;
        check_identity(&trial, &self.node, self.cluster)?;
        self.tls.replace(&contents.files)?;
        self.tls.set_regions(regions);
        self.security.set_access(access);
        *self.in_force.lock() = contents.clone();
        Ok(())
    }

    /// Raises the alarm, and logs each new reason once.
    fn fail(&self, why: &str) {
        if self.failure.lock().replace(why.to_owned()).is_none_or(|before| before != why) {
            let dir = self.path.display();
            tracing::error!(%dir, why, "the security directory is invalid; keeping the previous state");
        }
    }

    /// Why the newest files are not in use, if so.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Adds the metrics.
    pub(crate) fn levels(&self, families: &mut Families) {
        let has_failed = f64::from(u8::from(self.failure.lock().is_some()));
        let help = "Is 1 while the security directory is invalid and the previous state is in use.";
        families.single(MetricKind::Gauge, "hapax_security_reload_failed", help, has_failed);
        let (credentials, now_s) = (self.tls.credentials(), self.tls.now_s());
        let left = |end_s: u64| end_s.saturating_sub(now_s) as f64;
        let help = "Shows the seconds until a certificate expires: own is this node's, and ca the trusted \
             authority that expires first.";
        let samples = [("own", credentials.expires_s), ("ca", credentials.ca_expires_s)];
        let samples =
            samples.into_iter().map(|(name, end_s)| (vec![("certificate", name.to_owned())], left(end_s)));
        families.labelled(MetricKind::Gauge, "hapax_certificate_expires_seconds", help, samples);
    }

    /// The digests of the current files, for the audit log.
    pub(crate) fn digests(&self) -> Vec<(&'static str, String)> {
        self.in_force.lock().digests(&self.tls)
    }
}

/// Checks a client's security directory, and returns warnings about the expiry of its certificates.
///
/// # Errors
/// Names the invalid file.
pub fn check_client_dir(dir: &Path) -> anyhow::Result<Vec<String>> {
    let tls = Tls::new(&Directory::new(dir).read()?, wall_clock(&Env::real()))?;
    Ok(expiry_reports(&tls, dir).into_iter().map(|report| report.text).collect())
}

fn expiry_reports(tls: &Tls, dir: &Path) -> Vec<Report> {
    let credentials = tls.credentials();
    let ends = [(None, credentials.expires_s), (Some(CA_FILE), credentials.ca_expires_s)];
    let report = |(file, end_s): (Option<&str>, u64)| {
        let name =
            file.map_or_else(|| dir.display().to_string(), |file| dir.join(file).display().to_string());
        expiry::report(&name, end_s, tls.now_s())
    };
    ends.into_iter().filter_map(report).collect()
}

/// A note for errors, which use the usual names of the files.
fn other_names(dir: &Path) -> String {
    match Directory::new(dir).names() {
        (CERTIFICATE_FILE, _) => String::new(),
        (certificate, key) => format!(" (with {certificate} as own.crt, {key} as own.key)"),
    }
}

fn check_identity(tls: &Tls, node: &str, cluster: [u8; 16]) -> anyhow::Result<()> {
    let credentials = tls.credentials();
    let own = &credentials.identity;
    if own.kind != Kind::Node {
        bail!(
            "own.crt is the certificate of the client {}; a node needs its own (hapax cert init)",
            own.name
        );
    }
    if own.cluster != cluster {
        bail!("own.crt is for another cluster than cluster.id");
    }
    if !own.is_node(node) {
        bail!("own.crt is the certificate of {}, and this is {node}", own.name);
    }
    // A certificate that is not valid yet, lacks a usage or is from another authority would cut the node off from its
    // cluster.
    match tls.check_own() {
        Err(_) if credentials.expires_s <= tls.now_s() => {
            bail!("own.crt has expired: create a new one with hapax cert node {node}")
        }
        checked => Ok(checked?),
    }
}

/// An error with its causes, on one line.
fn chain(error: anyhow::Error) -> String {
    format!("{error:#}")
}
