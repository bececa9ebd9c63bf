//! The part of the plan about configurations.

use crate::admission::Admission;
use crate::merge::{PendingWrites, Step, StoredBase};
use crate::nacos::Nacos;
use crate::nacos::ai::left_behind;
use crate::nacos::configs::Row;
use crate::node::Node;
use crate::queue::each;
use crate::{Error, configs};
use muster_admin_model::migration::{MigrationPlan, NacosNamespace};
use muster_model::ConfigKey;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

/// The time for reading the sizes, which the lists of Nacos 3 do not show.
const SIZES_WITHIN: Duration = Duration::from_secs(30);
/// The time for reading each row with its details. The whole plan has two minutes.
const DETAILS_WITHIN: Duration = Duration::from_secs(15);
/// The configurations that are tried. Nacos cannot read every row that was written with SQL.
const PROBED_MAX: usize = 5;

/// The digests of the contents of each configuration at Nacos, by its name.
pub(super) type Contents = BTreeMap<String, BTreeSet<Option<String>>>;

pub(super) async fn survey_configs(
    node: &Node,
    nacos: &Nacos,
    namespaces: &mut BTreeMap<String, NacosNamespace>,
    refusals: &mut Vec<String>,
) -> Result<Contents, Error> {
    let mut names = Contents::new();
    let limits = node.parts.configs.limits();
    let mut rows = nacos.configs().await?;
    probe_any(nacos, &rows).await?;
    let unmeasured = measure(node, nacos, &mut rows).await;
    if unmeasured > 0 {
        refusals.insert(
            0,
            format!("{unmeasured} configurations were not checked for their size"),
        );
    }
    let mut keys: HashSet<_> = rows.iter().filter_map(|row| row.key().ok()).collect();
    refusals.splice(0..0, left_behind(nacos, &keys));
    for row in rows {
        let is_known = names.contains_key(&row.name());
        names.entry(row.name()).or_default().insert(row.md5.clone());
        if is_known {
            continue;
        }
        namespaces.entry(row.namespace().to_owned()).or_default().configs += 1;
        let why = match admitted(node, &row) {
            Ok(key) => match fate(node, nacos, &key, row.md5.as_deref()).await? {
                Some(fate) => fate.to_owned(),
                None => continue,
            },
            Err(why) => {
                // Its details would name it again.
                if let Ok(key) = row.key() {
                    keys.remove(&key);
                }
                why
            }
        };
        refusals.push(format!("configuration {}: {why}", row.name()));
    }
    refusals.extend(survey_details(node, nacos, &keys).await);
    if names.len() > limits.entries_max {
        refusals.insert(
            0,
            format!(
                "Nacos has {} configurations; raise config_store.entries_max",
                names.len()
            ),
        );
    }
    for (id, counts) in namespaces
        .iter()
        .filter(|(_, counts)| counts.configs > limits.namespace_entries_max)
    {
        refusals.insert(
            0,
            format!(
                "{id} has {} configurations; raise config_store.namespace_entries_max",
                counts.configs
            ),
        );
    }
    Ok(names)
}

/// Checks what the list of all configurations shows. There may be no time to read the details of each one.
fn admitted(node: &Node, row: &Row) -> Result<ConfigKey, String> {
    let (store, key) = (&node.parts.configs, row.key()?);
    Admission::of(node).config_key(&key)?;
    let bytes_max = store.limits().content_bytes_max;
    match row.bytes {
        Some(0) => Err("its content is empty, which neither side can publish; fill or delete it".to_owned()),
        Some(bytes) if bytes > bytes_max => Err(format!(
            "it has {bytes} bytes, and this node accepts {bytes_max}; raise config_store.content_bytes_max, or split it"
        )),
        _ => Ok(key),
    }
}

async fn probe_any(nacos: &Nacos, rows: &[Row]) -> Result<(), Error> {
    let keys: Vec<_> = rows.iter().filter_map(|row| row.key().ok()).take(PROBED_MAX).collect();
    let mut outcome = Ok(());
    for key in keys {
        outcome = probe(nacos, &key).await;
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

/// Reads one configuration as the link would. A proxy or a build of Nacos can lack a route, and then nothing would be copied.
async fn probe(nacos: &Nacos, key: &ConfigKey) -> Result<(), Error> {
    let failed = |what: &'static str| {
        move |error| {
            Error::Failed(format!(
                "cannot read {what} of {key}, so nothing can be copied: {error}"
            ))
        }
    };
    nacos.history(key).await.map_err(failed("the history"))?;
    let mut content = None;
    for tenant in nacos.tenants(key) {
        content = content.or(nacos.config(tenant, key, None).await.map_err(failed("the content"))?);
        nacos.beta(tenant, key).await.map_err(failed("the beta release"))?;
    }
    let missing = || failed("the content")(Error::failed(configs::LISTED_WITHOUT_CONTENT));
    content.map(drop).ok_or_else(missing)
}

/// Reads the contents that the list of Nacos 3 lacks, for their sizes. Returns the number of those that stay unknown.
async fn measure(node: &Node, nacos: &Nacos, rows: &mut [Row]) -> usize {
    let deadline = node.now() + SIZES_WITHIN;
    let mut seen = HashSet::new();
    let mut reading = Vec::new();
    for row in rows {
        // Nacos 3 lists the default namespace twice.
        if let (None, Ok(key)) = (row.bytes, row.key())
            && seen.insert(key.clone())
        {
            reading.push(async move {
                if node.now() < deadline
                    && let Ok(Some((draft, _))) = nacos.config(nacos.tenants(&key)[0], &key, None).await
                {
                    row.measure(&draft.content);
                }
                usize::from(row.bytes.is_none())
            });
        }
    }
    each(reading).await.into_iter().sum()
}

/// Says what becomes of a configuration if muster has another content than Nacos, whose MD5 is `at_nacos`.
async fn fate(
    node: &Node,
    nacos: &Nacos,
    key: &ConfigKey,
    at_nacos: Option<&str>,
) -> Result<Option<&'static str>, Error> {
    const WAITS: &str = "the sides differ, so it waits for a decision";
    let persistent = &node.parts.persistent;
    let Some(own) = node.parts.configs.query(&node.context(), key).map_err(Error::failed)? else {
        return Ok(None);
    };
    // A new link begins without merge bases, and a running one keeps them.
    let is_linked = persistent.value(crate::record::KEY).is_some();
    let base = StoredBase::read(persistent, format!("{}{key}", configs::START)).base;
    Ok(
        match PendingWrites::default().step(base.digest.as_deref(), Some(&own.md5), at_nacos) {
            Step::Equal => None,
            _ if !is_linked => Some(MigrationPlan::REPLACED),
            _ if base.question.is_some() => Some(WAITS),
            Step::ToNacos => Some("muster keeps its newer content, which the link has yet to write to Nacos"),
            Step::ToMuster | Step::Conflict => match nacos.history(key).await?.explains(&base, true) {
                true => Some(MigrationPlan::REPLACED),
                false => Some(WAITS),
            },
        },
    )
}

/// What the details of a configuration show.
enum Finding {
    Fine,
    Refused(muster_config::Error),
    /// Nacos serves a cached content, and the link copies that of the database.
    EditedWithSql,
}

/// Reads a configuration as the copy does, and runs the checks of its publication that [`admitted`] has not run.
async fn examine(node: &Node, nacos: &Nacos, key: &ConfigKey) -> Result<Finding, Error> {
    for tenant in nacos.tenants(key) {
        let Some((draft, stamp)) = nacos.config(tenant, key, None).await? else {
            continue;
        };
        if let Err(error) = node.parts.configs.for_link().check_copy(key, &draft) {
            return Ok(Finding::Refused(error));
        }
        if stamp.is_stale(&draft) {
            return Ok(Finding::EditedWithSql);
        }
    }
    Ok(Finding::Fine)
}

async fn survey_details(node: &Node, nacos: &Nacos, keys: &HashSet<ConfigKey>) -> Vec<String> {
    let deadline = node.now() + DETAILS_WITHIN;
    let mut keys = Vec::from_iter(keys);
    keys.sort_by_cached_key(ToString::to_string);
    let mut asking = Vec::new();
    for key in &keys {
        asking.push(async move {
            match node.now() < deadline {
                true => examine(node, nacos, key).await.ok(),
                false => None,
            }
        });
    }
    let answers = each(asking).await;
    let (mut notes, mut edits, mut unchecked) = (Vec::new(), Vec::new(), 0);
    for (key, answer) in keys.iter().zip(answers) {
        match answer {
            Some(Finding::Fine) => {}
            Some(Finding::Refused(why)) => notes.push(format!("configuration {key}: muster refuses it: {why}")),
            Some(Finding::EditedWithSql) => edits.push(format!(
                "configuration {key}: it was edited with SQL, so Nacos may serve an earlier content; check it, and publish it again at Nacos"
            )),
            None => unchecked += 1,
        }
    }
    // Last, because there can be hundreds, and the list of notes is cut at its end.
    notes.extend(edits);
    if unchecked > 0 {
        notes.push(format!(
            "{unchecked} configurations were not checked for their details and for edits with SQL"
        ));
    }
    notes
}
