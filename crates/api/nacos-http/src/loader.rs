//! `/v2/core/loader` and `/v3/admin/core/loader`: lists, counts and moves gRPC connections. v2 does not wrap its answers.

use crate::result;
use crate::state::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_net::connections::ConnectionInfo;
use muster_operations::moves;
use muster_wire::{Library, Parameter, Refusal};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

pub(crate) const COUNT: Parameter = Parameter::integer("count", "connections that stay").required();
pub(crate) const CONNECTION: Parameter = Parameter::text("connectionId", "a connection of this node").required();
pub(crate) const REDIRECT: Parameter =
    Parameter::text("redirectAddress", "host:port of another member; the emptiest if absent");
pub(crate) const FACTOR: Parameter = Parameter::text("loaderFactor", "ignored: all members go to the mean");

fn answer<const VERSION: u8>(data: &impl Serialize) -> Reply {
    if VERSION == 2 {
        Reply::json(data)
    } else {
        result::success(data)
    }
}

fn done<const VERSION: u8>(text: &str) -> Reply {
    if VERSION == 2 {
        Reply::plain(text.to_owned())
    } else {
        result::success(&())
    }
}

/// v2 moves connections with GET, which any web page can make a browser send without an origin.
fn refuse_browsers<const VERSION: u8>(call: &Call<'_>) -> Result<(), Refusal> {
    let agent = call.headers.get(hyper::header::USER_AGENT);
    match agent.map(|agent| Library::of(&String::from_utf8_lossy(agent.as_bytes()))) {
        Some(library) if VERSION == 2 && library.obeys_web_pages => Err(Refusal::Text(
            "browsers must use POST and /v3/admin/core/loader".to_owned(),
        )),
        _ => Ok(()),
    }
}

pub(crate) async fn even_out<const VERSION: u8>(call: &Call<'_>) -> Result<Reply, Failure> {
    refuse_browsers::<VERSION>(call)?;
    moves::even_out(&call.api.operations, &call.context).await?;
    Ok(done::<VERSION>("Ok"))
}

pub(crate) fn keep<const VERSION: u8>(call: &Call<'_>) -> Result<Reply, Failure> {
    refuse_browsers::<VERSION>(call)?;
    let count = COUNT.value(&call.form)?;
    let count = count
        .parse()
        .map_err(|_| Refusal::Text(format!("count is not a number from 0 on: {count}")))?;
    moves::keep(&call.api.operations, &call.context, count, REDIRECT.read(&call.form)?)?;
    Ok(done::<VERSION>("success"))
}

pub(crate) async fn move_one<const VERSION: u8>(call: &Call<'_>) -> Result<Reply, Failure> {
    refuse_browsers::<VERSION>(call)?;
    let (name, to) = (CONNECTION.value(&call.form)?, REDIRECT.read(&call.form)?);
    moves::move_one(&call.api.operations, &call.context, name, to).await?;
    Ok(done::<VERSION>("success"))
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Connection<'a> {
    ability_table: BTreeMap<String, bool>,
    meta_info: MetaInfo<'a>,
    traced: bool,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
struct MetaInfo<'a> {
    app_name: &'a str,
    client_ip: &'a str,
    #[schemars(extend("const" = "GRPC"))]
    connect_type: &'static str,
    connection_id: &'a str,
    create_time: u64,
    labels: &'a BTreeMap<String, String>,
    last_active_time: u64,
    remote_ip: String,
    remote_port: u16,
    version: &'a str,
}

fn connection(info: &ConnectionInfo) -> Connection<'_> {
    Connection {
        ability_table: BTreeMap::new(),
        meta_info: MetaInfo {
            app_name: &info.app,
            client_ip: &info.client_ip,
            connect_type: "GRPC",
            connection_id: &info.name,
            create_time: info.since_ms,
            labels: &info.labels,
            last_active_time: info.last_active_ms,
            remote_ip: info.peer.ip().to_string(),
            remote_port: info.peer.port(),
            version: &info.version,
        },
        traced: false,
    }
}

/// Shows the registered connections by their ids.
pub(crate) fn current<const VERSION: u8>(call: &Call<'_>) -> Result<Reply, Failure> {
    let all = call.api.connections().map(|all| all.list()).unwrap_or_default();
    let by_id: BTreeMap<_, _> = all.iter().map(|info| (&info.name, connection(info))).collect();
    Ok(answer::<VERSION>(&by_id))
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ConnectionCounts<'a> {
    avg: usize,
    completed: bool,
    detail: Vec<MemberCounts<'a>>,
    max: usize,
    member_count: usize,
    metrics_count: usize,
    min: usize,
    threshold: String,
    total: usize,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
struct MemberCounts<'a> {
    address: Option<&'a str>,
    con_count: usize,
    sdk_con_count: usize,
}

/// Counts the connections of the members. `completed` is false if one of them does not tell.
pub(crate) fn counts(call: &Call<'_>) -> Result<Reply, Failure> {
    let (view, known) = (call.naming.membership().view(), call.naming.membership().known());
    let count_of = |id| match id == view.local {
        true => Some(call.api.connections().map_or(0, |all| all.count())),
        false => Some(known.get(&id)?.report.as_ref()?.connections?.open as usize),
    };
    let living = view.members.iter().filter(|seen| seen.alive);
    let detail: Vec<_> = living
        .filter_map(|seen| {
            count_of(seen.member.id).map(|count| MemberCounts {
                address: Some(&seen.member.client_address),
                con_count: count,
                sdk_con_count: count,
            })
        })
        .collect();
    let counts = || detail.iter().map(|member| member.con_count);
    let avg = counts().sum::<usize>() / detail.len().max(1);
    Ok(result::success(&ConnectionCounts {
        avg,
        completed: detail.len() == view.members.len(),
        max: counts().max().unwrap_or(0),
        member_count: view.members.len(),
        metrics_count: detail.len(),
        min: counts().min().unwrap_or(0),
        threshold: (avg as f64 * 1.1).to_string(),
        total: counts().sum(),
        detail,
    }))
}
