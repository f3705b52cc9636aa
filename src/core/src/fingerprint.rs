//! Request fingerprints: how two requests are recognised as the same.

use crate::error::Invalid;
use crate::limits;
use bincode::{Decode, Encode};

/// A digest of whatever identifies the request to the caller, and the algorithm that computed it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
pub struct Fingerprint {
    /// The algorithm; fingerprints of different algorithms never match.
    pub algorithm: u8,
    /// The digest.
    pub digest: [u8; 32],
}

impl Fingerprint {
    /// The algorithm of [`Fingerprint::EMPTY`].
    pub const ALGORITHM_NONE: u8 = 0;
    /// SHA-256 over the raw bytes.
    pub const ALGORITHM_SHA256_BYTES: u8 = 1;
    /// SHA-256 over canonical JSON.
    pub const ALGORITHM_SHA256_JSON: u8 = 2;
    /// Half of each of two digests of one JSON value: see [`Fingerprint::paired`].
    pub const ALGORITHM_SHA256_JSON_PAIRED: u8 = 130;
    /// An algorithm of the caller's own.
    pub const ALGORITHM_OPAQUE: u8 = 255;
    /// Stands in for a missing fingerprint, if policy allows it to be missing.
    pub const EMPTY: Self = Self { algorithm: Self::ALGORITHM_NONE, digest: [0; 32] };

    /// Both [forms](crate::forms) of a JSON value in one fingerprint: `rounded` is the digest of its canonical form with
    /// numbers as doubles, `exact` the one with numbers as written.
    #[must_use]
    pub fn paired(rounded: &[u8; 32], exact: &[u8; 32]) -> Self {
        let mut digest = *rounded;
        digest[16..].copy_from_slice(&exact[..16]);
        Self { algorithm: Self::ALGORITHM_SHA256_JSON_PAIRED, digest }
    }
}

impl std::fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}", self.algorithm, hex::encode(&self.digest[..4]))
    }
}

/// The digest of one named field of the request.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct FieldDigest {
    /// The field's name as the caller gives it, 1–64 bytes.
    pub name: String,
    /// Its digest.
    pub digest: [u8; 32],
}

/// Up to 16 per-field digests with distinct names, so that a mismatch can name the fields that differ.
///
/// The last entry may be the request's [exact form](crate::forms), under [`Fields::EXACT`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode)]
pub struct Fields(Vec<FieldDigest>);

impl Fields {
    /// The name that is reserved for the exact form.
    pub const EXACT: &str = "hapax:exact";

    /// The start of the name that is reserved for the digest of a request's types. The name of a language follows.
    pub const TYPES: &str = "hapax:types:";

    /// The name that is reserved for the digest of a typed request without its fields that are null.
    pub const WITHOUT_NULLS: &str = "hapax:without-nulls";

    /// Checks count and names.
    ///
    /// # Errors
    /// [`Invalid`] names `fields` if there are too many, or if a name is empty, too long or repeated.
    pub fn new(fields: Vec<FieldDigest>) -> Result<Self, Invalid> {
        if fields.len() > limits::FIELDS {
            return Err(Invalid::new("fields", "more than 16"));
        }
        for (i, field) in fields.iter().enumerate() {
            if field.name.is_empty() || field.name.len() > limits::FIELD_NAME_BYTES {
                return Err(Invalid::new("fields", "a name is empty or longer than 64 bytes"));
            }
            if fields[..i].iter().any(|earlier| earlier.name == field.name) {
                return Err(Invalid::new("fields", "a name is given twice"));
            }
        }
        Ok(Self(fields))
    }

    /// Adds or replaces the digest of the request's exact form. It takes one of the 16 slots: if all are taken, the last
    /// field gives way, and a mismatch does not name that field.
    #[must_use]
    pub fn with_exact(mut self, digest: [u8; 32]) -> Self {
        self.0.retain(|field| field.name != Self::EXACT);
        self.0.truncate(limits::FIELDS - 1);
        self.0.push(FieldDigest { name: Self::EXACT.to_owned(), digest });
        self
    }

    /// Adds or replaces the digest of the request's type names and hidden fields, as this language sees them. It takes a slot
    /// as the exact form does.
    ///
    /// # Errors
    /// [`Invalid`] names `types` unless the language is 1 to 16 lower-case letters.
    pub fn with_types(mut self, language: &str, digest: [u8; 32]) -> Result<Self, Invalid> {
        if !(1..=16).contains(&language.len()) || !language.bytes().all(|it| it.is_ascii_lowercase()) {
            return Err(Invalid::new("types", "names no language of 1 to 16 lower-case letters"));
        }

        self.0.retain(|field| !field.name.starts_with(Self::TYPES));
        if self.0.len() == limits::FIELDS {
            self.0.remove(self.as_slice().len() - 1);
        }
        // It comes first, since the last field gives way to the exact form.
        self.0.insert(0, FieldDigest { name: format!("{}{language}", Self::TYPES), digest });
        Ok(self)
    }

    /// Adds the digest of the request without its fields that are null, unless it has no types. It takes a slot too.
    #[must_use]
    pub fn with_nulls_left_out(mut self, digest: [u8; 32]) -> Self {
        if self.types().is_some() && self.without_nulls().is_none() {
            if self.0.len() == limits::FIELDS {
                self.0.remove(self.as_slice().len() - 1);
            }
            self.0.insert(1, FieldDigest { name: Self::WITHOUT_NULLS.to_owned(), digest });
        }
        self
    }

    /// That digest, if there is one.
    pub(crate) fn without_nulls(&self) -> Option<&[u8; 32]> {
        self.0.get(1).filter(|field| field.name == Self::WITHOUT_NULLS).map(|field| &field.digest)
    }

    /// The digest of the request's types, if there is one.
    #[must_use]
    pub fn types(&self) -> Option<&FieldDigest> {
        self.0.first().filter(|field| field.name.starts_with(Self::TYPES))
    }

    /// Whether both have a digest of their types from one language, and these differ.
    pub(crate) fn has_other_types(&self, other: &Self) -> bool {
        let both = self.types().zip(other.types());
        both.is_some_and(|(ours, theirs)| ours.name == theirs.name && ours.digest != theirs.digest)
    }

    /// The digest of the request's exact form, if there is one.
    #[must_use]
    pub fn exact(&self) -> Option<&[u8; 32]> {
        self.0.last().filter(|field| field.name == Self::EXACT).map(|field| &field.digest)
    }

    /// The digests of the named fields alone.
    pub(crate) fn without_exact(&self) -> Self {
        Self(self.as_slice().to_vec())
    }

    /// The digests of the named fields.
    #[must_use]
    pub fn as_slice(&self) -> &[FieldDigest] {
        &self.0[..self.0.len() - usize::from(self.exact().is_some())]
    }

    /// Every entry that is encoded, the exact form included.
    #[must_use]
    pub fn entries(&self) -> &[FieldDigest] {
        &self.0
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.as_slice().is_empty()
    }
}

impl TryFrom<Vec<FieldDigest>> for Fields {
    type Error = Invalid;

    fn try_from(fields: Vec<FieldDigest>) -> Result<Self, Invalid> {
        Self::new(fields)
    }
}

crate::decode_checked!(Fields, Vec<FieldDigest>);
