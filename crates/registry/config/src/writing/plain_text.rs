//! Keeps an operator from replacing a cipher text by plain text without noticing.

use crate::content::change::Change;
use crate::content::cipher_text;
use crate::store::resource;
use crate::{Error, Expect, Gray, Store};
use muster_access::Context;
use muster_model::{AuditAction, ConfigDraft, ConfigKey, ErrorKind};

impl Store {
    /// Refuses to replace a cipher text by plain text, if the options do not allow it.
    pub(crate) fn check_cipher_text(&self, change: &Change<'_>) -> Result<(), Error> {
        match self.options().is_some_and(|options| !options.allows_plain_text) && self.drops_encryption(change) {
            true => Err(Error::Invalid(ErrorKind::ConfigEncrypted.with(format!(
                "{} is encrypted, and this would replace it by plain text; --plain-text or plainText=true allows that",
                change.key
            )))),
            false => Ok(()),
        }
    }

    pub(crate) fn drops_encryption(&self, change: &Change<'_>) -> bool {
        let (current, gray) = (self.read_current(change.key), change.stored.gray.as_ref());
        // The clients of a new gray version have the main content so far.
        let old = current.version(gray.map(|gray| &*gray.name)).or(current.version(None));
        let new = self.persistent().table().changed_record(&change.stored);
        old.zip(new)
            .is_some_and(|(old, new)| cipher_text::is_dropped(change.key, old, &new.content, &new.data_key))
    }

    /// Whether publishing `draft` as the main content or as `gray` replaces a cipher text by plain text.
    ///
    /// # Errors
    /// [`Error::Denied`], [`Error::Invalid`].
    pub fn replaces_cipher_text(
        &self,
        context: &Context,
        key: &ConfigKey,
        gray: Option<&Gray>,
        draft: &ConfigDraft,
    ) -> Result<bool, Error> {
        self.check_read(context, resource(key))?;
        let mut change = Change::new(AuditAction::PublishConfiguration, key, Some(draft), Expect::Any);
        change.stored.gray = gray.map(Gray::record).transpose()?;
        Ok(self.drops_encryption(&change))
    }
}
