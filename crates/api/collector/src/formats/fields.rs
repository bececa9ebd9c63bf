//! Counts the fields of a body before it is decoded. An empty message has 2 bytes in a body, and up to 250 in memory.

use prost::encoding::decode_varint;

/// The most fields of a request. 8,192 spans with 15 attributes each have fewer, and the worst body needs about 100 MB.
pub(super) const FIELDS_MAX: usize = 700_000;
/// prost decodes nothing deeper.
const DEPTH_MAX: usize = 101;
/// Spans are the largest messages. They are at most this deep, and count several times.
const SPAN_DEPTH_MAX: usize = 2;
const SPAN_WEIGHT: usize = 4;

/// At least the number of objects and values in JSON.
pub(super) fn of_json(body: &[u8]) -> usize {
    body.iter().filter(|byte| matches!(byte, b'{' | b',')).count()
}

/// At least the number of messages and texts in protobuf. Without the schema, the start of a text can count as a message.
pub(super) fn of_protobuf(body: &[u8]) -> usize {
    count(body, 0)
}

fn count(mut rest: &[u8], depth: usize) -> usize {
    let mut fields = 0;
    while let Some(content) = next(&mut rest) {
        if let Some(content) = content.filter(|_| depth < DEPTH_MAX) {
            fields += count(content, depth + 1) + if depth <= SPAN_DEPTH_MAX { SPAN_WEIGHT } else { 1 };
        }
    }
    fields
}

/// Takes a field off `rest`, and returns its content if it has a length. `None` at the end, and if `rest` is not protobuf.
fn next<'b>(rest: &mut &'b [u8]) -> Option<Option<&'b [u8]>> {
    let wire_type = decode_varint(rest).ok()? & 7;
    let length = match wire_type {
        0 => decode_varint(rest).map(|_| 0).ok()?,
        1 => 8,
        2 => usize::try_from(decode_varint(rest).ok()?).ok()?,
        // The start and the end of a group.
        3 | 4 => 0,
        5 => 4,
        _ => return None,
    };
    let content = rest.split_off(..length)?;
    Some((wire_type == 2).then_some(content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_count_at_any_depth_and_behind_fields_of_any_type() {
        let others = b"\x08\x81\x01\x0912345678\x0b\x0c\x0d1234";
        let nested = b"\x0a\x08\x0a\x06\x0a\x04\x0a\x00\x0a\x00";
        assert_eq!(of_protobuf(&[&others[..], nested].concat()), 3 * SPAN_WEIGHT + 2);
        assert_eq!(of_protobuf(b"\x0a\x09short"), 0);
    }
}
