//! Whether a request has come with TLS, and the HTTP clients that still do without.

use foldhash::quality::RandomState;
use hyper::header::HeaderMap;
use muster_model::{Access, Action, Principal};
use muster_naming::Context;
use muster_net::tls::stragglers::{PlainClient, RUNS_FOR};
use muster_wire::Form;
use std::hash::BuildHasher;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// Further clients are not listed.
const CLIENTS_MAX: usize = 20_000;
const SERVICE_CHARS_MAX: usize = 128;

/// Which parts of the way of a request have TLS.
#[derive(Clone, Copy)]
pub(crate) struct Encryption {
    /// The connection to this node.
    last_hop: bool,
    /// The connection of the client: that to a named proxy, or else the same.
    pub(crate) first_hop: bool,
}

impl Encryption {
    pub(crate) fn of(has_tls: bool, is_of_named_proxy: bool, headers: &HeaderMap) -> Self {
        let told = is_of_named_proxy.then(|| headers.get("x-forwarded-proto")).flatten();
        Self {
            last_hop: has_tls,
            first_hop: told.map_or(has_tls, |scheme| scheme.as_bytes().starts_with(b"https")),
        }
    }

    pub(crate) fn is_whole(self) -> bool {
        self.first_hop && self.last_hop
    }
}

/// One row for each address, user and service.
pub struct PlainClients {
    /// With the second of the last request.
    by_hash: papaya::HashMap<u64, (PlainClient, AtomicU64), RandomState>,
    hasher: RandomState,
    began: Instant,
    /// The second at which stopped clients were last removed.
    cleaned: AtomicU64,
}

impl PlainClients {
    pub(crate) fn new(began: Instant) -> Self {
        Self {
            by_hash: papaya::HashMap::default(),
            hasher: RandomState::default(),
            began,
            cleaned: AtomicU64::new(0),
        }
    }

    /// Notes the sender of a request, unless it does everything with TLS. Allocates only for a new client.
    pub(crate) fn note(&self, context: &Context, form: &Form<'_>, is_plain: bool) {
        let principal = &context.caller.principal;
        if !is_plain && !matches!(principal, Principal::Login(login) if login.is_plain) {
            return;
        }
        let user = match principal {
            Principal::Client(id) => Some(&**id),
            Principal::External(external) => Some(&*external.subject),
            Principal::Bearer(_) => Some(principal.login_parts().map_or("an OAuth2 client", |(user, ..)| user)),
            _ => principal.user(),
        };
        let registers = context.access == Access::Naming(Action::Write);
        let service = registers.then(|| form.optional("serviceName").or_else(|| form.optional("app")));
        let service = service.flatten().map(|name| name.trim_start_matches("DEFAULT_GROUP@@"));
        let key = self.hasher.hash_one((user, context.source, is_plain, service));
        let (clients, second) = (self.by_hash.pin(), self.second_of(context.received));
        if let Some((_, seen)) = clients.get(&key) {
            return seen.store(second, Ordering::Relaxed);
        }
        self.forget_stopped(second);
        if clients.len() < CLIENTS_MAX {
            let client = PlainClient {
                user: user.map(str::to_owned),
                address: context.source,
                is_only_login: !is_plain,
                service: service.map(|name| name.chars().take(SERVICE_CHARS_MAX).collect()),
            };
            clients.insert(key, (client, AtomicU64::new(second)));
        }
    }

    pub fn running(&self, now: Instant) -> Vec<PlainClient> {
        self.forget_stopped(self.second_of(now));
        self.by_hash.pin().values().map(|(client, _)| client.clone()).collect()
    }

    fn second_of(&self, time: Instant) -> u64 {
        time.saturating_duration_since(self.began).as_secs()
    }

    fn forget_stopped(&self, second: u64) {
        if self.cleaned.fetch_max(second, Ordering::Relaxed) < second {
            let runs = |seen: &AtomicU64| second <= seen.load(Ordering::Relaxed) + RUNS_FOR.as_secs();
            self.by_hash.pin().retain(|_, (_, seen)| runs(seen));
        }
    }
}
