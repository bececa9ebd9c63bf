//! The metrics of a node.

use super::Interfaces;
use regex_lite::Regex;

/// Labels whose values are not the same in every version or run.
const OPEN_LABELS: [&str; 3] = ["le", "route", "version"];

/// Adds the type and the labels of each metric in `served`, the answer of `/metrics`. `page` is docs/reference/metrics.md: it also has those
/// that a node serves only after an event.
pub(super) fn add(all: &mut Interfaces, served: &str, page: &str) -> anyhow::Result<()> {
    let listed = Regex::new(r"(?m)^\| `(muster_\w+)` \| (\w+)")?;
    for found in listed.captures_iter(page) {
        all.add(format!("metric {}", &found[1]), [found[2].to_owned()]);
    }
    let mut key = String::new();
    // Without optimisation, a regular expression needs a second for these lines.
    for line in served.lines() {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            key = format!("metric {name}");
            all.add(key.clone(), [kind.to_owned()]);
        } else if let Some((_, labels)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let pairs = labels.split("\",").filter_map(|pair| pair.split_once("=\""));
            let parts = pairs.map(|(name, rest)| match rest.split('"').next() {
                Some(value) if !OPEN_LABELS.contains(&name) => format!("{name}={value}"),
                _ => format!("{name}="),
            });
            all.add(key.clone(), parts);
        }
    }
    Ok(())
}
