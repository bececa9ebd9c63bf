//! `/v2/cs/config`, `/v3/client/cs/config` and `/v3/admin/cs/config`.

use super::parameters::{V2, V3, draft, key, replaces};
use super::v1::{find_by_tag, not_found, page};
use crate::result;
use crate::v2::parameters::PAGE_SIZE_MAX;
use muster_config::Entry;
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::ConfigKey;
use muster_wire::Parameter;
use serde_json::{Value, json};

fn v3_find(call: &Call<'_>) -> Result<(ConfigKey, Entry), Failure> {
    let key = key(V3, &call.form)?;
    let found = call.configs()?.query(&call.context, &key)?;
    Ok((key, found.ok_or_else(not_found)?))
}

async fn publish(call: &Call<'_>, names: &[Parameter]) -> Result<Reply, Failure> {
    let (key, draft) = (key(names, &call.form)?, draft(call)?);
    call.configs()?
        .publish(&call.context, &key, &draft, replaces(call))
        .await?;
    Ok(result::success(&true))
}

async fn remove(call: &Call<'_>, names: &[Parameter]) -> Result<Reply, Failure> {
    let key = key(names, &call.form)?;
    call.configs()?.remove(&call.context, &key).await?;
    Ok(result::success(&true))
}

pub(super) fn v2_get(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(result::success(&find_by_tag(call, &key(V2, &call.form)?)?.content))
}

pub(super) async fn v2_publish(call: &Call<'_>) -> Result<Reply, Failure> {
    publish(call, V2).await
}

pub(super) async fn v2_remove(call: &Call<'_>) -> Result<Reply, Failure> {
    remove(call, V2).await
}

pub(super) async fn v3_publish(call: &Call<'_>) -> Result<Reply, Failure> {
    publish(call, V3).await
}

pub(super) async fn v3_remove(call: &Call<'_>) -> Result<Reply, Failure> {
    remove(call, V3).await
}

/// Returns a configuration as clients without a full SDK read it.
pub(super) fn client_get(call: &Call<'_>) -> Result<Reply, Failure> {
    let (_, entry) = v3_find(call)?;
    Ok(result::success(&json!({
        "resultCode": 200,
        "errorCode": 0,
        "content": entry.content,
        "contentType": entry.format,
        "md5": entry.md5,
        "lastModified": entry.modified_ms,
        "beta": false,
        "success": true,
    })))
}

/// Returns a configuration as operators read it.
pub(super) fn admin_get(call: &Call<'_>) -> Result<Reply, Failure> {
    let (key, entry) = v3_find(call)?;
    let mut detail = row(&key, &entry);
    detail["content"] = json!(entry.content);
    detail["desc"] = json!(entry.description);
    detail["configTags"] = json!(entry.tags);
    Ok(result::success(&detail))
}

/// Lists configurations without their contents.
pub(super) async fn admin_list(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(result::success(&page(call, PAGE_SIZE_MAX, row).await?))
}

fn row(key: &ConfigKey, entry: &Entry) -> Value {
    json!({
        "id": entry.revision.to_string(),
        "namespaceId": key.namespace.as_str(),
        "groupName": key.group.as_str(),
        "dataId": key.id.as_str(),
        "md5": entry.md5,
        "type": entry.format,
        "appName": entry.app,
        "createTime": entry.created_ms,
        "modifyTime": entry.modified_ms,
    })
}
