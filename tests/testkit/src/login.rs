//! Access control of the nodes, and the user that all clients of a test act as.

use crate::binary::variable;
use crate::http::Http;
use crate::node::Node;
use crate::wait::{PATIENCE, eventually};
use anyhow::Context;
use parking_lot::RwLock;

/// Environment: `enforced` runs every scenario with access control, and its clients as an administrator.
const MODE: &str = "TEST_ACCESS_MODE";
/// The administrator of each cluster that enforces access control.
pub const ADMIN: &str = "nacos";
pub const PASSWORD: &str = "secret";

static TOKEN: RwLock<Option<String>> = RwLock::new(None);

/// Whether the nodes of all scenarios enforce access control.
pub(crate) fn is_enforced() -> bool {
    variable(MODE).as_deref() == Some("enforced")
}

/// Name and password of the administrator, if all clients must log in.
pub fn account() -> Option<(&'static str, &'static str)> {
    is_enforced().then_some((ADMIN, PASSWORD))
}

/// The environment in which commands of operators are logged in, if they must be.
pub fn environment() -> Option<(&'static str, String)> {
    let token = token().filter(|_| is_enforced())?;
    Some(("MUSTER_TOKEN", token))
}

/// The setting that nodes start with. Without it, those in network namespaces would enforce access control.
pub(crate) fn setting() -> String {
    let mode = variable(MODE).unwrap_or_else(|| "open".to_owned());
    format!("access.mode={mode}")
}

/// Lets all clients send this token from now on, or none.
pub fn act_as(token: Option<String>) {
    *TOKEN.write() = token;
}

/// The token that clients send.
pub fn token() -> Option<String> {
    TOKEN.read().clone()
}

/// Returns the header that logs in a request which a test writes itself. Empty if clients send no token.
pub fn header() -> String {
    token().map_or_else(String::new, |token| format!("Authorization: Bearer {token}\r\n"))
}

/// Returns a token of a user.
///
/// # Errors
/// The node refuses it.
pub async fn log_in(http: &Http, address: &str, user: &str, password: &str) -> anyhow::Result<String> {
    let account = [("username", user), ("password", password)];
    let answer = http.post(address, "/nacos/v1/auth/login", &account).await?.ok()?;
    let token = answer.json()?["accessToken"].as_str().map(str::to_owned);
    token.context("no accessToken")
}

/// Returns the token for the first administrator of a node on this machine. It is empty if the node names none.
///
/// # Errors
/// The node does not answer.
pub async fn bootstrap_token(http: &Http, address: &str) -> anyhow::Result<String> {
    let answer = http
        .get(address, "/nacos/v3/admin/muster/access/bootstrap", &[])
        .await?;
    let file = answer
        .json()
        .ok()
        .and_then(|it| it["file"].as_str().map(std::fs::read_to_string));
    Ok(file.transpose()?.unwrap_or_default().trim().to_owned())
}

/// Creates the first administrator of a new cluster, and lets all clients act as that.
pub(crate) async fn act_as_admin(http: &Http, node: &Node) -> anyhow::Result<()> {
    act_as(None);
    let file = node.data_dir.join("bootstrap-token");
    let read = || async { Ok(std::fs::read_to_string(&file)?) };
    let secret = eventually(PATIENCE, "a bootstrap token", read).await?;
    let account = [("password", PASSWORD), ("bootstrapToken", secret.trim())];
    http.post(&node.address(), "/nacos/v3/auth/user/admin", &account)
        .await?
        .ok()?;
    act_as(Some(log_in(http, &node.address(), ADMIN, PASSWORD).await?));
    Ok(())
}
