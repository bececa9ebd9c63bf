//! Says whether the members can watch the pods of Kubernetes, and which instances are withheld.

use crate::finding::{Findings, Stage};
use muster_admin_model::pods::{PodInstance, PodsStatus};

/// The most instances that are named, among the problems and among the notes.
const NAMED_MAX: usize = 20;

pub(super) fn judge(statuses: &[(u64, PodsStatus)], found: &mut Findings) {
    for (id, status) in statuses {
        let problems = status.problems.iter();
        found.extend(Stage::Upkeep, problems.map(|it| format!("at member {id}, {it}")));
    }
    let difference = different_settings(statuses).or_else(|| different_clusters(statuses));
    found.extend(Stage::Settings, difference);
    let watching = statuses
        .iter()
        .map(|(_, status)| status)
        .filter(|status| status.mode != "off");
    if let Some(status) = watching.min_by_key(|status| status.problems.len()) {
        let kept = status.instances.iter().filter(|it| it.effect == "kept");
        found.extend(Stage::Upkeep, kept.take(NAMED_MAX).map(sentence));
        found.note(notes(status));
    }
}

fn settings(status: &PodsStatus) -> String {
    let mut parts = vec![status.mode.clone()];
    if !status.namespaces.is_empty() {
        let namespaces: Vec<_> = status.namespaces.keys().map(String::as_str).collect();
        parts.push(format!("for {}", namespaces.join(" and ")));
    }
    if !status.service_namespaces.is_empty() {
        parts.push(format!(
            "with the services of {}",
            status.service_namespaces.join(" and ")
        ));
    }
    parts.join(" ")
}

fn different_settings(statuses: &[(u64, PodsStatus)]) -> Option<String> {
    if statuses
        .windows(2)
        .all(|pair| settings(&pair[0].1) == settings(&pair[1].1))
    {
        return None;
    }
    let each = statuses
        .iter()
        .map(|(id, status)| format!("{} at member {id}", settings(status)));
    Some(format!(
        "pods.mode is {}: use the same pods.mode, pods.namespaces and pods.service_namespaces on all",
        each.collect::<Vec<_>>().join(", ")
    ))
}

/// Finds two members with the same settings that have no pod in common.
fn different_clusters(statuses: &[(u64, PodsStatus)]) -> Option<String> {
    let mut sampled = statuses.iter().filter(|(_, status)| !status.sample.is_empty());
    let (first, of_first) = sampled.next()?;
    let (other, _) = sampled.find(|(_, status)| !status.sample.iter().any(|id| of_first.sample.contains(id)))?;
    Some(format!(
        "members {first} and {other} watch different Kubernetes clusters, so their lists differ, and with the same pod network each \
         withholds instances of the other: let all members watch the same one, or make each Kubernetes a site"
    ))
}

fn notes(status: &PodsStatus) -> Vec<String> {
    let count = status.instances.len();
    let more = if status.cut { " or more" } else { "" };
    let mut notes = vec![format!(
        "pods.mode is {}; watched pods: {}; instances in pods that take no calls: {count}{more}",
        status.mode, status.pods
    )];
    notes.extend(status.notes.iter().cloned());
    let empty = status.namespaces.iter().filter(|(_, pods)| **pods == 0);
    notes.extend(empty.map(|(name, _)| format!("no pod runs in the namespace {name}: check pods.namespaces")));
    let others = status.instances.iter().filter(|it| it.effect != "kept");
    notes.extend(others.take(NAMED_MAX).map(sentence));
    if count > 0 && status.service_namespaces.is_empty() {
        let advice = "if one of these instances runs in another Kubernetes with the same pod network, set pods.service_namespaces";
        notes.push(advice.to_owned());
    }
    notes
}

fn sentence(it: &PodInstance) -> String {
    let effect = match &*it.effect {
        "kept" => "stays listed only because its service has no other usable instance",
        "observed" => "would be withheld",
        _ => "is withheld",
    };
    format!(
        "{} of {}/{}/{} {effect}: pod {} is {}",
        it.address, it.namespace, it.group, it.name, it.pod, it.state
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_without_a_common_pod_watch_different_clusters() {
        let differ = |samples: &[&[&str]]| {
            let status = |sample: &&[&str]| {
                let mut status = PodsStatus::default();
                status.sample = sample.iter().map(|id| (*id).to_owned()).collect();
                status
            };
            different_clusters(&(1..).zip(samples.iter().map(status)).collect::<Vec<_>>())
        };
        assert_eq!(differ(&[&["a", "b"], &["b", "c"], &[]]), None);
        let problem = differ(&[&[], &["a", "b"], &["c"]]).unwrap();
        assert!(problem.starts_with("members 2 and 3 watch different"), "{problem}");
    }
}
