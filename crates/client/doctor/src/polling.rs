//! Finds a subscriber that UDP pushes do not reach.

use muster_model::{NamespaceId, ServiceKey};
use muster_sdk::Client;
use muster_sdk::answers::{MemberSubscribers, Subscriber};
use muster_sdk::pushes::{Oversize, SubscriberStates};

/// The most services that are searched for an example. Each costs a call to all members.
const SERVICES_MAX: u64 = 100;

/// Names a subscription that only polls because of `oversize`, or without it one whose pushes are not answered.
pub(crate) async fn example(client: &Client, oversize: Option<Oversize>) -> anyhow::Result<Option<String>> {
    let mut left = SERVICES_MAX;
    for namespace in client.namespaces().await? {
        for row in client
            .services_after(&NamespaceId::parse(&namespace.id)?, None, left)
            .await?
        {
            let service = ServiceKey::parse(&row.namespace, &row.group, &row.name)?;
            let states = client.subscribers(&service).await?;
            let members = &states.members;
            if let Some(found) = members.iter().find_map(|member| polling_at(&states, member, oversize)) {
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
fn polling_at<'a>(
    states: &SubscriberStates,
    member: &'a MemberSubscribers,
    oversize: Option<Oversize>,
) -> Option<&'a Subscriber> {
    let mut alike = member
        .subscribers
        .iter()
        .filter(|it| states.oversize_of(member.id, it) == oversize);
    if oversize.is_some() {
        return alike.next();
    }
    alike.find(|it| {
        let push = it.last_push.as_ref().filter(|push| push.list_ms == member.newest_ms);
        let was_pushed = push.is_some_and(|push| push.acked_after_ms.is_some());
        it.only_polls() && it.acked_ms >= Some(member.newest_ms) && !was_pushed
    })
}
