//! The W3C trace context that a call may carry.
//!
//! Contract: a value always has a trace id and a span id that are not zero. Text that is no valid `traceparent` is
//! treated as absent, as the standard requires: a broken header never fails a call.

use std::fmt;

/// The flag that says that the caller records this trace.
const SAMPLED: u8 = 1;
/// The length of a `traceparent` of version 0, and of the part that later versions share with it.
const TEXT_BYTES: usize = 55;

/// A caller's trace, and its span that makes the call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TraceParent {
    trace_id: [u8; 16],
    span_id: [u8; 8],
    flags: u8,
}

impl TraceParent {
    /// Its length on the wire.
    pub const BYTES: usize = 25;

    /// The context of a span; `None` if an id is zero.
    #[must_use]
    pub fn new(trace_id: [u8; 16], span_id: [u8; 8], flags: u8) -> Option<Self> {
        (trace_id != [0; 16] && span_id != [0; 8]).then_some(Self { trace_id, span_id, flags })
    }

    /// Parses the value of a `traceparent` header.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (known, rest) = text.trim_matches([' ', '\t']).split_at_checked(TEXT_BYTES)?;
        let mut parts = known.split('-');
        let [version] = hex(parts.next()?)?;
        let (trace_id, span_id, [flags]) = (hex(parts.next()?)?, hex(parts.next()?)?, hex(parts.next()?)?);
        // A later version may add fields.
        let is_whole = rest.is_empty() || (version > 0 && rest.starts_with('-'));
        Self::new(trace_id, span_id, flags).filter(|_| version != 0xff && is_whole)
    }

    /// Reads what [`TraceParent::to_bytes`] gives.
    #[must_use]
    pub fn from_bytes(bytes: &[u8; Self::BYTES]) -> Option<Self> {
        let (trace_id, rest) = bytes.split_first_chunk()?;
        let (span_id, flags) = rest.split_first_chunk()?;
        Self::new(*trace_id, *span_id, *flags.first()?)
    }

    /// The trace id, the span id and the flags.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; Self::BYTES] {
        let mut bytes = [self.flags; Self::BYTES];
        bytes[..16].copy_from_slice(&self.trace_id);
        bytes[16..24].copy_from_slice(&self.span_id);
        bytes
    }

    /// The id of the trace.
    #[must_use]
    pub fn trace_id(&self) -> [u8; 16] {
        self.trace_id
    }

    /// The id of the trace as tracing systems show it: 32 hex digits.
    #[must_use]
    pub fn trace_id_text(&self) -> String {
        format!("{:032x}", u128::from_be_bytes(self.trace_id))
    }

    /// The id of the caller's span.
    #[must_use]
    pub fn span_id(&self) -> [u8; 8] {
        self.span_id
    }

    /// The trace flags.
    #[must_use]
    pub fn flags(&self) -> u8 {
        self.flags
    }

    /// Whether the caller records this trace.
    #[must_use]
    pub fn is_sampled(&self) -> bool {
        self.flags & SAMPLED != 0
    }
}

impl fmt::Display for TraceParent {
    /// As the value of a `traceparent` header.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (trace, span) = (u128::from_be_bytes(self.trace_id), u64::from_be_bytes(self.span_id));
        write!(f, "00-{trace:032x}-{span:016x}-{:02x}", self.flags)
    }
}

/// Exactly `N` bytes, from lower-case hex digits.
fn hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    let digit = |byte: u8| match byte {
        b'0'..=b'9' => Some(byte - b'0'),
        b'a'..=b'f' => Some(byte - b'a' + 10),
        _ => None,
    };
    if text.len() != 2 * N {
        return None;
    }
    let mut bytes = [0; N];
    for (byte, [high, low]) in bytes.iter_mut().zip(text.as_bytes().as_chunks().0) {
        *byte = digit(*high)? << 4 | digit(*low)?;
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "00-0123456789abcdef00000000000000ff-00000000000000a1-01";

    #[test]
    fn text_and_bytes_give_the_same_context_back() {
        let parent = TraceParent::parse(TEXT).unwrap();
        assert!(parent.is_sampled());
        assert_eq!((parent.to_string().as_str(), parent.trace_id_text().as_str()), (TEXT, &TEXT[3..35]));
        assert_eq!(TraceParent::from_bytes(&parent.to_bytes()), Some(parent));
        assert_eq!(TraceParent::parse(&format!("cc{}-more", &TEXT[2..])), Some(parent), "a later version");
    }

    #[test]
    fn an_invalid_header_is_no_context() {
        let invalid = [
            String::new(),
            TEXT.to_uppercase(),
            format!("{TEXT}-more"),
            format!("ff{}", &TEXT[2..]),
            format!("cc{}more", &TEXT[2..]),
            TEXT.replace("00000000000000a1", "0000000000000000"),
            TEXT.replace("0123456789abcdef00000000000000ff", &"0".repeat(32)),
            TEXT.replace("-01", "-é"),
            TEXT[..54].to_owned() + "é",
        ];
        for text in invalid {
            assert_eq!(TraceParent::parse(&text), None, "{text}");
        }
    }
}
