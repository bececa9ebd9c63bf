//! The rule: which instances of a service get no calls.

use crate::table::{Table, Trust};
use muster_model::Instance;
use muster_naming::{PodEffect, PodVerdict};
use std::collections::HashSet;
use std::sync::Arc;

/// Returns the positions of the enabled instances whose pods take no calls, in ascending order.
///
/// They are withheld, with one exception. If no usable instance would remain in a cluster of the service, which is all that some callers
/// ask for, the fault may be that of Kubernetes. Then those are kept whose pods may still serve, or whose watch is interrupted.
pub fn judge(table: &Table, instances: &[Arc<Instance>]) -> Vec<(usize, PodVerdict)> {
    let (mut found, mut usable) = (Vec::new(), HashSet::new());
    for (at, instance) in instances.iter().enumerate() {
        match verdict(table, instance) {
            Some((verdict, is_in_doubt)) => found.push((at, verdict, is_in_doubt)),
            None => usable.extend(instance.is_usable().then_some(&instance.cluster)),
        }
    }
    let decided = found.into_iter().map(|(at, mut verdict, is_in_doubt)| {
        if is_in_doubt && !usable.contains(&instances[at].cluster) {
            verdict.effect = PodEffect::Kept;
        }
        (at, verdict)
    });
    decided.collect()
}

/// Judges one instance by itself. Also returns whether the verdict is in doubt.
fn verdict(table: &Table, instance: &Instance) -> Option<(PodVerdict, bool)> {
    let (pod, trust) = table.at(instance.key.host.ip()?.to_canonical())?;
    // The client of a copy uses another registry, and can be in another network with the same addresses.
    if !instance.enabled || pod.is_exempt || trust == Trust::Stale || instance.is_copy() {
        return None;
    }
    let verdict = PodVerdict {
        state: pod.state?,
        pod: pod.name.clone(),
        effect: PodEffect::Withheld,
        period: pod.period,
    };
    Some((verdict, pod.may_serve || trust == Trust::Interrupted))
}
