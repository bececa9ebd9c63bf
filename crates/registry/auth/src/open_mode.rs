//! Who a caller is in the mode `open`.
//!
//! Nobody is refused there, so credentials are usually not read. But protections of configurations hold in every mode, and they have to
//! tell authors, reviewers and exempt programs apart.

use muster_model::{Caller, Permission, Permissions, Principal, TokenScope};
use std::sync::{Arc, LazyLock};

/// All that can be granted. It makes nobody an administrator, who could override a protection.
static EVERYTHING: LazyLock<Arc<Permissions>> = LazyLock::new(|| {
    let granted =
        ["*:*:*", "cluster"].map(|resource| Permission::parse(resource, "rw").expect("the resource is valid"));
    Arc::new(Permissions::new(false, granted.into()))
});

/// Lets somebody who has logged in read and write all that an anonymous caller may.
pub(crate) fn with_all_permissions(caller: Arc<Caller>) -> Arc<Caller> {
    if caller.permissions.is_admin() {
        return caller;
    }
    let principal = match &caller.principal {
        // A token that was issued for reading must not write with the roles of its owner.
        Principal::Bearer(bearer) if !TokenScope::parse(&bearer.scope).write => Principal::Anonymous,
        other => other.clone(),
    };
    Arc::new(Caller {
        principal,
        permissions: Arc::clone(&EVERYTHING),
    })
}
