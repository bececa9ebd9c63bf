//! Recognizes contents that a client has encrypted. The store has no means to decrypt them.

use crate::Entry;
use muster_model::ConfigKey;

/// Nacos's clients decrypt the configurations whose ids start with this.
const ID_PREFIX: &str = "cipher-";
/// One block of AES has 22 digits in base 64.
const DIGITS_MIN: usize = 22;

/// Some key services need no data key. An id alone proves nothing: without a plugin, clients publish plain text.
pub(crate) fn is_encrypted(key: &ConfigKey, entry: &Entry) -> bool {
    !entry.data_key.is_empty() || (key.id.as_str().starts_with(ID_PREFIX) && is_encoded(entry.content.as_bytes()))
}

/// Whether a new content and its data key end the encryption of `old`. An edited export has plain text beside the old key.
pub(crate) fn is_dropped(key: &ConfigKey, old: &Entry, content: &[u8], data_key: &str) -> bool {
    match old.data_key == data_key {
        true => is_encrypted(key, old) && is_encoded(old.content.as_bytes()) && !is_encoded(content),
        false => data_key.is_empty(),
    }
}

/// Whether a content is in base 64 or hexadecimal, as cipher texts are.
fn is_encoded(content: &[u8]) -> bool {
    let content = content.trim_ascii_end();
    let digits = content
        .strip_suffix(b"==")
        .or(content.strip_suffix(b"="))
        .unwrap_or(content);
    digits.len() >= DIGITS_MIN
        && digits
            .iter()
            .all(|it| it.is_ascii_alphanumeric() || b"+/-_\r\n".contains(it))
}
