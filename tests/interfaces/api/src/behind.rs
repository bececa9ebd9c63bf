//! A node that a majority has left behind has old data and old permissions.

use super::access::{ask, bearer, method};
use super::rig::{Rig, api_of, endpoints};
use muster_consensus::{Fault, ProposeError};
use muster_http::endpoint::HandlerKind;
use muster_model::{Kind, MemberId};

fn fall_behind(rig: &Rig) {
    rig.bed.set_status(|status| {
        status.health.is_behind = true;
        status.health.faults = vec![Fault::DiskFull];
    });
}

#[tokio::test]
async fn a_node_that_is_behind_answers_only_beats_logins_spans_and_questions_about_itself() {
    let rig = Rig::enforced().await;
    let headers = bearer(rig.admin_token().await) + "Origin: http://localhost\r\n";
    fall_behind(&rig);
    let mut answering = Vec::new();
    for endpoint in endpoints(|_| true).filter(|endpoint| !matches!(endpoint.handler, HandlerKind::Always)) {
        let prefix = if api_of(endpoint).is_at_root { "" } else { "/nacos" };
        let path = format!("{prefix}{}", endpoint.path.replace(['{', '}'], ""));
        let answer = ask(&rig, method(endpoint), &path, &headers).await;
        if answer.status != 503 && !endpoint.takes_spans {
            answering.push(endpoint.name);
        }
    }
    answering.retain(|name| !name.starts_with("ui_sign_"));
    answering.sort_unstable();
    let expected = [
        "admin_cluster",
        "admin_member_report",
        "admin_try_write",
        "eureka_renew",
        "instance_beat",
        "ui_nodes",
        "ui_options",
        "v1_login",
        "v2_instance_beat",
        "v3_light_register",
        "v3_login",
    ];
    assert_eq!(answering, expected);
}

#[tokio::test]
async fn a_node_that_is_behind_says_why_and_takes_beats_but_no_registrations() {
    let rig = Rig::open().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    fall_behind(&rig);
    let ready = rig.get_root("/health/ready").await;
    assert_eq!(ready.status, 503);
    assert!(
        ready.body.contains("is behind") && ready.body.contains("disk is almost full"),
        "{}",
        ready.body
    );

    let instance = "serviceName=orders&ip=10.0.0.1&port=80";
    let beat = rig.call("PUT", &format!("/v1/ns/instance/beat?{instance}")).await;
    assert_eq!((beat.status, beat.json()["code"].clone()), (200, 10_200.into()));
    let light = format!("/v3/client/ns/instance?{instance}");
    assert_eq!(
        rig.call("POST", &format!("{light}&heartBeat=true")).await.json()["code"],
        0
    );
    assert_eq!(rig.call("POST", &light).await.status, 503);
    let full = "serviceName=orders&beat=%7B%22ip%22:%2210.0.0.2%22,%22port%22:80%7D";
    let beat = rig.call("PUT", &format!("/v1/ns/instance/beat?{full}")).await;
    assert_eq!(beat.json()["code"], 20_404);
    assert_eq!(rig.bed.naming.counts().instances, 1);

    let status = rig.call("GET", "/v3/admin/muster/cluster").await.json();
    assert_eq!(status["faults"][0]["cause"], "disk_full");
    let nodes = rig.call("GET", "/ui/nodes").await;
    assert!(nodes.body.contains("disk is almost full"), "{}", nodes.body);
}

#[tokio::test]
async fn a_node_that_is_behind_sends_a_login_that_it_does_not_know_to_another_node() {
    let rig = Rig::enforced().await;
    fall_behind(&rig);
    let login = rig.form("POST", "/v1/auth/login", "username=new&password=secret").await;
    assert_eq!(login.status, 503, "{}", login.body);
    let beat = "/nacos/v1/ns/instance/beat?serviceName=orders&ip=10.0.0.1&port=80";
    assert_eq!(ask(&rig, "PUT", beat, &bearer("unknown")).await.status, 503);
}

#[tokio::test]
async fn a_tried_write_changes_nothing_and_fails_like_a_real_one() {
    let rig = Rig::open().await;
    let before = super::bad_input::state(&rig).await;
    let path = "/v3/admin/muster/cluster/try-write";
    assert_eq!(rig.call("POST", path).await.status, 200);
    assert_eq!(super::bad_input::state(&rig).await, before);
    let members = vec![MemberId(2), MemberId(3)];
    rig.bed.refuse_writes(Some(ProposeError::DiskFull { members }));
    let refused = rig.call("POST", path).await;
    assert_eq!(refused.status, 507, "{}", refused.body);
}
