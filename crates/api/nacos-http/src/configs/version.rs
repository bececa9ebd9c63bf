//! How the versions of the API name a configuration and wrap an answer.

use super::parameters;
use crate::result;
use crate::state::Call;
use crate::v1::cluster::rest_result;
use hyper::StatusCode;
use muster_config::Entry;
use muster_config::Stored;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, NamespaceId};
use muster_wire::{Refusal, config_key};
use serde::Serialize;
use serde_json::{Value, json};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Version {
    V1,
    V2,
    /// The admin API and the console API.
    V3,
}

impl Version {
    /// Reads namespace, group and id.
    pub(super) fn key(self, call: &Call<'_>) -> Result<ConfigKey, Refusal> {
        self.key_if(call, Stored::Now)
    }

    /// The same for a write or the history. A deleted configuration still counts, so that no write slips into the default namespace.
    pub(super) fn past_key(self, call: &Call<'_>) -> Result<ConfigKey, Refusal> {
        self.key_if(call, Stored::Ever)
    }

    fn key_if(self, call: &Call<'_>, when: Stored) -> Result<ConfigKey, Refusal> {
        let names = match self {
            Self::V1 => parameters::V1,
            Self::V2 => parameters::V2,
            Self::V3 => parameters::V3,
        };
        let value = |index: usize| names[index].value(&call.form);
        let mut key = config_key(value(0)?, value(1)?, value(2)?)?;
        parameters::resolve(call, &mut key, when);
        Ok(key)
    }

    /// A successful answer, which v1 does not wrap.
    pub(super) fn answer(self, data: &impl Serialize) -> Reply {
        match self {
            Self::V1 => Reply::json(data),
            Self::V2 | Self::V3 => result::success(data),
        }
    }

    /// A successful answer, which v1 wraps with the code 200.
    pub(super) fn wrapped(self, data: &impl Serialize) -> Reply {
        match self {
            Self::V1 => rest_result(data),
            Self::V2 | Self::V3 => result::success(data),
        }
    }

    /// The members that name a configuration, followed by those of `more`.
    pub(super) fn named(self, key: &ConfigKey, more: Value) -> Value {
        let (namespace, group, id) = (key.namespace.as_str(), key.group.as_str(), key.id.as_str());
        let names = match self {
            Self::V1 | Self::V2 => {
                let tenant = if key.namespace == NamespaceId::public() {
                    ""
                } else {
                    namespace
                };
                json!({ "dataId": id, "group": group, "tenant": tenant })
            }
            Self::V3 => json!({ "namespaceId": namespace, "groupName": group, "dataId": id }),
        };
        merged(names, more)
    }

    /// A configuration without its content.
    pub(super) fn row(self, key: &ConfigKey, entry: &Entry) -> Value {
        let row = json!({
            "id": entry.id.to_string(),
            "md5": entry.md5,
            "type": entry.format,
            "appName": entry.app,
            "desc": entry.description,
            "configTags": entry.tags,
            "createTime": entry.created_ms,
            "modifyTime": entry.modified_ms,
        });
        self.named(key, row)
    }

    /// A configuration with its content and all details.
    pub(super) fn detail(self, key: &ConfigKey, entry: &Entry) -> Value {
        let content = json!({ "content": entry.content.as_str(), "encryptedDataKey": entry.data_key });
        merged(self.catalog(key, entry), content)
    }

    /// All details of a configuration, without its content.
    pub(super) fn catalog(self, key: &ConfigKey, entry: &Entry) -> Value {
        let more = json!({
            "createUser": entry.creator,
            "createIp": entry.creator_source,
            "use": entry.usage,
            "effect": entry.effect,
            "schema": entry.schema,
        });
        merged(self.row(key, entry), more)
    }
}

/// Returns an object with the members of two.
pub(super) fn merged(mut first: Value, second: Value) -> Value {
    if let (Value::Object(first), Value::Object(second)) = (&mut first, second) {
        first.extend(second);
    }
    first
}

pub(super) fn not_found(text: &'static str) -> Failure {
    Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text)
}
