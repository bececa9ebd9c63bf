//! Handles changes of instances by operators.

use crate::extract::Service;
use crate::services::instance_row;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::answers::{EditedInstances, Serving};
use muster_http::endpoint::{Endpoint, WRITE};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::{InstanceEdit, MetadataEdit, Weight};
use muster_operations::selection::{parse_addresses, preview, select};
use muster_wire::{Refusal, parse_metadata};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new().route(
        Endpoint::put("/v3/admin/muster/instances", WRITE, edit)
            .named(
                "admin_instances_edit",
                "Changes instances until they leave or register something else",
            )
            .fails_with(&[404, 504]),
    )
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Edit {
    /// host:port of the instances, separated by commas; all if absent
    addresses: Option<String>,
    /// whether clients see the instances
    enabled: Option<bool>,
    /// 0 to 10000; with 0, they get no requests
    weight: Option<f64>,
    /// merged over their metadata
    #[schemars(extend("contentMediaType" = "application/json"))]
    metadata: Option<String>,
    /// first take back all changes by operators
    #[serde(default)]
    reset: bool,
    /// only return what would be
    #[serde(default)]
    dry_run: bool,
}

/// Changes instances of a service. Returns them as they are now, or as they would be.
async fn edit(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    Service(service): Service,
    Params(wanted): Params<Edit>,
) -> Result<Json<EditedInstances>, Failure> {
    let edit = InstanceEdit {
        by: Some(admin.naming.editor(&caller)),
        ..edit_of(&wanted)?
    };
    let addresses = wanted.addresses.as_deref().map(parse_addresses).transpose()?;
    // In a script, this is a variable without a value.
    if addresses.is_none() && form.verbatim("addresses").is_some() {
        let text = "addresses is empty: leave it out to change all instances";
        return Err(Refusal::Text(text.to_owned()).into());
    }
    let before = admin.naming.snapshot(&caller, &service)?;
    let selection = select(&before, addresses)?;
    let (list, after) = if wanted.dry_run {
        (before.clone(), preview(&admin.naming, &before, &selection, &edit)?)
    } else {
        let edited = admin.naming.edit_selected(&caller, &service, &selection, &edit);
        edited.await?;
        let list = admin.naming.snapshot(&caller, &service)?;
        (list.clone(), list.instances.to_vec())
    };
    let after = after.iter().map(|instance| list.entry(instance));
    let is_selected = selection.matcher();
    let rows = after.clone().filter(|entry| is_selected(entry.instance));
    Ok(Json(EditedInstances {
        instances: rows.map(instance_row).collect(),
        serving: Serving {
            before: admin.naming.serving(before.entries()) as u64,
            after: admin.naming.serving(after) as u64,
        },
    }))
}

fn edit_of(wanted: &Edit) -> Result<InstanceEdit, Refusal> {
    let weight = wanted.weight.map(Weight::new).transpose();
    let metadata = wanted.metadata.as_deref().map(parse_metadata).transpose();
    let edit = InstanceEdit {
        reset: wanted.reset,
        weight: weight.map_err(|_| Refusal::Weight)?,
        enabled: wanted.enabled,
        metadata: metadata?.map(MetadataEdit::Merge),
        ..InstanceEdit::default()
    };
    if edit == InstanceEdit::default() {
        let text = "nothing to change: send enabled, weight, metadata or reset";
        return Err(Refusal::Text(text.to_owned()));
    }
    Ok(edit)
}
