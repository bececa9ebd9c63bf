//! What people and scripts ask about the server itself: the status, and the page that they see in a browser.

use crate::entry::{Action, Entry, Filter};
use crate::progress::Progress;
use crate::snapshot::Snapshot;
use crate::tree::Node;
use maud::{DOCTYPE, Html, html};
use muster_membership::View;
use muster_model::utc_date_time;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The root element of the status in XML. Scripts look for it.
pub(crate) const STATUS: &str = "com.netflix.eureka.util.StatusInfo";

/// The most applications on the page, and the most instances and zones of one.
const ROWS_MAX: usize = 1_000;
const INSTANCES_MAX: usize = 50;

const STYLE: &str = "body{font-family:sans-serif;margin:2em}table{border-collapse:collapse}\
    td,th{border:1px solid #999;padding:.3em .6em;text-align:left;vertical-align:top}";

/// What the page shows of the cluster.
pub(crate) struct Cluster<'a> {
    pub(crate) view: &'a View,
    /// The Eureka servers that the cluster replaces.
    pub(crate) servers: &'a [Arc<Progress>],
    /// How long this node has been running.
    pub(crate) running: Duration,
    /// How many threads of this node can run at the same time.
    pub(crate) cpus: usize,
    /// See [`memory_mib`].
    pub(crate) memory_mib: Option<u64>,
    /// How many heartbeats this node has received in the last full minute.
    pub(crate) heartbeats: u64,
}

/// This node, and the other members, by whether they can be used. In Eureka, a member that does not register itself counts as
/// unavailable.
pub(crate) fn status(cluster: &Cluster<'_>) -> Node<'static> {
    let members = cluster.view.members.iter();
    let others = members.filter(|other| other.member.id != cluster.view.local);
    let addresses = |is_wanted: fn(bool) -> bool| {
        let wanted = others.clone().filter(|other| is_wanted(other.alive && other.ready));
        wanted
            .map(|other| format!("http://{}/eureka/", other.member.client_address))
            .collect::<Vec<_>>()
    };
    // Each address of the last two lists ends with a comma, and scripts cut it off.
    let listed = |addresses: Vec<String>| Node::text(addresses.iter().map(|one| format!("{one},")).collect::<String>());
    let mut node = vec![
        ("server-uptime", Node::text(uptime(cluster.running))),
        ("num-of-cpus", Node::text(cluster.cpus.to_string())),
    ];
    let memory = cluster.memory_mib.map(|mib| Node::text(format!("{mib}mb")));
    node.extend(memory.map(|memory| ("current-memory-usage", memory)));
    Node::Object(vec![
        ("generalStats", Node::Object(node)),
        (
            "applicationStats",
            Node::Object(vec![
                ("registered-replicas", Node::text(addresses(|_| true).join(", "))),
                ("available-replicas", listed(addresses(|is_available| is_available))),
                ("unavailable-replicas", listed(addresses(|is_available| !is_available))),
            ]),
        ),
    ])
}

/// Returns a time as Eureka writes it, such as `2 days 03:05`.
fn uptime(running: Duration) -> String {
    let minutes = running.as_secs() / 60;
    let (days, hours, minutes) = (minutes / 1_440, minutes / 60 % 24, minutes % 60);
    let days = match days {
        0 => String::new(),
        1 => "1 day ".to_owned(),
        _ => format!("{days} days "),
    };
    format!("{days}{hours:02}:{minutes:02}")
}

/// This node, the members and the Eureka servers that they replace, the applications and what has changed last, as HTML. `cluster` is
/// `None` if the caller may not see it.
pub(crate) fn page(
    snapshot: &Snapshot,
    cluster: Option<&Cluster<'_>>,
    leases: &Html,
    now_ms: u64,
    is_visible: Filter<'_>,
) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                title { "muster: Eureka clients" }
                style { (Html::from_already_escaped_const(STYLE)) }
            }
            body {
                h1 { "muster" }
                p { "Eureka clients use this address, for example as " code { "eureka.client.service-url.defaultZone" } "." }
                @if let Some(cluster) = cluster {
                    (node(cluster, now_ms))
                    (members(cluster.view))
                    @if !cluster.servers.is_empty() { (servers(cluster.servers)) }
                }
                (leases)
                (applications(snapshot, is_visible))
                (changes(snapshot, now_ms, is_visible))
            }
        }
    };
    page.into_string()
}

/// Says whether instances leave the list. `overdue` are those whose lease has ended some time ago.
pub(crate) fn leases(view: &View, overdue: usize) -> Html {
    html! {
        p {
            @if !view.quorum {
                strong { "No lease ends now" }
                ", because this node reaches only a minority of the nodes. Instances may be listed that are gone."
            } @else if overdue > 0 {
                strong { "Instances that stay in the list although their lease has ended: " (overdue) "." }
                " Removals are switched off, or held because many clients have become silent at the same time."
            } @else {
                "Instances leave the list when their lease ends."
            }
        }
    }
}

/// Returns the memory that this process uses. `None` if the system is not Linux.
pub(crate) fn memory_mib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let used = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = used.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kib / 1_024)
}

fn node(cluster: &Cluster<'_>, now_ms: u64) -> Html {
    let minutes = cluster.running.as_secs() / 60;
    let row = html! {
        td { (utc_date_time(now_ms)) }
        td { (minutes / 60) " h " (minutes % 60) " min" }
        td { (cluster.cpus) }
        td { @if let Some(mib) = cluster.memory_mib { (mib) " MiB" } @else { "unknown" } }
        td { (cluster.heartbeats) }
    };
    let names = [
        "Time (UTC)",
        "Running for",
        "CPUs",
        "Memory",
        "Heartbeats in the last full minute",
    ];
    table("This node", &names, std::iter::once(row))
}

fn members(view: &View) -> Html {
    let rows = view.members.iter().map(|member| {
        let state = match (member.alive, member.ready) {
            (true, true) => "ready",
            (true, false) => "starting",
            (false, _) => "not reachable",
        };
        html! { td { (member.member.client_address) } td { (state) } }
    });
    table("Nodes", &["Address", "State"], rows)
}

fn servers(servers: &[Arc<Progress>]) -> Html {
    let rows = servers
        .iter()
        .map(|one| html! { td { (one.url) } td { (one.to_string()) } });
    table("Eureka servers that muster replaces", &["Address", "State"], rows)
}

fn applications(snapshot: &Snapshot, is_visible: Filter<'_>) -> Html {
    let rows = snapshot.apps.iter().filter_map(|(name, app)| {
        let shown: Vec<_> = app.iter().filter(|entry| is_visible(entry)).collect();
        let row = || html! { td { (&**name) } td { (shown.len()) } td { (zones(&shown)) } td { (instances(&shown)) } };
        (!shown.is_empty()).then(row)
    });
    table("Applications", &["Name", "Instances", "Zones", "Status"], rows)
}

fn changes(snapshot: &Snapshot, now_ms: u64, is_visible: Filter<'_>) -> Html {
    let latest = snapshot.changes.iter().rev().filter(|entry| is_visible(entry));
    let rows = latest.map(|entry| {
        let what = match entry.action {
            Action::Added => "registered",
            Action::Modified => "changed",
            Action::Deleted => "removed",
        };
        let seconds = now_ms.saturating_sub(entry.changed_ms) / 1_000;
        html! { td { (seconds) " s ago" } td { (&*entry.app) } td { (entry.details.id) } td { (what) } }
    });
    table("Last changes", &["Time", "Application", "Instance", "Change"], rows)
}

/// A table with at most [`ROWS_MAX`] rows. Each row is a list of cells.
fn table(title: &str, names: &[&str], mut rows: impl Iterator<Item = Html>) -> Html {
    html! {
        h2 { (title) }
        table {
            tr { @for name in names { th { (name) } } }
            @for cells in rows.by_ref().take(ROWS_MAX) { tr { (cells) } }
        }
        @if rows.next().is_some() { p { "Only the first " (ROWS_MAX) " are shown." } }
    }
}

/// Each zone with the number of its instances.
fn zones(shown: &[&Arc<Entry>]) -> Html {
    let mut counts = BTreeMap::<&str, usize>::new();
    for zone in shown.iter().filter_map(|entry| entry.zone()) {
        *counts.entry(zone).or_default() += 1;
    }
    html! { @for (zone, count) in counts.iter().take(INSTANCES_MAX) { div { (zone) " (" (count) ")" } } }
}

/// Each instance with its status, and a link to its own page.
fn instances(shown: &[&Arc<Entry>]) -> Html {
    // Other schemes could run scripts.
    let is_link = |page: &&str| page.starts_with("http://") || page.starts_with("https://");
    html! {
        @for entry in shown.iter().take(INSTANCES_MAX) {
            div {
                (entry.status().as_str()) " "
                @match entry.details.texts.status_page.as_deref().filter(is_link) {
                    Some(page) => a rel="noreferrer" href=(page) { (entry.details.id) },
                    None => (entry.details.id),
                }
            }
        }
        @if shown.len() > INSTANCES_MAX { "…" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_model::{ClusterName, Kind, MemberId, ServiceSnapshot};
    use muster_naming::testing::{instance, members, service};
    use muster_runtime::Clock;
    use serde_json::json;

    #[tokio::test]
    async fn the_page_shows_what_the_node_uses_its_heartbeats_and_zones() {
        let view = members(&[MemberId(1)], &Clock::system()).view();
        let cluster = Cluster {
            view: &view,
            servers: &[],
            running: Duration::from_secs(49 * 3_600 + 3 * 60),
            cpus: 2,
            memory_mib: Some(52),
            heartbeats: 7,
        };
        let zones = [("10.0.0.1:80", "a"), ("10.0.0.2:80", "b"), ("10.0.0.3:80", "a")];
        let instances = zones.map(|(address, zone)| {
            let mut instance = instance(address, Kind::Ephemeral);
            instance.cluster = ClusterName::parse(zone).unwrap();
            Arc::new(instance)
        });
        let list = ServiceSnapshot::new(service("orders"), 1, instances);
        let snapshot = Snapshot::empty(1).with(&[Arc::new(list)]).unwrap();
        let page = page(&snapshot, Some(&cluster), &html! {}, 1_700_000_000_000, &|_: &Entry| {
            true
        });
        for part in [
            "<td>2023-11-14T22:13:20</td><td>49 h 3 min</td><td>2</td><td>52 MiB</td><td>7</td></tr>",
            "<td>ORDERS</td><td>3</td><td><div>a (2)</div><div>b (1)</div></td><td><div>UP ",
        ] {
            assert!(page.contains(part), "{part} in {page}");
        }
        // Scripts read the same from the status.
        let status = serde_json::to_value(status(&cluster)).unwrap();
        let expected = json!({ "server-uptime": "2 days 01:03", "num-of-cpus": "2", "current-memory-usage": "52mb" });
        assert_eq!(status["generalStats"], expected);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn linux_tells_how_much_memory_a_process_uses() {
        assert!(memory_mib().is_some_and(|mib| mib > 0));
    }
}
