//! The tasks of the reader: they notice what has changed on either side, and have it compared.
//!
//! Nacos pushes changes of the services and configurations that the link knows. It is asked for new ones every second, and for
//! everything at longer intervals, in case a push was lost.

use crate::merge::MergeBase;
use crate::nacos::{Catalog, Message, Nacos, Session};
use crate::publisher::CHANGES_EVERY;
use crate::reader::{CONFIGS, Connection, Reader, SERVICES};
use crate::{Error, beats, configs, metrics, services};
use muster_admin_model::migration::Agreement;
use muster_model::{ConfigKey, NamespaceId, ServiceKey};
use muster_naming::CopyOf;
use muster_persistent::{KeysChanged, config_name};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::sleep;

const ROUND: Duration = Duration::from_secs(1);
const HOLDS_EVERY: Duration = Duration::from_millis(250);
/// The rounds between two complete lists.
const LIST_ROUNDS: usize = 30;
/// Nacos 1 has no pushes for the link, so its complete lists are read all the time. They may take this part of it.
const BUSY_PART: u32 = 10;
const DENIED_PAUSE: Duration = Duration::from_secs(10);
/// The most names that are reported as refused.
const REFUSED_MAX: usize = 1_000;

/// Reads Nacos until it is dropped.
pub(crate) async fn run(reader: &Reader) {
    let reading = async {
        for nth in 0.. {
            let Err(error) = connected(reader, nth).await;
            let pause = if matches!(error, Error::Denied(_)) {
                DENIED_PAUSE
            } else {
                ROUND / 2
            };
            reader.lost(error);
            sleep(pause).await;
        }
    };
    tokio::join!(reading, keep(reader));
}

/// Ends holds, repeats comparisons that have not succeeded, and sets the metrics.
async fn keep(reader: &Reader) {
    loop {
        let (now, mut differences, mut unread) = (reader.node.now(), 0, 0);
        for (key, service) in reader.services.lock().iter_mut() {
            if reader.settle(key, &mut service.holds) {
                reader.show(key, &mut service.holds);
            }
            if service.outcome.is_due(now) {
                reader.due_services.add(key.clone(), now);
            }
            differences += usize::from(service.outcome.state == Agreement::Differs);
            unread += usize::from(service.outcome.state == Agreement::Unread);
        }
        for (key, config) in reader.configs.lock().iter() {
            if config.outcome.is_due(now) {
                reader.due_configs.add(key.clone(), now);
            }
            differences += usize::from(config.outcome.state == Agreement::Differs);
        }
        if unread == 0 && reader.health.lock().has_listed[SERVICES] {
            reader.node.is_loaded.send_replace(true);
        }
        differences += reader.refused.iter().map(|refused| refused.lock().len()).sum::<usize>();
        metrics::DIFFERENCES.set(differences as i64);
        metrics::DELAY.set(reader.delay().as_secs_f64());
        sleep(HOLDS_EVERY).await;
    }
}

async fn connected(reader: &Reader, nth: usize) -> Result<Infallible, Error> {
    let nacos = reader.source.connect(nth).await?;
    let session = if nacos.has_grpc() {
        Some(Session::open(&nacos).await?)
    } else {
        None
    };
    // A server that lists its members can still be starting, or refuse this user.
    nacos.count_configs().await?;
    nacos.names().await?;
    let grpc = session.as_ref().map(|session| session.caller.clone());
    let link = Connection {
        reader,
        node: &reader.node,
        nacos: &nacos,
        grpc: grpc.as_ref(),
    };
    reader.found(&nacos);
    let namespaces = parking_lot::Mutex::default();
    let listening = async {
        match session {
            Some(session) => {
                session
                    .listen(|message| pushed(reader, &namespaces.lock(), message))
                    .await
            }
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        error = listening => Err(error),
        ended = watch_services(link, &namespaces) => ended,
        ended = watch_configs(link) => ended,
        ended = watch_own_services(link, &namespaces) => ended,
        ended = watch_own_configs(link) => ended,
        ended = send_beats(link) => ended,
        ended = reader.due_services.work(|service| services::compare(link, service)) => ended,
        ended = reader.due_configs.work(|key| configs::compare(link, key)) => ended,
    }
}

/// The namespaces with services on either side.
type Namespaces = parking_lot::Mutex<BTreeSet<String>>;

fn pushed(reader: &Reader, namespaces: &BTreeSet<String>, message: &Message) {
    let now = reader.node.now();
    if let Some(key) = message.config() {
        reader.with_config(&key, |config| config.lack.is_announced = true);
        reader.due_configs.add(key, now);
    }
    if let Some((group, name)) = message.service() {
        let services = reader.services.lock();
        let keys = namespaces
            .iter()
            .filter_map(|namespace| ServiceKey::parse(namespace, group, name).ok());
        for key in keys.filter(|key| services.contains_key(key)) {
            reader.due_services.add(key, now);
        }
    }
}

/// Has a service compared if it is new, or if the `fingerprint` of its instances is. Returns why muster refuses its name.
fn note_service(
    reader: &Reader,
    [namespace, group, name]: [&str; 3],
    fingerprint: Option<u64>,
) -> Option<(String, String)> {
    let key = match ServiceKey::parse(namespace, group, name) {
        Ok(key) => key,
        Err(error) => {
            return Some((
                format!("{namespace}/{group}@@{name}"),
                format!("muster refuses the name: {error}"),
            ));
        }
    };
    let mut services = reader.services.lock();
    let is_new = !services.contains_key(&key);
    let known = &mut services.entry(key.clone()).or_default().fingerprint;
    if is_new || fingerprint.is_some() && std::mem::replace(known, fingerprint) != fingerprint {
        reader.due_services.add(key, reader.node.now());
    }
    None
}

async fn watch_services(link: Connection<'_>, namespaces: &Namespaces) -> Result<Infallible, Error> {
    let Connection {
        reader, node, nacos, ..
    } = link;
    let (mut catalog, mut counts, mut last_names) = (Catalog::default(), HashMap::new(), BTreeMap::new());
    let mut round = 0;
    loop {
        let begun = node.now();
        if round % LIST_ROUNDS == 0 {
            catalog.namespaces.extend(copy_namespaces(link).await?);
        }
        let names = nacos.names().await?;
        match &names {
            Some(names) => catalog.namespaces = names.keys().cloned().collect(),
            None => catalog.search(nacos).await?,
        }
        namespaces.lock().extend(catalog.namespaces.iter().cloned());
        if round % LIST_ROUNDS == 0 || !nacos.has_grpc() {
            let mut refused = BTreeMap::new();
            for namespace in &catalog.namespaces {
                for it in nacos.services(namespace, true).await? {
                    let refusal = note_service(
                        reader,
                        [namespace, &it.group_name, &it.service_name],
                        Some(it.fingerprint()),
                    );
                    let is_reported = refused.len() < REFUSED_MAX && it.instances().next().is_some();
                    refused.extend(refusal.filter(|_| is_reported));
                }
            }
            *reader.refused[SERVICES].lock() = refused;
        } else if let Some(names) = names {
            for (namespace, names) in names
                .iter()
                .filter(|(namespace, names)| last_names.get(*namespace) != Some(*names))
            {
                for (group, name) in names.iter().filter_map(|name| name.split_once("@@")) {
                    note_service(reader, [namespace, group, name], None);
                }
            }
            last_names = names;
        } else {
            note_counted(reader, nacos, &catalog, &mut counts).await?;
        }
        reader.health.lock().has_listed[SERVICES] = true;
        // Nacos pushes no change of a health check, so one service after the other is read again.
        let again = nth_key(&reader.services.lock(), round);
        again
            .into_iter()
            .for_each(|key| reader.due_services.add(key, node.now()));
        round += 1;
        sleep(pause(link, node.now() - begun)).await;
    }
}

/// Reads the names of the namespaces of Nacos 3 whose number of services has changed.
async fn note_counted(
    reader: &Reader,
    nacos: &Nacos,
    catalog: &Catalog,
    counts: &mut HashMap<String, usize>,
) -> Result<(), Error> {
    for namespace in &catalog.namespaces {
        let count = nacos.count_services(namespace).await?;
        if counts.insert(namespace.clone(), count) != Some(count) {
            for it in nacos.services(namespace, false).await? {
                note_service(reader, [namespace, &it.group_name, &it.service_name], None);
            }
        }
    }
    Ok(())
}

fn nth_key<K: Clone, V>(all: &HashMap<K, V>, round: usize) -> Option<K> {
    all.keys().nth(round % all.len().max(1)).cloned()
}

fn pause(link: Connection<'_>, busy: Duration) -> Duration {
    if link.nacos.has_grpc() {
        ROUND
    } else {
        (busy * BUSY_PART).clamp(ROUND / 2, ROUND * 5)
    }
}

/// Gives the namespaces of Nacos their names in muster. Returns their ids.
async fn copy_namespaces(link: Connection<'_>) -> Result<Vec<String>, Error> {
    let (naming, mut ids) = (&link.node.parts.naming, Vec::new());
    let known = naming.list_namespaces(&link.node.context()).map_err(Error::failed)?;
    for (text, info) in link.nacos.namespaces().await? {
        if let Ok(id) = NamespaceId::parse(&text)
            && known.get(&id).is_none_or(|known| known.info.is_none())
            && let Err(error) = naming.create_namespace(&link.node.context(), &id, info).await
        {
            // It can be used without a name.
            tracing::debug!(target: "muster_link::pass", namespace = text, %error, "cannot copy the name of a namespace");
        }
        ids.push(text);
    }
    Ok(ids)
}

async fn watch_configs(link: Connection<'_>) -> Result<Infallible, Error> {
    let Connection {
        reader, node, nacos, ..
    } = link;
    let (mut round, mut last) = (0, None);
    loop {
        let begun = node.now();
        // A removal and a new configuration in the same second leave the number at Nacos equal, but not the one here.
        let counts = (nacos.count_configs().await?, reader.configs.lock().len());
        if last.replace(counts) != Some(counts) || round % LIST_ROUNDS == 0 || !nacos.has_grpc() {
            let (mut refused, mut listed) = (BTreeMap::new(), HashMap::new());
            for row in nacos.configs().await? {
                match row.key() {
                    Ok(key) => drop(listed.insert(key, row.md5)),
                    Err(_) if refused.len() == REFUSED_MAX => {}
                    Err(why) => drop(refused.insert(row.name(), why)),
                }
            }
            let mut configs = reader.configs.lock();
            for key in listed.keys() {
                configs.entry(key.clone()).or_default();
            }
            for (key, config) in configs.iter_mut() {
                if listed.get(key).and_then(Option::as_ref) != config.md5.as_ref() {
                    config.lack.is_announced = true;
                    reader.due_configs.add(key.clone(), begun);
                }
            }
            *reader.refused[CONFIGS].lock() = refused;
        }
        reader.health.lock().has_listed[CONFIGS] = true;
        // Nacos pushes a beta release only to its clients.
        let again = nth_key(&reader.configs.lock(), round);
        again
            .into_iter()
            .for_each(|key| reader.due_configs.add(key, node.now()));
        round += 1;
        sleep(pause(link, node.now() - begun)).await;
    }
}

async fn watch_own_services(link: Connection<'_>, namespaces: &Namespaces) -> Result<Infallible, Error> {
    let Connection { reader, node, .. } = link;
    let changes = node.parts.naming.changed_services();
    loop {
        for snapshot in changes.take(|| reader.services.lock().keys().cloned().collect()) {
            let key = &snapshot.key;
            let own = snapshot
                .instances
                .iter()
                .filter(|it| CopyOf::instance(it) != Some(CopyOf::Registration));
            let own: Vec<_> = own.cloned().collect();
            let is_same = reader
                .services
                .lock()
                .get(key)
                .map_or(own.is_empty(), |state| state.own == own);
            if !is_same {
                namespaces.lock().insert(key.namespace().to_string());
                reader.with_service(key, |state| (state.own, state.changed_at) = (own, Some(node.now())));
                reader.due_services.add(key.clone(), node.now());
            }
        }
        sleep(CHANGES_EVERY).await;
    }
}

async fn watch_own_configs(link: Connection<'_>) -> Result<Infallible, Error> {
    let persistent = &link.node.parts.persistent;
    let note = |name: &str| {
        if let Some(key) = ConfigKey::from_name(name) {
            link.reader.with_config(&key, |_| {});
            link.reader.due_configs.add(key, link.node.now());
        }
    };
    let mut changes = persistent.watch_keys();
    loop {
        persistent.table().config_names("").into_iter().for_each(note);
        MergeBase::names(persistent, configs::START)
            .iter()
            .for_each(|name| note(name));
        while let Ok(KeysChanged::These(paths)) = changes.recv().await {
            paths.iter().filter_map(|path| config_name(path)).for_each(note);
        }
        sleep(ROUND).await;
    }
}

async fn send_beats(link: Connection<'_>) -> Result<Infallible, Error> {
    while !link.nacos.has_batches() {
        beats::renew(link).await;
        sleep(ROUND / 2).await;
    }
    std::future::pending().await
}
