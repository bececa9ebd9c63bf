//! Handles the requests about configurations: query, publish, remove and listen.

use super::failure::{BAD_REQUEST, CONFLICT, Failure, HandlerResult, NOT_FOUND};
use crate::call::Call;
use crate::sender::writer;
use muster_config::{Client, Error, Expect, Gray};
use muster_wire::grpc::{
    CONFIG_NOT_FOUND, ConfigListenRequest, ConfigPublishRequest, ConfigRequest, QueriedConfig, config_listen_response,
    config_query_response, config_written_response,
};

/// The client of a request. `tag` wins over the one in the header.
fn client(call: &Call<'_>, tag: Option<&str>) -> Client {
    let tag = tag.or_else(|| call.headers.get("Vipserver-Tag").map(String::as_str));
    Client {
        tag: Client::short(tag.unwrap_or_default()),
        ..call.connection.config_client()
    }
}

/// `ConfigQueryRequest`.
pub(super) fn query(call: &Call<'_>) -> HandlerResult {
    let ConfigRequest { key, tag } = ConfigRequest::decode(call.json)?;
    let current = call.configs.current(&call.context, &key)?;
    let found = current.served_to(|| client(call, tag.as_deref()));
    if tag.is_none() {
        let md5 = found.map_or("", |found| &found.entry.md5);
        call.config_listeners.served(call.connection.id, &key, md5);
    }
    // A query with a tag does not fall back to the main content.
    let found = found.filter(|found| tag.is_none() || found.entry.gray.is_some());
    let found = found.ok_or_else(|| Failure::Typed(CONFIG_NOT_FOUND, "config data not exist".to_owned()))?;
    Ok(found.response(|entry| {
        config_query_response(&QueriedConfig {
            content: &entry.content,
            content_type: &entry.format,
            md5: &entry.md5,
            encrypted_data_key: &entry.data_key,
            last_modified: entry.modified_ms,
            beta: entry.is_beta(),
        })
    }))
}

/// `ConfigPublishRequest`.
pub(super) async fn publish(call: &Call<'_>) -> HandlerResult {
    let request = ConfigPublishRequest::decode(call.json)?;
    let (key, draft) = (&request.key, &request.draft);
    let store = call.configs.with_message(request.message.as_deref())?;
    let context = &writer(call, key).await;
    let expect = request.replaces.map_or(Expect::Any, Expect::Md5);
    match Gray::beta_or_tag(request.beta.as_deref(), request.tag.as_deref())? {
        Some(gray) => store.publish_gray(context, key, &gray, draft, expect).await?,
        None => store.publish(context, key, draft, expect).await?,
    };
    Ok(config_written_response())
}

/// `ConfigRemoveRequest`.
pub(super) async fn remove(call: &Call<'_>) -> HandlerResult {
    let ConfigRequest { key, tag } = ConfigRequest::decode(call.json)?;
    let context = writer(call, &key).await;
    match tag.as_deref().map(Gray::tag).transpose()? {
        Some(gray) => call.configs.end_gray(&context, &key, &gray.name).await.map(drop)?,
        None => call.configs.remove(&context, &key).await?,
    }
    Ok(config_written_response())
}

/// `ConfigBatchListenRequest`, which also ends listening.
pub(super) async fn listen(call: &Call<'_>) -> HandlerResult {
    let request = ConfigListenRequest::decode(call.json)?;
    if !request.listen {
        call.config_listeners.forget(call.connection.id, &request.configs);
        return Ok(config_listen_response(std::iter::empty()));
    }
    let changed = call
        .config_listeners
        .listen(
            call.configs,
            call.naming,
            call.connection,
            &call.context,
            client(call, None),
            &request.configs,
        )
        .await?;
    Ok(config_listen_response(changed.into_iter()))
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Denied(error) => Failure::Naming(error.into()),
            Error::Consensus(error) => Failure::Naming(error.into()),
            Error::Internal(text) => Failure::Naming(muster_naming::Error::Internal(text)),
            // Node's client 3.0 looks for these words of Nacos, and throws without them.
            Error::Changed => Failure::Typed(CONFLICT, format!("Cas publish fail: {error}")),
            Error::NotMerged(_) => Failure::Typed(CONFLICT, error.to_string()),
            Error::NotFound(text) => Failure::Typed(NOT_FOUND, text),
            Error::Invalid(_) | Error::TooManyGrays { .. } => Failure::Typed(BAD_REQUEST, error.to_string()),
            // Java's client would repeat the request after an `ErrorResponse`, and log in again after 403.
            Error::Approval(_) => Failure::Typed(BAD_REQUEST, error.to_string()),
            Error::Full(text) => Failure::full(&text),
        }
    }
}
