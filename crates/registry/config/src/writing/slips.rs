//! Finds the slips of somebody who publishes a file: the wrong file, a mistyped name, or a forgotten share. Pure.

use crate::content::entry::effective_format;
use crate::writing::decisions::origin_of;
use crate::writing::promotion::made_from;
use crate::{Caution, Entry, Rule, Version};
use muster_config_files::{KeyFormat, Settings};
use muster_model::{ConfigKey, NamespaceId};

/// `old` is the content that `new` replaces for its clients.
pub(crate) fn wrong_file(key: &ConfigKey, old: &Entry, new: &Entry) -> Option<Caution> {
    let format = KeyFormat::named(effective_format(key.id.as_str(), Some(&new.format)))?;
    let is_wrong = old.md5 != new.md5 && format.loses_most_keys(&old.content, &new.content);
    is_wrong.then_some(Caution::LosesKeys)
}

/// Returns the name that was meant if the group of `key` is a slip for a namespace. Who has chosen a third namespace means a group.
pub(crate) fn with_group_as_namespace(key: &ConfigKey) -> Option<ConfigKey> {
    let meant = ConfigKey::parse(key.group.as_str(), "DEFAULT_GROUP", key.id.as_str()).ok()?;
    (key.namespace == NamespaceId::public() || key.namespace == meant.namespace).then_some(meant)
}

/// `new` replaces the main content `main`, while `gray` goes on. `login` publishes it.
pub(crate) fn forgotten_share(
    key: &ConfigKey,
    history: &[Version],
    [main, gray, new]: [&Entry; 3],
    login: &str,
) -> Option<Caution> {
    let name = gray
        .gray
        .as_ref()
        .filter(|it| it.rule != Rule::Share(100))?
        .name
        .clone();
    let write = history.iter().find(|it| it.entry.version == gray.version)?;
    let is_own = !login.is_empty() && origin_of(history, write).entry.author == login;
    let is_copy = new.md5 == gray.md5 && new.md5 != main.md5;
    let base = made_from(key, history, gray).ok().flatten().unwrap_or(main);
    let format = effective_format(key.id.as_str(), Some(&new.format));
    let settings = [base, main, gray, new].map(|it| Settings::of(format, &it.content));
    (is_copy || changes_tried_key(&settings, is_own)).then_some(Caution::SkipsGray { gray: name })
}

/// The author of a gray version may be trying another value. For anybody else, only the same value counts.
fn changes_tried_key([base, main, gray, new]: &[Settings; 4], is_author: bool) -> bool {
    // Any other content can lack a key too.
    let is_new_value = |key: &u64| !gray.agrees(main, *key) && !gray.agrees(&Settings::default(), *key);
    let mut tried = base.differences(gray).filter(is_new_value);
    tried.any(|key| new.agrees(gray, key) || is_author && !new.agrees(main, key))
}
