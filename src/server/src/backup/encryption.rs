//! The encryption of a backup's files, with `age`.
//!
//! Contract: who writes needs only public keys, and cannot read. No error shows a key, which may be a private one.

use age::stream::StreamWriter;
use age::{DecryptError, Decryptor, Encryptor, Identity, IdentityFile, Recipient, pq, x25519};
use anyhow::{Context as _, anyhow, ensure};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read as _, Write};
use std::path::Path;
use std::sync::Arc;

const KEY_FILE_BYTES_MAX: u64 = 1 << 20;

/// The keys to which files are encrypted; at least one.
#[derive(Clone)]
pub struct PublicKeys(Arc<[Box<dyn Recipient + Send + Sync>]>, String);

/// The keys with which files are read.
#[derive(Clone)]
pub struct PrivateKeys(Arc<[Box<dyn Identity + Send + Sync>]>);

impl PublicKeys {
    /// Parses keys as `age-keygen` prints them.
    pub fn parse(texts: &[String]) -> anyhow::Result<Self> {
        let texts = BTreeSet::from_iter(texts.iter().map(|text| text.trim()));
        let digest = crate::text::sha256(String::from_iter(texts.iter().copied()).as_bytes());
        let keys = Self(texts.into_iter().map(public_key).collect::<anyhow::Result<_>>()?, digest);
        // Not every two kinds of key go together.
        keys.encrypt(io::sink())?;
        Ok(keys)
    }

    /// The same for the same keys, in any order.
    #[must_use]
    pub fn digest(&self) -> String {
        self.1.clone()
    }

    pub(super) fn encrypt<W: Write>(&self, file: W) -> io::Result<StreamWriter<W>> {
        let recipients = self.0.iter().map(|key| key.as_ref() as &dyn Recipient);
        Encryptor::with_recipients(recipients).map_err(io::Error::other)?.wrap_output(file)
    }
}

#[expect(deprecated, reason = "X25519 is not post-quantum, but `age-keygen` makes it by default")]
fn public_key(text: &str) -> anyhow::Result<Box<dyn Recipient + Send + Sync>> {
    ensure!(
        !text.to_uppercase().contains("AGE-SECRET-KEY-"),
        "that is a private key, which this machine should not have: `age-keygen -y FILE` prints its public one"
    );
    let key = match text.parse::<pq::Recipient>() {
        Ok(key) => Ok(Box::new(key) as _),
        Err(_) => text.parse::<x25519::Recipient>().map(|key| Box::new(key) as _),
    };
    key.map_err(|_| anyhow!("not a public key as `age-keygen` prints it, which begins with age1"))
}

impl PrivateKeys {
    /// Reads a file as `age-keygen` writes it.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|file| file.take(KEY_FILE_BYTES_MAX).read_to_end(&mut bytes));
        read.with_context(|| format!("cannot read {}", path.display()))?;
        Self::parse(&bytes).with_context(|| path.display().to_string())
    }

    fn parse(bytes: &[u8]) -> anyhow::Result<Self> {
        let text = str::from_utf8(bytes).map_err(|_| anyhow!("it is not UTF-8: save it so"))?;
        // As an editor or a password manager leaves it.
        let lines: Vec<&str> = text.trim_start_matches('\u{feff}').lines().map(str::trim).collect();
        let keys = IdentityFile::from_buffer(lines.join("\n").as_bytes())
            .ok()
            .and_then(|it| it.into_identities().ok());
        let keys = keys.filter(|keys| !keys.is_empty()).context(
            "it must have only comments and private keys, which begin with AGE-SECRET-KEY-, and no passphrase",
        )?;
        Ok(Self(keys.into()))
    }

    pub(super) fn decrypt(&self, file: Box<dyn BufRead + Send>) -> io::Result<Box<dyn BufRead + Send>> {
        let keys = self.0.iter().map(|key| key.as_ref() as &dyn Identity);
        match Decryptor::new_buffered(file).and_then(|file| file.decrypt(keys)) {
            Ok(clear) => Ok(Box::new(BufReader::new(clear))),
            Err(DecryptError::Io(error)) => Err(error),
            Err(DecryptError::NoMatchingKeys) => Err(io::Error::other("it is encrypted to another key")),
            Err(error) => Err(io::Error::other(format!("its encryption is damaged: {error}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use age::secrecy::ExposeSecret as _;

    fn pair() -> (String, String) {
        let key = pq::Identity::generate();
        (key.to_public().to_string(), key.to_string().expose_secret().to_owned())
    }

    fn through(public: &[String], file: &str) -> anyhow::Result<String> {
        let mut writer = PublicKeys::parse(public)?.encrypt(Vec::new())?;
        writer.write_all(b"paid")?;
        let keys = PrivateKeys::parse(file.as_bytes())?;
        Ok(io::read_to_string(keys.decrypt(Box::new(io::Cursor::new(writer.finish()?)))?)?)
    }

    #[test]
    fn each_of_the_keys_reads_however_its_file_was_saved() {
        let (first, second) = (pair(), pair());
        let public = [first.0, format!("{}\r", second.0)];
        for file in [first.1, format!("\u{feff}# created today\r\n\r\n {} \r\n", second.1)] {
            assert_eq!(through(&public, &file).unwrap(), "paid");
        }
        assert!(through(&public, &pair().1).unwrap_err().to_string().contains("another key"));

        // X25519, from `age-keygen` 1.1.
        let public = "age10wwjfn3j8j2xkx5tmcy47hefuyf0pu4qs0pey4g44n5djamy0gyshld0zt";
        let private = "AGE-SECRET-KEY-1URQ45YX0VPESG55SVU4US6TKXPK34NUPV4VG0DZZA8VQCNAYEZ8SJN6TZP";
        assert_eq!(through(&[public.to_owned()], private).unwrap(), "paid");
    }

    #[test]
    fn a_key_of_the_wrong_kind_is_named_and_not_shown() {
        let (public, private) = pair();
        for (public, file, why) in [
            (&private[..], &private[..], "that is a private key"),
            (&public[1..], &private, "not a public key"),
            (&public, &public, "AGE-SECRET-KEY-"),
            (&public, &private[..40], "AGE-SECRET-KEY-"),
            (&public, "", "AGE-SECRET-KEY-"),
        ] {
            let error = format!("{:#}", through(&[public.to_owned()], file).unwrap_err());
            assert!(error.contains(why) && !error.contains(&private[20..30]), "{error}");
        }
    }
}
