//! Configurations: small texts that applications publish, read and listen to.

use crate::{ConfigId, GroupName, NameError, NamespaceId};
use std::fmt;

/// Identifies a configuration.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ConfigKey {
    pub namespace: NamespaceId,
    pub group: GroupName,
    pub id: ConfigId,
}

impl ConfigKey {
    /// Parses the names of a configuration, without white space around them. A blank namespace is the default one.
    ///
    /// # Errors
    /// [`NameError`]: a name is blank or breaks a rule.
    pub fn parse(namespace: &str, group: &str, id: &str) -> Result<Self, NameError> {
        let namespace = match namespace.trim() {
            "" => NamespaceId::public(),
            text => NamespaceId::parse(text)?,
        };
        Ok(Self {
            namespace,
            group: GroupName::parse_for_config(group.trim())?,
            id: ConfigId::parse(id.trim())?,
        })
    }

    /// Parses the text that [`Display`](fmt::Display) writes.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut parts = name.splitn(3, '/');
        Self::parse(parts.next()?, parts.next()?, parts.next()?).ok()
    }
}

/// `namespace/group/id`. No part contains a slash.
impl fmt::Display for ConfigKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.namespace, self.group, self.id)
    }
}

/// A configuration as its publisher sends it. A detail that is `None` keeps its stored value.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConfigDraft {
    pub content: String,
    /// The format of the content, such as `yaml`.
    pub format: Option<String>,
    /// The application that it belongs to.
    pub app: Option<String>,
    pub description: Option<String>,
    /// Words to search for, separated by commas.
    pub tags: Option<String>,
    /// Three notes of the publisher, which the store does not read.
    pub usage: Option<String>,
    pub effect: Option<String>,
    pub schema: Option<String>,
    /// The encrypted key with which the publisher has encrypted the content. `None` keeps it only with the same content.
    pub data_key: Option<String>,
    /// The name for the history. It counts only if the publisher has not logged in.
    pub author: Option<String>,
}
