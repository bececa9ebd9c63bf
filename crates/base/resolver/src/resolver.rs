//! The table of names, and waiting for their lookups.

use crate::name::{Cause, DOUBT, Name, SLOW};
use crate::service::{NameService, System};
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

/// The most lookups of one resolver that run at once. Further ones wait in a queue.
const THREADS_MAX: usize = 16;

/// How long a resolver keeps what it knows.
#[derive(Clone, Copy)]
pub(crate) struct Retention {
    /// A name that nobody asks for.
    unused: Duration,
    /// The answer for a name that the name servers deny.
    denied: Duration,
}

/// A directory or a webhook can be idle for weeks.
pub(crate) const SERVERS: Retention = Retention {
    unused: Duration::from_secs(30 * 24 * 3_600),
    denied: DOUBT,
};
/// The callers of an instance cannot resolve its deleted name either, so its health check must fail soon.
pub(crate) const INSTANCES: Retention = Retention {
    unused: Duration::from_secs(300),
    denied: Duration::from_secs(30),
};

static SHARED: LazyLock<Resolver> = LazyLock::new(|| Resolver::new(Arc::new(System::new(THREADS_MAX)), SERVERS));

/// Resolves host names. A host is a name, or an IP address with or without brackets. Clones share what they know.
#[derive(Clone)]
pub struct Resolver {
    shared: Arc<Shared>,
    proves_peer: bool,
}

struct Shared {
    service: Arc<dyn NameService>,
    retention: Retention,
    names: Mutex<HashMap<String, Name>>,
    concealed: Mutex<HashSet<String>>,
    /// Notified when any lookup has ended.
    answered: Notify,
}

/// Why a host has no address. The text leaves out the host, which can be part of a secret URL.
#[derive(Debug, thiserror::Error)]
pub enum LookupError {
    /// The egress allowlist does not have the host.
    #[error(transparent)]
    Denied(io::Error),
    #[error("cannot resolve the host name: {cause}")]
    Unresolved {
        cause: Cause,
        /// For how long lookups have brought no address.
        lasts: Duration,
    },
}

/// A name whose lookups have failed, were slow or were wrong in the last minute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trouble {
    /// `None` for a [concealed](Resolver::conceal) name.
    pub name: Option<String>,
    pub cause: Cause,
    /// The address that is used meanwhile. `None`: the host cannot be reached.
    pub address: Option<IpAddr>,
}

impl Resolver {
    /// Returns the resolver of this process for the servers that an operator has named.
    pub fn shared() -> &'static Self {
        &SHARED
    }

    /// Creates a resolver for the hosts of instances. Whoever registers can choose those, so they must not delay other lookups.
    pub fn for_instances() -> Self {
        Self::new(Arc::new(System::new(THREADS_MAX)), INSTANCES)
    }

    pub(crate) fn new(service: Arc<dyn NameService>, retention: Retention) -> Self {
        let shared = Arc::new(Shared {
            service,
            retention,
            names: Mutex::default(),
            concealed: Mutex::default(),
            answered: Notify::new(),
        });
        Self {
            shared,
            proves_peer: false,
        }
    }

    /// Returns a clone for a caller that says whether its handshake proves the peer, as TLS does. Only then does it get the address
    /// that has worked for a deleted name. Any other caller would send its credentials to whoever has that address by now.
    #[must_use]
    pub fn proving_peer(&self, proves_peer: bool) -> Self {
        let shared = Arc::clone(&self.shared);
        Self { shared, proves_peer }
    }

    /// Looks up `host`. Returns the newest answer, or without one the address that has worked. The list is never empty.
    ///
    /// # Errors
    /// The host is not allowed, or no address is known.
    pub async fn addresses(&self, host: &str) -> Result<Vec<IpAddr>, LookupError> {
        let asked = Instant::now();
        self.find(host, Duration::ZERO, |name| {
            name.worth_waiting_until(self.proves_peer, asked)
        })
        .await
    }

    /// As [`Resolver::addresses`], for frequent callers. An answer serves for `age_max`, and is then renewed in the background. The wait
    /// for the first answer ends after [`SLOW`].
    ///
    /// # Errors
    /// The host is not allowed, or no address is known.
    pub async fn cached_addresses(&self, host: &str, age_max: Duration) -> Result<Vec<IpAddr>, LookupError> {
        let wait_until = |name: &Name| name.running.filter(|_| !name.has_address()).map(|began| began + SLOW);
        self.find(host, age_max, wait_until).await
    }

    async fn find(
        &self,
        host: &str,
        age_max: Duration,
        wait_until: impl FnOnce(&Name) -> Option<Instant>,
    ) -> Result<Vec<IpAddr>, LookupError> {
        muster_egress::check(host).map_err(LookupError::Denied)?;
        if let Some(address) = literal(host) {
            return Ok(vec![address]);
        }
        self.with(host, |name| name.has_proving_caller |= self.proves_peer);
        self.start_lookup(host, age_max);
        if let (Some(began), Some(deadline)) = self.with(host, |name| (name.running, wait_until(name))) {
            // After the deadline, the lookup goes on for the next caller.
            let _ = tokio::time::timeout_at(deadline, self.lookup_ended(host, began)).await;
        }
        self.with(host, |name| match name.fallback(self.proves_peer) {
            _ if !name.answer.is_empty() => Ok(name.answer.clone()),
            Some(address) => Ok(vec![address]),
            None => Err(LookupError::Unresolved {
                cause: name.failure(),
                lasts: name.unanswered_for(Instant::now()),
            }),
        })
    }

    /// Starts a lookup of `host` and does not wait for it, unless the last one is younger than `age_max`.
    pub fn refresh(&self, host: &str, age_max: Duration) {
        if literal(host).is_none() && muster_egress::check(host).is_ok() {
            self.start_lookup(host, age_max);
        }
    }

    fn start_lookup(&self, host: &str, age_max: Duration) {
        if !self.with(host, |name| name.begin_lookup(age_max, Instant::now())) {
            return;
        }
        let (resolver, own) = (self.clone(), host.to_owned());
        let on_answer = move |answer| {
            let deleted_after = resolver.shared.retention.denied;
            resolver.with(&own, |name| name.end_lookup(answer, deleted_after, Instant::now()));
            resolver.shared.answered.notify_waiters();
        };
        self.shared.service.look_up(host.to_owned(), Box::new(on_answer));
    }

    async fn lookup_ended(&self, host: &str, began: Instant) {
        loop {
            let answered = self.shared.answered.notified();
            if self.with(host, |name| name.running != Some(began)) {
                return;
            }
            answered.await;
        }
    }

    fn with<T>(&self, host: &str, visit: impl FnOnce(&mut Name) -> T) -> T {
        let mut names = self.shared.names.lock();
        if let Some(name) = names.get_mut(host) {
            return visit(name);
        }
        let now = Instant::now();
        // Only before the table grows, so that a new name costs constant time on average.
        if names.len() == names.capacity() {
            names.retain(|_, name| name.running.is_some() || now < name.used + self.shared.retention.unused);
        }
        visit(names.entry(host.to_owned()).or_insert_with(|| Name::new(now)))
    }

    /// Returns the address at which the name `host` was last reached, unless this caller may not use it.
    pub fn working_address(&self, host: &str) -> Option<IpAddr> {
        self.shared.names.lock().get(host)?.fallback(self.proves_peer)
    }

    /// Notes that the name `host` was reached at `address`, in this run of the process or in an earlier one.
    pub fn note_working(&self, host: &str, address: IpAddr) {
        if literal(host).is_none() {
            self.with(host, |name| name.note_working(address));
        }
    }

    /// Returns the address at which each name was last reached, except for concealed names and addresses that no caller may use.
    pub fn working_addresses(&self) -> BTreeMap<String, IpAddr> {
        let (names, concealed) = (self.shared.names.lock(), self.shared.concealed.lock());
        let public = names.iter().filter(|(host, _)| !concealed.contains(*host));
        public
            .filter_map(|(host, name)| Some((host.clone(), name.address_in_use()?)))
            .collect()
    }

    /// Returns the names that DNS has trouble with, in alphabetical order.
    pub fn troubles(&self) -> Vec<Trouble> {
        let (names, concealed, now) = (self.shared.names.lock(), self.shared.concealed.lock(), Instant::now());
        let trouble = |(host, name): (&String, &Name)| {
            let cause = name.trouble(now)?;
            let is_public = !concealed.contains(host);
            Some(Trouble {
                name: is_public.then(|| host.clone()),
                cause,
                address: name.address_in_use().or(name.answer.first().copied()),
            })
        };
        let mut troubles: Vec<_> = names.iter().filter_map(trouble).collect();
        troubles.sort_by(|one, other| one.name.cmp(&other.name));
        troubles
    }

    /// Keeps `host` out of all reports, because it is part of a secret URL.
    pub fn conceal(&self, host: &str) {
        self.shared.concealed.lock().insert(host.to_owned());
    }
}

/// Splits `host:port`.
pub fn split_port(authority: &str) -> Option<(&str, u16)> {
    let (host, port) = authority.rsplit_once(':')?;
    Some((host, port.parse().ok()?))
}

fn literal(host: &str) -> Option<IpAddr> {
    let unbracketed = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    unbracketed.unwrap_or(host).parse().ok()
}
