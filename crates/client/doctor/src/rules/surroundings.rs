//! The name servers, the log and the open files of each member.

use crate::finding::{Findings, Stage, members};
use crate::report::NodeReport;
use muster_admin_model::details::LookupTrouble;
use std::collections::BTreeSet;

pub(super) fn judge(reports: &[&NodeReport], found: &mut Findings) {
    for told in reports {
        let id = told.id();
        if told.metric("muster_log_blocked") > 0.0 {
            let problem = format!(
                "the log of member {id} is blocked, so its lines are lost: the program that reads the node's output does not read. \
                 Resume or restart that program, such as journald or the log driver of the container. The node needs no restart"
            );
            found.add(Stage::Machine, problem);
        }
        if told.is_out_of_files() {
            let problem = format!(
                "member {id} has reached its limit of open files, so it accepts no connection: raise that limit, with prlimit for the \
                 running process and with LimitNOFILE in the systemd unit"
            );
            found.add(Stage::Resources, problem);
        }
    }
    judge_lookups(reports, found);
}

/// One failed lookup can be a lost packet, and the name of a pod is missing during each of its restarts. So these are notes. If calls fail
/// for such a reason, another finding says so.
fn judge_lookups(reports: &[&NodeReport], found: &mut Findings) {
    let mut lookups = Vec::new();
    for told in reports.iter().filter(|told| !told.is_out_of_files()) {
        let own = told.details.iter().flat_map(|details| &details.lookups);
        lookups.extend(own.map(|lookup| (told.id(), lookup)));
    }
    let do_servers_fail = lookups.iter().filter(|(_, it)| it.is_of_servers).count() > 1;
    let (of_servers, others): (Vec<_>, Vec<_>) = lookups
        .into_iter()
        .partition(|(_, it)| do_servers_fail && it.is_of_servers);
    found.note(
        others
            .iter()
            .map(|(id, it)| format!("at member {id}, {}", in_last_minute(it))),
    );
    if let Some((_, example)) = of_servers.first() {
        let problem = format!(
            "DNS fails at {}: {}. Repair the name servers in /etc/resolv.conf of these machines, or take a dead one out of that file. \
             The nodes keep using the addresses that have worked, and need no restart",
            members(of_servers.iter().map(|(id, _)| *id).collect::<BTreeSet<_>>()),
            in_last_minute(example)
        );
        found.add(Stage::Resources, problem);
    }
}

fn in_last_minute(lookup: &LookupTrouble) -> String {
    let name = lookup.name.as_deref().unwrap_or("the host of the webhook");
    format!("a lookup of {name} in the last minute has shown that {}", lookup.reason)
}
