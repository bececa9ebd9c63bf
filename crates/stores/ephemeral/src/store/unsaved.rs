//! What has changed since all records were written to the snapshot file.

use super::Store;
use super::digest::LEAVES;
use super::record::Record;
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl Store {
    /// Call it before the records are read for the file, so that no write in between is missed.
    pub(crate) fn mark_saved(&self) {
        self.has_dropped_unsaved.store(false, Ordering::Release);
        for leaf in 0..LEAVES {
            self.for_each_of_leaf(leaf, |record| record.is_unsaved.store(false, Ordering::Release));
        }
    }

    /// Returns the records that were written since [`Store::mark_saved`], or `None` if one of them is forgotten.
    pub(crate) fn unsaved(&self) -> Option<Vec<Arc<Record>>> {
        let mut unsaved = Vec::new();
        for leaf in 0..LEAVES {
            self.for_each_of_leaf(leaf, |record| {
                if record.is_unsaved.load(Ordering::Acquire) {
                    unsaved.push(record.clone());
                }
            });
        }
        (!self.has_dropped_unsaved.load(Ordering::Acquire)).then_some(unsaved)
    }
}
