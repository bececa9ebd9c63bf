//! Exports the list of services as a file.

use super::applications;
use super::handlers::on_all_pages;
use crate::request::visit::Visit;
use hyper::header::{self, HeaderValue};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Resource, utc_date_time};
use muster_naming::ServiceOverview;
use muster_operations::subscriber_counts;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

/// The names of what [`values`] returns.
const COLUMNS: [&str; 10] = [
    "namespace",
    "group",
    "name",
    "state",
    "instances",
    "healthy",
    "enabled",
    "serving",
    "subscribers",
    "changed",
];

#[derive(PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Format {
    Csv,
    Json,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct ExportForm {
    format: Option<Format>,
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let mut wanted = on_all_pages(&call.form)?;
    let is_csv = call.form.parse::<ExportForm>()?.format != Some(Format::Json);
    // Checks the permission first, because the next step queries all members.
    call.naming
        .check_read(&call.context, Resource::Namespace(&wanted.namespace))?;
    let (members, silent) = subscriber_counts::of_all_members(&call.operations, &call.naming, &wanted.namespace).await;
    let is_complete = applications::find(&call, &mut wanted).await? && silent.is_empty();
    let answer = || {
        let services = call.naming.overview(&call.context, &wanted, members)?.services;
        let (reply, file) = if is_csv {
            let text = csv(&services);
            (
                Reply::of_type("text/csv; charset=utf-8", text.into()),
                "attachment; filename=\"services.csv\"",
            )
        } else {
            let rows: Vec<Value> = services.iter().map(row).collect();
            (Reply::json(&rows), "attachment; filename=\"services.json\"")
        };
        let reply = reply
            .with_header(header::CONTENT_DISPOSITION, HeaderValue::from_static(file))
            .not_cached();
        Ok(if is_complete {
            reply
        } else {
            reply.with_warning("some subscribers of other members are missing")
        })
    };
    call.server.listings.run(call.context.source, answer).await
}

fn values(service: &ServiceOverview) -> [Value; 10] {
    let (key, counts) = (&service.snapshot.key, service.instances);
    let changed = service.changed_ms.map(|at_ms| utc_date_time(at_ms) + "Z");
    [
        key.namespace().as_str().into(),
        key.group().as_str().into(),
        key.name().as_str().into(),
        service.state.as_str().into(),
        counts.total.into(),
        counts.healthy.into(),
        counts.enabled.into(),
        counts.serving.into(),
        service.subscribers.into(),
        changed.into(),
    ]
}

fn row(service: &ServiceOverview) -> Value {
    COLUMNS.into_iter().zip(values(service)).collect()
}

fn csv(services: &[ServiceOverview]) -> String {
    let mut lines = vec![COLUMNS.join(",")];
    lines.extend(services.iter().map(|service| values(service).map(cell).join(",")));
    lines.join("\r\n") + "\r\n"
}

/// Writes a value for a CSV file. A spreadsheet would take a name such as `=1+1` for a formula, so an apostrophe is put before it.
fn cell(value: Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => {
            let before = if text.starts_with(['=', '+', '-', '@']) {
                "'"
            } else {
                ""
            };
            format!("\"{before}{}\"", text.replace('"', "\"\""))
        }
        number => number.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_quoted_and_cannot_be_formulas() {
        let values = [Value::from("a\"b,c"), "=1+1".into(), 7.into(), Value::Null];
        assert_eq!(values.map(cell), ["\"a\"\"b,c\"", "\"'=1+1\"", "7", ""]);
    }
}
