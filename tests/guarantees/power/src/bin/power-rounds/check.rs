//! The checks after a round.

use crate::clients::{self, Book, Known, Version};
use crate::rig::Rig;
use crate::tally::Tally;
use anyhow::{Context, bail, ensure};
use muster_testkit::{PATIENCE, eventually, log_lines};
use std::collections::BTreeMap;

/// The listed versions of a node, by client and instance.
type Lists = Vec<Vec<Version>>;

/// The terms and leaders that nodes have reported since the cluster started with empty disks.
#[derive(Default)]
pub(crate) struct Votes {
    /// The highest term that each node has reported.
    terms: BTreeMap<u64, u64>,
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
}

impl Votes {
    /// Asks a node for its term and leader. Ignores a node that does not answer.
    pub(crate) async fn look(&mut self, rig: &Rig, id: u64) -> anyhow::Result<()> {
        let Ok(status) = rig.status(id).await else {
            return Ok(());
        };
        let term = status["term"].as_u64().context("a status has a term")?;
        let highest = self.terms.entry(id).or_insert(term);
        ensure!(
            term >= *highest,
            "node {id} was in term {highest} and is in term {term}"
        );
        *highest = term;
        if let Some(leader) = status["leader"].as_u64() {
            let other = *self.leaders.entry(term).or_insert(leader);
            ensure!(
                other == leader,
                "term {term} is led by {other} and, as node {id} says, by {leader}"
            );
        }
        Ok(())
    }
}

/// Checks that all nodes agree and contain what was acknowledged. All nodes must be ready and the clients stopped.
///
/// `settled`: all processes have restarted since the last write, so no earlier write can take effect any more. The state that
/// is found is then the expected one for the next round.
pub(crate) async fn all_is_there(rig: &Rig, book: &Book, settled: bool, tally: &mut Tally) -> anyhow::Result<()> {
    let leader = rig.cluster.leader(PATIENCE).await?;
    tally.snapshot(rig.status(leader).await?["snapshot_index"].as_u64().unwrap_or(0));
    let lists = agreed(rig, book).await?;
    for client in book.clients() {
        let mut page = book.page(client);
        for (instance, known) in page.iter_mut().enumerate() {
            let found = lists[client][instance];
            if !known.possible.contains(&found) {
                let (ip, port) = clients::address(client, instance);
                bail!("{}: {ip}:{port} is {}", verdict(known, found), said(found));
            }
            tally.checked(known.unsettled);
            if settled {
                *known = Known {
                    possible: [found].into(),
                    unsettled: false,
                };
            }
        }
    }
    Ok(())
}

/// Waits until all nodes list the same instances, and returns them.
async fn agreed(rig: &Rig, book: &Book) -> anyhow::Result<Lists> {
    eventually(
        PATIENCE,
        "all nodes list the same and have the same applied index",
        || async {
            let mut first: Option<(u64, Lists)> = None;
            for id in rig.founders() {
                let applied = rig.status(id).await?["applied_index"]
                    .as_u64()
                    .context("applied_index")?;
                let mut lists = Lists::new();
                for client in book.clients() {
                    let instances = book.page(client).len();
                    lists.push(listed(rig, id, client, instances).await?);
                }
                match &first {
                    None => first = Some((applied, lists)),
                    Some((other_applied, other)) => {
                        ensure!(*other == lists, "node {id} lists {lists:?}, another {other:?}");
                        ensure!(
                            *other_applied == applied,
                            "node {id} has applied {applied}, another {other_applied}"
                        );
                    }
                }
            }
            Ok(first.context("nobody was asked")?.1)
        },
    )
    .await
}

async fn listed(rig: &Rig, id: u64, client: usize, instances: usize) -> anyhow::Result<Vec<Version>> {
    let service = clients::service(client);
    let answer = rig
        .cluster
        .http()
        .get(
            &rig.cluster.address(id),
            "/nacos/v1/ns/instance/list",
            &[("serviceName", &service)],
        )
        .await?;
    let answer = answer.ok()?.json()?;
    let mut found = vec![None; instances];
    for host in answer["hosts"].as_array().context("a list has hosts")? {
        let port = host["port"].as_u64().context("a host has a port")?;
        let place = found
            .get_mut(port as usize - 1)
            .with_context(|| format!("{host} was never registered"))?;
        let version = host["metadata"]["v"].as_str().and_then(|text| text.parse().ok());
        *place = Some(version.with_context(|| format!("{host} has no version"))?);
    }
    Ok(found)
}

fn verdict(known: &Known, found: Version) -> String {
    let what = match found {
        None => "LOST",
        Some(_) if known.possible.iter().all(Option::is_none) => "BACK",
        Some(_) => "WRONG",
    };
    format!("{what}, expected {known}")
}

fn said(found: Version) -> String {
    found.map_or("not there".to_owned(), |version| format!("version {version}"))
}

/// Reads the new log lines of all nodes. Fails on a panic, and counts repairs.
pub(crate) fn logs(rig: &mut Rig, tally: &mut Tally) -> anyhow::Result<()> {
    for id in rig.cluster.ids() {
        for line in rig.new_log(id)?.lines() {
            ensure!(!line.contains(log_lines::PANICKED), "node {id}: {line}");
            ensure!(!line.contains("muster-power-shim:"), "node {id}: {line}");
            tally.logged(line);
        }
    }
    Ok(())
}
