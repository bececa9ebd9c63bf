//! Steers calls away from instances whose clients may be dead (docs/adr/016-silent-clients.md). Pure.
//!
//! Invariant: a suspicion never takes the last usable instance (G21). It only sends calls to instances that are known to work.
//!
//! Such an instance is withheld, and not only unhealthy, because Dubbo also calls unhealthy instances.

use crate::fold::Content;
use muster_ephemeral::Suspicion;
use muster_model::{ClusterName, Instance, Origin, ServiceSettings};
use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;

/// Numbers of instances that take calls if they are alive.
#[derive(Clone, Copy, Default)]
struct Counts {
    working: usize,
    /// Their clients may well be alive.
    suspected: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    Withhold(&'static str),
    /// The mark is only a suspicion. Nacos lists such an instance as healthy, too.
    ShowHealthy,
    Unchanged,
}

/// Callers can filter by cluster name, so a client that may still live needs working instances in its own `cluster`.
fn judge(suspicion: Suspicion, cluster: Counts, has_working: bool, settings: &ServiceSettings) -> Verdict {
    // With the default threshold of 0, this means that none works.
    let are_too_few = settings.protects(cluster.working, cluster.working + cluster.suspected);
    match suspicion {
        Suspicion::Unanswered if are_too_few => Verdict::ShowHealthy,
        Suspicion::Unanswered => Verdict::Withhold("its client does not answer"),
        Suspicion::Overdue if are_too_few => Verdict::Unchanged,
        Suspicion::Overdue => Verdict::Withhold("its heartbeats are overdue"),
        Suspicion::Held if has_working => Verdict::Withhold("its lease has ended"),
        Suspicion::Held => Verdict::Unchanged,
    }
}

/// Applies the verdicts on `suspicions`, which are positions in the instances of `content`.
pub(crate) fn steer(content: &mut Content, suspicions: &[(usize, Suspicion)]) {
    if suspicions.is_empty() {
        return;
    }
    let clusters = count(content, suspicions);
    let has_working = clusters.values().any(|counts| counts.working > 0);
    let mut withheld = Vec::new();
    for &(at, suspicion) in suspicions {
        let instance = &content.instances[at];
        if !takes_calls(content, instance) {
            continue;
        }
        match judge(suspicion, clusters[&instance.cluster], has_working, &content.settings) {
            Verdict::Withhold(reason) => withheld.push((instance.key.clone(), instance.kind, reason.to_owned())),
            Verdict::ShowHealthy => Arc::make_mut(&mut content.instances[at]).healthy = true,
            Verdict::Unchanged => {}
        }
    }
    content.withheld = std::mem::take(&mut content.withheld).and(withheld);
}

/// Returns `list` without the marks of clients that do not answer. Otherwise an unready pod would take the calls of a ready one that
/// only pauses.
pub(crate) fn without_unanswered_marks<'a>(
    list: &'a [Arc<Instance>],
    suspicions: &[(usize, Suspicion)],
) -> Cow<'a, [Arc<Instance>]> {
    let mut list = Cow::Borrowed(list);
    for (at, _) in suspicions
        .iter()
        .filter(|(_, suspicion)| *suspicion == Suspicion::Unanswered)
    {
        Arc::make_mut(&mut list.to_mut()[*at]).healthy = true;
    }
    list
}

/// Whether nothing but its health keeps calls from an instance.
fn takes_calls(content: &Content, instance: &Arc<Instance>) -> bool {
    content.withheld.entry(instance).is_offered() && instance.weight.get() > 0.0
}

fn count(content: &Content, suspicions: &[(usize, Suspicion)]) -> HashMap<ClusterName, Counts> {
    let suspicions: HashMap<_, _> = suspicions.iter().copied().collect();
    let mut clusters = HashMap::<_, Counts>::new();
    for (at, instance) in content.instances.iter().enumerate() {
        if takes_calls(content, instance) {
            let counts = clusters.entry(instance.cluster.clone()).or_default();
            match suspicions.get(&at) {
                None => {
                    let is_of_silent_site = matches!(instance.origin(), Origin::SilentSite(_));
                    counts.working += usize::from(instance.healthy && !is_of_silent_site);
                }
                Some(Suspicion::Unanswered | Suspicion::Overdue) => counts.suspected += 1,
                Some(Suspicion::Held) => {}
            }
        }
    }
    clusters
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::instance;
    use muster_model::Kind;
    use proptest::prelude::*;

    /// Each letter is an instance: (w)orking, (d)isabled, unhealthy (x), (u)nanswered, (o)verdue or (h)eld.
    /// Capitals are in another cluster.
    /// Returns what clients see of each: healthy (+), unhealthy (x) or nothing (-).
    fn seen(letters: &str, protect_threshold: f32) -> String {
        let one = |(at, letter): (usize, char)| {
            let mut one = instance(&format!("10.0.0.1:{}", at + 1), Kind::Ephemeral);
            one.healthy = !"xuhXUH".contains(letter);
            one.enabled = !"dD".contains(letter);
            if letter.is_uppercase() {
                one.cluster = ClusterName::parse("other").unwrap();
            }
            Arc::new(one)
        };
        let suspicion = |(at, letter): (usize, char)| match letter.to_ascii_lowercase() {
            'u' => Some((at, Suspicion::Unanswered)),
            'o' => Some((at, Suspicion::Overdue)),
            'h' => Some((at, Suspicion::Held)),
            _ => None,
        };
        let mut content = Content::join(letters.char_indices().map(one).collect(), None);
        Arc::make_mut(&mut content.settings).protect_threshold = protect_threshold;
        steer(
            &mut content,
            &letters.char_indices().filter_map(suspicion).collect::<Vec<_>>(),
        );
        let sign = |it: &Arc<Instance>| match (content.withheld.entry(it).is_offered(), it.healthy) {
            (false, _) => '-',
            (true, true) => '+',
            (true, false) => 'x',
        };
        content.instances.iter().map(sign).collect()
    }

    #[test]
    fn an_instance_in_doubt_is_withheld_only_in_favour_of_one_that_works() {
        for (instances, threshold, expected) in [
            ("u", 0.0, "+"),
            ("uu", 0.0, "++"),
            ("uw", 0.0, "-+"),
            ("udx", 0.0, "+-x"),
            ("uW", 0.0, "++"),
            ("uuw", 0.5, "+++"),
            ("uww", 0.5, "-++"),
            ("oo", 0.0, "++"),
            ("ow", 0.0, "-+"),
            ("oW", 0.0, "++"),
            ("hh", 0.0, "xx"),
            ("hW", 0.0, "-+"),
            ("hhw", 0.9, "--+"),
            ("hu", 0.0, "x+"),
        ] {
            assert_eq!(seen(instances, threshold), expected, "{instances} {threshold}");
        }
    }

    proptest! {
        #[test]
        fn a_doubt_never_takes_the_last_healthy_instance(instances in "[wdxuohWDXUOH]{1,8}", threshold in 0.0f32..1.0) {
            let may_live = instances.to_lowercase().contains(['w', 'u', 'o']);
            prop_assert_eq!(seen(&instances, threshold).contains('+'), may_live);
        }
    }
}
