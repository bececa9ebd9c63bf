//! Keeps out the password that Nacos gives all its users `LDAP_<name>`: in imports, in new passwords, and in what earlier releases have copied.

use crate::auth::Auth;
use crate::people::{NO_PASSWORD, is_own_hash, is_shared_login, person_of, user_of};
use crate::records::{PasswordRecord, UserRecord, password_key, user_key};
use crate::{AccountError, ImportedUser, password, table};
use muster_model::NACOS_DEFAULT_PASSWORD;
use muster_runtime::{TaskKind, background};
use std::collections::HashSet;
use std::time::{Duration, Instant};

/// The time for a write, and the pause after one has failed.
const WRITE_WITHIN: Duration = Duration::from_secs(5);

impl ImportedUser {
    /// Whether it stands for a person of Nacos's LDAP directory.
    pub fn is_ldap_row(&self) -> bool {
        person_of(&self.name).is_some()
    }

    /// Whether it logs in with Nacos's default password. Takes as long as a login.
    pub fn has_default_password(&self) -> bool {
        self.stored_hash()
            .is_ok_and(|hash| hash != NO_PASSWORD && password::verify(NACOS_DEFAULT_PASSWORD, Some(hash)))
    }

    pub(crate) fn stored_hash(&self) -> Result<&str, AccountError> {
        match self.is_ldap_row() {
            true => Ok(NO_PASSWORD),
            false => password::check_imported(&self.password_hash).map(|()| &*self.password_hash),
        }
    }
}

impl Auth {
    /// Hashes the new password of a user.
    pub(crate) async fn hash_for(&self, user: &str, password: &str, deadline: Instant) -> Result<String, AccountError> {
        match is_shared_login(user, password) {
            true => Err(AccountError::SharedPassword),
            false => self.hash(password, deadline).await,
        }
    }

    /// Starts the task that removes the shared password from the rows that earlier releases have copied. If somebody has logged in with
    /// it, the tokens of that user end. The task also sees the rows of a restore.
    pub(crate) fn revoke_shared_logins(&self) {
        let (auth, mut changes) = (self.clone(), self.changes());
        let revoking = async move {
            let mut checked = HashSet::new();
            loop {
                if auth.revoke_once(&mut checked).await.is_err() {
                    tokio::time::sleep(WRITE_WITHIN).await;
                } else if changes.changed().await.is_err() {
                    return;
                }
            }
        };
        self.inner
            .tasks
            .spawn_until_shutdown("shared LDAP logins", TaskKind::Contained, revoking);
    }

    /// `checked` has the hashes that are known to belong to other passwords.
    async fn revoke_once(&self, checked: &mut HashSet<String>) -> Result<(), AccountError> {
        let persistent = &self.inner.accounts.persistent;
        let mut others = HashSet::new();
        for (name, held) in table::list::<PasswordRecord>(persistent, &password_key(&user_of(""))) {
            let (user, hash) = (user_of(&name), held.hash.clone());
            let verify = move || password::verify(NACOS_DEFAULT_PASSWORD, Some(&hash));
            let is_copied = password::is_bcrypt(&held.hash);
            let is_unknown = is_own_hash(&user, &held.hash) && !checked.contains(&held.hash);
            let was_used = is_unknown && background(verify).await.map_err(|_| AccountError::Busy)?;
            if !is_copied && !was_used {
                others.insert(held.hash);
                continue;
            }
            let (now_ms, deadline) = (self.inner.clock.trusted_ms(), self.inner.clock.now() + WRITE_WITHIN);
            table::change(persistent, deadline, |draft| {
                let is_same = draft.read(&password_key(&user)).as_ref() == Some(&held);
                if let Some(mut record) = draft.read::<UserRecord>(&user_key(&user)).filter(|_| is_same) {
                    if was_used {
                        record.password_set_ms = now_ms.max(record.password_set_ms + 1);
                    }
                    draft.put(user_key(&user), &record);
                    draft.put(
                        password_key(&user),
                        &PasswordRecord {
                            hash: NO_PASSWORD.to_owned(),
                        },
                    );
                }
                Ok(())
            })
            .await?;
            tracing::warn!(user, was_used, "removed the shared password of an LDAP row of Nacos");
        }
        *checked = others;
        Ok(())
    }
}
