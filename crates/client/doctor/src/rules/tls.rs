//! Names the clients that have not moved to TLS.

use crate::finding::{Findings, Stage};
use crate::report::NodeReport;
use muster_admin_model::details::{NodeDetails, PlainClient};
use std::collections::{BTreeMap, BTreeSet};

/// The most addresses in one sentence.
const NAMED_MAX: usize = 20;
const GUIDE: &str = "see docs/guide/tls.md";

pub(super) fn judge(reports: &[&NodeReport], found: &mut Findings) {
    let addresses = |of: fn(&NodeDetails) -> &Vec<String>| listed(details(reports).flat_map(of).cloned().collect());
    let refused = addresses(|it| &it.refused_without_tls).map(|addresses| {
        format!(
            "clients at {addresses} are refused, because they use no TLS: set tls.http_plaintext_too and tls.grpc_plaintext_too \
             until they do, and restart one node at a time; {GUIDE}"
        )
    });
    found.extend(Stage::Upkeep, refused);
    // A browser does this too, until it trusts the authority.
    found.note(addresses(|it| &it.failed_handshakes).map(|addresses| {
        format!("the TLS handshakes of {addresses} fail, usually because they do not trust the certificate; the log has the reason")
    }));
}

/// Returns a sentence for each user whose password or token travels without TLS.
pub(super) fn exposed_users(reports: &[&NodeReport]) -> Vec<String> {
    let mut users = BTreeMap::<_, Vec<_>>::new();
    for client in clients(reports) {
        if let Some(user) = &client.user {
            users.entry((user, client.is_only_login)).or_default().push(client);
        }
    }
    let sentence = |((user, is_only_login), clients): ((_, bool), Vec<_>)| {
        let places = places(clients)?;
        Some(match is_only_login {
            true => format!(
                "user {user} has sent its password without TLS at {places}: its address needs https://; {GUIDE}"
            ),
            false => format!("user {user} uses no TLS at {places}; {GUIDE}"),
        })
    };
    users.into_iter().filter_map(sentence).collect()
}

/// Says what is left before the nodes can accept only TLS, if no user is exposed.
pub(super) fn last_step(reports: &[&NodeReport]) -> Option<String> {
    let is_optional = |told: &&NodeReport| {
        ["tls.http", "tls.grpc"]
            .iter()
            .any(|key| told.setting(key) == Some("optional"))
    };
    if !reports.iter().any(is_optional) || clients(reports).any(|it| it.user.is_some()) {
        return None;
    }
    Some(match places(clients(reports)) {
        Some(places) => format!("probes or clients without a login use no TLS at {places}; {GUIDE}"),
        None => format!("all running clients use TLS, so the nodes can refuse other connections; {GUIDE}"),
    })
}

fn details<'r>(reports: &'r [&NodeReport]) -> impl Iterator<Item = &'r NodeDetails> {
    reports.iter().filter_map(|told| told.details.as_ref())
}

fn clients<'r>(reports: &'r [&NodeReport]) -> impl Iterator<Item = &'r PlainClient> {
    details(reports).flat_map(|it| &it.plain_clients)
}

/// As in `10.0.0.7 (registers billing, orders), 10.0.0.8`.
fn places<'r>(clients: impl IntoIterator<Item = &'r PlainClient>) -> Option<String> {
    let mut addresses = BTreeMap::<_, BTreeSet<_>>::new();
    for client in clients {
        addresses
            .entry(&client.address)
            .or_default()
            .extend(client.service.clone());
    }
    let place = |(address, services): (&String, _)| match listed(services) {
        Some(services) => format!("{address} (registers {services})"),
        None => address.clone(),
    };
    listed(addresses.into_iter().map(place).collect())
}

fn listed(names: BTreeSet<String>) -> Option<String> {
    let more = names.len().saturating_sub(NAMED_MAX);
    let named = Vec::from_iter(names.into_iter().take(NAMED_MAX)).join(", ");
    (!named.is_empty()).then(|| {
        if more > 0 {
            format!("{named} and {more} more")
        } else {
            named
        }
    })
}
