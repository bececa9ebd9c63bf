//! Finds subscribers that UDP pushes do not reach.
//!
//! They get a note, which leaves the exit code at 0: they still see each change, and any client can name a port at which it does not listen.

use super::answers::NodeReport;
use muster_cli::counted;
use muster_model::{NamespaceId, ServiceKey};
use muster_sdk::Client;
use muster_sdk::answers::{MemberSubscribers, Subscriber};

/// The most services that are searched for an example. Each costs a call to all members.
const SERVICES_MAX: u64 = 100;

pub(super) async fn note(client: &Client, reports: &[&NodeReport]) -> Option<String> {
    let of_member = |told: &&NodeReport| told.metric("muster_push_subscriptions_unanswered") as u64;
    let count: u64 = reports.iter().map(of_member).sum();
    if count == 0 {
        return None;
    }
    let example = match example(client).await {
        Ok(Some(example)) => format!(", such as {example}"),
        // An account for monitoring may read no services.
        Ok(None) | Err(_) => String::new(),
    };
    Some(format!(
        "UDP pushes are not answered for {}{example}. Such a client only polls, and sees changes seconds late: check that it listens at \
         the address that `muster service subscribers SERVICE` shows, that firewalls and NAT let UDP pass in both directions, and \
         that the settings udp.allowed and egress.allowed include that address",
        counted(count, "subscription")
    ))
}

async fn example(client: &Client) -> anyhow::Result<Option<String>> {
    let mut left = SERVICES_MAX;
    for namespace in client.namespaces().await? {
        for row in client
            .services_after(&NamespaceId::parse(&namespace.id)?, None, left)
            .await?
        {
            let service = ServiceKey::parse(&row.namespace, &row.group, &row.name)?;
            let members = client.subscribers(&service, &[]).await?;
            if let Some(found) = members.iter().find_map(polling_at) {
                return Ok(Some(format!(
                    "that of {} to {}/{}/{}",
                    found.address, row.namespace, row.group, row.name
                )));
            }
            left -= 1;
            // A member that does not answer would cost a timeout for each service.
            if left == 0 || members.iter().any(|member| member.error.is_some()) {
                return Ok(None);
            }
        }
    }
    Ok(None)
}

/// A client that has stopped answers no pushes either. So the example must have got the newest list from a poll.
fn polling_at(member: &MemberSubscribers) -> Option<&Subscriber> {
    member.subscribers.iter().find(|it| {
        let push = it.last_push.as_ref().filter(|push| push.list_ms == member.newest_ms);
        let was_pushed = push.is_some_and(|push| push.acked_after_ms.is_some());
        it.only_polls() && it.acked_ms >= Some(member.newest_ms) && !was_pushed
    })
}
