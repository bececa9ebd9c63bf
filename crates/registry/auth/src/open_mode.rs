//! Who a caller is in the mode `open`.
//!
//! Nobody is refused there, so [`Auth::caller`] reads no credentials. But protections of configurations hold in every mode, and they have
//! to tell authors, reviewers and exempt programs apart. So a call that meets a protection asks for its sender, and no other call does:
//! the check of a login can wait for a hash or for a directory.

use crate::{Auth, Credentials, Mode};
use muster_model::{Caller, Permission, Permissions, Principal, TokenScope};
use muster_persistent::PROTECTIONS;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Instant;

/// All that can be granted. It makes nobody an administrator, who could override a protection.
static EVERYTHING: LazyLock<Arc<Permissions>> = LazyLock::new(|| {
    let granted =
        ["*:*:*", "cluster"].map(|resource| Permission::parse(resource, "rw").expect("the resource is valid"));
    Arc::new(Permissions::new(false, granted.into()))
});

impl Auth {
    /// Whether a protection can depend on a login that [`Auth::caller`] has not read.
    pub fn hides_logins_from_protections(&self) -> bool {
        self.mode() == Mode::Open && self.inner.accounts.persistent.count(PROTECTIONS) > 0
    }

    /// Returns the sender of a call that meets a protection in the mode `open`. Without a valid login, it stays anonymous.
    pub async fn caller_at_protection(
        &self,
        credentials: Credentials<'_>,
        source: IpAddr,
        deadline: Instant,
    ) -> Arc<Caller> {
        match self.identify(credentials, source, deadline).await {
            Ok(caller) if caller.principal != Principal::Anonymous => with_all_permissions(caller),
            Ok(_) | Err(_) => self.unrestricted(),
        }
    }
}

/// Lets somebody who has logged in read and write all that an anonymous caller may.
fn with_all_permissions(caller: Arc<Caller>) -> Arc<Caller> {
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
