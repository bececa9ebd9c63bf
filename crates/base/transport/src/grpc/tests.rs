use super::*;
use crate::{Affiliation, FailureKind, HandlerError};
use limits::CALLS_PER_CONNECTION_MAX;
use muster_runtime::Shutdown;
use peer_connections::UNIDENTIFIED_MAX;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

#[cfg(target_os = "linux")]
mod names;

const WITHIN: Duration = Duration::from_secs(5);

struct Node {
    transport: Arc<GrpcTransport>,
    tasks: Tasks,
}

async fn node(id: u64, cluster: u64) -> Node {
    let listen = "127.0.0.1:0".parse().unwrap();
    node_at(id, cluster, listen, Resolver::shared().clone()).await
}

async fn node_at(id: u64, cluster: u64, listen: SocketAddr, resolver: Resolver) -> Node {
    let transport = GrpcTransport::bind_with(MemberId(id), cluster, listen, Arc::new(Plaintext), resolver)
        .await
        .unwrap();
    let tasks = Tasks::new(Shutdown::new());
    transport.serve_until_shutdown(&tasks);
    transport.serve(Route::MembershipPing, echo(id));
    Node { transport, tasks }
}

/// Answers with the callee, the caller and the body.
fn echo(id: u64) -> Arc<dyn Handler> {
    Arc::new(move |from: MemberId, body: Bytes| async move {
        Ok(Bytes::from(format!(
            "{id} heard {} from {from}",
            String::from_utf8_lossy(&body)
        )))
    })
}

impl Node {
    fn knows(&self, other: &Node) {
        self.transport
            .set_peers(vec![(other.transport.local(), other.transport.local_addr.to_string())]);
    }

    fn failure_of(&self, member: u64) -> FailureKind {
        self.transport.last_failure(MemberId(member)).unwrap().kind
    }

    async fn ping(&self, to: u64) -> Result<Bytes, Error> {
        self.transport
            .call(
                MemberId(to),
                Route::MembershipPing,
                Bytes::from_static(b"hello"),
                WITHIN,
            )
            .await
    }
}

#[tokio::test]
async fn a_call_reaches_the_handler_of_the_named_member() {
    let (one, two) = (node(1, 7).await, node(2, 7).await);
    one.knows(&two);
    assert_eq!(one.ping(2).await.unwrap(), "2 heard hello from 1");
}

#[tokio::test]
async fn a_node_of_another_cluster_or_under_another_id_refuses() {
    let (one, two, stranger) = (node(1, 7).await, node(2, 7).await, node(2, 8).await);
    one.knows(&stranger);
    assert!(matches!(one.ping(2).await, Err(Error::WrongPeer(_))));
    one.transport
        .set_peers(vec![(MemberId(3), two.transport.local_addr.to_string())]);
    assert!(matches!(one.ping(3).await, Err(Error::WrongPeer(_))));
    assert_eq!(one.failure_of(3), FailureKind::WrongNode);
}

#[tokio::test]
async fn the_id_of_a_cluster_keeps_out_other_clusters_with_the_same_name() {
    let named = |id, is_strict| Affiliation::Named { id, is_strict };
    for (caller, callee, passes) in [
        (named(5, true), named(5, false), true),
        (named(5, false), Affiliation::Unnamed, true),
        (named(5, true), Affiliation::Unnamed, false),
        (Affiliation::Unnamed, named(5, true), false),
        (named(5, true), named(6, true), false),
        (Affiliation::Pending, Affiliation::Unnamed, false),
        (named(5, true), Affiliation::Pending, false),
    ] {
        let (one, two) = (node(1, 7).await, node(2, 7).await);
        one.knows(&two);
        one.transport.gate().set(caller);
        two.transport.gate().set(callee);
        assert_eq!(one.ping(2).await.is_ok(), passes, "{caller:?} calls {callee:?}");
    }
}

#[tokio::test]
async fn a_route_without_a_handler_is_not_ready() {
    let (one, two) = (node(1, 7).await, node(2, 7).await);
    one.knows(&two);
    let answer = one
        .transport
        .call(MemberId(2), Route::RaftVote, Bytes::new(), WITHIN)
        .await;
    assert_eq!(answer, Err(Error::NotReady(MemberId(2))));
}

#[tokio::test]
async fn a_closed_port_is_unreachable_so_the_call_was_not_delivered() {
    let one = node(1, 7).await;
    // Nobody listens there, and no other test can get the port.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = closed.local_addr().unwrap().to_string();
    one.transport.set_peers(vec![(MemberId(2), address)]);
    let error = one.ping(2).await.unwrap_err();
    assert!(matches!(error, Error::Unreachable { .. }), "{error:?}");
    assert!(error.is_not_delivered());
    assert_eq!(one.failure_of(2), FailureKind::Refused);
}

#[tokio::test]
async fn after_a_timeout_the_outcome_of_a_call_is_unknown() {
    let (one, two) = (node(1, 7).await, node(2, 7).await);
    one.knows(&two);
    two.transport.serve(
        Route::RaftForward,
        Arc::new(|_: MemberId, _: Bytes| async { std::future::pending::<Result<Bytes, HandlerError>>().await }),
    );
    let error = one
        .transport
        .call(MemberId(2), Route::RaftForward, Bytes::new(), Duration::from_millis(50))
        .await
        .unwrap_err();
    assert!(matches!(error, Error::NoAnswer { .. }) && !error.is_not_delivered());
    assert_eq!(one.failure_of(2), FailureKind::NoAnswer);
    one.ping(2).await.unwrap();
    assert!(one.transport.last_failure(MemberId(2)).unwrap().has_answered_since);
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_silent_machine_is_told_from_a_silent_process() {
    let one = node(1, 7).await;
    // Linux accepts one connection for this port, and then drops the packets.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let silent = socket.listen(0).unwrap();
    for (id, kind) in [(2, FailureKind::NoAnswer), (3, FailureKind::ConnectTimeout)] {
        let address = silent.local_addr().unwrap().to_string();
        one.transport.set_peers(vec![(MemberId(id), address)]);
        one.ping(id).await.unwrap_err();
        assert_eq!(one.failure_of(id), kind);
    }
}

#[tokio::test]
async fn a_peer_that_comes_back_at_another_address_is_reached_again() {
    let (one, two) = (node(1, 7).await, node(2, 7).await);
    one.knows(&two);
    one.ping(2).await.unwrap();
    two.tasks.shutdown().begin();
    assert!(two.tasks.ended_within(WITHIN).await);
    let back = node(2, 7).await;
    one.knows(&back);
    assert_eq!(one.ping(2).await.unwrap(), "2 heard hello from 1");
}

#[tokio::test]
async fn a_call_to_an_unknown_member_is_an_error() {
    assert_eq!(node(1, 7).await.ping(9).await, Err(Error::UnknownMember(MemberId(9))));
}

/// Opens connections to the peer port that send `bytes` and then nothing.
async fn silent_connections(node: &Node, count: usize, bytes: &[u8]) -> Vec<TcpStream> {
    let mut streams = Vec::new();
    for _ in 0..count {
        let mut stream = TcpStream::connect(node.transport.local_addr).await.unwrap();
        // The node may have closed it already.
        let _ = stream.write_all(bytes).await;
        streams.push(stream);
    }
    streams
}

/// Whether the node closes the connection in time.
async fn is_closed(stream: &mut TcpStream) -> bool {
    let read = async { while matches!(stream.read(&mut [0; 1_024]).await, Ok(1..)) {} };
    tokio::time::timeout(WITHIN, read).await.is_ok()
}

#[tokio::test]
async fn unidentified_connections_are_bounded_and_keep_no_member_out() {
    let (one, two) = (node(1, 7).await, node(2, 7).await);
    two.knows(&one);
    two.ping(1).await.unwrap();
    for bytes in [&b""[..], b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", b"GET / HTTP/1.1\r\n"] {
        let mut streams = silent_connections(&one, 3 * UNIDENTIFIED_MAX, bytes).await;
        two.ping(1).await.expect("connected members are not affected");
        let three = node(3, 7).await;
        three.knows(&one);
        three.ping(1).await.expect("a new member can connect");
        for stream in &mut streams[..2 * UNIDENTIFIED_MAX] {
            assert!(is_closed(stream).await, "the oldest are closed");
        }
    }
    two.ping(1).await.unwrap();
}

/// The HTTP/2 settings that the peer port sends first, by number (RFC 9113, 6.5.2).
async fn settings(node: &Node) -> HashMap<u16, u32> {
    let mut stream = TcpStream::connect(node.transport.local_addr).await.unwrap();
    let empty_settings = [0, 0, 0, 4, 0, 0, 0, 0, 0];
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.unwrap();
    stream.write_all(&empty_settings).await.unwrap();
    let mut head = [0; 9];
    stream.read_exact(&mut head).await.unwrap();
    assert_eq!(head[3], 4, "a server begins with its settings");
    let mut settings = vec![0; usize::from(head[2])];
    stream.read_exact(&mut settings).await.unwrap();
    settings
        .as_chunks::<6>()
        .0
        .iter()
        .map(|one| {
            let number = u16::from_be_bytes([one[0], one[1]]);
            (number, u32::from_be_bytes([one[2], one[3], one[4], one[5]]))
        })
        .collect()
}

/// Found by a flood of 350,000 calls whose answers were not read: they took 436 MiB.
#[tokio::test]
async fn open_calls_are_bounded_and_further_calls_of_a_member_wait() {
    const CONCURRENT_STREAMS: u16 = 3;
    let (one, two) = (node(1, 7).await, node(2, 7).await);
    let bound = settings(&two).await[&CONCURRENT_STREAMS];
    assert_eq!(bound, CALLS_PER_CONNECTION_MAX);
    one.knows(&two);
    two.transport.serve(
        Route::MembershipPing,
        Arc::new(|_, body| async move {
            tokio::time::sleep(Duration::from_millis(50)).await;
            Ok(body)
        }),
    );
    let more = bound as usize * 5;
    let calls = futures_util::future::join_all((0..more).map(|_| one.ping(2))).await;
    assert!(calls.iter().all(Result::is_ok));
}

/// If the runtime of the first caller drove the connections, they would wait behind the requests of clients.
#[tokio::test]
async fn connections_run_on_the_runtime_that_bound_the_port() {
    let threads = muster_runtime::Threads::start("peers", 1).unwrap();
    let apart = Tasks::new(Shutdown::new()).on(threads.runtime());
    let (one, two) = apart.within(async { (node(1, 7).await, node(2, 7).await) }).await;
    one.knows(&two);
    one.ping(2).await.unwrap();
    let (tell, told) = std::sync::mpsc::channel();
    apart.spawn("caller", muster_runtime::TaskKind::Contained, async move {
        let _ = tell.send(one.ping(2).await);
    });
    // Blocks the runtime of this test, so that it cannot drive the connection.
    let answered = told.recv_timeout(WITHIN * 2).unwrap();
    assert_eq!(answered.unwrap(), "2 heard hello from 1");
}
