//! The clients and examples behind symptoms.
//!
//! Contract: calls are filed by pair and kind as soon as they look unusual, so that an alarm also has the calls that led
//! to it. There are at most [`FILES_MAX`] files; those of symptoms stay, and the smallest of the others make room.

use crate::telemetry::moment::Moment;
use crate::telemetry::report::{AlarmKind, ClientCount, Example, ShownKey};
use foldhash::HashSet;
use hapax_core::{Address, TraceParent};
use hapax_raft::base::served::Served;
use siphasher::sip::SipHasher24;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

pub(super) const FILES_MAX: usize = 256;
/// Each minute begins with room for this many new files, unless symptoms need it.
const FILES_FREE: usize = 64;
pub(super) const EXAMPLES_MAX: usize = 5;
pub(super) const CLIENTS_MAX: usize = 5;
const NAMES_MAX: usize = 256;
/// A file without a symptom is dropped this many minutes after its last call.
const IDLE_MINUTES_MAX: u32 = 60;

/// The hash of a pair, and a kind.
pub(super) type FileKey = (u64, AlarmKind);

/// A client's name and address.
type Client = (Arc<str>, Option<IpAddr>);

/// One call.
pub(super) struct Sighting {
    address: Address,
    client: Client,
    trace: Option<TraceParent>,
    at_ms: u64,
}

#[derive(Default)]
struct File {
    /// The newest last, each of another key.
    examples: Vec<Sighting>,
    /// The frequent clients, by the algorithm of Misra and Gries: no count is too high.
    clients: Vec<(Client, u64)>,
    idle_minutes: u32,
}

pub(super) struct Evidence {
    secret: [u8; 16],
    files: BTreeMap<FileKey, File>,
    /// Recent names of clients, so that a sighting allocates nothing.
    names: HashSet<Arc<str>>,
}

impl Evidence {
    pub(super) fn new(secret: [u8; 16]) -> Self {
        Self { secret, files: BTreeMap::new(), names: HashSet::default() }
    }

    pub(super) fn sighting(&mut self, served: &Served<'_>, address: &Address, now: Moment) -> Sighting {
        let name = self.names.get(served.principal.as_str()).cloned().unwrap_or_else(|| {
            if self.names.len() >= NAMES_MAX {
                self.names.clear();
            }
            let name: Arc<str> = served.principal.as_str().into();
            self.names.insert(Arc::clone(&name));
            name
        });
        Sighting {
            address: address.clone(),
            client: (name, served.from),
            trace: served.trace,
            at_ms: now.wall_ms,
        }
    }

    /// Files a call, if there is room.
    pub(super) fn file(&mut self, key: FileKey, sighting: Sighting) {
        let Some(file) = self.open(key) else { return };
        file.idle_minutes = 0;
        if let Some((_, calls)) = file.clients.iter_mut().find(|(client, _)| *client == sighting.client) {
            *calls += 1;
        } else if file.clients.len() < CLIENTS_MAX {
            file.clients.reserve_exact(1);
            file.clients.push((sighting.client.clone(), 1));
        } else {
            file.clients.retain_mut(|(_, calls)| {
                *calls -= 1;
                *calls > 0
            });
        }
        file.examples.retain(|example| example.address != sighting.address);
        if file.examples.len() == EXAMPLES_MAX {
            file.examples.remove(0);
        }
        file.examples.reserve_exact(1);
        file.examples.push(sighting);
    }

    /// The clients of a file, the busiest first, and its examples, the newest first.
    pub(super) fn of(&self, key: FileKey) -> (Vec<ClientCount>, Vec<Example>) {
        let Some(file) = self.files.get(&key) else { return (Vec::new(), Vec::new()) };
        let clients = file.clients.iter().map(|((name, from), calls)| ClientCount {
            client: name.to_string(),
            from: from.map(|from| from.to_string()),
            calls: *calls,
        });
        let mut clients: Vec<_> = clients.collect();
        clients.sort_by_key(|client| Reverse(client.calls));
        let examples = file.examples.iter().rev().map(|example| Example {
            at_ms: example.at_ms,
            key: self.shown(&example.address),
            trace: example.trace.map(|trace| trace.trace_id_text()),
        });
        (clients, examples.collect())
    }

    /// The key of an address, as an operator sees it.
    pub(super) fn shown(&self, address: &Address) -> ShownKey {
        ShownKey::new(address.key(), SipHasher24::new_with_key(&self.secret).hash(address.canonical()))
    }

    /// Ends a minute; `wanted` are the files of symptoms and alarms.
    pub(super) fn end_minute(&mut self, wanted: &BTreeSet<FileKey>) {
        let mut others = Vec::new();
        self.files.retain(|key, file| {
            if wanted.contains(key) {
                return true;
            }
            // The clients of long ago must not outweigh those of a new trouble.
            file.clients.iter_mut().for_each(|(_, calls)| *calls -= *calls / 4);
            file.idle_minutes += 1;
            let is_kept = file.idle_minutes <= IDLE_MINUTES_MAX;
            if is_kept {
                others.push((Reverse(file.clients.iter().map(|(_, calls)| calls).sum::<u64>()), *key));
            }
            is_kept
        });
        others.sort_unstable();
        for (_, key) in others.iter().skip((FILES_MAX - FILES_FREE).saturating_sub(wanted.len())) {
            self.files.remove(key);
        }
        for key in wanted {
            self.open(*key);
        }
    }

    fn open(&mut self, key: FileKey) -> Option<&mut File> {
        if self.files.len() < FILES_MAX {
            Some(self.files.entry(key).or_default())
        } else {
            self.files.get_mut(&key)
        }
    }
}
