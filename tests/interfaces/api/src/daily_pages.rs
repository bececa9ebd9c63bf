//! The forms for instances and users, and the timeline. The browser tests use them at a whole cluster.

use super::pages::{OWN, get, post, signed_in};
use super::rig::Rig;
use muster_model::{HealthChecker, Kind};
use muster_naming::testing::service;

const NEW: &str = "name=db&address=10.0.0.1:5432&cluster=DEFAULT&weight=2&metadata=zone%3Da&type=NONE&status=200";

fn checker(rig: &Rig) -> HealthChecker {
    let clusters = rig.bed.snapshot(&service("db")).clusters();
    clusters.into_values().next().expect("a cluster").checker
}

#[tokio::test]
async fn a_new_instance_replaces_neither_another_one_nor_the_check_of_others_unasked() {
    let rig = Rig::open().await;
    let instances = || rig.bed.snapshot(&service("db")).instances.clone();
    for _repeated in 0..2 {
        assert_eq!(post(&rig, "new-instance", OWN, NEW).await.status, 303);
    }
    let first = instances()[0].clone();
    assert_eq!((first.kind, first.metadata.get("zone")), (Kind::Persistent, Some("a")));
    assert_eq!(checker(&rig), HealthChecker::None);

    let heavier = post(&rig, "new-instance", OWN, &NEW.replace("weight=2", "weight=3")).await;
    assert!(heavier.body.contains("already: edit it"), "{}", heavier.body);
    assert_eq!(instances()[0].weight.get(), 2.0);

    let second = NEW.replace("10.0.0.1", "10.0.0.2").replace("NONE", "TCP");
    let warned = post(&rig, "new-instance", OWN, &second).await;
    assert_eq!(
        (warned.status, instances().len(), checker(&rig)),
        (409, 1, HealthChecker::None)
    );
    let (_, basis) = warned.body.split_once("name=\"basis\" value=\"").expect("a basis");
    let confirmed = format!("{second}&basis={}", basis.split('"').next().unwrap());
    assert_eq!(post(&rig, "new-instance", OWN, &confirmed).await.status, 303);
    assert_eq!((instances().len(), checker(&rig)), (2, HealthChecker::Tcp));
}

#[tokio::test]
async fn a_refused_instance_changes_nothing() {
    let rig = Rig::open().await;
    for (right, wrong) in [
        (":5432", ""),
        ("weight=2", "weight=-1"),
        ("NONE", "PING"),
        ("=NONE", "=TCP&port=0"),
        ("DEFAULT", "a%20b"),
    ] {
        let refused = post(&rig, "new-instance", OWN, &NEW.replace(right, wrong)).await;
        assert!(
            refused.status == 400 && refused.body.contains("role=\"alert\""),
            "{wrong}: {}",
            refused.body
        );
        assert!(!rig.bed.snapshot(&service("db")).exists, "{wrong}");
    }
    rig.register("db", "10.0.0.9:80", Kind::Ephemeral).await;
    assert!(
        !get(&rig, "/nacos/ui/service?name=db", "")
            .await
            .body
            .contains("new-instance")
    );
    let other_kind = post(&rig, "new-instance", OWN, &NEW.replace("DEFAULT", "other")).await;
    assert_eq!(other_kind.status, 400, "{}", other_kind.body);
    assert!(rig.bed.snapshot(&service("db")).settings.clusters.is_empty());
}

#[tokio::test]
async fn the_timeline_and_the_buttons_of_an_instance_follow_the_permissions() {
    let rig = Rig::enforced().await;
    let admin = rig.admin_token().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    for (method, id) in [
        ("POST", "open.yaml"),
        ("POST", "closed.yaml"),
        ("POST", "gone.yaml"),
        ("DELETE", "gone.yaml"),
    ] {
        let path = format!("/v1/cs/configs?group=DEFAULT_GROUP&dataId={id}&content=hush");
        rig.call_by(admin, method, &path, "").await.is(200, "true");
    }
    let reader = rig.token_of("ann", &[("public:*:config/open*", "r")]).await;
    let watcher = rig.token_of("bob", &[("public:*:naming/*", "r")]).await;
    for (token, query, expected) in [
        (admin, "", [true, true, true, true]),
        (admin, "?is=configs", [false, true, true, true]),
        (admin, "?is=instances", [true, false, false, false]),
        (admin, "?q=deleted", [false, false, false, true]),
        (&*reader, "", [false, true, false, false]),
        (&*watcher, "", [true, false, false, false]),
    ] {
        let page = get(&rig, &format!("/nacos/ui/changes{query}"), &signed_in(token))
            .await
            .body;
        let shown = ["10.0.0.1:80", "id=open.yaml", "id=closed.yaml", "id=gone.yaml"].map(|text| page.contains(text));
        assert!(shown == expected && !page.contains("hush"), "{query} {shown:?}: {page}");
    }
    for (token, has_buttons) in [(admin, true), (&*watcher, false)] {
        let page = get(&rig, "/nacos/ui/why?name=orders&address=10.0.0.1:80", &signed_in(token)).await;
        assert_eq!((page.status, page.body.contains("act=disable")), (200, has_buttons));
    }
}

#[tokio::test]
async fn a_new_user_needs_a_typed_or_a_generated_password_which_no_browser_keeps() {
    let rig = Rig::enforced().await;
    let admin = signed_in(rig.admin_token().await);
    let user = "kind=user&name=app&new=true&password=";
    assert_eq!(post(&rig, "account", &admin, user).await.status, 400);
    let made = post(&rig, "account", &admin, &format!("{user}&generate=true")).await;
    assert!(made.head.contains("no-store"));
    let start = made.body.find(">muster_").expect(&made.body) + 1;
    let password = made.body[start..].split('<').next().unwrap();
    let login = rig
        .form("POST", "/v1/auth/login", &format!("username=app&password={password}"))
        .await;
    assert_eq!(login.status, 200, "{}", login.body);
}

#[tokio::test]
async fn a_page_of_another_version_gets_the_files_of_this_node_which_no_browser_keeps() {
    let rig = Rig::enforced().await;
    for (file, kind) in [
        ("console-0123456789abcdef.css", "text/css"),
        ("console-0123456789abcdef.js", "text/javascript"),
        ("editor-0123456789abcdef.js", "text/javascript"),
    ] {
        let answer = get(&rig, &format!("/nacos/ui/{file}"), "").await;
        assert_eq!(answer.status, 200, "{file}");
        assert!(answer.head.contains("no-store") && !answer.head.contains("immutable"));
        assert!(answer.header("content-type").unwrap().starts_with(kind), "{file}");
    }
    for file in [
        "console-0123.css",
        "editor-0123456789abcdef.css",
        "other-0123456789abcdef.js",
    ] {
        assert_eq!(get(&rig, &format!("/nacos/ui/{file}"), "").await.status, 404, "{file}");
    }
}
