//! Authenticates the sender of a request.

use crate::connection::Connection;
use muster_auth::{Auth, Credentials, LoginError};
use muster_model::{Access, Caller};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

/// Returns the sender of a request that needs the permission `access`. Clients send a token with each request.
pub(crate) async fn caller(
    auth: &Auth,
    connection: &Connection,
    access: Access,
    headers: &HashMap<String, String>,
    deadline: Instant,
) -> Result<Arc<Caller>, LoginError> {
    if access == Access::Public {
        return Ok(Arc::new(Caller::anonymous()));
    }
    let credentials = credentials(headers);
    if let Some(caller) = auth.known_caller(&connection.last_token, credentials) {
        return Ok(caller);
    }
    // Boxed, because it is rare and large.
    let identified = Box::pin(auth.client_caller(credentials, connection.peer.ip(), deadline)).await;
    if let Some(login) = identified.is_err().then(|| auth.ended_login(credentials)).flatten() {
        connection.note_ended_login(login);
    }
    identified
}

/// Finds the credentials in `metadata.headers`, where Nacos's clients send them.
fn credentials(headers: &HashMap<String, String>) -> Credentials<'_> {
    let bearer = || headers.get("Authorization")?.strip_prefix("Bearer ");
    // Clients without a token send an empty one.
    let is_given = |token: &&str| !token.is_empty();
    let token = headers.get("accessToken").map(String::as_str).filter(is_given);
    if let Some(token) = token.or_else(bearer).filter(is_given) {
        return Credentials::Token(token);
    }
    match (headers.get("username"), headers.get("password")) {
        (Some(user), Some(password)) => Credentials::Password { user, password },
        _ => Credentials::None,
    }
}
