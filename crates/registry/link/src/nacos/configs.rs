//! Reads and writes configurations at Nacos.

use super::instances::borrowed;
use super::server::{Nacos, Page, found, text};
use super::session::{Caller, Message};
use crate::{Error, metrics};
use hyper::Method;
use md5::{Digest, Md5};
use muster_admin_model::migration::Side;
use muster_config::Entry;
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Before Nacos 3, a page has the contents.
const PAGE_ROWS: usize = 500;
/// More than muster can store.
const PAGES_MAX: usize = 2_000;
/// Nacos's APIs for operators decrypt the contents of these.
const ENCRYPTED: &str = "cipher-";
/// The tenant of the default namespace from Nacos 3 on. Before, it is a second one beside the empty tenant: gRPC clients with
/// `namespace=public` use it.
const PUBLIC: &str = "public";
/// The author of the versions that the link writes in muster.
pub(crate) const AUTHOR: &str = "Nacos";

pub(crate) fn md5(text: &str) -> String {
    format!("{:032x}", u128::from_be_bytes(Md5::digest(text).into()))
}

/// A configuration in the list of all.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Row {
    #[serde(alias = "namespaceId")]
    tenant: Option<String>,
    #[serde(alias = "groupName")]
    group: Option<String>,
    data_id: String,
    pub(crate) md5: Option<String>,
    #[serde(rename = "content")]
    text: Option<String>,
    /// `None` from Nacos 3 on, whose list has no contents.
    #[serde(skip)]
    pub(crate) bytes: Option<usize>,
}

impl Row {
    /// The error says why it is not copied.
    pub(crate) fn key(&self) -> Result<ConfigKey, String> {
        if self.group().is_empty() {
            return Err(
                "its row in the database has no group, so no client can read it; correct or delete the row".to_owned(),
            );
        }
        let key = ConfigKey::parse(self.namespace(), self.group(), &self.data_id);
        key.map_err(|error| format!("muster refuses the name: {error}"))
    }

    /// The column can be `NULL`.
    fn group(&self) -> &str {
        self.group.as_deref().unwrap_or_default()
    }

    /// Takes the size and the MD5 from the content. An edit with SQL leaves the stored MD5 as it was.
    pub(crate) fn measure(&mut self, content: &str) {
        self.md5 = Some(md5(content));
        self.bytes = Some(content.len());
    }

    pub(crate) fn namespace(&self) -> &str {
        self.tenant.as_deref().filter(|id| !id.is_empty()).unwrap_or(PUBLIC)
    }

    pub(crate) fn name(&self) -> String {
        match self.key() {
            // Without the spaces at the end of a name, which MySQL ignores too.
            Ok(key) => key.to_string(),
            Err(_) => format!("{}/{}/{}", self.namespace(), self.group(), self.data_id),
        }
    }
}

/// What the database notes beside a content.
pub(crate) struct Stamp {
    pub(crate) modified_ms: Option<u64>,
    /// What the condition of a publication is compared with. After an edit with SQL, it is not the MD5 of the content.
    pub(crate) md5: Option<String>,
}

impl Stamp {
    /// The MD5 of an encrypted configuration is not that of the content that operators read.
    pub(crate) fn is_stale(&self, draft: &ConfigDraft) -> bool {
        let is_encrypted = draft.data_key.as_ref().is_some_and(|key| !key.is_empty());
        !is_encrypted && self.md5.as_ref().is_some_and(|stored| *stored != md5(&draft.content))
    }

    fn of(json: &Value) -> Self {
        Self {
            modified_ms: json["modifyTime"].as_u64(),
            md5: json["md5"].as_str().filter(|md5| !md5.is_empty()).map(str::to_owned),
        }
    }
}

impl Message {
    /// The configuration that has changed.
    pub(crate) fn config(&self) -> Option<ConfigKey> {
        let namespace = self.tenant.as_deref().unwrap_or_default();
        ConfigKey::parse(namespace, self.group.as_deref()?, self.data_id.as_deref()?).ok()
    }
}

fn draft(json: &Value) -> ConfigDraft {
    let detail = |name: &str| Some(text(&json[name]).to_owned());
    ConfigDraft {
        content: text(&json["content"]).to_owned(),
        format: detail("type"),
        app: detail("appName"),
        description: detail("desc"),
        tags: detail("configTags"),
        usage: json["use"].as_str().map(str::to_owned),
        effect: json["effect"].as_str().map(str::to_owned),
        schema: json["schema"].as_str().map(str::to_owned),
        data_key: detail("encryptedDataKey"),
        author: Some(AUTHOR.to_owned()),
    }
}

/// Nacos refuses the whole publication if `use` or `effect` is longer.
const USE_CHARS_MAX: usize = 32;

/// The details of a configuration, as parameters of a publication. Nacos would reset a type that is left out, and keep some
/// other details.
fn details(entry: &Entry) -> impl Iterator<Item = (&'static str, &str)> {
    let details = [
        ("type", &entry.format),
        ("appName", &entry.app),
        ("desc", &entry.description),
        ("config_tags", &entry.tags),
        ("use", &entry.usage),
        ("effect", &entry.effect),
        ("schema", &entry.schema),
        ("encryptedDataKey", &entry.data_key),
    ];
    details
        .into_iter()
        .filter(|(name, value)| !value.is_empty() || !["type", "encryptedDataKey"].contains(name))
        .map(|(name, value)| match name {
            "use" | "effect" => (
                name,
                &value[..value
                    .char_indices()
                    .nth(USE_CHARS_MAX)
                    .map_or(value.len(), |(at, _)| at)],
            ),
            _ => (name, value.as_str()),
        })
}

impl Nacos {
    /// Returns the tenants in which Nacos can have a configuration. New ones are published in the first.
    pub(crate) fn tenants<'k>(&self, key: &'k ConfigKey) -> Vec<&'k str> {
        if self.is_v3() || key.namespace != NamespaceId::public() {
            vec![key.namespace.as_str()]
        } else {
            vec!["", PUBLIC]
        }
    }

    fn config_names(&self, namespace: &str, group: &str, id: &str) -> Vec<(&'static str, String)> {
        let names = if self.is_v3() {
            ["namespaceId", "groupName", "dataId"]
        } else {
            ["tenant", "group", "dataId"]
        };
        names
            .into_iter()
            .zip([namespace, group, id].map(str::to_owned))
            .collect()
    }

    pub(super) fn config_key(&self, tenant: &str, key: &ConfigKey) -> Vec<(&'static str, String)> {
        self.config_names(tenant, key.group.as_str(), key.id.as_str())
    }

    async fn config_page(&self, number: usize, rows: usize) -> Result<Page<Row>, Error> {
        let mut form = self.config_names("*", "", "");
        form.extend([
            ("search", "blur".to_owned()),
            ("pageNo", number.to_string()),
            ("pageSize", rows.to_string()),
        ]);
        self.get(
            self.path("/v1/cs/configs", "/v3/admin/cs/config/list"),
            &borrowed(&form),
        )
        .await
    }

    pub(crate) async fn count_configs(&self) -> Result<usize, Error> {
        Ok(self.config_page(1, 1).await?.total_count)
    }

    /// Lists the configurations of all namespaces. While they change, one can be missing or occur twice.
    pub(crate) async fn configs(&self) -> Result<Vec<Row>, Error> {
        let mut rows = Vec::new();
        for number in 1..=PAGES_MAX {
            let page = self.config_page(number, PAGE_ROWS).await?;
            for mut row in page.page_items {
                if let Some(content) = row.text.take() {
                    row.measure(&content);
                }
                rows.push(row);
            }
            if number * PAGE_ROWS >= page.total_count {
                break;
            }
        }
        Ok(rows)
    }

    /// Reads a configuration from Nacos's database. An encrypted one is returned as clients get it.
    pub(crate) async fn config(
        &self,
        tenant: &str,
        key: &ConfigKey,
        grpc: Option<&Caller>,
    ) -> Result<Option<(ConfigDraft, Stamp)>, Error> {
        let mut form = self.config_key(tenant, key);
        form.push(("show", "all".to_owned()));
        let path = self.path("/v1/cs/configs", "/v3/admin/cs/config");
        let json = found(self.get::<Value>(path, &borrowed(&form)).await)?;
        // A server that takes `public` for the empty tenant answers with that one.
        let is_asked = |json: &Value| json.is_object() && (self.is_v3() || text(&json["tenant"]) == tenant);
        let Some((mut draft, stamp)) = json.filter(is_asked).map(|json| (draft(&json), Stamp::of(&json))) else {
            return Ok(None);
        };
        if let Some(grpc) = grpc.filter(|_| key.id.as_str().starts_with(ENCRYPTED)) {
            let answer = grpc.call("ConfigQueryRequest", &config_request(tenant, key)).await?;
            let json: Value = serde_json::from_slice(&answer).map_err(Error::failed)?;
            draft.content = text(&json["content"]).to_owned();
            draft.data_key = Some(text(&json["encryptedDataKey"]).to_owned());
        }
        Ok(Some((draft, stamp)))
    }

    /// Returns the content that this server gives to clients, from its cache. `None` if the answer has no content.
    /// The server refuses with 404 if the cache lacks the configuration.
    pub(crate) async fn served(
        &self,
        tenant: &str,
        key: &ConfigKey,
        grpc: Option<&Caller>,
    ) -> Result<Option<String>, Error> {
        let answer = match grpc {
            Some(grpc) => grpc.call("ConfigQueryRequest", &config_request(tenant, key)).await,
            None => {
                self.call(Method::GET, "/v1/cs/configs", &borrowed(&self.config_key(tenant, key)))
                    .await
            }
        };
        let body = answer?;
        if grpc.is_none() {
            return String::from_utf8(body.into()).map(Some).map_err(Error::failed);
        }
        let json: Value = serde_json::from_slice(&body).map_err(Error::failed)?;
        Ok(json["content"].as_str().map(str::to_owned))
    }

    /// Returns the beta release of a configuration, with the addresses of its clients.
    pub(crate) async fn beta(&self, tenant: &str, key: &ConfigKey) -> Result<Option<(ConfigDraft, String)>, Error> {
        let mut form = self.config_key(tenant, key);
        form.push(("beta", "true".to_owned()));
        let path = self.path("/v1/cs/configs", "/v3/admin/cs/config/beta");
        let json = found(self.data::<Value>(path, &borrowed(&form)).await)?;
        Ok(json.filter(Value::is_object).map(|json| {
            let rule: Value = serde_json::from_str(text(&json["grayRule"])).unwrap_or_default();
            let addresses = json["betaIps"].as_str().unwrap_or(text(&rule["expr"]));
            (draft(&json), addresses.to_owned())
        }))
    }

    /// Returns the hosts that have a content of a configuration, and listen for the next one at this server. It takes Nacos 200 ms.
    pub(crate) async fn listeners(&self, tenant: &str, key: &ConfigKey) -> Result<Vec<String>, Error> {
        #[derive(Deserialize)]
        struct Listeners {
            #[serde(rename = "listenersStatus", alias = "lisentersGroupkeyStatus")]
            md5s: BTreeMap<String, Value>,
        }
        let mut form = self.config_key(tenant, key);
        form.push(("aggregation", "false".to_owned()));
        // `/v1/cs/configs/listener` asks each member for this, and does not tell if one fails.
        let path = self.path("/v1/cs/communication/configWatchers", "/v3/admin/cs/config/listener");
        let Listeners { mut md5s } = self.get(path, &borrowed(&form)).await?;
        // Links listen without a content.
        md5s.retain(|_, md5| !text(md5).is_empty());
        Ok(md5s.into_keys().collect())
    }

    /// Publishes a configuration. Over gRPC, only if its row has the MD5 `replaced`. Nacos can report a success without writing.
    pub(crate) async fn publish_config(
        &self,
        tenant: &str,
        key: &ConfigKey,
        entry: &Entry,
        replaced: Option<&str>,
        grpc: Option<&Caller>,
    ) -> Result<(), Error> {
        if let Some(grpc) = grpc {
            let mut body = config_request(tenant, key);
            body["additionMap"] = details(entry).collect();
            (body["content"], body["casMd5"]) = (entry.content.as_str().into(), replaced.into());
            grpc.call("ConfigPublishRequest", &body).await?;
        } else {
            let names = self.config_key(tenant, key);
            let mut form = borrowed(&names);
            form.push(("content", entry.content.as_str()));
            for detail in details(entry) {
                form.push(detail);
            }
            self.call(Method::POST, "/v1/cs/configs", &form).await?;
        }
        metrics::written(Side::Nacos);
        Ok(())
    }

    pub(crate) async fn remove_config(&self, tenant: &str, key: &ConfigKey) -> Result<(), Error> {
        let path = self.path("/v1/cs/configs", "/v3/admin/cs/config");
        self.call(Method::DELETE, path, &borrowed(&self.config_key(tenant, key)))
            .await?;
        metrics::written(Side::Nacos);
        Ok(())
    }
}

fn config_request(tenant: &str, key: &ConfigKey) -> Value {
    json!({"module": "config", "tenant": tenant, "group": key.group.as_str(), "dataId": key.id.as_str()})
}

impl Caller {
    /// Starts or ends pushes about a configuration.
    pub(crate) async fn listen(&self, key: &ConfigKey, is_on: bool) -> Result<(), Error> {
        let context =
            |tenant| json!({"tenant": tenant, "group": key.group.as_str(), "dataId": key.id.as_str(), "md5": ""});
        let contexts: Vec<_> = self.nacos().tenants(key).into_iter().map(context).collect();
        let body = json!({"module": "config", "listen": is_on, "configListenContexts": contexts});
        self.call("ConfigBatchListenRequest", &body).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_with_the_md5_of_another_content_was_edited_with_sql() {
        for (stored, data_key, is_stale) in [
            (Some("new"), "", false),
            (Some("old"), "", true),
            (None, "", false),
            (Some("old"), "k", false),
        ] {
            let row = serde_json::json!({"content": "new", "md5": stored.map(md5), "encryptedDataKey": data_key});
            assert_eq!(Stamp::of(&row).is_stale(&draft(&row)), is_stale, "{row}");
        }
    }
}
