//! Reports how far the migration is.

use crate::merge::MergeBase;
use crate::nacos::Source;
use crate::reader::{CONFIGS, Clients, Config, Reader, SERVICES};
use crate::{Error, configs, peers, stored};
use futures_util::future::join_all;
use muster_admin_model::migration::{Agreement, LinkedConfig, LinkedService, Missing, MissingKind, NacosLink};
use muster_model::Kind;
use muster_naming::CopyOf;
use std::sync::Arc;
use std::time::Duration;

const CLIENTS_KEPT: Duration = Duration::from_secs(1);
const CLIENTS_WITHIN: Duration = Duration::from_secs(5);

/// Asks all servers of Nacos for their clients.
pub(crate) async fn clients_at_nacos(source: &Arc<Source>) -> Clients {
    let servers = source.record().servers.len();
    let ask = |nth| async move {
        let nacos = source.connect(nth).await?;
        let mut clients = nacos.connections().await?;
        clients.extend(nacos.http_clients().await?);
        Ok::<_, Error>((clients, nacos.members))
    };
    let asking: Vec<_> = (0..servers)
        .map(|nth| tokio::time::timeout(CLIENTS_WITHIN, ask(nth)))
        .collect();
    let answers: Vec<_> = join_all(asking).await.into_iter().flatten().flatten().collect();
    let members = answers.iter().map(|(_, members)| *members).fold(servers, usize::max);
    let unknown = members - answers.len();
    let mut clients: Vec<_> = answers.into_iter().flat_map(|(clients, _)| clients).collect();
    clients.sort_by(|a, b| a.id.cmp(&b.id));
    clients.dedup();
    (clients, unknown)
}

pub(crate) async fn status(reader: &Reader) -> NacosLink {
    let node = &reader.node;
    let mut kept = reader.clients.lock().await;
    let (clients_at_nacos, unknown) = match kept.as_ref().filter(|(at, _)| node.now() < *at + CLIENTS_KEPT) {
        Some((_, clients)) => clients.clone(),
        None => {
            let clients = clients_at_nacos(&reader.source).await;
            kept.insert((node.now(), clients)).1.clone()
        }
    };
    drop(kept);
    // Those of a member that does not answer are about to connect to another one.
    let clients_at_muster = peers::all_clients(node).await.unwrap_or_else(|_| peers::clients(node));
    let is_reachable = reader.health.lock().failure.is_none();
    let ((services, lacking), configs) = (services(reader, is_reachable), configs(reader));
    let lacks = |config: &&Config| config.lack.counts(is_reachable);
    let lacking_configs = reader.configs.lock().values().filter(lacks).count();
    let lacking_configs = lacking_configs + reader.refused[CONFIGS].lock().len();
    let delay_ms = reader.delay().as_millis() as u64;
    let health = reader.health.lock();
    let states = || {
        services
            .iter()
            .map(|it| it.state)
            .chain(configs.iter().map(|it| it.state))
    };
    let unlisted = health.has_listed.iter().filter(|has| !**has).count();
    let error = health.failure.as_ref().and_then(|(_, error)| error.as_ref());
    let counts = [
        (MissingKind::Unreachable, usize::from(error.is_some())),
        (
            MissingKind::Unread,
            states()
                .filter(|state| *state == Agreement::Unread)
                .count()
                .max(unlisted.min(1)),
        ),
        (
            MissingKind::Instances,
            services.iter().map(|service| service.at_nacos).sum(),
        ),
        (MissingKind::Clients, clients_at_nacos.len()),
        (MissingKind::UnknownClients, unknown),
        (MissingKind::Services, lacking),
        (MissingKind::Configs, lacking_configs),
    ];
    let missing = counts.into_iter().filter(|(_, count)| *count > 0);
    NacosLink {
        servers: reader.source.record().servers,
        version: health.version.clone(),
        member: node.id().0,
        error: error.map(Error::to_string),
        delay_ms,
        missing: missing.map(|(kind, count)| Missing { kind, count }).collect(),
        services,
        configs,
        clients_at_nacos,
        clients_at_muster,
    }
}

/// Returns the services, and the number of those in which muster lacks something. A copy that Nacos lacks is no loss.
fn services(reader: &Reader, is_reachable: bool) -> (Vec<LinkedService>, usize) {
    let refused = reader.refused[SERVICES].lock().clone().into_iter();
    let refused = refused.map(|(name, why)| LinkedService {
        name,
        state: Agreement::Differs,
        note: Some(why),
        ..LinkedService::default()
    });
    let mut rows: Vec<_> = refused.collect();
    let mut lacking = rows.len();
    for (key, service) in reader.services.lock().iter() {
        let own = |kind| {
            service
                .own
                .iter()
                .filter(|it| it.kind == kind && CopyOf::instance(it).is_none())
                .count()
        };
        lacking += usize::from(service.lack.counts(is_reachable));
        rows.push(LinkedService {
            name: stored::name_of(key),
            state: service.outcome.state,
            at_nacos: service.holds.len(),
            at_muster: own(Kind::Ephemeral),
            persistent: own(Kind::Persistent),
            note: service.outcome.note.clone(),
        });
    }
    rows.sort_by(|a, b| (a.state, &a.name).cmp(&(b.state, &b.name)));
    (rows, lacking)
}

fn configs(reader: &Reader) -> Vec<LinkedConfig> {
    let refused = reader.refused[CONFIGS].lock().clone().into_iter();
    let refused = refused.map(|(name, why)| LinkedConfig {
        name,
        state: Agreement::Differs,
        note: Some(why),
        lost_version: None,
    });
    let mut rows: Vec<_> = refused.collect();
    let persistent = &reader.node.parts.persistent;
    rows.extend(reader.configs.lock().iter().map(|(key, config)| LinkedConfig {
        name: key.to_string(),
        state: config.outcome.state,
        note: config.outcome.note.clone(),
        lost_version: MergeBase::read(persistent, &format!("{}{key}", configs::START)).lost_version,
    }));
    rows.sort_by(|a, b| {
        (a.state, a.lost_version.is_none(), &a.name).cmp(&(b.state, b.lost_version.is_none(), &b.name))
    });
    rows
}
