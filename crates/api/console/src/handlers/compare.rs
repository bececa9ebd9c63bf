//! Which ephemeral instances the other members list differently than this node.

use super::visit::{frame, page};
use crate::{ComparePage, DifferenceRow, Listed, Section};
use futures_util::future::join_all;
use muster_http::extract::Authorized;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Instance, InstanceKey, MemberId, ServiceKey};
use muster_naming::{Difference, Naming};
use muster_operations::ask_members::answering;
use std::collections::BTreeMap;
use std::sync::Arc;

/// An instance as this node lists it, and as those members list it that differ.
struct Compared {
    here: Option<Arc<Instance>>,
    there: BTreeMap<MemberId, Option<Arc<Instance>>>,
    changed_ms: u64,
}

async fn ask(
    naming: &Naming,
    member: MemberId,
    answers: Result<(), String>,
) -> (MemberId, Result<Vec<Difference>, String>) {
    let told = match answers {
        Ok(()) => naming.ephemeral().differences(member).await,
        Err(reason) => Err(reason),
    };
    (member, told)
}

pub(super) async fn show(call: Authorized) -> Result<Reply, Failure> {
    let _turn = call.state.listings.turn_to_ask(call.peer.ip()).await?;
    let members = call.naming.membership().view();
    let asked = answering(&call.naming).into_iter();
    let asked: Vec<_> = asked.map(|(id, answers)| ask(&call.naming, id, answers)).collect();
    let (mut nodes, mut silent) = (vec![members.local], Vec::new());
    let mut all: BTreeMap<(ServiceKey, InstanceKey), Compared> = BTreeMap::new();
    for (member, told) in join_all(asked).await {
        let found = match told {
            Ok(found) => found,
            Err(reason) => {
                silent.push((member.0, reason));
                continue;
            }
        };
        nodes.push(member);
        for one in found {
            let compared = all.entry((one.service, one.key)).or_insert(Compared {
                here: one.here,
                there: BTreeMap::new(),
                changed_ms: one.changed_ms,
            });
            compared.there.insert(member, one.there);
            compared.changed_ms = compared.changed_ms.max(one.changed_ms);
        }
    }
    nodes.sort_unstable();
    let view = ComparePage {
        rows: all
            .into_iter()
            .map(|((service, key), compared)| row(service, &key, &compared, &nodes))
            .collect(),
        nodes: nodes.iter().map(|node| node.0).collect(),
        silent,
        now_ms: call.state.clock.wall_ms(),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Nodes)))))
}

fn row(service: ServiceKey, key: &InstanceKey, compared: &Compared, nodes: &[MemberId]) -> DifferenceRow {
    let listed = |node: &MemberId| {
        // Members that do not differ list the instance as this node does.
        let instance = compared.there.get(node).unwrap_or(&compared.here);
        instance.as_ref().map(|instance| Listed {
            healthy: instance.healthy,
            enabled: instance.enabled,
        })
    };
    DifferenceRow {
        service,
        address: key.to_string(),
        listed: nodes.iter().map(listed).collect(),
        changed_ms: compared.changed_ms,
    }
}
