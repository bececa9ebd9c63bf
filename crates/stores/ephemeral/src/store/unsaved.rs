//! What has changed since all records were written to the snapshot file.

use super::Store;
use super::digest::Leaf;
use super::record::Record;
use std::sync::Arc;

/// Of one leaf. All leaves together remember half a million writes.
const UNSAVED_MAX: usize = 128;

impl Leaf {
    pub(super) fn note_unsaved(&mut self, hash: u64) {
        match &mut self.unsaved {
            Some(unsaved) if unsaved.contains(&hash) => {}
            Some(unsaved) if unsaved.len() < UNSAVED_MAX => unsaved.push(hash),
            _ => self.unsaved = None,
        }
    }
}

impl Store {
    /// Call it before the records are read for the file, so that no write in between is missed.
    pub(crate) fn mark_saved(&self) {
        self.leaves
            .iter()
            .for_each(|leaf| leaf.lock().unsaved = Some(Vec::new()));
    }

    /// Returns the records that were written since [`Store::mark_saved`], or `None` if one of them is forgotten.
    pub(crate) fn unsaved(&self) -> Option<Vec<Arc<Record>>> {
        let mut records = Vec::new();
        for leaf in &self.leaves {
            for hash in leaf.lock().unsaved.as_ref()? {
                records.push(self.record(*hash)?);
            }
        }
        Some(records)
    }
}
