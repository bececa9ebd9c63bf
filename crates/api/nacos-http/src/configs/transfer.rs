//! Export, import and clone.

use super::parameters::{NAMESPACE_NAMES, ids, named_namespace, number, search};
use super::version::Version;
use super::writer::writer;
use crate::state::Call;
use hyper::header::{CONTENT_DISPOSITION, HeaderValue};
use muster_config::{Effect, Import, Intent, Plan, Policy};
use muster_config_files::{Item, Limits, ZipFormat, read_zip, write_zip};
use muster_http::budget::Work;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigDraft, ConfigKey, NamespaceId, Resource, utc_date_time};
use muster_wire::{Parameter, Refusal, config_key};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{HashMap, HashSet};

pub(super) const POLICY: Parameter = Parameter::text(
    "policy",
    "for a configuration that exists: OVERWRITE, SKIP, or ABORT, which keeps what is written until then",
)
.or("ABORT");

/// Most configurations of one clone, and their largest size. They are copied in memory.
const CLONED_MAX: usize = 10_000;
const CLONED_BYTES_MAX: usize = 64 << 20;

/// Nacos's codes for an import or clone that fails. The status is 200.
const NO_NAMESPACE: u32 = 100_001;
const BAD_METADATA: u32 = 100_002;
const UNREADABLE: u32 = 100_004;
const EMPTY: u32 = 100_005;
const NOTHING_SELECTED: u32 = 100_006;

type Items = Vec<(ConfigKey, ConfigDraft)>;

/// Tools compare `message` with Nacos's text for the code, so the details are in `reason`.
fn failed(code: u32, reason: &str) -> Reply {
    let message = match code {
        BAD_METADATA => "Imported metadata is invalid",
        UNREADABLE => "Failed to parse data",
        EMPTY => "Imported file data is empty",
        NOTHING_SELECTED => "No configuration selected",
        _ => reason,
    };
    Reply::json(&json!({ "code": code, "message": message, "data": { "succCount": 0, "reason": reason } }))
}

/// Returns a zip file with the configurations of a namespace that have the `ids` of the request, or else match its filters.
pub(super) async fn export(call: &Call<'_>, format: ZipFormat) -> Result<Reply, Failure> {
    let (store, ids) = (&call.api.configs, ids(&call.form)?);
    let ids: HashSet<_> = ids.into_iter().collect();
    let mut search = search(call)?;
    if !ids.is_empty() {
        search = muster_config::Search::all(search.namespace);
    }
    let pack = || {
        let found = store.search(&call.context, &search, 0, usize::MAX)?.entries.into_iter();
        let wanted = found.filter(|(_, entry)| ids.is_empty() || ids.contains(&entry.id));
        let items = wanted.map(|(key, entry)| Item::new(key, entry.draft()));
        Ok(write_zip(items, format).map_err(|error| Refusal::Text(error.to_string()))?)
    };
    let reply = Reply::binary(call.server.budget.export(&call.context, pack).await?);
    let time = utc_date_time(call.server.clock.wall_ms()).replace(['-', 'T', ':'], "");
    let name = HeaderValue::from_bytes(format!("attachment;filename=nacos_config_export_{time}.zip").as_bytes());
    Ok(reply.with_header(CONTENT_DISPOSITION, name.expect("the name is ASCII")))
}

/// Reads the namespace that is written to. The inner error is the answer if it does not exist.
fn target(call: &Call<'_>, version: Version, names: &[&str]) -> Result<Result<NamespaceId, Reply>, Failure> {
    let id = named_namespace(call, names)?.unwrap_or_else(NamespaceId::public);
    call.naming.check_write(&call.context, Resource::AnyConfig(Some(&id)))?;
    if call.naming.list_namespaces(&call.context)?.contains_key(&id)
        || call.api.configs.namespaces(&call.context).contains_key(&id)
    {
        return Ok(Ok(id));
    }
    let code = Code::NamespaceNotFound;
    let number = if version == Version::V1 {
        NO_NAMESPACE
    } else {
        code as u32
    };
    Ok(Err(failed(number, code.text())))
}

/// Publishes the configurations of the zip file in the body.
pub(super) async fn import(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    let namespace = match target(call, version, &["namespace", "namespaceId", "tenant"])? {
        Ok(namespace) => namespace,
        Err(answer) => return Ok(answer),
    };
    if call.body.is_empty() {
        return Ok(failed(EMPTY, "the request has no file"));
    }
    // Until it is written, because the unpacked file is in memory.
    let _turn = call.server.budget.turn_in_time(&call.context, Work::Transfer).await?;
    let bundle = match muster_runtime::long_work(|| read_zip(call.body, Limits::UPLOAD, None)) {
        Ok(bundle) => bundle,
        Err(error) => {
            let code = match error {
                muster_config_files::Error::Metadata(_) => BAD_METADATA,
                muster_config_files::Error::Empty => EMPTY,
                _ => UNREADABLE,
            };
            return Ok(failed(code, &error.to_string()));
        }
    };
    let items = bundle.items.into_iter().map(|item| (item.key(&namespace), item.draft));
    let mut counts = write(call, items.collect()).await?;
    if !bundle.skipped.is_empty() {
        counts["unrecognizedCount"] = json!(bundle.skipped.len());
        let names = bundle
            .skipped
            .iter()
            .map(|skipped| json!({ "itemName": skipped.name, "reason": skipped.reason.text }));
        counts["unrecognizedData"] = names.collect();
    }
    Ok(version.wrapped(&counts))
}

/// One item of a clone, with the names of v1 and the console, or those of the admin API.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Cloned {
    /// A number or a text.
    #[serde(alias = "configId")]
    cfg_id: Value,
    #[serde(alias = "targetDataId")]
    data_id: Option<String>,
    #[serde(alias = "targetGroupName")]
    group: Option<String>,
}

impl Cloned {
    fn id(&self) -> Result<u64, Refusal> {
        number("cfgId", self.cfg_id.to_string().trim_matches('"'))
    }

    /// The key of the copy. Blank names stay.
    fn key(&self, namespace: &NamespaceId, source: &ConfigKey) -> Result<ConfigKey, Refusal> {
        let [group, id] = [
            (&self.group, source.group.as_str()),
            (&self.data_id, source.id.as_str()),
        ]
        .map(|(new, old)| new.as_deref().filter(|name| !name.trim().is_empty()).unwrap_or(old));
        config_key(namespace.as_str(), group, id)
    }
}

/// Copies the configurations that the body lists.
pub(super) async fn clone(call: &Call<'_>, version: Version) -> Result<Reply, Failure> {
    // The console API has both namespaces, and `namespaceId` is the source there.
    let (target_names, source_names): (&[&str], &[&str]) = match (version, call.form.verbatim("targetNamespaceId")) {
        (_, Some(_)) => (&["targetNamespaceId"], &["sourceNamespaceId", "namespaceId"]),
        (Version::V1, None) => (&["tenant"], &["sourceNamespaceId"]),
        (_, None) => (NAMESPACE_NAMES, &["sourceNamespaceId"]),
    };
    let namespace = match target(call, version, target_names)? {
        Ok(namespace) => namespace,
        Err(answer) => return Ok(answer),
    };
    let _turn = call.server.budget.turn_in_time(&call.context, Work::Transfer).await?;
    let unreadable = |error| Refusal::Text(format!("the body is no list of configurations: {error}"));
    let wanted: Vec<Option<Cloned>> = serde_json::from_slice(call.body).map_err(unreadable)?;
    let wanted: Vec<_> = wanted.into_iter().flatten().collect();
    if wanted.is_empty() {
        // Nacos 3 checks this first. With a selection, muster takes the default namespace.
        if !matches!(version, Version::V1) && target_names.iter().all(|name| call.form.verbatim(name).is_none()) {
            return Err(Refusal::Missing("namespaceId or targetNamespaceId").into());
        }
        return Ok(failed(NOTHING_SELECTED, "no configuration is selected"));
    }
    let source = named_namespace(call, source_names)?;
    call.naming.read_barrier(&call.context).await?;
    let items = muster_runtime::long_work(|| copies(call, &wanted, source.as_ref(), &namespace))?;
    if items.is_empty() {
        return Ok(failed(EMPTY, "none of the configurations exists"));
    }
    Ok(version.wrapped(&write(call, items).await?))
}

fn copies(
    call: &Call<'_>,
    wanted: &[Cloned],
    source: Option<&NamespaceId>,
    target: &NamespaceId,
) -> Result<Items, Failure> {
    let too_much = || {
        Refusal::Text(format!(
            "a clone has at most {CLONED_MAX} configurations and {CLONED_BYTES_MAX} bytes"
        ))
    };
    if wanted.len() > CLONED_MAX {
        return Err(too_much().into());
    }
    let (store, ids) = (
        &call.api.configs,
        wanted.iter().map(Cloned::id).collect::<Result<Vec<_>, _>>()?,
    );
    let keys: HashMap<_, _> = store.ids_and_keys(&call.context, source, &ids).into_iter().collect();
    let (mut items, mut bytes) = (Items::new(), 0);
    for (cloned, key) in wanted
        .iter()
        .zip(&ids)
        .filter_map(|(cloned, id)| Some((cloned, keys.get(id)?)))
    {
        let Some(entry) = store.query(&call.context, key)? else {
            continue;
        };
        bytes += entry.content.len() + entry.schema.len();
        if bytes > CLONED_BYTES_MAX {
            return Err(too_much().into());
        }
        items.push((cloned.key(target, key)?, entry.draft()));
    }
    Ok(items)
}

/// Publishes the items by the policy of the request, and returns Nacos's counts. They treat an equal configuration as any that exists.
async fn write(call: &Call<'_>, mut items: Items) -> Result<Value, Failure> {
    let keys: Vec<_> = items.iter().map(|(key, _)| key).collect();
    let (store, context) = (&call.api.configs, &writer(call, &keys).await);
    let author = call.form.optional("src_user").or_else(|| call.form.optional("srcUser"));
    items
        .iter_mut()
        .for_each(|(_, draft)| draft.author = author.map(str::to_owned));
    let (policy, aborts) = match &*POLICY.value(&call.form)?.trim().to_ascii_uppercase() {
        "ABORT" => (Policy::Skip, true),
        "SKIP" => (Policy::Skip, false),
        "OVERWRITE" => (Policy::Overwrite, false),
        _ => return Err(Refusal::Text("the parameter 'policy' must be ABORT, SKIP or OVERWRITE".to_owned()).into()),
    };
    let mut end = items.len();
    if aborts {
        let plan = valid(store.plan(context, &Intent::Import(Import::of(&items, policy))).await?)?;
        end = plan
            .steps
            .iter()
            .position(|step| step.effect != Effect::Create)
            .unwrap_or(end);
    }
    let (tried, rest) = items.split_at(end);
    let plan = valid(store.import(context, tried, policy).await?)?;
    let skipped = plan
        .steps
        .iter()
        .filter(|step| policy == Policy::Skip && step.effect != Effect::Create);
    let name = |key: &ConfigKey| json!({ "dataId": key.id.as_str(), "group": key.group.as_str() });
    let mut skipped: Vec<_> = skipped.map(|step| name(&step.key)).collect();
    let mut counts = json!({ "succCount": tried.len() - skipped.len() });
    if let Some(((conflict, _), later)) = rest.split_first() {
        counts["failData"] = json!([name(conflict)]);
        skipped.extend(later.iter().map(|(key, _)| name(key)));
    }
    counts["skipCount"] = json!(skipped.len());
    if !skipped.is_empty() {
        counts["skipData"] = skipped.into();
    }
    Ok(counts)
}

/// Fails with the first item that breaks a rule.
fn valid(plan: Plan) -> Result<Plan, Refusal> {
    let invalid = plan.steps.iter().find_map(|step| match &step.effect {
        Effect::Invalid(why) => Some(Refusal::Text(format!("{}/{}: {why}", step.key.group, step.key.id))),
        _ => None,
    });
    invalid.map_or(Ok(plan), Err)
}
