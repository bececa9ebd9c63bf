//! The subscribers of a service, and which of them only poll because of the size of their list.

use crate::answers::{MemberSubscribers, Subscriber};
use serde::{Deserialize, Serialize};

/// The subscribers of a service.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "Subscribers"))]
#[non_exhaustive]
pub struct SubscriberStates {
    /// One row for each member.
    pub members: Vec<MemberSubscribers>,
    /// The UDP subscribers that get no pushes because of the size of their list.
    pub oversized: Vec<Oversized>,
}

impl SubscriberStates {
    /// Combines the two lists.
    pub fn new(members: Vec<MemberSubscribers>, oversized: Vec<Oversized>) -> Self {
        Self { members, oversized }
    }

    /// Returns why the list of a subscriber at this member is not pushed, if its size is the cause.
    pub fn oversize_of(&self, member: u64, subscriber: &Subscriber) -> Option<Oversize> {
        let key = (member, &subscriber.address, &subscriber.clusters);
        let found = self
            .oversized
            .iter()
            .find(|it| (it.member, &it.address, &it.clusters) == key);
        found.map(|it| it.reason)
    }
}

/// A UDP subscriber that only polls because of the size of its list.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Oversized {
    /// The member that has the subscription.
    pub member: u64,
    /// As in the row of the subscriber.
    pub address: String,
    /// As in the row of the subscriber.
    pub clusters: String,
    /// What happens to the list.
    pub reason: Oversize,
}

impl Oversized {
    /// Names a subscriber and its reason.
    pub fn new(member: u64, address: String, clusters: String, reason: Oversize) -> Self {
        Self {
            member,
            address,
            clusters,
            reason,
        }
    }
}

/// Why the size of a list keeps it from being pushed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Oversize {
    /// The list does not fit into a datagram, or into the buffer of the client's library.
    TooLarge,
    /// Small datagrams are acknowledged and large ones are not, as when the network drops IP fragments.
    Fragments,
}
