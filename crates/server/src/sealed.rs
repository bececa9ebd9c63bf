//! Encrypts a file with a key that `muster key new` has made.
//!
//! ```text
//! file = "MUSTERSEAL1" salt:32 content tag:16       AES-256-GCM; the salt gives each file a key of its own
//! ```

use crate::key_file;
use anyhow::{Context, bail};
use muster_storage::{Keys, decrypt_file, is_encrypted_file};
use ring::aead::{Aad, Nonce};
use ring::rand::{SecureRandom, SystemRandom};
use std::path::Path;

const MAGIC: &[u8; 11] = b"MUSTERSEAL1";
const SALT_BYTES: usize = 32;
const PURPOSE: &[u8] = b"muster sealed file";

/// The keys in one file. The first encrypts, and all decrypt.
pub(crate) struct SealKey(Keys);

impl SealKey {
    /// # Errors
    /// The file cannot be read, or contains no key.
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        key_file::read_for_backups(path).map(Self)
    }

    /// Returns the encrypted file.
    ///
    /// # Errors
    /// The system provides no random numbers.
    pub(crate) fn seal(&self, mut content: Vec<u8>) -> anyhow::Result<Vec<u8>> {
        let mut salt = [0; SALT_BYTES];
        let filled = SystemRandom::new().fill(&mut salt);
        filled.ok().context("the system provides no random numbers")?;
        let key = self.0.current().context("there is no key")?;
        let sealed = key
            .derive(&salt, PURPOSE)
            .seal_in_place_append_tag(nonce(), Aad::from(MAGIC), &mut content);
        sealed.ok().context("the content is too long to be encrypted")?;
        Ok([&MAGIC[..], &salt, &content].concat())
    }

    /// Returns the content of an encrypted backup, or of a diverged state.
    ///
    /// # Errors
    /// The key is another one, or the file was changed.
    pub(crate) fn open(&self, file: &[u8]) -> anyhow::Result<Vec<u8>> {
        if is_encrypted_file(file) {
            return Ok(decrypt_file(&self.0, file)?);
        }
        let rest = file.strip_prefix(MAGIC).context("the file is not encrypted")?;
        let Some((salt, content)) = rest.split_at_checked(SALT_BYTES) else {
            bail!("the file is not complete");
        };
        let opened = self.0.all().find_map(|key| {
            let (key, mut content) = (key.derive(salt, PURPOSE), content.to_vec());
            let length = key.open_in_place(nonce(), Aad::from(MAGIC), &mut content).ok()?.len();
            content.truncate(length);
            Some(content)
        });
        opened.context("the key does not fit, or the file is damaged")
    }

    pub(crate) fn fingerprint(&self) -> Option<String> {
        self.0.fingerprint().map(|it| it.to_string())
    }

    /// Drops the keys that only decrypt.
    pub(crate) fn only_first(self) -> Self {
        Self(Keys::new(self.0.current().cloned(), Vec::new()))
    }
}

/// Whether the file needs a key.
pub(crate) fn is_sealed(file: &[u8]) -> bool {
    file.starts_with(MAGIC) || is_encrypted_file(file)
}

/// Each key encrypts one file, so the nonce can be the same.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_storage::testing::key;

    #[test]
    fn only_the_right_key_opens_a_file_and_no_byte_of_it_can_be_changed() {
        let both = SealKey(Keys::new(Some(key(8)), vec![key(7)]));
        let [key, other] = [7, 8].map(|number| SealKey(Keys::new(Some(key(number)), Vec::new())));
        let sealed = key.seal(b"secret".to_vec()).unwrap();
        assert!(is_sealed(&sealed) && !sealed.windows(6).any(|part| part == b"secret"));
        assert_eq!(key.open(&sealed).unwrap(), b"secret");
        assert_eq!(both.open(&sealed).unwrap(), b"secret");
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
