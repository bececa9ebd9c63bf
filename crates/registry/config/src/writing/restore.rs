//! Checks the configurations of a saved state before it is restored.

use crate::writing::commit::author_of;
use crate::{ApprovalError, Error, Privilege, Review, Store};
use muster_access::Context;
use muster_persistent::{ConfigChange, ConfigWrite, GRAYS_MAX, RestorePolicy, SavedState};
use muster_runtime::long_work;
use prost::Message;

impl Store {
    /// Checks that the store has room for the configurations of `saved`. Returns the signature of the versions that a restore
    /// publishes. The restore checks the permission. Call it after a read barrier, so that it knows all protections.
    ///
    /// # Errors
    /// [`Error::Approval`], [`Error::Full`], [`Error::TooManyGrays`], and [`Error::Invalid`] if the history cannot keep what is replaced.
    pub fn prepare_restore(
        &self,
        context: &Context,
        saved: &SavedState,
        policy: RestorePolicy,
    ) -> Result<ConfigWrite, Error> {
        let review = long_work(|| self.check_saved(context, saved, policy))?;
        Ok(ConfigWrite {
            review: review.map(|review| review.record()),
            author: author_of(&context.caller.principal, None),
            source: context.source.to_string(),
            at_ms: self.clock().wall_ms(),
            history_bytes_max: self.limits().history_bytes_max as u64,
            ..ConfigWrite::default()
        })
    }

    /// A restore cannot be proposed, so only an emergency lets it write a protected configuration. Returns the mark for that.
    fn check_restored<'n>(
        &self,
        context: &Context,
        saved: &SavedState,
        mut names: impl Iterator<Item = &'n str>,
    ) -> Result<Option<Review>, Error> {
        let table = self.persistent().table();
        let protections = self.protections_in(&table);
        let may_complete = Privilege::OverrideProtections.is_held(context);
        let is_free = |name: &str| {
            let covering = protections.of(name);
            covering
                .iter()
                .all(|it| may_complete && saved.completes_restore(&table, &it.pattern.to_string(), name))
        };
        let Some(name) = names.find(|name| !is_free(name)) else {
            return Ok(None);
        };
        match self.emergency(context) {
            Some(mark) => Ok(Some(mark)),
            None => Err(ApprovalError::ProtectedFromRestore { name: name.to_owned() }.into()),
        }
    }

    fn check_saved(
        &self,
        context: &Context,
        saved: &SavedState,
        policy: RestorePolicy,
    ) -> Result<Option<Review>, Error> {
        let table = self.persistent().table();
        if policy == RestorePolicy::Overwrite
            && self.emergency(context).is_none()
            && let Some(pattern) = saved.differing_protection(&table)
        {
            return Err(ApprovalError::ProtectionInRestore { pattern }.into());
        }
        let is_written =
            |change: &ConfigChange| policy == RestorePolicy::Overwrite || table.get(&change.key()).is_none();
        let mut changes: Vec<_> = saved.config_changes().filter(is_written).collect();
        let sized = |change: &ConfigChange| {
            let key = change.key();
            let bytes = key.len() + table.changed_record(change)?.encoded_len();
            Some((key, bytes))
        };
        let sizes: Vec<_> = changes.iter().filter_map(sized).collect();
        let names = sizes.iter().filter_map(|(key, _)| muster_persistent::config_name(key));
        self.check_home(names.clone())?;
        let review = self.check_restored(context, saved, names)?;
        self.check_sizes(context, &sizes)?;
        let replaced = sizes
            .iter()
            .filter_map(|(key, _)| Some(table.get(key)?.history_bytes_if_replaced(key)));
        let namespaces = sizes.iter().filter(|(key, _)| table.get(key).is_some());
        let namespaces = namespaces.filter_map(|(key, _)| muster_persistent::config_name(key)?.split('/').next());
        let caution = self.history_caution(namespaces.collect(), replaced.sum());
        self.check_consents(caution.map(|it| (None, it)).as_slice())?;
        // Below feature level 4, concurrent writes can exceed the limit. A backup of such a configuration must fit into a new cluster.
        changes.retain(|change| !table.gray_configs(&change.name).is_empty());
        match table.exceeds_grays(&changes) {
            true => Err(Error::TooManyGrays { max: GRAYS_MAX }),
            false => Ok(review),
        }
    }
}
