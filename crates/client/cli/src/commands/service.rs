//! `muster service`: lists services and their subscribers, and shows a single service.

use crate::commands::instance::print_instances;
use crate::connection::Connection;
use crate::missing::{Kind, find_service, note_empty, note_if_elsewhere};
use crate::names;
use crate::namespace_ids::{self, Intent};
use crate::output::{Output, Table, counted, or_dash, pairs, yes_or_no};
use crate::rows::name_of;
use clap::Subcommand;
use muster_model::{NamespaceId, ServiceKey};
use muster_sdk::Client;
use muster_sdk::answers::{MemberSubscribers, ServiceDetail, ServicePage, Subscriber};
use muster_sdk::pushes::{Oversize, SubscriberStates};

/// The largest page that a server returns.
const PAGE_SIZE_MAX: u64 = 1_000;

#[derive(Clone, Debug, Subcommand)]
pub enum ServiceCommand {
    /// List the services of a namespace, in all groups or in --group
    List {
        /// The number of the page
        #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
        page: u64,
        /// The number of services on a page
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=PAGE_SIZE_MAX))]
        page_size: u64,
        /// List all services of all namespaces
        #[arg(long, short = 'A', conflicts_with_all = ["page", "page_size"])]
        all_namespaces: bool,
    },
    /// Show a service with its settings and instances
    Show {
        /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME
        service: String,
    },
    /// List the subscribers of a service on all members, and whether they have the newest list
    Subscribers {
        /// The service: NAME, GROUP/NAME, GROUP@@NAME or NAMESPACE/GROUP/NAME
        service: String,
    },
}

pub(crate) async fn run(
    command: ServiceCommand,
    connection: &Connection,
    client: &Client,
    output: &mut Output,
) -> anyhow::Result<()> {
    let named = async |text: &str| names::service(text, Intent::Read, connection, client).await;
    match command {
        ServiceCommand::List {
            page,
            page_size,
            all_namespaces,
        } => {
            let namespace = (!all_namespaces).then_some(&connection.namespace);
            let listed = match namespace {
                Some(namespace) => {
                    namespace_ids::check(namespace, Intent::Read, connection, client).await?;
                    client
                        .services(namespace, connection.group.as_ref(), page, page_size)
                        .await?
                }
                None => of_all_namespaces(connection, client).await?,
            };
            output.show(&listed, |listed, output| list(listed, all_namespaces, output))?;
            if listed.services.is_empty() {
                note_empty(Kind::Service, namespace, connection, client).await;
            }
            Ok(())
        }
        ServiceCommand::Subscribers { service } => {
            let service = named(&service).await?;
            let states = client.subscribers(&service).await?;
            output.show(states.members.as_slice(), |_, output| subscribers(&states, output))?;
            if states.members.iter().all(|member| member.subscribers.is_empty()) {
                note_if_elsewhere(&service, connection, client).await;
            }
            Ok(())
        }
        ServiceCommand::Show { service } => output.show(&find_service(client, &named(&service).await?).await?, show),
    }
}

/// Returns one page with everything.
async fn of_all_namespaces(connection: &Connection, client: &Client) -> anyhow::Result<ServicePage> {
    let mut services = Vec::new();
    for namespace in client.namespaces().await? {
        let (namespace, mut last) = (NamespaceId::parse(&namespace.id)?, None);
        loop {
            let page = client.services_after(&namespace, last.as_ref(), PAGE_SIZE_MAX).await?;
            let end = page.last().filter(|_| page.len() as u64 == PAGE_SIZE_MAX);
            last = end
                .map(|row| ServiceKey::parse(&row.namespace, &row.group, &row.name))
                .transpose()?;
            services.extend(page);
            if last.is_none() {
                break;
            }
        }
    }
    services.retain(|it| connection.group.as_ref().is_none_or(|group| group.as_str() == it.group));
    let total = services.len() as u64;
    Ok(ServicePage {
        namespace: "*".to_owned(),
        total,
        page: 1,
        page_size: total,
        services,
    })
}

fn list(page: &ServicePage, with_namespaces: bool, output: &mut Output) -> anyhow::Result<()> {
    let mut table = Table::new(&[
        "NAMESPACE",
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
            service.namespace.clone(),
            name_of(&service.group, &service.name),
            service.instances.to_string(),
            service.healthy.to_string(),
            service.enabled.to_string(),
            service.ephemeral.to_string(),
            service.persistent.to_string(),
            yes_or_no(service.protected),
        ]);
    }
    output.table(&table.with_first_column(with_namespaces))?;
    let shown = page.services.len() as u64;
    if shown < page.total {
        let total = counted(page.total, "service");
        output.line(&format!("{shown} of {total}. Use --page and --page-size for others"))?;
    }
    Ok(())
}

fn subscribers(states: &SubscriberStates, output: &mut Output) -> anyhow::Result<()> {
    let (members, mut has_unanswered) = (&states.members, false);
    let mut table = Table::new(&["ADDRESS", "APP", "CLIENT", "MEMBER", "CLUSTERS", "NEWEST LIST"]);
    for member in members {
        for subscriber in &member.subscribers {
            let oversize = states.oversize_of(member.id, subscriber);
            has_unanswered |= oversize.is_none() && subscriber.only_polls();
            let state = match oversize {
                Some(Oversize::Fragments) => "only polls: large pushes are lost".to_owned(),
                Some(_) => "only polls: the list is too large to push".to_owned(),
                None => state_of(member, subscriber),
            };
            table.row(vec![
                subscriber.address.clone(),
                subscriber.app.clone(),
                subscriber.agent.clone(),
                member.id.to_string(),
                or_dash(Some(&subscriber.clusters).filter(|clusters| !clusters.is_empty())),
                state,
            ]);
        }
    }
    output.table(&table)?;
    if states.oversized.iter().any(|it| it.reason == Oversize::Fragments) {
        output.line(
            "if small datagrams arrive and large ones are lost, the network probably drops IP fragments: let them pass",
        )?;
    }
    if !states.oversized.is_empty() {
        output.line(
            "a client that only polls sees changes seconds late. For large lists, use a gRPC client, or subscribe with udpId and the \
             default udpMaxBytes in a program of your own",
        )?;
    }
    if has_unanswered {
        output.line(
            "a client that does not answer pushes only polls, and sees changes seconds late: check that it listens at its ADDRESS, \
             that firewalls and NAT let UDP pass between it and the nodes in both directions, and that the settings udp.allowed and \
             egress.allowed include that address. Behind NAT, it must subscribe with udpId and send hellos",
        )?;
    }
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
    if subscriber.only_polls() && subscriber.acked_ms >= Some(member.newest_ms) {
        return "up to date, but does not answer pushes".to_owned();
    }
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
