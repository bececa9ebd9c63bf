//! Push over UDP: the datagrams to the subscriber, its ack and its hello.

use crate::gzip;
use crate::library::DATAGRAM_BYTES_MAX;
use crate::list::grouped_name;
use crate::list_end::ListSummary;
use bytes::Bytes;
use flate2::Compression;
use muster_model::ServiceSnapshot;
use serde::de::{self, Deserialize, Deserializer, Visitor};
use std::fmt;
use std::io::Write;

/// Packets of this size or more are compressed by gzip, as in Nacos's `UdpPushService`. Clients detect it by the magic
/// number.
const GZIP_FROM_BYTES: usize = 1_024;

/// Up to this size the best compression takes about a millisecond. For larger packets a fast one is tried first.
const GZIP_BEST_UP_TO_BYTES: usize = 64 * 1_024;

/// A list that is this many times as long as a datagram cannot fit. Lists shrink to about 1/30 (measured: 3,275 instances fit into
/// the largest datagram).
pub const COMPRESSION_MAX: usize = 64;

/// Packets above this size are not compressed at all, which would take seconds.
const PACKET_BYTES_MAX: usize = COMPRESSION_MAX * DATAGRAM_BYTES_MAX;

/// A hello is longer than the probe that answers it, so a forged one gains no bytes.
const HELLO_BYTES: usize = 64;
const HELLO_START: &str = "hello-";

/// The size of the largest ack that is parsed. Acks have less than 100 bytes. A `dump-ack` contains the whole cache of
/// a client, but we never request one.
pub const ACK_BYTES_MAX: usize = 1_024;

/// Tokens are below this number, because JavaScript clients round larger ones.
const TOKEN_END: u64 = 1 << 53;

/// The part of a datagram that is the same for all subscribers of a list: everything but the token.
///
/// It is kept as bytes, because lists are cached as bytes: the checksum and the length of the text, then the beginning of the
/// datagram.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Datagram(Bytes);

/// The checksum and the length, four bytes each.
const DATAGRAM_HEAD_BYTES: usize = 8;

/// What follows the shared part: `,"lastRefTime":1700000000000001}`, in gzip with a block header and the trailer.
const END_BYTES: usize = 32;
const GZIP_END_BYTES: usize = END_BYTES + gzip::FINISH_BYTES;

impl Datagram {
    /// Encodes the push of `list`, which is the result of [`crate::service_list_for_datagram`]. `None` if it does not fit
    /// into a datagram.
    pub fn encode(list: &[u8]) -> Option<Self> {
        Self::of_type("dom", list)
    }

    /// Encodes the notice of a list that the subscriber has to fetch.
    pub fn notice(snapshot: &ServiceSnapshot, clusters: &str, summary: ListSummary) -> Option<Self> {
        let notice = serde_json::json!({
            "name": grouped_name(&snapshot.key).to_string(),
            "clusters": clusters,
            "lastRefTime": snapshot.stamp_ms,
            "checksum": summary.checksum(),
        });
        Self::of_type("notice", notice.to_string().as_bytes())
    }

    fn of_type(kind: &str, data: &[u8]) -> Option<Self> {
        let text = beginning(kind, data)?;
        let begun = if text.len() + END_BYTES < GZIP_FROM_BYTES {
            text.clone()
        } else if text.len() <= GZIP_BEST_UP_TO_BYTES {
            compress(&text, Compression::default())?
        } else if text.len() <= PACKET_BYTES_MAX {
            compress(&text, Compression::fast()).or_else(|| compress(&text, Compression::default()))?
        } else {
            return None;
        };
        let mut datagram = Vec::with_capacity(DATAGRAM_HEAD_BYTES + begun.len());
        datagram.extend_from_slice(&crc32fast::hash(&text).to_le_bytes());
        datagram.extend_from_slice(&(text.len() as u32).to_le_bytes());
        datagram.extend_from_slice(&begun);
        Some(Self(datagram.into()))
    }

    /// Restores a datagram from [`Datagram::into_bytes`]. `None` for other bytes.
    pub fn from_bytes(bytes: Bytes) -> Option<Self> {
        (bytes.len() > DATAGRAM_HEAD_BYTES).then_some(Self(bytes))
    }

    pub fn into_bytes(self) -> Bytes {
        self.0
    }

    /// The length with a token.
    #[allow(clippy::len_without_is_empty, reason = "a datagram is never empty")]
    pub fn len(&self) -> usize {
        let end = if self.is_gzip() { GZIP_END_BYTES } else { END_BYTES };
        self.0.len() - DATAGRAM_HEAD_BYTES + end
    }

    /// The length before the compression, with a token.
    pub fn text_len(&self) -> usize {
        self.number_at(4) as usize + END_BYTES
    }

    fn number_at(&self, at: usize) -> u32 {
        u32::from_le_bytes(self.0[at..at + 4].try_into().expect("four bytes"))
    }

    fn is_gzip(&self) -> bool {
        self.0[DATAGRAM_HEAD_BYTES] != b'{'
    }

    /// Returns the datagram with a token of sixteen digits.
    pub fn with_token(&self, token: u64) -> Vec<u8> {
        let mut end = [0; END_BYTES];
        write!(&mut end[..], r#","lastRefTime":{token:016}}}"#).expect("the end has a fixed length");
        let mut datagram = Vec::with_capacity(self.len());
        datagram.extend_from_slice(&self.0[DATAGRAM_HEAD_BYTES..]);
        if self.is_gzip() {
            gzip::finish(&mut datagram, self.number_at(0), self.number_at(4), &end);
        } else {
            datagram.extend_from_slice(&end);
        }
        datagram
    }
}

/// `{"type":"<kind>","data":"<the data as a string>"`.
fn beginning(kind: &str, data: &[u8]) -> Option<Vec<u8>> {
    let data = std::str::from_utf8(data).ok()?;
    // About one byte in eight of a list is a quote, which is escaped.
    let mut text = Vec::with_capacity(64 + data.len() + data.len() / 4);
    write!(text, r#"{{"type":"{kind}","data":"#).expect("writing to a Vec never fails");
    serde_json::to_writer(&mut text, data).expect("writing to a Vec never fails");
    Some(text)
}

/// Compresses the beginning of a text. `None` if a datagram has no room for the result and its end.
fn compress(text: &[u8], level: Compression) -> Option<Vec<u8>> {
    gzip::begin(text, level, DATAGRAM_BYTES_MAX).filter(|begun| begun.len() + GZIP_END_BYTES <= DATAGRAM_BYTES_MAX)
}

/// Encodes a datagram that has no effect on the client, except that it is acknowledged: the clients for Java, Go and Node
/// answer every type with its token.
pub fn probe(token: u64) -> String {
    format!(r#"{{"type":"probe","data":"","lastRefTime":{token}}}"#)
}

/// Returns the datagram that a subscriber sends to open its NAT. It gets the text in the answer to a poll.
pub fn hello(secret: u64) -> String {
    format!(
        "{HELLO_START}{secret:0digits$}",
        digits = HELLO_BYTES - HELLO_START.len()
    )
}

/// Returns the secret of a [`hello`]. `None` for other datagrams.
pub fn parse_hello(datagram: &[u8]) -> Option<u64> {
    let digits = datagram.strip_prefix(HELLO_START.as_bytes())?;
    let secret = std::str::from_utf8(digits).ok()?.parse().ok()?;
    (datagram.len() == HELLO_BYTES).then_some(secret)
}

/// Parses an ack and returns its token. `None` if the datagram is not an ack.
///
/// As in Nacos, the `type` does not matter, except for `dom`, `notice` and `probe`. Those are our own datagrams, which a host that
/// echoes packets sends back.
pub fn parse_ack(datagram: &[u8]) -> Option<u64> {
    #[derive(serde::Deserialize)]
    struct Ack {
        #[serde(default, rename = "type", deserialize_with = "lenient_type")]
        is_own: bool,
        #[serde(rename = "lastRefTime")]
        token: Token,
    }
    if datagram.len() > ACK_BYTES_MAX {
        return None;
    }
    let ack: Ack = serde_json::from_slice(datagram).ok()?;
    (!ack.is_own && ack.token.0 < TOKEN_END).then_some(ack.token.0)
}

fn lenient_type<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
    let kind = serde_json::Value::deserialize(deserializer)?;
    Ok(kind == "dom" || kind == "notice" || kind == "probe")
}

/// A token, which Java and Go send as text and Node as a number.
struct Token(u64);

impl<'de> Deserialize<'de> for Token {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct AnyShape;
        impl Visitor<'_> for AnyShape {
            type Value = Token;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a token, as number or text")
            }
            fn visit_u64<E: de::Error>(self, number: u64) -> Result<Token, E> {
                Ok(Token(number))
            }
            fn visit_f64<E: de::Error>(self, number: f64) -> Result<Token, E> {
                let whole = number >= 0.0 && number < TOKEN_END as f64 && number.fract() == 0.0;
                whole
                    .then_some(Token(number as u64))
                    .ok_or_else(|| E::custom("not a token"))
            }
            fn visit_str<E: de::Error>(self, text: &str) -> Result<Token, E> {
                text.trim().parse().map(Token).map_err(E::custom)
            }
        }
        deserializer.deserialize_any(AnyShape)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::read::GzDecoder;
    use proptest::prelude::*;
    use std::io::Read;

    const TOKEN: u64 = 1_700_000_000_000_001;

    fn datagram(list: &[u8]) -> Option<Vec<u8>> {
        let shared = Datagram::encode(list)?;
        let written = shared.with_token(TOKEN);
        assert_eq!(written.len(), shared.len());
        Some(written)
    }

    fn unzipped(packet: &[u8]) -> String {
        let mut text = String::new();
        GzDecoder::new(packet).read_to_string(&mut text).unwrap();
        text
    }

    #[test]
    fn a_short_packet_is_plain_text_with_the_fields_in_the_order_of_nacos() {
        let packet = datagram(br#"{"name":"G@@s","hosts":[]}"#).unwrap();
        assert_eq!(
            String::from_utf8(packet).unwrap(),
            r#"{"type":"dom","data":"{\"name\":\"G@@s\",\"hosts\":[]}","lastRefTime":1700000000000001}"#
        );
    }

    #[test]
    fn the_packet_is_gzip_from_1024_bytes_on() {
        let around = r#"{"type":"dom","data":"","lastRefTime":1700000000000001}"#.len();
        let plain = datagram("x".repeat(1_023 - around).as_bytes()).unwrap();
        assert_eq!((plain.len(), plain[0]), (1_023, b'{'));
        let packed = datagram("x".repeat(1_024 - around).as_bytes()).unwrap();
        assert_eq!(packed[..2], [0x1f, 0x8b]);
        assert_eq!(unzipped(&packed).len(), 1_024);
    }

    #[test]
    fn a_large_list_is_decoded_to_the_same_list() {
        let list: String = (0..8_000)
            .map(|n| format!(r#"{{"ip":"10.0.{}.{}"}},"#, n / 256, n % 256))
            .collect();
        let packet = datagram(list.as_bytes()).unwrap();
        let outer: serde_json::Value = serde_json::from_str(&unzipped(&packet)).unwrap();
        assert_eq!((&outer["data"], &outer["lastRefTime"]), (&list.into(), &TOKEN.into()));
    }

    #[test]
    fn a_list_that_hardly_shrinks_arrives_whole_at_each_size_that_fits() {
        // Like instances with random metadata. At about 80,000 bytes, a block of over 32 KB ends just before the flush.
        let mut state = 1_u64;
        let symbol = |at: usize| {
            if at % 1_300 < 340 {
                return 'x';
            }
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            char::from(b'#' + ((state >> 33) % 57) as u8)
        };
        let noise: String = (0..130_000).map(symbol).collect();
        for length in (40_000..noise.len()).step_by(2_000) {
            let list = &noise[..length];
            let Some(packet) = datagram(list.as_bytes()) else {
                assert!(length > 100_000, "{length} bytes do not fit");
                continue;
            };
            let outer: serde_json::Value = serde_json::from_str(&unzipped(&packet)).unwrap();
            assert!(outer["data"] == list, "{length} bytes");
        }
    }

    #[test]
    fn a_list_that_does_not_fit_into_a_datagram_is_refused() {
        // Random digits, which gzip compresses only by a factor of about 2.3.
        let mut state = 1_u64;
        let noise: String = std::iter::repeat_with(|| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            char::from(b'0' + (state >> 33) as u8 % 10)
        })
        .take(300_000)
        .collect();
        assert_eq!(datagram(noise.as_bytes()), None);
        assert_eq!(datagram(&vec![b'x'; PACKET_BYTES_MAX]), None);
    }

    #[test]
    fn acks_of_java_go_and_node_js_are_read() {
        for text in [
            r#"{"type": "push-ack", "lastRefTime":"1700000000000001", "data":""}"#,
            r#"{"type":"push-ack","lastRefTime":1700000000000001,"data":""}"#,
            r#"{"type":"push-ack","lastRefTime":1.700000000000001e15}"#,
            r#"{"type":"unknow-ack","lastRefTime":"1700000000000001"}"#,
            r#"{"type":5,"lastRefTime":" 1700000000000001 "}"#,
            r#"{"lastRefTime":1700000000000001}"#,
        ] {
            assert_eq!(parse_ack(text.as_bytes()), Some(1_700_000_000_000_001), "{text}");
        }
    }

    #[test]
    fn garbage_and_our_own_datagram_are_no_acks() {
        for text in [
            "",
            "null",
            "[]",
            "{",
            r#"{"type":"push-ack"}"#,
            r#"{"lastRefTime":-1}"#,
            r#"{"lastRefTime":1.5}"#,
            r#"{"lastRefTime":null}"#,
            r#"{"lastRefTime":"x"}"#,
            r#"{"lastRefTime":9007199254740992}"#,
            r#"{"lastRefTime":"99999999999999999999999"}"#,
            r#"{"lastRefTime":1,"lastRefTime":2}"#,
            r#"{"type":"dom","data":"{}","lastRefTime":1}"#,
            r#"{"type":"notice","data":"{}","lastRefTime":1}"#,
            probe(1).as_str(),
        ] {
            assert_eq!(parse_ack(text.as_bytes()), None, "{text}");
        }
        assert_eq!(parse_ack(&[0xff; 100]), None);
        let long = format!(r#"{{"lastRefTime":1,"data":"{}"}}"#, "x".repeat(ACK_BYTES_MAX));
        assert_eq!(parse_ack(long.as_bytes()), None);
        let deep = "[".repeat(1_000);
        assert_eq!(parse_ack(format!(r#"{{"type":{deep}"#).as_bytes()), None);
    }

    #[test]
    fn a_hello_counts_only_if_it_is_longer_than_the_probe_that_answers_it() {
        for secret in [0, 7, u64::MAX] {
            assert_eq!(parse_hello(hello(secret).as_bytes()), Some(secret));
            assert!(hello(secret).len() > probe(TOKEN_END - 1).len());
        }
        assert_eq!(parse_hello(b"hello-7"), None);
    }

    proptest! {
        #[test]
        fn no_bytes_make_the_parser_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = (parse_ack(&bytes), parse_hello(&bytes));
        }

        #[test]
        fn tokens_below_2_to_the_53_survive_a_javascript_number(token in 0_u64..TOKEN_END) {
            let rounded = token as f64 as u64;
            let ack = format!(r#"{{"lastRefTime":{rounded}}}"#);
            prop_assert_eq!(parse_ack(ack.as_bytes()), Some(token));
        }
    }
}
