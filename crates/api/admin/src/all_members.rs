//! Collects what each member knows alone, so that the console shows the same at every node. The caller has checked the permission.

use crate::access::own_events;
use crate::relay::{Query, ask_others, own_edit};
use crate::state::Admin;
use muster_admin_model::audit::Filter;
use muster_admin_model::envelopes::AccessEvents;
use muster_model::ServiceKey;
use muster_operations::activity::Activity;
use muster_operations::ask_members::{Answers, answering};
use muster_operations::latest_edits::LatestEdit;
use muster_operations::verdicts::{LatestVerdict, Outline, SentVerdict};
use serde::de::DeserializeOwned;

impl Admin {
    /// The events of the audit at each member.
    pub async fn events_of_members(&self, filter: Filter) -> Answers<AccessEvents> {
        let own = own_events(self, &filter);
        self.with_others(own, &Query::Events(filter)).await
    }

    pub async fn activity_of_members(&self) -> Answers<Activity> {
        let own = Activity::of_this_node(&self.operations);
        self.with_others(own, &Query::Activity).await
    }

    pub fn verdict(&self) -> &LatestVerdict {
        &self.operations.verdict
    }

    /// Makes [`Self::verdict`] that of the latest examination at any member. A verdict about another outline of the cluster would
    /// contradict what this node shows beside it.
    pub async fn collect_verdicts(&self) {
        let asked = self.server.clock.now();
        let answers: Answers<Option<SentVerdict>> = self.with_others(None, &Query::Verdict).await;
        let outline = Outline::current(&self.naming);
        let received = answers.into_values().filter_map(|answer| answer.ok()??.received(asked));
        for dated in received.filter(|dated| dated.verdict.outline == outline) {
            self.verdict().offer(dated);
        }
    }

    /// The latest edit of a service that the person `by` has made at each member.
    pub async fn edits_of_members(&self, by: &str, service: &ServiceKey) -> Answers<Option<LatestEdit>> {
        let query = Query::LatestEdit {
            by: by.to_owned(),
            namespace: service.namespace().to_string(),
            group: service.group().to_string(),
            name: service.name().to_string(),
        };
        self.with_others(own_edit(self, by, service), &query).await
    }

    async fn with_others<T: DeserializeOwned>(&self, own: T, query: &Query) -> Answers<T> {
        let local = self.naming.membership().view().local;
        // A node that is behind may have old permissions, so it answers only about itself.
        let mut answers: Answers<T> = if self.naming.conduct().authorizes {
            ask_others(self, query).await
        } else {
            let reason = format!("node {local} is behind, and asks no other member");
            let others = answering(&self.naming).into_keys();
            others.map(|id| (id, Err(reason.clone()))).collect()
        };
        answers.insert(local, Ok(own));
        answers
    }
}
