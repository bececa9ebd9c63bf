//! What the handlers of OAuth2 share.

use muster_auth::Auth;
use muster_http::stage::ServerState;
use std::sync::Arc;

/// The state of the endpoints of OAuth2.
pub struct OAuth {
    pub server: Arc<ServerState>,
    pub auth: Auth,
}
