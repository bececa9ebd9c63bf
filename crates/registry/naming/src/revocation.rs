//! Stops the pushes to subscribers that have lost the right to their service.

use crate::{Rights, RightsChanges};
use muster_model::{Action, Permissions, Principal, Resource};
use muster_push::{Push, Right, SubscriptionInfo, SubscriptionKey};
use muster_runtime::{TaskKind, Tasks};
use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// When the subscribers are checked again after a change. A request whose rights were read before the change may subscribe
/// right after the first check.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// Checks all subscribers whenever rights have changed.
pub(crate) fn start(push: Push, rights: Arc<dyn Rights>, tasks: &Tasks) {
    let mut changes = RightsChanges::of(&*rights);
    tasks.spawn_until_shutdown("naming-revocation", TaskKind::Critical, async move {
        let mut again = false;
        loop {
            tokio::select! {
                () = changes.next() => again = true,
                () = tokio::time::sleep(AGAIN_AFTER), if again => again = false,
            }
            push.restrict(&current_rights(&*rights));
        }
    });
}

/// Returns a function that tells whether a subscriber has the right to its service now.
pub(crate) fn current_rights(rights: &dyn Rights) -> impl Fn(&SubscriptionKey, &SubscriptionInfo) -> Right {
    let known: RefCell<HashMap<Principal, Option<Arc<Permissions>>>> = RefCell::default();
    move |key, info| {
        if rights.only_observes() {
            return Right::Held;
        }
        let mut known = known.borrow_mut();
        if !known.contains_key(&info.principal) {
            known.insert(info.principal.clone(), rights.permissions(&info.principal));
        }
        match &known[&info.principal] {
            Some(permissions) if permissions.allow(Action::Read, Resource::Service(&key.service)) => Right::Held,
            Some(_) => Right::Missing,
            None => Right::Ended,
        }
    }
}
