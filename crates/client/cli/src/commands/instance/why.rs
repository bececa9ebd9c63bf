//! `muster instance why`: says whether clients use an instance and why, and who has registered it.

use crate::Format;
use crate::clock_face::past_time;
use crate::missing::find_service;
use crate::output::{Output, pairs, yes_or_no};
use crate::rows::{cause_of, print_rows, silent, who};
use anyhow::bail;
use muster_model::{InstanceKey, ServiceKey};
use muster_runtime::Clock;
use muster_sdk::Client;
use muster_sdk::answers::{Change, Changes, Explanation};
use muster_sdk::refusals::RefusedRegistration;

/// The most changes that a server returns.
const CHANGES_MAX: u32 = 1_000;

pub(crate) async fn run(
    service: &ServiceKey,
    address: &InstanceKey,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let why = match client.explain(service, address).await {
        Err(error) if error.is_not_found() => {
            let changes = client.changes_of(service, CHANGES_MAX).await?;
            let left = newest(&changes, address, "left").map(|left| format!("; it {}", describe(left)));
            let refused = last_refusal(service, address, client)
                .await
                .map(|refused| format!("; {refused}"));
            let reasons: String = left.into_iter().chain(refused).collect();
            if reasons.is_empty() {
                return find_service(client, service).await.and(Err(error.into()));
            }
            bail!("{error}{reasons}")
        }
        why => why?,
    };
    if output.format == Format::Json {
        return output.json(&why);
    }
    explain(&why, output)?;
    let changes = client.changes_of(service, CHANGES_MAX).await?;
    let joined = newest(&changes, address, "joined");
    if let Some(joined) = joined {
        output.line(&describe(joined))?;
    }
    if joined.and_then(who).is_none() {
        for line in silent(&changes.members, "who has registered it") {
            output.line(&line)?;
        }
    }
    Ok(())
}

/// `None` also if the server cannot tell.
async fn last_refusal(service: &ServiceKey, address: &InstanceKey, client: &Client) -> Option<RefusedRegistration> {
    let is_meant = |it: &RefusedRegistration| {
        address.is_at(&it.address) && ServiceKey::parse(&it.namespace, &it.group, &it.name).as_ref() == Ok(service)
    };
    client
        .refused_registrations()
        .await
        .ok()?
        .registrations
        .into_iter()
        .find(is_meant)
}

fn explain(why: &Explanation, output: &mut Output) -> anyhow::Result<()> {
    output.line(&why.explanation)?;
    for line in silent(&why.members, "why the health check fails") {
        output.line(&line)?;
    }
    if let Some(edited) = &why.instance.edited {
        let at = past_time(edited.at_ms, Clock::system().wall_ms());
        let registered = &edited.registered;
        output.line(&format!(
            "last changed by {} at {at}; its client has registered weight {}, enabled {}, metadata {}",
            edited.by,
            registered.weight,
            yes_or_no(registered.enabled),
            pairs(registered.metadata.iter()),
        ))?;
    }
    print_rows(std::slice::from_ref(&why.instance), output)
}

/// Finds the last time when an instance has joined or left, if a member still remembers it.
fn newest<'a>(changes: &'a Changes, address: &InstanceKey, event: &str) -> Option<&'a Change> {
    // The newest change comes first.
    let mut changes = changes.changes.iter();
    changes.find(|change| change.event == event && address.is_at(&change.address))
}

fn describe(change: &Change) -> String {
    let at = past_time(change.time_ms, Clock::system().wall_ms());
    let by = who(change).map_or_else(String::new, |who| format!(" by {who}"));
    format!("{} at {at}: {}{by}", change.event, cause_of(change))
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::Host;
    use serde_json::{Value, json};

    #[test]
    fn the_newest_registration_of_an_instance_and_the_reason_why_it_left_are_found() {
        let change = |address: &str, event: &str, cause: &str, by: Value| {
            json!({
                "id": "raft-7", "time_ms": 7, "namespace": "public", "group": "g", "name": "s", "address": address, "event": event,
                "cause": cause, "by": by, "source": by,
            })
        };
        let changes = json!({ "members": [], "known_since_ms": 1, "changes": [
            change("10.0.0.1:80", "disabled", "edit", json!("10.0.0.5")),
            change("10.0.0.2:80", "left", "lease", Value::Null),
            change("10.0.0.1:80", "joined", "request", json!("10.0.0.6")),
            change("10.0.0.1:80", "joined", "request", json!("10.0.0.7")),
        ]});
        let changes: Changes = serde_json::from_value(changes).unwrap();
        let newest = |host: &str, event: &str| {
            let address = InstanceKey::new(Host::parse(host).unwrap(), 80);
            newest(&changes, &address, event).map(describe)
        };
        let joined = newest("10.0.0.1", "joined").unwrap();
        assert!(
            joined.starts_with("joined at ") && joined.ends_with(": registered by 10.0.0.6"),
            "{joined}"
        );
        let left = newest("10.0.0.2", "left").unwrap();
        assert!(left.ends_with(": no beats"), "{left}");
        assert_eq!(newest("10.0.0.1", "left"), None);
    }
}
