//! The parameters that describe a configuration. Their names differ between the versions of the API.

use crate::state::Call;
use muster_config::{Client, Expect, Search, Stored};
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};
use muster_wire::{Form, Parameter, Refusal, config_draft};

const DATA_ID: Parameter = Parameter::text("dataId", "id of the configuration in its group").required();
pub(super) const NAMESPACE: Parameter = Parameter::text("namespaceId", "namespace of the configuration").or("public");
pub(super) const TENANT: Parameter = Parameter::text("tenant", "namespace of the configuration").or("public");
const GROUP: Parameter = Parameter::text("group", "group of the configuration").required();

/// The parameters that name a configuration: namespace, group and id.
pub(super) const V1: &[Parameter] = &[TENANT, GROUP, DATA_ID];
pub(super) const V2: &[Parameter] = &[NAMESPACE, GROUP, DATA_ID];
pub(super) const V3: &[Parameter] = &[
    NAMESPACE,
    Parameter::text("groupName", "group of the configuration").required(),
    DATA_ID,
];

/// Returns the first value of a parameter that is not blank. So a blank one does not hide a later one.
pub(super) fn given<'f>(form: &'f Form<'_>, name: &str) -> Option<&'f str> {
    let found = form.iter().filter(|(held, _)| *held == name);
    found.map(|(_, value)| value.trim()).find(|value| !value.is_empty())
}

/// Reads a namespace from the first of these parameters that is sent.
pub(super) fn named_namespace(call: &Call<'_>, names: &[&str]) -> Result<Option<NamespaceId>, Refusal> {
    let id = names.iter().find_map(|name| call.form.optional(name));
    let id = id.map(NamespaceId::parse).transpose()?;
    Ok(
        id.map(|id| match is_alias(call, &id) && !call.api.configs.is_used(&id) {
            true => NamespaceId::public(),
            false => id,
        }),
    )
}

/// Up to Nacos 2, `null` and `public` in any case mean the default namespace. In Nacos 3 they are ordinary names, and so they are in v3,
/// for muster's SDK, and if such a namespace was created.
fn is_alias(call: &Call<'_>, id: &NamespaceId) -> bool {
    let text = id.as_str();
    let is_alias = text != "public" && ["null", "public"].iter().any(|alias| text.eq_ignore_ascii_case(alias));
    let is_literal = || call.uri.path().contains("/v3/") || call.library().names_namespaces_literally;
    is_alias && !is_literal() && !call.naming.is_created(id)
}

/// Replaces an [alias](is_alias) of the default namespace, unless this configuration is stored under the alias itself.
pub(super) fn resolve(call: &Call<'_>, key: &mut ConfigKey, when: Stored) {
    if is_alias(call, &key.namespace) && !call.api.configs.is_stored(key, when) {
        key.namespace = NamespaceId::public();
    }
}

/// The names of the namespace in all versions.
pub(super) const NAMESPACE_NAMES: &[&str] = &["namespaceId", "tenant"];

pub(super) fn namespace(call: &Call<'_>) -> Result<NamespaceId, Refusal> {
    Ok(named_namespace(call, NAMESPACE_NAMES)?.unwrap_or_else(NamespaceId::public))
}

const CONTENT: Parameter = Parameter::text("content", "the text to publish").required();
pub(super) const DESCRIPTION: Parameter = Parameter::text("desc", "a description");
pub(super) const MESSAGE: Parameter =
    Parameter::text("changeMessage", "a note for the history, 512 characters at most");

/// What is published besides the names.
pub(super) const DRAFT: &[Parameter] = &[
    CONTENT,
    MESSAGE,
    Parameter::text(
        "type",
        "text, json, yaml, properties, xml, html or toml; others count as text",
    ),
    Parameter::text(
        "appName",
        "application that it belongs to; unchanged if absent, cleared if empty",
    ),
    DESCRIPTION,
    Parameter::text(
        "config_tags",
        "words to search for, separated by commas; unchanged if absent, cleared if empty",
    ),
    Parameter::text("src_user", "the author in the history, if the caller has not logged in"),
    Parameter::text(
        "encryptedDataKey",
        "the key with which the client has encrypted the content",
    ),
];

/// Reads [`DRAFT`], and Nacos's further details.
pub(super) fn draft(form: &Form<'_>, is_gray: bool) -> Result<ConfigDraft, Refusal> {
    let content = CONTENT.value(form)?.to_owned();
    Ok(config_draft(content, is_gray, |name| {
        form.verbatim(name).map(str::to_owned)
    }))
}

/// What a publication may replace.
pub(super) fn expect(call: &Call<'_>) -> Expect {
    let header = call.header("casMd5").map(str::trim).filter(|md5| !md5.is_empty());
    let md5 = header.or_else(|| call.form.optional("casMd5"));
    md5.map_or(Expect::Any, |md5| Expect::Md5(Client::short(md5)))
}

/// The client of a request, for the rules of gray versions. As in Nacos, a proxy can name the address.
pub(super) fn client(call: &Call<'_>) -> Client {
    let header = |name| call.header(name).filter(|value| !value.trim().is_empty());
    let forwarded = header("X-Forwarded-For").and_then(|addresses| addresses.split(',').next());
    let address = forwarded.or_else(|| header("X-Real-IP"));
    let tag = given(&call.form, "tag").or_else(|| header("Vipserver-Tag"));
    Client {
        address: address.map_or_else(|| call.peer.ip().to_canonical().to_string(), Client::short),
        app: Client::short(header("Client-AppName").unwrap_or_default()),
        agent: Client::short(call.agent_text()),
        tag: Client::short(tag.unwrap_or_default()),
        labels: Vec::new(),
    }
}

/// Filters of searches.
pub(super) const SEARCH: &[Parameter] = &[
    Parameter::text("dataId", "pattern for the id, in which * stands for any text"),
    Parameter::text("groupName", "pattern for the group"),
    NAMESPACE,
    Parameter::text("appName", "pattern for the application"),
    Parameter::text("configTags", "tags, separated by commas; one is enough"),
    Parameter::text("type", "formats, separated by commas"),
    Parameter::text("configDetail", "pattern for the content"),
    Parameter::text("search", "with accurate, * stands for itself"),
];

/// Reads [`SEARCH`], also by the names of v1.
pub(super) fn search(call: &Call<'_>) -> Result<Search, Refusal> {
    let text = |names: &[&str]| {
        let found = names.iter().find_map(|name| call.form.optional(name));
        found.unwrap_or_default().to_owned()
    };
    Ok(Search {
        with_gray_only: false,
        namespace: namespace(call)?,
        group: text(&["groupName", "group"]),
        id: text(&["dataId"]),
        content: text(&["configDetail", "config_detail"]),
        app: text(&["appName"]),
        tags: text(&["configTags", "config_tags"]),
        formats: text(&["type", "types"]),
        wildcards: !text(&["search"]).eq_ignore_ascii_case("accurate"),
    })
}

pub(super) const IDS: Parameter = Parameter::text("ids", "ids of configurations, separated by commas");

/// Reads [`IDS`], which can be repeated.
pub(super) fn ids(form: &Form<'_>) -> Result<Vec<u64>, Refusal> {
    let ids = form.all("ids").flat_map(|ids| ids.split(',')).map(str::trim);
    ids.filter(|id| !id.is_empty()).map(|id| number("ids", id)).collect()
}

/// Parses an id.
pub(super) fn number(name: &str, text: &str) -> Result<u64, Refusal> {
    let number = text.trim().parse();
    number.map_err(|_| Refusal::Text(format!("the parameter '{name}' must be a number from 0")))
}
