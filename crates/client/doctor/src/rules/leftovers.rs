//! Finds what operators have begun or set, and what waits for one of them.

use crate::facts::{DisabledService, Facts};
use crate::finding::{Findings, Stage, members};
use muster_admin_model::answers::UnfinishedRestore;
use muster_admin_model::approval::ConfigProtection;
use muster_admin_model::sites::{SiteReader, SiteStatus};
use muster_cli::{counted, past_time};
use muster_model::NamespaceId;
use muster_sdk::pushes::Oversize;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Longer than a weekend.
const FORGOTTEN_AFTER_MS: u64 = 3 * 86_400_000;
const REFUSALS_NAMED_MAX: usize = 10;

pub(super) fn judge(facts: &Facts, found: &mut Findings) {
    let Facts { data, now_ms, .. } = facts;
    found.extend(Stage::Settings, lacking_relaxed_names(facts));
    let mut problems = emergency_switches(&data.switches);
    problems.extend(data.protections.iter().filter_map(without_reviewers));
    problems.extend(data.restores.iter().map(|it| unfinished(it, *now_ms)));
    problems.extend(data.sites.iter().flat_map(SiteStatus::problems));
    problems.extend(data.site_readers.iter().filter_map(SiteReader::problem));
    problems.extend(forgotten(&data.disabled, *now_ms));
    found.extend(Stage::Upkeep, problems);

    // After each restart or fault the connections are uneven, until the members have spread them.
    let guide = facts.survey.reports().into_iter().max_by_key(|told| told.authority());
    let uneven = guide.and_then(|guide| muster_cli::uneven_connections(guide.members()));
    match data.switches.get("balanceConnections") {
        Some(Value::Bool(false)) => found.extend(Stage::Upkeep, uneven),
        _ => found.note(uneven),
    }

    // Any client can cause the following, so they are no problems.
    found.note(unanswered_pushes(facts));
    found.note(oversized_pushes(facts, Oversize::TooLarge));
    found.note(oversized_pushes(facts, Oversize::Fragments));
    found.note(data.refusals.iter().take(REFUSALS_NAMED_MAX).map(ToString::to_string));
    let more = data.refusals.len().saturating_sub(REFUSALS_NAMED_MAX);
    found.note((more > 0).then(|| format!("{more} more registrations were refused")));
    if data.has_unread_services {
        found.note(["there was no time to search all services for instances that are still disabled".to_owned()]);
    }
}

fn without_reviewers(protection: &ConfigProtection) -> Option<String> {
    let ConfigProtection { pattern, reviewers, .. } = protection;
    protection.lacks_reviewers.then(|| {
        format!("nobody can approve changes of {pattern}: name a reviewer with `muster role add {reviewers} USER`")
    })
}

fn unfinished(restore: &UnfinishedRestore, now_ms: u64) -> String {
    format!(
        "a restore began at {} and has not ended, so the cluster may have only a part of the backup whose last change is {}: \
         unless it still runs, repeat `muster snapshot restore`{}, or accept the part with `muster snapshot dismiss`",
        past_time(restore.begun_ms, now_ms),
        past_time(restore.last_change_ms, now_ms),
        if restore.only_missing {
            " with --only-missing"
        } else {
            ""
        }
    )
}

fn forgotten(disabled: &[DisabledService], now_ms: u64) -> Option<String> {
    let is_old = |service: &&DisabledService| now_ms.saturating_sub(service.since_ms) > FORGOTTEN_AFTER_MS;
    let example = &disabled.iter().find(is_old)?.name;
    let count = disabled.iter().filter(is_old).count();
    Some(format!(
        "some services have instances that are still disabled, three days after an operator has disabled them ({count}, for example \
         {example}): enable them with `muster instance enable`, or stop them"
    ))
}

/// Applications notice that a member lacks `naming.relaxed_names` only at their next start.
fn lacking_relaxed_names(facts: &Facts) -> Option<String> {
    let mut relaxed = std::collections::BTreeMap::new();
    for told in facts.survey.reports() {
        let value = told.setting("naming.relaxed_names");
        relaxed.extend(value.map(|value| (told.id(), value == "true")));
    }
    let lacking: Vec<_> = relaxed
        .iter()
        .filter(|(_, is_set)| !**is_set)
        .map(|(id, _)| *id)
        .collect();
    if lacking.is_empty() {
        return None;
    }
    let reason = if lacking.len() < relaxed.len() {
        "other members have it".to_owned()
    } else {
        let mut ids = facts
            .data
            .namespaces
            .iter()
            .filter_map(|id| NamespaceId::parse(id).ok());
        format!("the namespace {} needs it", ids.find(|id| id.check_plain().is_err())?)
    };
    Some(format!(
        "naming.relaxed_names is off at {}, but {reason}: set it on all nodes",
        members(lacking)
    ))
}

fn unanswered_pushes(facts: &Facts) -> Option<String> {
    let count = Some(facts.survey.unanswered_pushes()).filter(|count| *count > 0)?;
    let example = facts.data.polling_example.as_ref();
    Some(format!(
        "UDP pushes are not answered for {}{}. Such a client only polls, and sees changes seconds late: check that it listens at \
         the address that `muster service subscribers SERVICE` shows, that firewalls and NAT let UDP pass in both directions, and \
         that the settings udp.allowed and egress.allowed include that address. Behind NAT, it must subscribe with udpId and send \
         hellos",
        counted(count, "subscription"),
        example.map(|it| format!(", such as {it}")).unwrap_or_default()
    ))
}

fn oversized_pushes(facts: &Facts, oversize: Oversize) -> Option<String> {
    let count = Some(facts.survey.oversized_pushes(oversize)).filter(|count| *count > 0)?;
    let example = facts
        .data
        .oversize_examples
        .iter()
        .find(|(reason, _)| *reason == oversize);
    let (seen, remedy) = match oversize {
        Oversize::Fragments => (
            "large UDP pushes are lost while small ones arrive",
            "let IP fragments pass the network, ",
        ),
        _ => ("the list is too large for a UDP push", ""),
    };
    Some(format!(
        "{seen} for {}{}. Such a client only polls, and sees changes seconds late: {remedy}use a gRPC client, or subscribe with \
         udpId and the default udpMaxBytes in a program of your own",
        counted(count, "subscription"),
        example.map(|(_, it)| format!(", such as {it}")).unwrap_or_default()
    ))
}

fn emergency_switches(switches: &BTreeMap<String, Value>) -> Vec<String> {
    // Some switches are shown with another name than the one that sets them.
    let dangerous = [
        (
            "healthCheckEnabled",
            json!(false),
            "check",
            "health checks are off, so dead instances stay listed",
        ),
        (
            "pushEnabled",
            json!(false),
            "pushEnabled",
            "pushes are off, so clients learn of changes late",
        ),
        (
            "removalHoldPercent",
            json!(0),
            "removalHoldPercent",
            "a fault of the network can remove many living instances, because removals are never held",
        ),
    ];
    let set = dangerous
        .into_iter()
        .filter(|(shown, value, ..)| switches.get(*shown) == Some(value));
    set.map(|(.., entry, effect)| format!("{effect}: set the default again with `muster cluster switch {entry}`"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_instances_that_operators_disabled_long_ago_are_forgotten() {
        let service = |name: &str, since_ms| DisabledService {
            name: name.to_owned(),
            since_ms,
        };
        let disabled = [service("public/g/b", 2_000), service("public/g/a", 1_000)];
        let problem = forgotten(&disabled, FORGOTTEN_AFTER_MS + 2_000).unwrap();
        assert!(problem.contains("(1, for example public/g/a)"), "{problem}");
        assert_eq!(forgotten(&disabled, FORGOTTEN_AFTER_MS), None);
    }

    #[test]
    fn switches_that_were_set_in_an_emergency_are_found() {
        let found = |switches: Value| emergency_switches(&serde_json::from_value(switches).unwrap());
        let defaults =
            json!({ "healthCheckEnabled": true, "pushEnabled": true, "removalHoldPercent": 50, "masters": null });
        assert_eq!(found(defaults), [""; 0]);
        let set = found(json!({ "healthCheckEnabled": false, "pushEnabled": false, "removalHoldPercent": 0 }));
        for (problem, entry) in set.iter().zip(["check`", "pushEnabled`", "removalHoldPercent`"]) {
            assert!(problem.ends_with(entry), "{problem}");
        }
        assert_eq!(set.len(), 3);
    }
}
