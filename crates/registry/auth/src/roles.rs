//! Gives roles to users and permissions to roles, and takes them away.

use crate::AccountError;
use crate::accounts::{Accounts, Grant, ROLES_PER_USER_MAX, check_name, check_room, full, read_user, touch_admins};
use crate::records::{
    ADMIN_ROLE, ClientRecord, PermissionRecord, ROLES, RoleRecord, UserRecord, client_key, role_key, user_key,
};
use crate::table::{self, Draft};
use muster_model::Permission;
use std::time::Instant;

/// Maximum length of the resource of a permission in bytes. The longest parts that a service can have fit.
const RESOURCE_BYTES_MAX: usize = 1_024;
const ROLES_MAX: usize = 10_000;
const PERMISSIONS_PER_ROLE_MAX: usize = 1_000;
/// The users and clients that one transaction changes. More would make it larger than Raft accepts.
const USERS_PER_TRANSACTION: usize = 500;

impl Accounts {
    pub(crate) fn is_given(&self, role: &str) -> bool {
        self.external_roles.iter().any(|given| given == role) || self.is_held(role)
    }

    pub(crate) async fn add_role(&self, role: &str, user: &str, deadline: Instant) -> Result<(), AccountError> {
        check_name("role", role)?;
        table::change(&self.persistent, deadline, |draft| {
            let mut held = read_user(draft, user)?;
            if held.roles.iter().any(|held| held == role) {
                let (user, role) = (user.to_owned(), role.to_owned());
                return Err(AccountError::HasRole { user, role });
            }
            if held.roles.len() >= ROLES_PER_USER_MAX {
                return Err(full("roles of a user", ROLES_PER_USER_MAX));
            }
            held.roles.push(role.to_owned());
            draft.put(user_key(user), &held);
            Ok(())
        })
        .await
    }

    /// Takes a role from a user. Does nothing if the user does not have it.
    pub(crate) async fn remove_role(&self, role: &str, user: &str, deadline: Instant) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            // As in Nacos. Scripts delete a user and then its roles, and a repeated removal must be harmless.
            let Some(held) = draft.read(&user_key(user)) else {
                return Ok(());
            };
            self.take_role(draft, role, user, held)
        })
        .await
    }

    /// Takes a role from all users and clients, and deletes its permissions.
    pub(crate) async fn delete_role(&self, role: &str, deadline: Instant) -> Result<(), AccountError> {
        loop {
            let more = table::change(&self.persistent, deadline, |draft| {
                if role == ADMIN_ROLE {
                    return Err(AccountError::AdminRole);
                }
                draft.delete(role_key(role));
                let holders = self
                    .users()
                    .into_iter()
                    .filter(|user| user.roles.iter().any(|held| held == role));
                let mut changed = 0;
                for user in holders.take(USERS_PER_TRANSACTION) {
                    if let Some(held) = draft.read(&user_key(&user.name)) {
                        self.take_role(draft, role, &user.name, held)?;
                    }
                    changed += 1;
                }
                let clients = self
                    .clients()
                    .into_iter()
                    .filter(|client| client.roles.iter().any(|held| held == role));
                for client in clients.take(USERS_PER_TRANSACTION - changed) {
                    let key = client_key(&client.id);
                    if let Some(mut held) = draft.read::<ClientRecord>(&key) {
                        held.roles.retain(|held| held != role);
                        draft.put(key, &held);
                    }
                    changed += 1;
                }
                Ok(changed == USERS_PER_TRANSACTION)
            });
            if !more.await? {
                return Ok(());
            }
        }
    }

    /// Adds permissions to a role, all or none. Leaves out those that the role has.
    pub(crate) async fn add_permissions(
        &self,
        role: &str,
        grants: &[Grant],
        deadline: Instant,
    ) -> Result<(), AccountError> {
        if grants.len() > PERMISSIONS_PER_ROLE_MAX {
            return Err(full("permissions of a role", PERMISSIONS_PER_ROLE_MAX));
        }
        let added = records_of(grants)?;
        table::change(&self.persistent, deadline, |draft| {
            let mut record = self.read_role(draft, role)?;
            let count = record.permissions.len();
            for (grant, added) in grants.iter().zip(&added) {
                if record.permissions.iter().any(|held| is_same(held, grant)) {
                    continue;
                }
                if record.permissions.len() >= PERMISSIONS_PER_ROLE_MAX {
                    return Err(full("permissions of a role", PERMISSIONS_PER_ROLE_MAX));
                }
                record.permissions.push(added.clone());
            }
            if record.permissions.len() > count {
                draft.put(role_key(role), &record);
            }
            Ok(())
        })
        .await
    }

    /// Replaces all permissions of a role at once, also of one that nobody has yet. Returns those that it had.
    pub(crate) async fn set_permissions(
        &self,
        role: &str,
        grants: &[Grant],
        deadline: Instant,
    ) -> Result<Vec<Grant>, AccountError> {
        if grants.len() > PERMISSIONS_PER_ROLE_MAX {
            return Err(full("permissions of a role", PERMISSIONS_PER_ROLE_MAX));
        }
        let permissions = records_of(grants)?;
        let record = RoleRecord { permissions };
        let to_grant = |permission: PermissionRecord| Grant {
            role: role.to_owned(),
            resource: permission.resource,
            action: permission.action,
        };
        table::change(&self.persistent, deadline, |draft| {
            let held: Option<RoleRecord> = draft.read(&role_key(role));
            if held.is_none() {
                check_room(draft.persistent, ROLES, 1, "roles with permissions", ROLES_MAX)?;
            }
            let held = held.unwrap_or_default();
            draft.put(role_key(role), &record);
            Ok(held.permissions.into_iter().map(to_grant).collect::<Vec<_>>())
        })
        .await
    }

    /// Whether a role exists apart from the settings that name it.
    pub(crate) fn role_exists(&self, role: &str) -> bool {
        role == ADMIN_ROLE
            || table::read::<RoleRecord>(&self.persistent, &role_key(role)).is_some()
            || self.is_held(role)
    }

    /// Whether an administrator has given this role to a user or a client.
    fn is_held(&self, role: &str) -> bool {
        let has_role = |roles: &[String]| roles.iter().any(|held| held == role);
        self.users().iter().any(|user| has_role(&user.roles))
            || self.clients().iter().any(|client| has_role(&client.roles))
    }

    /// Returns a role that gets permissions. It is new if it has none yet, and then somebody must have it.
    fn read_role(&self, draft: &mut Draft<'_>, role: &str) -> Result<RoleRecord, AccountError> {
        if let Some(held) = draft.read(&role_key(role)) {
            return Ok(held);
        }
        let is_known = self.is_given(role);
        if !is_known {
            return Err(AccountError::RoleNotFound(role.to_owned()));
        }
        check_room(draft.persistent, ROLES, 1, "roles with permissions", ROLES_MAX)?;
        Ok(RoleRecord::default())
    }

    /// Removes a permission from a role. Does nothing if the role does not have it.
    pub(crate) async fn remove_permission(&self, grant: &Grant, deadline: Instant) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            let key = role_key(&grant.role);
            let Some(mut record) = draft.read::<RoleRecord>(&key) else {
                return Ok(());
            };
            record.permissions.retain(|held| !is_same(held, grant));
            if record.permissions.is_empty() && grant.role != ADMIN_ROLE {
                draft.delete(key);
            } else {
                draft.put(key, &record);
            }
            Ok(())
        })
        .await
    }

    fn take_role(
        &self,
        draft: &mut Draft<'_>,
        role: &str,
        user: &str,
        mut held: UserRecord,
    ) -> Result<(), AccountError> {
        if !held.roles.iter().any(|held| held == role) {
            return Ok(());
        }
        if role == ADMIN_ROLE {
            touch_admins(draft);
            self.keep_an_admin(user)?;
        }
        held.roles.retain(|held| held != role);
        draft.put(user_key(user), &held);
        Ok(())
    }
}

impl Grant {
    /// Checks the name of the role, the resource and the action.
    pub fn check(&self) -> Result<(), AccountError> {
        check_name("role", &self.role)?;
        if self.resource.len() > RESOURCE_BYTES_MAX {
            return Err(full("bytes of a resource", RESOURCE_BYTES_MAX));
        }
        Permission::parse(&self.resource, &self.action)?;
        Ok(())
    }

    /// Returns the action as it is stored: `rw` for `wr`.
    fn plain_action(&self) -> &str {
        Permission::plain_action(&self.action).unwrap_or(&self.action)
    }
}

/// Checks permissions, and returns their records. As in Nacos, a resource keeps its spelling.
fn records_of(grants: &[Grant]) -> Result<Vec<PermissionRecord>, AccountError> {
    grants.iter().try_for_each(Grant::check)?;
    let record = |grant: &Grant| PermissionRecord {
        resource: grant.resource.clone(),
        action: grant.plain_action().to_owned(),
    };
    Ok(grants.iter().map(record).collect())
}

/// `dev:*` and `dev:*:*` are one permission, so either spelling takes it away.
fn is_same(held: &PermissionRecord, grant: &Grant) -> bool {
    held.action == grant.plain_action()
        && Permission::long_form(&held.resource) == Permission::long_form(&grant.resource)
}
