//! What this node tells `muster doctor` beyond its status: its settings, and why its calls fail.

use crate::state::Admin;
use muster_admin_model::details::{FailedCall, LookupTrouble, NodeDetails, Obstacle, PlainClient};
use muster_naming::Context;
use muster_net::tls::stragglers::{self, Refusal};
use muster_resolver::{Cause, Resolver, Trouble};
use muster_transport::FailureKind;
use std::collections::BTreeSet;
use std::time::Duration;

/// In a storm of logins, the report must not wait behind their passwords.
const HASHING_WAIT: Duration = Duration::from_millis(500);
const PLAIN_CLIENTS_MAX: usize = 1_000;

/// Leaves out what takes time: the comparison of the secrets with other members, and that of the first password.
pub(crate) fn own_details(admin: &Admin) -> NodeDetails {
    let clock = &admin.server.clock;
    let mut details = NodeDetails::default();
    details.settings = admin.settings.values.clone();
    details.uptime_ms = clock.now().saturating_duration_since(admin.server.started).as_millis() as u64;
    details.clock_ms = clock.wall_ms();
    details.is_out_of_files = is_out_of_files();
    details.plain_clients = plain_clients(admin);
    for (address, refusal) in stragglers::refused_clients() {
        match refusal {
            Refusal::Plaintext => details.refused_without_tls.push(address.to_string()),
            Refusal::Handshake => details.failed_handshakes.push(address.to_string()),
        }
    }
    details.lookups = Resolver::shared().troubles().into_iter().map(lookup).collect();
    // So that the next report shows a repair.
    for name in details.lookups.iter().filter_map(|it| it.name.as_deref()) {
        Resolver::shared().refresh(name, Duration::from_secs(1));
    }
    for member in admin.naming.membership().view().peers() {
        let failure = admin.operations.parts.transport.last_failure(member.id);
        // Small calls can pass while probes fail, and the reverse.
        let failure = failure.filter(|failure| !failure.has_answered_since || failure.age.as_secs() < 2);
        let call = failure.map(|failure| FailedCall::new(member.id.0, obstacle(failure.kind), failure.reason));
        details.failed_calls.extend(call);
    }
    details
}

fn plain_clients(admin: &Admin) -> Vec<PlainClient> {
    if admin.server.config.tls.is_none() && admin.settings.values.get("tls.grpc").is_none_or(|it| it == "off") {
        return Vec::new();
    }
    let now = admin.server.clock.now();
    let mut clients = BTreeSet::from_iter(admin.server.plain_clients.running(now));
    for connection in admin.auth.connections_without_tls() {
        let client = |service| stragglers::PlainClient {
            user: connection.login.as_ref().map(|login| login.user.to_string()),
            address: connection.address,
            is_only_login: connection.has_tls,
            service,
        };
        let published = admin
            .naming
            .published_by(&Context::unrestricted(now, now), connection.id);
        let services = published.iter().map(|(service, _)| Some(service.name().to_string()));
        clients.extend(services.chain([None]).map(client));
    }
    let row = |client: stragglers::PlainClient| {
        let mut row = PlainClient::default();
        (row.user, row.address) = (client.user, client.address.to_string());
        (row.is_only_login, row.service) = (client.is_only_login, client.service);
        row
    };
    // Those with a login come first.
    clients.into_iter().rev().take(PLAIN_CLIENTS_MAX).map(row).collect()
}

pub(crate) async fn has_first_password(admin: &Admin) -> bool {
    let Some(first) = &admin.settings.first_password else {
        return false;
    };
    admin.auth.has_first_password(first, HASHING_WAIT).await == Some(true)
}

/// Opens sockets, which send nothing. A port that has closed for lack of files frees one, and needs two to open again.
fn is_out_of_files() -> bool {
    let sockets = [(); 2].map(|()| tokio::net::TcpSocket::new_v4());
    let mut errors = sockets.iter().filter_map(|socket| socket.as_ref().err());
    // `ENFILE` and `EMFILE`, which have no `ErrorKind`.
    errors.any(|error| matches!(error.raw_os_error(), Some(23 | 24)))
}

fn lookup(trouble: Trouble) -> LookupTrouble {
    let mut lookup = LookupTrouble::default();
    lookup.name = trouble.name;
    lookup.reason = trouble.cause.to_string();
    lookup.is_of_servers = matches!(trouble.cause, Cause::Slow | Cause::Failed(_));
    lookup
}

fn obstacle(kind: FailureKind) -> Obstacle {
    match kind {
        FailureKind::Lookup => Obstacle::Lookup,
        FailureKind::Egress => Obstacle::Egress,
        FailureKind::Refused => Obstacle::Refused,
        FailureKind::NoRoute => Obstacle::NoRoute,
        FailureKind::ConnectTimeout => Obstacle::ConnectTimeout,
        FailureKind::NoAnswer => Obstacle::NoAnswer,
        FailureKind::Untrusted => Obstacle::Untrusted,
        FailureKind::WrongNode => Obstacle::WrongNode,
        FailureKind::Other => Obstacle::Other,
    }
}
