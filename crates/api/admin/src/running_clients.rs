//! The running clients of this member, as the admin API shows them.

use crate::state::Admin;
use muster_admin_model::logins::{LoginState, Logins, RunningClient};

/// The most clients that one member lists. They fit into one message between members.
const CLIENTS_MAX: usize = 10_000;

/// See [`Auth::running_clients`](muster_auth::Auth::running_clients).
pub(crate) fn own_logins(admin: &Admin, user: Option<&str>) -> Logins {
    let mut own = Logins::default();
    own.clients = admin.auth.running_clients(user).into_iter().map(row).collect();
    own.clients.sort();
    own.cut = own.clients.len() > CLIENTS_MAX;
    own.clients.truncate(CLIENTS_MAX);
    own
}

fn row(client: muster_auth::RunningClient) -> RunningClient {
    let (mut row, info) = (RunningClient::default(), client.info);
    (row.login, row.until_ms) = match client.state {
        muster_auth::LoginState::Current => (LoginState::Current, None),
        muster_auth::LoginState::Old { until_ms } => (LoginState::Old, Some(until_ms)),
        muster_auth::LoginState::Ended => (LoginState::Ended, None),
    };
    (row.user, row.id, row.connected) = (client.user.to_string(), info.id, info.is_connected);
    (row.app, row.address, row.agent) = (info.app, info.address, info.agent);
    row
}
