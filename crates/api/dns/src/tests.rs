//! Queries and their responses, over the real stores.

use crate::message::Transport::{self, Tcp, Udp};
use crate::responder::Responder;
use crate::{Config, DnsServer};
use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::RecordType::{self, A, AAAA, AXFR, SOA, SRV, TXT};
use hickory_proto::rr::{Name, Record};
use muster_auth::{Auth, Grant, Mode, Request};
use muster_model::{Caller, Instance, Kind, Networks, ServiceKey, Weight};
use muster_naming::testing::{Parts, Testbed, instance, service, service_in};
use muster_operations::Dns;
use muster_runtime::{Clock, SourceShare};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UdpSocket};

const SOURCE: [u8; 4] = [127, 0, 0, 1];

fn config() -> Config {
    Config {
        listen: (SOURCE, 0).into(),
        domain: "muster".parse().unwrap(),
        role: "dns".to_owned(),
        ttl_seconds: 5,
        allowed: Networks::default(),
        source_share: SourceShare::default(),
    }
}

fn query(name: &str, kind: RecordType) -> Message {
    let mut query = Message::new(7, MessageType::Query, OpCode::Query);
    query.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    query
}

fn texts(records: &[Record]) -> Vec<String> {
    let mut texts: Vec<_> = records.iter().map(|record| record.data.to_string()).collect();
    texts.sort();
    texts
}

struct Rig {
    bed: Testbed,
    auth: Auth,
    responder: Responder,
}

impl Rig {
    fn open() -> Self {
        Self::with(Mode::Open, config())
    }

    fn with(mode: Mode, config: Config) -> Self {
        let bed = Testbed::start_with(Parts {
            clock: Clock::manual(1_800_000_000_000),
            ..Parts::default()
        });
        let access = muster_auth::Config {
            mode,
            dns_role: Some(config.role.clone()),
            ..muster_auth::Config::default()
        };
        let auth = Auth::start(access, bed.persistent.clone(), bed.clock.clone(), &bed.tasks).unwrap();
        let responder = Responder::new(config, bed.clock.clone());
        responder.open(bed.naming.clone(), auth.clone());
        Self { bed, auth, responder }
    }

    async fn register(&self, service: &ServiceKey, address: &str, change: impl FnOnce(&mut Instance)) {
        let mut instance = instance(address, Kind::Ephemeral);
        change(&mut instance);
        self.bed
            .naming
            .register(&self.bed.context(), service, instance)
            .await
            .unwrap();
    }

    async fn add(&self, name: &str, address: &str) {
        self.register(&service(name), address, |_| {}).await;
    }

    fn send(&self, query: &Message, source: impl Into<IpAddr>, transport: Transport) -> Message {
        let response = self
            .responder
            .respond(&query.to_vec().unwrap(), source.into(), transport);
        Message::from_vec(&response.unwrap()).unwrap()
    }

    fn ask(&self, name: &str, kind: RecordType) -> Message {
        self.send(&query(name, kind), SOURCE, Udp)
    }

    fn code(&self, name: &str, kind: RecordType) -> ResponseCode {
        self.ask(name, kind).metadata.response_code
    }

    fn addresses(&self, name: &str) -> Vec<String> {
        texts(&self.ask(name, A).answers)
    }
}

#[tokio::test]
async fn a_service_answers_to_all_forms_of_its_name_in_any_case() {
    let rig = Rig::open();
    rig.add("order_service", "127.0.0.1:80").await;
    rig.register(&service_in("dev", "SHOP", "order_service"), "127.0.0.2:80", |_| {})
        .await;
    for name in [
        "order-service.muster.",
        "oRDer_seRVice.MUSter.",
        "order-service.DEFAULT_GROUP.muster.",
        "order-service.default-group.public.muster.",
        "_order-service._tcp.muster.",
    ] {
        let response = rig.ask(name, A);
        assert_eq!(texts(&response.answers), ["127.0.0.1"], "{name}");
        assert_eq!(response.answers[0].name.to_ascii(), name);
        assert!(response.metadata.authoritative && response.answers[0].ttl == 5);
    }
    assert_eq!(rig.addresses("order-service.shop.dev.muster."), ["127.0.0.2"]);
}

#[tokio::test]
async fn the_name_servers_of_the_domain_are_the_members_and_have_addresses() {
    let rig = Rig::open();
    let response = rig.ask("muster.", RecordType::NS);
    let ([server], [address]) = (&response.answers[..], &response.additionals[..]) else {
        panic!("{response:?}");
    };
    let member = rig.bed.naming.membership().view().members[0].member.clone();
    assert_eq!(server.data.to_string(), address.name.to_string());
    assert!(member.client_address.starts_with(&format!("{}:", address.data)));
    assert_eq!(rig.addresses(&address.name.to_string()), [address.data.to_string()]);
}

#[tokio::test]
async fn a_response_repeats_whether_the_resolver_takes_signatures() {
    let rig = Rig::open();
    for takes in [true, false] {
        let mut query = query("muster.", SOA);
        query.edns.insert(Edns::new()).set_dnssec_ok(takes);
        assert_eq!(rig.send(&query, SOURCE, Udp).edns.unwrap().flags().dnssec_ok, takes);
    }
}

#[tokio::test]
async fn answers_have_the_instances_that_get_requests_with_ports_and_weights() {
    let (rig, orders) = (Rig::open(), service("orders"));
    let weight = |weight| move |one: &mut Instance| one.weight = Weight::new(weight).unwrap();
    for address in ["127.0.0.1:80", "[::1]:80", "localhost:81", "a/b:80"] {
        rig.add("orders", address).await;
    }
    rig.register(&orders, "127.0.0.1:81", weight(0.5)).await;
    rig.register(&orders, "127.0.0.2:80", weight(0.0)).await;
    rig.register(&orders, "127.0.0.3:80", |one| one.enabled = false).await;
    rig.register(&orders, "127.0.0.4:80", |one| one.healthy = false).await;
    assert_eq!(rig.addresses("orders.muster."), ["127.0.0.1"]);
    assert_eq!(texts(&rig.ask("orders.muster.", AAAA).answers), ["::1"]);
    let response = rig.ask("orders.muster.", SRV);
    let expected = [
        "0 12800 81 addr--127-0-0-1.muster.",
        "0 25600 80 addr--0-0-0-0-0-0-0-1.muster.",
        "0 25600 80 addr--127-0-0-1.muster.",
        "0 25600 81 localhost.",
    ];
    assert_eq!(texts(&response.answers), expected);
    assert_eq!(response.additionals.len(), 3);
    for record in response.additionals {
        assert_eq!(rig.ask(&record.name.to_ascii(), record.record_type()).answers, [record]);
    }
}

#[tokio::test]
async fn only_names_without_anything_at_or_below_them_are_unknown() {
    let rig = Rig::open();
    rig.register(&service_in("dev", "shop", "a"), "127.0.0.1:80", |_| {})
        .await;
    rig.register(&service_in("public", "bank", "b"), "127.0.0.1:80", |one| {
        one.healthy = false
    })
    .await;
    let empty = ["", "dev.", "shop.dev.", "bank.", "b.bank.", "_tcp.", "_tcp.shop.dev."];
    let unknown = [
        "a.",
        "shop.",
        "c.shop.dev.",
        "x.a.shop.dev.",
        "_tcp.other.",
        "_dev._tcp.",
    ];
    for (names, code) in [(&empty[..], ResponseCode::NoError), (&unknown, ResponseCode::NXDomain)] {
        for name in names {
            let response = rig.ask(&format!("{name}muster."), A);
            assert_eq!(
                (response.metadata.response_code, response.answers.len()),
                (code, 0),
                "{name}"
            );
            assert_eq!(response.authorities, rig.ask("muster.", SOA).answers);
            assert_eq!(texts(&response.authorities), ["muster. muster. 1 3600 600 86400 5"]);
        }
    }
    assert_eq!(rig.code("a.shop.dev.muster.", TXT), ResponseCode::NoError);
}

#[tokio::test]
async fn services_with_the_same_label_are_never_merged() {
    let rig = Rig::open();
    let name = |name| rig.responder.name_of(&service(name)).unwrap();
    rig.add("a.b", "127.0.0.1:80").await;
    assert_eq!(name("a.b"), "a-b.muster.");
    rig.add("A_B", "127.0.0.2:80").await;
    assert_eq!(rig.code("a-b.muster.", A), ResponseCode::NXDomain);
    assert_eq!(rig.addresses(&name("a.b")), ["127.0.0.1"]);
    assert_eq!(rig.addresses(&name("A_B")), ["127.0.0.2"]);
}

#[tokio::test]
async fn a_long_answer_loses_additional_records_first_and_is_complete_over_tcp() {
    let rig = Rig::open();
    for last in 0..200 {
        rig.add("large", &format!("127.0.1.{last}:80")).await;
    }
    for last in 0..10 {
        rig.add("small", &format!("127.0.1.{last}:80")).await;
    }
    let shape = |response: Message| (response.answers.len(), response.metadata.truncation);
    let small = rig.ask("small.muster.", SRV);
    assert!(small.additionals.len() < 10 && shape(small) == (10, false));
    let mut large = query("large.muster.", A);
    assert_eq!(shape(rig.send(&large, SOURCE, Udp)), (30, true));
    large.edns.insert(Edns::new()).set_max_payload(4_096);
    assert_eq!(shape(rig.send(&large, SOURCE, Udp)), (74, true));
    assert_eq!(shape(rig.send(&large, SOURCE, Tcp)), (200, false));
    let first = || rig.ask("large.muster.", A).answers[0].data.clone();
    assert!((0..20).any(|_| first() != first()));
}

#[tokio::test]
async fn what_the_role_may_not_read_looks_unknown_and_a_change_of_rights_counts_at_once() {
    let rig = Rig::with(Mode::Enforced, config());
    rig.register(&service_in("dev", "shop", "a_b"), "127.0.0.1:80", |_| {})
        .await;
    rig.register(&service_in("dev", "shop", "a-b"), "127.0.0.2:80", |_| {})
        .await;
    let codes = || ["a-b.shop.dev.muster.", "dev.muster."].map(|name| rig.code(name, A));
    assert_eq!(codes(), [ResponseCode::NXDomain; 2]);
    let admin = Request {
        caller: Arc::new(Caller::unrestricted()),
        source: SOURCE.into(),
        deadline: rig.bed.context().deadline,
    };
    let grant = Grant {
        role: "dns".to_owned(),
        resource: "dev:shop:naming/a_b".to_owned(),
        action: "r".to_owned(),
    };
    let mut changes = rig.auth.changes();
    rig.auth.add_permission(&admin, &grant).await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(rig.addresses("a-b.shop.dev.muster."), ["127.0.0.1"]);
    rig.auth.remove_permission(&admin, &grant).await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(codes(), [ResponseCode::NXDomain; 2]);
}

#[tokio::test]
async fn a_disabled_instance_leaves_the_next_answer_and_counts_as_cached_until_its_last_one_expires() {
    let (rig, orders) = (Rig::open(), service("orders"));
    let is_cached = |address: &str, after_s| {
        let now = rig.bed.clock.now() + Duration::from_secs(after_s);
        rig.responder
            .cached_until(&orders, &[muster_naming::testing::key(address)])
            > Some(now)
    };
    tokio::time::pause();
    rig.add("orders", "127.0.0.1:80").await;
    assert!(
        is_cached("127.0.0.1:80", 0),
        "the node may have answered before its restart"
    );
    tokio::time::advance(Duration::from_secs(7)).await;
    assert!(!is_cached("127.0.0.1:80", 0), "nobody has asked");
    assert_eq!(rig.addresses("orders.muster."), ["127.0.0.1"]);
    rig.register(&orders, "127.0.0.1:80", |one| one.enabled = false).await;
    assert_eq!(rig.addresses("orders.muster."), [""; 0]);
    assert!(is_cached("127.0.0.1:80", 5) && !is_cached("127.0.0.1:80", 6));
    assert!(!is_cached("127.0.0.2:80", 0));
}

#[tokio::test(start_paused = true)]
async fn a_source_that_asks_too_often_is_sent_to_tcp_and_then_refused() {
    let mut config = config();
    config.source_share.requests_per_second_max = 1;
    config.allowed = Networks::parse(&["192.0.2.0/24".to_owned()]).unwrap();
    let rig = Rig::with(Mode::Open, config);
    let ask = |source: [u8; 4], transport| {
        let response = rig.send(&query("muster.", SOA), source, transport);
        (
            response.metadata.response_code,
            response.metadata.truncation,
            response.answers.len(),
        )
    };
    let (answered, refused) = ((ResponseCode::NoError, false, 1), (ResponseCode::Refused, false, 0));
    let of_one = [Udp, Udp, Tcp, Tcp].map(|transport| ask([192, 0, 2, 1], transport));
    assert_eq!(of_one, [answered, (ResponseCode::NoError, true, 0), answered, refused]);
    assert_eq!([ask([192, 0, 2, 2], Udp), ask(SOURCE, Udp)], [answered, refused]);
}

#[tokio::test]
async fn other_domains_transfers_and_broken_queries_get_errors() {
    let rig = Rig::open();
    for (name, kind) in [("example.", A), ("xmuster.", A), (".", SOA), ("muster.", AXFR)] {
        assert_eq!(rig.code(name, kind), ResponseCode::Refused, "{name}");
    }
    let mut asked = query("orders.muster.", A);
    asked.edns.insert(Edns::new()).set_version(1);
    assert_eq!(u16::from(rig.send(&asked, SOURCE, Udp).metadata.response_code), 16);
    let mut bytes = asked.to_vec().unwrap();
    let respond = |bytes: &[u8]| rig.responder.respond(bytes, SOURCE.into(), Udp);
    for end in 0..bytes.len() {
        let code = respond(&bytes[..end]).map(|bytes| Message::from_vec(&bytes).unwrap().metadata.response_code);
        assert_eq!(code, (end >= 12).then_some(ResponseCode::FormErr), "{end}");
    }
    bytes = respond(&bytes).unwrap();
    assert_eq!(respond(&bytes), None, "a response is not answered");
}

#[tokio::test]
async fn both_sockets_report_a_failure_until_the_node_is_ready() {
    let rig = Rig::open();
    rig.add("orders", "127.0.0.1:80").await;
    let server = DnsServer::start(config(), rig.bed.clock.clone(), &rig.bed.tasks)
        .await
        .unwrap();
    let (socket, asked) = (
        UdpSocket::bind(config().listen).await.unwrap(),
        query("orders.muster.", A).to_vec().unwrap(),
    );
    let mut stream = TcpStream::connect(server.local_addr()).await.unwrap();
    let mut codes = async || {
        let mut buffer = [0; 512];
        socket.send_to(&asked, server.local_addr()).await.unwrap();
        let length = socket.recv(&mut buffer).await.unwrap();
        let over_udp = Message::from_vec(&buffer[..length]).unwrap();
        stream
            .write_all(&[&[0, asked.len() as u8][..], &asked].concat())
            .await
            .unwrap();
        let length = usize::from(stream.read_u16().await.unwrap());
        stream.read_exact(&mut buffer[..length]).await.unwrap();
        [over_udp, Message::from_vec(&buffer[..length]).unwrap()].map(|response| response.metadata.response_code)
    };
    assert_eq!(codes().await, [ResponseCode::ServFail; 2]);
    rig.bed.set_loading(Some("waiting for a peer"));
    server.open(rig.bed.naming.clone(), rig.auth.clone());
    assert_eq!(codes().await, [ResponseCode::ServFail; 2]);
    rig.bed.set_loading(None);
    assert_eq!(codes().await, [ResponseCode::NoError; 2]);
}
