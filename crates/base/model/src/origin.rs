//! Where an instance is registered: in this cluster, or in a registry from which this cluster has a copy.
//!
//! Only this file knows that the attachment of a copy stores its origin. A field would take memory in each instance, also without copies.
//! The attachments of clients are JSON objects or begin with `#`, so no client can pose as a copy.

use crate::{Instance, Kind, Metadata};
use std::sync::{Arc, LazyLock};

static NACOS: LazyLock<Arc<str>> = LazyLock::new(|| "copy".into());
static MOVING: LazyLock<Arc<str>> = LazyLock::new(|| "moving".into());

/// Where an instance is registered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Origin<'a> {
    /// In this cluster.
    Here,
    /// At the linked Nacos.
    Nacos,
    /// Its client was asked to change between Nacos and muster. Both list it until it has registered again.
    Moving,
    /// At the site with this name.
    Site(&'a str),
    /// At a site that has stopped answering. The instance may be gone.
    SilentSite(&'a str),
}

impl Instance {
    pub fn origin(&self) -> Origin<'_> {
        self.origin_and_attachment().0
    }

    /// Whether it is registered somewhere else. A copy cannot be changed in this cluster.
    pub fn is_copy(&self) -> bool {
        self.origin() != Origin::Here
    }

    /// Returns the site where it is registered, unless that is this one.
    pub fn site(&self) -> Option<&str> {
        match self.origin() {
            Origin::Site(name) | Origin::SilentSite(name) => Some(name),
            Origin::Here | Origin::Nacos | Origin::Moving => None,
        }
    }

    /// Returns the attachment that it was registered with. Copies from Nacos have none.
    pub fn original_attachment(&self) -> Option<&str> {
        self.origin_and_attachment().1
    }

    /// Returns a copy with this origin. A copy is ephemeral, so that no export takes it for data of this cluster.
    #[must_use]
    pub fn with_origin(&self, origin: Origin<'_>) -> Self {
        let own = self.original_attachment();
        let attachment = match origin {
            Origin::Here => own.map(Arc::from),
            Origin::Nacos => Some(NACOS.clone()),
            Origin::Moving => Some(MOVING.clone()),
            Origin::Site(name) => Some(format!("@{name} {}", own.unwrap_or_default()).into()),
            Origin::SilentSite(name) => Some(format!("?{name} {}", own.unwrap_or_default()).into()),
        };
        Self {
            kind: Kind::Ephemeral,
            edited: None,
            attachment,
            ..self.clone()
        }
    }

    /// Returns it as other sites list it. Its metadata names the site for clients.
    #[must_use]
    pub fn copied_from(self, site: &str) -> Self {
        let mark = Metadata::from_iter([("site".to_owned(), site.to_owned())]);
        Self {
            metadata: self.metadata.merged(&mark),
            ..self.with_origin(Origin::Site(site))
        }
    }

    fn origin_and_attachment(&self) -> (Origin<'_>, Option<&str>) {
        let Some(text) = self.attachment.as_deref() else {
            return (Origin::Here, None);
        };
        let after = |mark: char| text.strip_prefix(mark)?.split_once(' ');
        let (origin, own) = match (text, after('@'), after('?')) {
            ("copy", ..) => (Origin::Nacos, ""),
            ("moving", ..) => (Origin::Moving, ""),
            (_, Some((name, own)), _) => (Origin::Site(name), own),
            (_, _, Some((name, own))) => (Origin::SilentSite(name), own),
            _ => (Origin::Here, text),
        };
        (origin, Some(own).filter(|own| !own.is_empty()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Host, InstanceKey};

    #[test]
    fn a_copy_has_its_last_origin_and_keeps_its_attachment_between_sites() {
        let mut instance = Instance::new(InstanceKey::new(Host::parse("h").unwrap(), 1), Kind::Persistent);
        instance.attachment = Some(r#"{"id": "@a b"}"#.into());
        assert!(!instance.is_copy());
        for (origin, is_kept) in [
            (Origin::Site("east"), true),
            (Origin::SilentSite("east"), true),
            (Origin::Moving, false),
            (Origin::Nacos, false),
        ] {
            instance = instance.with_origin(origin);
            assert_eq!((instance.origin(), instance.kind), (origin, Kind::Ephemeral));
            assert_eq!(instance.original_attachment(), is_kept.then_some(r#"{"id": "@a b"}"#));
        }
    }
}
