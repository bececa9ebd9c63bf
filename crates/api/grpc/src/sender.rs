//! Authenticates the sender of a request.

use crate::call::Call;
use crate::connection::Connection;
use muster_auth::{Auth, Credentials, LoginError};
use muster_model::{Access, Caller, ConfigKey};
use muster_naming::Context;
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

/// Returns the context in which the sender writes `key`. In the mode `open`, its login is checked only if `key` is protected.
pub(crate) async fn writer(call: &Call<'_>, key: &ConfigKey) -> Context {
    let mut context = call.context.clone();
    if let Some(auth) = call.auth
        && auth.hides_logins_from_protections()
        && call.configs.needs_proposal(&context, key)
    {
        let identifying = auth.caller_at_protection(credentials(call.headers), context.source, context.deadline);
        context.caller = Box::pin(identifying).await;
    }
    context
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
