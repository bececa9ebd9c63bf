//! Compares one configuration of both sides, with its details, and makes them equal.

use crate::decisions::{Finding, permitted};
use crate::merge::{Doubt, MergeBase, Step, StoredBase};
use crate::nacos::configs::md5;
use crate::nacos::history::History;
use crate::reader::Connection;
use crate::{Error, betas, conflicts, metrics};
use muster_admin_model::migration::Side;
use muster_config::{Entry, Expect, known_format};
use muster_model::{ConfigDraft, ConfigKey};
use serde_json::json;
use std::collections::BTreeSet;

pub(crate) const START: &str = crate::merge::CONFIG;
pub(crate) const TWO_CONTENTS: &str = "Nacos has one content in the default namespace, and another one under the namespace id `public`, \
    which muster does not keep apart; decide at Nacos: make them equal, delete one, or move it to another namespace";
pub(crate) const LISTED_WITHOUT_CONTENT: &str = "Nacos lists it, but answers that it does not exist";
/// In this group, Dubbo lists the applications that offer an interface. Each adds itself.
const DUBBO_MAPPINGS: &str = "mapping";

/// The digests of the content of a configuration, and of the details that all versions of Nacos show.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Digests {
    content: String,
    details: String,
}

impl Digests {
    fn new(content: String, [format, app, description, tags]: [&str; 4]) -> Self {
        let tags: BTreeSet<_> = tags.split(',').map(str::trim).filter(|tag| !tag.is_empty()).collect();
        let details = md5(&json!([known_format(format), app.trim(), description.trim(), tags]).to_string());
        Self { content, details }
    }

    pub(crate) fn of_entry(it: &Entry) -> Self {
        Self::new(it.md5.clone(), [&it.format, &it.app, &it.description, &it.tags])
    }

    fn of_draft(it: &ConfigDraft) -> Self {
        let details = [&it.format, &it.app, &it.description, &it.tags];
        Self::new(
            md5(&it.content),
            details.map(|text| text.as_deref().unwrap_or_default()),
        )
    }

    /// Those of a merge base. Version 0.2.0 has stored no details: then they count as those of the first side with that content.
    pub(crate) fn of_base(base: &MergeBase, sides: [Option<&Self>; 2]) -> Option<Self> {
        let content = base.digest.clone()?;
        let same = sides.into_iter().flatten().find(|side| side.content == content);
        let details = base.details.as_ref().or(same.map(|side| &side.details));
        let details = details.cloned().unwrap_or_default();
        Some(Self { content, details })
    }

    pub(crate) fn joined(digests: Option<&Self>) -> Option<String> {
        digests.map(|it| format!("{} {}", it.content, it.details))
    }
}

/// A configuration in one tenant of Nacos.
struct AtNacos<'k> {
    tenant: &'k str,
    draft: ConfigDraft,
    digests: Digests,
    modified_ms: Option<u64>,
}

pub(crate) async fn compare(link: Connection<'_>, key: ConfigKey) {
    let compared = try_to_compare(link, &key).await;
    link.reader.with_config(&key, |state| {
        state.outcome.set(compared.as_ref().err(), link.node.now());
        state.lack.set(compared.as_ref().err());
    });
    if compared == Ok(false) {
        link.reader.configs.lock().remove(&key);
        if let Some(grpc) = link.grpc {
            // A listener that stays does no harm.
            let _ = grpc.listen(&key, false).await;
        }
    }
}

async fn read<'k>(link: Connection<'_>, key: &'k ConfigKey) -> Result<Vec<AtNacos<'k>>, Error> {
    if let Some(grpc) = link.grpc
        && !link.reader.with_config(key, |state| state.is_listened)
    {
        grpc.listen(key, true).await?;
        link.reader.with_config(key, |state| state.is_listened = true);
    }
    let mut rows = Vec::new();
    for tenant in link.nacos.tenants(key) {
        let draft = link.nacos.config(tenant, key, link.grpc).await?;
        rows.extend(draft.map(|(draft, modified_ms)| {
            let digests = Digests::of_draft(&draft);
            AtNacos {
                tenant,
                draft,
                digests,
                modified_ms,
            }
        }));
    }
    Ok(rows)
}

/// Returns whether there is anything to show of the configuration. The error says what still differs.
async fn try_to_compare(link: Connection<'_>, key: &ConfigKey) -> Result<bool, Error> {
    let Connection {
        reader, node, nacos, ..
    } = link;
    // Before the content: a later row would make the next change look like none.
    let history = nacos.history(key).await?;
    let mut rows = read(link, key).await?;
    if !node.may_write() {
        return Err(Error::failed("the cluster is not ready for writes"));
    }
    let persistent = &node.parts.persistent;
    let entry = node.parts.configs.query(&node.context(), key).map_err(Error::failed)?;
    let is_restoring = node.is_restoring();
    let stored = StoredBase::read(persistent, format!("{START}{key}"));
    // With a merge base, the history tells whether it was removed.
    if rows.is_empty() && stored.base.digest.is_none() && reader.with_config(key, |state| state.is_listed) {
        return Err(Error::failed(LISTED_WITHOUT_CONTENT));
    }
    let own = entry.as_ref().map(Digests::of_entry);
    let has_two_contents = matches!(&rows[..], [one, other] if one.digests.content != other.digests.content);
    if has_two_contents {
        // The link may have written only one of them so far.
        rows.retain(|row| Some(&row.digests) != own.as_ref());
    }
    let other = rows.first().map(|row| &row.digests);
    let base = Digests::of_base(&stored.base, [own.as_ref(), other]);
    let digests = [base.as_ref(), own.as_ref(), other].map(Digests::joined);
    let digests = digests.each_ref().map(Option::as_deref);
    let step = reader.with_config(key, |state| {
        state.md5 = other.map(|it| it.content.clone());
        state.pending.step(digests[0], digests[1], digests[2])
    });
    if has_two_contents && (rows.len() > 1 || step != Step::ToNacos) {
        return Err(Error::failed(TWO_CONTENTS));
    }
    let doubt = match step {
        Step::ToNacos | Step::Conflict if is_restoring => Some(Doubt::Restored),
        Step::ToMuster | Step::Conflict if !history.explains(&stored.base, other.is_some()) => {
            if nacos.history(key).await? != history {
                reader.due_configs.add(key.clone(), node.now());
                return Err(Error::failed("it has just changed at Nacos"));
            }
            Some(Doubt::NotInHistory)
        }
        _ => None,
    };
    let mut next = MergeBase {
        details: other.map(|it| it.details.clone()),
        history: Some(history.last_id()),
        modified_ms: rows.first().and_then(|row| row.modified_ms),
        ..MergeBase::of(other.map(|it| &*it.content))
    };
    let own_now = || {
        let entry = node.parts.configs.query(&node.context(), key).ok()?;
        Digests::joined(entry.as_ref().map(Digests::of_entry).as_ref())
    };
    let permitted = permitted(node, &stored, Finding { step, digests, doubt }, own_now).await;
    if doubt == Some(Doubt::NotInHistory) && matches!(permitted, Err(Error::Undecided(_))) {
        // So that a person sees both questions together. After a failure, this one follows the decision.
        let _ = betas::follow(link, key, doubt).await;
    }
    if let Some(version) = stored.base.lost_version {
        conflicts::name(node, key, version, Default::default()).await?;
    }
    match permitted? {
        Step::Equal if base.as_ref() == other => {
            // A restore can bring back rows that Nacos has removed.
            let is_current = stored.base.question.is_some() || other.is_some() && history.last_id() > 0;
            next.history = next.history.filter(|_| is_current).or(stored.base.history);
            next.history = next.history.or(other.map(|_| 0));
        }
        Step::Equal => {}
        Step::ToNacos => {
            let sent = to_nacos(link, key, entry.as_ref(), &rows).await;
            reader.with_config(key, |state| state.pending.sent(digests[1], &sent));
            return Err(Error::behind(sent));
        }
        step => {
            let draft = rows.first().map(|row| row.draft.clone());
            to_muster(link, key, entry, draft, (step == Step::Conflict).then_some(&history)).await?;
            reader.with_config(key, |state| state.pending.taken());
        }
    }
    let is_shown = !next.is_removal();
    let has_gone_back = stored
        .base
        .question
        .as_ref()
        .is_some_and(|it| it.doubt == Doubt::NotInHistory)
        || next.history < stored.base.history;
    let is_unwatched = base.is_some() && !reader.with_config(key, |state| state.is_beta_watched);
    let doubt = has_gone_back
        .then_some(Doubt::NotInHistory)
        .or(is_unwatched.then_some(Doubt::Unwatched));
    // First, because the new merge base does not tell that any more.
    let followed = betas::follow(link, key, doubt).await;
    reader.with_config(key, |state| state.is_beta_watched |= followed.is_ok() || base.is_none());
    if !has_gone_back || matches!(followed, Ok(()) | Err(Error::Undecided(_))) {
        stored.replace(next, persistent, node.deadline()).await?;
    }
    followed?;
    Ok(is_shown)
}

/// Replaces the configuration in each tenant that has it.
async fn to_nacos(
    link: Connection<'_>,
    key: &ConfigKey,
    entry: Option<&Entry>,
    rows: &[AtNacos<'_>],
) -> Result<(), Error> {
    let Connection { nacos, grpc, .. } = link;
    if let (Some(entry), []) = (entry, rows) {
        return nacos
            .publish_config(nacos.tenants(key)[0], key, entry, None, grpc)
            .await;
    }
    // The first one counts as what Nacos has, so it changes last.
    for AtNacos { tenant, digests, .. } in rows.iter().rev() {
        match entry {
            Some(entry) => {
                nacos
                    .publish_config(tenant, key, entry, Some(&digests.content), grpc)
                    .await?
            }
            None => nacos.remove_config(tenant, key).await?,
        }
    }
    Ok(())
}

/// `conflict` is the history of Nacos, if both sides have changed it.
async fn to_muster(
    link: Connection<'_>,
    key: &ConfigKey,
    entry: Option<Entry>,
    mut draft: Option<ConfigDraft>,
    conflict: Option<&History>,
) -> Result<(), Error> {
    let (store, context) = (&link.node.parts.configs, link.node.context());
    match (conflict, &entry) {
        (Some(_), Some(own)) if key.group.as_str() == DUBBO_MAPPINGS && draft.is_some() => {
            draft = draft.map(|draft| merged(draft, &own.content));
        }
        // It is named before it is replaced, because the connection can end at any time.
        (Some(history), _) => {
            let lost = conflicts::last_write(link.node, key)?.map_or(0, |it| it.version);
            conflicts::name(link.node, key, lost, history.last_write()).await?;
        }
        (None, _) => {}
    }
    let expect = Expect::unchanged(entry.as_ref());
    let written = match &draft {
        Some(draft) => store.publish(&context, key, draft, expect).await.map(drop),
        None => store.remove_if(&context, key, expect).await.map(drop),
    };
    written.map_err(Error::failed)?;
    metrics::written(Side::Muster);
    Ok(())
}

/// Returns a list of applications with those of `other` added.
fn merged(mut draft: ConfigDraft, other: &str) -> ConfigDraft {
    let apps: BTreeSet<_> = draft
        .content
        .split(',')
        .chain(other.split(','))
        .map(str::trim)
        .collect();
    draft.content = apps.into_iter().collect::<Vec<_>>().join(",");
    draft
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn applications_that_add_themselves_to_a_mapping_on_different_sides_both_stay() {
        let draft = ConfigDraft {
            content: "orders,stock".to_owned(),
            ..ConfigDraft::default()
        };
        assert_eq!(merged(draft, "orders,prices").content, "orders,prices,stock");
    }
}
