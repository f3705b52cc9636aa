//! The policies in the map.
//!
//! Contract: equal tables pack to equal bytes, whatever the order of their rules. The default policy is written in full, so its
//! meaning does not depend on a program's built-in values; a rule holds only the fields in which it differs from the default.
//! The fields for regions are written only where they are used: earlier versions do not know them.

use super::{CONFIG, Map, MapError, rule};
use bincode::de::{Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};
use hapax_core::policy::{FirstSentRule, PolicyRule};
use hapax_core::{Blob, Policies, Policy, PolicyTable};

/// The maximum size of a packed table. The other three quarters of a map stay free for nodes and rows.
pub const POLICY_BYTES_MAX: usize = super::MAP_BYTES_MAX / 4;

/// Policies that were set at run time. They replace those of the nodes' configurations.
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct MapPolicies {
    /// Starts at 1, and rises by one with each change of the policies.
    pub version: u64,
    /// The table; absent only in the copy for a client that may not read it.
    pub table: Option<PackedPolicies>,
}

/// A policy table, as it is kept in the map.
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct PackedPolicies(Blob);

impl PackedPolicies {
    /// Packs a table.
    ///
    /// # Errors
    /// [`MapError::Rule`] if the table is invalid or too large.
    pub fn pack(table: &PolicyTable) -> Result<Self, MapError> {
        Policies::new(table).map_err(|error| rule(format!("policies.{error}")))?;
        let mut sorted = table.clone();
        sorted.rules.sort_by(|a, b| (&a.tenant, &a.operation).cmp(&(&b.tenant, &b.operation)));
        let bytes =
            bincode::encode_to_vec(Table(sorted), CONFIG).map_err(|_| rule("the policies do not encode"))?;
        check_size(bytes.len())?;
        Ok(Self(bytes.into()))
    }

    /// A checksum of the table, by which two clusters compare theirs.
    #[doc(hidden)]
    #[must_use]
    pub fn checksum(&self) -> u32 {
        crc32c::crc32c(self.0.as_slice())
    }

    /// The table, with its rules by tenant and operation.
    ///
    /// # Errors
    /// [`MapError`] unless the bytes are those of [`PackedPolicies::pack`].
    pub fn unpack(&self) -> Result<PolicyTable, MapError> {
        check_size(self.0.len())?;
        match bincode::decode_from_slice(self.0.as_slice(), CONFIG) {
            Ok((Table(table), _)) if Self::pack(&table)? == *self => Ok(table),
            _ => Err(rule("the policies do not decode")),
        }
    }
}

fn has_fields_for_regions(table: &PolicyTable) -> bool {
    let mut policies = table.rules.iter().map(|rule| &rule.policy).chain([&table.default]);
    policies.any(|policy| policy.on_gap.is_some() || policy.first_sent != FirstSentRule::Optional)
}

fn check_size(bytes: usize) -> Result<(), MapError> {
    if bytes > POLICY_BYTES_MAX {
        return Err(rule(format!("the policies take {bytes} bytes, and the limit is {POLICY_BYTES_MAX}")));
    }
    Ok(())
}

impl Map {
    /// How often the policies were set.
    #[must_use]
    pub fn policies_version(&self) -> u64 {
        self.policies.as_ref().map_or(0, |policies| policies.version)
    }

    /// The policies, if they were ever set.
    ///
    /// # Errors
    /// [`MapError::Rule`] if they were withheld from this copy.
    pub fn policy_table(&self) -> Result<Option<PolicyTable>, MapError> {
        let Some(policies) = &self.policies else { return Ok(None) };
        let withheld = || rule("reading the policies needs the role admin for the tenant .cluster");
        policies.table.as_ref().ok_or_else(withheld)?.unpack().map(Some)
    }

    /// The copy for a client that may not read the policies: they name tenants and operations.
    #[must_use]
    pub fn withhold_policies(self) -> Self {
        Self { policies: self.policies.map(|policies| MapPolicies { table: None, ..policies }), ..self }
    }

    pub(super) fn set_policies(&mut self, replaces: u64, table: &PackedPolicies) -> Result<(), MapError> {
        if self.policies.as_ref().is_some_and(|policies| policies.table.as_ref() == Some(table)) {
            return Ok(());
        }
        let version = self.policies_version();
        if version != replaces {
            return Err(rule(format!(
                "the policies have version {version}, not {replaces}: compare them again"
            )));
        }
        if has_fields_for_regions(&table.unpack()?) {
            self.level = self.level.max(super::LEVEL_OF_REGIONS);
        }
        self.policies = Some(MapPolicies { version: version + 1, table: Some(table.clone()) });
        Ok(())
    }
}

/// The encoding of a table.
struct Table(PolicyTable);

impl Encode for Table {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        let PolicyTable { default, rules } = &self.0;
        encode_fields(default, None, encoder)?;
        rules.len().encode(encoder)?;
        rules.iter().try_for_each(|rule| {
            (&rule.tenant, &rule.operation).encode(encoder)?;
            encode_fields(&rule.policy, Some(default), encoder)
        })
    }
}

impl<Context> Decode<Context> for Table {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let default = decode_fields(Policy::default(), decoder)?;
        let mut rules = Vec::new();
        for _ in 0..usize::decode(decoder)? {
            let (tenant, operation) = Decode::decode(decoder)?;
            rules.push(PolicyRule { tenant, operation, policy: decode_fields(default.clone(), decoder)? });
        }
        Ok(Self(PolicyTable { default, rules }))
    }
}

/// The tag after the last field of a policy.
const END: u8 = 0;
/// The last field that the default policy always has.
const LAST_TAG_IN_FULL: u8 = 18;

/// Encodes a policy as tagged fields. The tags are frozen; a field without one does not compile.
macro_rules! tagged_fields {
    ($($tag:literal => $field:ident,)*) => {
        fn encode_fields<E: Encoder>(
            policy: &Policy,
            base: Option<&Policy>,
            encoder: &mut E,
        ) -> Result<(), EncodeError> {
            let Policy { $($field),* } = policy;
            let built_in = Policy::default();
            let is_written = |tag: u8, differs: bool| differs || (base.is_none() && tag <= LAST_TAG_IN_FULL);
            $(if is_written($tag, base.unwrap_or(&built_in).$field != *$field) {
                u8::encode(&$tag, encoder)?;
                $field.encode(encoder)?;
            })*
            END.encode(encoder)
        }

        fn decode_fields<D: Decoder>(mut base: Policy, decoder: &mut D) -> Result<Policy, DecodeError> {
            loop {
                match u8::decode(decoder)? {
                    END => return Ok(base),
                    $($tag => base.$field = Decode::decode(decoder)?,)*
                    _ => return Err(DecodeError::Other("unknown field of a policy")),
                }
            }
        }
    };
}

tagged_fields! {
    1 => lease_ms,
    2 => lease_min_ms,
    3 => lease_max_ms,
    4 => max_hold_ms,
    5 => retention_success_ms,
    6 => retention_rejected_ms,
    7 => retention_error_ms,
    8 => retention_min_ms,
    9 => retention_max_ms,
    10 => abandoned_ms,
    11 => memory_ms,
    12 => on_lapse,
    13 => fingerprint,
    14 => name_fields,
    15 => mode,
    16 => max_result_bytes,
    17 => max_inflight,
    18 => max_records,
    19 => on_gap,
    20 => first_sent,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::NodeId;
    use crate::map::{Change, Site};

    /// Rules that each lift the default's quota and set a lease.
    fn table(rules: usize) -> PolicyTable {
        let policy = Policy { lease_ms: 5_000, ..Policy::default() };
        let rule = |n| PolicyRule {
            tenant: format!("acme/merchant-{n:04}"),
            operation: None,
            policy: policy.clone(),
        };
        PolicyTable {
            default: Policy { max_records: Some(9), ..Policy::default() },
            rules: (0..rules).map(rule).collect(),
        }
    }

    fn set(replaces: u64, rules: usize) -> [Change; 1] {
        [Change::Policies { replaces, table: PackedPolicies::pack(&table(rules)).unwrap() }]
    }

    fn founded(nodes: u64, shards: usize) -> Map {
        let nodes: Vec<_> = (1..=nodes).map(|n| (NodeId::from_u64(n << 48), "n".repeat(64))).collect();
        let row = nodes.iter().take(7).map(|(node, _)| node.replica(0)).collect();
        Map::founded(crate::ClusterId([1; 16]), 7, &nodes, &vec![row; shards])
    }

    #[test]
    fn a_table_is_read_back_in_order_and_a_broken_one_is_refused() {
        let mut reversed = table(3);
        reversed.rules.reverse();
        let packed = PackedPolicies::pack(&reversed).unwrap();
        assert_eq!(packed.unpack(), Ok(table(3)));
        let mut invalid = table(1);
        invalid.default.lease_ms = 0;
        let cut = (0..packed.0.len()).map(|end| packed.0.as_slice()[..end].to_vec());
        for bytes in cut.chain([bincode::encode_to_vec(Table(invalid), CONFIG).unwrap()]) {
            let change = Change::Policies { replaces: 0, table: PackedPolicies(bytes.into()) };
            assert!(founded(7, 1).with(&[change]).is_err());
        }
    }

    #[test]
    fn setting_compares_the_version_and_may_be_repeated() {
        let first = founded(7, 1).with(&set(0, 1)).unwrap().unwrap();
        assert_eq!(first.with(&set(0, 1)), Ok(None));
        assert!(first.with(&set(0, 2)).is_err() && first.with(&set(2, 2)).is_err());
        let second = first.with(&set(1, 2)).unwrap().unwrap();
        assert_eq!((second.policies_version(), second.policy_table()), (2, Ok(Some(table(2)))));
    }

    #[test]
    fn the_largest_table_leaves_room_to_move_every_shard_of_the_largest_cluster() {
        assert!(PackedPolicies::pack(&table(2_430)).is_err());
        let mut map = founded(256, 1024).with(&set(0, 2_420)).unwrap().unwrap();
        let site = Site { zone: "z".repeat(64), peer_addr: "p".repeat(80), client_addr: "c".repeat(80) };
        map.nodes.iter_mut().for_each(|node| node.site = Some(site.clone()));
        let (from, to) = (Some(map.nodes[0].id.replica(0)), Some(map.nodes[9].id));
        let moves: Vec<Change> =
            map.rows.iter().map(|row| Change::Move { shard: row.shard, from, to }).collect();
        let moved = map.with(&moves).unwrap().unwrap();
        assert_eq!(Map::from_bytes(&moved.to_bytes().unwrap()), Ok(moved));
    }
}
