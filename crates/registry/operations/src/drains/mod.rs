//! Says when instances are safe to stop (G13). The admin API, the console and other sites only ask for this verdict.
//!
//! A drain has no state. Each member always knows when an address has left its lists, and which lists its clients have got. So any
//! node can give the verdict at any time: it collects the facts of all members and sites, and passes them to a pure function.

mod caches;
mod clients;
#[cfg(test)]
mod node_tests;
#[cfg(test)]
mod tests;
mod verdict;

pub use verdict::{SiteFacts, SiteState};

use crate::drain_times::ANSWER;
use crate::operations::Operations;
use crate::subscribers::{Query, by_member};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use muster_admin_model::drains::{Blocker, Kind, Overrides, Reason, Verdict};
use muster_model::{InstanceKey, ServiceKey};
use muster_naming::Error;
use std::time::{Duration, Instant};
use verdict::{Facts, Silence};

/// "Safe to stop" comes at most 100 ms after the last ack. This leaves some time for the answers.
const LOOK_EVERY: Duration = Duration::from_millis(75);
/// The most services about which one drain asks the members at the same time.
const SERVICES_AT_ONCE: usize = 16;

/// Instances of one service that somebody wants to stop.
#[derive(Clone, Debug)]
pub struct Drain {
    pub service: ServiceKey,
    pub addresses: Vec<InstanceKey>,
    /// How long the load balancers of the service's callers cache a list. `None`: as the settings say.
    pub caller_cache: Option<Duration>,
}

/// The other sites that read this cluster.
pub trait Readers: Sync {
    /// Asks those that may have copies of the instances, and returns what they have said so far.
    fn facts<'a>(&'a self, drain: &'a Drain) -> BoxFuture<'a, Vec<SiteFacts>>;
}

impl Drain {
    /// Returns the verdict of this moment. `sites` is `None` for copies, which no site passes on. Checks no permission.
    pub async fn verdict(
        &self,
        operations: &Operations,
        sites: Option<&dyn Readers>,
        overrides: Overrides,
    ) -> Result<Verdict, Error> {
        let (naming, addresses) = (&operations.parts.naming, self.addresses.iter());
        let query = Query {
            drain: true,
            needs_only_last_poll: true,
            ..Query::exactly(&self.service, addresses.map(InstanceKey::to_string).collect())
        };
        let responses = by_member(operations, naming, &query).await?;
        let view = naming.membership().view();
        // No member has died or returned for this time.
        let steady_ms = (operations.parts.clock.now() - view.since).as_millis() as u64;
        let members = responses.into_iter().map(|(id, response)| {
            // Without a majority, it is rather this node that is cut off.
            let down_ms = (view.quorum && !view.is_living_peer(id)).then_some(steady_ms);
            let facts = response.and_then(|it| it.head.drain.ok_or_else(|| "its answer has no facts".to_owned()));
            (id, facts.map_err(|error| Silence { error, down_ms }))
        });
        let members = members.collect();
        // Nacos gets no copies of the instances of other sites.
        let is_linked = naming.is_linked() && sites.is_some();
        let sites = match sites {
            Some(sites) => sites.facts(self).await,
            None => Vec::new(),
        };
        let facts = Facts {
            members,
            sites,
            caller_cache: self.caller_cache.unwrap_or(operations.parts.caller_cache),
        };
        let mut verdict = verdict::verdict(&facts, overrides);
        verdict.unconfirmed.extend(is_linked.then(|| {
            let text = "the subscribers at the linked Nacos were not asked".to_owned();
            Blocker::new(Kind::Nacos, Reason::ClientsUnknown, "Nacos", text)
        }));
        Ok(verdict)
    }
}

/// Returns the verdict for all drains together as soon as it is "safe", or else at `give_up`.
pub async fn wait(
    operations: &Operations,
    sites: &dyn Readers,
    drains: &[Drain],
    overrides: Overrides,
    give_up: Instant,
) -> Result<Verdict, Error> {
    let clock = &operations.parts.clock;
    loop {
        let begun = clock.now();
        let looks: Vec<_> = drains
            .iter()
            .map(|it| it.verdict(operations, Some(sites), overrides))
            .collect();
        let verdicts: Vec<_> = stream::iter(looks).buffered(SERVICES_AT_ONCE).try_collect().await?;
        let (verdict, now) = (Verdict::of_all(verdicts), clock.now());
        if verdict.safe_to_stop || now >= give_up {
            return Ok(verdict);
        }
        // With many services or subscribers, a look is expensive.
        let pause = (now - begun).clamp(LOOK_EVERY, ANSWER);
        tokio::time::sleep_until(give_up.min(now + pause).into()).await;
    }
}
