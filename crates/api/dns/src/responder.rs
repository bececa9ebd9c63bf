//! Turns the bytes of a query into those of its response.

use crate::config::Config;
use crate::message::{Response, Transport};
use crate::metrics::Outcome;
use crate::names;
use crate::records::{RecordData, Records, name_servers, start_of_authority};
use crate::zone::Zone;
use hickory_proto::op::{Header, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{DNSClass, Name, RecordType};
use hickory_proto::serialize::binary::BinDecodable;
use muster_auth::{Auth, Mode};
use muster_model::{InstanceKey, Permissions, ServiceKey};
use muster_naming::{ChangedServices, Naming};
use muster_net::request_rate::RequestRate;
use muster_operations::Dns;
use muster_runtime::Clock;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Instant;
use tokio::sync::watch;

pub(crate) struct Responder {
    config: Arc<Config>,
    clock: Clock,
    started: Instant,
    soa: RecordData,
    /// Counted separately, because anybody can forge the source of a datagram.
    udp_rate: RequestRate,
    tcp_rate: RequestRate,
    /// Empty while the node loads. The listener starts before the stores, so that resolvers get an error and ask another node (G8).
    backend: OnceLock<Backend>,
}

/// Available once the node has loaded its state.
struct Backend {
    naming: Naming,
    auth: Auth,
    changed: ChangedServices,
    /// The receiver tells when the zone needs new permissions.
    zone: Mutex<(Zone, watch::Receiver<u64>)>,
}

impl Responder {
    pub(crate) fn new(config: Config, clock: Clock) -> Self {
        Self {
            started: clock.now(),
            soa: start_of_authority(&config),
            udp_rate: RequestRate::new(&config.source_share, clock.clone()),
            tcp_rate: RequestRate::new(&config.source_share, clock.clone()),
            backend: OnceLock::new(),
            config: Arc::new(config),
            clock,
        }
    }

    pub(crate) fn open(&self, naming: Naming, auth: Auth) {
        let mut rights = auth.changes();
        rights.mark_changed();
        self.backend.get_or_init(|| Backend {
            zone: Mutex::new((Zone::new(self.config.clone(), self.started), rights)),
            changed: naming.changed_services(),
            naming,
            auth,
        });
    }

    /// Returns the zone with all changes of services and rights. `None` while the node loads.
    pub(crate) fn zone(&self) -> Option<MappedMutexGuard<'_, Zone>> {
        let Backend {
            auth, changed, zone, ..
        } = self.backend.get()?;
        Some(MutexGuard::map(zone.lock(), |(zone, rights)| {
            if rights.has_changed().unwrap_or(false) {
                rights.mark_unchanged();
                zone.set_permissions(match auth.mode() {
                    Mode::Open | Mode::Observe => Arc::new(Permissions::all()),
                    Mode::Enforced => auth.permissions_of(std::slice::from_ref(&self.config.role)),
                });
            }
            if !changed.is_empty() {
                for snapshot in changed.take(|| zone.services()) {
                    zone.update(snapshot);
                }
            }
            zone
        }))
    }

    pub(crate) fn allows(&self, source: IpAddr) -> bool {
        self.config.allowed.is_empty() || self.config.allowed.contain(source)
    }

    /// Returns `None` for bytes that are not a query. Two servers would answer each other for ever otherwise.
    pub(crate) fn respond(&self, bytes: &[u8], source: IpAddr, transport: Transport) -> Option<Vec<u8>> {
        let header = Header::from_bytes(bytes).ok();
        let Some(header) = header.filter(|header| header.metadata.message_type == MessageType::Query) else {
            Outcome::Invalid.count();
            return None;
        };
        let Ok(query) = Message::from_vec(bytes) else {
            Outcome::Invalid.count();
            return Some(Response::to_header(&header.metadata).finish(ResponseCode::FormErr));
        };
        let mut response = Response::to(&query, transport);
        let (outcome, code) = match self.admit(&query, source, transport) {
            Ok(question) => self.answer(question, transport, &mut response),
            Err(refusal) => refusal,
        };
        if (outcome, transport) == (Outcome::Limited, Transport::Udp) {
            // The response is not longer than the query, and a client whose address was forged can still use TCP.
            response.truncate();
        }
        outcome.count();
        Some(response.finish(code))
    }

    /// Returns the question, if this server answers it.
    fn admit<'q>(
        &self,
        query: &'q Message,
        source: IpAddr,
        transport: Transport,
    ) -> Result<&'q Query, (Outcome, ResponseCode)> {
        let refused = (Outcome::Refused, ResponseCode::Refused);
        let (rate, when_limited) = match transport {
            Transport::Udp => (&self.udp_rate, ResponseCode::NoError),
            Transport::Tcp => (&self.tcp_rate, ResponseCode::Refused),
        };
        if !self.allows(source) {
            return Err(refused);
        }
        if !rate.allows(source) {
            return Err((Outcome::Limited, when_limited));
        }
        if query.metadata.op_code != OpCode::Query {
            return Err((Outcome::Invalid, ResponseCode::NotImp));
        }
        if query.version() > 0 {
            return Err((Outcome::Invalid, ResponseCode::BADVERS));
        }
        let [question] = &query.queries[..] else {
            return Err((Outcome::Invalid, ResponseCode::FormErr));
        };
        let is_transfer = matches!(question.query_type, RecordType::AXFR | RecordType::IXFR);
        if is_transfer || question.query_class != DNSClass::IN || !self.config.domain.0.zone_of(&question.name) {
            return Err(refused);
        }
        let serves = |backend: &Backend| backend.naming.conduct().serves();
        match self.backend.get().is_some_and(serves) {
            true => Ok(question),
            false => Err((Outcome::Unready, ResponseCode::ServFail)),
        }
    }

    fn answer(&self, question: &Query, transport: Transport, response: &mut Response) -> (Outcome, ResponseCode) {
        let (domain, found) = (&self.config.domain.0, self.find(&question.name));
        let servers;
        let records = match &found {
            _ if question.query_type == RecordType::NS && question.name == *domain => {
                servers = self.name_servers();
                &servers
            }
            _ if question.query_type == RecordType::SOA && question.name == *domain => std::slice::from_ref(&self.soa),
            Some(records) => records.of_type(question.query_type),
            None => &[],
        };
        if records.is_empty() {
            response.authority(domain, &self.soa);
            return match found {
                Some(_) => (Outcome::Empty, ResponseCode::NoError),
                None => (Outcome::Unknown, ResponseCode::NXDomain),
            };
        }
        // Many clients use only the first record.
        if !response.answer(records, rand::random_range(0..records.len())) && transport == Transport::Udp {
            response.truncate();
        }
        (Outcome::Answered, ResponseCode::NoError)
    }

    fn name_servers(&self) -> Vec<RecordData> {
        let view = self.backend.get().map(|backend| backend.naming.membership().view());
        let members = view.iter().flat_map(|view| &view.members);
        name_servers(members.map(|seen| &*seen.member.client_address), &self.config)
    }

    /// Returns the records of a name in the domain. `None` if the name does not exist.
    fn find(&self, name: &Name) -> Option<Arc<Records>> {
        let mut labels: Vec<&[u8]> = name.iter().collect();
        labels.truncate(labels.len() - self.config.domain.0.iter().count());
        if let [label] = labels[..]
            && let Some(ip) = names::address(label)
        {
            return Some(Arc::new(Records::of_address(ip, &self.config)));
        }
        // `_service._tcp` (RFC 2782) is the same as `service`, and `_tcp` has only names below it.
        let protocol_at = labels
            .iter()
            .take(2)
            .position(|label| label.eq_ignore_ascii_case(b"_tcp"));
        if let Some(at) = protocol_at {
            labels.remove(at);
        }
        if labels.is_empty() {
            return Some(Arc::default());
        }
        let labels: Vec<String> = labels.into_iter().map(names::asked_label).collect();
        let service = names::completed(&labels).filter(|_| protocol_at != Some(0));
        let mut zone = self.zone()?;
        let told = service.and_then(|service| zone.tell(&service, self.clock.now()));
        told.or_else(|| (protocol_at != Some(1) && zone.has_below(&labels.join("."))).then(Arc::default))
    }
}

impl Dns for Responder {
    fn name_of(&self, service: &ServiceKey) -> Option<String> {
        self.zone()?.name_of(service)
    }

    fn cached_until(&self, service: &ServiceKey, addresses: &[InstanceKey]) -> Option<Instant> {
        self.zone()?.cached_until(service, addresses)
    }
}
