//! Authentication between members, and connections of other machines.

use crate::testing::{Authority, Issued};
use crate::tls::{Members, MembersConfig, Proof, new_cluster_key};
use bytes::Bytes;
use muster_model::MemberId;
use muster_resolver::Resolver;
use muster_runtime::{Shutdown, Tasks};
use muster_transport::grpc::{GrpcTransport, Handshake, Plaintext};
use muster_transport::{Error, FailureKind, Route, Transport};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tempfile::TempDir;

const WITHIN: Duration = Duration::from_secs(5);
const NAME: &str = "members.example";

/// A member that counts the calls that it receives.
struct Node {
    transport: Arc<GrpcTransport>,
    heard: Arc<AtomicUsize>,
    _tasks: Tasks,
}

async fn node(id: u64, handshake: impl Handshake) -> Node {
    let listen = "127.0.0.1:0".parse().unwrap();
    node_at(id, handshake, listen, Resolver::shared().clone()).await
}

async fn node_at(id: u64, handshake: impl Handshake, listen: SocketAddr, resolver: Resolver) -> Node {
    let transport = GrpcTransport::bind_with(MemberId(id), 7, listen, Arc::new(handshake), resolver)
        .await
        .unwrap();
    let (tasks, heard) = (Tasks::new(Shutdown::new()), Arc::<AtomicUsize>::default());
    transport.serve_until_shutdown(&tasks);
    let count = Arc::clone(&heard);
    let handler = move |_, body| {
        count.fetch_add(1, Ordering::Relaxed);
        async move { Ok(body) }
    };
    transport.serve(Route::RaftAppend, Arc::new(handler));
    Node {
        transport,
        heard,
        _tasks: tasks,
    }
}

impl Node {
    async fn call(&self, other: &Node) -> Result<Bytes, Error> {
        let to = other.transport.local();
        self.transport
            .set_peers(vec![(to, other.transport.local_addr().to_string())]);
        self.transport
            .call(to, Route::RaftAppend, Bytes::from_static(b"entries"), WITHIN)
            .await
    }

    fn heard(&self) -> usize {
        self.heard.load(Ordering::Relaxed)
    }
}

/// Checks that both nodes can call each other.
async fn belong_together(one: impl Handshake, other: impl Handshake) {
    let (one, other) = (node(1, one).await, node(2, other).await);
    assert_eq!(one.call(&other).await.unwrap(), "entries");
    assert_eq!(other.call(&one).await.unwrap(), "entries");
}

/// Checks that neither node accepts a call of the other one.
async fn are_strangers(one: impl Handshake, other: impl Handshake) {
    let (one, other) = (node(1, one).await, node(2, other).await);
    one.call(&other).await.unwrap_err();
    other.call(&one).await.unwrap_err();
    assert_eq!((one.heard(), other.heard()), (0, 0));
}

struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn file(&self, name: &str, text: &str) -> PathBuf {
        let path = self.0.path().join(name);
        std::fs::write(&path, text).unwrap();
        path
    }

    fn config(&self, keys: &[&String]) -> MembersConfig {
        let text: Vec<_> = keys.iter().map(|key| key.as_str()).collect();
        MembersConfig {
            proof: Proof::ClusterKey(self.file("cluster.key", &text.join("\n"))),
            plaintext_too: false,
        }
    }

    fn certified(&self, issued: &Issued, authority: &Authority) -> MembersConfig {
        MembersConfig {
            proof: Proof::Certificate {
                certificate: self.file("peer.crt", &issued.certificate),
                key: self.file("peer.key", &issued.key),
                authority: self.file("ca.crt", &authority.pem()),
                name: NAME.to_owned(),
            },
            plaintext_too: false,
        }
    }
}

/// Returns the handshake of a node with these keys.
fn knowing(keys: &[&String]) -> Members {
    Members::load(Folder::new().config(keys)).unwrap()
}

fn certified(issued: &Issued, authority: &Authority) -> Members {
    Members::load(Folder::new().certified(issued, authority)).unwrap()
}

#[tokio::test]
async fn members_with_the_same_key_reach_each_other_and_nobody_else() {
    let (key, other_key) = (new_cluster_key().unwrap(), new_cluster_key().unwrap());
    belong_together(knowing(&[&key]), knowing(&[&key])).await;
    are_strangers(knowing(&[&key]), knowing(&[&other_key])).await;
    are_strangers(knowing(&[&key]), Plaintext).await;
}

#[tokio::test]
async fn a_node_sends_nothing_to_a_stranger_at_the_address_of_a_member() {
    let member = node(1, knowing(&[&new_cluster_key().unwrap()])).await;
    let stranger = node(2, knowing(&[&new_cluster_key().unwrap()])).await;
    let error = member.call(&stranger).await.unwrap_err();
    assert!(matches!(error, Error::Forbidden { .. }), "{error:?}");
    assert!(error.to_string().ends_with("the same cluster key"), "{error}");
    let failure = member.transport.last_failure(MemberId(2)).unwrap();
    assert_eq!(failure.kind, FailureKind::Untrusted);
}

#[tokio::test]
async fn while_the_key_changes_members_with_either_key_belong_together() {
    let (old, new) = (new_cluster_key().unwrap(), new_cluster_key().unwrap());
    for both in [[&old, &new], [&new, &old]] {
        belong_together(knowing(&both), knowing(&[&old])).await;
        belong_together(knowing(&both), knowing(&[&new])).await;
        belong_together(knowing(&both), knowing(&[&new, &old])).await;
    }
    are_strangers(knowing(&[&old]), knowing(&[&new])).await;
}

#[tokio::test]
async fn a_changed_key_file_counts_for_new_connections() {
    let (old, new) = (new_cluster_key().unwrap(), new_cluster_key().unwrap());
    let folder = Folder::new();
    let members = Members::load(folder.config(&[&old])).unwrap();
    let one = node(1, members.clone()).await;
    folder.config(&[&new]);
    assert!(members.reload().unwrap());
    let (with_old, with_new) = (node(2, knowing(&[&old])).await, node(3, knowing(&[&new])).await);
    with_old.call(&one).await.unwrap_err();
    assert_eq!(with_new.call(&one).await.unwrap(), "entries");

    folder.file("cluster.key", "secret");
    let error = members.reload().unwrap_err().to_string();
    assert!(error.contains("line 1") && !error.contains("secret"), "{error}");
    assert_eq!(
        with_new.call(&one).await.unwrap(),
        "entries",
        "the old key stays in use"
    );
}

#[tokio::test]
async fn while_members_change_to_tls_they_reach_those_without_it_in_both_directions() {
    let key = new_cluster_key().unwrap();
    let changing = || {
        let folder = Folder::new();
        let config = MembersConfig {
            plaintext_too: true,
            ..folder.config(&[&key])
        };
        Members::load(config).unwrap()
    };
    belong_together(changing(), Plaintext).await;
    belong_together(changing(), changing()).await;
    belong_together(changing(), knowing(&[&key])).await;
    let stranger = node(2, knowing(&[&new_cluster_key().unwrap()])).await;
    node(1, changing()).await.call(&stranger).await.unwrap_err();
    assert_eq!(stranger.heard(), 0, "after a wrong key, plaintext must not be tried");
}

#[tokio::test]
async fn certificates_make_a_member_if_authority_name_and_date_are_right() {
    let (authority, foreign) = (Authority::generate(), Authority::generate());
    let member = || certified(&authority.member(NAME), &authority);
    belong_together(member(), member()).await;
    are_strangers(member(), certified(&foreign.member(NAME), &foreign)).await;
    for wrong in [
        foreign.member(NAME),
        authority.member("shop.example"),
        authority.expired_member(NAME),
    ] {
        // The stranger accepts any member, so the members have to refuse it.
        are_strangers(member(), certified(&wrong, &authority)).await;
    }
}

/// Checks that a call of `caller` soon fails with an error that tells a refusal from a member that is down.
async fn learns_of_its_refusal(caller: impl Handshake, member: impl Handshake) {
    let (caller, member) = (node(1, caller).await, node(2, member).await);
    let mut errors = Vec::new();
    // The first calls only see their connection break.
    for _ in 0..5 {
        errors.push(caller.call(&member).await.unwrap_err());
    }
    assert!(matches!(errors.last(), Some(Error::Forbidden { .. })), "{errors:?}");
}

#[tokio::test]
async fn a_node_learns_that_a_member_refuses_its_certificate_or_its_plaintext() {
    let (authority, foreign) = (Authority::generate(), Authority::generate());
    let member = || certified(&authority.member(NAME), &authority);
    for wrong in [
        foreign.member(NAME),
        authority.member("shop.example"),
        authority.expired_member(NAME),
    ] {
        learns_of_its_refusal(certified(&wrong, &authority), member()).await;
    }
    learns_of_its_refusal(Plaintext, member()).await;
}

#[tokio::test]
async fn a_proxy_that_closes_each_connection_is_no_refusal() {
    let proxy = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peers = vec![(MemberId(2), proxy.local_addr().unwrap().to_string())];
    let closing = async { while proxy.accept().await.is_ok() {} };
    let calling = async {
        for caller in [
            node(1, Plaintext).await,
            node(1, knowing(&[&new_cluster_key().unwrap()])).await,
        ] {
            caller.transport.set_peers(peers.clone());
            for _ in 0..5 {
                let called = caller
                    .transport
                    .call(MemberId(2), Route::RaftAppend, Bytes::new(), WITHIN)
                    .await;
                assert!(
                    matches!(called, Err(Error::NoAnswer { .. } | Error::Unreachable { .. })),
                    "{called:?}"
                );
            }
        }
    };
    tokio::select! {
        () = closing => panic!("the proxy has ended"),
        () = calling => {}
    }
}

/// The name of member 2 leads to member 3 and is then corrected.
#[cfg(target_os = "linux")]
async fn follows_a_corrected_name<H: Handshake>(handshake: impl Fn() -> H) {
    let (server, resolver) = muster_resolver::testing::NameServer::start();
    let two = node(2, handshake()).await;
    let right = two.transport.local_addr();
    let wrong = SocketAddr::new([127, 0, 0, 2].into(), right.port());
    let three = node_at(3, handshake(), wrong, resolver.clone()).await;
    let one = node_at(1, handshake(), "127.0.0.1:0".parse().unwrap(), resolver).await;
    one.transport
        .set_peers(vec![(MemberId(2), format!("two.example:{}", right.port()))]);
    let call = || one.transport.call(MemberId(2), Route::RaftAppend, Bytes::new(), WITHIN);
    server.answer(&[wrong.ip()]);
    let started = tokio::time::Instant::now();
    for _ in 0..100 {
        assert!(matches!(call().await, Err(Error::WrongPeer(_))));
    }
    let lookups_max = 1 + started.elapsed().as_millis() as usize / 250;
    assert!(server.lookups() <= lookups_max);
    server.answer(&[right.ip()]);
    let reached = async {
        while call().await.is_err() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(WITHIN, reached)
        .await
        .expect("member 2 is reached");
    assert_eq!((two.heard(), three.heard()), (1, 0));
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_name_that_has_led_to_another_member_is_resolved_again_with_and_without_tls() {
    follows_a_corrected_name(|| Plaintext).await;
    let key = new_cluster_key().unwrap();
    follows_a_corrected_name(|| knowing(&[&key])).await;
}

#[tokio::test]
async fn files_with_which_a_member_would_be_a_stranger_do_not_replace_those_in_use() {
    let (authority, foreign) = (Authority::generate(), Authority::generate());
    let folder = Folder::new();
    let members = Members::load(folder.certified(&authority.member(NAME), &authority)).unwrap();
    for (issued, trusted, errors) in [
        (authority.expired_member(NAME), &authority, 1),
        (authority.member("shop.example"), &authority, 1),
        // These files alone do not show which issuers the other members trust.
        (foreign.member(NAME), &authority, 0),
        (authority.member(NAME), &foreign, 0),
    ] {
        let config = folder.certified(&issued, trusted);
        members.reload().unwrap_err();
        assert_eq!(Members::check(&config).len(), errors);
        belong_together(members.clone(), certified(&authority.member(NAME), &authority)).await;
    }
    let config = folder.certified(&foreign.member(NAME), &foreign);
    assert!(members.reload().unwrap() && Members::check(&config).is_empty());
}

#[tokio::test]
async fn a_member_that_trusts_only_the_issuers_of_the_others_has_no_flaw_and_renews_its_certificate() {
    let (own, theirs) = (Authority::generate(), Authority::generate());
    let folder = Folder::new();
    let config = folder.certified(&own.member(NAME), &theirs);
    assert!(Members::check(&config).is_empty());
    let members = Members::load(config).unwrap();
    folder.certified(&own.member(NAME), &theirs);
    assert!(members.reload().unwrap());
    let misnamed = folder.certified(&own.member("shop.example"), &theirs);
    members.reload().unwrap_err();
    assert_eq!(Members::check(&misnamed).len(), 1);
    belong_together(members, certified(&theirs.member(NAME), &own)).await;
}
