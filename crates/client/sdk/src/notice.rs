//! Decodes pushed datagrams.

use crate::naming::Listed;
use crate::service_info::ServiceInfo;
use serde::{Deserialize, Serialize};

/// The largest list that is decompressed. Real lists that fit into a datagram have a tenth of this size.
const UNPACKED_BYTES_MAX: u64 = 16 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Datagram {
    #[serde(rename = "type")]
    kind: String,
    data: String,
    last_ref_time: u64,
}

/// A datagram of a server.
#[derive(Debug)]
pub(crate) struct Notice {
    /// The ack that the server expects.
    pub(crate) ack: Vec<u8>,
    /// `None` for a probe and an announcement. A server pushes nothing before a probe is acknowledged.
    pub(crate) push: Option<Push>,
    pub(crate) announcement: Option<Announcement>,
}

/// The content of a datagram of the type `notice`: the server has a list that is too large for a datagram.
#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Announcement {
    pub(crate) last_ref_time: u64,
    pub(crate) checksum: String,
}

/// A pushed list.
#[derive(Debug)]
pub(crate) struct Push {
    /// `group@@name`.
    pub(crate) name: String,
    /// The cluster filter of the subscription.
    pub(crate) clusters: String,
    pub(crate) listed: Listed,
}

/// Decodes a datagram. `None` if it is no list, notice or probe.
pub(crate) fn decode(bytes: &[u8]) -> Option<Notice> {
    let unpacked = crate::gzip::unpack(bytes, UNPACKED_BYTES_MAX).transpose().ok()?;
    let datagram: Datagram = serde_json::from_slice(unpacked.as_deref().unwrap_or(bytes)).ok()?;
    let (push, announcement) = match datagram.kind.as_str() {
        "dom" | "service" => (Some(push(&datagram.data)?), None),
        "notice" => (None, Some(serde_json::from_str(&datagram.data).ok()?)),
        "probe" => (None, None),
        _ => return None,
    };
    Some(Notice {
        push,
        announcement,
        ack: format!(
            r#"{{"type":"push-ack","lastRefTime":"{}","data":""}}"#,
            datagram.last_ref_time
        )
        .into_bytes(),
    })
}

fn push(data: &str) -> Option<Push> {
    let listed: ServiceInfo = serde_json::from_str(data).ok()?;
    Some(Push {
        name: listed.name.clone(),
        clusters: listed.clusters.clone(),
        listed: listed.into_listed().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use std::io::Write;

    const PUSH: &str = r#"{"type":"dom","data":"{\"name\":\"G@@s\",\"clusters\":\"\",\"hosts\":[],\"lastRefTime\":5}","lastRefTime":77}"#;

    #[test]
    fn a_push_is_acknowledged_by_its_outer_stamp() {
        let notice = decode(PUSH.as_bytes()).unwrap();
        assert_eq!(notice.ack, br#"{"type":"push-ack","lastRefTime":"77","data":""}"#);
        let push = notice.push.unwrap();
        assert_eq!((push.name.as_str(), push.listed.stamp_ms), ("G@@s", 5));
    }

    #[test]
    fn a_probe_is_acknowledged_so_that_the_server_begins_to_push() {
        let notice = decode(br#"{"type":"probe","data":"","lastRefTime":1234567890123456}"#).unwrap();
        assert!(notice.push.is_none());
        assert_eq!(
            notice.ack,
            br#"{"type":"push-ack","lastRefTime":"1234567890123456","data":""}"#
        );
    }

    #[test]
    fn a_compressed_push_is_read_as_the_same_list() {
        let mut packer = GzEncoder::new(Vec::new(), Compression::default());
        packer.write_all(PUSH.as_bytes()).unwrap();
        let notice = decode(&packer.finish().unwrap()).unwrap();
        assert_eq!(notice.push.unwrap().name, "G@@s");
    }

    #[test]
    fn other_datagrams_are_ignored() {
        for noise in [
            &b""[..],
            b"{}",
            b"\x1f\x8bnot gzip",
            br#"{"type":"dump","data":"","lastRefTime":1}"#,
            br#"{"type":"dom","data":"[]","lastRefTime":1}"#,
        ] {
            assert!(decode(noise).is_none());
        }
    }
}
