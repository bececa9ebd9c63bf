//! The console shows when an instance can be stopped.

use super::eureka::ask;
use super::eureka_servers::eventually;
use super::pages::{OWN, post};
use super::rig::Rig;
use super::subscribers::subscribe;
use muster_model::Kind;
use muster_transport::memory::Network;

/// Disables an instance in the console, and returns the page that follows.
async fn drained(rig: &Rig) -> String {
    for address in ["10.0.0.7:80", "10.0.0.8:80"] {
        rig.register("svc", address, Kind::Ephemeral).await;
    }
    subscribe(rig, "10.0.0.1").await;
    let disable = "name=svc&address=10.0.0.7:80&kind=ephemeral&act=disable";
    let done = post(rig, "instance", OWN, disable).await;
    format!("/ui/{}", done.header("location").expect("a page"))
}

#[tokio::test]
async fn the_last_instance_that_gets_requests_is_disabled_only_after_a_confirmation() {
    let rig = Rig::open().await;
    for address in ["10.0.0.7:80", "10.0.0.8:80"] {
        rig.register("svc", address, Kind::Ephemeral).await;
    }
    let idle = "name=svc&address=10.0.0.8:80&act=weight&weight=0";
    assert_eq!(post(&rig, "instances", OWN, idle).await.status, 303);
    let disable = "name=svc&address=10.0.0.7:80&kind=ephemeral&act=disable";
    let refused = post(&rig, "instance", OWN, disable).await;
    assert_eq!(refused.status, 409);
    assert!(refused.body.contains("No instance keeps serving"), "{}", refused.body);
}

#[tokio::test]
async fn an_instance_can_be_stopped_when_all_subscribers_have_confirmed_and_until_then_they_are_named() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let _two = Rig::member_of_two(2, &network).await;
    let page = drained(&one).await;
    let shown = one.call("GET", &page).await.body;
    assert!(shown.contains("Not safe to stop yet: 10.0.0.7:80"), "{shown}");
    assert!(shown.contains("10.0.0.1:50000"), "{shown}");
    assert!(shown.contains("1 of 2 instances keep serving"), "{shown}");
    // A second poll confirms the answer to the first one.
    eventually("it can be stopped", async || {
        subscribe(&one, "10.0.0.1").await;
        let shown = one.call("GET", &page).await.body;
        shown.contains("Safe to stop 10.0.0.7:80") && !shown.contains("10.0.0.1:50000")
    })
    .await;
}

#[tokio::test]
async fn an_instance_cannot_be_stopped_before_eureka_clients_had_time_to_ask_again() {
    let network = Network::new();
    let one = Rig::member_of_two(1, &network).await;
    let two = Rig::member_of_two(2, &network).await;
    one.register("svc", "10.0.0.7:80", Kind::Ephemeral).await;
    // The client uses the other member.
    assert_eq!(ask(&two, "GET", "/apps/", "", "").await.status, 200);
    let disable = "name=svc&address=10.0.0.7:80&kind=ephemeral&act=disable&confirm=svc";
    let done = post(&one, "instance", OWN, disable).await;
    let page = format!("/ui/{}", done.header("location").expect("a page"));
    let shown = one.call("GET", &page).await.body;
    assert!(shown.contains("Not safe to stop yet: 10.0.0.7:80"), "{shown}");
    assert!(shown.contains("Eureka clients learn of the change"), "{shown}");
}

#[tokio::test]
async fn no_instance_can_be_stopped_while_a_member_is_silent() {
    let rig = Rig::open().await;
    let page = drained(&rig).await;
    let shown = rig.call("GET", &page).await.body;
    assert!(shown.contains("Not safe to stop yet"), "{shown}");
    assert!(shown.contains("Node 2 did not answer"), "{shown}");
}

#[tokio::test]
async fn the_page_of_an_instance_that_is_enabled_says_so_and_offers_to_disable_it() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.7:80", Kind::Ephemeral).await;
    subscribe(&rig, "10.0.0.1").await;
    let shown = rig.call("GET", "/ui/drain?name=svc&address=10.0.0.7:80").await.body;
    assert!(
        shown.contains("Not safe to stop yet") && shown.contains("An instance is enabled"),
        "{shown}"
    );
    assert!(
        shown.contains("value=\"disable\"") && !shown.contains("10.0.0.1:50000"),
        "{shown}"
    );
}
