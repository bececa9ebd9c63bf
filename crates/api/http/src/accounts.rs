//! Authenticates the sender of a request about accounts.

use crate::call::Call;
use crate::failure::Failure;
use crate::sender::{access_token, bearer};
use hyper::header;
use muster_auth::{Credentials, Request};
use muster_model::Caller;
use std::sync::Arc;
use std::time::Duration;

/// The time for requests that hash a password. They may have to wait for others.
pub const HASHING: Duration = Duration::from_secs(30);

/// Headers that a proxy adds. The sender of such a request is somebody else than the connection says.
const OF_PROXIES: [&str; 4] = ["forwarded", "via", "x-forwarded-for", "x-real-ip"];

/// Identifies the sender by its token. A user name and a password in these requests belong to the account that is changed.
pub async fn request(call: &Call<'_>) -> Result<Request, Failure> {
    let (source, deadline) = (call.peer.ip(), call.context.deadline);
    let credentials = token(call).map_or(Credentials::None, Credentials::Token);
    let caller = call.auth()?.identify(credentials, source, deadline).await?;
    Ok(Request {
        caller,
        source,
        deadline,
    })
}

/// Returns the sender if it is an administrator, whatever the mode of access control is. Records a refusal of `action`.
pub async fn admin_only(call: &Call<'_>, action: &str) -> Result<Arc<Caller>, Failure> {
    let request = request(call).await?;
    call.auth()?.check_admin(&request, action)?;
    Ok(request.caller)
}

fn token<'c>(call: &'c Call<'_>) -> Option<&'c str> {
    bearer(&call.headers).or_else(|| access_token(&call.headers, &call.form))
}

/// Whether somebody on this machine has sent the request: not through a proxy, and not through a web page in a browser.
pub fn is_local(call: &Call<'_>) -> bool {
    let has = |name: &str| call.headers.contains_key(name);
    let host = call.headers.get(header::HOST).and_then(|host| host.to_str().ok());
    let is_this_machine = host.is_some_and(|host| {
        let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
        ["localhost", "127.0.0.1", "[::1]"].contains(&name)
    });
    call.peer.ip().to_canonical().is_loopback()
        && is_this_machine
        && !has(header::ORIGIN.as_str())
        && !OF_PROXIES.into_iter().any(has)
}
