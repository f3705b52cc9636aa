//! The body of a request in the exact form.
//!
//! A body in gzip or deflate counts as what it decodes to. JSON counts by its value, whatever the content type says:
//! the order of members, whitespace and the spelling of numbers and strings do not matter. A form counts by its
//! parameters or parts. Any other body counts byte by byte.

use super::{BodyDigest, Chosen, Members, digest_of, first, multipart};
use crate::digest::sha256;
use crate::fingerprint::document::Document;
use crate::http_rules::{Place, media_type, parameters};
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use http::header::{CONTENT_ENCODING, CONTENT_TYPE};
use http::request::Parts;
use std::borrow::Cow;
use std::io::Read;

/// The maximum number of encodings of one body that are decoded.
const ENCODINGS_MAX: usize = 2;

/// What counts of a body.
pub(super) struct Content {
    /// The digest of what counts as a whole.
    pub(super) whole: [u8; 32],
    /// The chosen members.
    pub(super) members: Chosen,
    /// Why the whole body counts, although members are chosen or ignored.
    pub(super) fallback: Option<&'static str>,
    /// The members that are chosen or ignored, if the body is JSON.
    pub(super) places: Vec<Place>,
}

/// The content of a body of which only the digest is known.
pub(super) fn content_by(digest: &BodyDigest, members: &Members) -> Content {
    let fallback = (!matches!(members, Members::All)).then_some("it exceeds 1 MiB");
    Content {
        whole: digest_of([b"digest", &digest.0[..]]),
        members: Chosen::new(),
        fallback,
        places: Vec::new(),
    }
}

/// The content of a body that is decoded up to `limit` bytes.
pub(super) fn content_of(request: &Parts, body: &[u8], members: &Members, limit: usize) -> Content {
    let absent: Chosen = match members {
        Members::Only(pointers) => pointers.iter().map(|pointer| (pointer.clone(), None)).collect(),
        Members::All | Members::Ignore(_) => Chosen::new(),
    };
    let as_whole = |whole, why| {
        let is_fallback = !matches!(members, Members::All) && !body.is_empty();
        Content { whole, members: absent.clone(), fallback: is_fallback.then_some(why), places: Vec::new() }
    };
    let decoded = match decoded(request, body, limit) {
        Ok(decoded) => decoded,
        Err(why) => return as_whole(digest_of([b"encoded", &*first::lasting(request, body)]), why),
    };
    let Ok(mut document) = Document::exact(&decoded) else {
        return as_whole(other(request, &decoded), "it is not JSON, repeats a name, or is nested too deep");
    };
    let places = places_in(&document, members);
    match members {
        Members::All => {}
        Members::Ignore(pointers) => pointers.iter().for_each(|pointer| document.remove(pointer)),
        Members::Only(pointers) => {
            let of = |it: &String| (it.clone(), document.pointer(it).map(|value| sha256(value.0)));
            let members: Chosen = pointers.iter().map(of).collect();
            // Otherwise all requests without any chosen member would be the same.
            if members.values().all(Option::is_none) {
                return Content {
                    places,
                    ..as_whole(text(document.root().0), "it has none of the chosen members")
                };
            }
            return Content { whole: digest_of([b"members"]), members, fallback: None, places };
        }
    }
    Content { whole: text(document.root().0), members: absent, fallback: None, places }
}

fn places_in(document: &Document, members: &Members) -> Vec<Place> {
    let (option, pointers) = match members {
        Members::All => return Vec::new(),
        Members::Only(pointers) => ("only", pointers),
        Members::Ignore(pointers) => ("ignore", pointers),
    };
    pointers
        .iter()
        .map(|it| Place { option, name: it.clone(), is_present: document.pointer(it).is_some() })
        .collect()
}

fn text(bytes: &[u8]) -> [u8; 32] {
    digest_of([b"text", bytes])
}

/// The digest of a body that is not JSON.
fn other(request: &Parts, body: &[u8]) -> [u8; 32] {
    let essence = media_type(&request.headers);
    let content_type = request.headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    match content_type.and_then(first::boundary) {
        Some(boundary) => multipart::digest(body, boundary, essence == b"multipart/form-data"),
        None if essence == b"application/x-www-form-urlencoded" => {
            text(&parameters::canonical(parameters::decode(body)))
        }
        None => text(body),
    }
}

/// Undoes `Content-Encoding`, or says why that is impossible.
pub(crate) fn decoded<'a>(
    request: &Parts,
    body: &'a [u8],
    limit: usize,
) -> Result<Cow<'a, [u8]>, &'static str> {
    let lines = request.headers.get_all(CONTENT_ENCODING).iter();
    let names = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
    let names = names.map(|name| name.trim_ascii().to_ascii_lowercase());
    let names: Vec<Vec<u8>> = names.filter(|name| !name.is_empty() && name != b"identity").collect();
    if names.len() > ENCODINGS_MAX {
        return Err("it has too many encodings");
    }
    names.iter().rev().try_fold(Cow::Borrowed(body), |encoded, name| match &name[..] {
        b"gzip" | b"x-gzip" => read(MultiGzDecoder::new(&*encoded), limit).map(Cow::Owned),
        b"deflate" => read(ZlibDecoder::new(&*encoded), limit).map(Cow::Owned),
        _ => Err("its encoding is neither gzip nor deflate"),
    })
}

fn read(decoder: impl Read, limit: usize) -> Result<Vec<u8>, &'static str> {
    let mut bytes = Vec::new();
    match decoder.take((limit as u64).saturating_add(1)).read_to_end(&mut bytes) {
        Ok(length) if length <= limit => Ok(bytes),
        Ok(_) => Err("it exceeds the size limit once it is decoded"),
        Err(_) => Err("it cannot be decoded"),
    }
}
