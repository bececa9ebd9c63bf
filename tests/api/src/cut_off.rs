//! A node without a majority tells load balancers so, and goes on serving its HTTP clients.

use super::rig::{JAVA, Rig};
use muster_model::Kind;
use std::time::Duration;

#[tokio::test]
async fn load_balancers_learn_of_a_lost_majority_before_clients_are_asked() {
    let whole = Rig::open().await;
    assert_eq!(whole.get_root("/health/majority").await.status, 200);
    whole.bed.set_loading(Some("raft has stopped"));
    assert_eq!(whole.get_root("/health/majority").await.status, 503);

    let rig = Rig::without_majority(Duration::ZERO).await;
    assert!(!rig.bed.naming.is_cut_off());
    assert_eq!(rig.get_root("/health/majority").await.status, 503);
    assert_eq!(rig.get_root("/health/ready").await.status, 200);
}

/// A client with a single address would report a refusal to its application.
#[tokio::test]
async fn a_node_that_is_cut_off_answers_beats_and_polls() {
    let rig = Rig::without_majority(Duration::from_secs(7)).await;
    assert!(rig.bed.naming.is_cut_off());
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    let beat = "/v1/ns/instance/beat?serviceName=orders&ip=10.0.0.1&port=80";
    assert_eq!(rig.call_as(JAVA, "PUT", beat).await.status, 200);
    let poll = rig.form("POST", "/v1/cs/configs/listener", "Listening-Configs=a%02G%02%01");
    assert_eq!(poll.await.status, 200);
    assert_eq!(rig.get_root("/eureka/apps/delta").await.status, 200);
}
