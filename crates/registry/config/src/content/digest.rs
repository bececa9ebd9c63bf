//! The hash from which checksums, ids and the shares of a rollout are made.

use md5::{Digest, Md5};

/// The MD5 of a text, as a number.
pub(crate) fn digest(text: &str) -> u128 {
    u128::from_be_bytes(Md5::digest(text).into())
}
