//! Compresses the start of a text once, and adds another end for each receiver.

use bytes::Bytes;
use flate2::{Compress, Compression, FlushCompress};

/// Deflate, without a name, a time or an operating system (RFC 1952).
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];

/// Shorter answers are not compressed. This is about 70 instances.
pub const GZIP_FROM_BYTES: usize = 32 * 1_024;

/// The number of places from which [`estimated_gzip_bytes`] takes its sample.
const SAMPLE_PARTS: usize = 4;

/// What [`finish`] adds to a short end: the header of its block, the checksum and the length.
pub(crate) const FINISH_BYTES: usize = 5 + 8;

/// Compresses the start of a text. `None` if the result has `bytes_max` bytes or more.
///
/// A flush is complete only if it leaves room in the output. So one call compresses and flushes. `GzEncoder::flush` loses the end of
/// the text when its own buffer is full.
pub(crate) fn begin(text: &[u8], level: Compression, bytes_max: usize) -> Option<Vec<u8>> {
    let mut begun = Vec::with_capacity(bytes_max);
    begun.extend_from_slice(&HEADER);
    let mut deflate = Compress::new(level, false);
    deflate
        .compress_vec(text, &mut begun, FlushCompress::Sync)
        .expect("a new stream takes any input");
    (begun.len() < bytes_max).then_some(begun)
}

/// Appends `end` to the result of [`begin`], whose text has this CRC-32 and length. `end` must not be empty.
pub(crate) fn finish(begun: &mut Vec<u8>, checksum: u32, text_bytes: u32, end: &[u8]) {
    // The end is stored without compression (RFC 1951, section 3.2.4).
    let mut blocks = end.chunks(u16::MAX.into()).peekable();
    while let Some(block) = blocks.next() {
        let (length, is_last) = (block.len() as u16, blocks.peek().is_none());
        begun.push(is_last.into());
        begun.extend_from_slice(&length.to_le_bytes());
        begun.extend_from_slice(&(!length).to_le_bytes());
        begun.extend_from_slice(block);
    }
    let mut checksum = crc32fast::Hasher::new_with_initial(checksum);
    checksum.update(end);
    begun.extend_from_slice(&checksum.finalize().to_le_bytes());
    begun.extend_from_slice(&text_bytes.wrapping_add(end.len() as u32).to_le_bytes());
}

/// Compresses the start of an answer, for [`finish_gzip`]. The result is empty if compression does not shorten the text.
pub fn begin_gzip(start: &[u8]) -> Bytes {
    let Some(begun) = begin(start, Compression::fast(), start.len()) else {
        return Bytes::new();
    };
    let (checksum, length) = (crc32fast::hash(start), start.len() as u32);
    [&checksum.to_le_bytes()[..], &length.to_le_bytes(), &begun]
        .concat()
        .into()
}

/// Returns the answer as gzip, in two parts: bytes of `begun`, and the rest. `None` if the result of [`begin_gzip`] is empty.
pub fn finish_gzip(begun: &Bytes, end: &[u8]) -> Option<(Bytes, Vec<u8>)> {
    let (checksum, rest) = begun.split_first_chunk()?;
    let (length, compressed) = rest.split_first_chunk()?;
    let (checksum, length) = (u32::from_le_bytes(*checksum), u32::from_le_bytes(*length));
    let mut finished = Vec::with_capacity(end.len() + FINISH_BYTES);
    finish(&mut finished, checksum, length, end);
    Some((begun.slice_ref(compressed), finished))
}

/// Estimates the length of an answer for a client that accepts gzip. Only a sample is compressed, so a long text takes no longer.
pub(crate) fn estimated_gzip_bytes(text: &[u8]) -> usize {
    if text.len() < GZIP_FROM_BYTES {
        return text.len();
    }
    let parts = text.chunks_exact(text.len() / SAMPLE_PARTS);
    let parts: Vec<_> = parts.map(|part| &part[..GZIP_FROM_BYTES / SAMPLE_PARTS]).collect();
    let sample = parts.concat();
    let compressed = begin(&sample, Compression::fast(), sample.len());
    compressed.map_or(text.len(), |compressed| compressed.len() * text.len() / sample.len())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn one_compressed_start_takes_ends_of_any_length() {
        let start = "an instance, ".repeat(10_000);
        let begun = begin_gzip(start.as_bytes());
        assert!(begun.len() < start.len() / 10);
        for length in [1, 65_535, 65_536, 200_000] {
            let end = "x".repeat(length);
            let (shared, own) = finish_gzip(&begun, end.as_bytes()).unwrap();
            let whole = [&shared[..], &own].concat();
            let mut text = String::new();
            flate2::read::GzDecoder::new(&*whole).read_to_string(&mut text).unwrap();
            assert!(text == format!("{start}{end}"), "{length}");
        }
    }

    #[test]
    fn the_estimate_is_near_the_compressed_length() {
        let instance = |n: u32| {
            format!(
                r#"{{"ip":"10.0.{}.{}","port":80,"healthy":true,"weight":1.0}},"#,
                n / 256,
                n % 256
            )
        };
        let list: String = (0..20_000).map(instance).collect();
        let (estimated, real) = (estimated_gzip_bytes(list.as_bytes()), begin_gzip(list.as_bytes()).len());
        assert!((real / 2..real * 2).contains(&estimated), "{estimated} for {real}");
        assert_eq!(estimated_gzip_bytes(&list.as_bytes()[..1_000]), 1_000);
    }

    #[test]
    fn a_text_that_does_not_shrink_is_not_compressed() {
        assert_eq!(finish_gzip(&begin_gzip(b"0123456789abcdef"), b"}"), None);
    }
}
