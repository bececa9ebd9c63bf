//! Reads, publishes and removes the main content of a configuration.

use super::parameters::{MESSAGE, NAMESPACE_NAMES, client, draft, expect, given, ids, named_namespace};
use super::version::Version::{self, V1, V2, V3};
use super::version::not_found;
use super::writer::writer;
use crate::result;
use crate::state::Call;
use hyper::StatusCode;
use hyper::header::{HeaderName, HeaderValue};
use muster_config::{Entry, Expect, Rule};
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigDraft, ConfigKey, Resource};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

const MISSING: &str = "config data not exist";

const CONTENT_MD5: HeaderName = HeaderName::from_static("content-md5");
const CONFIG_TYPE: HeaderName = HeaderName::from_static("config-type");
const DATA_KEY: HeaderName = HeaderName::from_static("encrypted-data-key");
const IS_BETA: HeaderName = HeaderName::from_static("isbeta");
const TAG: HeaderName = HeaderName::from_static("vipserver-tag");
const TAG_OF_V3: HeaderName = HeaderName::from_static("tag");

/// Answers with the version that the client of a request gets. A request with a `tag` does not fall back to the main content.
fn version_of_client(call: &Call<'_>, version: Version, render: fn(&Entry) -> Reply) -> Result<Reply, Failure> {
    let current = call.api.configs.current(&call.context, &version.key(call)?)?;
    let found = current.served_to(|| client(call)).map(|served| &served.entry);
    let found = found.filter(|entry| entry.gray.is_some() || given(&call.form, "tag").is_none());
    let entry = found.ok_or_else(|| not_found(MISSING))?;
    Ok(described(render(entry), entry))
}

fn main_content(call: &Call<'_>, version: Version) -> Result<(ConfigKey, Entry), Failure> {
    let key = version.key(call)?;
    let found = call.api.configs.query(&call.context, &key)?;
    let missing = || not_found("Config not exist, please publish Config first.");
    Ok((key, found.ok_or_else(missing)?))
}

fn tag(entry: &Entry) -> Option<&str> {
    match &entry.gray.as_ref()?.rule {
        Rule::Tag(tag) => Some(tag),
        _ => None,
    }
}

/// Adds the headers that describe a version.
fn described(reply: Reply, entry: &Entry) -> Reply {
    let headers = [
        (CONTENT_MD5, Some(&*entry.md5)),
        (CONFIG_TYPE, Some(&*entry.format)),
        (DATA_KEY, Some(&*entry.data_key).filter(|key| !key.is_empty())),
        (IS_BETA, entry.is_beta().then_some("true")),
        (TAG, tag(entry)),
        (TAG_OF_V3, tag(entry)),
    ];
    let mut reply = reply.not_cached();
    for (name, value) in headers {
        if let Some(Ok(value)) = value.map(str::as_bytes).map(HeaderValue::from_bytes) {
            reply = reply.with_header(name, value);
        }
    }
    reply
}

pub(super) fn v1_get(call: &Call<'_>) -> Result<Reply, Failure> {
    if let Some(redirect) = call.redirect_read() {
        return Ok(redirect);
    }
    // A copy, because shared bytes would not count against the limit of unread responses.
    version_of_client(call, V1, |entry| Reply::plain(entry.content.as_str().to_owned()))
}

pub(super) fn v2_get(call: &Call<'_>) -> Result<Reply, Failure> {
    version_of_client(call, V2, |entry| result::success(&entry.content.as_str()))
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(super) struct ClientConfig<'a> {
    beta: bool,
    content: &'a str,
    content_type: &'a str,
    encrypted_data_key: &'a str,
    error_code: u32,
    last_modified: u64,
    md5: &'a str,
    result_code: u32,
    success: bool,
    tag: Option<&'a str>,
}

/// Returns a configuration as clients without a full SDK read it. A missing one is no failure of HTTP.
pub(super) fn v3_client_get(call: &Call<'_>) -> Result<Reply, Failure> {
    let key = V3.key(call)?;
    let Some(entry) = call.api.configs.query_as(&call.context, &key, &client(call))? else {
        // Only here, because stored data can have such names.
        muster_config::check_key(&key)?;
        let code = Code::ResourceNotFound;
        return Ok(Reply::json(
            &json!({ "code": code as u32, "message": code.text(), "data": null }),
        ));
    };
    Ok(result::success(&ClientConfig {
        beta: entry.is_beta(),
        content: entry.content.as_str(),
        content_type: &entry.format,
        encrypted_data_key: &entry.data_key,
        error_code: 0,
        last_modified: entry.modified_ms,
        md5: &entry.md5,
        result_code: 200,
        success: true,
        tag: tag(&entry),
    }))
}

/// Returns a configuration as operators read it, or the version that `tag` names.
pub(super) fn v3_detail(call: &Call<'_>) -> Result<Reply, Failure> {
    let (key, entry) = match given(&call.form, "tag") {
        None => main_content(call, V3)?,
        wanted => {
            let key = V3.key(call)?;
            let grays = call.api.configs.grays(&call.context, &key)?;
            let found = grays.into_iter().find(|entry| tag(entry) == wanted);
            (key, found.ok_or_else(|| not_found(MISSING))?)
        }
    };
    Ok(result::success(&V3.detail(&key, &entry)))
}

/// Nacos's console API answers `null` where its admin API answers 404.
pub(super) fn null_if_missing(answer: Result<Reply, Failure>) -> Result<Reply, Failure> {
    match answer {
        Err(Failure::Detailed {
            code: Code::ResourceNotFound,
            ..
        }) => Ok(result::success(&())),
        other => other,
    }
}

/// Waits until this node has all acknowledged writes. Nacos reloads its cache from its database for that.
pub(super) async fn catch_up(call: &Call<'_>) -> Result<Reply, Failure> {
    call.naming.read_barrier(&call.context).await?;
    Ok(result::success(&"Local cache updated from store successfully!"))
}

pub(super) fn v1_detail(call: &Call<'_>) -> Result<Reply, Failure> {
    let key = V1.key(call)?;
    let found = call.api.configs.query(&call.context, &key)?;
    // Nacos answers nothing if there is none.
    Ok(found.map_or_else(
        || Reply::empty(StatusCode::OK),
        |entry| Reply::json(&V1.detail(&key, &entry)),
    ))
}

pub(super) fn v1_catalog(call: &Call<'_>) -> Result<Reply, Failure> {
    let key = V1.key(call)?;
    let found = call.api.configs.query(&call.context, &key)?;
    Ok(V1.wrapped(&found.map(|entry| V1.catalog(&key, &entry))))
}

pub(super) async fn publish(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    let (key, draft) = (version.past_key(call)?, draft(&call.form, false)?);
    let context = writer(call, &[&key]).await;
    let store = call.api.configs.with_message(call.form.optional(MESSAGE.name))?;
    store.publish(&context, &key, &draft, expect(call)).await?;
    Ok(version.answer(&true))
}

/// Replaces the description and the tags, as far as they are sent.
pub(super) async fn describe(call: &Call<'_>) -> Result<Reply, Failure> {
    call.api.configs.check_write(&call.context, &V3.key(call)?)?;
    call.naming.read_barrier(&call.context).await?;
    let (key, entry) = main_content(call, V3)?;
    let draft = ConfigDraft {
        content: entry.content.as_str().to_owned(),
        description: call.form.verbatim("desc").map(str::to_owned),
        tags: call.form.verbatim("configTags").map(str::to_owned),
        ..ConfigDraft::default()
    };
    let expect = Expect::Revision(entry.revision);
    let context = writer(call, &[&key]).await;
    call.api.configs.publish(&context, &key, &draft, expect).await?;
    Ok(result::success(&true))
}

pub(super) async fn remove(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    let key = version.past_key(call)?;
    let context = writer(call, &[&key]).await;
    call.api.configs.remove(&context, &key).await?;
    Ok(version.answer(&true))
}

/// Removes configurations by their ids. If the request names a namespace, those of others stay.
pub(super) async fn remove_several(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    call.naming.check_write(&call.context, Resource::Anything)?;
    let (store, ids) = (&call.api.configs, ids(&call.form)?);
    if ids.is_empty() {
        return Err(Refusal::Missing("ids").into());
    }
    let namespace = named_namespace(call, NAMESPACE_NAMES)?;
    call.naming.read_barrier(&call.context).await?;
    let find = || store.keys_of(&call.context, namespace.as_ref(), &ids);
    let keys = call.server.budget.inspect(&call.context, find).await?;
    let context = writer(call, &Vec::from_iter(&keys)).await;
    store.remove_all(&context, &keys).await?;
    Ok(version.wrapped(&true))
}
