//! Probes over real sockets, of which some are never answered. `schedule` tests their intervals with 20,000 targets and no sockets.

use super::pace::{Limits, Pace};
use crate::testing::{Parts, Testbed, instance, service};
use muster_model::Kind;
use muster_runtime::TaskKind;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

const TARGETS: u8 = 200;
/// 30 % of the targets.
const BLACK_HOLES: u8 = 60;

/// Listens at all loopback addresses.
fn any() -> SocketAddr {
    "0.0.0.0:0".parse().unwrap()
}

/// Returns a port where connecting never succeeds and never fails: its backlog of one is full, and nobody accepts.
async fn black_hole() -> (TcpListener, Vec<TcpStream>, u16) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(any()).unwrap();
    let listener = socket.listen(1).unwrap();
    let port = listener.local_addr().unwrap().port();
    let mut held = Vec::new();
    let full = async {
        while let Ok(Ok(stream)) =
            tokio::time::timeout(Duration::from_millis(300), TcpStream::connect(("127.0.0.1", port))).await
        {
            held.push(stream);
        }
    };
    tokio::time::timeout(Duration::from_secs(10), full)
        .await
        .expect("a queue of one is soon full");
    (listener, held, port)
}

/// Each instance is registered with the wrong health, so the test ends only when all have been probed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn beside_targets_that_never_answer_all_others_are_probed() {
    let limits = Limits {
        first_wait: Duration::ZERO,
        tcp: Pace {
            min: Duration::from_millis(200),
            max: Duration::from_millis(400),
            factor: 0.5,
        },
        ..Limits::default()
    };
    let bed = Testbed::start_probing(Parts::default(), limits);
    let (_swallows, _held, swallowing) = black_hole().await;
    let listener = TcpListener::bind(any()).await.unwrap();
    let living = listener.local_addr().unwrap().port();
    bed.tasks.spawn("stand-in", TaskKind::Contained, async move {
        while listener.accept().await.is_ok() {}
    });
    let s = service("s");
    for n in 1..=TARGETS {
        let port = if n <= BLACK_HOLES { swallowing } else { living };
        let mut one = instance(&format!("127.0.3.{n}:{port}"), Kind::Persistent);
        one.healthy = port == swallowing;
        bed.naming.register(&bed.context(), &s, one).await.unwrap();
    }
    let is_wrong = || {
        let list = bed.snapshot(&s);
        list.instances.iter().any(|one| one.healthy != (one.key.port == living))
    };
    let probed = async {
        while is_wrong() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    // Three probes of each target that never answers, one after the other, would take minutes.
    tokio::time::timeout(Duration::from_secs(60), probed)
        .await
        .expect("no probe waits for another one");
}
