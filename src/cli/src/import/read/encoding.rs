//! The encoding of a file, and its text as UTF-8.
//!
//! Contract: keys are bytes, so the encoding is decided on the whole file, and a file that fits none well is refused.
//! Nothing is replaced: what cannot be decoded becomes a byte that is not UTF-8, which makes its row a bad one.
//! `encoding_rs_io` would put U+FFFD there, and so make one key of two.

use super::lines::Lines;
use super::source::{BUFFER_BYTES, Source};
use anyhow::bail;
use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use std::io::{self, BufRead, BufReader, Read};

/// The characters of the bytes 0x80 to 0x9f that Western text has. The others are letters in other encodings.
const WESTERN_SIGNS: &[u8] = b"\x80\x84\x85\x8a\x8c\x91\x92\x93\x94\x95\x96\x97\x99\x9c";

/// How a file's bytes stand for text.
#[derive(Clone, Copy, Debug)]
pub(super) struct Charset {
    pub(super) encoding: &'static Encoding,
    /// Whether only the look of the text speaks for it.
    pub(super) is_guess: bool,
}

/// Parses the name of an encoding.
pub(crate) fn named(label: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(label.as_bytes())
        .ok_or_else(|| "not an encoding, such as utf-8, utf-16le, windows-1252 or shift_jis".to_owned())
}

impl Charset {
    /// The encoding of a file. A byte order mark counts more than what is `stated`.
    pub(super) fn of(source: &Source, stated: Option<&'static Encoding>) -> anyhow::Result<Self> {
        let mut start = Vec::new();
        source.pass().take(4).read_to_end(&mut start)?;
        let known = match start[..] {
            [0xff, 0xfe, 0, 0] | [0, 0, ..] | [_, 0, 0, 0] => {
                bail!("it is UTF-32, or no text: save it as UTF-8")
            }
            [1..=0x7f, 0, 1..=0x7f, 0] => stated.or(Some(UTF_16LE)),
            [0, 1..=0x7f, 0, 1..=0x7f] => stated.or(Some(UTF_16BE)),
            _ => Encoding::for_bom(&start).map(|(encoding, _)| encoding).or(stated),
        };
        known.map_or_else(|| Self::by_content(source), |encoding| Ok(Self { encoding, is_guess: false }))
    }

    fn by_content(source: &Source) -> anyhow::Result<Self> {
        let mut lines = Self { encoding: UTF_8, is_guess: false }.lines(source);
        let (mut line, mut utf_8, mut other, mut foreign) = (Vec::new(), None, None, None);
        while let Some(read) = lines.append_to(&mut line)? {
            if read.is_whole && !line.is_ascii() {
                if line.utf8_chunks().any(|chunk| !chunk.valid().is_ascii()) {
                    utf_8.get_or_insert(read.number);
                }
                if str::from_utf8(&line).is_err() {
                    other.get_or_insert(read.number);
                    foreign = foreign.or((!is_western(&line)).then_some(read.number));
                }
            }
            line.clear();
        }
        match (other, utf_8, foreign) {
            (None, ..) => Ok(Self { encoding: UTF_8, is_guess: false }),
            (Some(other), Some(utf_8), _) => bail!(
                "line {other} is not UTF-8, but line {utf_8} has characters of UTF-8: name the encoding with \
                 --encoding; with utf-8, rows that are not can be skipped"
            ),
            (Some(_), None, Some(line)) => bail!(
                "line {line} is not UTF-8, and does not look like Windows-1252: name the encoding with --encoding, \
                 such as windows-1252, windows-1251, macintosh or shift_jis"
            ),
            (Some(_), None, None) => Ok(Self { encoding: WINDOWS_1252, is_guess: true }),
        }
    }

    /// Starts a pass over the lines, in UTF-8.
    pub(super) fn lines(self, source: &Source) -> Lines {
        let bytes = BufReader::with_capacity(BUFFER_BYTES, source.pass());
        if self.encoding == UTF_8 {
            return Lines::new(Box::new(bytes), source.long_lines());
        }
        let decoded = Decoded { bytes, decoder: Some(self.encoding.new_decoder_with_bom_removal()) };
        Lines::new(Box::new(BufReader::with_capacity(BUFFER_BYTES, decoded)), source.long_lines())
    }
}

/// Western words have few accents in a row; in other scripts every letter is beyond ASCII.
fn is_western(line: &[u8]) -> bool {
    let is_odd = |byte: &u8| (0x80..0xa0).contains(byte) && !WESTERN_SIGNS.contains(byte);
    !line.iter().any(is_odd) && line.split(u8::is_ascii).all(|run| run.len() < 4)
}

/// Text in another encoding, as UTF-8. Reads need room for several characters.
struct Decoded<R> {
    bytes: R,
    /// `None` after the end.
    decoder: Option<Decoder>,
}

impl<R: BufRead> Read for Decoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let room = buffer.len() - 1;
        while let Some(decoder) = &mut self.decoder {
            let input = self.bytes.fill_buf()?;
            let is_last = input.is_empty();
            let (result, read, mut written) =
                decoder.decode_to_utf8_without_replacement(input, &mut buffer[..room], is_last);
            self.bytes.consume(read);
            match result {
                DecoderResult::Malformed(..) => {
                    buffer[written] = 0xff;
                    written += 1;
                }
                DecoderResult::InputEmpty if is_last => self.decoder = None,
                DecoderResult::InputEmpty | DecoderResult::OutputFull => {}
            }
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }
}
