//! Members that are named by DNS. Linux has all of 127.0.0.0/8 on its loopback.

use super::*;
use limits::{RENEW_AFTER, RENEW_EVERY};
use muster_resolver::Cause;
use muster_resolver::testing::NameServer;
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

const NAME: &str = "two.example";

/// A port in front of member 2. It counts the connections that have ended, and can stop taking new ones.
struct Relay {
    port: u16,
    closed: Arc<AtomicUsize>,
    accepting: Shutdown,
}

impl Relay {
    async fn to(two: &Node) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (port, target) = (listener.local_addr().unwrap().port(), two.transport.local_addr);
        let (closed, accepting) = (Arc::<AtomicUsize>::default(), Shutdown::new());
        let (count, tasks) = (closed.clone(), two.tasks.clone());
        Tasks::new(accepting.clone()).spawn_until_shutdown("relay", TaskKind::Contained, async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let count = count.clone();
                tasks.spawn_until_shutdown("copy", TaskKind::Contained, async move {
                    let mut far = TcpStream::connect(target).await.unwrap();
                    let _ = tokio::io::copy_bidirectional(&mut stream, &mut far).await;
                    count.fetch_add(1, Ordering::Relaxed);
                });
            }
        });
        Self {
            port,
            closed,
            accepting,
        }
    }
}

fn ip(last: u8) -> IpAddr {
    [127, 0, 0, last].into()
}

/// Returns member 1, which calls member 2 by its name.
async fn caller(port: u16) -> (Node, Arc<NameServer>, Resolver) {
    let (server, resolver) = NameServer::start();
    let one = node_at(1, 7, (ip(1), 0).into(), resolver.clone()).await;
    one.transport.set_peers(vec![(MemberId(2), format!("{NAME}:{port}"))]);
    (one, server, resolver)
}

async fn let_pass(one: &Node, time: Duration) {
    // The answers to HTTP/2's pings must arrive before the jump, and calls do not overtake them.
    for _ in 0..3 {
        one.ping(2).await.unwrap();
    }
    tokio::time::pause();
    tokio::time::advance(time).await;
    tokio::time::resume();
}

#[tokio::test]
async fn a_failed_or_hanging_lookup_keeps_its_kind() {
    let (one, server, _) = caller(1).await;
    let call = one
        .transport
        .call(MemberId(2), Route::RaftVote, Bytes::new(), WITHIN / 10);
    call.await.unwrap_err();
    assert_eq!(one.failure_of(2), FailureKind::Lookup);
    server.fail(Cause::NoSuchName);
    assert!(matches!(one.ping(2).await, Err(Error::Unreachable { .. })));
    assert_eq!(one.failure_of(2), FailureKind::Lookup);
}

#[tokio::test]
async fn no_fault_of_dns_keeps_a_node_from_the_address_that_has_worked() {
    let two = node(2, 7).await;
    let port = two.transport.local_addr.port();
    let _three = node_at(3, 7, (ip(3), port).into(), Resolver::shared().clone()).await;
    let faults: [fn(&NameServer); 6] = [
        |server| server.hang(),
        |server| server.fail(Cause::NoSuchName),
        |server| server.fail(Cause::Failed("SERVFAIL".to_owned())),
        |server| server.answer(&[]),
        // Nobody listens there.
        |server| server.answer(&[ip(2)]),
        |server| server.answer(&[ip(3)]),
    ];
    for fault in faults {
        let (one, server, resolver) = caller(port).await;
        resolver.note_working(NAME, ip(1));
        fault(&server);
        assert_eq!(one.ping(2).await.unwrap(), "2 heard hello from 1");
        assert_eq!(resolver.working_address(NAME), Some(ip(1)));
    }
}

#[tokio::test]
async fn a_member_is_called_at_its_new_address_although_the_old_one_still_answers() {
    let old = node(2, 7).await;
    let port = old.transport.local_addr.port();
    let new = node_at(2, 7, (ip(2), port).into(), Resolver::shared().clone()).await;
    new.transport.serve(Route::MembershipPing, echo(22));
    let (one, server, resolver) = caller(port).await;
    resolver.note_working(NAME, ip(1));
    server.answer(&[ip(2)]);
    assert_eq!(one.ping(2).await.unwrap(), "22 heard hello from 1");
}

#[tokio::test]
async fn an_old_connection_is_replaced_while_lookups_hang() {
    let two = node(2, 7).await;
    let relay = Relay::to(&two).await;
    let (one, server, _) = caller(relay.port).await;
    server.answer(&[ip(1)]);
    one.ping(2).await.unwrap();
    server.hang();
    let_pass(&one, RENEW_AFTER).await;
    let renewed = async {
        while relay.closed.load(Ordering::Relaxed) == 0 {
            one.ping(2).await.unwrap();
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(RENEW_EVERY * 8, renewed).await.unwrap();
}

#[tokio::test]
async fn an_old_connection_serves_while_no_new_one_can_be_opened() {
    let two = node(2, 7).await;
    let relay = Relay::to(&two).await;
    let (one, server, _) = caller(relay.port).await;
    server.answer(&[ip(1)]);
    one.ping(2).await.unwrap();
    relay.accepting.begin();
    for wait in [RENEW_AFTER, RENEW_EVERY, RENEW_EVERY] {
        let_pass(&one, wait).await;
        one.ping(2).await.unwrap();
    }
    assert!(server.lookups() > 1, "it has tried to renew the connection");
}

#[tokio::test]
async fn a_name_that_leads_to_another_member_ends_no_open_connection() {
    let two = node(2, 7).await;
    let relay = Relay::to(&two).await;
    let _three = node_at(3, 7, (ip(3), relay.port).into(), Resolver::shared().clone()).await;
    let (one, server, _) = caller(relay.port).await;
    server.answer(&[ip(1)]);
    one.ping(2).await.unwrap();
    relay.accepting.begin();
    server.answer(&[ip(3)]);
    let on_new_lane = one.transport.call(MemberId(2), Route::Relay, Bytes::new(), WITHIN);
    assert!(matches!(on_new_lane.await, Err(Error::WrongPeer(_))));
    one.ping(2).await.unwrap();
}
