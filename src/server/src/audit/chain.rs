//! The hash chain of the audit log, and its verification.
//!
//! Each line is a JSON object that ends with `"chain":"HEX"}`. HEX is the SHA-256 of the previous line's chain, as
//! text, followed by this line without its chain: `{…}`. The chain before the first line is 64 zeros. Changing,
//! removing or moving a line therefore requires changing all later ones, and the last head is known elsewhere: it is
//! written to the process log.

use serde::Deserialize;
use sha2::{Digest as _, Sha256};

/// The chain before the first line.
pub(crate) const START: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// The separator between a line and its chain.
const MEMBER: &str = ",\"chain\":\"";

/// The last line of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    /// Its number, from 1; 0 before the first.
    pub seq: u64,
    /// The chain of that line.
    pub chain: String,
}

impl Default for Head {
    fn default() -> Self {
        Self { seq: 0, chain: START.to_owned() }
    }
}

/// Appends the chain to a line, a JSON object, and returns the chain.
pub(crate) fn add(before: &str, line: &mut String) -> String {
    let chain = link(before, line);
    line.truncate(line.len() - 1);
    line.push_str(MEMBER);
    line.push_str(&chain);
    line.push_str("\"}");
    chain
}

fn link(before: &str, line: &str) -> String {
    hex::encode(Sha256::new().chain_update(before).chain_update(line).finalize())
}

/// The part of a line that the check needs.
#[derive(Deserialize)]
struct Numbered {
    seq: u64,
}

/// Splits a line into its number, the line without its chain, and the chain.
fn split(line: &str) -> Option<(u64, String, &str)> {
    let (own, chain) = line.strip_suffix("\"}")?.rsplit_once(MEMBER)?;
    let own = format!("{own}}}");
    let Numbered { seq } = serde_json::from_str(&own).ok()?;
    Some((seq, own, chain))
}

/// Verifies lines in order.
#[derive(Debug, Default)]
pub struct Checker {
    head: Option<Head>,
    /// The number of the first verified line.
    pub first: u64,
}

impl Checker {
    /// Verifies the next line.
    ///
    /// # Errors
    /// A description of the problem.
    pub fn take(&mut self, line: &str) -> Result<(), String> {
        let (seq, own, chain) = split(line).ok_or("it is not a line of an audit log, or was truncated")?;
        let before = match &self.head {
            Some(head) => head.clone(),
            None if seq == 1 => Head::default(),
            // The preceding lines were not given: this line cannot be verified, only those after it.
            None => {
                (self.first, self.head) = (seq + 1, Some(Head { seq, chain: chain.to_owned() }));
                return Ok(());
            }
        };
        if seq != before.seq + 1 {
            return Err(format!("line {} of the log is missing or moved: this one is {seq}", before.seq + 1));
        }
        if link(&before.chain, &own) != chain {
            return Err(format!("line {seq} of the log was changed, or the one before it"));
        }
        self.first = self.first.max(1);
        self.head = Some(Head { seq, chain: chain.to_owned() });
        Ok(())
    }

    /// The last line.
    pub fn head(&self) -> Head {
        self.head.clone().unwrap_or_default()
    }
}
