//! Why the health check of a persistent instance fails. Only the member that checks the instance knows it.

use crate::ask_members::ask_members;
use crate::operations::Operations;
pub use crate::proto::FailedCheck;
use crate::proto::FailedCheckQuery as Query;
use crate::selection::address;
use muster_model::{HealthChecker, Instance, InstanceKey, Kind, MemberId, ServiceKey, ServiceSnapshot};
use muster_naming::{Context, Error, Naming};
use muster_transport::{Route, Rpc};
use std::collections::BTreeMap;
use std::time::Instant;

pub(crate) const RPC: Rpc<Query, FailedCheck> = Rpc::new(Route::FailedCheck);

/// What each member knows, or why it does not answer.
pub type Checks = BTreeMap<MemberId, Result<FailedCheck, String>>;

impl Query {
    fn of(service: &ServiceKey, instance: &InstanceKey) -> Self {
        Self {
            namespace: service.namespace().to_string(),
            group: service.group().to_string(),
            name: service.name().to_string(),
            address: instance.to_string(),
        }
    }

    fn read(&self) -> Option<(ServiceKey, InstanceKey)> {
        let service = ServiceKey::parse(&self.namespace, &self.group, &self.name).ok()?;
        Some((service, address(&self.address)?))
    }
}

/// Asks all members why the health check of an instance fails. Asks none if no health check says that it is unhealthy.
pub async fn of_instance(
    operations: &Operations,
    naming: &Naming,
    snapshot: &ServiceSnapshot,
    instance: &Instance,
) -> Result<Checks, Error> {
    if instance.healthy {
        return Ok(Checks::new());
    }
    last_of_instance(operations, naming, snapshot, instance).await
}

/// Asks all members for the last failed health check of an instance, also if it is healthy again.
pub async fn last_of_instance(
    operations: &Operations,
    naming: &Naming,
    snapshot: &ServiceSnapshot,
    instance: &Instance,
) -> Result<Checks, Error> {
    let is_checked = *snapshot.settings.checker(&instance.cluster) != HealthChecker::None;
    if instance.kind != Kind::Persistent || !is_checked {
        return Ok(Checks::new());
    }
    let query = Query::of(&snapshot.key, &instance.key);
    let mut responses = ask_members(operations, naming, &RPC, &query).await;
    let own = local(naming, &snapshot.key, &instance.key, operations.parts.clock.now()).await?;
    responses.insert(naming.membership().view().local, Ok(own));
    Ok(responses)
}

/// Returns the newest failure, and the member that has seen it.
pub fn newest(checks: &Checks) -> Option<(MemberId, &FailedCheck)> {
    let known = checks
        .iter()
        .filter_map(|(id, response)| Some((*id, response.as_ref().ok()?)));
    known
        .filter(|(_, check)| !check.error.is_empty())
        .min_by_key(|(_, check)| check.ago_ms)
}

/// What this node knows.
async fn local(
    naming: &Naming,
    service: &ServiceKey,
    instance: &InstanceKey,
    now: Instant,
) -> Result<FailedCheck, Error> {
    let context = Context::unrestricted(now, now);
    let failed = naming.failed_probe(&context, service, instance).await?;
    Ok(failed.map_or_else(FailedCheck::default, |failed| FailedCheck {
        error: failed.error.to_string(),
        ago_ms: now.saturating_duration_since(failed.at).as_millis() as u64,
    }))
}

/// Answers another member that asks what this node knows.
pub(crate) async fn respond(operations: &Operations, naming: &Naming, query: &Query) -> Result<FailedCheck, String> {
    let (service, instance) = query.read().ok_or("the query names no service or no instance")?;
    let known = local(naming, &service, &instance, operations.parts.clock.now()).await;
    known.map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_failure_of_all_members_is_shown() {
        let check = |error: &str, ago_ms| {
            Ok(FailedCheck {
                error: error.to_owned(),
                ago_ms,
            })
        };
        let checks = Checks::from([
            (MemberId(1), check("", 0)),
            (MemberId(2), check("HTTP 500", 9_000)),
            (MemberId(3), check("timed out", 40)),
            (MemberId(4), Err("unreachable".to_owned())),
        ]);
        let found = newest(&checks).map(|(member, check)| (member, check.error.as_str()));
        assert_eq!(found, Some((MemberId(3), "timed out")));
    }
}
