//! Requests of operators about configurations. Each method fails with the errors of [`Client`].

use crate::client::Client;
use crate::error::Error;
use crate::servers::{Answer, Call, Repeat};
use hyper::Method;
use muster_admin_model::configs::{
    ConfigChanged, ConfigCounts, ConfigDelivery, ConfigHistory, ConfigItem, ConfigPage, ConfigValue, ConfigVersion,
    GrayRelease, ImportPlan, ImportPolicy, ServedConfig,
};
use muster_model::{ConfigKey, NamespaceId};
use serde_json::json;
use std::time::Duration;

const CONFIGS: &str = "/v3/admin/muster/configs";
const COUNTS: &str = "/v3/admin/muster/configs/namespaces";
const IMPORT: &str = "/v3/admin/muster/configs/import";
const CONFIG: &str = "/v3/admin/muster/config";
const HISTORY: &str = "/v3/admin/muster/config/history";
const VERSION: &str = "/v3/admin/muster/config/version";
const ROLLBACK: &str = "/v3/admin/muster/config/rollback";
const CLIENTS: &str = "/v3/admin/muster/config/clients";
const ROLLOUT: &str = "/v3/admin/muster/config/rollout";
const PROMOTE: &str = "/v3/admin/muster/config/gray/promote";
const GRAY: &str = "/v3/admin/muster/config/gray";
const NACOS_CONFIG: &str = "/v3/admin/cs/config";

/// Servers take up to 60 s for an import.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(65);

type Parameters = Vec<(&'static str, String)>;

/// Which configurations to list. An empty text matches all, and `*` in group, id and content is any text.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "the names say everything")]
pub struct ConfigFilter {
    pub group: String,
    pub id: String,
    pub content: String,
    pub app: String,
    pub tags: String,
    pub with_contents: bool,
}

fn named(key: &ConfigKey, more: impl IntoIterator<Item = (&'static str, String)>) -> Parameters {
    let key = [
        ("namespaceId", key.namespace.to_string()),
        ("groupName", key.group.to_string()),
        ("dataId", key.id.to_string()),
    ];
    key.into_iter().chain(more).collect()
}

impl Client {
    /// Returns a page of the configurations of a namespace.
    pub async fn config_page(
        &self,
        namespace: &NamespaceId,
        filter: &ConfigFilter,
        offset: usize,
    ) -> Result<ConfigPage, Error> {
        let parameters = [
            ("namespaceId", namespace.to_string()),
            ("groupName", filter.group.clone()),
            ("dataId", filter.id.clone()),
            ("content", filter.content.clone()),
            ("appName", filter.app.clone()),
            ("tags", filter.tags.clone()),
            ("contents", filter.with_contents.to_string()),
            ("offset", offset.to_string()),
        ];
        self.get(CONFIGS, &parameters).await?.json()
    }

    /// Counts the configurations of each namespace.
    pub async fn config_counts(&self) -> Result<ConfigCounts, Error> {
        self.get(COUNTS, &[]).await?.json()
    }

    /// Returns the main content and the gray versions. With `is_strong`, it sees every acknowledged write, and needs a leader.
    pub async fn config(&self, key: &ConfigKey, is_strong: bool) -> Result<ServedConfig, Error> {
        let consistency = is_strong.then(|| ("consistency", "strong".to_owned()));
        self.get(CONFIG, &named(key, consistency)).await?.json()
    }

    /// Lists the writes of a configuration.
    pub async fn config_history(&self, key: &ConfigKey) -> Result<ConfigHistory, Error> {
        self.get(HISTORY, &named(key, [])).await?.json()
    }

    /// Returns one version of a configuration.
    pub async fn config_version(&self, key: &ConfigKey, version: u64) -> Result<ConfigVersion, Error> {
        self.get(VERSION, &named(key, [("version", version.to_string())]))
            .await?
            .json()
    }

    /// Counts the clients that have their version of a configuration, and names at most `count` clients.
    pub async fn config_delivery(&self, key: &ConfigKey, count: usize) -> Result<ConfigDelivery, Error> {
        self.get(CLIENTS, &named(key, [("count", count.to_string())]))
            .await?
            .json()
    }

    /// Publishes the main content or a gray version, if the present one has this revision. 0 stands for none.
    pub async fn publish_config(
        &self,
        key: &ConfigKey,
        value: &ConfigValue,
        gray: Option<&GrayRelease>,
        revision: u64,
    ) -> Result<ConfigChanged, Error> {
        let mut parameters = named(key, [("revision", revision.to_string())]);
        if let Some(GrayRelease { name, rule, expression }) = gray.cloned() {
            parameters.extend([("grayName", name), ("rule", rule), ("expression", expression)]);
        }
        let answer = self.upload(Method::PUT, CONFIG, &parameters, json!(value), Repeat::IfNotDone);
        answer.await?.json()
    }

    /// Publishes an earlier version again, if the main content has this revision. 0 stands for none.
    pub async fn roll_back_config(&self, key: &ConfigKey, version: u64, revision: u64) -> Result<ConfigChanged, Error> {
        let parameters = named(
            key,
            [("version", version.to_string()), ("revision", revision.to_string())],
        );
        self.change_config(Method::POST, ROLLBACK, parameters).await
    }

    /// Changes the share of the clients that get the rollout of a configuration.
    pub async fn set_rollout(&self, key: &ConfigKey, percent: u8) -> Result<ConfigChanged, Error> {
        self.change_config(Method::PUT, ROLLOUT, named(key, [("percent", percent.to_string())]))
            .await
    }

    /// Makes a gray version the main content.
    pub async fn promote_gray(&self, key: &ConfigKey, name: &str) -> Result<ConfigChanged, Error> {
        self.change_config(Method::POST, PROMOTE, named(key, [("grayName", name.to_owned())]))
            .await
    }

    /// Ends a gray version.
    pub async fn end_gray(&self, key: &ConfigKey, name: &str) -> Result<ConfigChanged, Error> {
        self.change_config(Method::DELETE, GRAY, named(key, [("grayName", name.to_owned())]))
            .await
    }

    /// Removes a configuration with its gray versions.
    pub async fn remove_config(&self, key: &ConfigKey) -> Result<(), Error> {
        let parameters = named(key, []);
        self.call(Method::DELETE, NACOS_CONFIG, &parameters, Repeat::IfNotDone)
            .await
            .map(drop)
    }

    /// Checks up to 1,000 configurations, and writes them unless one is refused or this is a dry run.
    pub async fn import_configs(
        &self,
        items: &[ConfigItem],
        policy: ImportPolicy,
        dry_run: bool,
    ) -> Result<ImportPlan, Error> {
        let policy = json!(policy).as_str().unwrap_or_default().to_owned();
        let parameters = [("policy", policy), ("dryRun", dry_run.to_string())];
        let answer = self.upload(Method::POST, IMPORT, &parameters, json!(items), Repeat::Harmless);
        answer.await?.json()
    }

    async fn change_config(&self, method: Method, path: &str, parameters: Parameters) -> Result<ConfigChanged, Error> {
        self.call(method, path, &parameters, Repeat::IfNotDone).await?.json()
    }

    async fn upload(
        &self,
        method: Method,
        path: &str,
        parameters: &[(&str, String)],
        body: serde_json::Value,
        repeat: Repeat,
    ) -> Result<Answer, Error> {
        let call = Call {
            method,
            path,
            parameters,
            secrets: &[],
            content: body.to_string().into(),
            repeat,
            timeout: UPLOAD_TIMEOUT,
        };
        self.servers.call(call).await
    }
}
