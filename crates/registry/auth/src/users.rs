//! Creates, changes and deletes users.

use crate::AccountError;
use crate::accounts::{
    Accounts, ImportedUser, ROLES_PER_USER_MAX, check_name, check_room, full, is_admin, read_user, touch_admins,
};
use crate::records::{ADMIN_ROLE, PasswordRecord, USERS, UserRecord, password_key, user_key};
use crate::rotation::NewPassword;
use crate::table::{self, Draft};
use std::time::Instant;

pub(crate) const USERS_MAX: usize = 100_000;

impl ImportedUser {
    /// Checks the name, the roles and the hash.
    pub fn check(&self) -> Result<(), AccountError> {
        check_name("user", &self.name)?;
        check_roles(&self.roles)?;
        self.stored_hash().map(drop)
    }
}

impl Accounts {
    pub(crate) async fn create_user(
        &self,
        name: &str,
        hash: String,
        roles: &[String],
        now_ms: u64,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        check_name("user", name)?;
        check_roles(roles)?;
        table::change(&self.persistent, deadline, |draft| {
            if draft.read::<UserRecord>(&user_key(name)).is_some() {
                return Err(AccountError::UserExists(name.to_owned()));
            }
            check_room(draft.persistent, USERS, 1, "users", USERS_MAX)?;
            put_user(draft, name, &hash, now_ms, roles.to_vec());
            Ok(())
        })
        .await
    }

    /// Replaces the password of a user, or all roles, or both at once. Returns the roles that the user had.
    pub(crate) async fn edit_user(
        &self,
        name: &str,
        password: Option<NewPassword>,
        roles: Option<&[String]>,
        deadline: Instant,
    ) -> Result<Vec<String>, AccountError> {
        check_roles(roles.unwrap_or_default())?;
        table::change(&self.persistent, deadline, |draft| {
            let held = read_user(draft, name)?;
            let mut user = held.clone();
            if let Some(roles) = roles {
                if is_admin(&held.roles) && !is_admin(roles) {
                    touch_admins(draft);
                    self.keep_an_admin(name)?;
                }
                user.roles = roles.to_vec();
            }
            if let Some(password) = &password {
                self.replace_password(draft, name, &mut user, password)?;
            }
            if user != held {
                draft.put(user_key(name), &user);
            }
            Ok(held.roles)
        })
        .await
    }

    /// Makes `name` an administrator with this password. Unless `recovers`, only if there is no administrator.
    pub(crate) async fn set_first_admin(
        &self,
        name: &str,
        hash: String,
        recovers: bool,
        now_ms: u64,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            touch_admins(draft);
            if self.has_admin() && !recovers {
                return Err(AccountError::AdminExists);
            }
            let mut held: UserRecord = draft.read(&user_key(name)).unwrap_or_default();
            if !is_admin(&held.roles) {
                held.roles.push(ADMIN_ROLE.to_owned());
            }
            put_user(draft, name, &hash, held.next_set_ms(now_ms), held.roles);
            Ok(())
        })
        .await
    }

    /// Creates users with their roles, as another system has stored them. Returns the names of those that exist already; they stay as
    /// they are.
    pub(crate) async fn import_users(
        &self,
        users: &[ImportedUser],
        now_ms: u64,
        deadline: Instant,
    ) -> Result<Vec<String>, AccountError> {
        users.iter().try_for_each(ImportedUser::check)?;
        table::change(&self.persistent, deadline, |draft| {
            let mut existing = Vec::new();
            for user in users {
                if draft.read::<UserRecord>(&user_key(&user.name)).is_some() {
                    existing.push(user.name.clone());
                } else {
                    put_user(draft, &user.name, user.stored_hash()?, now_ms, user.roles.clone());
                }
            }
            check_room(
                draft.persistent,
                USERS,
                users.len() - existing.len(),
                "users",
                USERS_MAX,
            )?;
            Ok(existing)
        })
        .await
    }

    /// Replaces the hash of a password by another one of the same password.
    pub(crate) async fn rehash(
        &self,
        user: &str,
        old: &str,
        new: String,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            let key = password_key(user);
            if draft.read(&key).is_some_and(|held: PasswordRecord| held.hash == old) {
                draft.put(key, &PasswordRecord { hash: new.clone() });
            }
            Ok(())
        })
        .await
    }

    /// Deletes a user. Does nothing if it does not exist.
    pub(crate) async fn delete_user(&self, name: &str, deadline: Instant) -> Result<(), AccountError> {
        table::change(&self.persistent, deadline, |draft| {
            let Some(held) = draft.read::<UserRecord>(&user_key(name)) else {
                return Ok(());
            };
            if is_admin(&held.roles) {
                touch_admins(draft);
                self.keep_an_admin(name)?;
            }
            draft.delete(user_key(name));
            draft.delete(password_key(name));
            Ok(())
        })
        .await
    }
}

fn check_roles(roles: &[String]) -> Result<(), AccountError> {
    if roles.len() > ROLES_PER_USER_MAX {
        return Err(full("roles of a user", ROLES_PER_USER_MAX));
    }
    roles.iter().try_for_each(|role| check_name("role", role))
}

fn put_user(draft: &mut Draft<'_>, name: &str, hash: &str, password_set_ms: u64, roles: Vec<String>) {
    draft.put(user_key(name), &UserRecord::new(password_set_ms, roles));
    draft.put(password_key(name), &PasswordRecord { hash: hash.to_owned() });
}
