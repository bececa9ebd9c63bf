//! Handles the page of the switches of the cluster.

use super::view::{SwitchQuestion, SwitchRow, SwitchesPage};
use crate::html::Texts;
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::request::failure::form_error;
use crate::request::forms::Confirmation;
use crate::request::frame::frame;
use crate::request::visit::{Visit, may, page, see_other};
use hyper::StatusCode;
use muster_http::endpoint::ADMIN_WRITE;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Resource;
use muster_naming::Switches;
use muster_operations::switches::switch_object;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize, JsonSchema)]
struct SwitchForm {
    entry: String,
    /// `None` resets the switch.
    value: Option<String>,
}

fn row(switches: &Switches, entry: &'static str) -> SwitchRow {
    // Nacos shows these under another name than the one that sets them.
    let member = match entry {
        "check" => "healthCheckEnabled",
        "healthCheckTimes" => "checkTimes",
        "pushCacheMillis" => "defaultPushCacheMillis",
        same => same,
    };
    SwitchRow {
        entry,
        value: match &switch_object(switches)[member] {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        },
        is_set: switches.set.contains_key(entry),
    }
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let switches = call.naming.switches();
    let view = SwitchesPage {
        rows: Switches::WITH_EFFECT
            .into_iter()
            .map(|entry| row(&switches, entry))
            .collect(),
        may_write: may(&call, ADMIN_WRITE, Resource::Cluster),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Nodes)))))
}

/// The switch that a form is about.
fn named_switch(call: &Visit) -> Result<SwitchRow, Refusal> {
    let SwitchForm { entry: name, .. } = call.form.parse()?;
    let entry = Switches::WITH_EFFECT.into_iter().find(|entry| *entry == name);
    let entry = entry.ok_or_else(|| Refusal::Text(format!("there is no switch {name}")))?;
    Ok(row(&call.naming.switches(), entry))
}

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let now = named_switch(&call)?;
    let value = now.value.clone();
    Ok(question(&call, now, value, None))
}

fn question(call: &Visit, now: SwitchRow, value: String, refused: Option<FormError>) -> Reply {
    let view = SwitchQuestion { now, value, refused };
    page(view.render(&frame(call, Some(Section::Nodes))))
}

/// Sets a switch if its name was typed, and if it still has the value that the visitor has seen.
pub(super) async fn save(call: Visit) -> Result<Reply, Failure> {
    let (now, form) = (named_switch(&call)?, &call.form);
    let SwitchForm { value, .. } = form.parse()?;
    let (status, refused) = if form.verbatim("basis").is_some_and(|basis| basis != now.value) {
        (
            StatusCode::CONFLICT,
            FormError::Conflict(vec![(Texts::value, now.value.clone())]),
        )
    } else if form.parse::<Confirmation>()?.confirm == now.entry {
        let value = value.as_deref().unwrap_or("null");
        match call.naming.set_switch(&call.context, now.entry, value).await {
            Ok(()) => return Ok(see_other("switches")),
            Err(error) => form_error(error)?,
        }
    } else {
        (StatusCode::CONFLICT, FormError::Unconfirmed)
    };
    Ok(question(&call, now, value.unwrap_or_default(), Some(refused)).with_status(status))
}
