//! The clients of the cluster.

use super::plan::Plan;
use crate::clients::{Beater, Client, ConfigListener, ConfigWriter, Connected, Subscriber, Writer};
use crate::names::Service;
use crate::random::Random;
use muster_model::MemberId;

/// Returns the clients of `plan`. Each begins with one of `servers`.
pub(super) fn population(plan: &Plan, servers: &[MemberId], random: &mut Random) -> Vec<Box<dyn Client>> {
    let mut clients: Vec<Box<dyn Client>> = Vec::new();
    let server = |random: &mut Random| *random.pick(servers);
    for number in 0..plan.beaters {
        let service = Service::Ephemeral((number % plan.ephemeral_services) as u16);
        let (stays, light) = (random.chance(350), random.chance(400));
        clients.push(Box::new(Beater::new(
            clients.len(),
            service,
            server(random),
            stays,
            light,
        )));
    }
    let first_connected = clients.len();
    for number in 0..plan.connected {
        let service = Service::Ephemeral((number % plan.ephemeral_services) as u16);
        let (stays, server) = match plan.is_uneven() {
            true => (true, servers[0]),
            false => (random.chance(400) || number == 0 && plan.replicas > 0, server(random)),
        };
        clients.push(Box::new(Connected::new(clients.len(), service, server, stays)));
    }
    for _ in 0..plan.replicas {
        clients.push(Box::new(Connected::replica(
            clients.len(),
            first_connected,
            server(random),
        )));
    }
    for number in 0..plan.subscribers {
        let service = match number % 3 {
            2 => Service::Persistent((number % plan.persistent_services) as u16),
            _ => Service::Ephemeral((number % plan.ephemeral_services) as u16),
        };
        clients.push(Box::new(Subscriber::new(clients.len(), service, server(random))));
    }
    for number in 0..plan.writers {
        let service = Service::Persistent((number % plan.persistent_services) as u16);
        clients.push(Box::new(Writer::new(clients.len(), service, server(random))));
    }
    for _ in 0..plan.config_listeners {
        clients.push(Box::new(ConfigListener::new(clients.len(), server(random))));
    }
    for server in servers.iter().filter(|_| plan.config_listeners > 0) {
        clients.push(Box::new(ConfigWriter::new(*server)));
    }
    clients
}
