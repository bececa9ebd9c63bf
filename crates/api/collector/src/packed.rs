//! Spans as the store keeps them.
//!
//! The spans of one sender repeat most of their text: the attributes of its resource, and the keys of the others. So a long span is
//! compressed with an earlier one as the dictionary, and keeps only what is new in it.

use crate::formats::zipkin_proto;
use crate::trace::{has_failed, local_name};
use lz4_flex::block;
use memchr::memmem;
use muster_telemetry::zipkin::Span;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::{Arc, Weak};

/// A shorter span is not compressed.
const PACKED_BYTES_MIN: usize = 300;
/// A dictionary is the start of a span, up to this length.
const DICTIONARY_BYTES_MAX: usize = 8 << 10;
/// A dictionary is replaced after so many spans in a row that it has not shortened to a fifth.
const MISSES_MAX: u8 = 32;
/// The memory for a dictionary beside its text.
const DICTIONARY_OVERHEAD_BYTES: usize = 150;

#[derive(Debug)]
pub(crate) struct PackedSpan {
    /// The encoded outline, followed by the compressed span. A short span is its own outline.
    bytes: Box<[u8]>,
    outline_bytes: u32,
    /// The length of the span before its compression. 0 for a short one.
    whole_bytes: u32,
    dictionary: Option<Arc<Dictionary>>,
}

#[derive(Debug)]
struct Dictionary {
    sender: u64,
    text: Box<[u8]>,
}

fn decoded(bytes: &[u8]) -> Span {
    let span = zipkin_proto::decode(bytes).ok().and_then(|mut spans| spans.pop());
    span.expect("this node has encoded it")
}

impl PackedSpan {
    pub(crate) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the span quickly. Annotations and tags may be missing, except for the key `error`.
    pub(crate) fn outline(&self) -> Span {
        decoded(&self.bytes[..self.outline_bytes as usize])
    }

    /// Returns the span as a `ListOfSpans`.
    pub(crate) fn encoded(&self) -> Vec<u8> {
        let (outline, packed) = self.bytes.split_at(self.outline_bytes as usize);
        if self.whole_bytes == 0 {
            return outline.to_vec();
        }
        let dictionary = self.dictionary.as_ref().map_or(&[][..], |it| &it.text);
        block::decompress_with_dict(packed, self.whole_bytes as usize, dictionary).expect("this node has compressed it")
    }

    /// Returns the whole span if it contains one of these texts, and otherwise the outline.
    pub(crate) fn with_any(&self, texts: &[&str]) -> Span {
        let whole = (!texts.is_empty()).then(|| self.encoded());
        let whole = whole.filter(|whole| texts.iter().any(|text| memmem::find(whole, text.as_bytes()).is_some()));
        whole.map_or_else(|| self.outline(), |whole| decoded(&whole))
    }
}

/// The newest dictionary of each sender, with its misses. A dictionary ends with its last span.
#[derive(Debug, Default)]
pub(crate) struct Packer {
    newest: HashMap<u64, (Weak<Dictionary>, u8)>,
    hasher: RandomState,
    bytes: usize,
}

impl Packer {
    /// The memory that the dictionaries use.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Packs a span, whose encoding is `whole`. The result has to be given to [`Packer::release`].
    pub(crate) fn pack(&mut self, source: IpAddr, span: &Span, whole: &[u8]) -> PackedSpan {
        if whole.len() < PACKED_BYTES_MIN {
            return PackedSpan {
                bytes: whole.into(),
                outline_bytes: whole.len() as u32,
                whole_bytes: 0,
                dictionary: None,
            };
        }
        let mut bytes = Vec::new();
        zipkin_proto::encode(&outline(span), &mut bytes);
        let outline_bytes = bytes.len() as u32;
        let library = span.tags.get("otel.scope.name");
        let sender = self
            .hasher
            .hash_one((source, local_name(span), span.kind.map(|kind| kind as u8), library));
        let (newest, misses) = self.newest.entry(sender).or_default();
        let dictionary = newest.upgrade().filter(|_| *misses < MISSES_MAX).unwrap_or_else(|| {
            let text: Box<[u8]> = whole[..whole.len().min(DICTIONARY_BYTES_MAX)].into();
            self.bytes += text.len() + DICTIONARY_OVERHEAD_BYTES;
            let dictionary = Arc::new(Dictionary { sender, text });
            (*newest, *misses) = (Arc::downgrade(&dictionary), 0);
            dictionary
        });
        let packed = block::compress_with_dict(whole, &dictionary.text);
        *misses = if packed.len() > whole.len() / 5 { *misses + 1 } else { 0 };
        bytes.extend(packed);
        PackedSpan {
            bytes: bytes.into(),
            outline_bytes,
            whole_bytes: whole.len() as u32,
            dictionary: Some(dictionary),
        }
    }

    pub(crate) fn release(&mut self, span: PackedSpan) {
        let Some(ended) = span.dictionary.and_then(Arc::into_inner) else {
            return;
        };
        self.bytes -= ended.text.len() + DICTIONARY_OVERHEAD_BYTES;
        if self
            .newest
            .get(&ended.sender)
            .is_some_and(|(newest, _)| newest.strong_count() == 0)
        {
            self.newest.remove(&ended.sender);
        }
    }
}

fn outline(span: &Span) -> Span {
    let error = has_failed(span).then(|| ("error".to_owned(), String::new()));
    Span {
        name: span.name.clone(),
        local_endpoint: span.local_endpoint.clone(),
        remote_endpoint: span.remote_endpoint.clone(),
        annotations: Vec::new(),
        tags: error.into_iter().collect(),
        ..*span
    }
}
