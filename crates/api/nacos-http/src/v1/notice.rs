//! Holds the poll that follows a notice until this node has the announced list.
//!
//! Behind a proxy, that poll can reach a node to which the change is still on its way. The subscriber would fetch and parse a large list
//! twice, which takes far longer than the change needs to arrive.

use crate::state::Call;
use muster_http::failure::Failure;
use muster_model::{ServiceKey, ServiceSnapshot};
use muster_wire::{Form, ListSummary, Refusal};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A node that lags by more answers with the list that it has.
const WAIT_MAX: Duration = Duration::from_millis(100);
/// A change reaches the other members in a few of these.
const LOOK_EVERY: Duration = Duration::from_millis(2);

/// What the `data` of a notice says about the list.
#[derive(Deserialize)]
pub(super) struct Notice {
    #[serde(rename = "lastRefTime")]
    stamp_ms: u64,
    checksum: String,
}

impl Notice {
    pub(super) fn read(form: &Form<'_>) -> Result<Option<Self>, Refusal> {
        let notice = form.optional("udpNotice").map(serde_json::from_str).transpose();
        notice.map_err(|_| Refusal::Text("udpNotice must be the data of a notice".to_owned()))
    }

    pub(super) async fn wait_for_list(
        &self,
        call: &Call<'_>,
        service: &ServiceKey,
        clusters: &str,
        bare_names: bool,
    ) -> Result<(), Failure> {
        self.wait_for(
            || Ok(call.naming.snapshot(&call.context, service)?),
            clusters,
            bare_names,
        )
        .await
    }

    async fn wait_for(
        &self,
        mut newest: impl FnMut() -> Result<Arc<ServiceSnapshot>, Failure>,
        clusters: &str,
        bare_names: bool,
    ) -> Result<(), Failure> {
        // The rule by which a subscriber has the list of a notice.
        let is_announced = |list: &ServiceSnapshot| {
            list.stamp_ms >= self.stamp_ms || ListSummary::of(list, clusters, bare_names).checksum() == self.checksum
        };
        let end = Instant::now() + WAIT_MAX;
        while !is_announced(&*newest()?) && Instant::now() < end {
            sleep(LOOK_EVERY).await;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_naming::testing::{Testbed, instance, service};

    #[tokio::test]
    async fn a_poll_waits_for_the_announced_list_but_not_for_ever() {
        let (bed, orders) = (Testbed::start(), service("orders"));
        let old = bed.snapshot(&orders);
        let added = instance("10.0.0.1:80", muster_model::Kind::Persistent);
        bed.naming.register(&bed.context(), &orders, added).await.unwrap();
        let new = bed.snapshot(&orders);
        tokio::time::pause();
        // The node has the new list from its third look on.
        let looks = async |stamp_ms, checksum| {
            let mut looks = 0;
            let newest = || {
                looks += 1;
                Ok(if looks < 3 { old.clone() } else { new.clone() })
            };
            assert!(Notice { stamp_ms, checksum }.wait_for(newest, "", false).await.is_ok());
            looks
        };
        let checksum = |list| ListSummary::of(list, "", false).checksum();
        assert_eq!(looks(u64::MAX, checksum(&old)).await, 1);
        assert_eq!(looks(u64::MAX, checksum(&new)).await, 3);
        assert_eq!(looks(old.stamp_ms, "of an earlier list".to_owned()).await, 1);
        assert!(looks(u64::MAX, "of a later list".to_owned()).await > 3);
    }
}
