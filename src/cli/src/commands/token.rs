//! `hapax token`: bearer tokens for clients that cannot use a certificate.

use crate::exit::Exit;
use crate::render::Screen;
use anyhow::{Context as _, bail};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use clap::{Args, Subcommand};
use hapax_core::Access;
use hapax_core::access::{AccessTable, TOKENS_MAX};
use hapax_host::env::Env;
use hapax_server::text::sha256;
use std::path::{Path, PathBuf};
use toml_edit::{Array, DocumentMut, value};

/// The prefix of every token, so that secret scanners can recognise it.
const PREFIX: &str = "hapax_";

/// Create bearer tokens for HTTP clients without a certificate
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Example:
  hapax token create payments --access pki/node-1/access.toml
      prints the token, once, and adds its SHA-256 to the file; copy that to every node
  curl --cacert pki/ca/ca.crt -H \"Authorization: Bearer $TOKEN\" https://node-1:7431/v1/claim --json …

A client has at most two, so that tokens can be rotated without downtime: create the new one, deploy it, then remove
the old line. Prefer certificates if possible: they expire, and are never sent over the network.")]
pub(super) struct TokenArgs {
    #[command(subcommand)]
    command: TokenCommand,
}

#[derive(Subcommand, Clone, Debug)]
enum TokenCommand {
    /// Create a token for a client listed in access.toml
    Create {
        /// Create the token for the client with this name
        client: String,
        /// Add the token's SHA-256 to this access table
        #[arg(long, value_name = "FILE", default_value = "access.toml")]
        access: PathBuf,
    },
}

impl TokenArgs {
    /// Creates the token.
    pub(super) fn run(&self, screen: Screen) -> anyhow::Result<Exit> {
        let TokenCommand::Create { client, access } = &self.command;
        let mut bytes = [0; 32];
        Env::real().entropy.fill(&mut bytes);
        let token = format!("{PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(bytes));
        add(access, client, &sha256(token.as_bytes()))?;
        screen
            .err(&format!("its SHA-256 was added to {}: copy that file to every node\n", access.display()))?;
        screen.out(format!("{token}\n").as_bytes())?;
        Ok(Exit::Ok)
    }
}

/// Adds a token's digest to a client, and preserves the rest of the file, including comments.
fn add(path: &Path, client: &str, digest: &str) -> anyhow::Result<()> {
    let name = || path.display().to_string();
    let text = hapax_server::config::read_toml(path).with_context(name)?;
    let mut document: DocumentMut = text.parse().with_context(name)?;
    let found = document.get_mut("clients").and_then(|clients| clients.get_mut(client));
    let Some(entry) = found.filter(|entry| !entry.is_none()) else {
        bail!("{}: there is no [clients.{client}]; add it first, with its roles", name());
    };
    let tokens = entry.as_table_like_mut().with_context(name)?.entry("tokens").or_insert(value(Array::new()));
    let tokens = tokens
        .as_array_mut()
        .with_context(|| format!("{}: clients.{client}.tokens is not a list", name()))?;
    if tokens.len() >= TOKENS_MAX {
        bail!("{}: {client} has {TOKENS_MAX} tokens; remove the old one first", name());
    }
    tokens.push(digest);
    let text = document.to_string();
    let table: AccessTable = toml::from_str(&text).with_context(name)?;
    Access::new(&table).with_context(name)?;
    crate::pki::replace_text(path, &text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_added_and_the_rest_of_the_file_stays() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text =
            "# ours\n[clients.payments]\ncaller = [\"acme\"] # all of it\n\n[clients.ann]\nmonitor = true\n";
        std::fs::write(file.path(), text).unwrap();
        add(file.path(), "payments", &"ab".repeat(32)).unwrap();
        let changed = std::fs::read_to_string(file.path()).unwrap();
        let line = format!("tokens = [\"{}\"]\n", "ab".repeat(32));
        assert_eq!(changed.replace(&line, ""), text);
        add(file.path(), "payments", &"cd".repeat(32)).unwrap();
        let error = add(file.path(), "payments", &"ef".repeat(32)).unwrap_err().to_string();
        assert!(error.contains("remove the old one"), "{error}");
        assert!(add(file.path(), "bob", &"ef".repeat(32)).unwrap_err().to_string().contains("[clients.bob]"));
    }
}
