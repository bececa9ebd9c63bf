//! A cache of the lists that were written from a snapshot.

use crate::answer::Format;
use bytes::Bytes;
use muster_model::Permissions;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;

/// The most lists with only some applications that are kept for a snapshot. Such a list costs only what it shows.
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
    /// `None` for all callers who may read everything.
    permissions: Option<Arc<Permissions>>,
    body: Bytes,
}

/// The newest lists, the oldest first. Callers with the same permissions get the same bytes. They are kept as long as the
/// snapshot.
#[derive(Default)]
pub(crate) struct ListCache(Mutex<VecDeque<CachedList>>);

impl ListCache {
    pub(crate) fn get(&self, list: List, format: Format, permissions: Option<&Arc<Permissions>>) -> Option<Bytes> {
        let all = self.0.lock();
        let found = all.iter().find(|written| {
            (written.list, written.format) == (list, format) && written.permissions.as_ref() == permissions
        });
        found.map(|written| written.body.clone())
    }

    pub(crate) fn keep(&self, list: List, format: Format, permissions: Option<&Arc<Permissions>>, body: Bytes) {
        let mut all = self.0.lock();
        let is_partial = |written: &CachedList| written.permissions.is_some();
        if all.iter().filter(|it| is_partial(it)).count() >= KEPT_MAX
            && let Some(oldest) = all.iter().position(is_partial)
        {
            all.remove(oldest);
        }
        all.push_back(CachedList {
            list,
            format,
            permissions: permissions.cloned(),
            body,
        });
    }
}
