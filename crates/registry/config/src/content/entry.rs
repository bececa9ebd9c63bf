//! A version of a configuration, and how the replicated table names it.

use crate::content::digest::digest;
use crate::content::gray::{BETA, Gray};
use crate::review::Review;
use bytes::Bytes;
use muster_config_files::format_of;
use muster_model::ConfigDraft;
use muster_persistent::{ConfigAnnotation, ConfigBase, ConfigPut, StoredConfig};
use std::fmt;
use std::ops::Deref;

/// The formats that Nacos knows. Anything else counts as `text`.
const FORMATS: [&str; 7] = ["text", "json", "yaml", "properties", "xml", "html", "toml"];

/// The text of a configuration. It shares the bytes of the replicated table, so it is cheap to clone.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Content(Bytes);

impl Content {
    pub fn as_str(&self) -> &str {
        // Only texts are stored.
        str::from_utf8(&self.0).unwrap_or_default()
    }

    pub fn into_bytes(self) -> Bytes {
        self.0
    }
}

impl Deref for Content {
    type Target = str;

    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self)
    }
}

/// Shows only the length, because contents have passwords.
impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Content({} bytes)", self.0.len())
    }
}

/// The action that has made a version. Below feature level 4, it is always [`Cause::Published`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Cause {
    Published,
    /// With the name of the gray version.
    Promoted(String),
    /// With the number of the version that was published again.
    RolledBack(u64),
}

impl Cause {
    /// The name of the gray version that was promoted.
    pub(crate) fn promoted(&self) -> Option<&str> {
        match self {
            Self::Promoted(name) => Some(name),
            Self::Published | Self::RolledBack(_) => None,
        }
    }

    fn of(annotation: &ConfigAnnotation) -> Self {
        match (&*annotation.promoted, annotation.rolled_back_to) {
            ("", 0) => Self::Published,
            ("", number) => Self::RolledBack(number),
            (name, _) => Self::Promoted(name.to_owned()),
        }
    }
}

/// A version of a configuration: the main content, a gray version, or one of the history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// Identifies the configuration. It depends only on the key, and is below 2^53, so JavaScript can hold it.
    pub id: u64,
    /// Counts the writes of the configuration and of its gray versions, from 1.
    pub version: u64,
    /// Changes with each write of this version. See [`Expect::Revision`](crate::Expect::Revision).
    pub revision: u64,
    pub content: Content,
    /// MD5 of the content as UTF-8, in lower-case digits. Clients compare it with that of their copy.
    pub md5: String,
    /// The format of the content, such as `yaml`.
    pub format: String,
    pub app: String,
    pub description: String,
    /// Words to search for, separated by commas.
    pub tags: String,
    /// Three notes of the publisher, which the store does not read.
    pub usage: String,
    pub effect: String,
    pub schema: String,
    /// The encrypted key with which the publisher has encrypted the content.
    pub data_key: String,
    pub created_ms: u64,
    pub modified_ms: u64,
    /// Who wrote this version. Empty if that is unknown.
    pub author: String,
    /// The address of the author.
    pub source: String,
    pub creator: String,
    pub creator_source: String,
    /// `None` for the main content.
    pub gray: Option<Gray>,
    /// What the author has said about this write. It may be empty.
    pub note: String,
    pub cause: Cause,
    pub review: Option<Review>,
    /// The number of the version that it has replaced, or 0.
    pub(crate) replaces: u64,
    /// Gray versions have it if they were written at feature level 4.
    pub(crate) base: Option<ConfigBase>,
}

impl Entry {
    pub(crate) fn new(name: &str, StoredConfig { record, revision }: StoredConfig) -> Self {
        let annotation = record.annotation.unwrap_or_default();
        Self {
            id: id_of(name),
            version: record.version,
            revision,
            content: Content(record.content),
            md5: record.md5,
            format: record.format,
            app: record.app,
            description: record.description,
            tags: record.tags,
            usage: record.usage,
            effect: record.effect,
            schema: record.schema,
            data_key: record.data_key,
            created_ms: record.created_ms,
            modified_ms: record.modified_ms,
            author: record.author,
            source: record.source,
            creator: record.creator,
            creator_source: record.creator_source,
            gray: record.gray.map(Gray::from),
            cause: Cause::of(&annotation),
            review: record.review.and_then(Review::read),
            note: annotation.note,
            replaces: record.replaces,
            base: annotation.base,
        }
    }

    /// Whether it is the gray version with this name.
    pub fn is_gray(&self, name: &str) -> bool {
        self.gray.as_ref().is_some_and(|gray| gray.name == name)
    }

    pub fn is_beta(&self) -> bool {
        self.is_gray(BETA)
    }

    /// Returns the draft that publishes this version again, with all details.
    pub fn draft(&self) -> ConfigDraft {
        ConfigDraft {
            content: self.content.as_str().to_owned(),
            format: Some(self.format.clone()),
            app: Some(self.app.clone()),
            description: Some(self.description.clone()),
            tags: Some(self.tags.clone()),
            usage: Some(self.usage.clone()),
            effect: Some(self.effect.clone()),
            schema: Some(self.schema.clone()),
            data_key: Some(self.data_key.clone()),
            author: None,
        }
    }
}

/// Returns the format as it is stored. An unknown one becomes `text`.
pub fn known_format(format: &str) -> &'static str {
    let found = FORMATS.into_iter().find(|known| known.eq_ignore_ascii_case(format));
    found.unwrap_or(FORMATS[0])
}

/// The format as which a content is checked. Clients that publish without a type get `text`, and applications go by the extension.
pub fn effective_format<'f>(id: &str, format: Option<&'f str>) -> &'f str {
    format
        .filter(|format| !matches!(*format, "" | "text"))
        .unwrap_or(format_of(id))
}

/// Converts a draft to the form that the log has.
pub(crate) fn put_of(draft: &ConfigDraft) -> ConfigPut {
    ConfigPut {
        content: Bytes::copy_from_slice(draft.content.as_bytes()),
        md5: format!("{:032x}", digest(&draft.content)),
        format: draft.format.as_deref().map(|format| known_format(format).to_owned()),
        app: draft.app.clone(),
        description: draft.description.clone(),
        tags: draft.tags.clone(),
        usage: draft.usage.clone(),
        effect: draft.effect.clone(),
        schema: draft.schema.clone(),
        data_key: draft.data_key.clone(),
    }
}

/// The reverse of [`put_of`].
pub(crate) fn draft_of(put: ConfigPut) -> ConfigDraft {
    ConfigDraft {
        content: Content(put.content).to_string(),
        format: put.format,
        app: put.app,
        description: put.description,
        tags: put.tags,
        usage: put.usage,
        effect: put.effect,
        schema: put.schema,
        data_key: put.data_key,
        author: None,
    }
}

/// The id of the configuration with this name. Users keep ids, so this must never change.
pub(crate) fn id_of(name: &str) -> u64 {
    (digest(name) >> (128 - 53)) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::ConfigKey;

    fn put(content: &str, format: &str) -> ConfigPut {
        put_of(&ConfigDraft {
            content: content.to_owned(),
            format: Some(format.to_owned()),
            ..ConfigDraft::default()
        })
    }

    #[test]
    fn the_md5_is_that_of_the_utf_8_bytes() {
        // `printf 'hello' | md5sum`, and the same for the other texts.
        assert_eq!(put("hello", "").md5, "5d41402abc4b2a76b9719d911017c592");
        assert_eq!(put("grün", "").md5, "7b934a60ddc07b8f5b1134c03430bba6");
        assert_eq!(put("a", "").md5, "0cc175b9c0f1b6a831c399e269772661");
    }

    #[test]
    fn an_unknown_format_counts_as_text() {
        assert_eq!(put("a", "YAML").format.as_deref(), Some("yaml"));
        assert_eq!(put("a", "exe").format.as_deref(), Some("text"));
    }

    #[test]
    fn the_id_is_the_first_53_bits_of_the_md5_of_the_name() {
        assert_eq!(id_of("hello"), 0x5d41_402a_bc4b_2a76 >> 11);
    }

    #[test]
    fn names_in_the_table_are_parsed() {
        let key = ConfigKey::parse("", "dubbo", "org.demo.Greeting:1.0::provider:shop").unwrap();
        assert_eq!(ConfigKey::from_name(&key.to_string()), Some(key));
        assert!(
            ConfigKey::from_name("public/../..").is_some(),
            "earlier releases have stored it"
        );
        for other in ["a/b", "a/b/", "a/b/c/d", ""] {
            assert_eq!(ConfigKey::from_name(other), None, "{other}");
        }
    }
}
