//! The payload of a log entry: `[version: u8][batch]`.
//!
//! It has no checksum of its own: the log and the wire protocol add theirs.

use super::{CodecError, VERSION, decode_first, decode_plain, encode_plain, encoded_bytes, versioned};
use bytes::Bytes;
use hapax_core::command::Import;
use hapax_core::regions::RegionVerb;
use hapax_core::{Batch, Blob, Command, LogTime, Outcome, State, Verb, limits};

/// The maximum size of an entry, bytes. It is far below the decoding limit, because an entry that cannot be decoded
/// would permanently stop every replica that receives it.
pub const BATCH_BYTES_MAX: usize = 1 << 20;

/// Encodes a batch as it is proposed, stored in the log and sent to peers.
#[must_use]
pub fn encode_batch(batch: &Batch) -> Bytes {
    let mut out = Vec::with_capacity(64 + batch.commands.iter().map(size_hint).sum::<usize>());
    out.push(VERSION);
    encode_plain(batch, &mut out);
    out.into()
}

/// Encodes borrowed commands into the same bytes as [`encode_batch`].
#[must_use]
pub fn encode_commands(time: LogTime, commands: &[&Command]) -> Bytes {
    let mut out = Vec::with_capacity(64 + commands.iter().map(|command| size_hint(command)).sum::<usize>());
    out.push(VERSION);
    // The same fields in the same order as in `Batch`.
    encode_plain(&(time, commands), &mut out);
    out.into()
}

/// The approximate encoded size of a command, for reserving capacity.
fn size_hint(command: &Command) -> usize {
    let fixed = if matches!(command.verb, Verb::Claim(_)) { 128 } else { 48 };
    fixed + variable_bytes(command)
}

/// The maximum encoded size of all fixed-length fields of a command and of the length prefixes of the others, bytes.
const FIXED_BYTES_MAX: usize = 256;

/// The maximum encoded size of a revision and the one that it expects, bytes.
const REVISION_BYTES_MAX: usize = 20;

/// How much the fixed-length fields of an import may exceed [`FIXED_BYTES_MAX`], bytes.
const IMPORT_BYTES_MAX: usize = 64;

/// An upper bound on the encoded size of a command in an entry, bytes; close to the real size.
#[must_use]
pub fn command_bytes_max(command: &Command) -> usize {
    FIXED_BYTES_MAX + variable_bytes(command)
}

/// The size of a command's variable-length fields, bytes.
fn variable_bytes(command: &Command) -> usize {
    let of_verb = match &command.verb {
        Verb::Claim(claim) => {
            let label = claim.label.as_ref().map_or(0, |label| label.as_str().len());
            let trace = claim.trace.as_ref().map_or(0, |trace| trace.as_str().len());
            let fields = claim.fields.entries().iter().map(|field| field.name.len() + field.digest.len() + 2);
            let gaps = claim.gaps.as_ref().map_or(0, encoded_bytes);
            let flow = if claim.holder.is_some() || claim.flow.is_some() {
                encoded_bytes(&(&claim.holder, claim.flow))
            } else {
                0
            };
            label
                + trace
                + flow
                + gaps
                + fields.sum::<usize>()
                + claim.revision.map_or(0, |_| REVISION_BYTES_MAX)
        }
        Verb::Renew(renew) => renew.checkpoint.as_ref().map_or(0, Blob::len),
        Verb::Complete(complete) => outcome_bytes(&complete.outcome),
        Verb::Release(release) | Verb::ReleaseUnknown(release) => {
            release.reason.as_ref().map_or(0, |reason| reason.as_str().len())
        }
        Verb::Resolve(resolve) => {
            resolve.verdict.outcome().map_or(0, outcome_bytes) + resolve.reason.as_str().len()
        }
        Verb::Forget(forget) => forget.reason.as_str().len(),
        Verb::Import(import) => import_bytes(import),
        Verb::GiveUp(_) | Verb::Protect(_) => 0,
        Verb::ResolveSeen(verdict) => encoded_bytes(verdict),
        Verb::Step(step) => encoded_bytes(step),
        Verb::ResolveFlow(verdict) => encoded_bytes(verdict),
        Verb::Split(verb) => encoded_bytes(verb),
        Verb::Region(RegionVerb::Merge(merge)) => encoded_bytes(&merge.record),
        Verb::Region(RegionVerb::SetRoutes(table)) => encoded_bytes(table),
        Verb::Region(RegionVerb::Store(store)) => store.value.len(),
        Verb::Region(RegionVerb::SettleSeen(verdict)) => encoded_bytes(verdict),
        Verb::Region(
            RegionVerb::Drop(_)
            | RegionVerb::Clear(_)
            | RegionVerb::ClearImported(_)
            | RegionVerb::DeclareLoss(_)
            | RegionVerb::Acknowledge(_),
        ) => 0,
    };
    command.principal.as_str().len() + command.address.canonical().len() + of_verb
}

fn import_bytes(Import { record, .. }: &Import) -> usize {
    let payload = match &record.state {
        State::Completed(completed) => outcome_bytes(&completed.outcome),
        State::InDoubt(doubt) => doubt.checkpoint.len(),
        State::Claimed(_) | State::Open(_) | State::Spent(_) => 0,
    };
    let label = record.label.as_ref().map_or(0, |label| label.as_str().len());
    IMPORT_BYTES_MAX
        + record.principal.as_str().len()
        + label
        + payload
        + record.flow.as_ref().map_or(0, encoded_bytes)
}

/// For each header, [`Metadata::size_bytes`](hapax_core::Metadata::size_bytes) includes something for the two length
/// prefixes; four more bytes are added, because the length of up to 8 KiB takes three.
fn outcome_bytes(outcome: &Outcome) -> usize {
    outcome.size_bytes() + 4 * outcome.metadata.headers.len()
}

/// Decodes a batch.
///
/// # Errors
/// [`CodecError`] for another version, for bytes that are not a batch, or for more commands than an entry may hold.
pub fn decode_batch(bytes: &[u8]) -> Result<Batch, CodecError> {
    let batch: Batch = decode_plain(versioned(bytes, "a batch")?, "a batch")?;
    if batch.commands.len() > limits::ENTRY_COMMANDS {
        return Err(CodecError::Undecodable("a batch"));
    }
    Ok(batch)
}

/// The log time of an encoded batch, without decoding the rest; `None` if the bytes are not a batch.
#[must_use]
pub fn batch_time(bytes: &[u8]) -> Option<LogTime> {
    // The time is the batch's first field.
    decode_first(versioned(bytes, "a batch").ok()?)
}
