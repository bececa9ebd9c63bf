//! Requests of operators about configurations. Each method fails with the errors of [`Client`].

use crate::client::Client;
use crate::error::Error;
use crate::servers::{Answer, Call, Repeat};
use hyper::Method;
use muster_admin_model::configs::{
    ConfigCounts, ConfigHistory, ConfigLimits, ConfigListing, ConfigOutcome, ConfigVersion, ServedConfig,
    VersionDelivery,
};
use muster_admin_model::plans::{ChangePlan, Intent, PlanRequest, PlanStep};
use muster_model::{ConfigKey, Consent, NamespaceId};
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

const CONFIGS: &str = "/v3/admin/muster/configs";
const COUNTS: &str = "/v3/admin/muster/configs/namespaces";
const LIMITS: &str = "/v3/admin/muster/configs/limits";
const PLAN: &str = "/v3/admin/muster/configs/plan";
const APPLY: &str = "/v3/admin/muster/configs/apply";
const CONFIG: &str = "/v3/admin/muster/config";
const HISTORY: &str = "/v3/admin/muster/config/history";
const VERSION: &str = "/v3/admin/muster/config/version";
const CLIENTS: &str = "/v3/admin/muster/config/clients";
const ROLLOUT: &str = "/v3/admin/muster/config/rollout";
const GRAY: &str = "/v3/admin/muster/config/gray";

/// Servers take up to 60 s for an import.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(65);

type Parameters = Vec<(&'static str, String)>;

/// A filter for listing configurations. An empty field matches everything. In `group`, `id` and `content`, `*` matches any text.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "the names say everything")]
pub struct ConfigFilter {
    pub group: String,
    pub id: String,
    pub content: String,
    pub app: String,
    pub tags: String,
    pub with_contents: bool,
    pub with_gray_only: bool,
}

/// The options for the writes of a [`ConfigWriter`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ConfigWriteOptions {
    /// A note of one line, which the history shows with the write.
    pub note: String,
    /// Whether a publication also ends the gray versions that would hide the new content from their clients.
    pub end_gray: bool,
    /// The cautions in spite of which a change is applied.
    pub consents: BTreeSet<Consent>,
    /// Promotes a gray version as it is if it cannot be merged with the main content.
    pub force: bool,
    /// For an import in several requests: the sum of [`ChangePlan::history_bytes`] of the earlier ones.
    pub history_bytes_used: u64,
    /// The id of the exported folder that an import comes from, or nothing.
    pub folder: String,
    /// The time of that folder's commit in Git, in seconds since 1970, or 0.
    pub committed: u64,
    /// The newest revision in that folder's `.baseline`, if the import skips none of its files. Otherwise 0.
    pub exported: u64,
    /// Makes each write a proposal, and publishes nothing. The result has its id.
    pub propose: bool,
    /// Writes in spite of protections. It needs an administrator and a note.
    pub emergency: bool,
}

/// Writes configurations with options. [`Client::config_writer`] returns it.
pub struct ConfigWriter<'c> {
    client: &'c Client,
    options: Parameters,
    proposes: bool,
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
    /// Returns a page of the configurations of a namespace, with their gray versions.
    pub async fn config_page(
        &self,
        namespace: &NamespaceId,
        filter: &ConfigFilter,
        offset: usize,
    ) -> Result<ConfigListing, Error> {
        let parameters = [
            ("namespaceId", namespace.to_string()),
            ("groupName", filter.group.clone()),
            ("dataId", filter.id.clone()),
            ("content", filter.content.clone()),
            ("appName", filter.app.clone()),
            ("tags", filter.tags.clone()),
            ("contents", filter.with_contents.to_string()),
            ("grayOnly", filter.with_gray_only.to_string()),
            ("offset", offset.to_string()),
        ];
        self.get(CONFIGS, &parameters).await?.json()
    }

    /// Counts the configurations of each namespace.
    pub async fn config_counts(&self) -> Result<ConfigCounts, Error> {
        self.get(COUNTS, &[]).await?.json()
    }

    /// Returns the limits of a server. The next requests go to the same server.
    pub async fn config_limits(&self) -> Result<ConfigLimits, Error> {
        self.get(LIMITS, &[]).await?.json()
    }

    /// Returns the main content and the gray versions.
    pub async fn config(&self, key: &ConfigKey) -> Result<ServedConfig, Error> {
        self.get(CONFIG, &named(key, [])).await?.json()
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

    /// Counts the clients that have received the version of a configuration that is meant for them, and lists at most `count` of them.
    /// Also reports which clients get the gray version named `gray`, or the main content if `gray` is `None`.
    pub async fn config_delivery(
        &self,
        key: &ConfigKey,
        gray: Option<&str>,
        count: usize,
    ) -> Result<VersionDelivery, Error> {
        let mut parameters = named(key, [("count", count.to_string())]);
        parameters.extend(gray.map(|name| ("grayName", name.to_owned())));
        self.get(CLIENTS, &parameters).await?.json()
    }

    /// Returns a writer that applies `options` to each write.
    pub fn config_writer(&self, options: &ConfigWriteOptions) -> ConfigWriter<'_> {
        let flags = [
            ("endGray", options.end_gray),
            ("force", options.force),
            ("emergency", options.emergency),
        ];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name);
        let flags = flags.chain(options.consents.iter().map(|consent| consent.parameter()));
        let number = |it: u64| if it > 0 { it.to_string() } else { String::new() };
        let values = [
            ("note", options.note.clone()),
            ("folder", options.folder.clone()),
            ("committed", number(options.committed)),
            ("exported", number(options.exported)),
            ("historyBytesUsed", number(options.history_bytes_used)),
        ];
        let values = values.into_iter().filter(|(_, value)| !value.is_empty());
        ConfigWriter {
            client: self,
            proposes: options.propose,
            options: flags.map(|name| (name, "true".to_owned())).chain(values).collect(),
        }
    }
}

impl ConfigWriter<'_> {
    /// Returns what a change would do, and what speaks against it. Writes nothing.
    pub async fn plan(&self, intent: &Intent) -> Result<ChangePlan, Error> {
        self.send(PLAN, intent, Vec::new(), Repeat::Harmless).await
    }

    /// Makes a change, and returns its plan. Writes nothing if a step of that plan is a conflict or invalid. Fails if the options do not
    /// accept a caution, or if a configuration has changed since the plan that had the steps `planned`.
    pub async fn apply(&self, intent: &Intent, planned: &[PlanStep]) -> Result<ChangePlan, Error> {
        let repeat = match intent {
            Intent::Import { .. } => Repeat::Harmless,
            _ => Repeat::IfNotDone,
        };
        let planned = planned.iter().map(|step| step.newest).collect();
        self.send(APPLY, intent, planned, repeat).await
    }

    /// Sets the percentage of clients that get the gray version of a rollout.
    pub async fn set_rollout(&self, key: &ConfigKey, percent: u8) -> Result<ConfigOutcome, Error> {
        let parameters = named(key, [("percent", percent.to_string())]);
        self.change(Method::PUT, ROLLOUT, parameters).await?.json()
    }

    /// Ends a gray version.
    pub async fn end_gray(&self, key: &ConfigKey, name: &str) -> Result<ConfigOutcome, Error> {
        let parameters = named(key, [("grayName", name.to_owned())]);
        self.change(Method::DELETE, GRAY, parameters).await?.json()
    }

    /// Each route that writes has a twin that proposes.
    fn route(&self, path: &str) -> String {
        if self.proposes {
            path.replacen("/muster/", "/muster/proposed/", 1)
        } else {
            path.to_owned()
        }
    }

    async fn change(&self, method: Method, path: &str, mut parameters: Parameters) -> Result<Answer, Error> {
        parameters.extend_from_slice(&self.options);
        self.client
            .call(method, &self.route(path), &parameters, Repeat::IfNotDone)
            .await
    }

    async fn send(&self, path: &str, intent: &Intent, planned: Vec<u64>, repeat: Repeat) -> Result<ChangePlan, Error> {
        let call = Call {
            method: Method::POST,
            path: &self.route(path),
            parameters: &self.options,
            secrets: &[],
            content: json!(PlanRequest { intent, planned }).to_string().into(),
            repeat,
            timeout: UPLOAD_TIMEOUT,
        };
        self.client.servers.call(call).await?.json()
    }
}
