//! Beta releases, tags and rules for labels.

use super::parameters::{MESSAGE, draft, expect, given};
use super::version::{Version, merged, not_found};
use super::writer::writer;
use crate::state::Call;
use hyper::StatusCode;
use muster_config::{BETA, Gray, Rule};
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_wire::{Parameter, Refusal};
use serde_json::json;

pub(super) const NAME: Parameter = Parameter::text("grayName", "name of the gray version").required();
const PRIORITY: Parameter = Parameter::integer(
    "grayPriority",
    "a client gets the matching version with the highest one",
)
.or("0");
const VERSION: Parameter = Parameter::text("grayVersion", "1.0.0 for one term, 1.1.0 for several").or("1.1.0");
const KIND: Parameter = Parameter::text("grayType", "tagv2 for labels, or beta, tag or share").or("tagv2");
pub(super) const RULE: &[Parameter] = &[
    NAME,
    Parameter::text("grayRuleExp", "terms such as zone=a,b, joined with && and ||").required(),
    KIND,
    VERSION,
    PRIORITY,
];

/// Returns the gray version that a request to publish selects. Nacos reads some of the parameters only in v1, or only as a header. All
/// versions read all of them, because no sender of one wants to change the main content.
pub(super) fn selected(call: &Call<'_>) -> Result<Option<Gray>, Failure> {
    let headers = call.headers.get_all("betaIps").iter();
    let mut headers = headers.map(|value| String::from_utf8_lossy(value.as_bytes()));
    let header = headers.find(|value| !value.trim().is_empty());
    let addresses = header.as_deref().or_else(|| given(&call.form, "betaIps"));
    match Gray::beta_or_tag(addresses, given(&call.form, "tag"))? {
        None if given(&call.form, NAME.name).is_some() => with_rule(call).map(Some),
        selected => Ok(selected),
    }
}

/// Reads [`RULE`].
fn with_rule(call: &Call<'_>) -> Result<Gray, Failure> {
    let form = &call.form;
    let refused = |code, text: String| Failure::detailed(StatusCode::BAD_REQUEST, code, text);
    let name = NAME.value(form)?.trim().to_owned();
    let expression = form
        .optional("grayMatchRuleExp")
        .or_else(|| form.optional("grayRuleExp"));
    let expression = expression.ok_or(Refusal::Missing("grayRuleExp"))?;
    match VERSION.value(form)? {
        "1.0.0" if has_several_terms(expression) => {
            return Err(refused(
                Code::GrayRule,
                "a rule of version 1.0.0 has one term".to_owned(),
            ));
        }
        "1.0.0" | "1.1.0" => {}
        _ => {
            return Err(refused(
                Code::GrayRuleVersion,
                "grayVersion must be 1.0.0 or 1.1.0".to_owned(),
            ));
        }
    }
    let kind = match KIND.value(form)? {
        "tagv2" => "labels",
        other => other,
    };
    Ok(Gray {
        name,
        priority: PRIORITY.int(form)?.unwrap_or(0),
        rule: Rule::parse(kind, expression).map_err(|error| refused(Code::GrayRule, error.to_string()))?,
    })
}

fn has_several_terms(expression: &str) -> bool {
    expression.contains(['&', '|'])
}

pub(super) async fn publish(call: &Call<'_>, version: Version, gray: Gray) -> Result<Reply, Failure> {
    let (key, draft) = (version.past_key(call)?, draft(&call.form, true)?);
    let context = writer(call, &[&key]).await;
    let store = call.api.configs.with_message(call.form.optional(MESSAGE.name))?;
    store.publish_gray(&context, &key, &gray, &draft, expect(call)).await?;
    Ok(version.answer(&true))
}

/// Ends a gray version. It need not exist.
pub(super) async fn end(call: &Call<'_>, version: Version, name: &str) -> Result<Reply, Failure> {
    let key = version.past_key(call)?;
    let context = writer(call, &[&key]).await;
    call.api.configs.end_gray(&context, &key, name.trim()).await?;
    Ok(match name {
        BETA => version.wrapped(&true),
        _ => version.answer(&true),
    })
}

pub(super) fn show(call: &Call<'_>, version: Version, name: &str) -> Result<Reply, Failure> {
    let key = version.key(call)?;
    let grays = call.api.configs.grays(&call.context, &key)?;
    let found = grays.iter().find(|entry| entry.is_gray(name.trim()));
    let Some((entry, gray)) = found.and_then(|entry| Some((entry, entry.gray.as_ref()?))) else {
        return match (version, name) {
            (Version::V1, _) => Ok(version.wrapped(&())),
            (_, BETA) => Err(not_found("Config is not in beta.")),
            _ => Err(not_found("Config gray version not found.")),
        };
    };
    let expression = gray.rule.expression();
    let rule = json!({
        "type": if matches!(gray.rule, Rule::Labels(_)) { "tagv2" } else { gray.rule.kind() },
        "version": if has_several_terms(&expression) { "1.1.0" } else { "1.0.0" },
        "expr": expression,
        "priority": gray.priority,
    });
    let more = match version {
        Version::V1 => json!({ "betaIps": expression }),
        _ => json!({ "grayName": gray.name, "grayRule": rule.to_string() }),
    };
    Ok(version.wrapped(&merged(version.detail(&key, entry), more)))
}

pub(super) async fn publish_named(call: &Call<'_>) -> Result<Reply, Failure> {
    publish(call, Version::V3, with_rule(call)?).await
}

pub(super) fn show_named(call: &Call<'_>) -> Result<Reply, Failure> {
    show(call, Version::V3, NAME.value(&call.form)?)
}

pub(super) async fn end_named(call: &Call<'_>) -> Result<Reply, Failure> {
    end(call, Version::V3, NAME.value(&call.form)?).await
}
