//! Linux has all of 127.0.0.0/8 on its loopback.

use super::*;
use std::io;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// No test waits for it.
const TIMEOUT: Duration = Duration::from_secs(7_200);

/// Returns the address that was reached. The handshake fails at `stranger`.
async fn reach(resolver: &Resolver, port: u16, stranger: Option<IpAddr>) -> Result<IpAddr, ConnectError<io::Error>> {
    let handshake = |stream: TcpStream| async move {
        let reached = Some(stream.peer_addr()?.ip()).filter(|ip| Some(*ip) != stranger);
        reached.ok_or_else(|| io::Error::other("a stranger"))
    };
    resolver.connect(NAME, port, TIMEOUT, handshake).await
}

#[tokio::test]
async fn the_address_that_has_worked_is_used_while_that_of_the_answer_refuses_is_silent_or_is_a_stranger() {
    let (server, resolver) = NameServer::start();
    let old = TcpListener::bind((OLD, 0)).await.unwrap();
    let port = old.local_addr().unwrap().port();
    server.answer(&[OLD]);
    assert_eq!(reach(&resolver, port, None).await.unwrap(), OLD);

    server.answer(&[NEW]);
    assert_eq!(reach(&resolver, port, None).await.unwrap(), OLD);
    assert_eq!(causes(&resolver), [Cause::WrongAddress(vec![NEW])]);

    // Linux drops the packets for a port whose queue is full.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((NEW, port).into()).unwrap();
    let new = socket.listen(0).unwrap();
    let _queued = TcpStream::connect((NEW, port)).await.unwrap();
    assert_eq!(reach(&resolver, port, None).await.unwrap(), OLD);

    new.accept().await.unwrap();
    assert_eq!(reach(&resolver, port, Some(NEW)).await.unwrap(), OLD);

    new.accept().await.unwrap();
    assert_eq!(reach(&resolver, port, None).await.unwrap(), NEW);
    assert_eq!(resolver.troubles(), []);
    assert_eq!(resolver.working_address(NAME), Some(NEW));
}

#[tokio::test]
async fn a_silent_old_address_does_not_delay_the_new_one() {
    let new = TcpListener::bind((NEW, 0)).await.unwrap();
    let port = new.local_addr().unwrap().port();
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((OLD, port).into()).unwrap();
    let _old = socket.listen(0).unwrap();
    let _queued = TcpStream::connect((OLD, port)).await.unwrap();
    let (server, resolver) = NameServer::start();
    resolver.note_working(NAME, OLD);
    server.fail(Cause::NoSuchName);
    let reaching = tokio::time::timeout(Duration::from_secs(60), reach(&resolver, port, None));
    let moving = async {
        while server.lookups() == 0 {
            tokio::task::yield_now().await;
        }
        server.answer(&[NEW]);
    };
    assert_eq!(tokio::join!(reaching, moving).0.unwrap().unwrap(), NEW);
}

#[tokio::test]
async fn the_error_is_that_of_the_address_that_got_furthest() {
    let (server, resolver) = NameServer::start();
    let old = TcpListener::bind((OLD, 0)).await.unwrap();
    let port = old.local_addr().unwrap().port();
    server.answer(&[NEW, OLD]);
    let error = reach(&resolver, port, Some(OLD)).await.unwrap_err();
    assert!(matches!(error, ConnectError::Handshake(_)), "{error}");
    assert_eq!(resolver.working_address(NAME), None);
}

#[tokio::test]
async fn ipv4_is_tried_while_the_first_address_of_ipv6_is_silent() {
    let listener = TcpListener::bind((OLD, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let v6: IpAddr = "::1".parse().unwrap();
    let silent = TcpSocket::new_v6().and_then(|socket| socket.bind((v6, port).into()).and_then(|()| socket.listen(0)));
    let Ok(_silent) = silent else {
        return eprintln!("this machine has no IPv6");
    };
    let _queued = TcpStream::connect((v6, port)).await.unwrap();
    let (server, resolver) = NameServer::start();
    server.answer(&[v6, OLD]);
    let reached = tokio::time::timeout(Duration::from_secs(60), reach(&resolver, port, None)).await;
    assert_eq!(reached.unwrap().unwrap(), OLD);
}
