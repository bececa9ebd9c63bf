//! The requests about one configuration.

use super::service::Service;
use super::session::{Caller, Failure};
use super::shared::Shared;
use super::watched_configs::md5_of;
use crate::servers::Address;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Compared {
    /// Those that differ from the copies of the client.
    #[serde(default)]
    changed_configs: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
struct Found {
    content: String,
}

/// A configuration, and the connection over which it is read and written.
pub(super) struct Configuration<'a> {
    pub(super) shared: &'a Shared,
    pub(super) caller: &'a Caller,
    pub(super) server: &'a Address,
    /// Group and id.
    pub(super) name: &'a Service,
}

impl Configuration<'_> {
    /// Returns the content, or `None` if the configuration does not exist. Updates the copy on disk.
    pub(super) async fn read(&self) -> Result<Option<String>, Failure> {
        let content = match self.ask::<Found>("ConfigQueryRequest", self.named()).await {
            Ok(found) => Some(found.content),
            Err(Failure::Refused { code: 404, .. }) => None,
            Err(failure) => return Err(failure),
        };
        if let Some(disk) = &self.shared.disk
            && let Err(error) = disk.store_config(self.name, content.as_deref()).await
        {
            tracing::warn!(configuration = %self.name, %error, "cannot store the configuration");
        }
        Ok(content)
    }

    /// Begins or ends listening. Returns whether the content differs from a copy with this MD5.
    pub(super) async fn listen(&self, listens: bool, md5: &str) -> Result<bool, Failure> {
        let mut copy = self.named();
        copy["md5"] = md5.into();
        let body = json!({"listen": listens, "configListenContexts": [copy]});
        let compared: Compared = self.ask("ConfigBatchListenRequest", body).await?;
        Ok(!compared.changed_configs.is_empty())
    }

    /// Publishes a content. Returns false if the present one is not `expected`.
    pub(super) async fn publish(&self, content: &str, expected: Option<&str>) -> Result<bool, Failure> {
        let mut body = self.named();
        body["content"] = content.into();
        body["casMd5"] = expected.map(md5_of).into();
        body["additionMap"] = match self.name.name().rsplit_once('.').map(|(_, extension)| extension) {
            Some("yml") => json!({"type": "yaml"}),
            Some(format @ ("yaml" | "json" | "properties" | "xml" | "toml" | "html")) => json!({"type": format}),
            _ => json!({}),
        };
        match self.ask::<IgnoredAny>("ConfigPublishRequest", body).await {
            Err(Failure::Refused { code: 409, .. }) if expected.is_some() => Ok(false),
            // Nacos has no code of its own for this.
            Err(Failure::Busy(message) | Failure::Refused { message, .. }) if message.contains("Cas publish fail") => {
                Ok(false)
            }
            answer => answer.map(|_| true),
        }
    }

    pub(super) async fn remove(&self) -> Result<(), Failure> {
        self.ask::<IgnoredAny>("ConfigRemoveRequest", self.named())
            .await
            .map(drop)
    }

    fn named(&self) -> Value {
        // Nacos 2 has an empty name for the namespace `public` of configurations.
        let tenant = Some(&*self.shared.client.namespace).filter(|it| *it != "public");
        json!({"dataId": self.name.name(), "group": self.name.group(), "tenant": tenant.unwrap_or_default()})
    }

    async fn ask<T: DeserializeOwned>(&self, kind: &str, mut body: Value) -> Result<T, Failure> {
        body["headers"] = json!({});
        body["module"] = "config".into();
        let answer = self.shared.call(self.caller, self.server, kind, &body).await?;
        serde_json::from_slice(&answer).map_err(|error| Failure::Busy(format!("unexpected answer: {error}")))
    }
}
