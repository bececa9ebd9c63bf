//! What a file or a folder contains.

use muster_model::{
    ConfigDraft, ConfigId, ConfigKey, ErrorKind, ErrorMessage, GroupName, HasKind, NamePolicy, NamespaceId,
};
use muster_text::Encoding;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// More than any valid path has. Reports cut longer ones.
pub(crate) const PATH_CHARS_MAX: usize = 512;
/// No node accepts a longer content, whatever its settings. So a longer file is not even read.
pub const CONTENT_BYTES_MAX: usize = 16 << 20;
const SAME_KEY: &str = "another entry has the same key, and is used instead";

/// The configurations of a file or a folder. No key occurs twice.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Bundle {
    /// The namespaces that the source declares, without `public`.
    pub namespaces: Vec<Namespace>,
    pub items: Vec<Item>,
    /// The entries that cannot be imported.
    pub skipped: Vec<Skipped>,
    /// The paths of the items that do not have the MD5 of their row. Usually somebody has edited them with SQL.
    pub with_stale_md5: Vec<String>,
    /// The namespace from which it was exported, if its items do not name it.
    pub origin: Option<NamespaceId>,
    /// Whether it is a folder without subfolders, whose files name no group.
    pub is_flat: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Namespace {
    pub id: NamespaceId,
    pub name: String,
    pub description: String,
}

/// One configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Item {
    /// `None` if the source has no namespaces, as a zip, or if a row of a dump has the empty one.
    pub namespace: Option<NamespaceId>,
    pub group: GroupName,
    pub id: ConfigId,
    pub draft: ConfigDraft,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Skipped {
    /// The path of the entry.
    pub name: String,
    pub reason: ErrorMessage,
}

/// How much a source may contain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    pub entries: usize,
    /// The size of all entries together, unpacked.
    pub bytes: usize,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Unreadable(ErrorMessage),
    #[error("the list of configurations is invalid: {0}")]
    Metadata(String),
    #[error("the import is too large: it has more than {0}")]
    TooLarge(String),
    #[error(
        "there is no configuration in it; expected a zip export of Nacos, an SQL dump with rows of config_info, or a folder"
    )]
    Empty,
    #[error("the dump has no rows of the table config_info; dump the database with its data")]
    NoRows,
    #[error("{0}")]
    Unwritable(String),
}

impl Error {
    pub(crate) fn content_too_large(path: &str) -> Self {
        let path: String = path.chars().take(PATH_CHARS_MAX).collect();
        Self::TooLarge(format!("{CONTENT_BYTES_MAX} bytes in the one configuration {path}"))
    }
}

impl HasKind for Error {
    fn kind(&self) -> ErrorKind {
        match self {
            Self::Unreadable(message) => message.kind,
            Self::Metadata(_) => ErrorKind::ZipListInvalid,
            Self::TooLarge(_) => ErrorKind::ImportTooLarge,
            Self::Empty | Self::NoRows => ErrorKind::ImportEmpty,
            Self::Unwritable(_) => ErrorKind::Internal,
        }
    }

    fn to_message(&self) -> ErrorMessage {
        match self {
            // It can have the line of a statement.
            Self::Unreadable(message) => message.clone(),
            _ => self.kind().with(self.to_string()),
        }
    }
}

impl Bundle {
    /// Whether the source says to which namespaces its configurations belong.
    pub fn names_namespaces(&self) -> bool {
        !self.namespaces.is_empty() || self.items.iter().any(|item| item.namespace.is_some())
    }

    /// Counts the entries that are meant as configurations, and cannot be imported.
    pub fn unreadable(&self) -> usize {
        self.skipped.iter().filter(|it| it.is_configuration()).count()
    }

    /// Adds a configuration, or leaves it out if [no node accepts its name](Skipped::for_name).
    pub fn push(&mut self, item: Item) {
        match Skipped::for_name(item.group.as_str(), item.id.as_str()) {
            Some(skipped) => self.skipped.push(skipped),
            None => self.items.push(item),
        }
    }

    /// Whether the id of one of its namespaces is not plain.
    pub fn has_relaxed_names(&self) -> bool {
        let of_items = self.items.iter().filter_map(|item| item.namespace.as_ref());
        let declared = self.namespaces.iter().map(|namespace| &namespace.id);
        of_items.chain(declared).any(|id| id.check_plain().is_err())
    }

    /// Leaves out the namespaces that `policy` refuses, with their configurations, so that the node takes the rest.
    pub fn skip_refused_names(&mut self, policy: NamePolicy) {
        let mut is_kept = |id: &NamespaceId, path: &str| match policy.check(id.check_plain()) {
            Ok(()) => true,
            Err(refused) => {
                self.skipped.push(Skipped::new(path, refused.to_message()));
                false
            }
        };
        self.namespaces
            .retain(|namespace| is_kept(&namespace.id, namespace.id.as_str()));
        self.items
            .retain(|item| item.namespace.as_ref().is_none_or(|id| is_kept(id, &item.path(true))));
    }

    /// Moves the items of `public`, and those without a namespace, to `target`. The others stay in their namespaces.
    ///
    /// If the source has the same group and id in `target`, that item wins.
    pub fn place(&mut self, target: &NamespaceId) {
        let is_there = |item: &Item| item.namespace.as_ref() == Some(target);
        let there = self.items.iter().filter(|item| is_there(item));
        let taken: BTreeSet<_> = there.map(|item| item.path(false)).collect();
        self.items.retain_mut(|item| {
            if is_there(item) || item.namespace.as_ref().is_some_and(|it| *it != NamespaceId::public()) {
                return true;
            }
            let is_taken = taken.contains(&item.path(false));
            if is_taken {
                self.skipped
                    .push(Skipped::new(&item.path(true), ErrorKind::EntryTwice.with(SAME_KEY)));
            }
            item.namespace = Some(target.clone());
            !is_taken
        });
    }
}

impl Skipped {
    fn new(name: &str, reason: ErrorMessage) -> Self {
        Self {
            name: name.chars().take(PATH_CHARS_MAX).collect(),
            reason,
        }
    }

    /// Whether it is meant as a configuration, unlike a README beside the groups, or a second row with the same key.
    pub fn is_configuration(&self) -> bool {
        !matches!(
            self.reason.kind,
            ErrorKind::EntryPathInvalid | ErrorKind::EntryTwice | ErrorKind::GrayNotImported | ErrorKind::Empty
        )
    }

    /// Returns why a configuration is left out whose group or id is `.` or `..`. Nodes serve and export those that they have stored,
    /// but accept no new ones.
    pub fn for_name(group: &str, id: &str) -> Option<Self> {
        let reason = "group and id of a configuration must not be . or ..; publish it under another name";
        let has_dots = [group, id].iter().any(|name| matches!(*name, "." | ".."));
        has_dots.then(|| Self::new(&format!("{group}/{id}"), ErrorKind::DotsAsName.with(reason)))
    }
}

impl Item {
    pub fn new(key: ConfigKey, draft: ConfigDraft) -> Self {
        Self {
            namespace: Some(key.namespace),
            group: key.group,
            id: key.id,
            draft,
        }
    }

    /// Returns the key, in `default` if the item has no namespace.
    pub fn key(&self, default: &NamespaceId) -> ConfigKey {
        ConfigKey {
            namespace: self.namespace.as_ref().unwrap_or(default).clone(),
            group: self.group.clone(),
            id: self.id.clone(),
        }
    }

    /// `GROUP/id`, or `NAMESPACE/GROUP/id`.
    pub fn path(&self, with_namespace: bool) -> String {
        match with_namespace {
            true => self.key(&NamespaceId::public()).to_string(),
            false => format!("{}/{}", self.group, self.id),
        }
    }
}

impl Limits {
    /// For a file that a node receives.
    pub const UPLOAD: Self = Self {
        entries: 20_000,
        bytes: 64 << 20,
    };
    /// For a file that the command line reads on the operator's machine.
    pub const LOCAL: Self = Self {
        entries: 500_000,
        bytes: 1 << 30,
    };

    /// Checks the number of entries and their size.
    ///
    /// # Errors
    /// [`Error::TooLarge`].
    pub fn check(self, entries: usize, bytes: u64) -> Result<(), Error> {
        if entries > self.entries {
            return Err(Error::TooLarge(format!("{} entries", self.entries)));
        }
        if bytes > self.bytes as u64 {
            return Err(Error::TooLarge(format!("{} bytes when unpacked", self.bytes)));
        }
        Ok(())
    }
}

/// Builds a [`Bundle`].
#[derive(Default)]
pub(crate) struct Collector {
    pub(crate) bundle: Bundle,
    /// The index of each item by its path.
    positions: BTreeMap<String, usize>,
}

impl Collector {
    /// Adds a configuration, or notes why it cannot be imported. It replaces an earlier one with the same key.
    pub(crate) fn add(&mut self, namespace: Option<&str>, group: &str, id: &str, draft: ConfigDraft) {
        let item = match parse(namespace, group, id, draft) {
            Ok(item) => item,
            Err(reason) => {
                let namespace = namespace.filter(|namespace| !namespace.is_empty());
                let path: Vec<_> = namespace.into_iter().chain([group, id]).collect();
                return self.skip(&path.join("/"), reason);
            }
        };
        let (path, items) = (item.path(namespace.is_some()), &mut self.bundle.items);
        let position = *self.positions.entry(path.clone()).or_insert(items.len());
        match items.get_mut(position) {
            None => items.push(item),
            Some(earlier) => {
                let differs = earlier.draft.content != item.draft.content;
                *earlier = item;
                if differs {
                    self.skip(&path, ErrorKind::EntryTwice.with(SAME_KEY));
                }
            }
        }
    }

    pub(crate) fn declare(&mut self, id: &str, name: &str, description: &str) {
        match NamespaceId::parse(id) {
            Ok(id) if id == NamespaceId::public() => {}
            Ok(id) => self.bundle.namespaces.push(Namespace {
                name: if name.is_empty() {
                    id.to_string()
                } else {
                    name.to_owned()
                },
                id,
                description: description.to_owned(),
            }),
            Err(error) => self.skip(id, error.to_message()),
        }
    }

    pub(crate) fn skip(&mut self, name: &str, reason: ErrorMessage) {
        self.bundle.skipped.push(Skipped::new(name, reason));
    }

    pub(crate) fn finish(mut self) -> Result<Bundle, Error> {
        self.bundle.namespaces.sort_by(|one, other| one.id.cmp(&other.id));
        self.bundle.namespaces.dedup_by(|one, other| one.id == other.id);
        match self.bundle == Bundle::default() {
            true => Err(Error::Empty),
            false => Ok(self.bundle),
        }
    }
}

fn parse(namespace: Option<&str>, group: &str, id: &str, draft: ConfigDraft) -> Result<Item, ErrorMessage> {
    if draft.content.trim().is_empty() {
        return Err(ErrorKind::Empty.with("the content is blank"));
    }
    let namespace = namespace.unwrap_or_default();
    let key = ConfigKey::parse(namespace, group, id).map_err(|error| error.to_message())?;
    if let Some(skipped) = Skipped::for_name(key.group.as_str(), key.id.as_str()) {
        return Err(skipped.reason);
    }
    Ok(Item {
        namespace: (!namespace.is_empty()).then_some(key.namespace),
        group: key.group,
        id: key.id,
        draft,
    })
}

/// Decodes a name or a content. UTF-8 stays as it is, also with a byte order mark, so that its MD5 stays.
///
/// `named` is the encoding of the other files: an export is UTF-8, and an editor converts only the files that it saves.
pub(crate) fn text_of(bytes: &[u8], named: Option<Encoding>) -> Result<String, ErrorMessage> {
    let as_named = || muster_text::decode(bytes, named);
    let Ok(text) = muster_text::utf8(bytes) else {
        return as_named().map(Cow::into_owned).map_err(|error| error.to_message());
    };
    if named.is_some() && as_named().is_ok_and(|other| other != text.trim_start_matches('\u{feff}')) {
        let why = "it is valid both in UTF-8 and in the named encoding; save all files as UTF-8, and name no encoding";
        return Err(ErrorKind::UnknownEncoding.with(why));
    }
    Ok(text.to_owned())
}

/// As [`text_of`], for what Nacos and muster write in UTF-8: the list of the files, and the names in a zip.
pub(crate) fn own_text_of(bytes: &[u8], named: Option<Encoding>) -> Result<String, ErrorMessage> {
    text_of(bytes, None).or_else(|_| text_of(bytes, named))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The keys and contents after the placing, and the names of what is left out. Each content is the namespace in the source.
    fn placed(keys: &[(&str, &str)], target: &str) -> (Vec<String>, Vec<String>) {
        let mut collector = Collector::default();
        for (namespace, id) in keys {
            let draft = ConfigDraft {
                content: format!("'{namespace}'"),
                ..ConfigDraft::default()
            };
            collector.add(Some(namespace), "G", id, draft);
        }
        let mut bundle = collector.finish().unwrap();
        bundle.place(&NamespaceId::parse(target).unwrap());
        let shown = |item: &Item| format!("{} {}", item.path(true), item.draft.content);
        let skipped = bundle.skipped.into_iter().map(|it| it.name).collect();
        (bundle.items.iter().map(shown).collect(), skipped)
    }

    #[test]
    fn the_default_namespace_moves_to_the_target_and_no_key_occurs_twice() {
        let keys = [
            ("", "a"),
            ("public", "b"),
            ("dev", "b"),
            ("trial", "c"),
            ("public", "c"),
        ];
        let (items, skipped) = placed(&keys, "trial");
        assert_eq!(
            items,
            [
                "trial/G/a ''",
                "trial/G/b 'public'",
                "dev/G/b 'dev'",
                "trial/G/c 'trial'"
            ]
        );
        assert_eq!(skipped, ["public/G/c"]);
        let (items, skipped) = placed(&keys, "public");
        assert_eq!((items.len(), skipped.len()), (5, 0));
    }
}
