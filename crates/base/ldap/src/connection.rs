//! A connection to one server, and the operations on it.

use crate::config::{Config, Server};
use crate::entry::{Entry, IDS, LOCKS, UID};
use crate::error::Error;
use crate::filters::{self, Members};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Fuse, join_all};
use ldap3::{Ldap, LdapConnAsync, LdapConnSettings, Scope, SearchEntry, SearchOptions, SearchResult, StdStream};
use muster_resolver::{ConnectError, Resolver};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;

/// Each address of a server has the whole timeout. A name with many silent addresses must still leave time for the next server.
const TIMEOUTS_PER_SERVER: u32 = 3;

const SUCCESS: u32 = 0;
const SIZE_LIMIT_EXCEEDED: u32 = 4;
const INVALID_CREDENTIALS: u32 = 49;
/// The results of a bind that concern the account: constraintViolation, inappropriateAuthentication, invalidCredentials,
/// insufficientAccessRights and unwillingToPerform. Servers differ in which one means "locked".
const BIND_REFUSALS: [u32; 5] = [19, 48, 49, 50, 53];
/// The results of a search for an entry that this server does not have: referral, noSuchObject and invalidDNSyntax.
const NO_SUCH_ENTRY: [u32; 3] = [10, 32, 34];
/// Asks for no attributes (RFC 4511, 4.5.1.8).
const NO_ATTRIBUTES: [&str; 1] = ["1.1"];
/// The results for a filter that the server cannot evaluate: unavailableCriticalExtension, inappropriateMatching and unwillingToPerform.
const UNSUPPORTED: [u32; 3] = [12, 18, 53];

/// A connection that is bound as the account for searches. Dropping it closes it. Do not use it after an error.
pub struct Connection<'d> {
    config: &'d Config,
    /// Set when an operation fails, so that the next connection prefers another server.
    has_failed: &'d AtomicBool,
    ldap: Ldap,
    /// Nested, until the server refuses such a search. Its root DSE would not tell: a proxy for Active Directory shows its own.
    members: Members,
    /// Reads and writes the socket. It runs only during an operation, so a connection needs no task.
    driver: Fuse<BoxFuture<'static, ()>>,
}

impl<'d> Connection<'d> {
    pub(crate) async fn open(
        config: &'d Config,
        tls: &Arc<ClientConfig>,
        server: &Server,
        has_failed: &'d AtomicBool,
    ) -> Result<Self, Error> {
        let resolver = Resolver::shared().proving_peer(server.is_ldaps || !config.plaintext);
        // The lookup does not count against the timeout.
        let answer = resolver.addresses(&server.host).await;
        // It includes the bind, because without TLS only that shows whether an address is silent.
        let handshake = |stream| async move {
            match bounded(config.timeout, Self::over(stream, config, tls, server, has_failed)).await {
                // No other address gets a refused password, because a few failures can lock the account.
                refused @ Err(Error::SearchPassword(_)) => Ok(refused),
                opened => opened.map(Ok),
            }
        };
        let opening = async {
            let answer = answer.map_err(ConnectError::Lookup)?;
            let connecting = resolver.connect_at(&server.host, &answer, server.port, config.timeout, handshake);
            connecting.await?
        };
        let opened = bounded(config.timeout * TIMEOUTS_PER_SERVER, opening).await;
        has_failed.store(opened.is_err(), Ordering::Relaxed);
        opened
    }

    async fn over(
        stream: TcpStream,
        config: &'d Config,
        tls: &Arc<ClientConfig>,
        server: &Server,
        has_failed: &'d AtomicBool,
    ) -> Result<Self, Error> {
        let settings = LdapConnSettings::new()
            .set_std_stream(StdStream::Tcp(stream.into_std()?))
            .set_config(Arc::clone(tls))
            .set_starttls(!config.plaintext);
        let (driver, ldap) = LdapConnAsync::with_settings(settings, &server.to_string()).await?;
        let mut connection = Self {
            config,
            has_failed,
            ldap,
            members: Members::Nested,
            // If it ends, the waiting operation fails.
            driver: driver.drive().map(drop).boxed().fuse(),
        };
        connection.bind_for_searches().await?;
        Ok(connection)
    }

    /// Returns the person with this name. `None` if no entry matches, or if several do.
    ///
    /// # Errors
    /// The server has not answered, or has refused the search.
    pub async fn find(&mut self, name: &str) -> Result<Option<Entry>, Error> {
        let (config, mut ldap) = (self.config, self.ldap.clone());
        let filter = filters::person(&config.user_attribute, name, config.filter.as_deref());
        let attributes = [&[config.user_attribute.as_str(), UID][..], &LOCKS, &IDS].concat();
        self.run(async {
            ldap.with_search_options(SearchOptions::new().sizelimit(2));
            let SearchResult(mut found, result) = ldap
                .search(&config.base_dn, Scope::Subtree, &filter, attributes)
                .await?;
            match result.rc {
                SUCCESS if found.len() == 1 => {
                    let entry = SearchEntry::construct(found.remove(0));
                    Ok(Some(Entry::new(entry, &config.user_attribute)))
                }
                SUCCESS | SIZE_LIMIT_EXCEEDED => Ok(None),
                _ => Err(Error::refused("the search below ldap.base_dn", &result)),
            }
        })
        .await
    }

    /// Whether the directory accepts this password for the person. After `false`, the connection is anonymous.
    ///
    /// # Errors
    /// The server has not answered, or cannot check passwords now.
    pub async fn verify(&mut self, person: &Entry, password: &str) -> Result<bool, Error> {
        // A server that is written in C may take a null character for the end of the password.
        if person.dn.is_empty() || password.is_empty() || password.contains('\0') {
            return Ok(false);
        }
        let mut ldap = self.ldap.clone();
        let binding = async {
            let result = ldap.simple_bind(&person.dn, password).await?;
            match result.rc {
                SUCCESS => Ok(true),
                code if BIND_REFUSALS.contains(&code) => Ok(false),
                _ => Err(Error::refused("the bind as a person", &result)),
            }
        };
        let is_right = self.run(binding).await?;
        if is_right {
            self.bind_for_searches().await?;
        }
        Ok(is_right)
    }

    /// Returns those of [`Config::groups`] that have the person as a member. `name` is the one that the person is found by.
    ///
    /// # Errors
    /// The server has not answered, or has refused a search. A group that does not exist has no members.
    pub async fn groups_of(&mut self, person: &Entry, name: &str) -> Result<Vec<&'d str>, Error> {
        let (groups, ldap) = (&self.config.groups, self.ldap.clone());
        let filter = |members| filters::group_with(&person.dn, person.uid(name), members);
        let members = self.members;
        let searching = async {
            match matching(&ldap, groups, &filter(members)).await {
                Err(Error::UnsupportedFilter(_)) if members == Members::Nested => {
                    let found = matching(&ldap, groups, &filter(Members::Direct)).await?;
                    Ok((found, Members::Direct))
                }
                found => Ok((found?, members)),
            }
        };
        let (found, members) = self.run(searching).await?;
        self.members = members;
        Ok(found)
    }

    /// Checks that the search for people finds anybody. Otherwise a person who is not found need not have been removed.
    ///
    /// # Errors
    /// The server has not answered, has refused the search, or shows nobody.
    pub async fn check_people(&mut self) -> Result<(), Error> {
        self.any_person().await.map(drop)
    }

    async fn any_person(&mut self) -> Result<Entry, Error> {
        let (config, mut ldap) = (self.config, self.ldap.clone());
        let anybody = format!(
            "(&({}=*){})",
            config.user_attribute,
            config.filter.as_deref().unwrap_or_default()
        );
        let searching = async {
            ldap.with_search_options(SearchOptions::new().sizelimit(1));
            let SearchResult(mut found, result) = ldap
                .search(
                    &config.base_dn,
                    Scope::Subtree,
                    &anybody,
                    [config.user_attribute.as_str(), UID],
                )
                .await?;
            match result.rc {
                SUCCESS | SIZE_LIMIT_EXCEEDED => Ok(found.pop().map(SearchEntry::construct)),
                _ => Err(Error::refused("the search below ldap.base_dn", &result)),
            }
        };
        match self.run(searching).await? {
            Some(found) => Ok(Entry::new(found, &config.user_attribute)),
            None => Err(Error::Other(format!(
                "no visible entry below ldap.base_dn matches {anybody}"
            ))),
        }
    }

    /// Makes the requests of a login for some person, except the bind with that person's password. Also checks that all groups exist.
    pub(crate) async fn check(&mut self) -> Result<(), Error> {
        let person = self.any_person().await?;
        let Some(name) = person.names.first() else {
            return Err(Error::Other(format!(
                "ldap.user_attribute of {} cannot be read",
                person.dn
            )));
        };
        self.find(name).await?;
        self.bind_for_searches().await?;
        self.groups_of(&person, name).await?;
        for group in &self.config.groups {
            if !self.run(matches(self.ldap.clone(), group, filters::ANY)).await? {
                return Err(Error::Other(format!("the group {group} of ldap.roles is not visible")));
            }
        }
        // A single group may be empty on purpose.
        let (groups, ldap) = (&self.config.groups, self.ldap.clone());
        let with_members = self.run(matching(&ldap, groups, filters::WITH_MEMBERS)).await?;
        if with_members.is_empty() && !groups.is_empty() {
            let text = "no group of ldap.roles shows a member: check that ldap.bind_dn may read member, uniqueMember or memberUid";
            return Err(Error::Other(text.to_owned()));
        }
        Ok(())
    }

    async fn bind_for_searches(&mut self) -> Result<(), Error> {
        let (account, mut ldap) = (self.config.account.as_ref(), self.ldap.clone());
        let (what, dn, password) = match account {
            Some(account) => ("the bind as ldap.bind_dn", &*account.dn, &*account.password),
            None => ("the anonymous bind", "", ""),
        };
        self.run(async {
            let result = ldap.simple_bind(dn, password).await?;
            match result.rc {
                SUCCESS => Ok(()),
                INVALID_CREDENTIALS if account.is_some() => {
                    Err(Error::SearchPassword(Error::refused(what, &result).to_string()))
                }
                _ => Err(Error::refused(what, &result)),
            }
        })
        .await
    }

    async fn run<T>(&mut self, operation: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let driver = &mut self.driver;
        let driven = async {
            tokio::pin!(operation);
            tokio::select! {
                done = &mut operation => done,
                () = driver => operation.await,
            }
        };
        let done = bounded(self.config.timeout, driven).await;
        done.inspect_err(|_| self.has_failed.store(true, Ordering::Relaxed))
    }
}

/// Returns those of `groups` that match `filter`. It awaits all answers also after a refusal, so the connection stays usable.
async fn matching<'g>(ldap: &Ldap, groups: &'g [String], filter: &str) -> Result<Vec<&'g str>, Error> {
    let mut searches = Vec::new();
    for group in groups {
        searches.push(matches(ldap.clone(), group, filter));
    }
    let answers = join_all(searches).await;
    let mut found = Vec::new();
    for (group, answer) in groups.iter().zip(answers) {
        if answer? {
            found.push(group.as_str());
        }
    }
    Ok(found)
}

/// Whether the entry `dn` exists and matches `filter`.
async fn matches(mut ldap: Ldap, dn: &str, filter: &str) -> Result<bool, Error> {
    let SearchResult(found, result) = ldap.search(dn, Scope::Base, filter, NO_ATTRIBUTES).await?;
    let refusal = || Error::refused(&format!("the search for the group {dn}"), &result);
    match result.rc {
        SUCCESS => Ok(!found.is_empty()),
        code if NO_SUCH_ENTRY.contains(&code) => Ok(false),
        code if UNSUPPORTED.contains(&code) => Err(Error::UnsupportedFilter(refusal().to_string())),
        _ => Err(refusal()),
    }
}

/// Limits the time of `work`. Also catches the panics with which `ldap3` answers a malformed message.
async fn bounded<T>(within: Duration, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    match tokio::time::timeout(within, AssertUnwindSafe(work).catch_unwind()).await {
        Ok(Ok(done)) => done,
        Ok(Err(_)) => Err(Error::Other("the answer is not valid LDAP".to_owned())),
        Err(_) => Err(Error::Other(format!("no answer within {} ms", within.as_millis()))),
    }
}
