//! Encrypts a file with a key that `muster key new` has made.
//!
//! ```text
//! file = "MUSTERSEAL1" salt:32 content tag:16       AES-256-GCM; the salt gives each file a key of its own
//! ```

use anyhow::{Context, bail};
use muster_net::tls::parse_cluster_key;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};
use std::path::Path;

const MAGIC: &[u8; 11] = b"MUSTERSEAL1";
const SALT_BYTES: usize = 32;
const KEY_BYTES: usize = 32;

/// A secret for any number of files.
pub(crate) struct SealKey([u8; KEY_BYTES]);

impl SealKey {
    /// Reads the first key in a file: 64 hexadecimal digits.
    ///
    /// # Errors
    /// The file cannot be read, or contains no key.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        let text = muster_text::decode_keys(&muster_text::read_bytes(path, muster_text::SMALL_BYTES_MAX)?);
        let mut lines = text.lines().map(str::trim);
        let key = lines.find(|line| !line.is_empty() && !line.starts_with('#'));
        let parsed = key.and_then(parse_cluster_key).map(Self);
        parsed.with_context(|| format!("{} contains no key of 64 hexadecimal digits", path.display()))
    }

    /// Returns the encrypted file.
    ///
    /// # Errors
    /// The system provides no random numbers.
    pub(crate) fn seal(&self, mut content: Vec<u8>) -> anyhow::Result<Vec<u8>> {
        let mut salt = [0; SALT_BYTES];
        let filled = SystemRandom::new().fill(&mut salt);
        filled.ok().context("the system provides no random numbers")?;
        let sealed = self
            .of_file(&salt)?
            .seal_in_place_append_tag(nonce(), Aad::from(MAGIC), &mut content);
        sealed.ok().context("the content is too long to be encrypted")?;
        Ok([&MAGIC[..], &salt, &content].concat())
    }

    /// Returns the content of an encrypted file.
    ///
    /// # Errors
    /// The key is another one, or the file was changed.
    pub(crate) fn open(&self, file: &[u8]) -> anyhow::Result<Vec<u8>> {
        let rest = file.strip_prefix(MAGIC).context("the file is not encrypted")?;
        let Some((salt, content)) = rest.split_at_checked(SALT_BYTES) else {
            bail!("the file is not complete");
        };
        let mut content = content.to_vec();
        let opened = self
            .of_file(salt)?
            .open_in_place(nonce(), Aad::from(MAGIC), &mut content);
        let length = opened
            .ok()
            .context("the key does not fit, or the file is damaged")?
            .len();
        content.truncate(length);
        Ok(content)
    }

    fn of_file(&self, salt: &[u8]) -> anyhow::Result<LessSafeKey> {
        let mut key = [0; KEY_BYTES];
        let secret = Salt::new(HKDF_SHA256, salt).extract(&self.0);
        let derived = secret.expand(&[b"muster sealed file"], HKDF_SHA256);
        let filled = derived.and_then(|derived| derived.fill(&mut key));
        filled.ok().context("cannot derive a key")?;
        let key = UnboundKey::new(&AES_256_GCM, &key).ok().context("cannot use the key")?;
        Ok(LessSafeKey::new(key))
    }
}

/// Whether the file needs a key.
pub(crate) fn is_sealed(file: &[u8]) -> bool {
    file.starts_with(MAGIC)
}

/// Each key encrypts one file, so the nonce can be the same.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_right_key_opens_a_file_and_no_byte_of_it_can_be_changed() {
        let (key, other) = (SealKey([7; KEY_BYTES]), SealKey([8; KEY_BYTES]));
        let sealed = key.seal(b"secret".to_vec()).unwrap();
        assert!(is_sealed(&sealed) && !sealed.windows(6).any(|part| part == b"secret"));
        assert_eq!(key.open(&sealed).unwrap(), b"secret");
        assert!(other.open(&sealed).is_err());
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert!(key.open(&changed).is_err(), "byte {at}");
            assert!(key.open(&sealed[..at]).is_err(), "cut at {at}");
        }
        assert_ne!(key.seal(b"secret".to_vec()).unwrap(), sealed);
    }

    #[test]
    fn a_key_of_muster_key_new_is_read_and_anything_else_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("key");
        std::fs::write(
            &path,
            format!(
                "\u{feff}# for backups\r\n{}\r\n",
                muster_net::tls::new_cluster_key().unwrap()
            ),
        )
        .unwrap();
        assert!(SealKey::read(&path).is_ok());
        for wrong in ["", "# only a comment", "abc", &"é".repeat(32)] {
            std::fs::write(&path, wrong).unwrap();
            assert!(SealKey::read(&path).is_err(), "{wrong}");
        }
    }
}
