//! Users, roles and permissions in the replicated state. The modules `users` and `roles` change them.
//!
//! A user has roles, and a role has permissions. A role exists as long as a user has it or it has a permission.

use crate::AccountError;
use crate::people::{is_own_hash, person_of};
use crate::records::{
    ADMIN_ROLE, NAME_BYTES_MAX, PasswordRecord, ROLES, RoleRecord, USERS, UserRecord, password_key, role_key, user_key,
};
use crate::table::{self, Draft};
use muster_model::{Permission, Permissions};
use muster_persistent::Persistent;
use muster_runtime::Clock;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

pub(crate) const ROLES_PER_USER_MAX: usize = 100;

/// A user, as administrators see it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct User {
    pub name: String,
    /// The roles that administrators have given.
    pub roles: Vec<String>,
    /// For a person of the LDAP directory: the further roles from groups.
    pub ldap_roles: Option<Vec<String>>,
}

/// A permission of a role, as it was entered.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Grant {
    pub role: String,
    pub resource: String,
    pub action: String,
}

/// A user whose password another system has hashed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedUser {
    pub name: String,
    pub password_hash: String,
    pub roles: Vec<String>,
}

/// Users, roles and permissions in the replicated state.
#[derive(Clone)]
pub(crate) struct Accounts {
    pub(crate) persistent: Persistent,
    /// The roles that the settings give to tokens of external issuers, to groups of the directory and to the DNS server.
    pub(crate) external_roles: Arc<[String]>,
    /// Whether this member has an LDAP directory, and has checked its people recently enough.
    pub(crate) trusts_directory: Arc<AtomicBool>,
    pub(crate) clock: Clock,
    /// The earliest end of the kept passwords that this member has relied on. No write announces such an end.
    pub(crate) next_end_ms: Arc<AtomicU64>,
}

impl Accounts {
    pub(crate) fn user(&self, name: &str) -> Option<UserRecord> {
        table::read(&self.persistent, &user_key(name))
    }

    /// Returns a user who may act now, with all roles. Every check of a token goes through this. A person of the directory needs a role, and a
    /// member that trusts the directory.
    pub(crate) fn active_user(&self, name: &str) -> Option<UserRecord> {
        let mut record = self.user(name)?;
        let Some(mut directory) = record.directory.take() else {
            return Some(record);
        };
        directory.roles.retain(|role| !record.roles.contains(role));
        record.roles.append(&mut directory.roles);
        (self.trusts_directory() && !directory.has_ended && !record.roles.is_empty()).then_some(record)
    }

    pub(crate) fn trusts_directory(&self) -> bool {
        self.trusts_directory.load(Ordering::Relaxed)
    }

    pub(crate) fn is_person(&self, user: &str) -> bool {
        person_of(user).is_some() && self.password_hash(user).is_none()
    }

    /// `None` also for a user who has no password.
    pub(crate) fn password_hash(&self, user: &str) -> Option<String> {
        let record: PasswordRecord = table::read(&self.persistent, &password_key(user))?;
        is_own_hash(user, &record.hash).then_some(record.hash)
    }

    /// Returns all users, sorted by name.
    pub(crate) fn users(&self) -> Vec<User> {
        let records = table::list::<UserRecord>(&self.persistent, USERS).into_iter();
        let users = records.map(|(name, record)| User {
            ldap_roles: self
                .is_person(&name)
                .then(|| record.directory.unwrap_or_default().roles),
            roles: record.roles,
            name,
        });
        users.collect()
    }

    /// Returns the permissions of all roles, sorted by role.
    pub(crate) fn grants(&self) -> Vec<Grant> {
        let records = table::list::<RoleRecord>(&self.persistent, ROLES).into_iter();
        let grants = records.flat_map(|(role, record)| {
            record.permissions.into_iter().map(move |permission| Grant {
                role: role.clone(),
                resource: permission.resource,
                action: permission.action,
            })
        });
        grants.collect()
    }

    /// Returns what somebody with these roles may do.
    pub(crate) fn permissions(&self, roles: &[String]) -> Permissions {
        let records = roles
            .iter()
            .filter_map(|role| table::read(&self.persistent, &role_key(role)));
        let permissions = records.flat_map(|record: RoleRecord| record.permissions);
        // A text that a newer version has accepted grants nothing here.
        let known = permissions.filter_map(|it| Permission::parse(&it.resource, &it.action).ok());
        Permissions::new(is_admin(roles), known.collect())
    }

    pub(crate) fn has_admin(&self) -> bool {
        self.users().iter().any(|user| is_admin(&user.roles))
    }

    /// Fails if nobody but `user` is an administrator with a password.
    pub(crate) fn keep_an_admin(&self, user: &str) -> Result<(), AccountError> {
        let mut others = self.users().into_iter().filter(|other| other.name != user);
        if others.any(|other| is_admin(&other.roles) && self.password_hash(&other.name).is_some()) {
            Ok(())
        } else {
            Err(AccountError::LastAdmin(user.to_owned()))
        }
    }
}

pub(crate) fn is_admin(roles: &[String]) -> bool {
    roles.iter().any(|role| role == ADMIN_ROLE)
}

/// Makes the transaction fail if another one changes who is an administrator at the same time. Otherwise two administrators could
/// delete each other, and nobody would be left. Call it before looking at the users.
pub(crate) fn touch_admins(draft: &mut Draft<'_>) {
    let key = role_key(ADMIN_ROLE);
    let record: RoleRecord = draft.read(&key).unwrap_or_default();
    draft.put(key, &record);
}

pub(crate) fn read_user(draft: &mut Draft<'_>, name: &str) -> Result<UserRecord, AccountError> {
    draft
        .read(&user_key(name))
        .ok_or_else(|| AccountError::UserNotFound(name.to_owned()))
}

pub(crate) fn check_name(what: &'static str, name: &str) -> Result<(), AccountError> {
    let fits = (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control) && name.trim() == name;
    if fits { Ok(()) } else { Err(AccountError::BadName(what)) }
}

pub(crate) fn check_room(
    persistent: &Persistent,
    prefix: &str,
    added: usize,
    what: &'static str,
    max: usize,
) -> Result<(), AccountError> {
    if persistent.count(prefix) + added > max {
        Err(full(what, max))
    } else {
        Ok(())
    }
}

pub(crate) fn full(what: &'static str, max: usize) -> AccountError {
    AccountError::Full { what, max }
}
