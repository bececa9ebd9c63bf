//! A request finds an instance by its address, however its client has spelled it. Callers get the registered text.

use super::drains::two_members;
use super::rig::Rig;
use muster_model::Kind;

/// As Spring Cloud Alibaba registers it.
const REGISTERED: &str = "[2001:db8:0:0:0:0:0:7]:80";
const SHORT: &str = "2001:db8::7:80";
const ASKED: &str = "serviceName=s&ip=2001:db8::7&port=80";
const DRAIN: &str = "/v3/admin/muster/drain";

#[tokio::test]
async fn nacos_routes_read_change_and_remove_an_instance_by_another_spelling() {
    for (kind, is_ephemeral) in [(Kind::Ephemeral, true), (Kind::Persistent, false)] {
        for route in ["/v1/ns/instance", "/v2/ns/instance", "/v3/admin/ns/instance"] {
            let rig = Rig::open().await;
            rig.register("s", REGISTERED, kind).await;
            let path = format!("{route}?{ASKED}&ephemeral={is_ephemeral}");
            assert_eq!(rig.call("PUT", &format!("{path}&weight=3")).await.status, 200, "{path}");
            let shown = rig.call("GET", &path).await.body;
            assert!(
                shown.contains("[2001:db8:0:0:0:0:0:7]") && shown.contains("3.0"),
                "{path}: {shown}"
            );
            assert_eq!(rig.listed("s").await, [REGISTERED]);
            assert_eq!(rig.call("DELETE", &path).await.status, 200, "{path}");
            assert!(rig.listed("s").await.is_empty(), "{path}");
        }
    }
}

#[tokio::test]
async fn a_drain_disables_all_spellings_and_is_not_safe_while_one_is_listed() {
    for service in ["", "&serviceName=s"] {
        let (rig, _other) = two_members().await;
        for address in [REGISTERED, "[2001:DB8::7]:80", "2001:db8::8:80"] {
            rig.register("s", address, Kind::Ephemeral).await;
        }
        let verdict = rig
            .call("GET", &format!("{DRAIN}?addresses={SHORT}&serviceName=s"))
            .await;
        assert_eq!(verdict.json()["safe_to_stop"], false, "{}", verdict.body);
        let drained = rig.call("PUT", &format!("{DRAIN}?addresses={SHORT}{service}")).await;
        assert_eq!(drained.status, 200, "{}", drained.body);
        assert_eq!(rig.listed("s").await, ["2001:db8::8:80"]);
    }
}

#[tokio::test]
async fn a_client_that_changes_its_spelling_deregisters_only_the_old_one() {
    let rig = Rig::open().await;
    for address in [SHORT, REGISTERED] {
        rig.register("s", address, Kind::Ephemeral).await;
    }
    for _ in 0..2 {
        rig.call("DELETE", &format!("/v1/ns/instance?{ASKED}"))
            .await
            .is(200, "ok");
        assert_eq!(rig.listed("s").await, [REGISTERED]);
    }
}

#[tokio::test]
async fn the_same_request_removes_another_spelling_again_after_a_restart_of_its_client() {
    let rig = Rig::open().await;
    for _ in 0..2 {
        rig.register("s", REGISTERED, Kind::Ephemeral).await;
        rig.call("DELETE", &format!("/v1/ns/instance?{ASKED}"))
            .await
            .is(200, "ok");
        assert!(rig.listed("s").await.is_empty());
    }
}
