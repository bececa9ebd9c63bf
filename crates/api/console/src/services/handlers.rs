//! Handles the page with the list of services.

use super::applications;
use crate::html::format::link;
use crate::html::frame::Section;
use crate::request::forms::ListForm;
use crate::request::frame::frame;
use crate::request::key::namespace;
use crate::request::namespace::listed_namespace;
use crate::request::service_list::{Cause, ServiceRow, ServicesPage, ServicesQuery};
use crate::request::visit::{Visit, asks_again, may, own_address, page, see_other};
use muster_http::endpoint::WRITE;
use muster_http::extract::RawParams;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ListEntry, NamespaceId, Origin, Resource, ServiceKey, ServiceOrder, ServiceState};
use muster_naming::{MemberFacts, Overview, OverviewQuery, PodEffect, ServiceOverview, ServiceSearch};
use muster_operations::subscriber_counts;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::HashMap;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ServicesForm {
    /// A state.
    is: String,
    sort: String,
    size: usize,
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let namespace = listed_namespace(&call)?;
    let query = ServicesQuery {
        namespace: namespace.to_string(),
        ..read(&call.form)?
    };
    // Checks the permission first, because the next step queries all members.
    call.naming.check_read(&call.context, Resource::Namespace(&namespace))?;
    let sees_all = call.naming.visible(&call.context).is_everything();
    let list = if sees_all && asks_again(&call.headers) {
        // Open pages ask again and again. Without sharing, each of them would search all services.
        let shared = call.lists.0.about(&query, call.server.clock.now());
        let read = || async {
            let list = list(&call, &query, &namespace).await?;
            Ok::<_, Failure>((call.server.clock.now(), list))
        };
        shared.get_or_try_init(read).await?.1.clone()
    } else {
        list(&call, &query, &namespace).await?
    };
    // The start page of somebody who may read nothing in `public`, and has only configurations.
    let is_start = call.uri.query().is_none() && namespace != NamespaceId::public() && !asks_again(&call.headers);
    if is_start && list.total == 0 && call.configs.namespaces(&call.context).contains_key(&namespace) {
        return Ok(see_other(&link("configs", &[("ns", namespace.as_str())])));
    }
    let view = ServicesPage {
        may_write: may(&call, WRITE, Resource::Namespace(&namespace)),
        address: format!(
            "{}{}",
            own_address(&call),
            call.server.config.prefix.trim_end_matches('/')
        ),
        now_ms: call.server.clock.wall_ms(),
        ..list
    };
    Ok(page(
        view.render(&frame(&call, Some(Section::Services)).counted(&view.counts)),
    ))
}

/// Reads the part of the page that is the same for all visitors with these permissions.
async fn list(call: &Visit, query: &ServicesQuery, namespace: &NamespaceId) -> Result<ServicesPage, Failure> {
    let (members, silent) = subscriber_counts::of_all_members(&call.operations, &call.naming, namespace).await;
    let mut search = overview_query(query, namespace);
    let is_complete = applications::find(call, &mut search).await?;
    let answer = || -> Result<ServicesPage, Failure> {
        let overview = call.naming.overview(&call.context, &search, members)?;
        Ok(ServicesPage {
            counts: call.naming.namespaces(&call.context)?.into_iter().collect(),
            by_state: by_state(&overview),
            total: overview.total,
            rows: rows(call, &overview.services),
            elsewhere: elsewhere(call, query, namespace, &overview)?,
            unknown_key: ServiceSearch::unknown_key(&query.search).map(str::to_owned),
            silent: call.missing_members(silent.iter().map(|member| member.0)),
            is_complete,
            may_write: false,
            address: String::new(),
            now_ms: 0,
            query: query.clone(),
        })
    };
    call.server.listings.in_turn(call.context.source, answer).await?
}

fn read(form: &RawParams) -> Result<ServicesQuery, Refusal> {
    let (list, ServicesForm { is, sort, size }) = (form.parse::<ListForm>()?, form.parse()?);
    Ok(ServicesQuery {
        namespace: namespace(form)?.to_string(),
        state: ServiceState::parse(&is),
        sort: ServiceOrder::parse(&sort).unwrap_or_default(),
        page: list.page(),
        search: list.q,
        size: if ServicesQuery::SIZES.contains(&size) {
            size
        } else {
            ServicesQuery::SIZE_USUAL
        },
    })
}

fn overview_query(query: &ServicesQuery, namespace: &NamespaceId) -> OverviewQuery {
    OverviewQuery {
        namespace: namespace.clone(),
        search: ServiceSearch::parse(&query.search),
        state: query.state,
        order: query.sort,
        offset: (query.page - 1).saturating_mul(query.size),
        limit: query.size,
    }
}

/// Selects the services that the list shows, on all its pages.
pub(super) fn on_all_pages(form: &RawParams) -> Result<OverviewQuery, Refusal> {
    Ok(OverviewQuery {
        offset: 0,
        limit: usize::MAX,
        ..overview_query(&read(form)?, &namespace(form)?)
    })
}

fn by_state(overview: &Overview) -> Vec<(ServiceState, usize)> {
    let count = |state| overview.by_state.get(&state).copied().unwrap_or(0);
    ServiceState::ALL
        .into_iter()
        .map(|state| (state, count(state)))
        .collect()
}

/// Counts the matches in other namespaces, if this one has none.
fn elsewhere(
    call: &Visit,
    query: &ServicesQuery,
    here: &NamespaceId,
    overview: &Overview,
) -> Result<Vec<(String, usize)>, Failure> {
    if overview.total > 0 || query.search.is_empty() {
        return Ok(Vec::new());
    }
    let mut found = Vec::new();
    let others = call.naming.namespaces(&call.context)?.into_iter().map(|(id, _)| id);
    for other in others.filter(|other| other != here) {
        let overview_query = overview_query(query, &other);
        let there = call
            .naming
            .overview(&call.context, &overview_query, MemberFacts::default())?;
        if there.total > 0 {
            found.push((other.to_string(), there.total));
        }
    }
    Ok(found)
}

fn rows(call: &Visit, services: &[ServiceOverview]) -> Vec<ServiceRow> {
    let missing = services.iter().filter(|service| service.state == ServiceState::Missing);
    let missing: Vec<_> = missing.map(|service| service.snapshot.key.clone()).collect();
    let namesakes = call.naming.namesakes(&call.context, &missing);
    services.iter().map(|service| row(call, service, &namesakes)).collect()
}

/// One service, with the cause of its state.
pub(crate) fn row(call: &Visit, service: &ServiceOverview, namesakes: &HashMap<ServiceKey, ServiceKey>) -> ServiceRow {
    let key = &service.snapshot.key;
    ServiceRow {
        key: key.clone(),
        state: service.state,
        cause: match namesakes.get(key) {
            Some(other) if other.namespace() == key.namespace() => Cause::InGroup(other.group().to_string()),
            Some(other) => Cause::InNamespace(other.namespace().to_string()),
            None => pod_cause(call, service).unwrap_or_else(|| cause(service)),
        },
        instances: service.instances,
        subscribers: service.subscribers,
        changed_ms: service.changed_ms,
    }
}

/// Names a pod that takes no calls, unless an instance is unhealthy.
fn pod_cause(call: &Visit, service: &ServiceOverview) -> Option<Cause> {
    let (snapshot, counts) = (&service.snapshot, service.instances);
    let mut instances = snapshot.instances.iter().filter(|_| counts.healthy == counts.total);
    instances.find_map(|instance| {
        let (verdict, address) = (
            call.naming.pod_verdict(&snapshot.key, instance)?,
            instance.key.to_string(),
        );
        match verdict.effect {
            PodEffect::Withheld => Some(Cause::Withheld(address, verdict.to_string())),
            PodEffect::Kept => Some(Cause::Kept(address, verdict.to_string())),
            PodEffect::Observed => None,
        }
    })
}

fn cause(service: &ServiceOverview) -> Cause {
    let addresses = |is: fn(&ListEntry<'_>) -> bool| {
        let found = service.snapshot.entries().filter(is);
        found.map(|entry| entry.instance.key.to_string())
    };
    let mut origins = service.snapshot.instances.iter().map(|it| it.origin());
    if let Some(Origin::SilentSite(site)) = origins.find(|it| matches!(it, Origin::SilentSite(_))) {
        return Cause::UsesSilentSite(site.to_owned());
    }
    let counts = service.instances;
    match (counts.total - counts.healthy, counts.total - counts.enabled) {
        (0, 0) if counts.serving < counts.total => Cause::Weightless,
        (0, 0) => service
            .snapshot
            .instances
            .iter()
            .find_map(|it| it.site())
            .map_or(Cause::Nothing, |site| Cause::UsesSite(site.to_owned())),
        (0, 1) => Cause::Disabled(addresses(|entry| !entry.is_offered()).collect()),
        (0, disabled) => Cause::SomeDisabled(disabled),
        (1, _) => Cause::Unhealthy(addresses(|entry| !entry.instance.healthy).collect()),
        (unhealthy, _) => Cause::SomeUnhealthy(unhealthy),
    }
}
