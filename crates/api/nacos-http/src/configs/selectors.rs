//! Nacos has several operations at one method and path, and parameters select one of them.

use super::parameters::given;
use super::version::Version::{self, V1};
use super::{contents, gray, history, search, transfer};
use crate::state::Call;
use muster_config::{BETA, Gray};
use muster_config_files::ZipFormat;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_wire::Refusal;

fn is_true(call: &Call<'_>, name: &str) -> bool {
    call.form.strict_flag(name) == Ok(Some(true))
}

pub(super) async fn v1_get(call: &Call<'_>) -> Result<Reply, Failure> {
    // The rare ones are boxed, because they would enlarge the future of every query.
    if call.form.optional("search").is_some() {
        Box::pin(search::page(call, V1)).await
    } else if is_true(call, "exportV2") {
        Box::pin(transfer::export(call, ZipFormat::New)).await
    } else if is_true(call, "export") {
        Box::pin(transfer::export(call, ZipFormat::Old)).await
    } else if is_true(call, "beta") {
        gray::show(call, V1, BETA)
    } else if call.form.optional("show") == Some("all") {
        contents::v1_detail(call)
    } else {
        contents::v1_get(call)
    }
}

pub(super) async fn post(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    if is_true(call, "import") {
        Box::pin(transfer::import(call, version)).await
    } else if is_true(call, "clone") {
        Box::pin(transfer::clone(call, version)).await
    } else if let Some(selected) = gray::selected(call)? {
        Box::pin(gray::publish(call, version, selected)).await
    } else {
        contents::publish(call, version).await
    }
}

pub(super) async fn delete(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    let given = |name| given(&call.form, name);
    if let Some(kind) = given("delType") {
        return match kind {
            "ids" => contents::remove_several(call, version).await,
            _ => Err(Refusal::Text("the parameter 'delType' must be ids".to_owned()).into()),
        };
    }
    let tag = given("tag").map(Gray::tag).transpose()?;
    let beta = is_true(call, "beta").then_some(BETA);
    match beta.or(tag.as_ref().map(|tag| &*tag.name)).or(given("grayName")) {
        Some(name) => gray::end(call, version, name).await,
        None => contents::remove(call, version).await,
    }
}

pub(super) fn v1_history(call: &Call<'_>) -> Result<Reply, Failure> {
    match (call.form.optional("search"), call.form.optional("nid")) {
        (None, Some(_)) => history::one(call, V1),
        _ => history::list(call, V1),
    }
}
