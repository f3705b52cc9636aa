//! The fingerprint of an HTTP request, in two forms.
//!
//! The [`first`] form is the claim's fingerprint, which every version computes and compares. The exact form travels
//! among the claim's fields, and decides if the record has one too. It consists of named parts: method (with its
//! overrides), host, path, query, chosen headers, and the [`body`] or its chosen members. The other fields are the
//! digests of these parts, so that a mismatch names those that differ.
//!
//! Both forms are frozen: a change would make every retry across an upgrade a mismatch.

mod body;
mod first;
mod multipart;
#[cfg(test)]
mod tests;

pub(crate) use body::decoded as decoded_body;
pub(crate) use first::without_port;

use super::{Place, method, parameters};
use crate::digest::sha256;
use crate::fingerprint::Print;
use hapax_core::limits::{FIELD_NAME_BYTES, FIELDS};
use hapax_core::{FieldDigest, Fields};
use http::header::{HOST, HeaderName};
use http::request::Parts;
use http::{HeaderValue, Uri};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;

/// The fields left for chosen headers and members, after the exact form and the six that may always be needed.
const CHOSEN_FIELDS: usize = FIELDS - 7;

/// The members of a JSON body that are compared, as JSON pointers (RFC 6901). A body that is not JSON is compared as a
/// whole.
#[derive(Clone, Debug)]
pub(crate) enum Members {
    All,
    Only(Vec<String>),
    Ignore(Vec<String>),
}

/// What counts in the requests of one layer.
#[derive(Clone, Debug)]
pub(crate) struct Rules {
    pub(crate) members: Members,
    pub(crate) headers: Vec<HeaderName>,
}

/// The SHA-256 of a body that is too large to reach a node, as an extension of its request.
#[derive(Clone, Copy, Debug)]
pub struct BodyDigest(pub [u8; 32]);

/// What identifies a request.
#[derive(Clone, Debug)]
pub(crate) struct Identity {
    /// Both forms and the digests of the parts, as they are claimed.
    pub(crate) print: Print,
    /// The exact form.
    pub(crate) exact: [u8; 32],
    /// Why the whole body counts, although members are chosen or ignored.
    pub(crate) fallback: Option<&'static str>,
    /// The members and headers that the rules name.
    pub(crate) places: Vec<Place>,
}

impl Identity {
    /// That of a delivery of a webhook. Senders change timestamps and counters between two deliveries, so only its `path`
    /// counts, if that is given. It is the exact form, so a record without one matches any path.
    pub(crate) fn of_delivery(path: Option<&str>) -> Self {
        let fingerprint = crate::fingerprint::bytes(b"webhook");
        let exact = path.map(|path| digest_of([b"webhook", &path_of(path)[..]]));
        let fields = exact.into_iter().fold(Fields::default(), Fields::with_exact);
        Self {
            print: Print { fingerprint, fields },
            exact: fingerprint.digest,
            fallback: None,
            places: Vec::new(),
        }
    }
}

/// Digests by name. A chosen header or member that the request lacks has none.
type Chosen = BTreeMap<String, Option<[u8; 32]>>;

/// Identifies a request. A compressed body is decoded up to `limit` bytes.
pub(crate) fn identify(request: &Parts, body: &[u8], rules: &Rules, limit: usize) -> Identity {
    let overrides = method::overrides(request);
    let methods = std::iter::once(&request.method).chain(&overrides);
    let mut query = parameters::decode(request.uri.query().unwrap_or_default().as_bytes());
    query.retain(|parameter| method::named_by(parameter).is_none());
    let target = [
        ("method", digest_of(methods.map(http::Method::as_str))),
        ("host", sha256(&host_of(request))),
        ("path", sha256(&path_of(request.uri.path()))),
        ("query", sha256(&parameters::canonical(query))),
    ];
    let headers = headers_of(request, &rules.headers);
    let digest = request.extensions.get::<BodyDigest>();
    let body::Content { whole, members, fallback, mut places } = match digest {
        Some(digest) => body::content_by(digest, &rules.members),
        None => body::content_of(request, body, &rules.members, limit),
    };
    places.extend(rules.headers.iter().map(|name| Place {
        option: "fingerprint_headers",
        name: name.to_string(),
        is_present: request.headers.contains_key(name),
    }));

    let parts = [digest_of_chosen(&headers), digest_of_chosen(&members), whole];
    let exact = digest_of(target.iter().map(|(_, digest)| digest).chain(&parts));

    let mut fields: Vec<FieldDigest> = target.map(|(name, digest)| field(name, digest)).into();
    let mut room = CHOSEN_FIELDS;
    let other_members = name_each(members, "/", &mut room, &mut fields);
    fields.push(field("body", digest_of([whole, digest_of_chosen(&other_members)])));
    let other_headers = name_each(headers, "header:", &mut room, &mut fields);
    if !other_headers.is_empty() {
        fields.push(field("headers", digest_of_chosen(&other_headers)));
    }
    let fields = Fields::new(fields).expect("the names are few, short and distinct").with_exact(exact);
    let fingerprint = first::fingerprint_of(request, digest.map_or(body, |it| &it.0), &rules.members);
    Identity { print: Print { fingerprint, fields }, exact, fallback, places }
}

/// Whether the fields of a mismatch leave it possible that the request follows a redirect. A policy may hide them all.
pub(crate) fn may_differ_in_target(fields: &[String]) -> bool {
    fields.is_empty() || fields.iter().any(|name| ["host", "path", "query"].contains(&name.as_str()))
}

/// The target of a request in its exact form: without scheme and port.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    host: Vec<u8>,
    uri: Uri,
}

impl Target {
    pub(crate) fn of(request: &Parts) -> Self {
        Self { host: host_of(request), uri: request.uri.clone() }
    }

    /// Neither part has a line break.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        [&self.host[..], b"\n", self.uri.to_string().as_bytes()].concat()
    }

    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let mut parts = bytes.splitn(2, |byte| *byte == b'\n');
        Some(Self { host: parts.next()?.to_vec(), uri: parts.next()?.try_into().ok()? })
    }

    /// Whether a `Location`, absolute or relative, names this target.
    pub(crate) fn is_named_by(&self, location: &str) -> bool {
        let location = location.split('#').next().unwrap_or_default();
        let path = self.uri.path();
        let absolute = match location.as_bytes() {
            [] => return true,
            [b'/', b'/', ..] => format!("http:{location}"),
            [b'/', ..] => location.to_owned(),
            [b'?', ..] => format!("{path}{location}"),
            _ if location.split(['/', '?']).next().is_some_and(|first| first.ends_with(':')) => {
                location.to_owned()
            }
            _ => {
                let directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
                format!("{directory}/{}", location.trim_start_matches("./"))
            }
        };
        let Ok(named) = absolute.parse::<Uri>() else { return false };
        let query =
            |uri: &Uri| parameters::canonical(parameters::decode(uri.query().unwrap_or_default().as_bytes()));
        named.host().is_none_or(|host| host.as_bytes().eq_ignore_ascii_case(&self.host))
            && path_of(named.path()) == path_of(path)
            && query(&named) == query(&self.uri)
    }
}

fn field(name: &str, digest: [u8; 32]) -> FieldDigest {
    FieldDigest { name: name.to_owned(), digest }
}

/// Gives chosen parts a field each while there is room. Returns those that got none.
fn name_each(mut chosen: Chosen, prefix: &str, room: &mut usize, fields: &mut Vec<FieldDigest>) -> Chosen {
    chosen.retain(|name, digest| {
        // The prefix keeps a malformed pointer from taking the name of another field.
        let is_named = *room > 0 && name.len() <= FIELD_NAME_BYTES && name.starts_with(prefix);
        if is_named {
            *room -= 1;
            fields.push(field(name, digest.unwrap_or_default()));
        }
        !is_named
    });
    chosen
}

/// The digest of a list. Each item is preceded by its length, so that no two lists have the same bytes.
pub(crate) fn digest_of<T: AsRef<[u8]>>(items: impl IntoIterator<Item = T>) -> [u8; 32] {
    let mut hash = Sha256::new();
    for item in items {
        hash.update((item.as_ref().len() as u64).to_be_bytes());
        hash.update(item);
    }
    hash.finalize().into()
}

/// Absent parts add nothing: choosing another header does not change the requests that lack it.
fn digest_of_chosen(chosen: &Chosen) -> [u8; 32] {
    let present = chosen.iter().filter_map(|(name, digest)| Some([name.as_bytes(), digest.as_ref()?]));
    digest_of(present.flatten())
}

fn headers_of(request: &Parts, names: &[HeaderName]) -> Chosen {
    let of = |name: &HeaderName| {
        let digest = request.headers.contains_key(name).then(|| digest_of(request.headers.get_all(name)));
        (format!("header:{name}"), digest)
    };
    names.iter().map(of).collect()
}

fn host_of(request: &Parts) -> Vec<u8> {
    without_port(host_as_sent(request)).to_ascii_lowercase()
}

pub(crate) fn host_as_sent(request: &Parts) -> &[u8] {
    match request.uri.authority() {
        Some(authority) => authority.as_str().as_bytes(),
        None => request.headers.get(HOST).map_or(&b""[..], HeaderValue::as_bytes),
    }
}

/// The path with its escapes in one spelling. An escaped `/` or `;` stays data, and so differs from the delimiter.
fn path_of(path: &str) -> Vec<u8> {
    let mut canonical = Vec::with_capacity(path.len());
    for piece in path.split_inclusive(['/', ';']) {
        let (data, delimiter) = piece.split_at(piece.trim_end_matches(['/', ';']).len());
        parameters::escape(percent_encoding::percent_decode_str(data), &mut canonical);
        canonical.extend_from_slice(delimiter.as_bytes());
    }
    canonical
}
