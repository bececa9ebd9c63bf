//! Who subscribes to services, on all members. The map and the page of a host show it, and the search for applications needs it.

use crate::request::visit::Visit;
use futures_util::future::join_all;
use muster_http::failure::Failure;
use muster_net::fair_queue::QueuePermit;
use muster_operations::subscribers::{self, Query, Subscribers};
use std::collections::BTreeSet;

/// The subscribers that queries select. These lists can be long, so other requests ask the members only after this is dropped.
pub(crate) struct Subscriptions<'c> {
    queries: Vec<Query>,
    found: Subscribers,
    /// Members that did not say who subscribes there.
    pub(crate) silent: BTreeSet<u64>,
    /// Whether the other members have named all of their subscribers.
    pub(crate) is_complete: bool,
    _turn: QueuePermit<'c>,
}

impl<'c> Subscriptions<'c> {
    /// Asks the other members. The caller has checked the permission.
    pub(crate) async fn of_peers(call: &'c Visit, queries: Vec<Query>) -> Result<Self, Failure> {
        let turn = call.server.listings.turn_to_ask(call.context.source).await?;
        let requests: Vec<_> = queries
            .iter()
            .map(|query| subscribers::ask(&call.operations, &call.naming, query))
            .collect();
        let reports = join_all(requests).await.into_iter().flatten();
        let members = call.naming.membership().view();
        let (mut found, mut silent, mut is_complete) = (Subscribers::new(), BTreeSet::new(), true);
        for (id, report) in reports {
            match report {
                Ok(report) => {
                    is_complete &= !report.head.cut;
                    found.extend(report.subscribers);
                }
                Err(_) if members.is_living_peer(id) => {
                    silent.insert(id.0);
                }
                // The clients of a dead member have gone to others.
                Err(_) => {}
            }
        }
        Ok(Self {
            is_complete: is_complete && silent.is_empty(),
            queries,
            found,
            silent,
            _turn: turn,
        })
    }

    /// Adds the subscribers of this node, and returns all. It reads all subscriptions, so call it in turn with other long lists.
    pub(crate) fn with_local(&mut self, call: &Visit) -> &Subscribers {
        for query in &self.queries {
            self.found.extend(subscribers::local(call.naming.push(), query));
        }
        &self.found
    }
}
