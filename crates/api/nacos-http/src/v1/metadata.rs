//! `/v1/ns/instance/metadata/batch`: changes the metadata of many instances.

use crate::state::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Instance, InstanceEdit, Kind, Metadata, MetadataEdit, ServiceKey};
use muster_naming::InstanceSelection;
use muster_wire::{Refusal, parse_batch_targets, parse_metadata, v1};
use schemars::JsonSchema;
use serde::Serialize;

#[derive(Serialize, JsonSchema)]
pub(crate) struct Updated {
    /// ip:port:unknown:cluster:kind
    updated: Vec<String>,
}

/// Adds metadata. Existing keys are overwritten.
pub(crate) async fn update(call: &Call<'_>) -> Result<Reply, Failure> {
    edit(call, MetadataEdit::Merge).await
}

/// Removes keys from the metadata. The values in the request do not matter.
pub(crate) async fn delete(call: &Call<'_>) -> Result<Reply, Failure> {
    edit(call, MetadataEdit::RemoveKeys).await
}

/// Parses the selection of a batch: the instances of a kind, the named instances, or the named ones of a kind. Without
/// parameters it selects all.
pub(crate) fn selection(consistency: Option<&str>, instances: Option<&str>) -> Result<InstanceSelection, Refusal> {
    let kind = match consistency.map(str::to_ascii_lowercase).as_deref() {
        None => None,
        Some("ephemeral") => Some(Kind::Ephemeral),
        Some("persist") => Some(Kind::Persistent),
        Some(_) => {
            let text = "Param 'consistencyType' is illegal, it is ephemeral or persist";
            return Err(Refusal::Text(text.to_owned()));
        }
    };
    let named = instances.map(|text| {
        let targets = parse_batch_targets(text, kind.unwrap_or(Kind::Ephemeral));
        targets.ok_or_else(|| Refusal::Text("Param 'instances' is illegal, it is no array of {ip,port}".to_owned()))
    });
    Ok(InstanceSelection {
        kind,
        named: named.transpose()?,
    })
}

/// As in 1.4, a request with neither `consistencyType` nor `instances` changes nothing.
async fn edit(call: &Call<'_>, how: fn(Metadata) -> MetadataEdit) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Required)?;
    let metadata = parse_metadata(call.form.required("metadata")?)?;
    let mut selection = selection(call.form.optional("consistencyType"), call.form.optional("instances"))?;
    if selection == InstanceSelection::default() {
        selection.named = Some(Vec::new());
    }
    let updated = edit_selected(call, &service, &selection, how(metadata)).await?;
    Ok(Reply::json(&updated))
}

/// Changes the selected instances and returns their names.
pub(crate) async fn edit_selected(
    call: &Call<'_>,
    service: &ServiceKey,
    selection: &InstanceSelection,
    metadata: MetadataEdit,
) -> Result<Updated, Failure> {
    let edit = InstanceEdit {
        metadata: Some(metadata),
        ..InstanceEdit::default()
    };
    let edited = call.naming.edit_selected(&call.context, service, selection, &edit);
    let updated = edited.await?.iter().map(|instance| described(instance)).collect();
    Ok(Updated { updated })
}

/// `ip:port:unknown:cluster:ephemeral`.
fn described(instance: &Instance) -> String {
    let kind = match instance.kind {
        Kind::Ephemeral => "ephemeral",
        Kind::Persistent => "persist",
    };
    format!("{}:unknown:{}:{kind}", instance.key, instance.cluster)
}
