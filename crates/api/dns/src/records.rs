//! The records of a service. They are encoded once for each of its lists, and without their names, which are those of the queries.

use crate::config::Config;
use crate::names;
use hickory_proto::rr::rdata::{NS, SOA, SRV};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinEncodable, BinEncoder, NameEncoding};
use muster_model::{Host, Instance, InstanceKey, ServiceSnapshot};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The weight of the instance with the largest one. Weights are whole numbers, and HAProxy divides them by 256.
const WEIGHT_MAX: f64 = 25_600.0;

/// Type, class, TTL and length come before the data of a record.
const DATA_AT: usize = 10;
/// Priority, weight and port come before the target of an SRV record.
const SRV_TARGET_AT: usize = DATA_AT + 6;

/// A record without its name.
pub(crate) struct RecordData {
    pub(crate) bytes: Vec<u8>,
    /// For an SRV or NS record: where the name of its target begins in `bytes`, and the record with the address of the target.
    pub(crate) additional: Option<(usize, Vec<u8>)>,
}

#[derive(Default)]
pub(crate) struct Records {
    a: Vec<RecordData>,
    aaaa: Vec<RecordData>,
    srv: Vec<RecordData>,
    /// The instances that they name.
    pub(crate) instances: BTreeSet<InstanceKey>,
}

impl Records {
    pub(crate) fn of_service(snapshot: &ServiceSnapshot, config: &Config) -> Self {
        let (used, mut records) = (used(snapshot), Self::default());
        let weight_max = used.iter().map(|instance| instance.weight.get()).fold(0.0, f64::max);
        let (mut addresses, mut targets) = (BTreeSet::new(), BTreeSet::new());
        for instance in used {
            let key = &instance.key;
            let Some((target, ip)) = target(&key.host, config) else {
                continue;
            };
            records.instances.insert(key.clone());
            if let Some(ip) = ip.filter(|ip| addresses.insert(*ip)) {
                records.add_address(ip, config);
            }
            if targets.insert((target.clone(), key.port)) {
                let weight = (instance.weight.get() / weight_max * WEIGHT_MAX).ceil() as u16;
                records.srv.push(RecordData {
                    bytes: encode(RData::SRV(SRV::new(0, weight.max(1), key.port, target)), config),
                    additional: ip.map(|ip| (SRV_TARGET_AT, encode(ip.into(), config))),
                });
            }
        }
        records
    }

    pub(crate) fn of_address(ip: IpAddr, config: &Config) -> Self {
        let mut records = Self::default();
        records.add_address(ip, config);
        records
    }

    fn add_address(&mut self, ip: IpAddr, config: &Config) {
        let records = if ip.is_ipv4() { &mut self.a } else { &mut self.aaaa };
        records.push(RecordData {
            bytes: encode(ip.into(), config),
            additional: None,
        });
    }

    pub(crate) fn of_type(&self, kind: RecordType) -> &[RecordData] {
        match kind {
            // One set is enough for ANY (RFC 8482).
            RecordType::A | RecordType::ANY => &self.a,
            RecordType::AAAA => &self.aaaa,
            RecordType::SRV => &self.srv,
            _ => &[],
        }
    }
}

/// Returns the name of a host, and its IP address if that name is in the domain.
fn target(host: &Host, config: &Config) -> Option<(Name, Option<IpAddr>)> {
    let ip = host.ip().map(|ip| ip.to_canonical());
    let name = match ip {
        Some(ip) => config.domain.0.prepend_label(names::of_address(ip).as_bytes()),
        None if host.is_dns_name() => Name::from_labels(host.as_str().split_terminator('.').map(str::as_bytes)),
        None => return None,
    };
    Some((name.ok()?, ip))
}

/// The NS records of the domain: one for each host among the `HOST:PORT` of the members.
pub(crate) fn name_servers<'a>(addresses: impl Iterator<Item = &'a str>, config: &Config) -> Vec<RecordData> {
    let host = |address: &str| Host::parse(address.rsplit_once(':')?.0.trim_matches(['[', ']'])).ok();
    let targets: BTreeSet<_> = addresses
        .filter_map(|address| target(&host(address)?, config))
        .collect();
    let record = |(name, ip): (Name, Option<IpAddr>)| RecordData {
        bytes: encode(RData::NS(NS(name)), config),
        additional: ip.map(|ip| (DATA_AT, encode(ip.into(), config))),
    };
    targets.into_iter().map(record).collect()
}

/// The instances that get requests. Unhealthy ones do only if the service has a protection threshold, and it is reached.
fn used(snapshot: &ServiceSnapshot) -> Vec<&Instance> {
    let mut used: Vec<&Instance> = snapshot.offered().map(|one| &**one).collect();
    let settings = &snapshot.settings;
    let is_protected = settings.protect_threshold > 0.0 && settings.protects_list(used.iter().copied());
    used.retain(|one| (one.healthy || is_protected) && one.weight.get() > 0.0);
    used
}

/// The SOA record of the domain. It says how long resolvers may remember that a name or record is missing (RFC 2308). Its other times
/// are for secondary servers, and there are none.
pub(crate) fn start_of_authority(config: &Config) -> RecordData {
    let domain = &config.domain.0;
    let soa = SOA::new(
        domain.clone(),
        domain.clone(),
        1,
        3_600,
        600,
        86_400,
        config.ttl_seconds,
    );
    RecordData {
        bytes: encode(RData::SOA(soa), config),
        additional: None,
    }
}

fn encode(data: RData, config: &Config) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut encoder = BinEncoder::new(&mut bytes);
    // The record will be at another place, so it must not point to any.
    encoder.set_name_encoding(NameEncoding::Uncompressed);
    let record = Record::from_rdata(Name::root(), config.ttl_seconds, data);
    record.emit(&mut encoder).expect("a record with valid names is short");
    // The name of the root has one byte.
    bytes[1..].to_vec()
}
