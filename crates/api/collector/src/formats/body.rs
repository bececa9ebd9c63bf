//! Reads the body of a request with spans.

use super::batch::Batch;
use super::fields::{self, FIELDS_MAX};
use super::skywalking_proto::{SegmentCollection, SegmentObject};
use super::{json, otlp, skywalking, zipkin_proto};
use bytes::Bytes;
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use muster_telemetry::zipkin::Span;
use prost::Message;
use serde::de::DeserializeOwned;
use std::io::Read;

/// The largest body with spans, also after decompression. OpenTelemetry sends 512 spans at once, and each can have a stack trace.
pub const BODY_BYTES_MAX: usize = 16 << 20;

/// What a body contains.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    Zipkin,
    OpenTelemetry,
    /// One segment of SkyWalking.
    Segment,
    /// A list of these.
    Segments,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Compression {
    None,
    Gzip,
    Deflate,
}

/// Spans as a client has sent them.
#[derive(Clone, Debug)]
pub struct SpanPayload {
    pub bytes: Bytes,
    pub compression: Compression,
    pub format: Format,
    /// Whether it is protobuf. Otherwise it is JSON.
    pub is_protobuf: bool,
}

/// Why a body was refused. No span of it was stored.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot decompress the body")]
    Compression,
    #[error("the body has more than {BODY_BYTES_MAX} bytes after decompression; send smaller batches")]
    TooLong,
    #[error("the body has more than {FIELDS_MAX} fields; send smaller batches")]
    TooManyFields,
    #[error("the body is not a list of spans: {0}")]
    NoSpans(String),
}

impl SpanPayload {
    /// Returns the spans.
    ///
    /// # Errors
    /// [`Error`].
    pub fn decode(&self) -> Result<Batch, Error> {
        let plain = match self.compression {
            Compression::None => self.bytes.clone(),
            Compression::Gzip => decompressed(MultiGzDecoder::new(&*self.bytes))?,
            Compression::Deflate => decompressed(ZlibDecoder::new(&*self.bytes))?,
        };
        let count = if self.is_protobuf {
            fields::of_protobuf
        } else {
            fields::of_json
        };
        if count(&plain) > FIELDS_MAX {
            return Err(Error::TooManyFields);
        }
        self.read(&plain).map_err(Error::NoSpans)
    }

    fn read(&self, plain: &[u8]) -> Result<Batch, String> {
        let mut batch = Batch::default();
        match self.format {
            Format::Zipkin => {
                let spans: Vec<Span> = match self.is_protobuf {
                    true => zipkin_proto::decode(plain)?,
                    false if plain.trim_ascii().is_empty() => Vec::new(),
                    false => json::parse(plain)?,
                };
                spans.into_iter().for_each(|span| batch.add(|| Some(span)));
            }
            Format::OpenTelemetry => otlp::read(self.parse(plain)?, &mut batch),
            Format::Segment => skywalking::read(self.parse(plain)?, &mut batch),
            Format::Segments => {
                let segments: Vec<SegmentObject> = match self.is_protobuf {
                    true => self.parse::<SegmentCollection>(plain)?.segments,
                    false => json::parse(plain)?,
                };
                segments.into_iter().for_each(|it| skywalking::read(it, &mut batch));
            }
        }
        Ok(batch)
    }

    fn parse<M: Message + Default + DeserializeOwned>(&self, plain: &[u8]) -> Result<M, String> {
        match self.is_protobuf {
            true => M::decode(plain).map_err(|error| error.to_string()),
            false => json::parse(plain),
        }
    }
}

fn decompressed(decoder: impl Read) -> Result<Bytes, Error> {
    let mut plain = Vec::new();
    match decoder.take(BODY_BYTES_MAX as u64 + 1).read_to_end(&mut plain) {
        Ok(..=BODY_BYTES_MAX) => Ok(plain.into()),
        Ok(_) => Err(Error::TooLong),
        Err(_) => Err(Error::Compression),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decoded(bytes: Vec<u8>, compression: Compression, is_protobuf: bool) -> Result<usize, Error> {
        let sent = SpanPayload {
            bytes: bytes.into(),
            compression,
            format: Format::Segment,
            is_protobuf,
        };
        sent.decode().map(|batch| batch.spans.len())
    }

    #[test]
    fn a_small_body_cannot_become_a_large_one() {
        assert_eq!(decompressed(std::io::repeat(b' ')), Err(Error::TooLong));
        let json = format!(r#"{{"spans":[{}{{}}]}}"#, "{},".repeat(FIELDS_MAX / 2));
        assert_eq!(
            decoded(json.into(), Compression::None, false),
            Err(Error::TooManyFields)
        );
        let protobuf = b"\x1a\x00".repeat(FIELDS_MAX / 2);
        assert_eq!(decoded(protobuf, Compression::None, true), Err(Error::TooManyFields));
    }

    #[test]
    fn a_body_must_match_its_content_encoding() {
        let mut deflated = Vec::new();
        let segment = br#"{"traceId":"t","traceSegmentId":"s","spans":[{}]}"#;
        let mut encoder = flate2::read::ZlibEncoder::new(&segment[..], flate2::Compression::fast());
        encoder.read_to_end(&mut deflated).unwrap();
        assert_eq!(decoded(deflated.clone(), Compression::Deflate, false), Ok(1));
        assert_eq!(decoded(deflated, Compression::Gzip, false), Err(Error::Compression));
    }
}
