//! A cache of the lists that were written from a snapshot.

use crate::answer::Format;
use bytes::Bytes;
use muster_model::Permissions;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;

/// The most lists that are kept for a snapshot. Most fleets need one or two: all clients have the same permissions, and ask for
/// the same format.
const KEPT_MAX: usize = 16;

/// A list that all clients request regularly.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum List {
    Everything,
    /// What has changed in the last minutes.
    Changes,
    /// Everything, as a list of changes.
    EverythingAsChanges,
}

struct CachedList {
    list: List,
    format: Format,
    permissions: Arc<Permissions>,
    body: Bytes,
}

/// The newest lists, the oldest first. Callers with the same permissions get the same bytes. They are kept as long as the
/// snapshot.
#[derive(Default)]
pub(crate) struct ListCache(Mutex<VecDeque<CachedList>>);

impl ListCache {
    pub(crate) fn get(&self, list: List, format: Format, permissions: &Arc<Permissions>) -> Option<Bytes> {
        let all = self.0.lock();
        let found = all
            .iter()
            .find(|written| (written.list, written.format) == (list, format) && written.permissions == *permissions);
        found.map(|written| written.body.clone())
    }

    pub(crate) fn keep(&self, list: List, format: Format, permissions: &Arc<Permissions>, body: Bytes) {
        let mut all = self.0.lock();
        if all.len() >= KEPT_MAX {
            all.pop_front();
        }
        all.push_back(CachedList {
            list,
            format,
            permissions: permissions.clone(),
            body,
        });
    }
}
