//! Fingerprints over chosen fields of a JSON document.

use super::Digests;
use super::document::{Document, object_of};
use crate::digest::{hmac_sha256, sha256, sha256_of_parts};
use hapax_core::{FieldDigest, Fields, Fingerprint, Invalid};

/// A fingerprint with the digests of its fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Print {
    /// The fingerprint over all chosen fields.
    pub fingerprint: Fingerprint,
    /// The digest of each field.
    pub fields: Fields,
}

impl Print {
    /// Like [`super::json`], with both [forms](hapax_core::forms) of the request in full. A request with more digits than a
    /// double holds then replays results of version 0.1 also when it is [keyed](Self::keyed), and on nodes of that version.
    ///
    /// # Errors
    /// As for [`super::json`].
    pub fn json(text: &[u8]) -> Result<Self, Invalid> {
        Ok(Self::in_full(Digests::of_text(text)?, Fields::default()))
    }

    /// Like [`json_fields`], with both forms in full: see [`Print::json`].
    ///
    /// # Errors
    /// As for [`json_fields`].
    pub fn json_fields(text: &[u8], chosen: &[(&str, &str)]) -> Result<Self, Invalid> {
        let (digests, fields) = choose(text, chosen)?;
        Ok(Self::in_full(digests, fields))
    }

    /// The exact digest of a JSON text, or of its `chosen` fields, without the members that are null. `None` if it has none.
    #[must_use]
    pub fn digest_without_nulls(text: &[u8], chosen: Option<&[(&str, &str)]>) -> Option<[u8; 32]> {
        str::from_utf8(text).ok().filter(|text| text.contains("null"))?;
        let rest = Document::exact(text).ok()?.without_nulls()?;
        chosen.map_or(Some(sha256(&rest)), |chosen| Some(choose(&rest, chosen).ok()?.0.exact))
    }

    /// The fingerprint for a get, which carries no fields: it has both forms of a JSON request, as [`super::json`] does.
    #[must_use]
    pub fn to_get(&self) -> Fingerprint {
        match self.fields.exact() {
            Some(exact) if self.fingerprint.algorithm == Fingerprint::ALGORITHM_SHA256_JSON => {
                Digests { rounded: self.fingerprint.digest, exact: *exact }.paired()
            }
            _ => self.fingerprint,
        }
    }

    fn in_full(digests: Digests, fields: Fields) -> Self {
        Self { fingerprint: digests.first(), fields: fields.with_exact(digests.exact) }
    }

    /// Declares a plain JSON fingerprint to be exact, as those of this module are. Without that, `1` could not be
    /// distinguished from the rounded form of `1.000000000000000001`.
    pub(crate) fn declared_exact(self) -> Self {
        let Self { fingerprint, fields } = self;
        let is_plain =
            fingerprint.algorithm == Fingerprint::ALGORITHM_SHA256_JSON && fields.exact().is_none();
        Self { fingerprint, fields: if is_plain { fields.with_exact(fingerprint.digest) } else { fields } }
    }

    /// Keys the fingerprint (HMAC-SHA-256), for requests with data that can be guessed from a plain digest, such as a
    /// card number. Every service that uses the idempotency key needs the same secret, and a new secret makes every
    /// request a different one.
    ///
    /// ```
    /// use hapax_client::fingerprint::{Print, bytes};
    /// let plain = Print::from(bytes(b"4242 4242 4242 4242"));
    /// assert_eq!(plain.clone().keyed(b"a secret"), plain.clone().keyed(b"a secret"));
    /// assert_ne!(plain.clone().keyed(b"a secret"), plain.keyed(b"another"));
    /// ```
    #[must_use]
    pub fn keyed(self, secret: &[u8]) -> Self {
        let digest = |plain: &[u8; 32]| hmac_sha256(secret, plain);
        let field =
            |field: &FieldDigest| FieldDigest { name: field.name.clone(), digest: digest(&field.digest) };
        let fields: Vec<FieldDigest> = self.fields.entries().iter().map(field).collect();
        let algorithm = Fingerprint::ALGORITHM_OPAQUE;
        Self {
            fingerprint: Fingerprint { algorithm, digest: digest(&self.fingerprint.digest) },
            // The same number of fields, with the same names.
            fields: Fields::new(fields).unwrap_or_default(),
        }
    }
}

impl From<Fingerprint> for Print {
    fn from(fingerprint: Fingerprint) -> Self {
        Self { fingerprint, fields: Fields::default() }
    }
}

/// Computes a fingerprint over chosen fields of a JSON text: `(name, pointer)` with a JSON pointer (RFC 6901) each, at
/// most 16, in any order. It is the fingerprint of the canonical form of the object `{name: value, ...}`; a field
/// missing from the document is left out, which differs from null. Other fields have no influence.
///
/// ```
/// use hapax_client::fingerprint::json_fields;
/// let chosen = [("amount", "/amount"), ("source", "/source/id")];
/// let first = json_fields(br#"{"amount": 1234, "source": {"id": "c1"}, "sent": 1}"#, &chosen)?;
/// let retry = json_fields(br#"{"sent": 2, "source": {"id": "c1"}, "amount": 1234}"#, &chosen)?;
/// let other = json_fields(br#"{"amount": 9999, "source": {"id": "c1"}, "sent": 3}"#, &chosen)?;
/// assert_eq!(first, retry);
/// assert_ne!(first.fingerprint, other.fingerprint);
/// # Ok::<(), hapax_client::Invalid>(())
/// ```
///
/// # Errors
/// [`Invalid`] names `body` as for [`super::json`]; `fields` if there are none or more
/// than 16, a name is empty, longer than 64 bytes or duplicate, a pointer is neither empty nor begins with `/`, or the
/// document has none of the fields.
pub fn json_fields(text: &[u8], chosen: &[(&str, &str)]) -> Result<Print, Invalid> {
    let (digests, fields) = choose(text, chosen)?;
    Ok(Print { fingerprint: digests.paired(), fields })
}

/// The digests of the object of the chosen fields, and of each field.
fn choose(text: &[u8], chosen: &[(&str, &str)]) -> Result<(Digests, Fields), Invalid> {
    if chosen.is_empty() {
        return Err(Invalid::new("fields", "none is chosen"));
    }

    // Each field may cost a digest of the whole document.
    Fields::new(
        chosen.iter().map(|(name, _)| FieldDigest { name: (*name).to_owned(), digest: [0; 32] }).collect(),
    )?;
    let document = Document::exact(text)?;
    let mut object = Vec::new();
    let mut digests = Vec::new();
    for (name, pointer) in chosen {
        if !pointer.is_empty() && !pointer.starts_with('/') {
            return Err(Invalid::new("fields", "a pointer does not begin with /"));
        }
        if [Fields::EXACT, Fields::WITHOUT_NULLS].contains(name) || name.starts_with(Fields::TYPES) {
            return Err(Invalid::new(
                "fields",
                "the names hapax:exact, hapax:without-nulls and hapax:types:… are reserved",
            ));
        }
        let value = document.pointer(pointer);
        // An absent field has the digest of no bytes; no value has an empty form.
        let digest = sha256(value.map_or(&[], |value| value.0));
        digests.push(FieldDigest { name: (*name).to_owned(), digest });
        object.extend(value.map(|value| (*name, value)));
    }
    let fields = Fields::new(digests)?;
    // After a typo or a changed schema, all requests would have one fingerprint and get each other's results.
    if object.is_empty() {
        return Err(Invalid::new("fields", "the request has none of them"));
    }
    let exact = sha256_of_parts(object_of(object));
    Ok((Digests::of(exact, document, || rounded_digest(text, chosen)), fields))
}

fn rounded_digest(text: &[u8], chosen: &[(&str, &str)]) -> Result<[u8; 32], Invalid> {
    let document = Document::rounded(text)?;
    let present = chosen.iter().filter_map(|(name, pointer)| Some((*name, document.pointer(pointer)?)));
    let members = present.map(|(name, value)| Ok((name, value.within_limits()?)));
    Ok(sha256_of_parts(object_of(members.collect::<Result<_, Invalid>>()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHOSEN: [(&str, &str); 2] = [("amount", "/amount"), ("source", "/source/id")];

    fn print(text: &str) -> Print {
        json_fields(text.as_bytes(), &CHOSEN).expect("within the limits")
    }

    #[test]
    fn only_what_is_chosen_matters_and_each_field_by_itself() {
        let base = print(r#"{"amount": 10, "source": {"id": "c"}, "noise": [1]}"#);
        assert_eq!(base, print(r#"{"source": {"id": "c", "more": 1}, "amount": 10.0}"#));
        let other = print(r#"{"amount": 11, "source": {"id": "c"}}"#);
        assert_ne!(base.fingerprint, other.fingerprint);
        let differs: Vec<&str> = (base.fields.as_slice().iter().zip(other.fields.as_slice()))
            .filter(|(a, b)| a.digest != b.digest)
            .map(|(a, _)| a.name.as_str())
            .collect();
        assert_eq!(differs, ["amount"]);
    }

    #[test]
    fn absent_null_and_swapped_are_three_things() {
        let absent = print(r#"{"amount": 10}"#);
        let null = print(r#"{"amount": 10, "source": {"id": null}}"#);
        assert_ne!(absent, null);
        assert_ne!(absent.fields, null.fields);
        let swapped = print(r#"{"amount": "c", "source": {"id": 10}}"#);
        assert_ne!(swapped.fingerprint, print(r#"{"amount": 10, "source": {"id": "c"}}"#).fingerprint);
    }

    #[test]
    fn the_order_of_choosing_does_not_change_the_fingerprint() {
        let text = br#"{"amount": 10, "source": {"id": "c"}}"#;
        let turned = json_fields(text, &[CHOSEN[1], CHOSEN[0]]).expect("within the limits");
        assert_eq!(turned.fingerprint, print(r#"{"amount": 10, "source": {"id": "c"}}"#).fingerprint);
    }

    #[test]
    fn a_bad_choice_is_refused_by_name() {
        let names: Vec<String> = (0..17).map(|i| format!("f{i}")).collect();
        let many: Vec<(&str, &str)> = names.iter().map(|name| (name.as_str(), "/a")).collect();
        for chosen in [&[][..], &[("a", "a")], &[("", "/a")], &[("a", "/a"), ("a", "/b")], &many] {
            assert_eq!(json_fields(br#"{"a":1}"#, chosen).map_err(|e| e.field), Err("fields"));
        }
        assert_eq!(json_fields(br#"{"payment":{"amount":1}}"#, &CHOSEN).map_err(|e| e.field), Err("fields"));
        assert_eq!(json_fields(b"{", &[("a", "/a")]).map_err(|e| e.field), Err("body"));
    }

    #[test]
    fn the_form_is_frozen() {
        // A changed form would make every retry across an upgrade a mismatch.
        let print = print(r#"{"amount": 10, "source": {"id": "c"}}"#);
        assert_eq!(print.fingerprint.digest, sha256(br#"{"amount":10,"source":"c"}"#));
        assert_eq!(print.fingerprint.algorithm, Fingerprint::ALGORITHM_SHA256_JSON);
        assert_eq!(print.fields.as_slice()[1].digest, sha256(br#""c""#));
    }
}
