//! The id that a client has chosen for its instance.
//!
//! The attachment stores it, after a mark. `Instance` cannot get a field, because programs build it with the SDK. The mark keeps it apart
//! from other attachments: it is neither JSON nor the origin of a copy.

use crate::Instance;

const MARK: char = '#';

impl Instance {
    /// Returns the id that its client has chosen. It is only shown: the address identifies the instance.
    pub fn own_id(&self) -> Option<&str> {
        self.original_attachment()?.strip_prefix(MARK)
    }

    /// Returns the instance with this id in place of its attachment. An empty id is none.
    #[must_use]
    pub fn with_own_id(self, id: &str) -> Self {
        let attachment = (!id.is_empty()).then(|| format!("{MARK}{id}").into());
        Self { attachment, ..self }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Host, Instance, InstanceKey, Kind};

    #[test]
    fn an_id_stays_text_and_reaches_other_sites() {
        let plain = Instance::new(InstanceKey::new(Host::parse("h").unwrap(), 1), Kind::Ephemeral);
        assert_eq!(plain.clone().with_own_id(""), plain);
        for id in ["stock-worker-7", "copy", "@east x", "#", "{}"] {
            let named = plain.clone().with_own_id(id);
            assert_eq!((named.own_id(), named.is_copy()), (Some(id), false));
            assert_eq!(named.copied_from("west").own_id(), Some(id));
        }
    }
}
