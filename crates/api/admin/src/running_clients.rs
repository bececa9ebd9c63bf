//! The running clients of this member, as the admin API shows them.

use crate::state::Admin;
use muster_admin_model::logins::{LoginState, Logins, RunningClient};
use muster_auth::ClientKind;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;

/// The most clients that one member lists. They fit into one message between members.
const CLIENTS_MAX: usize = 10_000;

/// The running clients that one member or several know.
#[derive(Default, Deserialize, Serialize)]
pub(crate) struct KnownClients {
    #[serde(flatten)]
    applications: Logins,
    tools: Vec<RunningClient>,
    /// The ids of the tools that rotate a password. Other members can know the same tools from other requests.
    rotators: HashSet<String>,
}

impl KnownClients {
    /// See [`Auth::running_clients`](muster_auth::Auth::running_clients).
    pub(crate) fn of_this_member(admin: &Admin, user: Option<&str>) -> Self {
        let all = admin.auth.running_clients(user).into_iter();
        let mut all: Vec<_> = all.map(|client| (client.kind, row(client))).collect();
        all.sort_by(|(_, one), (_, other)| one.cmp(other));
        let mut known = Self::default();
        known.applications.cut = all.len() > CLIENTS_MAX;
        for (kind, client) in all.into_iter().take(CLIENTS_MAX) {
            match kind {
                ClientKind::Application => known.applications.clients.push(client),
                ClientKind::Tool => known.tools.push(client),
                ClientKind::Rotator => known.rotators.extend([client.id]),
            }
        }
        known
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.applications.clients.extend(other.applications.clients);
        self.applications.cut |= other.applications.cut;
        self.tools.extend(other.tools);
        self.rotators.extend(other.rotators);
    }

    /// Lists each client once, and leaves out the rotators: a script would wait for the end of its own login.
    pub(crate) fn into_logins(self) -> Logins {
        let mut all = self.applications;
        let tools = self.tools.into_iter().filter(|it| !self.rotators.contains(&it.id));
        all.clients.extend(tools);
        // An HTTP client can send its requests to several members, which can describe it differently. The order picks one description,
        // whichever member asks.
        all.clients.sort();
        let mut seen = HashSet::new();
        all.clients
            .retain(|it| seen.insert((it.login.as_str(), it.user.clone(), it.id.clone())));
        all
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn clients(ids: &str) -> Vec<RunningClient> {
        let client = |id: &str| {
            let mut client = RunningClient::default();
            client.id = id.to_owned();
            client
        };
        ids.split_whitespace().map(client).collect()
    }

    #[test]
    fn a_tool_is_left_out_if_any_member_knows_it_as_a_rotator_and_an_application_never_is() {
        let mut known = KnownClients {
            tools: clients("operator exporter"),
            ..KnownClients::default()
        };
        known.applications.clients = clients("orders");
        known.add(KnownClients {
            tools: clients("exporter"),
            rotators: ["operator", "orders"].map(str::to_owned).into(),
            ..KnownClients::default()
        });
        assert_eq!(known.into_logins().clients, clients("exporter orders"));
    }

    #[test]
    fn a_client_of_two_members_is_described_alike_whichever_of_them_asks() {
        let merged = |addresses: [&str; 2]| {
            let mut tools = clients("exporter exporter");
            (tools[0].address, tools[1].address) = addresses.map(str::to_owned).into();
            let known = KnownClients {
                tools,
                ..KnownClients::default()
            };
            known.into_logins().clients
        };
        assert_eq!(merged(["127.0.0.1", "127.0.0.2"]), merged(["127.0.0.2", "127.0.0.1"]));
    }
}
