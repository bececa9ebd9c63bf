//! Requests of operators about configurations. Each method fails with the errors of [`Client`].

use crate::client::Client;
use crate::error::Error;
use crate::servers::{Answer, Call, Repeat};
use hyper::Method;
use muster_admin_model::approval::ProtectionVerdict;
use muster_admin_model::configs::{
    ConfigCounts, ConfigHistory, ConfigItem, ConfigLimits, ConfigListing, ConfigOutcome, ConfigPublication,
    ConfigValue, ConfigVersion, GrayRelease, ImportPolicy, ImportReport, PromotionPlan, ServedConfig, VersionDelivery,
};
use muster_model::{ConfigKey, NamespaceId};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

const CONFIGS: &str = "/v3/admin/muster/configs";
const COUNTS: &str = "/v3/admin/muster/configs/namespaces";
const LIMITS: &str = "/v3/admin/muster/configs/limits";
const IMPORT: &str = "/v3/admin/muster/configs/import";
const CONFIG: &str = "/v3/admin/muster/config";
const HISTORY: &str = "/v3/admin/muster/config/history";
const VERSION: &str = "/v3/admin/muster/config/version";
const ROLLBACK: &str = "/v3/admin/muster/config/rollback";
const UNDO: &str = "/v3/admin/muster/config/undo";
const VERDICT: &str = "/v3/admin/muster/config/verdict";
const CLIENTS: &str = "/v3/admin/muster/config/clients";
const ROLLOUT: &str = "/v3/admin/muster/config/rollout";
const PROMOTE: &str = "/v3/admin/muster/config/gray/promote";
const PROMOTION: &str = "/v3/admin/muster/config/gray/promotion";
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
}

/// The options for the writes of a [`ConfigWriter`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ConfigWriteOptions {
    /// A note of one line, which the history shows with the write.
    pub note: String,
    /// Whether a publication also ends the gray versions that would hide the new content from their clients.
    pub end_gray: bool,
    /// Allows plain text to replace a cipher text.
    pub plain_text: bool,
    /// Promotes a gray version as it is if it cannot be merged with the main content.
    pub force: bool,
    /// Allows an import to replace more than the history keeps.
    pub exceed_history: bool,
    /// For an import in several requests: the sum of [`ImportReport::history_bytes`] of the earlier ones.
    pub history_bytes_used: u64,
    /// Allows [`ConfigWriter::undo`] to delete a main content that the last change has created.
    pub delete: bool,
    /// Makes [`ConfigWriter::undo`] undo the last change of the main content.
    pub keep_gray: bool,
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
    /// `None` if an import may exceed the history.
    history_bytes_used: Option<u64>,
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

    /// Returns the main content and the gray versions. If `is_strong` is true, the read sees every acknowledged write, and needs a leader.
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

    /// Returns what promoting a gray version would publish.
    pub async fn promotion_plan(&self, key: &ConfigKey, name: &str) -> Result<PromotionPlan, Error> {
        self.get(PROMOTION, &named(key, [("grayName", name.to_owned())]))
            .await?
            .json()
    }

    /// Returns a writer that applies `options` to each write. Its results also report which clients do not get the new content.
    pub fn config_writer(&self, options: &ConfigWriteOptions) -> ConfigWriter<'_> {
        let flags = [
            ("endGray", options.end_gray),
            ("plainText", options.plain_text),
            ("force", options.force),
            ("delete", options.delete),
            ("keepGray", options.keep_gray),
            ("emergency", options.emergency),
        ];
        let flags = flags.into_iter().filter(|(_, is_set)| *is_set);
        let note = (!options.note.is_empty()).then(|| ("note", options.note.clone()));
        ConfigWriter {
            client: self,
            proposes: options.propose,
            options: flags.map(|(name, _)| (name, "true".to_owned())).chain(note).collect(),
            history_bytes_used: (!options.exceed_history).then_some(options.history_bytes_used),
        }
    }
}

impl ConfigWriter<'_> {
    /// Publishes the main content, or the gray version `gray`. The write is a compare-and-set: it succeeds only if the version that it
    /// replaces has `revision`. Pass 0 if that version must not exist yet.
    pub async fn publish(
        &self,
        key: &ConfigKey,
        value: &ConfigValue,
        gray: Option<&GrayRelease>,
        revision: u64,
    ) -> Result<ConfigPublication, Error> {
        let mut parameters = named(key, [("revision", revision.to_string())]);
        if let Some(GrayRelease { name, rule, expression }) = gray.cloned() {
            parameters.extend([("grayName", name), ("rule", rule), ("expression", expression)]);
        }
        let answer = self.upload(Method::PUT, CONFIG, parameters, json!(value), Repeat::IfNotDone);
        answer.await?.json()
    }

    /// Publishes the earlier `version` again, but only if the main content has `revision`. Pass 0 if there must be no main content. A gray
    /// version comes back with its rule.
    pub async fn roll_back(&self, key: &ConfigKey, version: u64, revision: u64) -> Result<ConfigPublication, Error> {
        let parameters = named(
            key,
            [("version", version.to_string()), ("revision", revision.to_string())],
        );
        self.change(Method::POST, ROLLBACK, parameters).await?.json()
    }

    /// Undoes the last change for the clients that got it, or publishes `version` again for the clients that had it. With `to_all`, that
    /// version becomes the main content. The write succeeds only if `newest` is the highest number in the history.
    pub async fn undo(
        &self,
        key: &ConfigKey,
        version: Option<u64>,
        to_all: bool,
        newest: u64,
    ) -> Result<ConfigPublication, Error> {
        let mut parameters = named(key, [("newest", newest.to_string()), ("toAll", to_all.to_string())]);
        parameters.extend(version.map(|version| ("version", version.to_string())));
        self.change(Method::POST, UNDO, parameters).await?.json()
    }

    /// Whether a protection would refuse [`ConfigWriter::undo`].
    pub async fn undo_needs_proposal(
        &self,
        key: &ConfigKey,
        version: Option<u64>,
        to_all: bool,
    ) -> Result<bool, Error> {
        let mut parameters = named(key, [("toAll", to_all.to_string())]);
        parameters.extend(version.map(|version| ("version", version.to_string())));
        self.needs_proposal(parameters).await
    }

    /// Whether a protection would refuse [`ConfigWriter::promote`].
    pub async fn promotion_needs_proposal(&self, key: &ConfigKey, name: &str) -> Result<bool, Error> {
        self.needs_proposal(named(key, [("grayName", name.to_owned())])).await
    }

    async fn needs_proposal(&self, mut parameters: Parameters) -> Result<bool, Error> {
        parameters.extend_from_slice(&self.options);
        let verdict: ProtectionVerdict = self.client.get(VERDICT, &parameters).await?.json()?;
        Ok(verdict.needs_proposal)
    }

    /// Sets the percentage of clients that get the gray version of a rollout.
    pub async fn set_rollout(&self, key: &ConfigKey, percent: u8) -> Result<ConfigOutcome, Error> {
        let parameters = named(key, [("percent", percent.to_string())]);
        self.change(Method::PUT, ROLLOUT, parameters).await?.json()
    }

    /// Merges a gray version into the main content and ends it, if both still have these revisions. Pass 0 if there must be no main
    /// content. A conflict with the main content is refused with status 409.
    pub async fn promote(
        &self,
        key: &ConfigKey,
        name: &str,
        gray_revision: u64,
        main_revision: u64,
    ) -> Result<ConfigPublication, Error> {
        let parameters = [
            ("grayName", name.to_owned()),
            ("grayRevision", gray_revision.to_string()),
            ("mainRevision", main_revision.to_string()),
        ];
        self.change(Method::POST, PROMOTE, named(key, parameters)).await?.json()
    }

    /// Ends a gray version.
    pub async fn end_gray(&self, key: &ConfigKey, name: &str) -> Result<ConfigOutcome, Error> {
        let parameters = named(key, [("grayName", name.to_owned())]);
        self.change(Method::DELETE, GRAY, parameters).await?.json()
    }

    /// Removes a configuration with its gray versions.
    pub async fn remove(&self, key: &ConfigKey) -> Result<ConfigOutcome, Error> {
        self.change(Method::DELETE, CONFIG, named(key, [])).await?.json()
    }

    /// Imports up to 1,000 configurations. All are validated first. Nothing is written if one of them is refused, or if `dry_run` is true.
    ///
    /// `revisions` can have the [`ImportReport::revisions`] of a dry run. A configuration that has changed since then is a conflict.
    pub async fn import(
        &self,
        items: &[ConfigItem],
        policy: ImportPolicy,
        dry_run: bool,
        revisions: &BTreeMap<String, u64>,
    ) -> Result<ImportReport, Error> {
        let mut body = json!(items);
        for (place, item) in items.iter().enumerate() {
            // The server explains a key that is invalid.
            let key = ConfigKey::parse(&item.namespace, &item.group, &item.id).ok();
            if let Some(revision) = key.and_then(|key| revisions.get(&key.to_string())) {
                body[place]["revision"] = json!(revision);
            }
        }
        let policy = json!(policy).as_str().unwrap_or_default().to_owned();
        let mut parameters = vec![("policy", policy), ("dryRun", dry_run.to_string())];
        parameters.push(match self.history_bytes_used {
            Some(bytes) => ("historyBytesUsed", bytes.to_string()),
            None => ("exceedHistory", true.to_string()),
        });
        let answer = self.upload(Method::POST, IMPORT, parameters, body, Repeat::Harmless);
        answer.await?.json()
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

    async fn upload(
        &self,
        method: Method,
        path: &str,
        mut parameters: Parameters,
        body: serde_json::Value,
        repeat: Repeat,
    ) -> Result<Answer, Error> {
        parameters.extend_from_slice(&self.options);
        let call = Call {
            method,
            path: &self.route(path),
            parameters: &parameters,
            secrets: &[],
            content: body.to_string().into(),
            repeat,
            timeout: UPLOAD_TIMEOUT,
        };
        self.client.servers.call(call).await
    }
}
