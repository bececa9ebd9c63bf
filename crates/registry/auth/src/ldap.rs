//! What a member knows about the LDAP directory: the settings, the logins that wait, and the latest answers.

use muster_ldap::{Connection, Directory};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// The connections that the logins at one member use at once.
const CONNECTIONS_MAX: usize = 4;
/// The most logins that wait for a connection.
const WAITING_MAX: usize = 10_000;
/// The most right passwords that are remembered, and the most wrong ones. Beyond that all are forgotten.
const REMEMBERED_MAX: usize = 10_000;
/// How long a wrong password is refused without asking again. Many instances of an application send the same old password at once.
const REFUSAL_KEPT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug)]
pub struct LdapConfig {
    pub directory: Arc<Directory>,
    pub roles: Vec<GroupRule>,
    /// How often the directory is asked about the people who have logged in.
    pub check_every: Duration,
    /// How long their logins count without such a check.
    pub offline_max: Duration,
}

/// Gives a role to the members of a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupRule {
    /// The DN.
    pub group: String,
    pub role: String,
}

impl GroupRule {
    /// Parses a rule such as `cn=platform,ou=groups,dc=example -> ROLE_ADMIN`. `None` if a part is missing.
    pub fn parse(text: &str) -> Option<Self> {
        let (group, role) = text.rsplit_once("->")?;
        let [group, role] = [group, role].map(|part| part.trim().to_owned());
        (group.contains('=') && !role.is_empty()).then_some(Self { group, role })
    }
}

/// A password that the directory has accepted.
#[derive(Clone)]
pub(crate) struct Accepted {
    /// Stands for the name and the password. See `Auth::proof`.
    pub(crate) proof: [u8; 32],
    pub(crate) user: String,
    /// The value of the user at that time. It changes when the logins of the user end.
    pub(crate) password_set_ms: u64,
    pub(crate) at: Instant,
}

pub(crate) struct Ldap {
    pub(crate) config: LdapConfig,
    pub(crate) waiting: Semaphore,
    pub(crate) connections: Semaphore,
    /// Held while an operator's check runs.
    pub(crate) checking: tokio::sync::Mutex<()>,
    /// Why the last periodic check has failed.
    pub(crate) check_failure: Mutex<Option<String>>,
    /// The attempts to connect that have failed since the last one that has succeeded.
    failures: AtomicU64,
    /// By the name as it was typed.
    accepted: Mutex<HashMap<String, Accepted>>,
    /// By the proof, with the name that the failure counts for.
    refused: Mutex<HashMap<[u8; 32], (String, Instant)>>,
}

impl Ldap {
    pub(crate) fn new(config: LdapConfig) -> Self {
        Self {
            config,
            waiting: Semaphore::new(WAITING_MAX),
            connections: Semaphore::new(CONNECTIONS_MAX),
            checking: tokio::sync::Mutex::default(),
            check_failure: Mutex::default(),
            failures: AtomicU64::new(0),
            accepted: Mutex::default(),
            refused: Mutex::default(),
        }
    }

    /// Connects, and logs when the directory stops or begins to answer.
    pub(crate) async fn connect(&self) -> Result<Connection<'_>, muster_ldap::Error> {
        let connected = self.config.directory.connect().await;
        match &connected {
            Ok(_) if self.failures.swap(0, Ordering::Relaxed) > 0 => tracing::info!("the LDAP directory answers again"),
            Err(error) if self.failures.fetch_add(1, Ordering::Relaxed) == 0 => {
                tracing::error!(%error, "no server of the LDAP directory can be used");
            }
            _ => {}
        }
        connected
    }

    pub(crate) fn failures(&self) -> u64 {
        self.failures.load(Ordering::Relaxed)
    }

    /// Returns the roles of a member of these groups, sorted.
    pub(crate) fn roles_of(&self, groups: &[&str]) -> Vec<String> {
        let rules = self.config.roles.iter().filter(|rule| groups.contains(&&*rule.group));
        let mut roles: Vec<_> = rules.map(|rule| rule.role.clone()).collect();
        roles.sort();
        roles.dedup();
        roles
    }

    /// Returns the last password that was right for this name.
    pub(crate) fn accepted(&self, name: &str) -> Option<Accepted> {
        self.accepted.lock().get(name).cloned()
    }

    pub(crate) fn accept(&self, name: &str, accepted: Accepted) {
        remember(&self.accepted, name.to_owned(), accepted);
    }

    /// Returns the name that a failure counts for, if the directory has just refused the same name and password.
    pub(crate) fn refused(&self, proof: &[u8; 32], now: Instant) -> Option<String> {
        let (account, at) = self.refused.lock().get(proof).cloned()?;
        (now < at + REFUSAL_KEPT).then_some(account)
    }

    pub(crate) fn refuse(&self, name: &str, proof: [u8; 32], account: &str, now: Instant) {
        remember(&self.refused, proof, (account.to_owned(), now));
        let mut accepted = self.accepted.lock();
        if accepted.get(name).is_some_and(|old| old.proof == proof) {
            accepted.remove(name);
        }
    }
}

fn remember<K: Eq + Hash, V>(map: &Mutex<HashMap<K, V>>, key: K, value: V) {
    let mut map = map.lock();
    if map.len() >= REMEMBERED_MAX {
        map.clear();
    }
    map.insert(key, value);
}
