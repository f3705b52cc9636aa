//! The digests of the protocol: 128 bits each (xxh3) and frozen. They identify repeated completes and resolves, and
//! replicas of different versions compare them.
//!
//! An **outcome digest** covers class, result and metadata; a **verdict digest** what a resolve decided; a **content
//! digest** one record at a log time, so that a shard's digests can be summed in any order; the **rolling digest** of a
//! shard (in [`crate::shard_state`]) all effects of apply in log order.

use crate::address::Address;
use crate::command::Verdict;
use crate::outcome::{Outcome, OutcomeClass, Payload};
use crate::record::Record;
use crate::time::LogTime;
use bincode::enc::write::Writer;
use bincode::enc::{Encode, EncoderImpl};
use bincode::error::EncodeError;
use xxhash_rust::xxh3::Xxh3;

/// Hashes the encoded form of values.
pub(crate) struct Hasher {
    state: Xxh3,
    /// The encoding of the current value, hashed in one step: most of its parts are only a few bytes long.
    form: Vec<u8>,
}

impl Hasher {
    pub(crate) fn new() -> Self {
        Self { state: Xxh3::new(), form: Vec::new() }
    }

    /// Adds a value in its encoded form.
    pub(crate) fn add(&mut self, value: &impl Encode) {
        let config = bincode::config::standard().with_little_endian().with_variable_int_encoding();
        self.form.clear();
        value
            .encode(&mut EncoderImpl::new(Form(&mut self.form), config))
            .expect("a buffer takes whatever it is given");
        self.state.update(&self.form);
    }

    /// Adds bytes, prefixed with their length, so that adjacent fields stay distinguishable.
    fn add_counted(&mut self, bytes: &[u8]) {
        self.state.update(&(bytes.len() as u64).to_le_bytes());
        self.state.update(bytes);
    }

    pub(crate) fn finish(self) -> u128 {
        self.state.digest128()
    }
}

struct Form<'a>(&'a mut Vec<u8>);

impl Writer for Form<'_> {
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }
}

/// The digest byte of a class, distinct for omitted results; independent of the tags on the wire.
fn class_byte(class: OutcomeClass, result: &Payload) -> u8 {
    match (class, result) {
        (OutcomeClass::Success, Payload::Kept(_)) => 1,
        (OutcomeClass::Rejected, Payload::Kept(_)) => 2,
        (OutcomeClass::Error, Payload::Kept(_)) => 3,
        (OutcomeClass::Success, Payload::Omitted(_)) => 4,
        (OutcomeClass::Rejected, Payload::Omitted(_)) => 5,
        (OutcomeClass::Error, Payload::Omitted(_)) => 6,
    }
}

impl Outcome {
    /// The digest of class, result and metadata, which identifies a repeated complete.
    ///
    /// Canonical form: class (1 byte, with separate values for omitted results); the result, or the length (u64) and
    /// digest of an omitted one; a byte 0 or 1 and the content type; a byte 0 or 1 and the status (u16); the number of
    /// headers (u64) and each name and value. Byte strings are preceded by their length (u64); all numbers are
    /// little-endian.
    #[must_use]
    pub fn digest(&self) -> [u8; 16] {
        let mut hasher = Hasher::new();
        hasher.state.update(&[class_byte(self.class, &self.result)]);
        match &self.result {
            Payload::Kept(bytes) => hasher.add_counted(bytes.as_slice()),
            Payload::Omitted(omitted) => {
                hasher.state.update(&omitted.length.to_le_bytes());
                hasher.state.update(&omitted.digest);
            }
        }
        hasher.state.update(&[u8::from(self.metadata.content_type.is_some())]);
        if let Some(content_type) = &self.metadata.content_type {
            hasher.add_counted(content_type.as_bytes());
        }
        hasher.state.update(&[u8::from(self.metadata.status.is_some())]);
        if let Some(status) = self.metadata.status {
            hasher.state.update(&status.to_le_bytes());
        }
        hasher.state.update(&(self.metadata.headers.len() as u64).to_le_bytes());
        for (name, value) in &self.metadata.headers {
            hasher.add_counted(name.as_bytes());
            hasher.add_counted(value.as_bytes());
        }
        hasher.finish().to_le_bytes()
    }
}

impl Verdict {
    /// The digest that identifies a repeated resolve. It covers the decision, but not the retention, which a changed
    /// policy may clamp differently the second time, nor what a correction replaces.
    #[must_use]
    pub fn digest(&self) -> [u8; 16] {
        let mut hasher = Hasher::new();
        match self.outcome() {
            Some(outcome) => {
                hasher.state.update(&[1]);
                hasher.state.update(&outcome.digest());
            }
            None => hasher.state.update(&[2]),
        }
        hasher.finish().to_le_bytes()
    }
}

/// The content digest of one record at `now`; 0 if nothing is retained of it by then. A shard's digest is the wrapping sum
/// over its records, in any order.
#[must_use]
pub fn content_digest(address: &Address, record: &Record, now: LogTime) -> u128 {
    record.retained(now).map_or(0, |settled| {
        let mut hasher = Hasher::new();
        hasher.add(address);
        hasher.add(&*settled);
        hasher.finish()
    })
}
