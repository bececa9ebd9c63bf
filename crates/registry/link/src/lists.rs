//! Reads the complete lists of Nacos, and has compared what is new or has changed.

use crate::Error;
use crate::admission::Admission;
use crate::reader::{CONFIGS, Connection, Reader, SERVICES};
use muster_model::ConfigKey;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The most names that are reported as refused.
const REFUSED_MAX: usize = 1_000;

/// Has a service compared if it is new, or if the `fingerprint` of its instances is. Returns why muster refuses its name.
pub(crate) fn note_service(
    reader: &Reader,
    [namespace, group, name]: [&str; 3],
    fingerprint: Option<u64>,
) -> Option<(String, String)> {
    let key = match Admission::of(&reader.node).service_key([namespace, group, name]) {
        Ok(key) => key,
        Err(why) => return Some((format!("{namespace}/{group}@@{name}"), why)),
    };
    let mut services = reader.services.lock();
    let is_new = !services.contains_key(&key);
    let known = &mut services.entry(key.clone()).or_default().fingerprint;
    if is_new || fingerprint.is_some() && std::mem::replace(known, fingerprint) != fingerprint {
        reader.due_services.add(key, reader.node.now());
    }
    None
}

pub(crate) async fn services(link: Connection<'_>, namespaces: &BTreeSet<String>) -> Result<(), Error> {
    let mut refused = BTreeMap::new();
    // For the empty id, Nacos would answer with the services of `public`.
    for namespace in namespaces.iter().filter(|id| !id.is_empty()) {
        for it in link.nacos.services(namespace, true).await? {
            let names = [&**namespace, &it.group_name, &it.service_name];
            let refusal = note_service(link.reader, names, Some(it.fingerprint()));
            let is_reported = refused.len() < REFUSED_MAX && it.instances().next().is_some();
            refused.extend(refusal.filter(|_| is_reported));
        }
    }
    *link.reader.refused[SERVICES].lock() = refused;
    Ok(())
}

pub(crate) async fn configs(link: Connection<'_>) -> Result<(), Error> {
    let (reader, begun) = (link.reader, link.node.now());
    let (mut refused, mut listed) = (BTreeMap::new(), HashMap::<_, Vec<_>>::new());
    for row in link.nacos.configs().await? {
        match row.key().and_then(|key| admitted(link, key)) {
            Ok(key) => listed.entry(key).or_default().push(row.md5),
            Err(_) if refused.len() == REFUSED_MAX => {}
            Err(why) => drop(refused.insert(row.name(), why)),
        }
    }
    let mut configs = reader.configs.lock();
    for key in listed.keys() {
        configs.entry(key.clone()).or_default();
    }
    for (key, config) in configs.iter_mut() {
        config.is_listed = listed.contains_key(key);
        let is_as_known = match listed.get(key) {
            Some(md5s) => md5s.iter().all(|md5| *md5 == config.md5),
            None => config.md5.is_none(),
        };
        if !is_as_known {
            config.lack.is_announced = true;
            reader.due_configs.add(key.clone(), begun);
        }
    }
    *reader.refused[CONFIGS].lock() = refused;
    Ok(())
}

/// Returns the key, or why muster refuses it.
fn admitted(link: Connection<'_>, key: ConfigKey) -> Result<ConfigKey, String> {
    let Err(why) = Admission::of(link.node).config_key(&key) else {
        return Ok(key);
    };
    // What was copied under other settings stays in the list. Otherwise it would look deleted at Nacos.
    let may_have_been_copied = link.node.parts.configs.is_used(&key.namespace);
    if may_have_been_copied { Ok(key) } else { Err(why) }
}
