//! `muster service`: lists services and their subscribers, and shows a single service.

use crate::connection::Connection;
use crate::instance::{find_service, print_instances};
use crate::output::{Output, Table, or_dash, pairs, yes_or_no};
use crate::rows::name_of;
use clap::Subcommand;
use muster_sdk::Client;
use muster_sdk::answers::{MemberSubscribers, ServiceDetail, ServicePage, Subscriber};

#[derive(Clone, Debug, Subcommand)]
pub enum ServiceCommand {
    /// List the services of a namespace, in all groups or in --group
    List {
        /// The number of the page
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        page: u64,
        /// The number of services on a page
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=1000))]
        page_size: u64,
    },
    /// Show a service with its settings and instances
    Show {
        /// The service: name or group@@name
        service: String,
    },
    /// List the subscribers of a service on all members, and whether they have the newest list
    Subscribers {
        /// The service: name or group@@name
        service: String,
    },
}

pub(crate) async fn run(
    command: ServiceCommand,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    match command {
        ServiceCommand::List { page, page_size } => {
            let group = connection.group.as_ref();
            let listed = client.services(&connection.namespace, group, page, page_size).await?;
            output.show(&listed, list)
        }
        ServiceCommand::Subscribers { service } => {
            let members = client.subscribers(&connection.service(&service)?, &[]).await?;
            output.show(members.as_slice(), subscribers)
        }
        ServiceCommand::Show { service } => {
            let detail = find_service(client, &connection.service(&service)?).await?;
            output.show(&detail, show)
        }
    }
}

fn list(page: &ServicePage, output: &mut Output) -> anyhow::Result<()> {
    let mut table = Table::new(&[
        "SERVICE",
        "INSTANCES",
        "HEALTHY",
        "ENABLED",
        "EPHEMERAL",
        "PERSISTENT",
        "PROTECTED",
    ]);
    for service in &page.services {
        table.row(vec![
            name_of(&service.group, &service.name),
            service.instances.to_string(),
            service.healthy.to_string(),
            service.enabled.to_string(),
            service.ephemeral.to_string(),
            service.persistent.to_string(),
            yes_or_no(service.protected),
        ]);
    }
    output.table(&table)?;
    let shown = page.services.len() as u64;
    if shown < page.total {
        output.line(&format!(
            "{shown} of {} services. Use --page and --page-size for others",
            page.total
        ))?;
    }
    Ok(())
}

fn subscribers(members: &[MemberSubscribers], output: &mut Output) -> anyhow::Result<()> {
    let mut table = Table::new(&["ADDRESS", "APP", "CLIENT", "MEMBER", "CLUSTERS", "NEWEST LIST"]);
    for member in members {
        for subscriber in &member.subscribers {
            table.row(vec![
                subscriber.address.clone(),
                subscriber.app.clone(),
                subscriber.agent.clone(),
                member.id.to_string(),
                or_dash(Some(&subscriber.clusters).filter(|clusters| !clusters.is_empty())),
                state_of(member, subscriber),
            ]);
        }
    }
    output.table(&table)?;
    for member in members {
        if let Some(error) = &member.error {
            output.line(&format!("member {} does not tell its subscribers: {error}", member.id))?;
        }
        if member.cut {
            output.line(&format!("member {} has more subscribers", member.id))?;
        }
    }
    Ok(())
}

/// Says whether a subscriber has the newest list, and how long and how many attempts that took.
fn state_of(member: &MemberSubscribers, subscriber: &Subscriber) -> String {
    let state = match subscriber.acked_ms {
        Some(acked_ms) if acked_ms >= member.newest_ms => "confirmed",
        _ if subscriber.failures > 0 => "does not answer pushes",
        _ => "not confirmed yet",
    };
    let push = subscriber.last_push.as_ref();
    let push = push.filter(|push| push.list_ms == member.newest_ms);
    let taken_ms = push.and_then(|push| Some(push.sent_after_ms? + push.acked_after_ms?));
    match (taken_ms, push.map_or(0, |push| push.attempts)) {
        (Some(ms), 0 | 1) => format!("{state} after {ms} ms"),
        (Some(ms), attempts) => format!("{state} after {ms} ms and {attempts} attempts"),
        (None, 0 | 1) => state.to_owned(),
        (None, attempts) => format!("{state} after {attempts} attempts"),
    }
}

fn show(service: &ServiceDetail, output: &mut Output) -> anyhow::Result<()> {
    output.line(&format!("service            {}@@{}", service.group, service.name))?;
    output.line(&format!("namespace          {}", service.namespace))?;
    output.line(&format!("protect threshold  {}", service.protect_threshold))?;
    output.line(&format!("metadata           {}", pairs(service.metadata.iter())))?;
    output.line(&format!("subscribers        {} on this node", service.subscribers))?;
    output.line("")?;
    let mut clusters = Table::new(&["CLUSTER", "HEALTH CHECK", "CHECKED PORT", "METADATA"]);
    for cluster in &service.clusters {
        clusters.row(vec![
            cluster.name.clone(),
            or_dash(cluster.checker["type"].as_str()),
            if cluster.use_instance_port {
                "port of the instance".to_owned()
            } else {
                cluster.check_port.to_string()
            },
            pairs(cluster.metadata.iter()),
        ]);
    }
    output.table(&clusters)?;
    output.line("")?;
    print_instances(service, output)
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_sdk::answers::LastPush;

    #[test]
    fn a_subscriber_is_shown_with_how_long_the_newest_list_took() {
        let member = MemberSubscribers {
            id: 1,
            error: None,
            newest_ms: 7,
            shows: false,
            cut: false,
            waiting: 0,
            polled: false,
            subscribers: Vec::new(),
        };
        let state = |acked_ms, failures, list_ms, attempts, acked_after_ms| {
            let subscriber = Subscriber {
                address: "10.0.0.1:50001".to_owned(),
                app: String::new(),
                agent: String::new(),
                clusters: String::new(),
                connected: true,
                acked_ms,
                failures,
                last_push: Some(LastPush {
                    list_ms,
                    attempts,
                    sent_after_ms: Some(1),
                    acked_after_ms,
                }),
            };
            state_of(&member, &subscriber)
        };
        assert_eq!(state(Some(7), 0, 7, 1, Some(2)), "confirmed after 3 ms");
        assert_eq!(
            state(Some(7), 0, 7, 2, Some(5_000)),
            "confirmed after 5001 ms and 2 attempts"
        );
        assert_eq!(
            state(Some(7), 0, 6, 2, Some(2)),
            "confirmed",
            "it has polled the newest list"
        );
        assert_eq!(state(Some(6), 0, 7, 1, None), "not confirmed yet");
        assert_eq!(state(Some(6), 2, 7, 3, None), "does not answer pushes after 3 attempts");
    }
}
