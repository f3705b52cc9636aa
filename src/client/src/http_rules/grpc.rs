//! gRPC and gRPC-Web, which answer 200 to failed calls too: their outcome is in `grpc-status`.
//!
//! gRPC over HTTP/2 cannot be protected, because its requests may be streams. gRPC-Web can: its request is one
//! message, and its status is in the headers or in the last frame of the body.

use super::media_type;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use http::request::Parts;
use http::{HeaderMap, Version};
use std::borrow::Cow;
use std::io::Read as _;

const STATUS: &str = "grpc-status";
/// The flag of a frame that holds trailers.
const FLAG_TRAILERS: u8 = 0x80;
/// The flag of a compressed frame.
const FLAG_COMPRESSED: u8 = 0x01;
/// How much of a compressed frame of trailers is decoded, bytes.
const TRAILERS_BYTES: u64 = 64 * 1024;

/// How a call ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Status {
    /// The status code; `None` if the response has none, or several different ones.
    pub(crate) code: Option<u8>,
    /// Whether the service sent a message, and so had started.
    pub(crate) has_message: bool,
}

/// Whether a request is gRPC itself, and not gRPC-Web.
pub(crate) fn is_native(request: &Parts) -> bool {
    let essence = media_type(&request.headers);
    let is_grpc = essence == b"application/grpc" || essence.starts_with(b"application/grpc+");
    is_grpc && request.version == Version::HTTP_2
}

/// Whether the answer to a request with these headers must have a status. Not so for a type that ends in `+json`, which
/// a service may read and answer as plain JSON.
pub(crate) fn expects_status(request: &HeaderMap) -> bool {
    let essence = media_type(request);
    essence.starts_with(b"application/grpc") && !essence.ends_with(b"+json")
}

/// The status of a response, as far as `whole` body and trailers are known; `None` if it is not gRPC.
pub(crate) fn status_of(
    headers: &HeaderMap,
    whole: Option<(&[u8], Option<&HeaderMap>)>,
    is_expected: bool,
) -> Option<Status> {
    let essence = media_type(headers);
    let is_typed = essence.starts_with(b"application/grpc");
    if !is_expected && !is_typed {
        return None;
    }
    let (body, trailers) = whole.unwrap_or_default();
    let frames = match essence.starts_with(b"application/grpc-web-text") {
        true => from_base64(body).unwrap_or_default().into(),
        false => Cow::Borrowed(body),
    };
    let (last, has_message) = last_frame(&frames);
    let lines = std::iter::once(headers).chain(trailers).flat_map(|map| map.get_all(STATUS));
    let in_frame = last.split(|byte| *byte == b'\n').filter_map(|line| {
        let (name, value) = line.split_at(line.iter().position(|byte| *byte == b':')?);
        name.trim_ascii().eq_ignore_ascii_case(STATUS.as_bytes()).then_some(&value[1..])
    });
    let parse = |text: &[u8]| std::str::from_utf8(text.trim_ascii()).ok()?.parse::<u8>().ok();
    let mut codes = lines.map(http::HeaderValue::as_bytes).chain(in_frame).map(parse);
    let code = codes.next().flatten().filter(|first| codes.all(|other| other == Some(*first)));
    Some(Status { code, has_message })
}

/// Decodes each group of four by itself: a service pads wherever it flushes.
fn from_base64(text: &[u8]) -> Option<Vec<u8>> {
    let digits: Vec<u8> = text.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let mut bytes = Vec::with_capacity(digits.len());
    for group in digits.chunks(4) {
        let mut padded = [b'='; 4];
        padded[..group.len()].copy_from_slice(group);
        STANDARD.decode_vec(padded, &mut bytes).ok()?;
    }
    Some(bytes)
}

/// The trailers in the last frame, empty if there are none, and whether a message precedes them.
fn last_frame(mut frames: &[u8]) -> (Cow<'_, [u8]>, bool) {
    let mut has_message = false;
    while let Some(([flags, length @ ..], rest)) = frames.split_first_chunk::<5>()
        && let Some((frame, rest)) = rest.split_at_checked(u32::from_be_bytes(*length) as usize)
    {
        if flags & FLAG_TRAILERS != 0 && rest.is_empty() {
            if flags & FLAG_COMPRESSED == 0 {
                return (frame.into(), has_message);
            }
            let mut text = Vec::new();
            let read = GzDecoder::new(frame).take(TRAILERS_BYTES).read_to_end(&mut text);
            return (read.map(|_| text).unwrap_or_default().into(), has_message);
        }
        (has_message, frames) = (true, rest);
    }
    (Cow::default(), has_message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::header::CONTENT_TYPE;
    use std::io::Write as _;

    fn frame(flags: u8, bytes: &[u8]) -> Vec<u8> {
        [&[flags][..], &u32::try_from(bytes.len()).expect("short").to_be_bytes(), bytes].concat()
    }

    fn code(content_type: &'static str, header: Option<&'static str>, body: &[u8]) -> Option<u8> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, http::HeaderValue::from_static(content_type));
        if let Some(code) = header {
            headers.insert(STATUS, http::HeaderValue::from_static(code));
        }
        status_of(&headers, Some((body, None)), false).expect("gRPC").code
    }

    #[test]
    fn the_status_is_in_the_headers_or_the_last_frame() {
        const WEB: &str = "Application/GRPC-Web+proto";
        let (message, last) = (frame(0, b"grpc-status: 0"), frame(0x80, b"a: b\r\nGrpc-Status: 9\r\n"));
        assert_eq!(code(WEB, Some("4"), b""), Some(4));
        assert_eq!(code(WEB, None, &[&message[..], &last].concat()), Some(9));
        assert_eq!(code(WEB, None, &message), None, "a message is not a status");
        assert_eq!(code(WEB, None, &last[..last.len() - 1]), None, "the frame is cut off");
        assert_eq!(code(WEB, None, &[&last[..], &message].concat()), None, "it is not the last");
        assert_eq!(code(WEB, Some("0"), &last), None, "they disagree");
        assert_eq!(code(WEB, Some("ok"), b""), None);

        let flushed = STANDARD.encode(&message) + &STANDARD.encode(&last);
        assert!(flushed.trim_end_matches('=').contains('='));
        assert_eq!(code("application/grpc-web-text", None, flushed.as_bytes()), Some(9));

        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(b"grpc-status:0").expect("memory");
        assert_eq!(code(WEB, None, &frame(0x81, &encoder.finish().expect("memory"))), Some(0));
    }
}
