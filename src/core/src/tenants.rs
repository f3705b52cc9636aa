//! The tenants that a listing or an export covers.

use crate::address::Tenant;
use bincode::de::{Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};

/// [`Tenants::All`] is written as this tenant, which no record has and no client can write.
const ALL: &str = ".cluster/all-tenants";

/// The tenants of a range of records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tenants {
    /// One tenant, and those below it.
    Under(Tenant),
    /// Every tenant. It needs a role for `*`.
    All,
}

impl Tenants {
    /// The one at the top, unless these are all.
    #[must_use]
    pub fn top(&self) -> Option<&Tenant> {
        match self {
            Self::Under(tenant) => Some(tenant),
            Self::All => None,
        }
    }
}

impl From<Tenant> for Tenants {
    fn from(tenant: Tenant) -> Self {
        // As after decoding, or a forwarded call would mean something else.
        if tenant.as_str() == ALL { Self::All } else { Self::Under(tenant) }
    }
}

impl Encode for Tenants {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.top().map_or(ALL, Tenant::as_str).encode(encoder)
    }
}

impl<C> Decode<C> for Tenants {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        Tenant::decode(decoder).map(Self::from)
    }
}

bincode::impl_borrow_decode!(Tenants);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_means_the_same_before_and_after_it_is_forwarded() {
        let config = bincode::config::standard();
        for name in ["acme", ALL] {
            let bytes = bincode::encode_to_vec(name, config).unwrap();
            let (tenant, _): (Tenant, _) = bincode::decode_from_slice(&bytes, config).unwrap();
            let (forwarded, _): (Tenants, _) = bincode::decode_from_slice(&bytes, config).unwrap();
            assert_eq!(Tenants::from(tenant), forwarded);
            assert_eq!(forwarded == Tenants::All, name == ALL);
        }
    }
}
