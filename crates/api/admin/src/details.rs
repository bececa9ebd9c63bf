//! What this node tells `muster doctor` beyond its status: its settings, and why its calls fail.

use crate::state::Admin;
use muster_admin_model::details::{FailedCall, LookupTrouble, NodeDetails, Obstacle};
use muster_resolver::{Cause, Resolver, Trouble};
use muster_transport::FailureKind;
use std::time::Duration;

/// In a storm of logins, the report must not wait behind their passwords.
const HASHING_WAIT: Duration = Duration::from_millis(500);

/// Leaves out what takes time: the comparison of the secrets with other members, and that of the first password.
pub(crate) fn own_details(admin: &Admin) -> NodeDetails {
    let clock = &admin.server.clock;
    let mut details = NodeDetails::default();
    details.settings = admin.settings.values.clone();
    details.uptime_ms = clock.now().saturating_duration_since(admin.server.started).as_millis() as u64;
    details.clock_ms = clock.wall_ms();
    details.is_out_of_files = is_out_of_files();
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
