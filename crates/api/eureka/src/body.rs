//! The body of a request, which may be compressed.

use crate::answer::Refusal;
use flate2::read::GzDecoder;
use std::borrow::Cow;
use std::io::Read;

/// The body of a registration, as it was sent.
pub struct RequestBody<'a> {
    pub content_type: &'a str,
    pub is_gzip: bool,
    pub bytes: &'a [u8],
    /// The largest size after decompression.
    pub bytes_max: usize,
}

/// Returns the body without compression.
///
/// # Errors
/// [`Refusal::Invalid`]: broken, or longer than allowed.
pub(crate) fn plain<'a>(sent: &RequestBody<'a>) -> Result<Cow<'a, [u8]>, Refusal> {
    if !sent.is_gzip {
        return Ok(sent.bytes.into());
    }
    let mut plain = Vec::new();
    let mut limited = GzDecoder::new(sent.bytes).take(sent.bytes_max as u64 + 1);
    match limited.read_to_end(&mut plain) {
        Ok(length) if length <= sent.bytes_max => Ok(plain.into()),
        Ok(_) => Err(Refusal::Invalid(format!(
            "the body is longer than {} bytes",
            sent.bytes_max
        ))),
        Err(_) => Err(Refusal::Invalid("cannot decompress request body".to_owned())),
    }
}

/// Returns how many values a text in JSON has at most. Parsed values can need 600 bytes of memory each, however short they are.
pub(crate) fn values(json: &[u8]) -> usize {
    // Each value except the outermost one is behind one of these. They can also be in texts.
    1 + json.iter().filter(|byte| b",[{".contains(*byte)).count()
}
