//! Finds out what a change would do, in the terms of the rule for protected configurations.

use crate::content::change::{Change, Purpose};
use crate::protection::gray_approval::lasting_review;
use crate::protection::write_rule::{Act, LastChange};
use crate::reading::history::{last_write, versions};
use crate::{Cause, Current, Entry, Operation, Review, Rule};
use muster_persistent::{KeyValues, StoredConfig};

/// Returns the version that `change` stores. `None` if it removes, or changes nothing.
pub(crate) fn result_of(table: &KeyValues, change: &Change<'_>) -> Option<Entry> {
    let record = table.changed_record(&change.stored)?;
    Some(Entry::new(&change.stored.name, StoredConfig { record, revision: 0 }))
}

pub(crate) fn act_of(table: &KeyValues, change: &Change<'_>) -> Act {
    let current = Current::read(table, change.key);
    let gray_name = change.stored.gray.as_ref().map(|gray| &*gray.name);
    if change.stored.put.is_none() {
        return removal(&current, gray_name);
    }
    let old = current.version(gray_name);
    let Some(new) = result_of(table, change) else {
        return Act::Nothing;
    };
    let name = &change.stored.name;
    let review_of = |gray: &Entry| lasting_review(table, name, &versions(table, name), gray, current.version(None));
    // Before the purpose: otherwise an unapproved gray version could grow by the undo of a lower share.
    if let Some(act) = old.and_then(|old| change_of_share(old, &new, review_of)) {
        return act;
    }
    match (change.purpose, &new.cause) {
        (Purpose::Undo { newest }, _) => last_change(table, &change.stored.name, newest).map_or(Act::Edit, Act::Undo),
        (Purpose::UndoOfMain, _) => last_change_of_main(table, &change.stored.name, &new).map_or(Act::Edit, Act::Undo),
        (Purpose::PlainPromotion, Cause::Promoted(name)) => match current.version(Some(name)) {
            Some(gray) if gray.draft() == new.draft() => Act::Promote {
                content: review_of(gray),
            },
            _ => Act::Edit,
        },
        _ => Act::Edit,
    }
}

fn removal(current: &Current, gray_name: Option<&str>) -> Act {
    match (gray_name, current.version(gray_name)) {
        (Some(_), Some(_)) => Act::EndGray,
        (None, Some(_)) => Act::Edit,
        // A deletion takes the gray versions along, also without a main content.
        (None, None) if current.entries().next().is_some() => Act::EndGray,
        (_, None) => Act::Nothing,
    }
}

/// Returns `None` unless the share is all that differs.
fn change_of_share(old: &Entry, new: &Entry, review_of: impl Fn(&Entry) -> Option<Review>) -> Option<Act> {
    let (old_gray, new_gray) = old.gray.as_ref().zip(new.gray.as_ref())?;
    let (Rule::Share(from), Rule::Share(to)) = (&old_gray.rule, &new_gray.rule) else {
        return None;
    };
    if old_gray.priority != new_gray.priority || old.draft() != new.draft() {
        return None;
    }
    let content = review_of(old);
    Some(if to < from {
        Act::LowerShare { content }
    } else {
        Act::RaiseShare { content }
    })
}

/// Says what the write of the version `newest` was. Returns `None` if another write has followed it.
fn last_change(table: &KeyValues, name: &str, newest: u64) -> Option<LastChange> {
    let history = versions(table, name);
    if history.first()?.entry.version != newest {
        return None;
    }
    let written = last_write(&history);
    if written.iter().any(|it| matches!(it.entry.cause, Cause::RolledBack(_))) {
        return Some(LastChange::Rollback);
    }
    if written
        .iter()
        .all(|it| it.operation == Operation::Removed && it.entry.gray.is_some())
    {
        return Some(LastChange::EndOfGray);
    }
    Some(LastChange::Other)
}

/// Says what the last write of the main content was. Returns `None` unless `restored` is what that write has replaced.
fn last_change_of_main(table: &KeyValues, name: &str, restored: &Entry) -> Option<LastChange> {
    let last = versions(table, name).into_iter().find(|it| it.entry.gray.is_none())?;
    if last.before?.draft() != restored.draft() {
        return None;
    }
    Some(match last.entry.cause {
        Cause::RolledBack(_) => LastChange::Rollback,
        Cause::Published | Cause::Promoted(_) => LastChange::Other,
    })
}

/// Whether `change` publishes what is stored, apart from the details that Nacos's protocol resets if a program does not name them.
pub(crate) fn differs_only_by_defaults(table: &KeyValues, change: &Change<'_>) -> bool {
    let mut named = change.stored.clone();
    // A request that resets details always has a type. Any other one means its empty details.
    let Some(put) = named.put.as_mut().filter(|put| put.format.is_some()) else {
        return false;
    };
    put.format.take_if(|format| format == "text");
    for detail in [&mut put.description, &mut put.usage, &mut put.effect, &mut put.schema] {
        detail.take_if(|text| text.is_empty());
    }
    table.allows(&named) && table.changed_record(&named).is_none()
}
