//! Copies of the instances of other sites, and the rule by which a service lists them.
//!
//! The attachment of a copy is `@SITE`, a space, and the attachment of its original. Those of clients are JSON objects, so no client
//! can pose as a copy. A field would take memory in each instance, also without sites.

use crate::{Instance, Kind, Metadata};

/// Whose instances the clients of a service get.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SiteRule {
    /// Those of their own site, and those of the next sites while too few are usable.
    #[default]
    Failover,
    All,
    Local,
}

impl SiteRule {
    /// The metadata of a service that selects the rule.
    pub const KEY: &str = "sites";
    /// The metadata of a service that says how many usable instances are enough.
    pub const MINIMUM_KEY: &str = "sites.minimum";

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Failover => "failover",
            Self::All => "all",
            Self::Local => "local",
        }
    }

    pub fn parse(text: &str) -> Option<Self> {
        [Self::Failover, Self::All, Self::Local]
            .into_iter()
            .find(|rule| rule.as_str() == text)
    }
}

impl Instance {
    /// Whether clients send requests to it, apart from the protection threshold.
    pub fn is_usable(&self) -> bool {
        self.enabled && self.healthy && self.weight.get() > 0.0
    }

    /// Returns it as other sites list it. A copy is ephemeral, so that no export takes it for data of this cluster.
    #[must_use]
    pub fn copied_from(self, site: &str) -> Self {
        let mark = Metadata::from_iter([("site".to_owned(), site.to_owned())]);
        Self {
            kind: Kind::Ephemeral,
            metadata: self.metadata.merged(&mark),
            edited: None,
            attachment: Some(format!("@{site} {}", self.original_attachment().unwrap_or_default()).into()),
            ..self
        }
    }

    /// Returns the site where it is registered, unless that is this one.
    pub fn site(&self) -> Option<&str> {
        Some(self.origin()?.0)
    }

    /// Returns the attachment that it was registered with.
    pub fn original_attachment(&self) -> Option<&str> {
        match self.origin() {
            Some((_, attachment)) => Some(attachment).filter(|text| !text.is_empty()),
            None => self.attachment.as_deref(),
        }
    }

    fn origin(&self) -> Option<(&str, &str)> {
        self.attachment.as_ref()?.strip_prefix('@')?.split_once(' ')
    }
}
