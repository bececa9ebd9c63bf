//! Finds the slips of somebody who publishes a file: the wrong file, a mistyped name, or a forgotten share. Pure.

use crate::content::entry::effective_format;
use crate::{Caution, Entry};
use muster_config_files::{KeyFormat, Settings};
use muster_model::ConfigKey;

/// `old` is the content that `new` replaces for its clients.
pub(crate) fn wrong_file(key: &ConfigKey, old: &Entry, new: &Entry) -> Option<Caution> {
    let format = KeyFormat::named(effective_format(key.id.as_str(), Some(&new.format)))?;
    let is_wrong = old.md5 != new.md5 && format.loses_all_keys(&old.content, &new.content);
    is_wrong.then_some(Caution::KeepsNoKey)
}

/// Returns the names that `key` can be a slip for: the other extension of YAML, and its group as the namespace.
pub(crate) fn similar_names(key: &ConfigKey) -> impl Iterator<Item = ConfigKey> {
    let (namespace, group, id) = (key.namespace.as_str(), key.group.as_str(), key.id.as_str());
    let twin = match id.rsplit_once('.') {
        Some((stem, "yml")) => format!("{stem}.yaml"),
        Some((stem, "yaml")) => format!("{stem}.yml"),
        _ => String::new(),
    };
    let names = [
        ConfigKey::parse(namespace, group, &twin),
        ConfigKey::parse(group, "DEFAULT_GROUP", id),
    ];
    names.into_iter().flatten()
}

/// `new` replaces the main content `main`, while the gray versions `running` go on.
pub(crate) fn forgotten_share(key: &ConfigKey, main: &Entry, new: &Entry, running: &[Entry]) -> Option<Caution> {
    let settings = |it: &Entry| Settings::of(effective_format(key.id.as_str(), Some(&new.format)), &it.content);
    // An older gray version also differs by what it lacks.
    let mut later = running.iter().filter(|it| it.version > main.version);
    let tried = later.find(|gray| {
        let [main, gray, new] = [main, gray, new].map(settings);
        main.differences(&gray).any(|key| new.agrees(&gray, key))
    });
    Some(Caution::SkipsGray {
        gray: tried?.gray.as_ref()?.name.clone(),
    })
}
