//! Reads a configuration and listens to it as an application does, so that the caller gets gray versions and counts as a client.

use crate::client::Client;
use crate::discovery::md5_of;
use crate::error::Error;
use crate::servers::{Call, Repeat};
use bytes::Bytes;
use hyper::Method;
use muster_model::ConfigKey;
use std::time::Duration;

const CONFIGS: &str = "/v1/cs/configs";
const LISTENER: &str = "/v1/cs/configs/listener";
/// How much longer than it was asked to wait a server may take.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

impl Client {
    /// Returns the content that the server gives to an application at this client's IP address, or `None` if the configuration does not
    /// exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn served_content(&self, key: &ConfigKey) -> Result<Option<String>, Error> {
        let parameters = [
            ("tenant", key.namespace.to_string()),
            ("group", key.group.to_string()),
            ("dataId", key.id.to_string()),
        ];
        match self.get(CONFIGS, &parameters).await {
            Ok(answer) => match str::from_utf8(&answer.body) {
                Ok(content) => Ok(Some(content.to_owned())),
                Err(error) => Err(answer.bad(error)),
            },
            Err(Error::Refused { status: 404, .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Long-polls a configuration. `copy` is the content that the caller has, or `None` if it has none. Returns `true` when the server has
    /// a different content for the caller, and `false` if `wait` passes without a change.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn listen_to_config(&self, key: &ConfigKey, copy: Option<&str>, wait: Duration) -> Result<bool, Error> {
        self.learn_members().await;
        let md5 = copy.map(md5_of).unwrap_or_default();
        let listening = format!("{}\u{2}{}\u{2}{md5}\u{2}{}\u{1}", key.id, key.group, key.namespace);
        let call = Call {
            method: Method::POST,
            path: LISTENER,
            parameters: &[("Listening-Configs", listening)],
            secrets: &[],
            content: Bytes::new(),
            repeat: Repeat::Harmless,
            timeout: wait + ANSWER_WITHIN,
        };
        let headers = [("long-pulling-timeout", (wait.as_millis() as u64).into())];
        let answer = self.servers.call_with(call, &headers).await?;
        Ok(!answer.body.trim_ascii().is_empty())
    }
}
