//! Authenticates the sender of a request, and returns what the sender may do. [`Auth`] is the handle that other crates use.

use crate::accounts::Accounts;
use crate::assertion::UsedAssertions;
use crate::attempts::Attempts;
use crate::audit::{Audit, List};
use crate::audit_store;
use crate::client_table::RunningClients;
use crate::hashing::HashPool;
use crate::issuers::{Issuer, IssuerConfig, may_have_new_key};
use crate::keyring::Keyring;
use crate::ldap::{Ldap, LdapConfig};
use crate::password::random;
use crate::provider::Provider;
use crate::records::{UserRecord, concerns_rights};
use crate::secret::{UnsafeTokenSecret, is_by_unsafe_key};
use crate::signing_keys::SigningKeys;
use crate::token::Claims;
use crate::token_cache::{TokenCache, VerifiedToken};
use crate::{
    AuditEntry, AuditEvent, JwtType, LoginError, Outcome, TokenFault, TokenSecret, access_token, jwt, logouts, metrics,
    sealed,
};
use muster_model::{AuditAction, Caller, Login, Networks, Permissions, Principal};
use muster_persistent::{KeysChanged, Persistent};
use muster_runtime::{Clock, TaskKind, Tasks};
use parking_lot::Mutex;
use ring::{digest, hmac};
use serde_json::Value;
use std::collections::HashMap;
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;

/// The most passwords that are remembered. Beyond that all are forgotten, and verified again.
pub(crate) const REMEMBERED_MAX: usize = 100_000;
/// How long to wait for the newest state, if a valid token is newer than the state of this member.
const CATCH_UP: Duration = Duration::from_millis(500);

/// Whether permissions count.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Mode {
    /// Everybody may do everything. Only users, roles and permissions are still protected.
    Open,
    /// As `Open`, and what `Enforced` would refuse is recorded.
    Observe,
    #[default]
    Enforced,
}

#[derive(Clone, Debug)]
pub struct Config {
    pub mode: Mode,
    /// How long a login lasts.
    pub token_ttl: Duration,
    /// Keys that Nacos servers share with this cluster. The first one signs tokens in place of the keys that muster creates.
    /// Tokens of all of them are accepted.
    pub token_secrets: Vec<TokenSecret>,
    /// A key of Nacos whose tokens only [`Auth::client_caller`] accepts, and only during a migration.
    pub unsafe_token_secret: Option<UnsafeTokenSecret>,
    /// The URL of this cluster in the tokens of OAuth2 clients. `None`: the one that a client has used.
    pub issuer: Option<String>,
    /// Whether OAuth2 clients with the grant type `password` can exchange the password of a user for tokens.
    pub password_grant: bool,
    /// The type that the signed tokens of OAuth2 clients name.
    pub jwt_type: JwtType,
    /// Other servers whose tokens are accepted.
    pub issuers: Vec<IssuerConfig>,
    /// The directory at which people without a local user log in.
    pub ldap: Option<LdapConfig>,
    /// The role of the DNS server. It can get permissions although no user has it.
    pub dns_role: Option<String>,
    /// The addresses that many clients share. A client there is not locked out because others have failed to log in.
    pub gateways: Networks,
    /// The file that gets a line for each event.
    pub audit_file: Option<PathBuf>,
    /// The file with the secret for creating the first administrator. `None`: only from this machine.
    pub bootstrap_file: Option<PathBuf>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            mode: Mode::default(),
            // Nacos's default.
            token_ttl: Duration::from_secs(18_000),
            token_secrets: Vec::new(),
            unsafe_token_secret: None,
            issuer: None,
            password_grant: false,
            jwt_type: JwtType::default(),
            issuers: Vec::new(),
            ldap: None,
            dns_role: None,
            gateways: Networks::default(),
            audit_file: None,
            bootstrap_file: None,
        }
    }
}

/// How a request proves who sent it.
#[derive(Clone, Copy)]
pub enum Credentials<'a> {
    None,
    Token(&'a str),
    Password { user: &'a str, password: &'a str },
}

/// Access control. Cheap to clone.
#[derive(Clone)]
pub struct Auth {
    pub(crate) inner: Arc<Inner>,
}

/// The permissions of each combination of roles.
type PermissionsByRoles = HashMap<Vec<String>, Arc<Permissions>>;

pub(crate) struct Inner {
    pub(crate) config: Config,
    pub(crate) clock: Clock,
    pub(crate) tasks: Tasks,
    pub(crate) accounts: Accounts,
    pub(crate) keyring: Keyring,
    pub(crate) oauth_keys: SigningKeys,
    pub(crate) seal_keys: SigningKeys,
    issuers: Vec<Arc<Issuer>>,
    /// The issuers at which people sign in to the console.
    pub(crate) providers: Vec<Provider>,
    pub(crate) ldap: Option<Ldap>,
    pub(crate) hashing: HashPool,
    pub(crate) attempts: Attempts,
    pub(crate) running: RunningClients,
    pub(crate) assertions: UsedAssertions,
    pub(crate) audit: crate::AuditReplica,
    anonymous: Arc<Caller>,
    unrestricted: Arc<Caller>,
    /// Counts the changes of users, roles and permissions.
    pub(crate) changes: watch::Sender<u64>,
    tokens: TokenCache,
    /// The first part is the value of `changes` that they are valid for.
    permissions: Mutex<(u64, PermissionsByRoles)>,
    /// Passwords that were right, by an HMAC of user and password, with the time when the password was set.
    pub(crate) passwords: papaya::HashMap<[u8; 32], u64>,
    /// Chosen secrets of OAuth2 clients that were right, by an HMAC of hash and secret: once, and once for each address.
    pub(crate) secrets: papaya::HashSet<([u8; 32], Option<IpAddr>)>,
    pub(crate) password_key: hmac::Key,
}

impl Auth {
    /// Starts access control over the replicated state.
    ///
    /// # Errors
    /// The audit file cannot be opened.
    pub fn start(config: Config, persistent: Persistent, clock: Clock, tasks: &Tasks) -> io::Result<Self> {
        metrics::init();
        let rules = config.issuers.iter().flat_map(|issuer| &issuer.roles);
        let group_rules = config.ldap.iter().flat_map(|ldap| &ldap.roles);
        let issuers: Vec<_> = config.issuers.iter().cloned().map(Issuer::new).collect();
        let inner = Inner {
            audit: crate::AuditReplica::new(Audit::open(config.audit_file.as_deref(), tasks)?, clock.wall_ms()),
            accounts: Accounts {
                persistent: persistent.clone(),
                external_roles: rules
                    .map(|rule| rule.role.clone())
                    .chain(group_rules.map(|rule| rule.role.clone()))
                    .chain(config.dns_role.clone())
                    .collect(),
                trusts_directory: Arc::new(config.ldap.is_some().into()),
                clock: clock.clone(),
                next_end_ms: Arc::new(u64::MAX.into()),
            },
            keyring: Keyring::new(persistent.clone(), config.token_secrets.clone(), config.token_ttl),
            oauth_keys: access_token::keys(persistent.clone()),
            seal_keys: sealed::keys(persistent.clone()),
            providers: issuers
                .iter()
                .filter_map(|issuer| Provider::new(issuer, &config.gateways))
                .collect(),
            issuers,
            ldap: config.ldap.clone().map(Ldap::new),
            attempts: Attempts::new(config.gateways.clone()),
            running: RunningClients::new(clock.now()),
            assertions: UsedAssertions::default(),
            hashing: HashPool::new(clock.clone(), tasks),
            config,
            clock,
            tasks: tasks.clone(),
            anonymous: Arc::new(Caller::anonymous()),
            unrestricted: Arc::new(Caller::unrestricted()),
            changes: watch::Sender::new(0),
            tokens: TokenCache::default(),
            permissions: Mutex::default(),
            passwords: papaya::HashMap::new(),
            secrets: papaya::HashSet::new(),
            password_key: hmac::Key::new(hmac::HMAC_SHA256, &random::<32>()),
        };
        let auth = Self { inner: Arc::new(inner) };
        auth.follow_changes(&persistent, tasks);
        auth.follow_unsafe_key(tasks);
        auth.follow_issuers(tasks);
        auth.follow_directory();
        auth.follow_logins();
        auth.revoke_shared_logins();
        Ok(auth)
    }

    /// Starts the tasks that keep the public keys of the external issuers up to date.
    fn follow_issuers(&self, tasks: &Tasks) {
        for issuer in &self.inner.issuers {
            let (clock, changes) = (self.inner.clock.clone(), self.inner.changes.clone());
            let following = Arc::clone(issuer).follow(clock, changes);
            tasks.spawn_until_shutdown("external issuer", TaskKind::Contained, following);
        }
    }

    fn follow_changes(&self, persistent: &Persistent, tasks: &Tasks) {
        let mut keys = persistent.watch_keys();
        let changes = self.inner.changes.clone();
        tasks.spawn_until_shutdown("access control changes", TaskKind::Critical, async move {
            loop {
                let concerns_rights = match keys.recv().await {
                    Ok(KeysChanged::These(keys)) => keys.iter().any(|key| concerns_rights(key)),
                    Ok(KeysChanged::All) | Err(RecvError::Lagged(_)) => true,
                    Err(RecvError::Closed) => return,
                };
                if concerns_rights {
                    changes.send_modify(|count| *count += 1);
                }
            }
        });
    }

    pub fn mode(&self) -> Mode {
        self.inner.config.mode
    }

    /// Tells when a user, a role, a permission or a key has changed.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.inner.changes.subscribe()
    }

    /// Returns the sender of a request. With `Open`, everybody may do everything. With `Observe`, a request with wrong
    /// credentials is recorded, and handled like one without credentials. With `Enforced`, it fails, and is recorded unless its
    /// token has only expired.
    ///
    /// # Errors
    /// Those of [`Auth::identify`], if access control is enforced.
    pub async fn caller(
        &self,
        credentials: Credentials<'_>,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Arc<Caller>, LoginError> {
        let user = match credentials {
            Credentials::Password { user, .. } => Some(user),
            Credentials::None | Credentials::Token(_) => None,
        };
        match self.mode() {
            Mode::Open => Ok(self.unrestricted()),
            Mode::Enforced => {
                let identified = self.identify(credentials, source, deadline).await;
                identified.inspect_err(|error| {
                    // Each client sends an expired token at some time, and then logs in again.
                    if *error != LoginError::TokenExpired {
                        self.record_login(user, source, Outcome::Refused, error);
                    }
                })
            }
            Mode::Observe => Ok(match self.identify(credentials, source, deadline).await {
                Ok(caller) => caller,
                Err(error) => {
                    self.record_login(user, source, Outcome::Observed, &error);
                    Arc::clone(&self.inner.anonymous)
                }
            }),
        }
    }

    /// Returns the sender of a request with its permissions, whatever the mode is. Answers from memory, except if it has to check
    /// a password, or if this member does not yet have the state or the key that a token depends on.
    pub async fn identify(
        &self,
        credentials: Credentials<'_>,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Arc<Caller>, LoginError> {
        match credentials {
            Credentials::None => Ok(Arc::clone(&self.inner.anonymous)),
            Credentials::Token(token) => {
                let verified = match self.verified(token) {
                    Err(Unknown::Newer) => {
                        self.catch_up(deadline).await;
                        self.verified(token)
                    }
                    Err(Unknown::External(issuer, fault)) if may_have_new_key(&fault) => {
                        issuer.read_again(self.inner.clock.now(), deadline).await;
                        self.verified(token)
                    }
                    verified => verified,
                };
                match verified {
                    Ok(verified) => self.unless_expired(&verified),
                    Err(Unknown::External(issuer, fault)) => Err(LoginError::ExternalToken {
                        issuer: issuer.url().to_owned(),
                        fault,
                    }),
                    Err(Unknown::Refused | Unknown::Newer) => Err(LoginError::TokenInvalid),
                }
            }
            Credentials::Password { user, password } => {
                let (user, record) = self.check_password(user, password, source, deadline).await?;
                Ok(self.caller_of(&user, &record, "", false))
            }
        }
    }

    /// Waits for the newest state. Without a leader it stays as it is.
    pub(crate) async fn catch_up(&self, deadline: Instant) {
        let until = deadline.min(self.inner.clock.now() + CATCH_UP);
        let _ = self.inner.accounts.persistent.read_barrier(until).await;
    }

    /// Returns the caller behind a token that was verified before, unless it has expired or must be verified again.
    pub(crate) fn still_valid(&self, verified: &VerifiedToken) -> Option<Arc<Caller>> {
        let is_current = verified.at == *self.inner.changes.borrow();
        is_current.then(|| self.unless_expired(verified).ok()).flatten()
    }

    pub(crate) fn anonymous(&self) -> Arc<Caller> {
        Arc::clone(&self.inner.anonymous)
    }

    pub(crate) fn unrestricted(&self) -> Arc<Caller> {
        Arc::clone(&self.inner.unrestricted)
    }

    pub(crate) fn unless_expired(&self, verified: &VerifiedToken) -> Result<Arc<Caller>, LoginError> {
        if verified.expires_ms < self.inner.clock.trusted_ms() {
            return Err(LoginError::TokenExpired);
        }
        Ok(Arc::clone(&verified.caller))
    }

    /// Returns the caller that a token identifies now. `None` if the token was revoked. An expired token is accepted, because
    /// open streams outlive the token that they were opened with.
    pub fn recheck(&self, token: &str) -> Option<Arc<Caller>> {
        self.verified(token).ok().map(|verified| Arc::clone(&verified.caller))
    }

    /// The time to record for a password that the user has had at Nacos already. A later one would revoke the tokens that running
    /// clients have from there.
    pub(crate) fn before_tokens_of_nacos(&self) -> u64 {
        let ttl_ms = self.inner.config.token_ttl.as_millis() as u64;
        self.inner.clock.trusted_ms().saturating_sub(ttl_ms)
    }

    /// Returns what a principal may do as of now. `None` if the user was deleted, if the password of the login has ended, or if the token
    /// was revoked.
    pub fn permissions(&self, principal: &Principal) -> Option<Arc<Permissions>> {
        match principal {
            Principal::User(name) => {
                let record = self.inner.accounts.active_user(name)?;
                Some(self.permissions_of(&record.roles))
            }
            Principal::Login(login) if is_by_unsafe_key(login) => self.permissions_by_unsafe_key(login),
            Principal::Login(login) => {
                let accounts = &self.inner.accounts;
                let record = accounts.active_user(&login.user)?;
                let has_ended =
                    !accounts.accepts(&record, login.password_set_ms) || accounts.is_logged_out(&login.token_id);
                (!has_ended).then(|| self.permissions_of(&record.roles))
            }
            Principal::Bearer(bearer) => self.rights_of(bearer).ok(),
            Principal::External(external) => {
                let mut session = external.session.iter();
                let has_ended = session.any(|session| self.inner.accounts.is_logged_out(&session.token_id));
                (!has_ended).then(|| self.permissions_of(&external.roles))
            }
            Principal::Anonymous | Principal::Client(_) => Some(Arc::new(Permissions::none())),
        }
    }

    /// Returns the roles that a principal has as of now. A login that has ended has none.
    pub fn current_roles(&self, principal: &Principal) -> Vec<String> {
        if self.permissions(principal).is_none() {
            return Vec::new();
        }
        let accounts = &self.inner.accounts;
        let roles = match principal {
            Principal::Anonymous => None,
            // Anybody can forge this token.
            Principal::Login(login) if is_by_unsafe_key(login) => None,
            Principal::Login(login) => accounts.active_user(&login.user).map(|user| user.roles),
            Principal::User(name) => accounts.active_user(name).map(|user| user.roles),
            Principal::Client(id) => accounts.client(id).map(|client| client.roles),
            Principal::External(external) => Some(external.roles.to_vec()),
            Principal::Bearer(bearer) => Some(self.current_roles(&bearer.subject)),
        };
        roles.unwrap_or_default()
    }

    /// Whether a user or a client has this role, or the settings give it to somebody.
    pub fn is_role_given(&self, role: &str) -> bool {
        self.inner.accounts.is_given(role)
    }

    /// Records an event for [`Auth::audit`].
    pub fn record(&self, event: AuditEvent) {
        self.record_in(List::Changes, event);
    }

    /// Records a change of a service, an instance or a configuration. However many there are, [`Auth::audit`] still knows the events of
    /// [`Auth::record`].
    pub fn record_write(&self, event: AuditEvent) {
        self.record_in(List::Writes, event);
    }

    /// Records that a person has logged in or out, and with which tool. The logins of applications are not recorded: there are too many.
    pub fn record_session(&self, user: &str, source: IpAddr, action: AuditAction, tool: &str) {
        let event = AuditEvent {
            principal: Principal::User(user.into()),
            source: Some(source),
            action: action.to_string(),
            resource: tool.to_owned(),
            outcome: Outcome::Done,
        };
        self.record_in(List::Sessions, event);
    }

    pub(crate) fn record_in(&self, list: List, mut event: AuditEvent) {
        metrics::EVENTS.with_label_values(&[event.outcome.as_str()]).inc();
        // Otherwise equal refusals with a new token each would be different ones.
        event.principal = event.principal.with_any_token();
        self.inner.audit.own.record(list, event, self.inner.clock.trusted_ms());
    }

    /// Loads the audit of earlier runs from `folder`, and keeps it there from now on.
    pub async fn keep_audit(&self, disk: Arc<dyn muster_storage::Disk>, folder: PathBuf, tasks: &Tasks) {
        let audit = &self.inner.audit;
        audit_store::start(audit.own.clone(), disk.clone(), folder.clone(), audit_store::OWN, tasks).await;
        audit_store::start(audit.copies.clone(), disk, folder, audit_store::COPIES, tasks).await;
    }

    pub fn audit_replica(&self) -> &crate::AuditReplica {
        &self.inner.audit
    }

    /// The id of the cluster whose logins these are. A cluster below feature level 5 may have none.
    pub fn cluster_id(&self) -> Option<u64> {
        let stored = self
            .inner
            .accounts
            .persistent
            .value(muster_persistent::CLUSTER_ID_KEY)?;
        serde_json::from_slice(&stored.value).ok()
    }

    /// Returns the newest events of this member that `wanted` accepts, newest first.
    pub fn audit(&self, count: usize, wanted: impl Fn(&AuditEntry) -> bool) -> Vec<AuditEntry> {
        self.inner.audit.own.newest(count, wanted)
    }

    pub(crate) fn caller_of(&self, user: &str, record: &UserRecord, token_id: &str, is_plain: bool) -> Arc<Caller> {
        Arc::new(Caller {
            principal: Principal::Login(Arc::new(Login {
                user: user.into(),
                password_set_ms: record.password_set_ms,
                token_id: token_id.into(),
                is_plain,
            })),
            permissions: self.permissions_of(&record.roles),
        })
    }

    /// Returns what somebody with these roles may do.
    pub fn permissions_of(&self, roles: &[String]) -> Arc<Permissions> {
        let now = *self.inner.changes.borrow();
        let mut known = self.inner.permissions.lock();
        if known.0 != now {
            *known = (now, HashMap::new());
        }
        if let Some(permissions) = known.1.get(roles) {
            return Arc::clone(permissions);
        }
        let permissions = Arc::new(self.inner.accounts.permissions(roles));
        known.1.insert(roles.to_vec(), Arc::clone(&permissions));
        permissions
    }

    pub(crate) fn verified(&self, token: &str) -> Result<Arc<VerifiedToken>, Unknown> {
        // A refresh replaces a stored token at any time, so it is looked up for each request.
        if token.starts_with(sealed::ACCESS.start) {
            let (caller, expires) = self.bearer_of(token)?;
            return Ok(VerifiedToken::new(caller, expires, u64::MAX));
        }
        let hash = digest::digest(&digest::SHA256, token.as_bytes());
        let hash: [u8; 32] = hash.as_ref().try_into().expect("SHA-256 has 32 bytes");
        // Read before the state. If the state changes in between, the result counts as outdated and is computed again.
        let at = *self.inner.changes.borrow();
        if let Some(verified) = self.inner.tokens.get(&hash, at) {
            return Ok(verified);
        }
        let (caller, expires) = match self.inner.keyring.verify(token, self.inner.clock.trusted_ms()) {
            Some(claims) => {
                let token_id = logouts::token_id(&claims.sub, token);
                if self.inner.accounts.is_logged_out(&token_id) {
                    return Err(Unknown::Refused);
                }
                let record = self.user_of(&claims)?;
                (
                    self.caller_of(&claims.sub, &record, &token_id, claims.plain),
                    claims.exp,
                )
            }
            None if token.starts_with(sealed::SESSION.start) => self.provider_session(token)?,
            None => match self.external(token) {
                Some(external) => external?,
                None => self.bearer_of(token)?,
            },
        };
        let verified = VerifiedToken::new(caller, expires, at);
        let now_ms = self.inner.clock.trusted_ms();
        self.inner.tokens.insert(hash, Arc::clone(&verified), now_ms);
        Ok(verified)
    }

    /// Returns the sender of a token of an external issuer, and when the token expires, in seconds since the epoch. `None` if the
    /// token names no issuer that is trusted.
    fn external(&self, token: &str) -> Option<Result<(Arc<Caller>, u64), Unknown>> {
        if self.inner.issuers.is_empty() {
            return None;
        }
        let token = jwt::Parts::split(token)?;
        let claims: Value = token.claims()?;
        let named = claims["iss"].as_str()?;
        let issuer = self.inner.issuers.iter().find(|issuer| issuer.url() == named)?;
        let checked = issuer.check(&token, &claims, self.inner.clock.trusted_ms() / 1_000);
        let found = checked.map(|(external, expires)| {
            let permissions = self.permissions_of(&external.roles);
            let principal = Principal::External(Arc::new(external));
            (Arc::new(Caller { principal, permissions }), expires)
        });
        Some(found.map_err(|fault| Unknown::External(Arc::clone(issuer), fault)))
    }

    /// Returns the user that a login token was issued for, if the token was not revoked.
    pub(crate) fn user_of(&self, claims: &Claims) -> Result<UserRecord, Unknown> {
        let accounts = &self.inner.accounts;
        let record = accounts.active_user(&claims.sub).ok_or(Unknown::Newer)?;
        let set_ms = claims.password_set_ms.or_else(|| {
            // A token of Nacos tells only when it ends, and so when it was issued. It belongs to the password of that time.
            let ttl_ms = self.inner.config.token_ttl.as_millis() as u64;
            let issued_ms = claims.exp.saturating_mul(1_000).saturating_sub(ttl_ms);
            let valid = accounts.kept(&record).map(|kept| kept.set_ms);
            let valid = valid.chain([record.password_set_ms]);
            valid.filter(|set_ms| *set_ms <= issued_ms.saturating_add(1_000)).max()
        });
        let set_ms = set_ms.ok_or(Unknown::Refused)?;
        let unknown = match set_ms > record.password_set_ms {
            true => Unknown::Newer,
            false => Unknown::Refused,
        };
        accounts.for_login(record, set_ms).ok_or(unknown)
    }
}

/// Why a token is not accepted.
pub(crate) enum Unknown {
    Refused,
    /// A key of the cluster has signed it, and this member does not know the user, password or client that it was issued for. Either
    /// that was deleted, or this member lags behind.
    Newer,
    /// It names this external issuer, and something is wrong with it.
    External(Arc<Issuer>, TokenFault),
}
