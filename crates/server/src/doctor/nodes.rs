//! Examines a running cluster. Every member is asked, because each one knows best about itself.

use super::{backups, disabled, ldap, pods, restores, switches};
use muster_cli::{Connection, ask_members};
use muster_runtime::Clock;
use muster_sdk::Client;
use muster_sdk::answers::{ClusterStatus, Fault, MemberReport};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// As in the alert `MusterClockSkew`.
const SKEW_MS_MAX: f64 = 500.0;
/// Nodes have the same ephemeral instances ten seconds after a fault.
const DIVERGENCE_MS_MAX: f64 = 10_000.0;
/// Committed writes that a node may still have to apply: one second of writes at full load.
const LAG_MAX: u64 = 10_000;
/// Time to renew a certificate.
const CERTIFICATE_DAYS: u64 = 14;
const DAY_SECONDS: u64 = 86_400;
/// The members need this long to notice a fault, and to elect another leader.
const FAULT_NOTICED_AFTER: Duration = Duration::from_secs(4);

/// A member, with its answer or the reason why there is none.
struct Node {
    id: u64,
    address: String,
    /// Whether the other members reach it.
    is_alive: bool,
    told: Result<NodeReport, String>,
    /// A client of only this member, if the command reaches it directly.
    client: Option<Client>,
}

impl Node {
    /// Returns the answer, unless it comes from a node of another cluster that runs at the address of this member.
    fn report(&self) -> Option<&NodeReport> {
        let is_stray = |told: &NodeReport| told.status.faults.iter().any(|fault| fault.cause == "second_cluster");
        let told = self.told.as_ref().ok()?;
        (told.status.local == self.id && (self.is_alive || !is_stray(told))).then_some(told)
    }
}

struct NodeReport {
    status: ClusterStatus,
    /// The metrics, by name with labels.
    metrics: BTreeMap<String, f64>,
    /// Why a write at this member has failed.
    write_error: Option<String>,
}

/// Returns a sentence for each problem, and lines about the backups, the keys and the feature level.
pub(super) async fn examine(connection: &Connection) -> anyhow::Result<(Vec<String>, Option<String>)> {
    let client = connection.client()?;
    let (mut status, mut nodes) = ask_all(connection).await?;
    if is_unsettled(&nodes) {
        tokio::time::sleep(FAULT_NOTICED_AFTER).await;
        (status, nodes) = ask_all(connection).await?;
    }
    let ClusterStatus { local, members, .. } = status;
    let is_member = members.iter().any(|member| member.id == local);
    let (keys, key_problems) = (muster_cli::explain_keys(&members), muster_cli::key_problems(&members));
    let has_two_voters = members.iter().filter(|member| member.voter).count() == 2;
    let uneven = muster_cli::uneven_connections(&members);
    // A node that is behind answers nothing else.
    let ready = nodes
        .iter()
        .find(|node| node.told.as_ref().is_ok_and(|told| told.status.ready));
    let client = ready.and_then(|node| node.client.clone()).unwrap_or(client);
    let now_ms = Clock::system().wall_ms();
    let mut found = problems(&nodes, now_ms / 1_000);
    found.extend(key_problems);
    found.extend(uneven);
    if !is_member {
        found.push(format!(
            "node {local}, which you have asked, is not a member of the cluster: stop it, or add it"
        ));
    }
    let switches = switches::examine(&client).await;
    found.extend(switches.unwrap_or_else(|error| vec![format!("the switches cannot be examined: {error:#}")]));
    found.extend(restores::examine(&client, now_ms).await);
    let answering = nodes
        .iter()
        .filter(|node| node.report().is_some_and(|told| told.status.ready));
    let clients: Vec<_> = answering
        .map(|node| (node.id, node.client.as_ref().unwrap_or(&client).clone()))
        .collect();
    let (pod_problems, pod_notes) = pods::examine(&clients).await;
    found.extend(pod_problems);
    let (ldap_problems, ldap_note) = ldap::examine(clients).await;
    found.extend(ldap_problems);
    match client.sites().await {
        Ok(sites) => found.extend(sites.iter().flat_map(muster_sdk::sites::SiteStatus::problems)),
        // An earlier release has no sites.
        Err(error) if error.is_not_found() => {}
        Err(error) => found.push(format!("the sites cannot be examined: {error}")),
    }
    match client.site_readers().await {
        Ok(readers) => found.extend(readers.iter().filter_map(muster_sdk::sites::SiteReader::problem)),
        Err(error) if error.is_not_found() => {}
        Err(error) => found.push(format!("the sites that read this cluster cannot be examined: {error}")),
    }
    let disabled = disabled::examine(&client, now_ms).await;
    found.extend(disabled.unwrap_or_else(|error| Some(format!("the instances cannot be examined: {error:#}"))));
    let levels = nodes
        .iter()
        .filter_map(|node| node.told.as_ref().ok()?.status.feature_level.as_ref());
    let highest = levels.max_by_key(|level| (level.cluster, level.known));
    let metrics = nodes
        .iter()
        .filter_map(|node| Some((node.id, &node.told.as_ref().ok()?.metrics)));
    let mut notes = backups::notes(metrics, now_ms / 1_000);
    notes.extend(has_two_voters.then(|| "with two members, writes stop if either fails: add a third".to_owned()));
    notes.extend(ldap_note);
    notes.extend(pod_notes);
    notes.extend(keys);
    notes.extend(highest.and_then(muster_cli::explain_level));
    Ok((found, Some(notes.join("\n")).filter(|notes| !notes.is_empty())))
}

/// Returns the status of the node that the command names, and the answers of all members.
async fn ask_all(connection: &Connection) -> anyhow::Result<(ClusterStatus, Vec<Node>)> {
    let cluster = connection.client()?;
    let status = match cluster.cluster_status().await {
        // A proxy may have passed the request to a node that hangs, and takes another one next.
        Err(muster_sdk::Error::Unreachable { .. }) => cluster.cluster_status().await?,
        answer => answer?,
    };
    let relayed = async |cluster: &Client, id| cluster.member_report(id).await;
    let answers = ask_members(connection, &status.members, ask, relayed).await?;
    let nodes = status.members.iter().zip(answers).map(|(member, asked)| Node {
        id: member.id,
        address: member.client_address.clone(),
        is_alive: member.alive,
        client: asked.client,
        told: asked.answer.map(NodeReport::from).map_err(|error| format!("{error:#}")),
    });
    let nodes = nodes.collect();
    Ok((status, nodes))
}

/// Whether a fault may have just begun or ended, so that a second look is needed. At its beginning, writes fail at healthy members too,
/// and no member has named the cause yet. After a restart, the members need a moment to notice each other.
fn is_unsettled(nodes: &[Node]) -> bool {
    let answers = || nodes.iter().filter_map(|node| node.told.as_ref().ok());
    let runs = |id| nodes.iter().any(|node| Some(node.id) == id && node.told.is_ok());
    let misses_running_member = |fault: &Fault| fault.cause == "no_answer" && runs(fault.peer);
    let has_symptom = |node: &Node| match &node.told {
        Ok(NodeReport {
            status, write_error, ..
        }) => write_error.is_some() || !status.quorum || status.faults.iter().any(misses_running_member),
        Err(_) => node.is_alive || is_starting(node),
    };
    nodes.iter().any(has_symptom) && answers().any(|told| told.status.leader.is_some())
}

async fn ask(client: &Client) -> Result<MemberReport, muster_sdk::Error> {
    // First, because the node also finds out whether its disk is slow.
    let write_error = match client.try_write().await {
        // A node before version 0.3.0 cannot try it.
        Ok(()) | Err(muster_sdk::Error::Refused { status: 404, .. }) => None,
        Err(error) => Some(error.to_string()),
    };
    Ok(MemberReport::new(
        client.cluster_status().await?,
        client.metrics().await?,
        write_error,
    ))
}

impl From<MemberReport> for NodeReport {
    fn from(report: MemberReport) -> Self {
        Self {
            status: report.status,
            metrics: parse(&report.metrics),
            write_error: report.write_error,
        }
    }
}

fn parse(text: &str) -> BTreeMap<String, f64> {
    let value = |line: &str| {
        let (name, value) = line.split_once(' ')?;
        Some((name.to_owned(), value.parse().ok()?))
    };
    text.lines().filter_map(value).collect()
}

fn problems(nodes: &[Node], now_seconds: u64) -> Vec<String> {
    if let Some(problem) = lost_majority(nodes) {
        return vec![problem];
    }
    let mut problems = Vec::new();
    let answers: Vec<_> = nodes.iter().filter_map(Node::report).collect();
    problems.extend(common_end(&answers, nodes).map(|id| {
        format!(
            "all links with a fault lead to member {id}: begin with its machine, and its firewall in both directions"
        )
    }));
    if let Some(first) = answers.first()
        && answers.iter().all(|told| told.status.leader.is_none())
    {
        let addresses: Vec<_> = first
            .status
            .members
            .iter()
            .map(|member| &*member.peer_address)
            .collect();
        problems.push(format!(
            "there is no leader, so persistent writes are refused: start the nodes that do not run, and check that the nodes \
             reach each other at {}",
            addresses.join(", ")
        ));
        let newest = answers.iter().map(|told| told.status.applied_index).max();
        let old = answers
            .iter()
            .filter(|told| told.status.ready && Some(told.status.applied_index) < newest);
        problems.extend(old.map(|told| {
            format!(
                "member {} serves older data and permissions than another one: stop it if the leader does not come back soon",
                told.status.local
            )
        }));
    } else {
        problems.extend(answers.iter().filter_map(|told| {
            let error = told.write_error.as_ref()?;
            Some(format!(
                "a persistent write at member {} has failed: {error}",
                told.status.local
            ))
        }));
    }
    let held = answers.iter().map(|told| told.status.held_instances).max().unwrap_or(0);
    if held > 0 {
        problems.push(format!(
            "{held} instances have become silent at the same time, and are removed soon: check the network and the load \
             balancers between the clients and the nodes"
        ));
    }
    let versions: BTreeSet<_> = answers.iter().map(|told| &*told.status.version).collect();
    if versions.len() > 1 {
        let versions: Vec<_> = versions.into_iter().collect();
        problems.push(format!(
            "the nodes run different versions, {}: finish the upgrade",
            versions.join(" and ")
        ));
    }
    // A removal needs a leader.
    let may_remove = answers
        .iter()
        .any(|told| told.status.ready && told.status.leader.is_some())
        && !answers.iter().any(|told| is_in_doubt(&told.status));
    for node in nodes {
        let Node {
            id,
            address,
            is_alive,
            told,
            ..
        } = node;
        let is_refused = nodes.iter().any(|caller| is_refused_by(Some(caller.id), *id, nodes));
        match told {
            Ok(_) if node.report().is_none() => problems.push(format!(
                "the node at {address} is not member {id}, but belongs to another cluster: stop it. If it is member {id} without its \
                 data, move its data folder away, and see \"A node lost its disk\" in the runbook"
            )),
            // Its callers name the reason. What answers at its address can be a member of another cluster.
            _ if is_refused && !is_alive => {}
            Ok(told) => {
                problems.extend(of_node(*id, told, now_seconds));
                let faults = told.status.faults.iter().filter(|fault| !is_named_elsewhere(fault, nodes));
                let faults = faults.filter(|fault| fault.cause != "no_calls" || !is_refused_by(fault.peer, *id, nodes));
                problems.extend(faults.map(|fault| format!("member {id}: {}", fault.text)));
            }
            Err(reason) if has_no_data(node) => {
                problems.push(format!("member {id} runs, but has not joined the cluster ({reason})"));
            }
            Err(reason) if *is_alive || is_starting(node) => problems.push(format!(
                "member {id} runs, but does not answer this command ({reason}): wait until it is ready, or run the command on a \
                 machine that reaches {address}"
            )),
            Err(reason) if may_remove => problems.push(format!(
                "member {id} at {address} does not answer ({reason}): start it, or remove it with `muster cluster remove {id}`"
            )),
            Err(reason) => problems.push(format!("member {id} at {address} does not answer ({reason}): start it")),
        }
    }
    problems
}

/// Whether `caller` says why it cannot call member `id`.
fn is_refused_by(caller: Option<u64>, id: u64, nodes: &[Node]) -> bool {
    let words = format!("cannot use member {id} ");
    nodes
        .iter()
        .filter(|node| Some(node.id) == caller)
        .any(|node| match &node.told {
            Ok(told) => told.status.faults.iter().any(|fault| fault.text.contains(&words)),
            Err(reason) => reason.contains(&words),
        })
}

/// Whether the node runs, but has not loaded its data yet.
fn is_starting(node: &Node) -> bool {
    matches!(&node.told, Err(reason) if reason.contains("node is starting"))
}

/// Whether the node runs on an empty data folder.
fn has_no_data(node: &Node) -> bool {
    matches!(&node.told, Err(reason) if reason.contains("belongs to no raft group yet"))
}

/// Names the members without data, if the other voters are no majority. Every other problem follows from that.
fn lost_majority(nodes: &[Node]) -> Option<String> {
    let members = &nodes.iter().find_map(Node::report)?.status.members;
    let is_voter = |node: &&Node| members.iter().any(|member| member.id == node.id && member.voter);
    let (empty, others): (Vec<_>, Vec<_>) = nodes.iter().filter(is_voter).partition(|node| has_no_data(node));
    let ids = |nodes: &[&Node]| {
        nodes
            .iter()
            .map(|node| format!("member {}", node.id))
            .collect::<Vec<_>>()
            .join(" and ")
    };
    (!empty.is_empty() && empty.len() >= others.len()).then(|| {
        format!(
            "the data of {} is gone, so there is no majority, and waiting does not help. The only copy is at {}: keep it, save it \
             with `muster snapshot save FILE --without-leader`, and restore that file into a new cluster. See \"A majority of the \
             nodes is lost\" in the runbook",
            ids(&empty),
            ids(&others)
        )
    })
}

/// Whether the node may have lost the end of its log.
fn is_in_doubt(status: &ClusterStatus) -> bool {
    status
        .reasons
        .iter()
        .any(|reason| reason.contains("raft log is in doubt"))
}

/// Returns the member that is at one end of all links with a fault, if there are several such links.
fn common_end(answers: &[&NodeReport], nodes: &[Node]) -> Option<u64> {
    let links_of = |told: &&NodeReport| -> Vec<BTreeSet<u64>> {
        let faults = told
            .status
            .faults
            .iter()
            .filter(|fault| !is_named_elsewhere(fault, nodes));
        faults
            .filter(|fault| fault.cause != "refused")
            .filter_map(|fault| Some([told.status.local, fault.peer?].into()))
            .collect()
    };
    let links: BTreeSet<_> = answers.iter().flat_map(links_of).collect();
    let mut ends = links.first().filter(|_| links.len() > 1)?.iter().copied();
    ends.find(|end| links.iter().all(|link| link.contains(end)))
}

/// Whether another sentence names `fault`: that about a full disk, or that about a member which is down.
fn is_named_elsewhere(fault: &Fault, nodes: &[Node]) -> bool {
    let is_down = |node: &Node| Some(node.id) == fault.peer && !node.is_alive && node.told.is_err();
    fault.cause == "disk_full" || fault.cause != "refused" && nodes.iter().any(is_down)
}

/// What a node knows about itself.
fn of_node(id: u64, NodeReport { status, metrics, .. }: &NodeReport, now_seconds: u64) -> Vec<String> {
    let metric = |name: &str| metrics.get(name).copied().unwrap_or(0.0);
    let mut problems = Vec::new();
    let mut add = |is_problem: bool, sentence: String| problems.extend(is_problem.then_some(sentence));
    if let Some(fatal) = &status.fatal {
        add(
            true,
            format!("member {id} has left the Raft group ({fatal}): read its log, and restart it"),
        );
    }
    let is_fault = |reason: &&String| status.faults.iter().any(|fault| fault.text == **reason);
    let reasons: Vec<_> = status
        .reasons
        .iter()
        .filter(|reason| !is_fault(reason))
        .cloned()
        .collect();
    add(
        !status.ready,
        format!(
            "member {id} does not serve clients: {}. See \"A node does not become ready\" in the runbook",
            reasons.join("; ")
        ),
    );
    add(
        is_in_doubt(status),
        format!(
            "member {id} may have lost the last writes, and a stopped member may have their only copy: remove none. See \"The log \
             of a node is damaged\" in the runbook"
        ),
    );
    let skew_ms = metric("muster_clock_skew_max_milliseconds");
    // Members whose clocks differ that much count each other as dead, although the network works.
    let blames_network = skew_ms <= muster_runtime::CLOCK_ERROR_MS_MAX as f64;
    let own = status.members.iter().find(|member| member.id == id);
    let address = own.map_or("its port for members", |member| &member.peer_address);
    let effect = if status.ready { ", and may serve old data" } else { "" };
    let advice = match blames_network {
        true => format!("check its calls to them, and theirs to {address}"),
        false => "correct the clocks first".to_owned(),
    };
    add(
        !status.quorum && !status.faults.iter().any(|fault| fault.cause == "refused"),
        format!("member {id} does not reach a majority of the members{effect}: {advice}"),
    );
    for outdated in status.feature_level.iter().flat_map(|level| &level.outdated_members) {
        add(
            true,
            format!(
                "member {outdated} does not know the feature level of the cluster, so it gets no changes: upgrade it"
            ),
        );
    }
    let lag = status.committed_index.saturating_sub(status.applied_index);
    add(
        lag > LAG_MAX,
        format!("member {id} has not applied {lag} writes yet, so its lists are old: check the load of its machine"),
    );
    add(
        skew_ms > SKEW_MS_MAX,
        format!(
            "the clocks of member {id} and another member differ by {skew_ms} ms: correct the time synchronization"
        ),
    );
    let divergence_ms = metric("muster_ephemeral_divergence_max_milliseconds");
    add(
        blames_network && divergence_ms > DIVERGENCE_MS_MAX,
        format!(
            "member {id} has had other ephemeral instances than another member for {} s: check the network between the members",
            (divergence_ms / 1_000.0).round()
        ),
    );
    add(
        metric("muster_raft_disk_low") > 0.0,
        format!("the disk of member {id} is almost full, so it stores no persistent writes: free some space"),
    );
    add(
        metric("muster_raft_diverged_states") > 0.0,
        format!(
            "member {id} had other data than the cluster and has reloaded, so writes may be lost: see \"A node had different data\" \
             in the runbook"
        ),
    );
    add(
        metric("muster_raft_unsynced") > 0.0,
        format!("member {id} does not sync its log, so that a power loss loses data: remove the setting raft.sync"),
    );
    add(
        metric("muster_persistent_unknown_commands_total") > 0.0,
        format!(
            "member {id} has met a change that only a newer version knows, so its data differs from the others: upgrade it"
        ),
    );
    add(
        metric("muster_persistent_rebuilt_total") > 0.0,
        format!(
            "the checkpoint of member {id} was damaged when it started, and was rebuilt: check its disk, and then delete \
             state.damaged in its data folder"
        ),
    );
    add(
        metric("muster_backup_failing") > 0.0,
        format!("the backups of member {id} fail: its log gives the reason"),
    );
    let plain = metric("muster_backup_plain_files");
    add(
        plain > 0.0,
        match plain > 1.0 {
            true => format!(
                "the oldest {plain} backups of member {id} are not encrypted: delete them, and wait five minutes"
            ),
            false => format!("the oldest backup of member {id} is not encrypted: delete it, and wait five minutes"),
        },
    );
    let undelivered =
        ["refused", "lost"].map(|outcome| metric(&format!("muster_webhook_events_total{{outcome=\"{outcome}\"}}")));
    let undelivered: f64 = undelivered.iter().sum();
    add(
        undelivered > 0.0,
        format!(
            "the webhook has missed up to {} of instances since member {id} started: read its log, and check \
             the server of the webhook",
            muster_cli::counted(undelivered, "change")
        ),
    );
    add(
        metric("muster_panics_total") > 0.0,
        format!("member {id} has had a panic, which is a defect of muster: report the lines of its log"),
    );
    let end_seconds = metric("muster_tls_certificate_end_seconds") as u64;
    let days = end_seconds.saturating_sub(now_seconds) / DAY_SECONDS;
    add(
        end_seconds > 0 && days < CERTIFICATE_DAYS,
        format!(
            "a certificate of member {id} ends in {}: replace its file",
            muster_cli::counted(days, "day")
        ),
    );
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn node(id: u64, change: impl FnOnce(&mut NodeReport)) -> Node {
        let status = json!({
            "local": id, "version": "1", "standalone": false, "ready": true, "reasons": [], "role": "follower", "term": 1,
            "leader": 1, "initialized": true, "last_log_index": 1, "committed_index": 1, "applied_index": 1,
            "snapshot_index": 1, "quorum_silent_ms": null, "fatal": null, "quorum": true, "epoch": 1, "digest": "0",
            "services": 1, "ephemeral_instances": 1, "persistent_instances": 1, "responsible_instances": 1,
            "held_instances": 0, "subscriptions": 1, "members": [],
        });
        let mut told = NodeReport {
            status: serde_json::from_value(status).unwrap(),
            write_error: None,
            metrics: parse("# HELP a b\nmuster_raft_disk_low 0\nmuster_tls_certificate_end_seconds 0\nc{d=\"e\"} 1\n"),
        };
        change(&mut told);
        Node {
            id,
            address: format!("10.0.0.{id}:8848"),
            is_alive: true,
            told: Ok(told),
            client: None,
        }
    }

    fn fault(peer: u64) -> Fault {
        Fault {
            cause: "no_answer".into(),
            peer: Some(peer),
            text: format!("calls to member {peer} fail"),
        }
    }

    #[test]
    fn the_address_for_members_is_the_one_that_the_node_has() {
        let member = json!({
            "id": 1, "client_address": "a:1", "peer_address": "a:7777", "role": "leader", "voter": true, "alive": true, "ready": true,
        });
        let cut_off = node(1, |told| {
            told.status.members = vec![serde_json::from_value(member).unwrap()];
            (told.status.leader, told.status.quorum) = (None, false);
        });
        let found = problems(&[cut_off], 0);
        assert!(
            found.len() == 2 && found.iter().all(|problem| problem.contains("a:7777")),
            "{found:?}"
        );
    }

    #[test]
    fn the_member_at_which_all_faulty_links_end_is_named_first() {
        let with_fault = |id| node(id, |told| told.status.faults = vec![fault(2)]);
        let found = problems(&[with_fault(1), node(2, |_| {}), with_fault(3)], 0);
        assert!(found.len() == 3 && found[0].contains("lead to member 2"), "{found:?}");
    }

    #[test]
    fn without_a_leader_a_member_that_serves_older_data_is_named() {
        let at = |id, index| {
            node(id, |told| {
                (told.status.leader, told.status.applied_index) = (None, index)
            })
        };
        let found = problems(&[at(1, 9), at(2, 8)], 0);
        assert!(
            found.len() == 2 && found[1].contains("member 2 serves older data"),
            "{found:?}"
        );
    }

    #[test]
    fn a_member_whose_log_is_in_doubt_is_named_although_it_is_ready() {
        let reason = "the end of the raft log is in doubt";
        let found = problems(&[node(1, |told| told.status.reasons = vec![reason.into()])], 0);
        assert!(
            found.len() == 1 && found[0].contains("member 1 may have lost"),
            "{found:?}"
        );
    }

    #[test]
    fn a_member_that_has_no_majority_because_of_the_clocks_does_not_blame_the_network() {
        let alone = node(1, |told| {
            told.status.quorum = false;
            told.metrics =
                parse("muster_clock_skew_max_milliseconds 600000\nmuster_ephemeral_divergence_max_milliseconds 60000");
        });
        let found = problems(&[alone], 0);
        assert!(
            found.len() == 2 && found.iter().all(|it| it.contains("the clocks")),
            "{found:?}"
        );
    }

    #[test]
    fn a_member_that_is_down_is_named_once() {
        let down = Node {
            is_alive: false,
            told: Err("connection refused".into()),
            ..node(3, |_| {})
        };
        let found = problems(&[node(1, |told| told.status.faults = vec![fault(3)]), down], 0);
        assert!(found.len() == 1 && found[0].contains("member 3 at"), "{found:?}");
    }

    #[test]
    fn a_removal_is_offered_only_with_a_leader_and_without_a_log_in_doubt() {
        let is_offered = |leader: Option<u64>, reason: &str| {
            let first = node(1, |told| told.status.leader = leader);
            let second = node(2, |told| {
                (told.status.leader, told.status.reasons) = (None, vec![reason.into()])
            });
            let down = Node {
                is_alive: false,
                told: Err("connection refused".into()),
                ..node(3, |_| {})
            };
            problems(&[first, second, down], 0)
                .concat()
                .contains("cluster remove 3")
        };
        assert!(is_offered(Some(1), "no leader"));
        assert!(!is_offered(None, "no leader"));
        assert!(!is_offered(Some(1), "the end of the raft log is in doubt"));
    }

    #[test]
    fn without_a_majority_that_has_data_the_only_copy_and_the_way_out_are_named() {
        let member = |id: u64| {
            let member = json!({
                "id": id, "client_address": "a:1", "peer_address": "a:2", "role": "unknown", "voter": true, "alive": false, "ready": false,
            });
            serde_json::from_value(member).unwrap()
        };
        let survivor = || node(1, |told| told.status.members = (1..=3).map(member).collect());
        let empty = |id| Node {
            is_alive: false,
            told: Err("the node is starting; this node belongs to no raft group yet".into()),
            ..node(id, |_| {})
        };
        let found = problems(&[survivor(), empty(2), empty(3)], 0);
        assert!(
            found.len() == 1 && found[0].contains("only copy is at member 1: keep it"),
            "{found:?}"
        );
        let found = problems(&[survivor(), node(2, |_| {}), empty(3)], 0);
        assert!(
            found.len() == 1 && found[0].contains("member 3 runs, but has not joined"),
            "{found:?}"
        );
    }

    #[test]
    fn no_firewall_is_blamed_for_a_node_of_another_cluster() {
        let refused = Fault {
            cause: "refused".into(),
            ..fault(3)
        };
        let caller = |id| node(id, |told| told.status.faults = vec![refused.clone()]);
        let found = problems(&[caller(1), caller(2), node(3, |told| told.status.local = 1)], 0).concat();
        assert!(
            found.contains("is not member 3") && !found.contains("firewall"),
            "{found}"
        );
    }

    #[test]
    fn no_firewall_is_blamed_for_a_call_that_the_settings_forbid() {
        let with = |id, cause: &str, peer, text: &str| {
            let (cause, peer, text) = (cause.into(), Some(peer), text.into());
            node(id, |told| told.status.faults = vec![Fault { cause, peer, text }])
        };
        let caller = with(1, "refused", 2, "this node cannot use member 2 at a:1: egress.allowed");
        let found = problems(&[caller, with(2, "no_calls", 1, "check the firewall")], 0);
        assert!(found.len() == 1 && found[0].ends_with("egress.allowed"), "{found:?}");
    }

    #[test]
    fn a_failed_write_is_tried_again_while_the_members_still_name_a_leader() {
        let failed = |leader| {
            node(1, |told| {
                (told.status.leader, told.write_error) = (leader, Some(String::new()))
            })
        };
        assert!(is_unsettled(&[failed(Some(2))]));
        assert!(!is_unsettled(&[failed(None)]) && !is_unsettled(&[node(1, |_| {})]));
    }

    #[test]
    fn a_cluster_with_a_member_that_has_just_restarted_gets_a_second_look() {
        let misses_second = || node(1, |told| told.status.faults = vec![fault(2)]);
        let unseen = |reason: &str| Node {
            is_alive: false,
            told: Err(reason.into()),
            ..node(2, |_| {})
        };
        assert!(is_unsettled(&[node(1, |told| told.status.quorum = false)]));
        assert!(is_unsettled(&[misses_second(), node(2, |_| {})]));
        assert!(!is_unsettled(&[misses_second(), unseen("connection refused")]));
        let starting = [misses_second(), unseen("answered 503: this node is starting")];
        assert!(is_unsettled(&starting));
        let found = problems(&starting, 0);
        assert!(
            found.len() == 1 && found[0].contains("wait until it is ready"),
            "{found:?}"
        );
    }

    #[test]
    fn a_healthy_cluster_has_no_problem() {
        assert_eq!(problems(&[node(1, |_| {}), node(2, |_| {})], 0), [""; 0]);
    }

    #[test]
    fn each_problem_is_one_sentence_with_its_member() {
        let now = 100 * DAY_SECONDS;
        let metric = |name: &'static str, value: f64| {
            move |told: &mut NodeReport| {
                told.metrics.insert(name.to_owned(), value);
            }
        };
        let with = |change: Box<dyn FnOnce(&mut NodeReport)>| problems(&[node(1, |_| {}), node(2, change)], now);
        for (problems, said) in [
            (
                with(Box::new(|told| told.status.ready = false)),
                "member 2 does not serve clients",
            ),
            (
                with(Box::new(|told| told.status.quorum = false)),
                "does not reach a majority",
            ),
            (
                with(Box::new(|told| told.write_error = Some("outcome unknown".into()))),
                "write at member 2 has failed: outcome unknown",
            ),
            (
                with(Box::new(|told| told.status.faults = vec![fault(1)])),
                "member 2: calls to member 1 fail",
            ),
            (
                with(Box::new(|told| told.status.committed_index = 20_000)),
                "has not applied 19999 writes",
            ),
            (
                with(Box::new(|told| told.status.held_instances = 40)),
                "40 instances have become silent",
            ),
            (
                with(Box::new(|told| told.status.version = "2".into())),
                "different versions, 1 and 2",
            ),
            (
                with(Box::new(|told| {
                    let level = json!({ "cluster": 3, "known": 3, "outdated_members": [4] });
                    told.status.feature_level = serde_json::from_value(level).unwrap();
                })),
                "member 4 does not know the feature level",
            ),
            (
                with(Box::new(|told| told.status.fatal = Some("x".into()))),
                "left the Raft group (x)",
            ),
            (
                with(Box::new(metric("muster_clock_skew_max_milliseconds", 501.0))),
                "differ by 501 ms",
            ),
            (
                with(Box::new(metric(
                    "muster_ephemeral_divergence_max_milliseconds",
                    12_000.0,
                ))),
                "for 12 s",
            ),
            (
                with(Box::new(metric("muster_raft_disk_low", 1.0))),
                "the disk of member 2",
            ),
            (
                with(Box::new(metric("muster_raft_diverged_states", 1.0))),
                "member 2 had other data than the cluster",
            ),
            (
                with(Box::new(metric("muster_raft_unsynced", 1.0))),
                "does not sync its log",
            ),
            (
                with(Box::new(metric("muster_persistent_unknown_commands_total", 1.0))),
                "its data differs from the others",
            ),
            (
                with(Box::new(metric("muster_persistent_rebuilt_total", 1.0))),
                "the checkpoint of member 2 was damaged",
            ),
            (
                with(Box::new(metric(
                    "muster_webhook_events_total{outcome=\"refused\"}",
                    7.0,
                ))),
                "has missed up to 7 changes",
            ),
            (with(Box::new(metric("muster_panics_total", 1.0))), "has had a panic"),
            (
                with(Box::new(metric("muster_tls_certificate_end_seconds", 103.5 * 86_400.0))),
                "member 2 ends in 3 days",
            ),
        ] {
            assert!(
                problems.len() == 1 && problems[0].contains(said),
                "{said}: {problems:?}"
            );
        }
    }

    #[test]
    fn members_that_do_not_answer_are_named_and_without_a_leader_that_comes_first() {
        let silent = |is_alive| Node {
            is_alive,
            told: Err("connection refused".into()),
            ..node(3, |_| {})
        };
        let found = problems(&[node(1, |told| told.status.leader = None), silent(false)], 0);
        assert!(found.len() == 2 && found[0].contains("there is no leader"), "{found:?}");
        assert!(found[1].contains("member 3 at 10.0.0.3:8848 does not answer (connection refused)"));
        let unreachable = problems(&[silent(true)], 0);
        assert!(
            unreachable.len() == 1 && unreachable[0].contains("member 3 runs"),
            "{unreachable:?}"
        );
    }
}
