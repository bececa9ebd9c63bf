//! Reads the namespace of a page, and lists those to choose from.

use super::visit::Visit;
use crate::html::switcher::{Finder, NamespaceRow};
use crate::service::key::{KeyForm, namespace};
use muster_http::failure::Failure;
use muster_model::{NamespaceId, Resource};

/// The most namespaces that every page offers. The list of services offers all.
const OFFERED_MAX: usize = 50;

/// The namespace of a list. If the address of the page names none, and the visitor may read nothing in `public`, this is the first one in
/// which it may read something. Links to `public` name none.
pub(crate) fn listed_namespace(call: &Visit) -> Result<NamespaceId, Failure> {
    let names: KeyForm = call.form.parse()?;
    let named = names.namespace()?;
    let visible = call.naming.visible(&call.context);
    if !names.ns.is_empty() || visible.contains_namespace(&named) {
        return Ok(named);
    }
    // Before the namespaces are read for somebody who has not signed in.
    call.naming.check_read(&call.context, Resource::Anything)?;
    let first = call.naming.list_namespaces(&call.context)?.into_keys().next();
    Ok(first.unwrap_or(named))
}

/// The namespaces to choose from, `public` first. The chosen one is among them even if it is empty.
pub(crate) fn namespaces(call: &Visit, chosen: &NamespaceId) -> Result<Vec<NamespaceRow>, Failure> {
    let mut all = call.naming.list_namespaces(&call.context)?;
    all.entry(chosen.clone()).or_default();
    let mut rows: Vec<_> = all
        .into_iter()
        .map(|(id, namespace)| NamespaceRow {
            name: namespace.info.map_or_else(|| id.to_string(), |info| info.name),
            id: id.to_string(),
            services: namespace.services,
        })
        .collect();
    rows.sort_by_key(|row| row.id != NamespaceId::public().as_str());
    Ok(rows)
}

/// The search at the top of a page. `None` if the page has a search of its own.
pub(crate) fn finder(call: &Visit, page: &str) -> Option<Finder> {
    if ["services", "traces", "sign-in"].contains(&page) {
        return None;
    }
    let chosen = namespace(&call.form).unwrap_or_else(|_| NamespaceId::public());
    let has_choice = ["changes", "map"].contains(&page);
    // For others, all services would have to be compared with their permissions, and open pages ask every second.
    let sees_all = call.context.caller.permissions.is_admin();
    let all = (!has_choice && sees_all).then(|| namespaces(call, &chosen));
    let few = all.and_then(Result::ok).filter(|all| all.len() <= OFFERED_MAX);
    Some(Finder {
        namespace: chosen.to_string(),
        namespaces: few.unwrap_or_default(),
    })
}
