//! The admin API and the console say when an instance can be stopped.

use super::eureka::{self, ask};
use super::eureka_servers::eventually;
use super::pages::{OWN, post};
use super::rig::{JAVA, Rig};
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
    assert!(shown.contains("Eureka") && shown.contains("It polls"), "{shown}");
}

#[tokio::test]
async fn a_eureka_client_of_one_application_delays_no_other_drain() {
    let (one, _two) = two_members().await;
    one.register("a", "10.0.0.7:80", Kind::Ephemeral).await;
    one.register("b", "10.0.0.8:80", Kind::Ephemeral).await;
    for pause_ms in [1_100, 0] {
        assert_eq!(ask(&one, "GET", "/apps/A", "", "").await.status, 200);
        tokio::time::sleep(std::time::Duration::from_millis(pause_ms)).await;
    }
    let polled = one
        .call("PUT", &format!("{DRAIN}?addresses=10.0.0.7:80&timeout=0"))
        .await;
    assert!(
        polled.status == 409 && polled.body.contains("(Eureka)"),
        "{}",
        polled.body
    );
    let other = one
        .call("PUT", &format!("{DRAIN}?addresses=10.0.0.8:80&timeout=20"))
        .await;
    assert_eq!(other.status, 200, "{}", other.body);
}

#[tokio::test]
async fn no_instance_can_be_stopped_while_a_member_is_silent() {
    let rig = Rig::open().await;
    let page = drained(&rig).await;
    let shown = rig.call("GET", &page).await.body;
    assert!(shown.contains("Not safe to stop yet"), "{shown}");
    assert!(
        shown.contains("Node 2") && shown.contains("It does not answer"),
        "{shown}"
    );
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

const DRAIN: &str = "/v3/admin/muster/drain";

pub(super) async fn two_members() -> (Rig, Rig) {
    let network = Network::new();
    (
        Rig::member_of_two(1, &network).await,
        Rig::member_of_two(2, &network).await,
    )
}

#[tokio::test]
async fn one_request_drains_an_address_in_all_services_and_answers_when_it_is_safe() {
    let (one, _two) = two_members().await;
    for (service, address) in [("svc", "10.0.0.7:80"), ("svc", "10.0.0.8:80"), ("other", "10.0.0.7:80")] {
        one.register(service, address, Kind::Ephemeral).await;
    }
    subscribe(&one, "10.0.0.1").await;
    let early = one
        .call("PUT", &format!("{DRAIN}?addresses=10.0.0.7:80&timeout=0"))
        .await;
    assert!(
        early.status == 409 && early.body.contains("10.0.0.1:50000"),
        "{}",
        early.body
    );
    let verdict = one
        .call("GET", &format!("{DRAIN}?serviceName=svc&addresses=10.0.0.7:80"))
        .await
        .json();
    let blockers = verdict["blockers"].as_array().unwrap();
    let subscriber = blockers.iter().find(|it| it["kind"] == "subscriber").unwrap();
    assert_eq!(
        [&subscriber["name"], &subscriber["reason"]],
        ["10.0.0.1:50000", "not_confirmed"]
    );

    let path = format!("{DRAIN}?addresses=10.0.0.7:80");
    let polling = async {
        loop {
            subscribe(&one, "10.0.0.1").await;
            tokio::time::sleep(std::time::Duration::from_millis(100)).await;
        }
    };
    let done = tokio::select! {
        done = one.call("PUT", &path) => done.json(),
        () = polling => unreachable!(),
    };
    assert!(done["safe_to_stop"] == true && done["confirmed"] == 1, "{done}");
    for (service, count) in [("svc", 1), ("other", 0)] {
        let list = one
            .call_as(JAVA, "GET", &format!("/v1/ns/instance/list?serviceName={service}"))
            .await;
        assert_eq!(list.json()["hosts"].as_array().unwrap().len(), count, "{service}");
    }
}

#[tokio::test]
async fn an_address_that_has_just_deregistered_is_drained_without_the_name_of_its_service() {
    let (one, _two) = two_members().await;
    one.register("svc", "10.0.0.7:80", Kind::Ephemeral).await;
    subscribe(&one, "10.0.0.1").await;
    let left = one
        .call("DELETE", "/v1/ns/instance?serviceName=svc&ip=10.0.0.7&port=80")
        .await;
    assert_eq!(left.status, 200);
    let answer = one
        .call("PUT", &format!("{DRAIN}?addresses=10.0.0.7:80&timeout=0"))
        .await;
    assert!(
        answer.status == 409 && answer.body.contains("10.0.0.1:50000"),
        "{}",
        answer.body
    );
}

#[tokio::test]
async fn a_drain_with_a_mistake_is_refused_and_disables_nothing() {
    let rig = Rig::open().await;
    rig.register("svc", "10.0.0.7:80", Kind::Ephemeral).await;
    for (query, status) in [
        ("addresses=", 400),
        ("addresses=10.0.0.7", 400),
        ("addresses=10.0.0.7:80&timeout=601", 400),
        ("addresses=10.0.0.7:80&callerCache=601", 400),
        ("addresses=10.0.0.7:80&callerCache=35s", 400),
        ("addresses=10.0.0.7:80&serviceName=", 400),
        ("addresses=10.0.0.7:80&namespaceId=test", 400),
        ("addresses=10.0.0.7:80,10.0.0.9:80", 404),
        ("addresses=10.0.0.7:80,10.0.0.9:80&serviceName=svc", 404),
    ] {
        let answer = rig.call("PUT", &format!("{DRAIN}?{query}")).await;
        assert_eq!(answer.status, status, "{query}: {}", answer.body);
    }
    let list = rig.call("GET", "/v1/ns/instance/list?serviceName=svc").await.json();
    assert_eq!(list["hosts"].as_array().unwrap().len(), 1);
}

#[tokio::test]
async fn an_application_drains_only_what_it_may_change() {
    let rig = Rig::enforced().await;
    for (service, address) in [
        ("own", "10.0.0.7:80"),
        ("own", "10.0.0.8:80"),
        ("read", "10.0.0.8:80"),
        ("hidden", "10.0.0.9:80"),
    ] {
        rig.register(service, address, Kind::Ephemeral).await;
    }
    let token = rig
        .token_of("app", &[("*:*:naming/own", "w"), ("*:*:naming/read", "r")])
        .await;
    // The other member of this rig is silent, so no drain becomes safe.
    for (address, status) in [("10.0.0.9:80", 404), ("10.0.0.8:80", 403), ("10.0.0.7:80", 409)] {
        let answer = rig
            .call_by(&token, "PUT", &format!("{DRAIN}?addresses={address}&timeout=0"), "")
            .await;
        assert_eq!(answer.status, status, "{address}: {}", answer.body);
    }
    let list = rig
        .call_by(
            rig.admin_token().await,
            "GET",
            "/v1/ns/instance/list?serviceName=own",
            "",
        )
        .await
        .json();
    let hosts: Vec<_> = list["hosts"].as_array().unwrap().iter().map(|it| &it["ip"]).collect();
    assert_eq!(hosts, ["10.0.0.8"]);
}

#[tokio::test]
async fn a_client_that_polls_another_member_is_waited_for_and_one_request_is_not() {
    let (one, two) = two_members().await;
    for rig in [&one, &two] {
        rig.register("svc", "10.0.0.7:80", Kind::Ephemeral).await;
    }
    let list = "/v1/ns/instance/list?serviceName=svc";
    two.call_as("curl/8", "GET", list).await;
    for pause_ms in [1_100, 0] {
        two.call_as("muster-sdk:v0.4.0", "GET", list).await;
        // The first request of a watch.
        two.call_as("muster-sdk:v0.3.0", "GET", &format!("{list}&app=")).await;
        tokio::time::sleep(std::time::Duration::from_millis(pause_ms)).await;
    }
    for rig in [&one, &two] {
        rig.call("PUT", &format!("{DRAIN}?addresses=10.0.0.7:80&timeout=0"))
            .await;
    }
    let verdict = one
        .call("GET", &format!("{DRAIN}?serviceName=svc&addresses=10.0.0.7:80"))
        .await
        .json();
    let named: Vec<_> = verdict["blockers"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| &it["detail"])
        .collect();
    assert_eq!(named, ["muster-sdk:v0.4.0"], "{verdict}");
}

#[tokio::test]
async fn a_script_that_names_a_port_and_gets_no_pushes_is_waited_for_as_a_poller() {
    let (one, _two) = two_members().await;
    one.register("svc", "10.0.0.7:80", Kind::Ephemeral).await;
    for (script_port, pause_ms) in [(50_000, 1_100), (50_002, 0)] {
        for (agent, port) in [("curl/8", script_port), (JAVA, 50_001)] {
            one.call_as(
                agent,
                "GET",
                &format!("/v1/ns/instance/list?serviceName=svc&udpPort={port}"),
            )
            .await;
        }
        tokio::time::sleep(std::time::Duration::from_millis(pause_ms)).await;
    }
    one.call("PUT", &format!("{DRAIN}?addresses=10.0.0.7:80&timeout=0"))
        .await;
    let verdict = one
        .call("GET", &format!("{DRAIN}?serviceName=svc&addresses=10.0.0.7:80"))
        .await
        .json();
    let blockers = verdict["blockers"].as_array().unwrap().iter();
    let pollers: Vec<_> = blockers
        .filter(|it| it["kind"] == "poller")
        .map(|it| &it["detail"])
        .collect();
    assert_eq!(pollers, ["curl/8"], "{verdict}");
}

#[tokio::test]
async fn a_subscriber_in_java_delays_a_drain_by_the_cache_time_after_it_has_confirmed() {
    let (one, _two) = two_members().await;
    one.register("svc", "10.0.0.7:80", Kind::Ephemeral).await;
    subscribe(&one, "10.0.0.1").await;
    one.call("PUT", &format!("{DRAIN}?addresses=10.0.0.7:80&timeout=0"))
        .await;
    let verdict = async |seconds: u64| {
        let path = format!("{DRAIN}?serviceName=svc&addresses=10.0.0.7:80&callerCache={seconds}");
        one.call("GET", &path).await.json()
    };
    eventually("the subscriber has confirmed", async || {
        subscribe(&one, "10.0.0.1").await;
        verdict(0).await["safe_to_stop"] == true
    })
    .await;
    let cached = verdict(600).await;
    let blocker = &cached["blockers"][0];
    assert_eq!([&blocker["name"], &blocker["reason"]], ["10.0.0.1:50000", "cached"]);
    assert!(
        blocker["ends_in_ms"].is_u64() && cached["caller_cache"] == 600,
        "{cached}"
    );
}

async fn is_offered(rig: &Rig, service: &str) -> bool {
    let path = format!("/v1/ns/instance/list?serviceName={service}");
    !rig.call("GET", &path).await.json()["hosts"]
        .as_array()
        .unwrap()
        .is_empty()
}

/// Drains, and registers again as a restarted process does. `true` is the drain of the process, and `false` that of an operator.
async fn check_restarts(rig: &Rig, service: &str, address: &str, register: impl AsyncFn()) {
    register().await;
    for (drains, is_back) in [
        (&[true][..], true),
        (&[true, true], true),
        (&[false, true], false),
        (&[true, false], false),
    ] {
        for until_restart in drains {
            let path = format!("{DRAIN}?addresses={address}&timeout=0&untilRestart={until_restart}");
            assert_eq!(rig.call("PUT", &path).await.status, 409, "the other member is silent");
        }
        assert!(!is_offered(rig, service).await, "{drains:?}");
        register().await;
        assert_eq!(is_offered(rig, service).await, is_back, "{drains:?}");
        let enable = format!("/v3/admin/muster/instances?serviceName={service}&enabled=true");
        assert_eq!(rig.call("PUT", &enable).await.status, 200);
    }
}

#[tokio::test]
async fn the_drain_of_a_process_ends_at_its_restart_and_that_of_an_operator_does_not() {
    for kind in [Kind::Ephemeral, Kind::Persistent] {
        let rig = Rig::open().await;
        check_restarts(&rig, "svc", "10.0.0.7:80", async || {
            rig.register("svc", "10.0.0.7:80", kind).await;
        })
        .await;
    }
}

#[tokio::test]
async fn the_drain_of_an_eureka_client_ends_at_its_restart_and_that_of_an_operator_does_not() {
    let rig = Rig::open().await;
    check_restarts(&rig, "order-svc", "10.0.0.1:8080", async || {
        let registered = eureka::post(&rig, "ORDER-SVC", &eureka::spring("10.0.0.1", 8080)).await;
        assert_eq!(registered.status, 204);
    })
    .await;
}
