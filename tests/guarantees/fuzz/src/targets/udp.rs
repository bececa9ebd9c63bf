//! UDP: received acks and user agents, and the datagrams that are sent.

use crate::input::split;
use flate2::read::GzDecoder;
use muster_wire::{ACK_BYTES_MAX, DATAGRAM_BYTES_MAX, Datagram, Library, agent_text, parse_ack};
use serde_json::Value;
use std::io::Read;

const GZIP_MARK: [u8; 2] = [0x1f, 0x8b];
/// JavaScript clients round larger numbers.
const TOKEN_END: u64 = 1 << 53;

pub(crate) fn udp(input: &[u8]) {
    acks(input);
    agents(input);
    datagrams(input);
}

fn acks(input: &[u8]) {
    let Some(token) = parse_ack(input) else { return };
    assert!(token < TOKEN_END && input.len() <= ACK_BYTES_MAX);
    // Java and Go send the number as a string, Node sends a number
    for shown in [format!("\"{token}\""), token.to_string()] {
        let ack = format!(r#"{{"type":"push-ack","lastRefTime":{shown},"data":""}}"#);
        assert_eq!(parse_ack(ack.as_bytes()), Some(token), "{ack}");
    }
    // acks are never compressed, so the server never decompresses input
    assert!(!input.starts_with(&GZIP_MARK));
}

fn agents(input: &[u8]) {
    let (agent, version) = split(input, b'\n');
    let (Ok(agent), Ok(version)) = (std::str::from_utf8(agent), std::str::from_utf8(version)) else {
        return;
    };
    for version in [None, Some(version)] {
        let text = agent_text(Some(agent), version);
        assert_eq!(agent_text(Some(text), None), text);
        assert!(Library::of_headers(Some(agent), version).datagram_bytes_max <= DATAGRAM_BYTES_MAX);
    }
}

/// Checks that a datagram contains the list, compressed or not.
fn datagrams(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else {
        assert_eq!(Datagram::encode(input), None);
        return;
    };
    // repeated, so that one of them is long enough to be compressed
    for list in [text.to_owned(), text.repeat(8)] {
        let sent = Datagram::encode(list.as_bytes()).expect("a short list fits into a datagram");
        let sent = sent.with_token(TOKEN_END - 1);
        assert!(sent.len() <= DATAGRAM_BYTES_MAX);
        let mut packet = Vec::new();
        if sent.starts_with(&GZIP_MARK) {
            GzDecoder::new(sent.as_slice())
                .read_to_end(&mut packet)
                .expect("the datagram is valid gzip");
        } else {
            packet = sent;
        }
        let packet: Value = serde_json::from_slice(&packet).expect("a datagram is JSON");
        assert_eq!((&packet["type"], &packet["data"]), (&"dom".into(), &list.into()));
        assert_eq!(packet["lastRefTime"], TOKEN_END - 1);
    }
}
