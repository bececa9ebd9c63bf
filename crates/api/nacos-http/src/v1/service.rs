//! `/v1/ns/service`: services and their subscribers.

use crate::pages::PageRequest;
use crate::state::Call;
use crate::v1::cluster::rest_result;
use hyper::StatusCode;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Metadata, NamespaceId, Resource, Selector, ServiceKey, ServiceSettings, ServiceSnapshot};
use muster_naming::{Error, NamePattern, Page, ServiceFilter};
use muster_operations::subscribers::{self, Query, SubscriberInfo, SubscriberKey, Subscribers};
use muster_wire::{MetadataSelector, Refusal, grouped_name, parse_fraction, parse_metadata, parse_selector, v1};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Parses a protection threshold.
pub(crate) fn threshold(text: &str) -> Result<f32, Refusal> {
    let value = parse_fraction(text)?;
    if value.is_finite() {
        // At Nacos, a value beyond these limits has the effect of the limit.
        Ok(value.clamp(0.0, 1.0) as f32)
    } else {
        Err(Refusal::Text(
            "Param 'protectThreshold' is illegal, the value should be between 0 and 1.".to_owned(),
        ))
    }
}

/// Parses a pattern for names. Without one, every name matches.
pub(crate) fn pattern(text: Option<&str>) -> Result<NamePattern, Refusal> {
    NamePattern::parse(text.unwrap_or("")).map_err(|error| Refusal::Text(error.to_string()))
}

fn metadata(call: &Call<'_>) -> Result<Metadata, Refusal> {
    call.form
        .optional("metadata")
        .map_or(Ok(Metadata::default()), parse_metadata)
}

/// Tells the operator that the selector of a service does nothing.
pub(crate) fn noted(reply: Reply, selector: &Selector) -> Reply {
    match selector {
        Selector::None => reply,
        Selector::Label { .. } => reply.with_warning("the selector is kept and shown, but clients get all instances"),
    }
}

fn settings(call: &Call<'_>, threshold_text: &str) -> Result<ServiceSettings, Refusal> {
    Ok(ServiceSettings {
        protect_threshold: threshold(threshold_text)?,
        metadata: metadata(call)?,
        selector: parse_selector(call.form.optional("selector"))?,
        ..ServiceSettings::default()
    })
}

/// Creates a service for instances of either kind, as in 1.4. In 2.4 the service is persistent.
pub(crate) async fn create(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Declared)?;
    let settings = settings(call, call.form.optional("protectThreshold").unwrap_or("0"))?;
    let ok = noted(Reply::ok(), &settings.selector);
    call.naming.create_service(&call.context, &service, settings).await?;
    Ok(ok)
}

/// The failure of a call for one service. As in Nacos, an unknown service has another text here than in calls for instances.
pub(crate) fn refused(error: Error) -> Failure {
    match error {
        Error::ServiceNotFound(service) => {
            let text = format!("service {} not found!", grouped_name(&service));
            Failure::detailed(StatusCode::BAD_REQUEST, Code::ServiceNotFound, text)
        }
        error => error.into(),
    }
}

pub(crate) async fn update(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Declared)?;
    let settings = settings(call, call.form.required("protectThreshold")?)?;
    let ok = noted(Reply::ok(), &settings.selector);
    let updated = call.naming.update_service(&call.context, &service, settings).await;
    updated.map_err(refused)?;
    Ok(ok)
}

pub(crate) async fn delete(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Declared)?;
    let deleted = call.naming.delete_service(&call.context, &service).await;
    deleted.map_err(refused)?;
    Ok(Reply::ok())
}

/// The service that a request names, if it exists.
pub(crate) fn existing(call: &Call<'_>) -> Result<Arc<ServiceSnapshot>, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Declared)?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    if snapshot.exists {
        return Ok(snapshot);
    }
    Err(Failure::text(
        StatusCode::NOT_FOUND,
        format!("service {} is not found!", grouped_name(&service)),
    ))
}

/// For an unknown service, programs for Nacos 1 look for its status or text, and those for later versions for their text.
pub(crate) fn detail(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Declared)?;
    let snapshot = call.naming.snapshot(&call.context, &service)?;
    if !snapshot.exists {
        let (namespace, name) = (service.namespace(), grouped_name(&service));
        let text =
            format!("service {name} is not found! service not found, namespace: {namespace}, serviceName: {name}");
        return Err(Failure::text(StatusCode::NOT_FOUND, text));
    }
    Ok(Reply::json(&v1::ServiceDetail::new(&snapshot)))
}

/// Lists the names of services in a stable order. As in 1.4, group `*` means all groups, and the names then contain the
/// group.
pub(crate) fn list(call: &Call<'_>) -> Result<Reply, Failure> {
    let form = &call.form;
    form.required("pageNo")?;
    form.required("pageSize")?;
    let number = |name| form.int_or_zero(name).unwrap_or(0);
    let page = PageRequest::new(number("pageNo"), number("pageSize")).limited(call);
    let all_groups = form.optional("groupName") == Some("*");
    let filter = ServiceFilter {
        namespace: v1::namespace(form)?,
        group: if all_groups { None } else { Some(v1::group(form)?) },
    };
    let found = match MetadataSelector::parse(form.optional("selector"))? {
        None => call.naming.services(&call.context, &filter, page.offset(), page.size)?,
        Some(selector) => selected(call, &filter, &selector, &page)?,
    };
    crate::pages::check(call, found.total)?;
    let doms: Vec<String> = found
        .services
        .iter()
        .map(|service| match all_groups {
            true => grouped_name(service).to_string(),
            false => service.name().to_string(),
        })
        .collect();
    Ok(Reply::json(&json!({ "count": found.total, "doms": doms })))
}

/// Returns a page of the services that also match `selector`. Only Nacos 1 reads that parameter, so only v1 does.
fn selected(
    call: &Call<'_>,
    filter: &ServiceFilter,
    selector: &MetadataSelector,
    page: &PageRequest,
) -> Result<Page, Error> {
    let all = call.naming.services(&call.context, filter, 0, usize::MAX)?;
    let mut snapshots = call.naming.snapshots(&call.context, &all.services)?;
    snapshots.retain(|snapshot| selector.selects(snapshot));
    Ok(Page {
        total: snapshots.len(),
        services: page.of(snapshots.iter()).map(|snapshot| snapshot.key.clone()).collect(),
    })
}

/// Lists all names of services, under the key of 1.4 and under the one that 2.4 uses by mistake.
pub(crate) fn names(call: &Call<'_>) -> Result<Reply, Failure> {
    let pattern = pattern(call.form.optional("expr"))?;
    let namespaces: Vec<NamespaceId> = match call.form.optional("namespaceId") {
        Some(_) => vec![v1::namespace(&call.form)?],
        None => call
            .naming
            .namespaces(&call.context)?
            .into_iter()
            .map(|(id, _)| id)
            .collect(),
    };
    let (mut bare, mut grouped, mut count) = (BTreeMap::new(), BTreeMap::new(), 0);
    for namespace in namespaces {
        let filter = ServiceFilter {
            namespace: namespace.clone(),
            group: None,
        };
        let found = call.naming.services(&call.context, &filter, 0, usize::MAX)?;
        let matching: Vec<&ServiceKey> = found
            .services
            .iter()
            .filter(|service| pattern.matches(service.name().as_str()))
            .collect();
        count += matching.len();
        let texts = |text: &dyn Fn(&ServiceKey) -> String| matching.iter().map(|s| text(s)).collect::<Vec<_>>();
        bare.insert(namespace.to_string(), texts(&|service| service.name().to_string()));
        grouped.insert(
            namespace.to_string(),
            texts(&|service| grouped_name(service).to_string()),
        );
    }
    Ok(Reply::json(
        &json!({ "services": bare, "META-INF/services": grouped, "count": count }),
    ))
}

/// Lists the subscribers of a service, on all members or, with `aggregation=false`, on this node. As in Nacos, group and name
/// match if they contain the text.
pub(crate) async fn subscribers(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Required)?;
    let number = |name, default| call.form.int_or_zero(name).unwrap_or(default);
    let page = PageRequest::new(number("pageNo", 1), number("pageSize", 1_000)).limited(call);
    let of_all_members = call.form.strict_flag("aggregation")?.unwrap_or(true);
    let answer = |found: Subscribers| {
        crate::pages::check(call, found.len())?;
        let shown: Vec<_> = page.of(found.iter()).map(subscriber).collect();
        Ok(Reply::json(&json!({ "count": found.len(), "subscribers": shown })))
    };
    subscribed(call, &service, of_all_members, answer).await
}

/// Answers with the subscribers of services whose group and name contain those of `service`, and which the caller may read.
/// Waits for its turn, as other long lists do.
pub(crate) async fn subscribed(
    call: &Call<'_>,
    service: &ServiceKey,
    of_all_members: bool,
    answer: impl FnOnce(Subscribers) -> Result<Reply, Failure>,
) -> Result<Reply, Failure> {
    call.naming
        .check_read(&call.context, Resource::Namespace(service.namespace()))?;
    let query = Query::of(service);
    // All members work for the answer. They do it for one such request after the other.
    let _turn = match of_all_members {
        true => Some(call.server.listings.turn_to_ask(call.peer.ip()).await?),
        false => None,
    };
    let (mut found, is_complete) = match of_all_members {
        true => subscribers::of_peers(&call.api.operations, call.naming, &query).await,
        false => (Subscribers::new(), true),
    };
    let list = || {
        found.extend(subscribers::local(call.naming.push(), &query));
        let visible = call.naming.visible(&call.context);
        found.retain(|key, _| visible.contains(&key.service));
        answer(found)
    };
    let reply = call.server.listings.run(call.peer.ip(), list).await?;
    Ok(match is_complete {
        true => reply,
        false => reply.with_warning("some subscribers of other members are missing"),
    })
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "V1Subscriber")]
pub(crate) struct Subscriber {
    addr_str: String,
    agent: String,
    app: String,
    cluster: String,
    ip: String,
    namespace_id: String,
    port: u16,
    service_name: String,
}

fn subscriber((key, info): (&SubscriberKey, &SubscriberInfo)) -> Subscriber {
    Subscriber {
        addr_str: info.shown.to_string(),
        agent: info.agent.to_string(),
        app: info.app.to_string(),
        cluster: key.clusters.to_string(),
        ip: info.shown.ip().to_string(),
        namespace_id: key.service.namespace().as_str().to_owned(),
        port: info.shown.port(),
        service_name: grouped_name(&key.service).to_string(),
    }
}

pub(crate) const SELECTOR_TYPES: [&str; 2] = ["none", "label"];

pub(crate) fn selector_types(_: &Call<'_>) -> Result<Reply, Failure> {
    Ok(rest_result(SELECTOR_TYPES))
}
