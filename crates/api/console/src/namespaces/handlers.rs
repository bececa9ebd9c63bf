//! Handles the page for the names and descriptions of namespaces.

use super::view::{NamespaceQuestion, NamespaceView, NamespacesPage, delete_namespace};
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::request::failure::show_again;
use crate::request::forms::IdForm;
use crate::request::frame::frame;
use crate::request::namespace::namespace_order;
use crate::request::visit::{Visit, may, page, see_other};
use muster_config::Search;
use muster_http::endpoint::ADMIN_WRITE;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{NamespaceId, NamespaceInfo, Resource};
use muster_operations::namespaces::new_id;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;

/// The configurations that the question before a deletion names.
const CONFIGS_NAMED: usize = 10;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct NamespaceForm {
    id: String,
    name: String,
    description: String,
    new: bool,
}

/// All namespaces in which the visitor may read something, `public` first.
fn all(call: &Visit) -> Result<Vec<NamespaceView>, Failure> {
    let mut namespaces = call.naming.list_namespaces(&call.context)?;
    let configs = call.configs.namespaces(&call.context);
    for id in configs.keys() {
        namespaces.entry(id.clone()).or_default();
    }
    let mut rows: Vec<_> = namespaces
        .into_iter()
        .map(|(id, namespace)| {
            let info = namespace.info.unwrap_or_default();
            NamespaceView {
                id: id.to_string(),
                name: info.name,
                description: info.description,
                services: namespace.services,
                configs: configs.get(&id).copied().unwrap_or(0),
            }
        })
        .collect();
    rows.sort_by_cached_key(|row| namespace_order(&row.id, &row.name));
    Ok(rows)
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let view = NamespacesPage {
        rows: all(&call)?,
        may_write: may(&call, ADMIN_WRITE, Resource::Cluster),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Services)))))
}

/// Shows the form for a namespace: empty for a new one.
pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let NamespaceForm { id, .. } = call.form.parse()?;
    let known = all(&call)?.into_iter().find(|namespace| namespace.id == id);
    // Somebody can have deleted it since the visitor has seen it.
    let unknown = || NamespaceView {
        id: id.clone(),
        ..NamespaceView::default()
    };
    Ok(question(&call, known.unwrap_or_else(unknown), id.is_empty(), None))
}

fn question(call: &Visit, namespace: NamespaceView, is_new: bool, refused: Option<FormError>) -> Reply {
    let view = NamespaceQuestion {
        namespace,
        is_new,
        refused,
    };
    page(view.render(&frame(call, Some(Section::Services))))
}

/// Creates a namespace, or changes its name and description.
pub(super) async fn save(call: Visit) -> Result<Reply, Failure> {
    let form: NamespaceForm = call.form.parse()?;
    let view = NamespaceView {
        id: form.id,
        name: form.name,
        description: form.description,
        ..NamespaceView::default()
    };
    let is_new = form.new;
    match save_info(&call, &view, is_new).await {
        Ok(()) => Ok(see_other("namespaces")),
        Err(failure) => show_again(failure, |refused| Ok(question(&call, view, is_new, Some(refused)))),
    }
}

/// The id that was typed, or else the name with `-` for each space. Empty if that is no plain id. The script proposes the same.
fn wanted_id(view: &NamespaceView) -> String {
    let proposed = view.name.replace(' ', "-");
    if view.id.is_empty() && NamespaceId::parse(&proposed).is_ok_and(|id| id.check_plain().is_ok()) {
        proposed
    } else {
        view.id.clone()
    }
}

async fn save_info(call: &Visit, view: &NamespaceView, is_new: bool) -> Result<(), Failure> {
    let (naming, context) = (&call.naming, &call.context);
    let id = if is_new {
        new_id(Some(&wanted_id(view)))?
    } else {
        NamespaceId::parse(&view.id).map_err(Refusal::from)?
    };
    let info = NamespaceInfo {
        name: view.name.clone(),
        description: view.description.clone(),
    };
    let known = naming.list_namespaces(context)?;
    // A namespace that exists only through its services has no name to update.
    let has_name = known.get(&id).is_some_and(|namespace| namespace.info.is_some());
    let saved = if has_name && !is_new {
        naming.update_namespace(context, &id, info).await
    } else {
        naming.create_namespace(context, &id, info).await
    };
    Ok(saved?)
}

pub(super) async fn ask_delete(call: Visit) -> Result<Reply, Failure> {
    removal(&call, None)
}

fn removal(call: &Visit, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let frame = frame(call, Some(Section::Services));
    let id = NamespaceId::parse(&call.form.parse::<IdForm>()?.id).map_err(Refusal::from)?;
    let configs = call
        .configs
        .search(&call.context, &Search::all(id.clone()), 0, CONFIGS_NAMED);
    // A permission for the cluster is enough to delete it, but not to see its configurations.
    let configs = configs.unwrap_or_default();
    Ok(page(delete_namespace(&frame, id.as_str(), &configs, refused)))
}

/// Deletes name and description of a namespace. Its services and configurations stay.
pub(super) async fn delete(call: Visit) -> Result<Reply, Failure> {
    let id = NamespaceId::parse(&call.form.parse::<IdForm>()?.id).map_err(Refusal::from)?;
    match call.naming.delete_namespace(&call.context, &id).await {
        Ok(()) => Ok(see_other("namespaces")),
        Err(error) => show_again(error, |refused| removal(&call, Some(&refused))),
    }
}
