//! Keeps the users of people in step with the LDAP directory: at each login, and periodically.
//!
//! A user has a [`DirectoryRecord`] from the person's first login on. Each member checks these users
//! by itself, and writes only what has changed. A member that cannot finish a check for too long refuses them until it can. It writes
//! nothing then, so the other members go on, and no token is lost.

use crate::accounts::{ROLES_PER_USER_MAX, check_room};
use crate::auth::Auth;
use crate::ldap::Ldap;
use crate::people::{NO_PASSWORD, is_own_hash, person_of, user_of};
use crate::records::{DirectoryRecord, PasswordRecord, USERS, UserRecord, password_key, user_key};
use crate::users::USERS_MAX;
use crate::{AccountError, AuditEvent, Outcome, metrics, table};
use muster_ldap::{Entry, fold};
use muster_model::{AuditAction, Principal};
use muster_runtime::TaskKind;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::time::{sleep, sleep_until, timeout_at};

/// The time for a write.
const WRITE_WITHIN: Duration = Duration::from_secs(5);
/// The longest pause after a check has failed.
const RETRY_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
enum CheckError {
    #[error(transparent)]
    Directory(#[from] muster_ldap::Error),
    #[error("a change cannot be stored: {0}")]
    Write(#[from] AccountError),
}

/// `roles` is `None` for a person who was removed or locked.
fn record_of(entry_id: &[u8], roles: Option<Vec<String>>) -> DirectoryRecord {
    DirectoryRecord {
        has_ended: roles.is_none(),
        roles: roles.unwrap_or_default(),
        entry_id: entry_id.to_vec(),
    }
}

/// Whether the directory has given the name of a former person to another one. A directory that was rebuilt has other ids too, but its
/// people have not ended.
fn is_successor(former: &DirectoryRecord, entry_id: &[u8]) -> bool {
    former.has_ended && !former.entry_id.is_empty() && !entry_id.is_empty() && former.entry_id != entry_id
}

impl Auth {
    /// Whether people log in through an LDAP directory.
    pub fn has_directory(&self) -> bool {
        self.inner.ldap.is_some()
    }

    /// Whether this is the user of a person of the directory, and not a local one.
    pub fn is_person(&self, user: &str) -> bool {
        self.inner.accounts.is_person(user)
    }

    /// Returns the user as which a person logs in whose name differs from that of `user` only in case or spaces.
    pub(crate) fn other_spelling(&self, user: &str) -> Option<String> {
        let people = table::list::<UserRecord>(&self.inner.accounts.persistent, &user_key(&user_of("")));
        let entered = people.into_iter().filter(|(_, record)| record.directory.is_some());
        entered
            .map(|(name, _)| user_of(&name))
            .find(|other| fold(other) == fold(user))
    }

    /// Refuses a name for a local user that would lock out a person of the directory. While the directory does not answer, only those who
    /// have logged in are known, so that an administrator can still create an account for that emergency.
    pub(crate) async fn check_not_of_person(&self, name: &str, deadline: Instant) -> Result<(), AccountError> {
        let Some(ldap) = self.inner.ldap.as_ref().filter(|_| !self.has_user(name)) else {
            return Ok(());
        };
        let search = Box::pin(async { ldap.connect().await?.find(name).await });
        let deadline = deadline.min(self.inner.clock.now() + WRITE_WITHIN);
        let is_person = match timeout_at(deadline.into(), search).await {
            Ok(Ok(entry)) => entry.is_some(),
            Ok(Err(_)) | Err(_) => self.other_spelling(&user_of(name)).is_some(),
        };
        match is_person || person_of(name).is_some() {
            true => Err(AccountError::NameOfPerson(name.to_owned())),
            false => Ok(()),
        }
    }

    /// Tries the servers of the directory now. Returns each URL with the reason why it cannot serve logins, if there is one.
    pub async fn check_directory(&self, servers: muster_ldap::Servers) -> Vec<(String, Option<String>)> {
        let Some(ldap) = &self.inner.ldap else {
            return Vec::new();
        };
        let _alone = ldap.checking.lock().await;
        let checked = ldap.config.directory.check(servers).await.into_iter();
        let failure = ldap.check_failure.lock().clone();
        let effect = match self.inner.accounts.trusts_directory() {
            true => "",
            false => "; this node refuses all people of the directory until its periodic check succeeds",
        };
        let texts = checked.map(|(server, error)| {
            let last = failure
                .as_ref()
                .map(|why| format!("the last periodic check has failed: {why}"));
            let problem = error.map(|error| error.to_string()).or(last);
            (server.to_string(), problem.map(|problem| problem + effect))
        });
        texts.collect()
    }

    /// Returns the roles that the rules for groups give, and that do not exist. Sorted.
    pub fn unknown_group_roles(&self) -> Vec<String> {
        let rules = self.inner.ldap.iter().flat_map(|ldap| &ldap.config.roles);
        let mut roles: Vec<_> = rules.map(|rule| rule.role.clone()).collect();
        roles.sort();
        roles.dedup();
        roles.retain(|role| !self.inner.accounts.role_exists(role));
        roles
    }

    /// Records that the directory has accepted a person with this entry and these roles from groups. Creates `user` if necessary.
    /// At its first login, it also gets the roles of `others`, which are further spellings of its name.
    ///
    /// Returns the `password_set_ms` of the user, or `None` if the user has a password of its own. Usually nothing has changed, and then
    /// this needs no leader.
    pub(crate) async fn enter_person(
        &self,
        user: &str,
        others: &[String],
        (entry_id, roles): (&[u8], Vec<String>),
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Option<u64>, AccountError> {
        let (accounts, directory) = (&self.inner.accounts, Some(record_of(entry_id, Some(roles))));
        let held = accounts.user(user);
        if let Some(held) = held.as_ref().filter(|held| held.directory == directory) {
            return Ok(Some(held.password_set_ms));
        }
        let deadline = deadline.min(self.inner.clock.now() + WRITE_WITHIN);
        let now_ms = self.inner.clock.trusted_ms();
        let entered = table::change(&accounts.persistent, deadline, |draft| {
            let password: Option<PasswordRecord> = draft.read(&password_key(user));
            if password.is_some_and(|password| is_own_hash(user, &password.hash)) {
                return Ok(None);
            }
            let mut record = match draft.read::<UserRecord>(&user_key(user)) {
                Some(held) if held.directory == directory => return Ok(Some((held, false))),
                Some(held) => held,
                None => {
                    check_room(draft.persistent, USERS, 1, "users", USERS_MAX)?;
                    let hash = NO_PASSWORD.to_owned();
                    draft.put(password_key(user), &PasswordRecord { hash });
                    UserRecord::new(now_ms, Vec::new())
                }
            };
            for other in if record.directory.is_none() { others } else { &[] } {
                let mut more = draft.read::<UserRecord>(&user_key(other)).unwrap_or_default().roles;
                more.retain(|role| !record.roles.contains(role));
                record.roles.append(&mut more);
                record.roles.truncate(ROLES_PER_USER_MAX);
            }
            if record.directory.as_ref().is_some_and(|it| is_successor(it, entry_id)) {
                record.roles.clear();
            }
            record.directory.clone_from(&directory);
            draft.put(user_key(user), &record);
            Ok(Some((record, true)))
        });
        let entered = entered.await?;
        if let Some((record, true)) = &entered {
            let action = if held.is_none() {
                AuditAction::CreateUser
            } else {
                AuditAction::ChangeRoles
            };
            self.record_person_change(user, Some(source), action, record);
        }
        Ok(entered.map(|(record, _)| record.password_set_ms))
    }

    /// Starts the periodic check, if there is a directory.
    pub(crate) fn follow_directory(&self) {
        if !self.has_directory() {
            return;
        }
        let auth = self.clone();
        let following = async move {
            let Some(ldap) = &auth.inner.ldap else { return };
            let mut checked = auth.inner.clock.now();
            loop {
                let mut checking = pin!(auth.check_until_done(ldap));
                checked = match timeout_at((checked + ldap.config.offline_max).into(), &mut checking).await {
                    Ok(begun) => begun,
                    Err(_) => {
                        auth.trust_directory(false);
                        tracing::error!("people of the LDAP directory are refused until they can be checked again");
                        let begun = checking.await;
                        auth.trust_directory(true);
                        tracing::info!("people of the LDAP directory are accepted again");
                        begun
                    }
                };
                sleep_until((checked + ldap.config.check_every).into()).await;
            }
        };
        // Without this task, nobody would lose access.
        self.inner
            .tasks
            .spawn_until_shutdown("LDAP check", TaskKind::Critical, following);
    }

    fn trust_directory(&self, trusts: bool) {
        self.inner.accounts.trusts_directory.store(trusts, Ordering::Relaxed);
        self.inner.changes.send_modify(|count| *count += 1);
    }

    /// Returns when the check that has succeeded began.
    async fn check_until_done(&self, ldap: &Ldap) -> Instant {
        let mut is_first = true;
        loop {
            let begun = self.inner.clock.now();
            let checked = self.check_people(ldap).await;
            metrics::LDAP_CHECK_FAILED.set(checked.is_err().into());
            *ldap.check_failure.lock() = checked.as_ref().err().map(ToString::to_string);
            match checked {
                Ok(()) => return begun,
                Err(error) if is_first => tracing::warn!(%error, "the people of the LDAP directory cannot be checked"),
                Err(_) => {}
            }
            is_first = false;
            sleep(ldap.config.check_every.min(RETRY_AFTER)).await;
        }
    }

    async fn check_people(&self, ldap: &Ldap) -> Result<(), CheckError> {
        let mut connection = ldap.connect().await?;
        connection.check_people().await?;
        let people = table::list::<UserRecord>(&self.inner.accounts.persistent, &user_key(&user_of("")));
        for (name, held) in people {
            if held.directory.as_ref().is_none_or(|directory| directory.has_ended) {
                continue;
            }
            let found = connection.find(&name).await?;
            let roles = match &found {
                Some(entry) if !entry.is_locked(self.inner.clock.trusted_ms()) => {
                    Some(ldap.roles_of(&connection.groups_of(entry, &name).await?))
                }
                _ => None,
            };
            let entry_id = found.as_ref().map_or_default(Entry::id);
            self.update_person(&user_of(&name), &held, (entry_id, roles)).await?;
        }
        Ok(())
    }

    /// Stores what the directory says about a user that was read as `held`: the roles from groups, or `None` if the person was removed or
    /// locked. That ends all tokens of the user.
    pub(crate) async fn update_person(
        &self,
        user: &str,
        held: &UserRecord,
        (found_id, roles): (&[u8], Option<Vec<String>>),
    ) -> Result<(), AccountError> {
        // Only a login changes a known id. Servers that disagree about it would otherwise cause a write at each check.
        let known_id = held.directory.as_ref().map(|it| &it.entry_id[..]);
        let entry_id = known_id.filter(|id| !id.is_empty()).unwrap_or(found_id);
        let (has_ended, directory) = (roles.is_none(), Some(record_of(entry_id, roles)));
        if held.directory == directory {
            return Ok(());
        }
        let (now_ms, deadline) = (self.inner.clock.trusted_ms(), self.inner.clock.now() + WRITE_WITHIN);
        let updated = table::change(&self.inner.accounts.persistent, deadline, |draft| {
            // Another member has been quicker, or the user has become a local one.
            let is_open = |now: &UserRecord| now.password_set_ms == held.password_set_ms && now.directory != directory;
            let Some(mut record) = draft.read(&user_key(user)).filter(is_open) else {
                return Ok(None);
            };
            if has_ended {
                record.password_set_ms = now_ms.max(record.password_set_ms + 1);
            }
            record.directory.clone_from(&directory);
            draft.put(user_key(user), &record);
            Ok(Some(record))
        });
        if let Some(record) = updated.await? {
            let action = if has_ended {
                AuditAction::EndLogins
            } else {
                AuditAction::ChangeRoles
            };
            self.record_person_change(user, None, action, &record);
        }
        Ok(())
    }

    fn record_person_change(&self, user: &str, source: Option<IpAddr>, action: AuditAction, record: &UserRecord) {
        let state = match record.directory.clone().unwrap_or_default() {
            DirectoryRecord { has_ended: true, .. } => "removed or locked in the directory".to_owned(),
            DirectoryRecord { roles, .. } if roles.is_empty() => "no roles from groups".to_owned(),
            DirectoryRecord { roles, .. } => format!("{} from groups", roles.join(",")),
        };
        self.record(AuditEvent {
            principal: Principal::User(user.into()),
            source,
            action: action.to_string(),
            resource: format!("{user}: {state}"),
            outcome: Outcome::Done,
        });
    }
}
