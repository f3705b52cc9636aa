//! The format of the journal's files: blocks, one after another. Numbers are little-endian.
//!
//! ```text
//! block  magic[4]  checksum:u32  length:u16  flags:u8  since_ms:u64  entries[length]
//! entry  kind:u8  length:u16  body[length]
//! line   address_hash[16]  id:u64  at_ms:u64  until_ms:u64  count:u64
//!        index  ip  trace_id  verb  reply  client  detail          each after its length:u8; empty if there is none
//! loss   cause:u8  answers:u64  from_ms:u64  until_ms:u64
//! ```
//!
//! Contract: each block can be read alone. After damage, a reader searches for the next magic, so damage costs only the
//! blocks that it touches. The checksum is a CRC-32C of the node's key and of all that follows it in the block, so text
//! from a caller cannot pass for a block. A reader skips kinds that it does not know, and bytes after a body's last field.

use super::line::Line;
use super::loss::{Cause, Loss};
use super::recent::Counted;
use hapax_core::Address;
use siphasher::sip128::SipHasher24;
use std::net::IpAddr;
use std::sync::Arc;

/// The first byte is in no UTF-8 text; the last one is the version.
const MAGIC: [u8; 4] = [0xFF, b'H', b'X', 1];
const HEADER_BYTES: usize = 19;
/// A block is full once its entries have this size. An entry has less than 2 KiB, so the length fits its field.
const FULL_BYTES: usize = 16 * 1024;
const FIRST: u8 = 1;
const LAST: u8 = 2;
const LINE: u8 = 1;
const LOSS: u8 = 2;

/// The node's random key.
#[derive(Clone, Copy)]
pub(super) struct Secret(pub(super) [u8; 16]);

impl Secret {
    /// What stands for an address in the files.
    pub(super) fn hash(&self, address: &Address) -> [u8; 16] {
        SipHasher24::new_with_key(&self.0).hash(address.canonical()).as_bytes()
    }

    fn checksum(&self, bytes: &[u8]) -> [u8; 4] {
        crc32c::crc32c_append(crc32c::crc32c(&self.0), bytes).to_le_bytes()
    }
}

/// What a block says about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Head {
    /// This block and those after it have all answers since this time.
    pub(super) since_ms: u64,
    /// It is the first that was written after a start of the node.
    pub(super) is_first: bool,
    /// It is the last before a clean stop.
    pub(super) is_last: bool,
}

/// The entries of a block under construction.
#[derive(Default)]
pub(super) struct Builder(Vec<u8>);

impl Builder {
    pub(super) fn is_full(&self) -> bool {
        self.0.len() >= FULL_BYTES
    }

    pub(super) fn line(&mut self, address_hash: [u8; 16], counted: &Counted) {
        let line = &*counted.line;
        let index = line.index.map(u64::to_le_bytes);
        let ip: &[u8] = match line.from {
            Some(IpAddr::V4(ip)) => &ip.octets(),
            Some(IpAddr::V6(ip)) => &ip.octets(),
            None => &[],
        };
        let optional = [index.as_slice().as_flattened(), ip, line.trace.as_slice().as_flattened()];
        let texts = [&*line.verb, &*line.reply, &*line.client, &*line.detail].map(str::as_bytes);
        self.entry(LINE, |out| {
            out.extend(address_hash);
            out.extend(
                [counted.id, line.at_ms, counted.until_ms, counted.count]
                    .map(u64::to_le_bytes)
                    .as_flattened(),
            );
            for part in optional.into_iter().chain(texts) {
                let length = u8::try_from(part.len()).unwrap_or(u8::MAX);
                out.push(length);
                out.extend(&part[..usize::from(length)]);
            }
        });
    }

    pub(super) fn loss(&mut self, cause: Cause, loss: Loss) {
        self.entry(LOSS, |out| {
            out.push(cause as u8);
            out.extend([loss.answers, loss.from_ms, loss.until_ms].map(u64::to_le_bytes).as_flattened());
        });
    }

    fn entry(&mut self, kind: u8, put_body: impl FnOnce(&mut Vec<u8>)) {
        self.0.extend([kind, 0, 0]);
        let start = self.0.len();
        put_body(&mut self.0);
        let length = length_of(&self.0[start..]);
        self.0[start - 2..start].copy_from_slice(&length);
    }

    /// The block.
    pub(super) fn finish(self, head: Head, secret: &Secret) -> Vec<u8> {
        let flags = u8::from(head.is_first) * FIRST + u8::from(head.is_last) * LAST;
        let checked = [&length_of(&self.0)[..], &[flags], &head.since_ms.to_le_bytes(), &self.0].concat();
        [&MAGIC[..], &secret.checksum(&checked), &checked].concat()
    }
}

fn length_of(bytes: &[u8]) -> [u8; 2] {
    u16::try_from(bytes.len()).unwrap_or(u16::MAX).to_le_bytes()
}

/// An intact block.
pub(super) struct Block<'a> {
    pub(super) head: Head,
    entries: &'a [u8],
}

/// An entry that concerns the reader.
pub(super) enum Entry {
    Line(Counted),
    Loss(Cause, Loss),
}

/// The blocks of a file in order, with `None` for each stretch of bytes that holds no intact block.
pub(super) fn blocks<'a>(mut file: &'a [u8], secret: &'a Secret) -> impl Iterator<Item = Option<Block<'a>>> {
    std::iter::from_fn(move || {
        if file.is_empty() {
            return None;
        }
        let block = Block::at_start_of(file, secret);
        let next = match &block {
            Some(block) => Some(HEADER_BYTES + block.entries.len()),
            None => (1..file.len()).find(|at| Block::at_start_of(&file[*at..], secret).is_some()),
        };
        file = &file[next.unwrap_or(file.len())..];
        Some(block)
    })
}

impl<'a> Block<'a> {
    fn at_start_of(bytes: &'a [u8], secret: &Secret) -> Option<Self> {
        let mut rest = Reader(bytes.strip_prefix(&MAGIC)?);
        let checksum = rest.array()?;
        let checked = rest.0;
        let (length, [flags], since_ms) = (u16::from_le_bytes(rest.array()?), rest.array()?, rest.number()?);
        let entries = rest.bytes(length.into())?;
        let head = Head { since_ms, is_first: flags & FIRST != 0, is_last: flags & LAST != 0 };
        (secret.checksum(&checked[..checked.len() - rest.0.len()]) == checksum)
            .then_some(Self { head, entries })
    }

    /// Its losses, and its lines for one address.
    pub(super) fn entries(&self, address_hash: [u8; 16]) -> impl Iterator<Item = Entry> {
        let mut rest = Reader(self.entries);
        let entries = std::iter::from_fn(move || {
            let ([kind], length) = (rest.array()?, u16::from_le_bytes(rest.array()?));
            Some((kind, rest.bytes(length.into())?))
        });
        entries.filter_map(move |(kind, body)| match kind {
            LINE => Reader(body.strip_prefix(&address_hash)?).line(),
            LOSS => Reader(body).loss(),
            _ => None,
        })
    }
}

/// The bytes that are left to read. Each method returns `None` if there are too few.
struct Reader<'a>(&'a [u8]);

impl<'a> Reader<'a> {
    fn bytes(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    fn array<const BYTES: usize>(&mut self) -> Option<[u8; BYTES]> {
        self.bytes(BYTES)?.try_into().ok()
    }

    fn number(&mut self) -> Option<u64> {
        self.array().map(u64::from_le_bytes)
    }

    fn part(&mut self) -> Option<&'a [u8]> {
        let [length] = self.array()?;
        self.bytes(length.into())
    }

    fn text(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.part()?).into_owned())
    }

    fn line(mut self) -> Option<Entry> {
        let (id, at_ms, until_ms, count) = (self.number()?, self.number()?, self.number()?, self.number()?);
        let (index, ip, trace) = (self.part()?, self.part()?, self.part()?);
        let v4 = <[u8; 4]>::try_from(ip).map(IpAddr::from);
        let line = Line {
            at_ms,
            index: index.try_into().ok().map(u64::from_le_bytes),
            from: v4.or_else(|_| <[u8; 16]>::try_from(ip).map(IpAddr::from)).ok(),
            trace: trace.try_into().ok(),
            verb: self.text()?.into(),
            reply: self.text()?.into(),
            client: self.text()?,
            detail: self.text()?,
        };
        Some(Entry::Line(Counted { id, line: Arc::new(line), count, until_ms }))
    }

    fn loss(mut self) -> Option<Entry> {
        let [cause] = self.array()?;
        let loss = Loss { answers: self.number()?, from_ms: self.number()?, until_ms: self.number()? };
        Some(Entry::Loss(*Cause::ALL.get(usize::from(cause))?, loss))
    }
}
