//! The clients that this member has seen lately. `running_clients.rs` judges their logins.

use foldhash::quality::RandomState;
use muster_model::{ConnectionId, Login, Principal};
use std::hash::BuildHasher;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

/// An HTTP client counts as running for this time after its last request. The slowest ones, such as Prometheus, ask every minute.
const RUNS_FOR: Duration = Duration::from_secs(90);
/// Further HTTP clients are not listed.
const HTTP_CLIENTS_MAX: usize = 100_000;
/// What is kept of the texts that a client sends, in characters.
const TEXT_CHARS_MAX: usize = 64;
/// The digits at the end of the id of a token that tell it from others.
const ID_DIGITS: usize = 16;

/// What a client says about itself. Nobody has checked it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientInfo {
    /// Tells it from other clients. An HTTP client has the same one at all members.
    pub id: String,
    pub address: String,
    pub app: String,
    pub agent: String,
    pub is_connected: bool,
}

impl ClientInfo {
    /// Describes an HTTP client. Long texts are cut.
    pub fn new(address: &str, app: &str, agent: &str) -> Self {
        let [address, app, agent] = [address, app, agent].map(|text| text.chars().take(TEXT_CHARS_MAX).collect());
        Self {
            address,
            app,
            agent,
            ..Self::default()
        }
    }
}

/// What a client uses its login for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientKind {
    /// It registers, discovers, uses configurations or sends its password.
    Application,
    /// Any other program, such as one that uses the admin API. It can be a command that has ended.
    Tool,
    /// A tool that rotates the password of its own user, or looks who uses the old one. The end of its own old login is no surprise to it.
    Rotator,
}

/// The clients that have a connection to this member.
pub trait ConnectedClients: Send + Sync {
    /// Returns those whose last login is wanted.
    fn with_login(&self, is_wanted: &dyn Fn(&Login) -> bool) -> Vec<(Arc<Login>, ClientInfo)>;

    fn without_tls(&self) -> Vec<PlainConnection>;
}

/// A connection that has no TLS, or whose login had none.
pub struct PlainConnection {
    pub id: ConnectionId,
    pub address: IpAddr,
    pub login: Option<Arc<Login>>,
    pub has_tls: bool,
}

pub(crate) struct RunningClients {
    pub(crate) connected: OnceLock<Weak<dyn ConnectedClients>>,
    /// By a hash of the login.
    pub(crate) of_http: papaya::HashMap<u64, HttpClient, RandomState>,
    /// Not SipHash, which costs each request 900 instructions. A collision only lists two clients as one.
    hasher: RandomState,
    began: Instant,
}

pub(crate) struct HttpClient {
    pub(crate) login: Arc<Login>,
    pub(crate) info: ClientInfo,
    /// The time of its last request, in seconds after `began`.
    seen: AtomicU64,
    pub(crate) refusals: AtomicU64,
    is_application: AtomicBool,
    is_rotator: AtomicBool,
}

impl HttpClient {
    pub(crate) fn kind(&self) -> ClientKind {
        if self.is_application.load(Ordering::Relaxed) {
            ClientKind::Application
        } else if self.is_rotator.load(Ordering::Relaxed) {
            ClientKind::Rotator
        } else {
            ClientKind::Tool
        }
    }
}

impl RunningClients {
    pub(crate) fn new(began: Instant) -> Self {
        Self {
            connected: OnceLock::new(),
            of_http: papaya::HashMap::default(),
            hasher: RandomState::default(),
            began,
        }
    }

    fn second_of(&self, time: Instant) -> u64 {
        time.saturating_duration_since(self.began).as_secs()
    }

    pub(crate) fn runs(&self, client: &HttpClient, now: Instant) -> bool {
        self.second_of(now) <= client.seen.load(Ordering::Relaxed) + RUNS_FOR.as_secs()
    }

    /// Each request with a login takes this path, so it allocates only for a new client.
    pub(crate) fn note(&self, sender: &Principal, request: HttpRequest<'_>, is_refused: bool) {
        let Some((user, password_set_ms, token_id)) = sender.login_parts() else {
            return;
        };
        // Each client has a token of its own. Those that send their password can only be told apart by their addresses.
        let token = &token_id[token_id.len().saturating_sub(ID_DIGITS)..];
        let has_own_token = token.len() == ID_DIGITS;
        let source = (!has_own_token).then_some(request.source);
        let key = match source {
            None => self.hasher.hash_one((token, password_set_ms)),
            Some(source) => self.hasher.hash_one((user, password_set_ms, token, source)),
        };
        let clients = self.of_http.pin();
        let new = |login| HttpClient {
            login,
            info: ClientInfo {
                id: source.map_or_else(|| token.to_owned(), |source| source.to_string()),
                ..(request.describe)()
            },
            seen: AtomicU64::new(0),
            refusals: AtomicU64::new(0),
            is_application: AtomicBool::new(false),
            is_rotator: AtomicBool::new(false),
        };
        let client = match clients.get(&key) {
            Some(known) => known,
            None if clients.len() >= HTTP_CLIENTS_MAX => return,
            None => match sender.login() {
                Some(login) => clients.get_or_insert_with(key, || new(login)),
                None => return,
            },
        };
        client.seen.store(self.second_of(request.received), Ordering::Relaxed);
        match request.kind {
            ClientKind::Application => client.is_application.store(true, Ordering::Relaxed),
            ClientKind::Rotator => client.is_rotator.store(true, Ordering::Relaxed),
            ClientKind::Tool => {}
        }
        if is_refused {
            client.refusals.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// An HTTP request that uses a login.
#[derive(Clone, Copy)]
pub struct HttpRequest<'r> {
    pub kind: ClientKind,
    pub source: IpAddr,
    pub received: Instant,
    pub describe: &'r dyn Fn() -> ClientInfo,
}
