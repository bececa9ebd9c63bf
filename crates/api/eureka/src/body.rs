//! The body of a request, which may be compressed.

use crate::answer::Refusal;
use flate2::read::GzDecoder;
use std::borrow::Cow;
use std::io::Read;

const PART_BYTES: u64 = 64 << 10;
/// The memory that a parsed value can need, however short it is, and what an object needs besides.
const VALUE_BYTES: usize = 100;
const OBJECT_BYTES: usize = 640;

/// The body of a registration, as it was sent.
pub struct RequestBody<'a> {
    pub content_type: &'a str,
    pub is_gzip: bool,
    pub bytes: &'a [u8],
    /// The largest size after decompression.
    pub bytes_max: usize,
}

/// Returns the body without compression. `count` gets the size of each part that is unpacked, and returns whether there is room for it.
///
/// # Errors
/// It is broken, or longer than allowed, or there is no room.
pub(crate) fn plain<'a>(sent: &RequestBody<'a>, count: impl Fn(usize) -> bool) -> Result<Cow<'a, [u8]>, Refusal> {
    if !sent.is_gzip {
        return Ok(sent.bytes.into());
    }
    let (mut decoder, mut plain) = (GzDecoder::new(sent.bytes), Vec::new());
    loop {
        let part = decoder.by_ref().take(PART_BYTES).read_to_end(&mut plain);
        let part = part.map_err(|_| Refusal::Invalid("cannot decompress request body".to_owned()))?;
        if part == 0 {
            return Ok(plain.into());
        }
        if plain.len() > sent.bytes_max {
            let why = format!("the body is longer than {} bytes", sent.bytes_max);
            return Err(Refusal::Invalid(why));
        }
        if !count(part) {
            return Err(no_room());
        }
    }
}

pub(crate) fn no_room() -> Refusal {
    let why = "there is no memory for more long requests".to_owned();
    Refusal::Naming(muster_naming::Error::Full(why))
}

/// Returns how many values a text in JSON has at most.
pub(crate) fn values(json: &[u8]) -> usize {
    // Each value except the outermost one is behind one of these. They can also be in texts.
    1 + json.iter().filter(|byte| b",[{".contains(*byte)).count()
}

/// Returns about how much memory a text in JSON takes when it is parsed, without its strings.
pub(crate) fn parsed_bytes(json: &[u8]) -> usize {
    let objects = json.split(|byte| *byte == b'{').count();
    values(json) * VALUE_BYTES + objects * OBJECT_BYTES
}
