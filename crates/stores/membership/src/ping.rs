//! The ping message. Request and response have the same format.

pub(crate) use crate::proto::Ping;
use bytes::Bytes;
use muster_model::{MemberId, Release, Stamp};
use muster_transport::{Route, Rpc};
use prost::Message;

/// The year 2286. A ping with a later time is refused: observing it could bring the hybrid clock to its last value.
const STAMP_MS_MAX: u64 = 10_000_000_000_000;
/// No cluster has more members. A ping with a longer list is refused.
const MEMBERS_MAX: usize = 1_024;
/// The list of all members needs 10 KiB, and a report some hundred bytes.
const PING_BYTES_MAX: usize = 32 << 10;

pub(crate) const PING: Rpc<Ping, Ping> = Rpc {
    decode_request: Ping::parse,
    decode_response: |body, _| Ping::parse(body),
    ..Rpc::new(Route::MembershipPing)
};

impl Ping {
    pub(crate) fn parse(body: Bytes) -> Result<Self, String> {
        if body.len() > PING_BYTES_MAX {
            return Err(format!("the ping has {} bytes", body.len()));
        }
        let ping = Self::decode(body).map_err(|error| format!("not a ping: {error}"))?;
        if ping.stamp().millis() > STAMP_MS_MAX || ping.wall_ms > STAMP_MS_MAX {
            return Err("the time in the ping is out of bounds".to_owned());
        }
        if ping.heard.len() > MEMBERS_MAX {
            return Err(format!("the ping lists {} members", ping.heard.len()));
        }
        Ok(ping)
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn bytes(&self) -> Bytes {
        self.encode_to_vec().into()
    }

    pub(crate) fn stamp(&self) -> Stamp {
        Stamp(self.stamp)
    }

    /// Returns the release of the sender. A node that is starting may not tell it.
    pub(crate) fn release(&self) -> Option<Release> {
        Release::of_version(match (&*self.version, &self.report) {
            ("", Some(report)) => &report.version,
            // Only the first release is ready without a report.
            ("", None) if self.ready => "0.1.0",
            (version, _) => version,
        })
    }

    pub(crate) fn has_heard(&self, member: MemberId) -> bool {
        self.heard.contains(&member.0)
    }
}
