//! Follows the changes of instances.

use crate::answers::Change;
use crate::client::Client;
use crate::error::Error;
use crate::servers::{Call, Repeat};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::Method;
use hyper::body::Incoming;
use muster_model::{GroupName, NamespaceId, ServiceKey};
use serde::Deserialize;
use std::collections::VecDeque;
use std::time::Duration;

const EVENTS: &str = "/v3/admin/muster/events";
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// Servers send something every 15 s.
const SILENCE_MAX: Duration = Duration::from_secs(40);
/// The longest event. One has less than 4 KiB.
const EVENT_BYTES_MAX: usize = 1 << 20;

/// A stream of instance changes, in the order in which one server learns of them.
pub struct ChangeEvents {
    server: String,
    body: Incoming,
    /// What has arrived of the next event.
    buffer: Vec<u8>,
    events: VecDeque<Change>,
    /// Why the server has ended the stream.
    end: Option<String>,
}

/// The reason in the last event of a stream.
#[derive(Deserialize)]
struct End {
    reason: String,
}

impl Client {
    /// Opens a stream of the instance changes in a namespace, a group or a service. The stream begins with the changes that the server
    /// remembers since `since_ms`, in milliseconds since the Unix epoch. If `since_ms` is 0, it contains only new changes.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn follow_changes(
        &self,
        namespace: &NamespaceId,
        group: Option<&GroupName>,
        service: Option<&ServiceKey>,
        since_ms: u64,
    ) -> Result<ChangeEvents, Error> {
        let mut parameters = vec![("namespaceId", namespace.to_string()), ("since", since_ms.to_string())];
        parameters.extend(service.map(|service| ("serviceName", service.name().to_string())));
        let group = service.map(ServiceKey::group).or(group);
        parameters.extend(group.map(|group| ("groupName", group.to_string())));
        let call = Call {
            method: Method::GET,
            path: EVENTS,
            parameters: &parameters,
            secrets: &[],
            content: Bytes::new(),
            repeat: Repeat::Harmless,
            timeout: OPEN_TIMEOUT,
        };
        let (server, body) = self.servers.open(call).await?;
        Ok(ChangeEvents {
            server,
            body,
            buffer: Vec::new(),
            events: VecDeque::new(),
            end: None,
        })
    }
}

impl ChangeEvents {
    /// Waits for the next change.
    ///
    /// # Errors
    /// [`Error::Unreachable`] with the reason why the stream has ended. To continue, open another stream from the time of the last change.
    pub async fn next(&mut self) -> Result<Change, Error> {
        loop {
            if let Some(change) = self.events.pop_front() {
                return Ok(change);
            }
            if let Some(reason) = &self.end {
                return Err(self.ended(reason));
            }
            let frame = tokio::time::timeout(SILENCE_MAX, self.body.frame()).await;
            let frame = frame.map_err(|_| self.ended("the server is silent"))?;
            let frame = frame.ok_or_else(|| self.ended("the server has closed the stream"))?;
            let frame = frame.map_err(|error| self.ended(&error.to_string()))?;
            self.buffer
                .extend_from_slice(frame.data_ref().map_or(&[][..], |data| &data[..]));
            let (events, end) = take_events(&mut self.buffer).map_err(|reason| self.ended(&reason))?;
            self.events.extend(events);
            self.end = end;
        }
    }

    fn ended(&self, reason: &str) -> Error {
        Error::Unreachable {
            tried: vec![format!("{}: {reason}", self.server)],
        }
    }
}

/// Takes the complete events from `buffer`. The last event of a stream is the reason for its end.
fn take_events(buffer: &mut Vec<u8>) -> Result<(Vec<Change>, Option<String>), String> {
    let mut changes = Vec::new();
    while let Some(end) = buffer.windows(2).position(|two| two == b"\n\n") {
        let event: Vec<u8> = buffer.drain(..end + 2).collect();
        let text = String::from_utf8_lossy(&event);
        let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
        let Some(data) = field("data: ") else {
            continue;
        };
        if field("event: ") == Some("end") {
            let end: End = serde_json::from_str(data).map_err(|error| error.to_string())?;
            return Ok((changes, Some(end.reason)));
        }
        changes.push(serde_json::from_str(data).map_err(|error| error.to_string())?);
    }
    if buffer.len() > EVENT_BYTES_MAX {
        return Err("an event is too long".to_owned());
    }
    Ok((changes, None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_parsed_when_complete_and_the_last_one_has_the_reason_of_the_end() {
        let change = r#"{"id":"raft-1","time_ms":1,"namespace":"public","group":"g","name":"s","address":"h:1",
            "event":"joined","cause":"request","by":null,"source":null}"#;
        let one = format!("event: joined\ndata: {}\n\n", change.replace('\n', ""));
        let (first, rest) = one.split_at(30);
        let mut buffer = format!(":\n\n{first}").into_bytes();
        assert_eq!(take_events(&mut buffer), Ok((Vec::new(), None)));
        buffer.extend(rest.bytes());
        buffer.extend(one.bytes());
        buffer.extend(b"event: end\ndata: {\"reason\":\"stopping\"}\n\n");
        let (changes, end) = take_events(&mut buffer).unwrap();
        assert_eq!((changes.len(), changes[0].address.as_str()), (2, "h:1"));
        assert_eq!(end.as_deref(), Some("stopping"));
        assert!(take_events(&mut vec![0; EVENT_BYTES_MAX + 1]).is_err());
    }
}
