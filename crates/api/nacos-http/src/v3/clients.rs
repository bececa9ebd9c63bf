//! `/v3/admin/ns/client`: as in v2, with other names of fields.

use crate::clients;
use crate::result;
use crate::state::Call;
use crate::v2::clients::{ClientDetail, filter, kind, requested};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_membership::Responsibility;
use muster_model::{ClientId, Instance, ServiceKey};
use muster_push::SubscriptionStatus;
use muster_wire::v2;
use schemars::JsonSchema;
use serde::Serialize;

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "V3Publisher")]
pub(crate) struct Publisher<'a> {
    client_id: &'a str,
    cluster_name: &'a str,
    ip: &'a str,
    port: u16,
}

fn publisher<'a>(client_id: &'a str, instance: &'a Instance) -> Publisher<'a> {
    Publisher {
        client_id,
        cluster_name: instance.cluster.as_str(),
        ip: instance.key.host.as_str(),
        port: instance.key.port,
    }
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "V3Subscriber")]
pub(crate) struct Subscriber<'a> {
    address: String,
    agent: &'a str,
    app_name: &'a str,
    client_id: &'a str,
}

fn subscriber<'a>(client_id: &'a str, listed: &'a SubscriptionStatus) -> Subscriber<'a> {
    Subscriber {
        address: listed.shown_address().to_string(),
        agent: &listed.info.agent,
        app_name: &listed.info.app,
        client_id,
    }
}

/// A service that a client publishes or subscribes to. One of the two infos is null.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "V3ClientService")]
pub(crate) struct ServiceRow<'a> {
    group_name: &'a str,
    namespace_id: &'a str,
    publisher_info: Option<Publisher<'a>>,
    service_name: &'a str,
    subscriber_info: Option<Subscriber<'a>>,
}

fn service_row<'a>(
    service: &'a ServiceKey,
    publisher_info: Option<Publisher<'a>>,
    subscriber_info: Option<Subscriber<'a>>,
) -> ServiceRow<'a> {
    ServiceRow {
        group_name: service.group().as_str(),
        namespace_id: service.namespace().as_str(),
        publisher_info,
        service_name: service.name().as_str(),
        subscriber_info,
    }
}

pub(crate) fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    Ok(result::success(&ClientDetail::new(&requested(call)?, |port| port)))
}

/// The client id in the request.
fn id<'c>(call: &'c Call<'_>) -> &'c str {
    call.form.verbatim("clientId").unwrap_or("")
}

pub(crate) fn published(call: &Call<'_>) -> Result<Reply, Failure> {
    let all = clients::published(call, &requested(call)?)?;
    let rows = all
        .iter()
        .map(|(service, instance)| service_row(service, Some(publisher(id(call), instance)), None));
    Ok(result::success(&rows.collect::<Vec<_>>()))
}

pub(crate) fn subscribed(call: &Call<'_>) -> Result<Reply, Failure> {
    let all = clients::subscribed(call, &requested(call)?);
    let rows = all
        .iter()
        .map(|listed| service_row(&listed.key.service, None, Some(subscriber(id(call), listed))));
    Ok(result::success(&rows.collect::<Vec<_>>()))
}

pub(crate) fn publishers(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, kind, filter) = (v2::service(&call.form)?, kind(&call.form)?, filter(&call.form)?);
    let all = clients::publishers(call, &service, kind, &filter)?;
    let rows = all.iter().map(|(id, instance)| publisher(id, instance));
    Ok(result::success(&rows.collect::<Vec<_>>()))
}

pub(crate) fn subscribers(call: &Call<'_>) -> Result<Reply, Failure> {
    let (service, filter) = (v2::service(&call.form)?, filter(&call.form)?);
    let all = clients::subscribers(call, &service, &filter)?;
    let rows = all.iter().map(|(id, listed)| subscriber(id, listed));
    Ok(result::success(&rows.collect::<Vec<_>>()))
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(inline)]
pub(crate) struct Responsible<'a> {
    /// `null` while this node sees no majority.
    responsible_server: Option<&'a str>,
}

/// Shows the member that ends the lease of an instance that sends beats.
pub(crate) fn responsible(call: &Call<'_>) -> Result<Reply, Failure> {
    let client = ClientId::of_address(&v2::instance_key(&call.form)?);
    let view = call.naming.membership().view();
    let id = match view.responsible_for(&client) {
        Responsibility::Here => Some(view.local),
        Responsibility::At(id) => Some(id),
        Responsibility::Unknown => None,
    };
    let member = view.members.iter().find(|seen| Some(seen.member.id) == id);
    let responsible_server = member.map(|seen| seen.member.client_address.as_str());
    Ok(result::success(&Responsible { responsible_server }))
}
