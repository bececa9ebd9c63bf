//! Reads the instances whose clients use a Nacos server that is cut off from the others. The server that the link reads lacks them.
//!
//! A server that is cut off also lists the instances of the other servers for three minutes, dead or alive. So only those of its own
//! connections count.

use crate::Error;
use crate::nacos::instances::NacosInstance;
use crate::nacos::members::ROLL_CALL_EVERY;
use crate::queue::each;
use crate::reader::Reader;
use muster_model::{InstanceKey, ServiceKey};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use tokio::time::sleep;

/// The time in which a server that is back exchanges its instances with the others. They compare them every 5 s.
pub(crate) const REJOINS_WITHIN: Duration = Duration::from_secs(30);

type Instances = HashMap<ServiceKey, Vec<NacosInstance>>;

/// Keeps [`Reader::stranded`] up to date. Does not return.
pub(crate) async fn follow(reader: &Reader) {
    // For each server: when it was last cut off, and what it has listed last.
    let mut servers = BTreeMap::new();
    loop {
        let now = reader.node.now();
        for url in reader.source.topology().cut_off {
            servers.entry(url).or_insert((now, Instances::new())).0 = now;
        }
        servers.retain(|_, (cut_off_at, _)| now < *cut_off_at + REJOINS_WITHIN);
        let mut all = Instances::new();
        for (url, (_, instances)) in &mut servers {
            match read(reader, url).await {
                Ok(read) => *instances = read,
                Err(error) => {
                    tracing::debug!(%error, "cannot read a server that is cut off; its instances stay listed")
                }
            }
            for (service, listed) in instances.clone() {
                all.entry(service).or_default().extend(listed);
            }
        }
        replace(reader, &all);
        sleep(ROLL_CALL_EVERY).await;
    }
}

fn replace(reader: &Reader, new: &Instances) {
    let old = std::mem::replace(&mut *reader.stranded.lock(), new.clone());
    for service in old.keys().chain(new.keys()) {
        if old.get(service) != new.get(service) {
            reader.due_services.add(service.clone(), reader.node.now());
        }
    }
}

async fn read(reader: &Reader, url: &str) -> Result<Instances, Error> {
    let nacos = reader.source.connect_to(url).await?;
    let mut instances = Instances::new();
    if !nacos.lists_clients() {
        return Ok(instances);
    }
    let clients = nacos.connections().await?.clients;
    let asking: Vec<_> = clients.iter().map(|client| nacos.published_by(&client.id)).collect();
    let mut published = BTreeMap::<ServiceKey, Vec<Option<InstanceKey>>>::new();
    for answer in each(asking).await {
        for (service, address) in answer? {
            published.entry(service).or_default().push(address);
        }
    }
    let link = reader.source.record().id;
    let reading: Vec<_> = published.keys().map(|service| nacos.service(service)).collect();
    for ((service, addresses), answer) in published.iter().zip(each(reading).await) {
        // Nacos does not tell the addresses of a batch.
        let is_own = |key| addresses.contains(&None) || addresses.contains(&Some(key));
        let mut listed = answer?.map(|it| it.instances).unwrap_or_default();
        listed.retain(|it| !it.is_copy_by(&link) && it.parse().is_ok_and(|it| is_own(it.key)));
        instances.insert(service.clone(), listed);
    }
    Ok(instances)
}
