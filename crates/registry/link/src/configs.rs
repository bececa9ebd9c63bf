//! Compares one configuration of both sides, with its details, and makes them equal.

use crate::decisions::{Finding, permitted};
use crate::merge::{LossRisk, MergeBase, Step, StoredBase};
use crate::nacos::configs::{Stamp, md5};
use crate::nacos::history::History;
use crate::reader::Connection;
use crate::{Error, betas, cache, conflicts, metrics};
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
    stamp: Stamp,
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
        rows.extend(draft.map(|(draft, stamp)| {
            let digests = Digests::of_draft(&draft);
            AtNacos {
                tenant,
                draft,
                digests,
                stamp,
            }
        }));
    }
    Ok(rows)
}

/// What both sides have of a configuration, and what they had in common last.
struct Facts<'k> {
    history: History,
    /// The first one counts as what Nacos has.
    rows: Vec<AtNacos<'k>>,
    /// Whether the two tenants of the default namespace differ. `rows` then lacks the one that equals muster's.
    has_two_contents: bool,
    entry: Option<Entry>,
    own: Option<Digests>,
    stored: StoredBase,
    base: Option<Digests>,
    is_restoring: bool,
}

impl Facts<'_> {
    fn at_nacos(&self) -> Option<&Digests> {
        self.rows.first().map(|row| &row.digests)
    }

    /// Returns the merge base for the moment when muster has what Nacos has.
    fn next_base(&self, step: Step) -> MergeBase {
        let at_nacos = self.at_nacos();
        let is_unchanged = step == Step::Equal && self.base.as_ref() == at_nacos;
        let history = match is_unchanged {
            true => history_of_unchanged(&self.stored.base, at_nacos.is_some(), self.history.last_id()),
            false => Some(self.history.last_id()),
        };
        MergeBase {
            details: at_nacos.map(|it| it.details.clone()),
            history,
            modified_ms: self.rows.first().and_then(|row| row.stamp.modified_ms),
            ..MergeBase::of(at_nacos.map(|it| &*it.content))
        }
    }
}

/// Returns the row of Nacos's history to remember for a configuration that neither side has changed.
fn history_of_unchanged(base: &MergeBase, exists: bool, last_id: u64) -> Option<u64> {
    if base.question.is_some() {
        // The question has ended, so the history counts as it is now.
        return Some(last_id);
    }
    match (exists, last_id) {
        (false, _) => base.history,
        // Nacos has purged the rows. A restore can bring them back, and they must not look new then.
        (true, 0) => base.history.or(Some(0)),
        (true, _) => Some(last_id),
    }
}

/// Says why a step may spread a loss of data. `is_in_history`: Nacos's history leads from the merge base to what Nacos has.
fn doubt_about(step: Step, is_restoring: bool, is_in_history: bool) -> Option<LossRisk> {
    match step {
        Step::ToNacos | Step::Conflict if is_restoring => Some(LossRisk::Restored),
        Step::ToMuster | Step::Conflict if !is_in_history => Some(LossRisk::NotInHistory),
        _ => None,
    }
}

/// Returns whether there is anything to show of the configuration. The error says what still differs.
///
/// Invariants:
/// - A content is replaced only by a change of the other side that is beyond doubt, or by the decision of a person.
/// - The merge base advances only to what both sides were seen to have.
/// - The sides are not equal while the server that the link reads serves another content than its database has.
async fn try_to_compare(link: Connection<'_>, key: &ConfigKey) -> Result<bool, Error> {
    let facts = gather(link, key).await?;
    if let Some(version) = facts.stored.base.lost_version {
        // Up to version 0.3.0, the merge base named the conflict. The next one will not.
        conflicts::name(link.node, key, version, Default::default()).await?;
    }
    let step = permitted_step(link, key, &facts).await?;
    copy(link, key, &facts, step).await?;
    let next = facts.next_base(step);
    let is_shown = !next.is_removal();
    conclude(link, key, &facts, next).await?;
    if let Some(row) = facts.rows.first() {
        cache::check(link, row.tenant, key, &row.draft.content).await?;
    }
    Ok(is_shown)
}

async fn gather<'k>(link: Connection<'_>, key: &'k ConfigKey) -> Result<Facts<'k>, Error> {
    let node = link.node;
    // Before the content: a later row would make the next change look like none.
    let history = link.nacos.history(key).await?;
    let mut rows = read(link, key).await?;
    if !node.may_write() {
        return Err(Error::failed("the cluster is not ready for writes"));
    }
    let entry = node.parts.configs.query(&node.context(), key).map_err(Error::failed)?;
    let is_restoring = node.is_restoring();
    let stored = StoredBase::read(&node.parts.persistent, format!("{START}{key}"));
    let is_listed = link.reader.with_config(key, |state| state.is_listed);
    // With a merge base, the history tells whether it was removed.
    if is_listed && rows.is_empty() && stored.base.digest.is_none() {
        return Err(Error::failed(LISTED_WITHOUT_CONTENT));
    }
    let own = entry.as_ref().map(Digests::of_entry);
    let has_two_contents = matches!(&rows[..], [one, other] if one.digests.content != other.digests.content);
    if has_two_contents {
        // The link may have written only one of them so far.
        rows.retain(|row| Some(&row.digests) != own.as_ref());
    }
    let base = Digests::of_base(&stored.base, [own.as_ref(), rows.first().map(|row| &row.digests)]);
    Ok(Facts {
        history,
        rows,
        has_two_contents,
        entry,
        own,
        stored,
        base,
        is_restoring,
    })
}

/// Returns the direction in which to copy. If a person has to decide, it stores the question and fails.
async fn permitted_step(link: Connection<'_>, key: &ConfigKey, facts: &Facts<'_>) -> Result<Step, Error> {
    let Connection { reader, node, .. } = link;
    let digests = [facts.base.as_ref(), facts.own.as_ref(), facts.at_nacos()].map(Digests::joined);
    let digests = digests.each_ref().map(Option::as_deref);
    let [base, own, at_nacos] = digests;
    let step = reader.with_config(key, |state| {
        state.md5 = facts.at_nacos().map(|it| it.content.clone());
        state.grays = facts.history.grays;
        state.pending.step(base, own, at_nacos)
    });
    let completes_own_write = facts.rows.len() == 1 && step == Step::ToNacos;
    if facts.has_two_contents && !completes_own_write {
        return Err(Error::failed(TWO_CONTENTS));
    }

    let is_in_history = facts.history.explains(&facts.stored.base, at_nacos.is_some());
    let doubt = doubt_about(step, facts.is_restoring, is_in_history);
    let may_be_lost_at_nacos = doubt == Some(LossRisk::NotInHistory);
    // An ordinary write between the reads of the history and of the content looks the same.
    if may_be_lost_at_nacos && link.nacos.history(key).await? != facts.history {
        reader.due_configs.add(key.clone(), node.now());
        return Err(Error::failed("it has just changed at Nacos"));
    }

    let own_now = || {
        let entry = node.parts.configs.query(&node.context(), key).ok()?;
        Digests::joined(entry.as_ref().map(Digests::of_entry).as_ref())
    };
    let permitted = permitted(node, &facts.stored, Finding { step, digests, doubt }, own_now).await;
    if may_be_lost_at_nacos && matches!(permitted, Err(Error::Undecided(_))) {
        // So that a person sees both questions together. After a failure, this one follows the decision.
        let _ = betas::follow(link, key, doubt).await;
    }
    permitted
}

/// Carries out a step. Succeeds if both sides are known to be equal afterwards.
async fn copy(link: Connection<'_>, key: &ConfigKey, facts: &Facts<'_>, step: Step) -> Result<(), Error> {
    let conflict = match step {
        Step::Equal => return Ok(()),
        Step::ToNacos => {
            let sent = to_nacos(link, key, facts.entry.as_ref(), &facts.rows).await;
            let own = Digests::joined(facts.own.as_ref());
            link.reader
                .with_config(key, |state| state.pending.sent(own.as_deref(), &sent));
            // Nacos can report a success without writing, so only the next comparison tells.
            return Err(Error::behind(sent));
        }
        Step::ToMuster => None,
        Step::Conflict => Some(&facts.history),
    };
    let draft = facts.rows.first().map(|row| row.draft.clone());
    to_muster(link, key, facts.entry.clone(), draft, conflict).await?;
    link.reader.with_config(key, |state| state.pending.taken());
    Ok(())
}

/// Compares the beta release, and stores the `next` merge base.
async fn conclude(link: Connection<'_>, key: &ConfigKey, facts: &Facts<'_>, next: MergeBase) -> Result<(), Error> {
    let Connection { reader, node, .. } = link;
    let old = &facts.stored.base;
    let was_in_doubt = old
        .question
        .as_ref()
        .is_some_and(|it| it.doubt == LossRisk::NotInHistory);
    let has_gone_back = was_in_doubt || next.history < old.history;
    let is_new = facts.base.is_none();
    let is_watched = is_new || reader.with_config(key, |state| state.is_beta_watched);
    let doubt = match (has_gone_back, is_watched) {
        (true, _) => Some(LossRisk::NotInHistory),
        (false, false) => Some(LossRisk::Unwatched),
        (false, true) => None,
    };

    let followed = betas::follow(link, key, doubt).await;
    reader.with_config(key, |state| state.is_beta_watched |= followed.is_ok() || is_new);

    // Only the old merge base tells that the database has gone back. It stays until the beta release was judged in that light.
    let is_judged = matches!(followed, Ok(()) | Err(Error::Undecided(_)));
    if is_judged || !has_gone_back {
        facts
            .stored
            .replace(next, &node.parts.persistent, node.deadline())
            .await?;
    }
    followed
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
    for AtNacos {
        tenant, digests, stamp, ..
    } in rows.iter().rev()
    {
        match entry {
            Some(entry) => {
                nacos
                    .publish_config(
                        tenant,
                        key,
                        entry,
                        Some(stamp.md5.as_ref().unwrap_or(&digests.content)),
                        grpc,
                    )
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
    let (store, context) = (link.node.parts.configs.for_link(), link.node.context());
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
    fn a_step_is_in_doubt_if_the_side_that_has_changed_may_have_lost_data() {
        for (step, is_restoring, is_in_history, doubt) in [
            (Step::Equal, true, false, None),
            (Step::ToNacos, false, false, None),
            (Step::ToNacos, true, true, Some(LossRisk::Restored)),
            (Step::ToMuster, true, true, None),
            (Step::ToMuster, false, false, Some(LossRisk::NotInHistory)),
            (Step::Conflict, false, true, None),
            (Step::Conflict, false, false, Some(LossRisk::NotInHistory)),
            (Step::Conflict, true, false, Some(LossRisk::Restored)),
        ] {
            assert_eq!(doubt_about(step, is_restoring, is_in_history), doubt, "{step:?}");
        }
    }

    #[test]
    fn the_last_row_of_the_history_is_remembered_after_a_purge_or_a_removal() {
        for (history, exists, last_id, next) in [
            (Some(7), true, 9, Some(9)),
            (Some(7), true, 0, Some(7)),
            (None, true, 0, Some(0)),
            (Some(7), false, 3, Some(7)),
            (None, false, 3, None),
        ] {
            let base = MergeBase {
                history,
                ..MergeBase::default()
            };
            assert_eq!(history_of_unchanged(&base, exists, last_id), next);
        }
    }

    #[test]
    fn applications_that_add_themselves_to_a_mapping_on_different_sides_both_stay() {
        let draft = ConfigDraft {
            content: "orders,stock".to_owned(),
            ..ConfigDraft::default()
        };
        assert_eq!(merged(draft, "orders,prices").content, "orders,prices,stock");
    }
}
