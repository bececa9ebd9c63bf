//! The parameters that describe a configuration. Their names differ between the versions of the API.

use muster_config::Search;
use muster_http::call::Call;
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_wire::{Form, Parameter, Refusal, config_key};

const DATA_ID: Parameter = Parameter::text("dataId", "id of the configuration in its group").required();
const NAMESPACE: Parameter = Parameter::text("namespaceId", "namespace of the configuration").or("public");
const GROUP: Parameter = Parameter::text("group", "group of the configuration").required();

/// The parameters that name a configuration: namespace, group and id.
pub(super) const V1: &[Parameter] = &[
    Parameter::text("tenant", "namespace of the configuration").or("public"),
    GROUP,
    DATA_ID,
];
pub(super) const V2: &[Parameter] = &[NAMESPACE, GROUP, DATA_ID];
pub(super) const V3: &[Parameter] = &[
    NAMESPACE,
    Parameter::text("groupName", "group of the configuration").required(),
    DATA_ID,
];

/// Reads the names of a configuration, from [`V1`], [`V2`] or [`V3`].
pub(super) fn key(names: &[Parameter], form: &Form<'_>) -> Result<ConfigKey, Refusal> {
    config_key(names[0].value(form)?, names[1].value(form)?, names[2].value(form)?)
}

const CONTENT: Parameter = Parameter::text("content", "the text to publish").required();
const FORMAT: Parameter = Parameter::text(
    "type",
    "text, json, yaml, properties, xml, html or toml; others count as text",
);
const APP: Parameter = Parameter::text("appName", "application that it belongs to; unchanged if absent");
const DESCRIPTION: Parameter = Parameter::text("desc", "a description");
const TAGS: Parameter = Parameter::text(
    "config_tags",
    "words to search for, separated by commas; unchanged if absent",
);
/// v2 and v3 also have this name.
const V2_V3_TAGS: &str = "configTags";

/// What is published besides the names.
pub(super) const DRAFT: &[Parameter] = &[CONTENT, FORMAT, APP, DESCRIPTION, TAGS];

/// Reads [`DRAFT`].
pub(super) fn draft(call: &Call<'_>) -> Result<ConfigDraft, Refusal> {
    let text = |parameter: &Parameter| Ok::<_, Refusal>(parameter.read(&call.form)?.map(str::to_owned));
    Ok(ConfigDraft {
        content: CONTENT.value(&call.form)?.to_owned(),
        format: text(&FORMAT)?,
        app: text(&APP)?,
        description: text(&DESCRIPTION)?,
        tags: text(&TAGS)?.or_else(|| call.form.optional(V2_V3_TAGS).map(str::to_owned)),
    })
}

/// The MD5 of the content that a publish may replace. `None` for any.
pub(super) fn replaces<'c>(call: &'c Call<'_>) -> Option<&'c str> {
    call.header("casMd5").map(str::trim).filter(|md5| !md5.is_empty())
}

/// Filters of searches, in which `*` stands for any text.
pub(super) const SEARCH: &[Parameter] = &[
    Parameter::text("dataId", "pattern for the id, in which * stands for any text"),
    Parameter::text("groupName", "pattern for the group"),
    NAMESPACE,
    Parameter::text("appName", "pattern for the application"),
    Parameter::text("configTags", "tags, separated by commas; one is enough"),
    Parameter::text("type", "formats, separated by commas"),
    Parameter::text("configDetail", "pattern for the content"),
];

/// Reads [`SEARCH`], also by the names of v1.
pub(super) fn search(form: &Form<'_>) -> Result<Search, Refusal> {
    let text = |names: [&str; 2]| {
        let found = names.into_iter().find_map(|name| form.optional(name));
        found.unwrap_or_default().to_owned()
    };
    let namespace = match &*text(["namespaceId", "tenant"]) {
        "" => NamespaceId::public(),
        id => NamespaceId::parse(id)?,
    };
    Ok(Search {
        namespace,
        group: text(["groupName", "group"]),
        id: text(["dataId", "dataId"]),
        content: text(["configDetail", "config_detail"]),
        app: text(["appName", "appName"]),
        tags: text([V2_V3_TAGS, "config_tags"]),
        formats: text(["type", "types"]),
    })
}
