//! Finds the limits that are nearly reached.

use std::collections::BTreeMap;

/// The used part of a limit from which operators are warned, as in the alert `MusterLimitNear`.
pub const LIMIT_WARN_FROM: f64 = 0.8;

/// Returns a sentence for each limit of member `id` that will soon refuse requests.
pub(super) fn nearly_reached(id: u64, metrics: &BTreeMap<String, f64>) -> Vec<String> {
    let sentence = |(series, ratio): (&String, &f64)| {
        let labels = series.strip_prefix("muster_limit_used_ratio{limit=\"")?;
        let (limit, scope) = labels.strip_suffix("\"}")?.split_once("\",scope=\"")?;
        let percent = (ratio * 100.0).floor();
        // Only the names of settings contain a dot.
        let remedy = if limit.contains('.') {
            "raise that setting"
        } else {
            "add nodes"
        };
        Some(match scope {
            "source" => format!(
                "one address uses {percent} % of its share of the limit {limit} at member {id}, whose log names the address: if it is a \
                 proxy, add it to sources.proxies or sources.exempt, or else {remedy}"
            ),
            _ => format!("member {id} uses {percent} % of the limit {limit}, and refuses requests at 100 %: {remedy}"),
        })
    };
    let high = metrics.iter().filter(|(_, ratio)| **ratio >= LIMIT_WARN_FROM);
    high.filter_map(sentence).collect()
}
