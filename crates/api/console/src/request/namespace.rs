//! Reads the namespace of a page, and lists those to choose from.

use super::key::KeyForm;
use super::visit::{Visit, may, page_name};
use crate::html::frame::Section;
use crate::html::switcher::{Finder, NamespaceRow};
use muster_http::endpoint::{ADMIN_WRITE, READ};
use muster_http::failure::Failure;
use muster_model::{NamespaceId, Resource};
use muster_naming::Context;

/// The most namespaces that every page offers. The page of the namespaces has all.
const OFFERED_MAX: usize = 200;
/// The parameters of a list that stay if the search or the namespace changes.
const FILTERS: [&str; 4] = ["is", "sort", "size", "deleted"];

pub(super) fn reading(call: &Visit) -> Context {
    Context {
        access: READ,
        ..call.context.clone()
    }
}

/// The namespaces in which the visitor may read something, `public` first: those with a name, with services or with configurations, and
/// those that its permissions name. Open pages ask every second, so no service or configuration is compared with the permissions.
fn readable(call: &Visit) -> Vec<(NamespaceId, Option<String>)> {
    let (context, own) = (
        reading(call),
        Context::unrestricted(call.context.received, call.context.deadline),
    );
    let mut all = call.naming.list_namespaces(&own).expect("the node may read everything");
    let granted = context.caller.permissions.namespaces();
    for id in call.configs.namespace_ids(&context).into_iter().chain(granted) {
        all.entry(id).or_default();
    }
    let visible = call.naming.visible(&context);
    all.retain(|id, _| visible.contains_namespace(id));
    let named = all
        .into_iter()
        .map(|(id, namespace)| (id, namespace.info.map(|info| info.name)));
    let mut named: Vec<_> = named.collect();
    named.sort_by_cached_key(|(id, name)| namespace_order(id.as_str(), name.as_deref().unwrap_or_default()));
    named
}

/// Sorts `public` first, and the others by the name that pages show. Ids are often random.
pub(crate) fn namespace_order(id: &str, name: &str) -> (bool, String) {
    let shown = if name.is_empty() { id } else { name };
    (id != NamespaceId::public().as_str(), shown.to_lowercase())
}

/// The namespace of a list. If the address of the page names none, and the visitor may read nothing in `public`, this is the first one in
/// which it may read something. Links to `public` name none.
pub(crate) fn listed_namespace(call: &Visit) -> Result<NamespaceId, Failure> {
    let names: KeyForm = call.form.parse()?;
    let named = names.namespace()?;
    if !names.ns.is_empty() || call.naming.visible(&reading(call)).contains_namespace(&named) {
        return Ok(named);
    }
    // Before the namespaces are read for somebody who has not signed in.
    if !may(call, READ, Resource::Anything) {
        return Ok(named);
    }
    Ok(readable(call).into_iter().next().map_or(named, |(id, _)| id))
}

/// The namespaces to choose from. The chosen one is among them even if it does not exist.
pub(crate) fn namespaces(call: &Visit, chosen: &NamespaceId) -> Vec<NamespaceRow> {
    let mut all = readable(call);
    if all.iter().all(|(id, _)| id != chosen) {
        all.push((chosen.clone(), None));
    }
    let row = |(id, name): (NamespaceId, Option<String>)| NamespaceRow {
        name: name.unwrap_or_else(|| id.to_string()),
        id: id.to_string(),
        count: None,
    };
    let mut rows: Vec<_> = all.into_iter().map(row).collect();
    let mut counts = std::collections::HashMap::<_, usize>::new();
    for row in &rows {
        *counts.entry(row.name.clone()).or_default() += 1;
    }
    // A select cuts the end off, so the id that tells them apart comes first.
    for row in rows
        .iter_mut()
        .filter(|row| counts[&row.name] > 1 && row.name != row.id)
    {
        row.name = format!("{} · {}", row.id, row.name);
    }
    rows
}

/// The choice of the namespace and the search, for a page in `section`.
pub(crate) fn finder(call: &Visit, section: Option<Section>, chosen: &NamespaceId) -> Finder {
    let section = section.unwrap_or(Section::Services);
    let all = namespaces(call, chosen);
    let is_cut = all.len() > OFFERED_MAX;
    let offered = all.into_iter().enumerate();
    let offered = offered.filter(|(place, row)| *place < OFFERED_MAX || row.id == chosen.as_str());
    let is_list = page_name(call) == section.searched().page();
    let sent = |name| call.form.verbatim(name).filter(|_| is_list).map(str::to_owned);
    Finder {
        list: section.listed().page(),
        searched: section.searched(),
        namespace: chosen.to_string(),
        namespaces: offered.map(|(_, row)| row).collect(),
        has_link: is_cut || may(call, ADMIN_WRITE, Resource::Cluster),
        search: sent("q").unwrap_or_default(),
        filters: FILTERS
            .into_iter()
            .filter_map(|name| Some((name, sent(name)?)))
            .collect(),
    }
}
