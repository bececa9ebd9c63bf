//! What all requests share: the state of the server, and the stage of the node behind it.

use crate::budget::Budget;
use crate::config::Config;
use crate::cut_off::CutOff;
use crate::document::Document;
use crate::failure::Failure;
use crate::listings::Listings;
use crate::plain_clients::PlainClients;
use crate::redirects::Redirects;
use hyper::header::{HeaderMap, HeaderValue};
use muster_auth::Auth;
use muster_naming::{Naming, Readiness};
use muster_runtime::{Clock, Shutdown};
use muster_standing::Facts;
use serde_json::Value;
use std::ops::Deref;
use std::sync::{Arc, LazyLock};
use std::time::Instant;

/// What stays the same as long as the server runs.
pub struct ServerState {
    pub config: Config,
    pub clock: Clock,
    /// When the node has started.
    pub started: Instant,
    pub listings: Listings,
    pub budget: Budget,
    pub plain_clients: PlainClients,
    pub(crate) cut_off: CutOff,
    pub(crate) redirects: Redirects,
    /// Begins when the node is about to stop, and ends the requests that wait for changes.
    pub stopping: Shutdown,
}

impl ServerState {
    pub(crate) fn new(config: Config, clock: Clock) -> Self {
        Self {
            budget: Budget::new(&config.source_share),
            listings: Listings::new(&config.source_share),
            cut_off: CutOff::new(&config.source_share),
            redirects: Redirects::default(),
            plain_clients: PlainClients::new(clock.now()),
            config,
            started: clock.now(),
            clock,
            stopping: Shutdown::new(),
        }
    }

    /// The scheme of the URL that the sender of a request has used. A proxy can add TLS, or remove it. Like `Host`, its header needs no
    /// trust, because it only shapes the answer to this request.
    pub fn scheme(&self, headers: &HeaderMap) -> &'static str {
        match headers.get("x-forwarded-proto").map(HeaderValue::as_bytes) {
            Some(b"http") => "http",
            Some(b"https") => "https",
            _ if self.config.tls.is_some() => "https",
            _ => "http",
        }
    }
}

/// What the checks of a request need of the node.
pub enum Node {
    /// It loads its state. The naming service, once it exists, knows what the node waits for.
    Starting(Option<Naming>),
    Serving {
        naming: Naming,
        auth: Auth,
    },
}

/// Writes the OpenAPI document.
pub(crate) type WriteDocument = Box<dyn FnOnce() -> Document + Send>;

/// The server while the node starts, or while it serves. A request stays in the stage in which it has arrived.
pub struct Stage {
    server: Arc<ServerState>,
    pub node: Node,
    document: LazyLock<Document, WriteDocument>,
}

impl Deref for Stage {
    type Target = ServerState;

    fn deref(&self) -> &ServerState {
        &self.server
    }
}

impl Stage {
    /// `describe` is called by the first request for the OpenAPI document.
    pub(crate) fn new(server: Arc<ServerState>, node: Node, describe: impl FnOnce() -> Value + Send + 'static) -> Self {
        Self {
            server,
            node,
            document: LazyLock::new(Box::new(|| Document::new(&describe()))),
        }
    }

    pub fn document(&self) -> &Document {
        &self.document
    }

    /// The failure of a request that needs what the node has not loaded yet. It says what the node waits for.
    pub(crate) fn starting(&self) -> Failure {
        Failure::Unavailable {
            status: "STARTING".to_owned(),
            reasons: self.facts().problems(),
        }
    }

    /// The failure of a request that the node does not answer in its standing.
    pub(crate) fn refusal(&self) -> Failure {
        Failure::down(self.facts().problems())
    }

    /// Checks that the node trusts its users and permissions.
    ///
    /// # Errors
    /// [`Failure::Unavailable`].
    pub fn check_current(&self) -> Result<(), Failure> {
        match &self.node {
            Node::Serving { naming, .. } if !naming.conduct().authorizes => Err(self.refusal()),
            _ => Ok(()),
        }
    }

    pub fn readiness(&self) -> Readiness {
        self.facts().into()
    }

    fn facts(&self) -> Facts {
        match &self.node {
            Node::Serving { naming, .. } => naming.standing().facts(),
            // The request stays in its stage, also if the node has started since.
            Node::Starting(Some(naming)) => Facts {
                has_started: false,
                ..naming.standing().facts()
            },
            Node::Starting(None) => Facts::before_stores(),
        }
    }
}
