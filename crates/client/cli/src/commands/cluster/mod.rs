//! `muster cluster`: prepares machines, shows the members, changes them, and sets switches.

pub(crate) mod balance;
mod give_up;
pub(crate) mod init;
mod switches;

use crate::output::{Output, Table, or_dash, yes_or_no};
use anyhow::{bail, ensure};
use clap::Subcommand;
use muster_model::{Member, MemberId};
use muster_sdk::answers::{ClusterStatus, FeatureLevel, MemberStatus};
use muster_sdk::{Client, MemberChange};

#[derive(Clone, Debug, Subcommand)]
pub enum ClusterCommand {
    /// Write the settings, keys and certificates for the machines of a cluster, and files for nginx and Prometheus. Needs no server
    Init(init::InitArguments),
    /// Show the members, the leader, and the progress of each member
    Status,
    /// Ask gRPC clients to move now, and wait until all members have about the same number
    Balance,
    /// Add a member. Start it first, with itself and members of this cluster in its --members
    Add {
        /// The member: id@host:port, or id@host:port/peer-port
        member: Member,
    },
    /// Remove a member
    Remove {
        /// The id of the member
        id: u64,
    },
    /// List the switches, or set one on all members
    Switch {
        /// The switch to set [default: list all]
        entry: Option<String>,
        /// Its new value [default: the value of a new cluster]
        value: Option<String>,
    },
    /// Use all features of this version. Afterwards no node can go back to an older one
    FinishUpgrade,
    /// Transfer leadership to another member
    TransferLeader {
        /// The id of the new leader [default: the most up-to-date member]
        #[arg(long)]
        to: Option<u64>,
    },
    /// Give up acknowledged writes that no running member has, so that a leader can be elected. Only if `muster doctor` advises it
    GiveUpWrites {
        /// Do not ask
        #[arg(long, short)]
        yes: bool,
    },
}

pub(crate) async fn run(command: ClusterCommand, client: &Client, output: &mut Output) -> anyhow::Result<()> {
    match command {
        ClusterCommand::Init(arguments) => init::run(&arguments, output),
        ClusterCommand::Status => {
            let status = client.cluster_status().await?;
            output.show(&status, show)?;
            // Scripts see it by the exit code.
            ensure!(status.leader.is_some(), "node {} knows no leader", status.local);
            Ok(())
        }
        ClusterCommand::Balance => balance::run(client, output).await,
        ClusterCommand::Add { member } => {
            let said = format!("added member {} at {}", member.id, member.client_address);
            client.change_members(&MemberChange::Add(member)).await?;
            output.done(&said)
        }
        ClusterCommand::Remove { id } => {
            let members = client.cluster_status().await?.members;
            if members.iter().all(|member| member.id != id) {
                let ids: Vec<_> = members.iter().map(|member| member.id.to_string()).collect();
                bail!("the cluster has no member {id}, only {}", ids.join(", "));
            }
            client.change_members(&MemberChange::Remove(MemberId(id))).await?;
            output.done(&format!("removed member {id}"))
        }
        ClusterCommand::Switch { entry: None, .. } => switches::list(client, output).await,
        ClusterCommand::Switch {
            entry: Some(entry),
            value,
        } => {
            client.set_switch(&entry, value.as_deref().unwrap_or("null")).await?;
            let value = value.as_deref().unwrap_or("its default");
            output.done(&format!("set {entry} to {value}"))
        }
        ClusterCommand::FinishUpgrade => {
            let level = client.finish_upgrade().await?;
            output.done(&format!("the cluster has feature level {level}"))
        }
        ClusterCommand::GiveUpWrites { yes } => give_up::run(yes, client, output).await,
        ClusterCommand::TransferLeader { to } => {
            let leader = client.transfer_leader(to.map(MemberId)).await?;
            let said = format!("member {leader} is the leader");
            output.show(&serde_json::json!({ "leader": leader.0 }), |_, output| {
                Ok(output.line(&said)?)
            })
        }
    }
}

fn show(status: &ClusterStatus, output: &mut Output) -> anyhow::Result<()> {
    let ready = if status.ready {
        "ready".to_owned()
    } else {
        format!("not ready: {}", status.reasons.join("; "))
    };
    output.line(&format!(
        "answer of node {} ({}, version {}), {ready}",
        status.local, status.role, status.version
    ))?;
    output.line(&match status.leader {
        Some(leader) => format!(
            "leader {leader}, term {}, committed {}",
            status.term, status.committed_index
        ),
        None => format!("no leader, term {}: persistent writes are refused", status.term),
    })?;
    if let Some(level) = &status.feature_level {
        explain_level(level).map_or(Ok(()), |line| output.line(&line))?;
        for id in &level.outdated_members {
            output.line(&format!(
                "member {id} does not know this level and gets no changes: upgrade it"
            ))?;
        }
    }
    if !status.quorum {
        output.line("this node cannot reach a majority, so it does not change the health of instances or remove any; the others may work, so ask them too")?;
    }
    if let Some(fatal) = &status.fatal {
        output.line(&format!("this node has left the Raft group: {fatal}"))?;
    }
    output.line(&format!(
        "services {}, ephemeral instances {} (this node manages {}), persistent instances {}, subscriptions on this node {}, digest {}",
        status.services,
        status.ephemeral_instances,
        status.responsible_instances,
        status.persistent_instances,
        status.subscriptions,
        status.digest,
    ))?;
    if status.held_instances > 0 {
        output.line(&format!(
            "{} instances have become silent at the same time: they are unhealthy, and their removal is held for up to five minutes",
            status.held_instances
        ))?;
    }
    output.line("")?;
    let mut table = Table::new(&[
        "ID",
        "ADDRESS",
        "PEER ADDRESS",
        "ROLE",
        "VOTER",
        "STATE",
        "VERSION",
        "INDEX",
        "LAG",
        "SKEW MS",
        "CONNECTIONS",
    ]);
    for member in &status.members {
        table.row(vec![
            member.id.to_string(),
            member.client_address.clone(),
            member.peer_address.clone(),
            member.role.clone(),
            yes_or_no(member.voter),
            state_of(member).to_owned(),
            or_dash(member.version.as_ref()),
            or_dash(member.applied_index),
            or_dash(member.lag),
            or_dash(member.skew_ms),
            or_dash(member.connections),
        ]);
    }
    output.table(&table)?;
    for sentence in status.members.iter().filter_map(explain) {
        output.line(&sentence)?;
    }
    for sentence in explain_keys(&status.members)
        .into_iter()
        .chain(key_problems(&status.members))
        .chain(balance::uneven_connections(&status.members))
    {
        output.line(&sentence)?;
    }
    Ok(())
}

/// Names the key of each data folder, if any is encrypted.
pub fn explain_keys(members: &[MemberStatus]) -> Option<String> {
    let key = |it: &MemberStatus| format!("member {} {}", it.id, it.storage_key.as_deref().unwrap_or("unknown"));
    let keys: Vec<_> = members.iter().map(key).collect();
    members
        .iter()
        .any(MemberStatus::encrypts)
        .then(|| format!("keys of the data folders: {}", keys.join(", ")))
}

/// Says which members have plain files, or need another key than the first one in their file.
pub fn key_problems(members: &[MemberStatus]) -> Vec<String> {
    let mut problems = Vec::new();
    for member in members {
        let (id, warnings) = (member.id, &member.storage_warnings);
        problems.extend(warnings.iter().map(|warning| format!("member {id}: {warning}")));
        if warnings.is_empty()
            && member.storage_key.is_some()
            && !member.encrypts()
            && members.iter().any(MemberStatus::encrypts)
        {
            problems.push(format!(
                "member {id} has a plain data folder, although others encrypt theirs: see storage.key_file"
            ));
        }
    }
    problems
}

/// Says that the nodes can still go back to the previous release, until an upgrade is finished.
pub fn explain_level(FeatureLevel { cluster, known, .. }: &FeatureLevel) -> Option<String> {
    (cluster < known).then(|| {
        format!(
            "feature level {cluster} of {known}: the nodes can still go back to the previous release, and keep its rules for stored \
             data; `muster cluster finish-upgrade` ends that"
        )
    })
}

fn state_of(member: &MemberStatus) -> &'static str {
    match (member.alive, member.ready) {
        (false, _) => "no answer",
        (true, false) => "not ready",
        (true, true) => "ready",
    }
}

/// Says what is wrong with a member.
fn explain(member: &MemberStatus) -> Option<String> {
    let id = member.id;
    if !member.alive {
        let why = member.ping_error.as_deref().unwrap_or("it has not called yet");
        return Some(format!("member {id} does not answer: {why}"));
    }
    (!member.reasons.is_empty()).then(|| format!("member {id}: {}", member.reasons.join("; ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_feature_level_is_named_only_during_an_upgrade() {
        let level = |cluster| FeatureLevel {
            cluster,
            known: 5,
            outdated_members: Vec::new(),
        };
        assert!(explain_level(&level(4)).unwrap().contains("level 4 of 5"));
        assert_eq!(explain_level(&level(5)), None);
    }

    #[test]
    fn members_that_do_not_answer_or_are_not_ready_are_explained() {
        let mut member = MemberStatus {
            id: 3,
            client_address: "10.0.0.3:8848".into(),
            peer_address: "10.0.0.3:9849".into(),
            role: "follower".into(),
            voter: true,
            alive: true,
            ready: true,
            last_seen_ms: None,
            skew_ms: None,
            matched_index: None,
            version: None,
            reasons: Vec::new(),
            applied_index: None,
            lag: None,
            ping_error: None,
            storage_key: None,
            connections: None,
            storage_warnings: Vec::new(),
        };
        assert_eq!((state_of(&member), explain(&member)), ("ready", None));
        member.ready = false;
        member.reasons = vec!["a".into(), "b".into()];
        assert_eq!(explain(&member).unwrap(), "member 3: a; b");
        member.alive = false;
        member.ping_error = Some("connection refused".into());
        assert_eq!(state_of(&member), "no answer");
        assert_eq!(
            explain(&member).unwrap(),
            "member 3 does not answer: connection refused"
        );
    }
}
