//! Instances in the format of Prometheus's `http_sd_configs`.

use crate::state::Call;
use hyper::header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderValue};
use muster_http::failure::Failure;
use muster_http::pieces::Frame;
use muster_http::reply::Reply;
use muster_model::{ListEntry, NamespaceId, ServiceKey, ServiceName, ServiceSnapshot};
use muster_naming::ServiceFilter;
use muster_wire::{Refusal, v1};
use schemars::JsonSchema;
use serde::Serialize;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// One instance.
#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
pub(super) struct Group<'a> {
    targets: [String; 1],
    labels: BTreeMap<Cow<'a, str>, &'a str>,
}

pub(super) fn all(call: &Call<'_>) -> Result<Reply, Failure> {
    let mut all = Vec::new();
    for (namespace, _) in call.naming.namespaces(&call.context)? {
        all.extend(services(call, namespace)?);
    }
    targets(call, &all)
}

pub(super) fn of_namespace(call: &Call<'_>) -> Result<Reply, Failure> {
    targets(call, &services(call, v1::namespace(&call.form)?)?)
}

pub(super) fn of_service(call: &Call<'_>) -> Result<Reply, Failure> {
    let namespace = v1::namespace(&call.form)?;
    let name = ServiceName::parse(call.form.verbatim("serviceName").unwrap_or_default()).map_err(Refusal::from)?;
    let services = call.naming.services_named(&call.context, &namespace, &name)?;
    targets(call, &services)
}

/// The services that the caller may read.
fn services(call: &Call<'_>, namespace: NamespaceId) -> Result<Vec<ServiceKey>, Failure> {
    let filter = ServiceFilter { namespace, group: None };
    Ok(call.naming.services(&call.context, &filter, 0, usize::MAX)?.services)
}

fn targets(call: &Call<'_>, services: &[ServiceKey]) -> Result<Reply, Failure> {
    let lists = call.naming.snapshots(&call.context, services)?;
    let named = Vec::from_iter(lists.iter().map(|list| (list.key.name().as_str(), list)));
    let accepted = call.headers.get(ACCEPT_ENCODING).and_then(|text| text.to_str().ok());
    let is_gzip = accepted.is_some_and(muster_wire::names_gzip);
    let array = Frame {
        head: "[",
        separator: ",",
        tail: "]",
    };
    let reply = Reply::rendered_json(call.api.targets.write((), is_gzip, &array, &named, write_groups));
    Ok(match is_gzip {
        true => reply.with_header(CONTENT_ENCODING, HeaderValue::from_static("gzip")),
        false => reply,
    })
}

fn write_groups(list: &ServiceSnapshot, out: &mut Vec<u8>) {
    let own = list.entries().filter(|one| one.instance.site().is_none());
    for (place, group) in own.filter_map(|one| group(&list.key, one)).enumerate() {
        out.extend((place > 0).then_some(b','));
        serde_json::to_writer(&mut *out, &group).expect("texts can be written to memory");
    }
}

/// `None` if the host is neither an address nor a name. It could contain a path then.
fn group<'a>(service: &'a ServiceKey, entry: ListEntry<'a>) -> Option<Group<'a>> {
    let instance = entry.instance;
    let key = &instance.key;
    let target = match key.host.ip() {
        Some(ip) => SocketAddr::new(ip, key.port).to_string(),
        None => key.host.is_dns_name().then(|| key.to_string())?,
    };
    let flag = |is_set| if is_set { "true" } else { "false" };
    let own = [
        ("__meta_clusterName", instance.cluster.as_str()),
        ("__meta_muster_service", service.name().as_str()),
        ("__meta_muster_group", service.group().as_str()),
        ("__meta_muster_namespace", service.namespace().as_str()),
        ("__meta_muster_healthy", flag(instance.healthy)),
        ("__meta_muster_enabled", flag(entry.is_offered())),
    ];
    let mut labels: BTreeMap<_, _> = own.into_iter().map(|(name, value)| (name.into(), value)).collect();
    for (key, value) in instance.metadata.iter() {
        // Of several keys with the same label, the one that is written like the label counts, and otherwise the first.
        match label_name(key) {
            Some(name) if name == key => drop(labels.insert(name, value)),
            Some(name) => _ = labels.entry(name).or_insert(value),
            None => {}
        }
    }
    Some(Group {
        targets: [target],
        labels,
    })
}

/// Returns a valid name for a label: Prometheus drops the whole answer because of one that is not. `None` for the names that begin
/// with `__`, such as `__address__`. They tell Prometheus what to scrape.
fn label_name(key: &str) -> Option<Cow<'_, str>> {
    let is_invalid = |character: char| !character.is_ascii_alphanumeric() && character != '_';
    let mut name = match key.contains(is_invalid) {
        true => Cow::Owned(key.replace(is_invalid, "_")),
        false => Cow::Borrowed(key),
    };
    if name.starts_with(|first: char| first.is_ascii_digit()) {
        name.to_mut().insert(0, '_');
    }
    (!name.is_empty() && !name.starts_with("__")).then_some(name)
}
