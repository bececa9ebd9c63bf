//! Unpacks lists that a server has compressed.

use flate2::read::GzDecoder;
use std::io::{self, Read};

const MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Returns the first `bytes_max` bytes of the text. `None` if the bytes are not gzip.
pub(crate) fn unpack(bytes: &[u8], bytes_max: u64) -> Option<io::Result<Vec<u8>>> {
    bytes.starts_with(&MAGIC).then(|| {
        let mut text = Vec::new();
        GzDecoder::new(bytes).take(bytes_max).read_to_end(&mut text)?;
        Ok(text)
    })
}
