//! Changes users, roles and permissions on behalf of a caller, and records who did it.
//!
//! Only administrators may do this, in every mode: otherwise anybody could prepare an account for the time when access control is
//! enforced.

use crate::accounts::{Grant, ImportedUser, User, read_user};
use crate::auth::Auth;
use crate::authorizations::Authorization;
use crate::people::NO_PASSWORD;
use crate::records::{UserRecord, user_key};
use crate::rotation::{NewPassword, OldLogins, end_all_logins};
use crate::{AccountError, AuditEvent, Outcome, table};
use muster_model::{AuditAction, Caller, Principal};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

/// Who changes something, and until when it must be done.
#[derive(Clone, Debug)]
pub struct Request {
    /// From [`Auth::identify`], which does not depend on the mode.
    pub caller: Arc<Caller>,
    pub source: IpAddr,
    pub deadline: Instant,
}

impl Request {
    pub(crate) fn by_admin(&self) -> Result<(), AccountError> {
        if self.caller.permissions.is_admin() {
            Ok(())
        } else {
            Err(AccountError::Denied)
        }
    }
}

impl Auth {
    /// Refuses everybody but an administrator, in every mode, and records the refusal of `action`.
    ///
    /// # Errors
    /// [`AccountError::Denied`].
    pub fn check_admin(&self, request: &Request, action: AuditAction) -> Result<(), AccountError> {
        let checked = request.by_admin();
        checked.or_else(|denied| self.recorded(request, action, String::new(), Err(denied)))
    }

    /// Returns all users, sorted by name.
    ///
    /// # Errors
    /// [`AccountError::Denied`].
    pub fn users(&self, request: &Request) -> Result<Vec<User>, AccountError> {
        self.check_admin(request, AuditAction::ListUsers)?;
        Ok(self.inner.accounts.users())
    }

    pub fn has_user(&self, name: &str) -> bool {
        self.inner.accounts.user(name).is_some()
    }

    /// Whether the user exists and can log in with a password.
    pub fn has_password(&self, user: &str) -> bool {
        self.inner.accounts.password_hash(user).is_some()
    }

    /// Returns the permissions of all roles, sorted by role.
    ///
    /// # Errors
    /// [`AccountError::Denied`].
    pub fn grants(&self, request: &Request) -> Result<Vec<Grant>, AccountError> {
        self.check_admin(request, AuditAction::ListPermissions)?;
        Ok(self.inner.accounts.grants())
    }

    /// Returns the names of the users, and of the roles, that were written after this position of the log.
    pub fn changed_after(&self, revision: u64) -> [Vec<String>; 2] {
        let names = |start: &str| -> Vec<_> {
            let changed = self
                .inner
                .accounts
                .persistent
                .values(start)
                .into_iter()
                .filter(|(_, it)| it.revision > revision);
            changed.map(|(key, _)| key[start.len()..].to_owned()).collect()
        };
        [
            [names(crate::records::USERS), names(crate::records::PASSWORDS)].concat(),
            names(crate::records::ROLES),
        ]
    }

    /// Creates a user without roles.
    pub async fn create_user(&self, request: &Request, name: &str, password: &str) -> Result<(), AccountError> {
        let created = async {
            request.by_admin()?;
            self.check_not_of_person(name, request.deadline).await?;
            let hash = self.hash_for(name, password, request.deadline).await?;
            let now_ms = self.inner.clock.trusted_ms();
            self.inner
                .accounts
                .create_user(name, hash, &[], now_ms, request.deadline)
                .await
        };
        self.recorded(request, AuditAction::CreateUser, name.to_owned(), created.await)
    }

    /// Creates a user with these roles, or gives a user exactly these roles. A user keeps the password if the new one is empty. All is
    /// changed or nothing.
    pub async fn save_user(
        &self,
        request: &Request,
        name: &str,
        is_new: bool,
        (password, old_logins): (&str, OldLogins),
        roles: &[String],
    ) -> Result<(), AccountError> {
        let has_password = is_new || !password.is_empty();
        let saved = async {
            request.by_admin()?;
            let (accounts, deadline) = (&self.inner.accounts, request.deadline);
            if is_new {
                self.check_not_of_person(name, deadline).await?;
                let hash = self.hash_for(name, password, deadline).await?;
                let now_ms = self.inner.clock.trusted_ms();
                accounts.create_user(name, hash, roles, now_ms, deadline).await?;
                return Ok(Vec::new());
            }
            let password = match has_password {
                true => Some(self.new_password(name, password, old_logins, deadline).await?),
                false => None,
            };
            accounts.edit_user(name, password, Some(roles), deadline).await
        };
        let action = match (is_new, has_password) {
            (true, _) => AuditAction::CreateUser,
            (false, true) => AuditAction::SetPassword,
            (false, false) => AuditAction::ChangeRoles,
        };
        let held = self.recorded(request, action, name.to_owned(), saved.await)?;
        for role in roles.iter().filter(|role| !held.contains(role)) {
            self.recorded(request, AuditAction::AddRole, format!("{role} to {name}"), Ok(()))?;
        }
        for role in held.iter().filter(|role| !roles.contains(role)) {
            self.recorded(request, AuditAction::RemoveRole, format!("{role} from {name}"), Ok(()))?;
        }
        Ok(())
    }

    /// Creates users whose passwords another system has hashed. Returns the names of those that exist already and stay as they are.
    pub async fn import_users(&self, request: &Request, users: &[ImportedUser]) -> Result<Vec<String>, AccountError> {
        let imported = async {
            request.by_admin()?;
            let set_ms = self.before_tokens_of_nacos();
            self.inner.accounts.import_users(users, set_ms, request.deadline).await
        };
        let names: Vec<_> = users.iter().map(|user| user.name.as_str()).collect();
        self.recorded(request, AuditAction::ImportUsers, names.join(","), imported.await)
    }

    /// Gives an existing user the roles that it has in another system, and with `has_password` also its password.
    pub async fn import_change(
        &self,
        request: &Request,
        user: &ImportedUser,
        has_password: bool,
    ) -> Result<(), AccountError> {
        let imported = async {
            request.by_admin()?;
            let hash = has_password.then_some(user.stored_hash()?.to_owned());
            let password = hash.map(|hash| NewPassword::ending(hash, self.before_tokens_of_nacos()));
            let edited = self
                .inner
                .accounts
                .edit_user(&user.name, password, Some(&user.roles), request.deadline);
            edited.await.map(drop)
        };
        let action = if has_password {
            AuditAction::SetPassword
        } else {
            AuditAction::ChangeRoles
        };
        self.recorded(request, action, user.name.clone(), imported.await)
    }

    /// Sets a new password. All tokens of the user become invalid. Users who have a password may change it.
    pub async fn set_password(&self, request: &Request, name: &str, password: &str) -> Result<(), AccountError> {
        self.change_password(request, name, password, OldLogins::End).await
    }

    /// Ends the old passwords of a user, and their tokens. Does nothing if there are none.
    pub async fn end_old_logins(&self, request: &Request, name: &str) -> Result<(), AccountError> {
        let ended = async {
            self.check_owner(request, name)?;
            table::change(&self.inner.accounts.persistent, request.deadline, |draft| {
                let mut user = read_user(draft, name)?;
                if !std::mem::take(&mut user.kept).is_empty() {
                    draft.put(user_key(name), &user);
                }
                Ok(())
            })
            .await
        };
        self.recorded(request, AuditAction::EndLogins, name.to_owned(), ended.await)
    }

    /// As [`Auth::set_password`], with a choice of what becomes of the logins.
    pub async fn change_password(
        &self,
        request: &Request,
        name: &str,
        password: &str,
        old_logins: OldLogins,
    ) -> Result<(), AccountError> {
        let set = async {
            self.check_owner(request, name)?;
            let password = self.new_password(name, password, old_logins, request.deadline).await?;
            let edited = self
                .inner
                .accounts
                .edit_user(name, Some(password), None, request.deadline);
            edited.await.map(drop)
        };
        let resource = match old_logins {
            OldLogins::Keep(_) => format!("{name}, keeping its logins"),
            OldLogins::End | OldLogins::EndIfChanged => name.to_owned(),
        };
        self.recorded(request, AuditAction::SetPassword, resource, set.await)
    }

    /// Refuses everybody but an administrator, and the user `name` with its current password.
    ///
    /// # Errors
    /// [`AccountError::Denied`].
    pub fn check_owner(&self, request: &Request, name: &str) -> Result<(), AccountError> {
        let accounts = &self.inner.accounts;
        let is_own = match &request.caller.principal {
            // Whoever has only an old password must not get one that outlasts it.
            Principal::Login(login) => {
                let is_current = |user: UserRecord| user.password_set_ms == login.password_set_ms;
                *login.user == *name && accounts.user(name).is_some_and(is_current)
            }
            other => other.user() == Some(name),
        };
        // A person of the directory must not get a password that outlasts their account there.
        match is_own && accounts.password_hash(name).is_some() {
            true => Ok(()),
            false => request.by_admin(),
        }
    }

    /// Deletes a user. Does nothing if it does not exist.
    pub async fn delete_user(&self, request: &Request, name: &str) -> Result<(), AccountError> {
        let deleted = async {
            request.by_admin()?;
            self.inner.accounts.delete_user(name, request.deadline).await
        };
        self.recorded(request, AuditAction::DeleteUser, name.to_owned(), deleted.await)
    }

    /// Gives a role to a user. A person of the directory can get one before the first login.
    pub async fn add_role(&self, request: &Request, role: &str, user: &str) -> Result<(), AccountError> {
        let added = async {
            request.by_admin()?;
            let (accounts, deadline) = (&self.inner.accounts, request.deadline);
            match accounts.add_role(role, user, deadline).await {
                Err(AccountError::UserNotFound(_)) if self.has_directory() && self.is_person(user) => {
                    if let Some(other) = self.other_spelling(user) {
                        return Err(AccountError::OtherSpelling(other));
                    }
                    let (hash, now_ms) = (NO_PASSWORD.to_owned(), self.inner.clock.trusted_ms());
                    accounts
                        .create_user(user, hash, &[role.to_owned()], now_ms, deadline)
                        .await
                }
                added => added,
            }
        };
        self.recorded(request, AuditAction::AddRole, format!("{role} to {user}"), added.await)
    }

    /// Takes a role from a user. Does nothing if the user lacks it or does not exist. Without a user, deletes the role with its permissions.
    pub async fn remove_role(&self, request: &Request, role: &str, user: Option<&str>) -> Result<(), AccountError> {
        let removed = async {
            request.by_admin()?;
            match user {
                Some(user) => self.inner.accounts.remove_role(role, user, request.deadline).await,
                None => self.inner.accounts.delete_role(role, request.deadline).await,
            }
        };
        let from = user.map_or_else(|| "everybody".to_owned(), str::to_owned);
        self.recorded(
            request,
            AuditAction::RemoveRole,
            format!("{role} from {from}"),
            removed.await,
        )
    }

    /// Adds a permission to a role. Does nothing if the role has it.
    pub async fn add_permission(&self, request: &Request, grant: &Grant) -> Result<(), AccountError> {
        let added = async {
            request.by_admin()?;
            let grants = std::slice::from_ref(grant);
            self.inner
                .accounts
                .add_permissions(&grant.role, grants, request.deadline)
                .await
        };
        self.recorded(request, AuditAction::AddPermission, describe(grant), added.await)
    }

    /// Adds permissions to one role with one write, all or none.
    pub async fn add_permissions(&self, request: &Request, role: &str, grants: &[Grant]) -> Result<(), AccountError> {
        let added = async {
            request.by_admin()?;
            self.inner
                .accounts
                .add_permissions(role, grants, request.deadline)
                .await
        };
        if let Err(error) = added.await {
            return self.recorded(request, AuditAction::ChangePermissions, role.to_owned(), Err(error));
        }
        let record = |grant| self.recorded(request, AuditAction::AddPermission, describe(grant), Ok(()));
        grants.iter().try_for_each(record)
    }

    /// Removes a permission from a role. Does nothing if the role does not have it.
    pub async fn remove_permission(&self, request: &Request, grant: &Grant) -> Result<(), AccountError> {
        let removed = async {
            request.by_admin()?;
            self.inner.accounts.remove_permission(grant, request.deadline).await
        };
        self.recorded(request, AuditAction::RemovePermission, describe(grant), removed.await)
    }

    /// Gives a role exactly these permissions. All are changed or none.
    pub async fn set_permissions(&self, request: &Request, role: &str, grants: &[Grant]) -> Result<(), AccountError> {
        let set = async {
            request.by_admin()?;
            self.inner
                .accounts
                .set_permissions(role, grants, request.deadline)
                .await
        };
        let held = self.recorded(request, AuditAction::ChangePermissions, role.to_owned(), set.await)?;
        for grant in grants.iter().filter(|grant| !held.contains(grant)) {
            self.recorded(request, AuditAction::AddPermission, describe(grant), Ok(()))?;
        }
        for grant in held.iter().filter(|grant| !grants.contains(grant)) {
            self.recorded(request, AuditAction::RemovePermission, describe(grant), Ok(()))?;
        }
        Ok(())
    }

    /// Returns the authorizations that have valid tokens and for which `is_wanted` is true: the newest first, `limit` at most.
    /// Logins, and JSON Web Tokens that clients get for themselves, are not stored, so they are not among them.
    ///
    /// # Errors
    /// [`AccountError::Denied`].
    pub fn authorizations(
        &self,
        request: &Request,
        limit: usize,
        is_wanted: impl Fn(&Authorization) -> bool,
    ) -> Result<Vec<Authorization>, AccountError> {
        self.check_admin(request, AuditAction::ListAuthorizations)?;
        let now = self.inner.clock.trusted_ms() / 1_000;
        Ok(self.inner.accounts.authorizations(now, limit, is_wanted))
    }

    /// Ends an authorization with all its tokens. Does nothing if there is none.
    pub async fn end_authorization(&self, request: &Request, id: &str) -> Result<(), AccountError> {
        let (accounts, now) = (&self.inner.accounts, self.inner.clock.trusted_ms() / 1_000);
        let resource = accounts.authorization(id).map(|held| match held.user.as_str() {
            "" => held.client,
            user => format!("{user} for {}", held.client),
        });
        let ended = async {
            request.by_admin()?;
            accounts.end_authorization(id, now, request.deadline).await
        };
        self.recorded(
            request,
            AuditAction::RevokeToken,
            resource.unwrap_or_default(),
            ended.await,
        )
    }

    /// Lets new keys sign all tokens. Tokens of the old keys stay valid until they expire, refresh tokens for a week at most. With
    /// `ends_others`, all tokens of the old keys end now. Use it if somebody has copied the keys.
    pub async fn rotate_key(&self, request: &Request, ends_others: bool) -> Result<(), AccountError> {
        let rotated = async {
            request.by_admin()?;
            let (inner, now_ms) = (&self.inner, self.inner.clock.trusted_ms());
            // One write for all. Otherwise, a failure could leave some of the old keys, and end the login that could try again.
            table::change(&inner.accounts.persistent, request.deadline, |draft| {
                inner.keyring.replicated.rotate(draft, ends_others, now_ms)?;
                // Without a key, there was no token yet that it could sign.
                if inner.oauth_keys.signer(now_ms).is_some() {
                    inner.oauth_keys.rotate(draft, ends_others, now_ms)?;
                }
                if inner.seal_keys.signer(now_ms).is_some() {
                    let new = inner.seal_keys.rotate(draft, ends_others, now_ms)?;
                    self.hand_secrets_over(draft, &new.secret);
                }
                if ends_others {
                    end_all_logins(draft, now_ms);
                }
                Ok(())
            })
            .await
        };
        let action = if ends_others {
            AuditAction::ReplaceKey
        } else {
            AuditAction::RotateKey
        };
        self.recorded(request, action, String::new(), rotated.await)
    }

    pub(crate) fn recorded<T>(
        &self,
        request: &Request,
        action: AuditAction,
        resource: String,
        outcome: Result<T, AccountError>,
    ) -> Result<T, AccountError> {
        self.record(AuditEvent {
            principal: request.caller.principal.clone(),
            source: Some(request.source),
            action: action.to_string(),
            resource,
            outcome: match &outcome {
                Ok(_) => Outcome::Done,
                // Equal refusals are one event. Anybody can ask for the first administrator again and again.
                Err(AccountError::Denied | AccountError::NoBootstrapToken | AccountError::AdminExists) => {
                    Outcome::Refused
                }
                Err(_) => Outcome::Failed,
            },
        });
        outcome
    }
}

fn describe(grant: &Grant) -> String {
    format!("{} {} to {}", grant.resource, grant.action, grant.role)
}
