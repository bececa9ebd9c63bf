//! The MD5 by which Nacos and the files of an export name a content.

use md5::{Digest, Md5};

/// Returns the MD5 of `bytes` as 32 hexadecimal digits in lower case.
pub fn md5_of(bytes: impl AsRef<[u8]>) -> String {
    md5_of_parts([bytes.as_ref()])
}

/// As [`md5_of`], for the concatenation of `parts`.
pub fn md5_of_parts<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> String {
    let digest = parts.into_iter().fold(Md5::new(), Md5::chain_update).finalize();
    format!("{:032x}", u128::from_be_bytes(digest.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_md5_keeps_its_leading_zero_and_does_not_depend_on_the_parts() {
        // The examples are those of RFC 1321.
        assert_eq!(md5_of("a"), "0cc175b9c0f1b6a831c399e269772661");
        assert_eq!(md5_of_parts([&b"a"[..], b"bc"]), "900150983cd24fb0d6963f7d28e17f72");
    }
}
