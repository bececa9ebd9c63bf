//! The rule: which instances of a service get no calls.

use crate::pod::Pod;
use crate::table::{Table, Trust};
use muster_model::{ClusterName, Instance};
use muster_naming::{PodEffect, PodState, PodVerdict};
use std::collections::HashMap;
use std::sync::Arc;

/// How likely an instance is to answer a call. The best comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// Its pod is ready and stays, or it has no followed pod.
    Ready,
    /// Its pod is terminating and still ready. kube-proxy falls back to such pods too.
    Leaving,
    /// Its pod has been ready, and nobody has asked it to stop. Kubernetes may only have lost contact with the machine.
    MayServe,
    /// The watch is interrupted, so its pod may be ready by now.
    Unknown,
    /// Its pod has never been ready, is shutting down, or has ended. It is never listed.
    Hopeless,
}

/// Returns the positions of the enabled instances whose pods take no calls, in ascending order.
///
/// Each cluster of the service, which is all that some callers ask for, lists its instances down to the best rank that has a usable
/// one. Those that rank worse are withheld. So normally only ready pods are listed, and the others are kept as a last resort.
pub fn judge(table: &Table, instances: &[Arc<Instance>]) -> Vec<(usize, PodVerdict)> {
    let mut suspects = Vec::new();
    let mut best_usable: HashMap<&ClusterName, Rank> = HashMap::new();
    for (at, instance) in instances.iter().enumerate() {
        let found = examine(table, instance);
        let rank = found.as_ref().map_or(Rank::Ready, |(rank, _)| *rank);
        if instance.is_usable() {
            let best = best_usable.entry(&instance.cluster).or_insert(rank);
            *best = rank.min(*best);
        }
        suspects.extend(found.map(|(rank, verdict)| (at, rank, verdict)));
    }
    let decide = |(at, rank, mut verdict): (usize, Rank, PodVerdict)| {
        let has_better = best_usable.get(&instances[at].cluster).is_some_and(|best| *best < rank);
        if !has_better && rank != Rank::Hopeless {
            verdict.effect = PodEffect::Kept;
        }
        (at, verdict)
    };
    suspects.into_iter().map(decide).collect()
}

/// Judges one instance as if its service had better ones. `None` if its pod gives no reason to withhold it.
fn examine(table: &Table, instance: &Instance) -> Option<(Rank, PodVerdict)> {
    // The client of a copy uses another registry, and can be in another network with the same addresses.
    if !instance.enabled || instance.is_copy() {
        return None;
    }
    let (pod, trust) = table.at(instance.key.host.ip()?.to_canonical())?;
    if pod.is_exempt || trust == Trust::Stale {
        return None;
    }
    let state = pod.state?;
    let rank = rank(pod, state, trust);
    let verdict = PodVerdict {
        state,
        pod: pod.name.clone(),
        effect: PodEffect::Withheld,
        yields_to_sites: rank == Rank::Leaving,
        period: pod.period,
    };
    Some((rank, verdict))
}

fn rank(pod: &Pod, state: PodState, trust: Trust) -> Rank {
    if state == PodState::Terminating && pod.is_ready {
        Rank::Leaving
    } else if pod.may_serve {
        Rank::MayServe
    } else if trust == Trust::Interrupted {
        Rank::Unknown
    } else {
        Rank::Hopeless
    }
}
