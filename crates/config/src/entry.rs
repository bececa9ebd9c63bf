//! A stored configuration and its form in the replicated table.

pub(crate) use crate::proto::EntryRecord;
use crate::proto::Md5Record;
use bytes::Bytes;
use md5::{Digest, Md5};
use muster_model::{ConfigDraft, ConfigId, ConfigKey, GroupName, NamespaceId};
use muster_persistent::KeyValue;
use prost::Message;

/// Start of the keys of configurations in the replicated table. Namespace, group and id follow, separated by slashes.
pub(crate) const PREFIX: &str = "config/";

/// The formats that Nacos knows. Anything else counts as `text`.
const FORMATS: [&str; 7] = ["text", "json", "yaml", "properties", "xml", "html", "toml"];

/// A stored configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    pub content: String,
    /// MD5 of the content as UTF-8, in lower-case digits. Clients compare it with that of their copy.
    pub md5: String,
    /// The format of the content, such as `yaml`.
    pub format: String,
    pub app: String,
    pub description: String,
    /// Words to search for, separated by commas.
    pub tags: String,
    pub created_ms: u64,
    pub modified_ms: u64,
    /// Grows with each write of any configuration, so it identifies this state of this one.
    pub revision: u64,
}

impl EntryRecord {
    /// Creates the record of a draft that replaces `held`.
    pub(crate) fn new(draft: &ConfigDraft, held: Option<&Entry>, now_ms: u64) -> Self {
        let format = draft.format.as_deref().unwrap_or_default().to_ascii_lowercase();
        let (app, tags, created_ms) = held.map_or_else(
            || (String::new(), String::new(), now_ms),
            |held| (held.app.clone(), held.tags.clone(), held.created_ms),
        );
        Self {
            content: draft.content.clone(),
            md5: md5_of(&draft.content),
            format: if FORMATS.contains(&&*format) {
                format
            } else {
                FORMATS[0].to_owned()
            },
            app: draft.app.clone().unwrap_or(app),
            description: draft.description.clone().unwrap_or_default(),
            tags: draft.tags.clone().unwrap_or(tags),
            created_ms,
            modified_ms: now_ms,
        }
    }

    /// Whether more than the times differs from a stored configuration.
    pub(crate) fn differs_from(&self, held: &Entry) -> bool {
        let parts = [
            (&self.content, &held.content),
            (&self.format, &held.format),
            (&self.app, &held.app),
            (&self.description, &held.description),
            (&self.tags, &held.tags),
        ];
        parts.iter().any(|(new, held)| new != held)
    }
}

impl Entry {
    pub(crate) fn decode(stored: &KeyValue) -> Option<Self> {
        let record = EntryRecord::decode(&*stored.value).ok()?;
        Some(Self {
            content: record.content,
            md5: record.md5,
            format: record.format,
            app: record.app,
            description: record.description,
            tags: record.tags,
            created_ms: record.created_ms,
            modified_ms: record.modified_ms,
            revision: stored.revision,
        })
    }
}

/// The MD5 of a stored configuration.
pub(crate) fn stored_md5(value: &Bytes) -> Option<String> {
    Md5Record::decode(&**value).ok().map(|record| record.md5)
}

fn md5_of(content: &str) -> String {
    Md5::digest(content).iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The key of a configuration in the replicated table.
pub(crate) fn path_of(key: &ConfigKey) -> String {
    format!("{PREFIX}{key}")
}

/// Reads the key of a configuration from that of the table. `None` for keys of other records.
pub(crate) fn key_of(path: &str) -> Option<ConfigKey> {
    let mut parts = path.strip_prefix(PREFIX)?.splitn(3, '/');
    Some(ConfigKey {
        namespace: NamespaceId::parse(parts.next()?).ok()?,
        group: GroupName::parse(parts.next()?).ok()?,
        id: ConfigId::parse(parts.next()?).ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_md5_is_that_of_the_utf_8_bytes() {
        // `printf 'hello' | md5sum`, and the same for the text with an umlaut.
        assert_eq!(md5_of("hello"), "5d41402abc4b2a76b9719d911017c592");
        assert_eq!(md5_of("grün"), "7b934a60ddc07b8f5b1134c03430bba6");
    }

    #[test]
    fn missing_fields_of_a_draft_are_kept_or_reset_as_by_nacos() {
        let draft = |format: &str| ConfigDraft {
            content: "a: 1".to_owned(),
            format: Some(format.to_owned()),
            app: Some("shop".to_owned()),
            description: Some("first".to_owned()),
            tags: Some("a,b".to_owned()),
        };
        let first = EntryRecord::new(&draft("YAML"), None, 5);
        assert_eq!((&*first.format, first.created_ms), ("yaml", 5));
        let stored = KeyValue {
            value: first.encode_to_vec().into(),
            revision: 1,
        };
        let bare = ConfigDraft {
            content: "b".to_owned(),
            ..ConfigDraft::default()
        };
        let second = EntryRecord::new(&bare, Entry::decode(&stored).as_ref(), 9);
        assert_eq!((&*second.app, &*second.tags), ("shop", "a,b"));
        assert_eq!((&*second.format, &*second.description), ("text", ""));
        assert_eq!((second.created_ms, second.modified_ms), (5, 9));
        assert_eq!(EntryRecord::new(&draft("exe"), None, 5).format, "text");
    }

    #[test]
    fn the_md5_is_read_without_the_content() {
        let draft = ConfigDraft {
            content: "hello".to_owned(),
            ..ConfigDraft::default()
        };
        let value = EntryRecord::new(&draft, None, 1).encode_to_vec().into();
        assert_eq!(stored_md5(&value).as_deref(), Some("5d41402abc4b2a76b9719d911017c592"));
    }

    #[test]
    fn keys_in_the_table_are_parsed_and_keys_of_other_data_are_ignored() {
        let key = ConfigKey {
            namespace: NamespaceId::public(),
            group: GroupName::parse("dubbo").unwrap(),
            id: ConfigId::parse("org.demo.Greeting:1.0::provider:shop").unwrap(),
        };
        assert_eq!(key_of(&path_of(&key)), Some(key));
        for other in ["namespace/a/b/c", "config/a/b", "config/a/b/", "config"] {
            assert_eq!(key_of(other), None, "{other}");
        }
    }
}
