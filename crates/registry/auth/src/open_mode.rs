//! Who a caller is in the mode `open`.
//!
//! Nobody is refused there, so credentials are usually not read. But protections of configurations hold in every mode, and they have to
//! tell authors, reviewers and exempt programs apart.

use muster_model::{Caller, Permission, Permissions};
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
    Arc::new(Caller {
        principal: caller.principal.clone(),
        permissions: Arc::clone(&EVERYTHING),
    })
}
