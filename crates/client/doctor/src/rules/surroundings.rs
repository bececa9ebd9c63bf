//! The name servers, the log and the open files of each member.

use crate::finding::{Findings, Stage, members};
use crate::report::NodeReport;
use muster_admin_model::details::LookupTrouble;

pub(super) fn judge(reports: &[&NodeReport], found: &mut Findings) {
    let mut of_servers = Vec::new();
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
            continue;
        }
        let lookups = || told.details.iter().flat_map(|details| &details.lookups);
        of_servers.extend(lookups().find(|it| it.is_of_servers).map(|it| (id, it)));
        // The name of a pod is missing or outdated during each of its restarts. If calls fail for that reason, a finding says so.
        let of_names = lookups().filter(|it| !it.is_of_servers);
        found.note(of_names.map(|it| format!("at member {id}, {}", in_last_minute(it))));
    }
    if let Some((_, example)) = of_servers.first() {
        let problem = format!(
            "DNS fails at {}: {}. Repair the name servers in /etc/resolv.conf of these machines, or take a dead one out of that file. \
             The nodes keep using the addresses that have worked, and need no restart",
            members(of_servers.iter().map(|(id, _)| *id)),
            in_last_minute(example)
        );
        found.add(Stage::Resources, problem);
    }
}

fn in_last_minute(lookup: &LookupTrouble) -> String {
    let name = lookup.name.as_deref().unwrap_or("the host of the webhook");
    format!("a lookup of {name} in the last minute has shown that {}", lookup.reason)
}
