//! Says whether the members can watch the pods of Kubernetes, and which instances are withheld.

use futures_util::future::join_all;
use muster_sdk::Client;
use muster_sdk::pods::{PodInstance, PodsStatus};

/// The most instances that are named, among the problems and among the notes.
const NAMED_MAX: usize = 20;

/// Returns the problems and the notes.
pub(super) async fn examine(members: &[(u64, Client)]) -> (Vec<String>, Vec<String>) {
    let answers = join_all(members.iter().map(|(id, client)| client.pods_of(*id))).await;
    let (mut problems, mut watching, mut modes) = (Vec::new(), Vec::<PodsStatus>::new(), Vec::new());
    for ((id, _), answer) in members.iter().zip(answers) {
        match answer {
            Ok(status) => {
                problems.extend(status.problems.iter().map(|it| format!("at member {id}, {it}")));
                let namespaces: Vec<_> = status.namespaces.keys().map(String::as_str).collect();
                let scope = (!namespaces.is_empty()).then(|| format!(" for {}", namespaces.join(" and ")));
                modes.push((id, format!("{}{}", status.mode, scope.unwrap_or_default())));
                watching.extend((status.mode != "off").then_some(status));
            }
            // An earlier release does not follow pods.
            Err(error) if error.is_not_found() => modes.push((id, "off".to_owned())),
            Err(error) => problems.push(format!("the pods cannot be examined at member {id}: {error}")),
        }
    }
    if modes.windows(2).any(|pair| pair[0].1 != pair[1].1) {
        let modes: Vec<_> = modes
            .iter()
            .map(|(id, mode)| format!("{mode} at member {id}"))
            .collect();
        problems.push(format!(
            "pods.mode is {}: use the same pods.mode and pods.namespaces on all",
            modes.join(", ")
        ));
    }
    let Some(status) = watching.iter().min_by_key(|status| status.problems.len()) else {
        return (problems, Vec::new());
    };
    let (kept, others): (Vec<_>, Vec<_>) = status.instances.iter().partition(|it| it.effect == "kept");
    problems.extend(kept.iter().take(NAMED_MAX).map(|it| sentence(it)));
    let (count, more) = (status.instances.len(), if status.cut { " or more" } else { "" });
    let mut notes = vec![format!(
        "pods.mode is {}; watched pods: {}; instances in pods that take no calls: {count}{more}",
        status.mode, status.pods
    )];
    let empty = status.namespaces.iter().filter(|(_, pods)| **pods == 0);
    notes.extend(empty.map(|(name, _)| format!("no pod runs in the namespace {name}: check pods.namespaces")));
    notes.extend(others.iter().take(NAMED_MAX).map(|it| sentence(it)));
    (problems, notes)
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
