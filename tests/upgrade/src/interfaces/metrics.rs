//! The metrics of a node.

use super::Interfaces;
use regex_lite::Regex;

/// Labels whose values are not the same in every version or run.
const OPEN_LABELS: [&str; 3] = ["le", "route", "version"];

/// Adds the type and the labels of each metric in `served`, the answer of `/metrics`. `page` is docs/metrics.md: it also has those
/// that a node serves only after an event.
pub(super) fn add(all: &mut Interfaces, served: &str, page: &str) -> anyhow::Result<()> {
    let listed = Regex::new(r"(?m)^\| `(muster_\w+)` \| (\w+)")?;
    let typed = Regex::new(r"^# TYPE (\w+) (\w+)")?;
    let label = Regex::new(r#"(\w+)="([^"]*)""#)?;
    for found in listed.captures_iter(page) {
        all.add(format!("metric {}", &found[1]), [found[2].to_owned()]);
    }
    let mut key = String::new();
    for line in served.lines() {
        if let Some(found) = typed.captures(line) {
            key = format!("metric {}", &found[1]);
            all.add(key.clone(), [found[2].to_owned()]);
        } else if !line.starts_with('#') {
            for found in label.captures_iter(line) {
                let is_open = OPEN_LABELS.contains(&&found[1]);
                all.add(
                    key.clone(),
                    [format!("{}={}", &found[1], if is_open { "" } else { &found[2] })],
                );
            }
        }
    }
    Ok(())
}
