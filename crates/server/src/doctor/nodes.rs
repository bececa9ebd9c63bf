//! Examines a running cluster. Every member is asked, because each one knows best about itself.

use super::answers::{Failure, Node, NodeReport, cluster_id, parse};
use super::diagnosis::{is_unsettled, problems, reports};
use super::{
    backups, disabled, ldap, logins, loopback, names, pods, protections, pushes, refusals, restores, switches,
};
use muster_cli::{Connection, ask_members};
use muster_runtime::Clock;
use muster_sdk::Client;
use muster_sdk::answers::{ClusterStatus, MemberReport};
use std::collections::BTreeMap;
use std::time::Duration;

/// The members need this long to notice a fault, and to elect another leader.
const FAULT_NOTICED_AFTER: Duration = Duration::from_secs(4);

/// One round of questions to all members.
struct Survey {
    /// That of the node that the command names.
    status: ClusterStatus,
    nodes: Vec<Node>,
    /// A client for each member that the command reaches directly.
    clients: BTreeMap<u64, Client>,
}

/// Returns a sentence for each problem, and lines about the backups, the keys and the feature level.
pub(super) async fn examine(connection: &Connection) -> anyhow::Result<(Vec<String>, Option<String>)> {
    let client = connection.client()?;
    let asked = ask_all(connection).await;
    let on_loopback = match loopback::is_suspected(asked.as_ref().map(|survey| &survey.status)) {
        true => loopback::examine(&client).await,
        false => None,
    };
    let mut survey = match (asked, &on_loopback) {
        // The node's own reason blames the other members.
        (Err(_), Some(problem)) => return Ok((vec![problem.clone()], None)),
        (asked, _) => asked?,
    };
    if is_unsettled(&survey.nodes) {
        tokio::time::sleep(FAULT_NOTICED_AFTER).await;
        survey = ask_all(connection).await?;
    }
    let Survey { status, nodes, clients } = survey;
    let ClusterStatus { local, members, .. } = status;
    let is_member = members.iter().any(|member| member.id == local);
    let (keys, key_problems) = (muster_cli::explain_keys(&members), muster_cli::key_problems(&members));
    let has_two_voters = members.iter().filter(|member| member.voter).count() == 2;
    let uneven = muster_cli::uneven_connections(&members);
    let reports = reports(&nodes);
    // A node that is behind answers nothing else.
    let ready = reports.iter().filter(|told| told.status.ready);
    let ready: Vec<u64> = ready.map(|told| told.status.local).collect();
    let client = ready.first().and_then(|id| clients.get(id).cloned()).unwrap_or(client);
    let now_ms = Clock::system().wall_ms();
    let mut found = Vec::from_iter(on_loopback);
    found.extend(problems(&nodes, now_ms / 1_000));
    found.extend(key_problems);
    found.extend(uneven);
    found.extend(super::migration::problems(now_ms as f64 / 1_000.0, |name| {
        reports.iter().map(|told| told.metric(name)).fold(0.0, f64::max)
    }));
    if !is_member {
        found.push(format!(
            "node {local}, which you have asked, is not a member of the cluster: add it, or ask a member"
        ));
    }
    let switches = switches::examine(&client).await;
    found.extend(switches.unwrap_or_else(|error| vec![format!("the switches cannot be examined: {error:#}")]));
    found.extend(protections::examine(&client).await);
    found.extend(restores::examine(&client, now_ms).await);
    let (login_problems, login_notes) = logins::examine(&client, &reports, now_ms).await;
    found.extend(login_problems);
    let client_of = |id: u64| (id, clients.get(&id).unwrap_or(&client).clone());
    let clients: Vec<_> = ready.into_iter().map(client_of).collect();
    let (pod_problems, pod_notes) = pods::examine(&clients).await;
    found.extend(pod_problems);
    found.extend(names::examine(&clients).await);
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
    let levels = reports.iter().filter_map(|told| told.status.feature_level.as_ref());
    let highest = levels.max_by_key(|level| (level.cluster, level.known));
    let metrics = reports.iter().map(|told| (told.status.local, &told.metrics));
    let mut notes = backups::notes(metrics, now_ms / 1_000);
    notes.extend(has_two_voters.then(|| "with two members, writes stop if either fails: add a third".to_owned()));
    notes.extend(pushes::note(&client, &reports).await);
    notes.extend(refusals::notes(&client).await);
    notes.extend(login_notes);
    notes.extend(ldap_note);
    notes.extend(pod_notes);
    notes.extend(keys);
    notes.extend(reports.iter().filter_map(|told| told.standing_note()));
    notes.extend(highest.and_then(muster_cli::explain_level));
    Ok((found, Some(notes.join("\n")).filter(|notes| !notes.is_empty())))
}

async fn ask_all(connection: &Connection) -> anyhow::Result<Survey> {
    let cluster = connection.client()?;
    let status = match cluster.cluster_status().await {
        // A proxy may have passed the request to a node that hangs, and takes another one next.
        Err(muster_sdk::Error::Unreachable { .. }) => cluster.cluster_status().await?,
        answer => answer?,
    };
    // Without the metrics no ids are compared. The other problems can still be found.
    let metrics = cluster.metrics().await.ok().map(|text| parse(&text));
    let own_id = metrics.as_ref().and_then(cluster_id);
    let relayed = async |cluster: &Client, id| cluster.member_report(id).await;
    let answers = ask_members(connection, &status.members, ask, relayed).await?;
    let mut nodes = Vec::new();
    let mut clients = BTreeMap::new();
    for (member, asked) in status.members.iter().zip(answers) {
        clients.extend(asked.client.map(|client| (member.id, client)));
        let told = asked.answer.map(NodeReport::from);
        nodes.push(Node {
            id: member.id,
            address: member.client_address.clone(),
            cluster_id: own_id.map(str::to_owned),
            is_alive: member.alive,
            told: told.map_err(|error| Failure::from(format!("{error:#}").as_str())),
        });
    }
    Ok(Survey { status, nodes, clients })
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
