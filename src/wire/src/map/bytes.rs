//! The bytes of a map, in each format that a release has stored.

use super::{CONFIG, MAP_BYTES_MAX, Map, MapError, rule};
use crate::version::VERSION;

/// The first byte of the encoding of a map with losses. They follow the body, and the splits if there are any.
pub(super) const FORMAT: u8 = 3;
/// That of a map without losses. The splits follow the body.
const FORMAT_SPLIT: u8 = 2;
/// That of a map in which no split was ordered either.
const FORMAT_UNSPLIT: u8 = 1;

impl Map {
    /// The bytes under which it is kept: equal maps have equal bytes.
    ///
    /// # Errors
    /// [`MapError::Rule`] when it is too large.
    pub fn to_bytes(&self) -> Result<Vec<u8>, MapError> {
        let bytes = match (self.growth(), self.losses()) {
            (None, None) => bincode::encode_to_vec((FORMAT_UNSPLIT, self), CONFIG),
            (Some(growth), None) => bincode::encode_to_vec((FORMAT_SPLIT, self, growth), CONFIG),
            (growth, Some(losses)) => bincode::encode_to_vec((FORMAT, self, growth, losses), CONFIG),
        };
        let bytes = bytes.map_err(|_| rule("the map does not encode"))?;
        if bytes.len() > MAP_BYTES_MAX {
            return Err(rule(format!("the map would take {} bytes of {MAP_BYTES_MAX}", bytes.len())));
        }
        Ok(bytes)
    }

    /// Reads such bytes.
    ///
    /// # Errors
    /// [`MapError`], also where the map breaks its rules.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, MapError> {
        let (format, body) = bytes.split_first().ok_or(MapError::Damaged)?;
        if !(FORMAT_UNSPLIT..=FORMAT).contains(format) {
            return Err(MapError::Format(*format));
        }
        let (mut map, mut read): (Self, usize) =
            bincode::decode_from_slice(body, CONFIG).map_err(|_| MapError::Damaged)?;
        let rest = body.get(read..).unwrap_or_default();
        if *format == FORMAT_SPLIT {
            let (growth, more) = bincode::decode_from_slice(rest, CONFIG).map_err(|_| MapError::Damaged)?;
            map.set_growth(Some(growth));
            read += more;
        } else if *format == FORMAT {
            let ((growth, losses), more) =
                bincode::decode_from_slice(rest, CONFIG).map_err(|_| MapError::Damaged)?;
            map.set_growth(growth);
            map.set_losses(losses);
            read += more;
        }
        if read != body.len() {
            return Err(MapError::Damaged);
        }
        if map.level > VERSION {
            return Err(MapError::Level(map.level));
        }
        map.check()?;
        Ok(map)
    }
}
