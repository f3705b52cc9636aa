//! Connects to `host:port`, also while name lookups take longer than the caller's timeout.
//!
//! Contract: a lookup goes on when its caller gives up, and the next caller gets its answer. Every connection begins a
//! lookup, unless one of that name is running, and uses the previous answer only while that lookup is slow. An old address
//! may lead to another machine, so the caller must check who answers.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// How long a caller waits for a lookup if the previous one found addresses.
const FRESH_ANSWER_TIMEOUT: Duration = Duration::from_millis(200);
/// A lookup that takes this long is logged.
const SLOW_LOOKUP_MIN: Duration = Duration::from_secs(1);
/// After this time a lookup counts as lost: its runtime may have ended.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(30);
/// The most names whose answers are kept.
const NAMES_MAX: usize = 4096;

static LOOKUPS: Lookups = Lookups::new();

/// Opens a TCP connection to `host:port`.
///
/// # Errors
/// If the name has no address, or none of its addresses accepts the connection.
pub async fn connect(addr: &str) -> io::Result<TcpStream> {
    if let Ok(addr) = addr.parse::<SocketAddr>() {
        return TcpStream::connect(addr).await;
    }
    let found = LOOKUPS.find(addr, |addr| Ok(addr.to_socket_addrs()?.collect())).await?;
    TcpStream::connect(found.as_slice()).await
}

/// The lookups of one name.
#[derive(Default)]
struct Name {
    running_since: Option<Instant>,
    /// How many have ended.
    ended: u64,
    /// The answer of the last one.
    answer: Option<Result<Vec<SocketAddr>, (io::ErrorKind, String)>>,
}

struct Lookups(Mutex<BTreeMap<String, watch::Sender<Name>>>);

impl Lookups {
    const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    /// The addresses of a name; `look_up` may block.
    async fn find(
        &self,
        addr: &str,
        look_up: impl FnOnce(&str) -> io::Result<Vec<SocketAddr>> + Send + 'static,
    ) -> io::Result<Vec<SocketAddr>> {
        let name = self.name(addr);
        let (mut changes, mut ended, mut is_known) = (name.subscribe(), 0, false);
        let begins = name.send_if_modified(|name| {
            (ended, is_known) = (name.ended, matches!(name.answer, Some(Ok(_))));
            let begins = name.running_since.is_none_or(|since| since.elapsed() > LOOKUP_TIMEOUT);
            if begins {
                name.running_since = Some(Instant::now());
            }
            begins
        });
        if begins {
            let (name, addr) = (name.clone(), addr.to_owned());
            drop(tokio::task::spawn_blocking(move || run(&name, &addr, look_up)));
        }
        let patience = if is_known { FRESH_ANSWER_TIMEOUT } else { LOOKUP_TIMEOUT };
        let _or_the_previous_answer =
            timeout(patience, changes.wait_for(|name| name.ended > ended)).await.map(drop);
        let answer = name.borrow().answer.clone();
        let unanswered = || Err((io::ErrorKind::TimedOut, "the name lookup timed out".to_owned()));
        answer.unwrap_or_else(unanswered).map_err(|(kind, why)| io::Error::new(kind, why))
    }

    fn name(&self, addr: &str) -> watch::Sender<Name> {
        let mut names = self.0.lock();
        if names.len() >= NAMES_MAX && !names.contains_key(addr) {
            names.clear();
        }
        names.entry(addr.to_owned()).or_default().clone()
    }
}

fn run(name: &watch::Sender<Name>, addr: &str, look_up: impl FnOnce(&str) -> io::Result<Vec<SocketAddr>>) {
    let began = Instant::now();
    let answer = Some(look_up(addr).map_err(|error| (error.kind(), error.to_string())));
    if began.elapsed() >= SLOW_LOOKUP_MIN {
        tracing::warn!(addr, took = ?began.elapsed(), "a name lookup was slow: check the DNS server");
    }
    name.send_modify(|name| *name = Name { running_since: None, ended: name.ended + 1, answer });
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    const NAME: &str = "node-1.invalid:7411";

    type Answer = io::Result<Vec<SocketAddr>>;

    fn at(last: u8) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([127, 0, 0, last], 7411))]
    }

    /// A lookup that ends when its answer is sent.
    fn held() -> (mpsc::Sender<Answer>, impl FnOnce(&str) -> Answer + Send + 'static) {
        let (answer, answered) = mpsc::channel();
        (answer, move |_: &str| answered.recv().unwrap_or_else(|_| Err(io::Error::other("never answered"))))
    }

    async fn ended(lookups: &Lookups, count: u64) {
        lookups.name(NAME).subscribe().wait_for(|name| name.ended == count).await.unwrap();
    }

    #[tokio::test]
    async fn an_answer_that_came_too_late_serves_the_next_caller() {
        let (lookups, (first, slow), (_second, slow_again)) = (Lookups::new(), held(), held());
        assert!(timeout(Duration::ZERO, lookups.find(NAME, slow)).await.is_err());
        let joined = lookups.find(NAME, |_| Ok(at(9)));
        assert!(timeout(Duration::ZERO, joined).await.is_err(), "one lookup of a name at a time");
        first.send(Ok(at(1))).unwrap();
        ended(&lookups, 1).await;
        assert_eq!(lookups.find(NAME, slow_again).await.unwrap(), at(1));
    }

    #[tokio::test]
    async fn a_new_address_replaces_the_old_one_and_so_does_an_error() {
        let lookups = Lookups::new();
        assert_eq!(lookups.find(NAME, |_| Ok(at(1))).await.unwrap(), at(1));
        lookups.find(NAME, |_| Ok(at(2))).await.unwrap();
        ended(&lookups, 2).await;
        let (answer, slow) = held();
        assert_eq!(lookups.find(NAME, slow).await.unwrap(), at(2));
        answer.send(Err(io::Error::other("no such name"))).unwrap();
        ended(&lookups, 3).await;
        let error = lookups.find(NAME, |_| Err(io::Error::other("still none"))).await.unwrap_err();
        assert_eq!(error.to_string(), "still none");
    }
}
