//! Calls to the port for members from a host that is not a member. They are refused before their content is read, so they change
//! neither term, group nor time, and use no disk and little memory.

use anyhow::{Context, ensure};
use bytes::Bytes;
use muster_consensus::fuzzing::harmful_calls;
use muster_model::MemberId;
use muster_net::tls::{Members, MembersConfig, Proof, new_cluster_key};
use muster_server::settings::Settings;
use muster_storage::{Identity, RealDisk};
use muster_testkit::{Cluster, PATIENCE, PEER_OFFSET, Spec, cluster, eventually, log_lines};
use muster_transport::grpc::{GrpcTransport, Handshake, Plaintext};
use muster_transport::{Affiliation, Error, Route, Transport};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const WITHIN: Duration = Duration::from_secs(3);
/// The member that is attacked, and the one that the attacker claims to be.
const ATTACKED: u64 = 1;
const CLAIMED: u64 = 2;
const CONNECTIONS: usize = 25;
const BODY_BYTES: usize = 15 << 20;

fn with_key(key: PathBuf) -> Members {
    let config = MembersConfig {
        proof: Proof::ClusterKey(key),
        plaintext_too: false,
    };
    Members::load(config).unwrap()
}

/// Calls node 1 as node 2.
async fn caller(cluster: &Cluster, handshake: impl Handshake) -> Arc<GrpcTransport> {
    let hash = Settings::default().cluster_hash();
    let anywhere = "127.0.0.1:0".parse().unwrap();
    let transport = GrpcTransport::bind(MemberId(CLAIMED), hash, anywhere, Arc::new(handshake))
        .await
        .unwrap();
    let place = &cluster.node(ATTACKED).place;
    let address = format!("{}:{}", place.ip, place.port + PEER_OFFSET);
    transport.set_peers(vec![(MemberId(ATTACKED), address)]);
    transport
}

async fn call(from: &GrpcTransport, route: Route, body: Bytes) -> Result<Bytes, Error> {
    from.call(MemberId(ATTACKED), route, body, WITHIN).await
}

/// A ping whose stamp is as late as possible: field 3, eight bytes.
fn ping_of_a_far_clock() -> Bytes {
    Bytes::from_static(&[0x19, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f])
}

/// What an attack would change: the group, and the term. On a busy machine, there can be an election, which raises the term by one or
/// two. All attacks have a term of at least 1,000.
async fn state(cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    let mut state = Vec::new();
    for id in cluster.ids() {
        let status = cluster.status(id).await?;
        let term = status["term"].as_u64().context("no term")?;
        let members = status["members"].as_array().into_iter().flatten();
        let members: Vec<_> = members.map(|it| (it["id"].clone(), it["voter"].clone())).collect();
        state.push(format!("term below 1000: {}, members {members:?}", term < 1_000));
    }
    Ok(state)
}

/// Sends all attacks, each on a connection of its own.
async fn attack(cluster: &Cluster, handshake: impl Fn() -> Members) {
    let mut calls = harmful_calls(MemberId(CLAIMED));
    calls.push((Route::MembershipPing, ping_of_a_far_clock()));
    calls.push((Route::EphemeralSnapshot, Bytes::new()));
    for (route, body) in calls {
        for transport in [caller(cluster, Plaintext).await, caller(cluster, handshake()).await] {
            let answer = call(&transport, route, body.clone()).await;
            assert!(
                matches!(
                    answer,
                    Err(Error::Unreachable { .. } | Error::Forbidden { .. } | Error::NoAnswer { .. })
                ),
                "{route:?}: {answer:?}"
            );
        }
    }
}

/// Sends 1.5 GiB on 25 connections.
async fn flood(cluster: &Cluster) {
    let body = Bytes::from(vec![0; BODY_BYTES]);
    let mut sending = Vec::new();
    for _ in 0..CONNECTIONS {
        let transport = caller(cluster, Plaintext).await;
        for _ in 0..4 {
            let (transport, body) = (Arc::clone(&transport), body.clone());
            sending.push(tokio::task::spawn_local(async move {
                call(&transport, Route::EphemeralDelta, body).await.unwrap_err();
            }));
        }
    }
    for sent in sending {
        sent.await.unwrap();
    }
}

#[tokio::test]
async fn whoever_does_not_prove_its_membership_is_not_heard_at_the_port_for_members() {
    let cluster = cluster(3).await.unwrap();
    cluster
        .v1(1)
        .register(&Spec::persistent("kept", "10.2.0.1", 1))
        .await
        .unwrap()
        .ok()
        .unwrap();
    cluster.converged(PATIENCE).await.unwrap();
    let before = state(&cluster).await.unwrap();

    // The call that reads all instances would be answered.
    let member = caller(&cluster, with_key(cluster.folder().join("cluster.key"))).await;
    let folder = cluster.node(ATTACKED).data_dir.join("raft");
    let id = Identity::load(&RealDisk, &folder).unwrap().unwrap().cluster.unwrap();
    member.gate().set(Affiliation::Named { id, is_strict: true });
    call(&member, Route::EphemeralSnapshot, Bytes::new()).await.unwrap();

    let wrong = cluster.folder().join("wrong.key");
    std::fs::write(&wrong, new_cluster_key().unwrap()).unwrap();
    let memory = cluster.node(ATTACKED).resident_bytes().unwrap();
    attack(&cluster, || with_key(wrong.clone())).await;
    tokio::task::LocalSet::new().run_until(flood(&cluster)).await;
    let more = cluster.node(ATTACKED).resident_bytes().unwrap().saturating_sub(memory);
    assert!(more < 64 << 20, "the node holds {more} bytes more");

    eventually(PATIENCE, "term and group are as before", || async {
        let after = state(&cluster).await?;
        ensure!(after == before, "{before:?} became {after:?}");
        Ok(())
    })
    .await
    .unwrap();
    cluster.converged(PATIENCE).await.unwrap();
    cluster
        .v1(1)
        .register(&Spec::persistent("kept", "10.2.0.2", 1))
        .await
        .unwrap()
        .ok()
        .unwrap();
    let log = cluster.node(ATTACKED).log();
    let refusals = log.lines().filter(|line| line.contains(log_lines::PEER_REFUSED));
    let refusals: Vec<_> = refusals.filter(|line| line.contains("127.0.0.1")).collect();
    // After a member connects from this address, the next refusal is logged again. The attacks make more than a hundred connections.
    assert!((1..10).contains(&refusals.len()), "{refusals:?}");
}
