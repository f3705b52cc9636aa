//! A value in the meta shard that only a compare-and-set changes.

use super::leaders;
use super::local::LocalRegion;
use super::refusals::{unavailable, unexpected_reply};
use bincode::{Decode, Encode};
use hapax_core::regions::RegionVerb;
use hapax_core::regions::verb::Store;
use hapax_core::{Address, Blob, ErrorCode, META_SHARD, Record, Refusal, Reply, State};
use hapax_raft::shard::consensus::state::ReplicaState;
use std::sync::Arc;

/// The first byte of every value.
const VERSION: u8 = 1;
/// The memory limit for decoding one.
const DECODED_BYTES_MAX: usize = 16 << 20;

/// One register, as this node has last read or written it.
pub(super) struct Register {
    address: Address,
    number: u32,
}

impl Register {
    /// Reads a register of the meta shard, which this node leads.
    pub(super) async fn read<T: Decode<()>>(
        region: &LocalRegion,
        name: &str,
    ) -> Result<(Self, Option<T>), Refusal> {
        let replica = region.router.replicas().of(META_SHARD).ok_or_else(hapax_raft::router::no_leader)?;
        leaders::confirm(&replica).await?;
        let (state, address) = (Arc::clone(replica.state()), RegionVerb::register(name)?);
        let key = address.clone();
        let Some(record) =
            leaders::read(move || state.record(&key).map_err(|error| error.to_string())).await?
        else {
            return Ok((Self { address, number: 0 }, None));
        };
        Ok((Self { address, number: record.attempt }, Some(value_of(&record, name)?)))
    }

    /// Whether it has a value.
    pub(super) fn exists(&self) -> bool {
        self.number != 0
    }

    /// Replaces the value, or removes it. After an error the register must be read again.
    pub(super) async fn write(
        &mut self,
        region: &Arc<LocalRegion>,
        value: Option<&impl Encode>,
    ) -> Result<(), Refusal> {
        let bytes = value.map(|value| bincode::encode_to_vec((VERSION, value), bincode::config::standard()));
        let value = Blob::from(
            bytes.transpose().map_err(|error| unavailable(error.to_string()))?.unwrap_or_default(),
        );
        let store = Store { replaces: self.number, value };
        let number = store.next_number();
        match region.commit(META_SHARD, vec![RegionVerb::Store(store).on(self.address.clone())]).await?[..] {
            [Reply::Imported(_)] => self.number = number,
            _ => return Err(unavailable("another node has taken over the routes")),
        }
        Ok(())
    }
}

/// The value of a register in any replica of the meta shard, which may be behind. It may wait for the disk.
pub(super) fn peek<T: Decode<()>>(state: &ReplicaState, name: &str) -> Option<T> {
    let record = state.record(&RegionVerb::register(name).ok()?).ok()??;
    value_of(&record, name).ok()
}

fn value_of<T: Decode<()>>(record: &Record, name: &str) -> Result<T, Refusal> {
    let State::Completed(completed) = &record.state else { return Err(unexpected_reply()) };
    let config = bincode::config::standard().with_limit::<DECODED_BYTES_MAX>();
    let value = match completed.outcome.result.kept().and_then(|bytes| bytes.as_slice().split_first()) {
        Some((&VERSION, bytes)) => bincode::decode_from_slice(bytes, config).ok(),
        _ => None,
    };
    let later = || Refusal::definite(ErrorCode::Version, format!("a later version wrote the {name}"));
    value.map(|(value, _)| value).ok_or_else(later)
}
