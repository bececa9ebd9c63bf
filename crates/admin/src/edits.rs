//! Handles changes of instances by operators.

use crate::services::instance_row;
use muster_http::call::Call;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Instance, InstanceEdit, MetadataEdit};
use muster_operations::selection::{parse_addresses, preview, select, serving};
use muster_wire::{Form, Parameter, Refusal, v1, v2};
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) const ADDRESSES: Parameter = Parameter::text(
    "addresses",
    "host:port of the instances, separated by commas; all if absent",
);
pub(crate) const ENABLED: Parameter = Parameter::flag("enabled", "whether clients see the instances");
pub(crate) const WEIGHT: Parameter = Parameter::number("weight", "0 to 10000; with 0, they get no requests");
pub(crate) const METADATA: Parameter = Parameter::json("metadata", "merged over their metadata");
pub(crate) const RESET: Parameter = Parameter::flag("reset", "first take back all changes by operators").or("false");
pub(crate) const DRY_RUN: Parameter = Parameter::flag("dryRun", "only return what would be").or("false");

/// Changes instances of a service. Returns them as they are now, or as they would be.
pub(crate) async fn edit(call: &Call<'_>) -> Result<Reply, Failure> {
    let service = v1::service(&call.form, v1::ServiceParam::Required)?;
    let edit = InstanceEdit {
        by: Some(call.naming.editor(&call.context)),
        ..edit_of(&call.form)?
    };
    let addresses = ADDRESSES.read(&call.form)?.map(parse_addresses).transpose()?;
    // In a script, this is a variable without a value.
    if addresses.is_none() && call.form.verbatim(ADDRESSES.name).is_some() {
        let text = "addresses is empty: leave it out to change all instances";
        return Err(Refusal::Text(text.to_owned()).into());
    }
    let before = call.naming.snapshot(&call.context, &service)?;
    let selection = select(&before, addresses)?;
    let after: Vec<Arc<Instance>> = if DRY_RUN.truth(&call.form)? == Some(true) {
        preview(call.naming, &before, &selection, &edit)?
    } else {
        let edited = call.naming.edit_selected(&call.context, &service, &selection, &edit);
        edited.await?;
        call.naming.snapshot(&call.context, &service)?.instances.to_vec()
    };
    let rows = after.iter().filter(|instance| selection.contains(instance));
    Ok(Reply::json(&json!({
        "instances": rows.map(|instance| instance_row(instance)).collect::<Vec<Value>>(),
        "serving": { "before": serving(&before.instances), "after": serving(&after) },
    })))
}

fn edit_of(form: &Form<'_>) -> Result<InstanceEdit, Refusal> {
    let edit = InstanceEdit {
        reset: RESET.truth(form)?.unwrap_or(false),
        weight: v2::weight(&WEIGHT, form)?,
        enabled: ENABLED.truth(form)?,
        metadata: v2::metadata(&METADATA, form)?.map(MetadataEdit::Merge),
        ..InstanceEdit::default()
    };
    if edit == InstanceEdit::default() {
        let text = "nothing to change: send enabled, weight, metadata or reset";
        return Err(Refusal::Text(text.to_owned()));
    }
    Ok(edit)
}
