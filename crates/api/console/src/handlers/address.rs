//! What is registered at a host, and what the host subscribes to.

use super::service::instance_row;
use super::subscriptions::Subscriptions;
use super::visit::{frame, may, page};
use crate::{AddressPage, Section};
use muster_http::call::Call;
use muster_http::endpoint::{READ, WRITE};
use muster_http::extract::Authorized;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Resource, ServiceKey};
use muster_operations::selection::{FOUND_MAX, at_host};
use muster_operations::subscribers::Query;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The most namespaces whose subscribers are searched. All members are asked about each.
const NAMESPACES_MAX: usize = 50;

/// Selects the subscribers at a host, in each namespace. There are none at `host:port`, because subscribers have ports of their own.
fn queries(call: &Call<'_>, host: &str) -> Result<Vec<Query>, Failure> {
    let Ok(ip) = host.parse::<IpAddr>() else {
        return Ok(Vec::new());
    };
    let namespaces = call.naming.namespaces(&call.context)?.into_iter();
    let queries = namespaces.map(|(namespace, _)| Query::at_host(&namespace, ip));
    Ok(queries.take(NAMESPACES_MAX).collect())
}

pub(super) async fn show(call: Authorized) -> Result<Reply, Failure> {
    call.naming.check_read(&call.context, Resource::Anything)?;
    let host = call.form.required("host")?;
    let (listings, source) = (&call.state.listings, call.peer.ip());
    let queries = listings.in_turn(source, || queries(&call, host)).await??;
    let has_all_namespaces = queries.len() < NAMESPACES_MAX;
    let mut subscribers = Subscriptions::of_peers(&call, queries).await?;
    let answer = || {
        let may_read = |service: &ServiceKey| may(&call, READ, Resource::Service(service));
        let subscriptions: BTreeSet<(ServiceKey, String)> = subscribers
            .with_local(&call)
            .iter()
            .filter(|(key, _)| may_read(&key.service))
            .map(|(key, info)| (key.service.clone(), info.app.to_string()))
            .collect();
        let found = at_host(&call.naming, &call.context, host)?;
        let view = AddressPage {
            host: host.to_owned(),
            is_cut: found.len() == FOUND_MAX,
            may_write: found
                .iter()
                .all(|(service, _)| may(&call, WRITE, Resource::Service(service))),
            instances: found
                .into_iter()
                .map(|(service, instance)| (service, instance_row(&instance)))
                .collect(),
            more_subscriptions: subscriptions.len().saturating_sub(FOUND_MAX),
            subscriptions: subscriptions.into_iter().take(FOUND_MAX).collect(),
            is_complete: has_all_namespaces && subscribers.is_complete,
        };
        Ok(page(view.render(&frame(&call, Some(Section::Services)))))
    };
    listings.run(source, answer).await
}
