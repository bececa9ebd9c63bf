//! The pages of the web console.

use super::eureka_servers::eventually;
use super::rig::{Answer, JAVA, Rig, endpoints};
use muster_http::api::Login;
use muster_http::endpoint::{HandlerKind, Verb};
use muster_model::{Access, Kind};
use muster_naming::Switches;
use muster_naming::testing::{instance, key, service};

const HTML: &str = "Accept: text/html\r\n";
pub(super) const OWN: &str = "Origin: http://localhost\r\n";

pub(super) async fn get(rig: &Rig, path: &str, headers: &str) -> Answer {
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n");
    rig.raw(request.as_bytes()).await
}

pub(super) async fn post(rig: &Rig, page: &str, headers: &str, form: &str) -> Answer {
    let request = format!(
        "POST /nacos/ui/{page} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-www-form-urlencoded\r\n\
         Content-Length: {}\r\n{headers}\r\n{form}",
        form.len()
    );
    rig.raw(request.as_bytes()).await
}

pub(super) fn signed_in(token: &str) -> String {
    format!("Cookie: other=1; muster_session={token}\r\n{OWN}")
}

const DISABLE: &str = "name=orders&address=10.0.0.1:80&kind=ephemeral&act=disable";

async fn furnished(rig: Rig) -> Rig {
    for address in ["10.0.0.1:80", "10.0.0.2:80"] {
        rig.register("orders", address, Kind::Ephemeral).await;
    }
    rig
}

fn enabled(rig: &Rig) -> usize {
    let snapshot = rig.bed.snapshot(&service("orders"));
    snapshot.instances.iter().filter(|instance| instance.enabled).count()
}

#[tokio::test]
async fn the_start_page_redirects_browsers_to_the_console_and_not_programs() {
    let rig = Rig::open().await;
    for (path, target) in [
        ("/", "nacos/ui/services"),
        ("/nacos", "nacos/ui/services"),
        ("/nacos/", "ui/services"),
        ("/nacos/index.html", "ui/services"),
        ("/nacos/ui/", "services"),
    ] {
        let answer = get(&rig, path, HTML).await;
        assert_eq!(
            (answer.status, answer.header("location")),
            (302, Some(target)),
            "{path}"
        );
        let status = if path.len() <= "/nacos/".len() { 200 } else { 404 };
        assert_eq!(get(&rig, path, "Accept: */*\r\n").await.status, status, "{path}");
    }
}

#[tokio::test]
async fn the_list_shows_services_with_their_state_and_searches_them() {
    let rig = furnished(Rig::open().await).await;
    rig.register("ledger", "10.0.0.9:80", Kind::Ephemeral).await;
    let page = get(&rig, "/nacos/ui/services", "").await;
    assert!(page.status == 200 && page.body.contains("orders") && page.body.contains("ledger"));
    assert!(
        page.header("content-security-policy")
            .unwrap()
            .contains("default-src 'none'")
    );
    let found = get(&rig, "/nacos/ui/services?q=10.0.0.9&size=20", "").await.body;
    assert!(found.contains("ledger") && !found.contains("orders"));
    assert!(found.contains("name=\"size\" value=\"20\""), "the next search keeps it");
    let nothing = get(&rig, "/nacos/ui/services?ns=dev&q=ledger", "Accept-Language: zh-CN\r\n")
        .await
        .body;
    assert!(nothing.contains("public 中有 1 个"), "{nothing}");
    let subscribe = "/v1/ns/instance/list?serviceName=orders&udpPort=50000&clientIP=10.0.0.5&app=web";
    assert_eq!(rig.call_as(JAVA, "GET", subscribe).await.status, 200);
    let used = get(&rig, "/nacos/ui/services?q=app:web", "").await.body;
    assert!(used.contains("orders") && !used.contains("ledger"), "{used}");
    let empty = get(&rig, "/nacos/ui/services?ns=dev", "").await.body;
    assert!(empty.contains("serviceName=hello&amp;namespaceId=dev"), "{empty}");
    let unknown = get(&rig, "/nacos/ui/services?q=owner:web", "").await.body;
    assert!(unknown.contains("owner:web was only compared with names"), "{unknown}");
}

#[tokio::test]
async fn the_example_for_curl_has_no_double_slash_if_the_api_has_no_prefix() {
    let rig = Rig::with(|config| config.prefix = "/".to_owned()).await;
    rig.serve();
    let page = get(&rig, "/ui/services", "").await.body;
    assert!(page.contains("'http://localhost/v1/ns/instance?"), "{page}");
}

#[tokio::test]
async fn every_page_offers_the_namespaces_and_searches_in_the_chosen_one() {
    let rig = Rig::open().await;
    for tenant in ["a", "a-b", "a0", "ab"] {
        for id in ["x", "y"] {
            let publish = format!("/v1/cs/configs?tenant={tenant}&group=G&dataId={id}&content=1");
            rig.call("POST", &publish).await.is(200, "true");
        }
    }
    for page in ["services", "configs", "changes", "map", "nodes"] {
        let body = get(&rig, &format!("/nacos/ui/{page}?ns=dev"), "").await.body;
        let (_, choice) = body.split_once(r#"id="ns""#).expect(&body);
        let options = choice
            .split("</select>")
            .next()
            .unwrap()
            .split("<option value=\"")
            .skip(1);
        let ids: Vec<_> = options.filter_map(|option| option.split('"').next()).collect();
        assert_eq!(ids, ["public", "a", "a-b", "a0", "ab", "dev"], "{page}");
        assert!(
            body.contains(r#"<input type="hidden" name="ns" value="dev">"#),
            "{body}"
        );
    }
}

#[tokio::test]
async fn a_user_starts_in_its_namespace_also_if_that_has_only_configurations_or_nothing() {
    let rig = Rig::enforced().await;
    for tenant in ["dev", "hidden", "team-a"] {
        let publish = format!("/v1/cs/configs?tenant={tenant}&group=G&dataId=x&content=1");
        rig.call_by(rig.admin_token().await, "POST", &publish, "")
            .await
            .is(200, "true");
    }
    for (user, resource, start, namespace) in [
        ("ann", "dev:*:*", Some("configs?ns=dev"), "dev"),
        ("bob", "team-*:*:config/*", Some("configs?ns=team-a"), "team-a"),
        ("eve", "unused:*:*", None, "unused"),
    ] {
        let visitor = signed_in(&rig.token_of(user, &[(resource, "r")]).await);
        let first = get(&rig, "/nacos/ui/services", &visitor).await;
        assert_eq!(first.header("location"), start, "{user}");
        for page in [start.unwrap_or("services"), "configs", "changes", "map"] {
            let shown = get(&rig, &format!("/nacos/ui/{page}"), &visitor).await;
            let is_there = shown
                .body
                .contains(&format!(r#"<option value="{namespace}" selected>"#));
            assert!(shown.status == 200 && is_there, "{user}, {page}: {}", shown.body);
            assert!(
                !shown.body.contains(r#"value="hidden""#),
                "{user}, {page}: {}",
                shown.body
            );
        }
    }
}

#[tokio::test]
async fn links_to_other_pages_keep_the_namespace() {
    let rig = Rig::open().await;
    for page in ["services?ns=dev", "service?ns=dev&name=orders"] {
        let body = get(&rig, &format!("/nacos/ui/{page}"), "").await.body;
        for target in ["services", "changes", "map", "nodes"] {
            assert!(body.contains(&format!("href=\"{target}?ns=dev\" data-go")), "{body}");
        }
    }
    let usual = get(&rig, "/nacos/ui/services?ns=public", "").await.body;
    assert!(usual.contains("href=\"changes\" data-go"), "{usual}");
}

#[tokio::test]
async fn who_may_read_nothing_in_public_sees_another_namespace_first() {
    let rig = Rig::enforced().await;
    let token = rig.token_of("ann", &[("dev:*:*", "rw")]).await;
    let register = "/v1/ns/instance?serviceName=orders&namespaceId=dev&ip=10.0.0.1&port=80";
    rig.call_by(&token, "POST", register, "").await.is(200, "ok");
    let ann = signed_in(&token);
    for page in ["services", "changes", "map"] {
        let shown = get(&rig, &format!("/nacos/ui/{page}"), &ann).await;
        let is_chosen = shown.body.contains(r#"<option value="dev" selected>"#);
        assert!(shown.status == 200 && is_chosen, "{page}: {}", shown.body);
    }
    assert_eq!(get(&rig, "/nacos/ui/services?ns=public", &ann).await.status, 403);
}

#[tokio::test]
async fn each_instance_is_listed_with_the_reason_why_it_stays_registered() {
    let rig = furnished(Rig::open().await).await;
    rig.bed.disable_expiry();
    rig.register("ledger", "10.0.0.9:80", Kind::Persistent).await;
    for (name, lives_by) in [("orders", "last beat: "), ("ledger", "TCP check")] {
        let page = get(&rig, &format!("/nacos/ui/service?name={name}"), "").await.body;
        assert!(page.contains(lives_by), "{page}");
    }
}

#[tokio::test]
async fn instances_of_a_service_are_found_by_address_metadata_and_state() {
    let rig = furnished(Rig::open().await).await;
    rig.bed.disable_expiry();
    rig.bed.set_health(&service("orders"), &key("10.0.0.1:80"), false);
    for (search, found) in [
        ("", 2),
        ("10.0.0.2", 1),
        ("zone%3Da", 0),
        ("is%3Aunhealthy", 1),
        ("is%3Ahealthy", 1),
        ("is%3Adisabled", 0),
    ] {
        let page = get(&rig, &format!("/nacos/ui/service?name=orders&q={search}"), "").await;
        let rows = page.body.matches(r#"<th class="address" scope="row">"#).count();
        assert_eq!(rows, found, "{search}: {}", page.body);
    }
}

#[tokio::test]
async fn without_a_session_every_page_is_refused_with_a_link_to_the_login() {
    let rig = furnished(Rig::enforced().await).await;
    for endpoint in endpoints(|api| api.login == Login::Session).filter(|endpoint| endpoint.access != Access::Public) {
        let page = endpoint.path.trim_start_matches("/ui/");
        let answer = match endpoint.verb {
            Verb::Post => post(&rig, page, OWN, DISABLE).await,
            _ => get(&rig, &format!("/nacos/ui/{page}?{DISABLE}"), "").await,
        };
        assert!(
            answer.status == 403 && answer.body.contains("sign-in?to="),
            "{page}: {}",
            answer.body
        );
        assert!(!answer.body.contains("10.0.0.2"), "{page}");
    }
    assert_eq!(enabled(&rig), 2);
    for page in ["changes", "switches"] {
        let login = get(&rig, &format!("/nacos/ui/{page}"), "").await.body;
        assert!(login.contains(&format!("sign-in?to={page}\"")), "{login}");
    }
}

#[tokio::test]
async fn the_cookie_of_a_login_is_valid_only_for_pages() {
    let rig = furnished(Rig::enforced().await).await;
    rig.token_of("ann", &[("public:*:*", "r")]).await;
    let wrong = post(&rig, "sign-in", OWN, "username=ann&password=wrong&to=services").await;
    assert!(wrong.status == 403 && wrong.header("set-cookie").is_none());
    let right = post(
        &rig,
        "sign-in",
        OWN,
        "username=ann&password=secret&to=service%3Fname%3Dorders",
    )
    .await;
    assert_eq!(
        (right.status, right.header("location")),
        (303, Some("service?name=orders"))
    );
    let cookie = right.header("set-cookie").unwrap();
    // Without a path, a browser keeps it for the folder of the form.
    assert!(
        !cookie.contains("Path=") && cookie.contains("HttpOnly; SameSite=Strict"),
        "{cookie}"
    );
    let cookie = format!("Cookie: {}\r\n", cookie.split(';').next().unwrap());
    assert_eq!(get(&rig, "/nacos/ui/service?name=orders", &cookie).await.status, 200);
    assert_eq!(
        get(&rig, "/nacos/v1/ns/instance/list?serviceName=orders", &cookie)
            .await
            .status,
        403
    );
    assert_eq!(get(&rig, "/nacos/v3/admin/muster/services", &cookie).await.status, 403);
    assert_eq!(get(&rig, "/metrics", &cookie).await.status, 403);
}

#[tokio::test]
async fn the_form_to_sign_in_says_how_to_create_the_first_administrator() {
    let rig = Rig::enforced().await;
    let form = async || get(&rig, "/nacos/ui/sign-in", "").await.body;
    assert!(form().await.contains("muster user first-admin"));
    rig.admin_token().await;
    assert!(!form().await.contains("first-admin"));
}

#[tokio::test]
async fn signing_out_ends_the_login_also_for_a_copy_of_the_cookie() {
    let rig = furnished(Rig::enforced().await).await;
    let copied = signed_in(&rig.token_of("ann", &[("public:*:*", "r")]).await);
    let page = "/nacos/ui/service?name=orders";
    assert_eq!(get(&rig, page, &copied).await.status, 200);
    let left = post(&rig, "sign-out", &copied, "").await;
    assert_eq!((left.status, left.header("location")), (303, Some("services")));
    assert!(left.header("set-cookie").unwrap().contains("muster_session=; "));
    eventually("the copy is refused", async || {
        get(&rig, page, &copied).await.status == 403
    })
    .await;
}

#[tokio::test]
async fn people_change_their_own_password_with_the_old_one() {
    let rig = Rig::enforced().await;
    let reader = signed_in(&rig.token_of("ann", &[("public:*:*", "r")]).await);
    let shown = get(&rig, "/nacos/ui/services", &reader).await.body;
    assert!(shown.contains("href=\"password\""), "{shown}");
    assert_eq!(get(&rig, "/nacos/ui/password", &reader).await.status, 200);
    let wrong = post(&rig, "password", &reader, "old=wrong&new=better").await;
    assert!(
        wrong.status == 403 && wrong.body.contains("role=\"alert\"") && !wrong.body.contains("better"),
        "{}",
        wrong.body
    );
    let changed = post(&rig, "password", &reader, "old=secret&new=better").await;
    assert_eq!((changed.status, changed.header("location")), (303, Some("sign-in")));
    assert!(changed.header("set-cookie").unwrap().contains("muster_session=; "));
    for (password, status) in [("secret", 403), ("better", 303)] {
        let form = format!("username=ann&password={password}");
        assert_eq!(post(&rig, "sign-in", OWN, &form).await.status, status, "{password}");
    }
}

#[tokio::test]
async fn an_open_page_ends_when_its_visitor_loses_the_right() {
    let rig = furnished(Rig::enforced().await).await;
    let admin = signed_in(rig.admin_token().await);
    let reader = signed_in(&rig.token_of("ann", &[("public:*:*", "r")]).await);
    let page = "/nacos/ui/services";
    for (visitor, act, form) in [
        (&reader, "delete-account", "kind=role&name=ann"),
        // The lists of administrators are shared.
        (&admin, "sign-out", ""),
    ] {
        let shown = get(&rig, page, visitor).await;
        let known = shown.header("etag").unwrap();
        // As the script asks.
        let again = format!("{visitor}Cache-Control: max-age=1\r\nIf-None-Match: {known}\r\n");
        assert!([200, 304].contains(&get(&rig, page, &again).await.status));
        assert_eq!(post(&rig, act, &admin, form).await.status, 303);
        eventually("the page is refused", async || {
            get(&rig, page, &again).await.status == 403
        })
        .await;
    }
}

#[tokio::test]
async fn a_reader_sees_nothing_to_change_and_a_form_by_hand_is_refused() {
    let rig = furnished(Rig::enforced().await).await;
    let reader = signed_in(&rig.token_of("ann", &[("public:*:*", "r")]).await);
    let writer = signed_in(&rig.token_of("bob", &[("public:*:*", "rw")]).await);
    let page = |headers| get(&rig, "/nacos/ui/service?name=orders", headers);
    assert!(page(&writer).await.body.contains("act=disable"));
    let shown = page(&reader).await.body;
    assert!(shown.contains("10.0.0.1:80") && !shown.contains("act="), "{shown}");
    for (headers, is_offered) in [(&reader, false), (&writer, true)] {
        let list = get(&rig, "/nacos/ui/services", headers).await.body;
        assert_eq!(list.contains("new-service"), is_offered, "{list}");
    }
    let refused = get(&rig, "/nacos/ui/nodes", &reader).await;
    assert!(refused.status == 403 && refused.body.contains("sign-in?to=nodes"));
    let again = get(&rig, "/nacos/ui/sign-in?to=nodes&again=1", &reader).await.body;
    assert!(again.contains("You have no permission"), "{again}");
    assert_eq!(post(&rig, "instance", &reader, DISABLE).await.status, 403);
    assert_eq!(enabled(&rig), 2);
    let done = post(&rig, "instance", &writer, DISABLE).await;
    assert_eq!(
        (done.status, done.header("location")),
        (303, Some("drain?name=orders&address=10.0.0.1%3A80"))
    );
    assert_eq!(enabled(&rig), 1);
}

#[tokio::test]
async fn only_the_pages_of_the_node_itself_may_send_forms() {
    let rig = furnished(Rig::open().await).await;
    // The third origin may use the API, but not the cookie of the console.
    for origin in [
        "",
        "Origin: http://evil.example\r\n",
        "Origin: https://portal.example\r\n",
        "Origin: null\r\n",
        // The page uses plain HTTP, but the node is behind a proxy with TLS.
        "Origin: http://localhost\r\nSec-Fetch-Site: cross-site\r\n",
    ] {
        assert_eq!(post(&rig, "instance", origin, DISABLE).await.status, 403, "{origin}");
    }
    assert_eq!(enabled(&rig), 2);
    assert_eq!(post(&rig, "instance", OWN, DISABLE).await.status, 303);

    // The cookie of a login changes nothing.
    let rig = furnished(Rig::enforced().await).await;
    let token = rig.token_of("bob", &[("public:*:*", "rw")]).await;
    let foreign = format!("Cookie: muster_session={token}\r\nOrigin: http://evil.example\r\n");
    assert_eq!(post(&rig, "instance", &foreign, DISABLE).await.status, 403);
    assert_eq!(enabled(&rig), 2);
    assert_eq!(post(&rig, "instance", &signed_in(&token), DISABLE).await.status, 303);
}

#[tokio::test]
async fn the_last_instance_is_disabled_only_after_the_name_was_typed() {
    let rig = Rig::open().await;
    rig.register("orders", "10.0.0.1:80", Kind::Ephemeral).await;
    let refused = post(&rig, "instance", OWN, DISABLE).await;
    assert!(
        refused.status == 409 && refused.body.contains("name=\"confirm\""),
        "{}",
        refused.body
    );
    assert_eq!(enabled(&rig), 1);
    let confirmed = format!("{DISABLE}&confirm=orders");
    assert_eq!(post(&rig, "instance", OWN, &confirmed).await.status, 303);
    assert_eq!(enabled(&rig), 0);
}

/// Returns the state that a confirmation page is based on, from its form.
fn basis(question: &Answer) -> &str {
    let start = question.body.split_once("name=\"basis\" value=\"").expect("a basis").1;
    start.split_once('"').expect("its end").0
}

#[tokio::test]
async fn an_outdated_confirmation_is_asked_again_and_overwrites_nothing() {
    let rig = furnished(Rig::open().await).await;
    let edit = "name=orders&address=10.0.0.1:80&kind=ephemeral&act=edit";
    let question = get(&rig, &format!("/nacos/ui/instance?{edit}"), "").await;
    let form = format!("{edit}&basis={}&weight=", basis(&question));
    assert_eq!(
        post(&rig, "instance", OWN, &format!("{form}2&metadata=a%3D1"))
            .await
            .status,
        303
    );
    let late = post(&rig, "instance", OWN, &format!("{form}3&metadata=")).await;
    let has_both = late.body.contains("a=1") && late.body.contains("value=\"3\"");
    assert!(late.status == 409 && has_both, "{}", late.body);
    let edited = rig.bed.snapshot(&service("orders")).instances[0].clone();
    assert_eq!((edited.weight.get(), edited.metadata.get("a")), (2.0, Some("1")));

    let question = get(&rig, &format!("/nacos/ui/instance?{edit}"), "").await;
    let form = format!("{edit}&basis={}&weight=4&metadata=", basis(&question));
    let wrong = post(&rig, "instance", OWN, &format!("{form}a")).await;
    assert!(
        wrong.status == 400 && wrong.body.contains("value=\"4\"") && wrong.body.contains(">a</textarea>"),
        "{}",
        wrong.body
    );
    let form = format!("{edit}&basis={}&weight=4&metadata=a%3D2", basis(&wrong));
    assert_eq!(post(&rig, "instance", OWN, &form).await.status, 303);

    let question = get(&rig, &format!("/nacos/ui/instance?{DISABLE}"), "").await;
    let form = format!("{DISABLE}&confirm=orders&basis={}", basis(&question));
    let other = DISABLE.replace("10.0.0.1", "10.0.0.2");
    assert_eq!(post(&rig, "instance", OWN, &other).await.status, 303);
    assert_eq!(post(&rig, "instance", OWN, &form).await.status, 409);
    assert_eq!(enabled(&rig), 1);
}

#[tokio::test]
async fn a_change_of_instances_can_be_undone_by_its_author() {
    let rig = furnished(Rig::enforced().await).await;
    let permissions = [("public:*:*", "rw")];
    let ann = signed_in(&rig.token_of("ann", &permissions).await);
    let bob = signed_in(&rig.token_of("bob", &permissions).await);
    let first = || rig.bed.snapshot(&service("orders")).instances[0].clone();
    let offers_undo = async |headers: &str| {
        let page = get(&rig, "/nacos/ui/service?name=orders", headers).await.body;
        page.contains("You have changed 10.0.0.1:80.") && page.contains("action=\"undo\"")
    };
    let form_of = async |headers: &str| {
        let page = get(&rig, "/nacos/ui/service?name=orders", headers).await.body;
        let (_, rest) = page.split_once("name=\"at\" value=\"").unwrap();
        format!("name=orders&at={}", rest.split('"').next().unwrap())
    };
    let undo = async |headers: &str, form: &str| post(&rig, "undo", headers, form).await;

    let edit = "name=orders&address=10.0.0.1:80&kind=ephemeral&act=edit&weight=3&metadata=a%3D1";
    assert_eq!(post(&rig, "instance", &ann, edit).await.status, 303);
    assert!(offers_undo(&ann).await && !offers_undo(&bob).await);
    let form = form_of(&ann).await;
    assert_eq!(undo(&bob, &form).await.status, 409);
    assert_eq!(first().weight.get(), 3.0);
    let undone = undo(&ann, &form).await;
    assert_eq!(
        (undone.status, undone.header("location")),
        (303, Some("service?name=orders"))
    );
    assert_eq!((first().weight.get(), first().metadata.get("a")), (1.0, None));
    assert!(!offers_undo(&ann).await);

    // Nobody undoes what somebody else has changed since then.
    assert_eq!(post(&rig, "instance", &ann, edit).await.status, 303);
    let form = form_of(&ann).await;
    let other = edit.replace("weight=3", "weight=4");
    assert_eq!(post(&rig, "instance", &bob, &other).await.status, 303);
    assert!(!offers_undo(&ann).await && offers_undo(&bob).await);
    assert_eq!((undo(&ann, &form).await.status, first().weight.get()), (409, 4.0));

    // Undoing the enabling would disable the instance, which needs the usual confirmation.
    assert_eq!(post(&rig, "instance", &ann, DISABLE).await.status, 303);
    let enable = DISABLE.replace("disable", "enable");
    assert_eq!(post(&rig, "instance", &ann, &enable).await.status, 303);
    let question = "instances?name=orders&address=10.0.0.1%3A80&act=disable";
    assert_eq!(
        undo(&ann, &form_of(&ann).await).await.header("location"),
        Some(question)
    );
    assert_eq!(enabled(&rig), 2);
}

#[tokio::test]
async fn several_instances_are_changed_together_after_a_preview() {
    let rig = furnished(Rig::open().await).await;
    let both = "name=orders&address=10.0.0.1:80&address=10.0.0.2:80";
    let asked = get(&rig, &format!("/nacos/ui/instances?{both}&act=disable"), "").await;
    assert!(asked.body.contains("No instance keeps serving"), "{}", asked.body);
    let form = format!("{both}&act=disable&basis={}", basis(&asked));
    let refused = post(&rig, "instances", OWN, &form).await;
    assert!(
        refused.status == 409 && refused.body.contains("name=\"confirm\""),
        "{}",
        refused.body
    );
    assert_eq!(enabled(&rig), 2);
    let done = post(&rig, "instances", OWN, &format!("{form}&confirm=orders")).await;
    assert_eq!((done.status, enabled(&rig)), (303, 0), "{}", done.body);
    assert!(done.header("location").unwrap().starts_with("drain?name=orders&"));

    let weighted = post(&rig, "instances", OWN, &format!("{both}&act=weight&weight=3")).await;
    assert_eq!(weighted.header("location"), Some("service?name=orders"));
    let instances = rig.bed.snapshot(&service("orders")).instances.clone();
    assert!(instances.iter().all(|instance| instance.weight.get() == 3.0));
    let wrong = post(&rig, "instances", OWN, &format!("{both}&act=weight&weight=-1")).await;
    assert!(
        wrong.status == 400 && wrong.body.contains("value=\"-1\""),
        "{}",
        wrong.body
    );

    let metadata = async |text: &str| {
        let form = format!("{both}&act=metadata&metadata={text}");
        post(&rig, "instances", OWN, &form).await.status
    };
    assert_eq!((metadata("").await, metadata("zone").await), (400, 400));
    assert_eq!((metadata("team%3Dshop").await, metadata("zone%3Da").await), (303, 303));
    let instances = rig.bed.snapshot(&service("orders")).instances.clone();
    for instance in &instances {
        let held = ["team", "zone"].map(|key| instance.metadata.get(key));
        assert_eq!(held, [Some("shop"), Some("a")]);
    }

    let asked = get(&rig, &format!("/nacos/ui/instances?{both}&act=enable"), "").await;
    assert!(asked.body.contains("2 of 2 instances serve then"), "{}", asked.body);
    let one_is_missing = format!("{both}&address=10.0.0.3:80&act=enable");
    assert_eq!(post(&rig, "instances", OWN, &one_is_missing).await.status, 404);
    assert_eq!(enabled(&rig), 0);
    assert_eq!(
        post(&rig, "instances", OWN, &format!("{both}&act=enable")).await.status,
        303
    );
    assert_eq!(enabled(&rig), 2);

    let deregister = format!("{both}&act=deregister");
    assert_eq!(post(&rig, "instances", OWN, &deregister).await.status, 409);
    assert_eq!(enabled(&rig), 2);
    let left = post(&rig, "instances", OWN, &format!("{deregister}&confirm=orders")).await;
    assert_eq!((left.status, enabled(&rig)), (303, 0), "{}", left.body);
    let page = get(&rig, "/nacos/ui/service?name=orders", "").await.body;
    assert!(
        page.contains("No instances") && page.contains("10.0.0.2:80") && page.contains("deregistered"),
        "{page}"
    );
}

#[tokio::test]
async fn everything_at_a_host_is_listed_and_disabled_together() {
    let rig = furnished(Rig::open().await).await;
    for address in ["10.0.0.1:81", "10.0.0.9:81"] {
        rig.register("ledger", address, Kind::Ephemeral).await;
    }
    let page = get(&rig, "/nacos/ui/address?host=10.0.0.1", "").await.body;
    assert!(page.contains("10.0.0.1:80") && page.contains("10.0.0.1:81"), "{page}");
    assert!(!page.contains("10.0.0.2") && !page.contains("10.0.0.9"), "{page}");
    // The other member is dead, so nobody subscribes there.
    assert!(!page.contains("Some subscribers of other nodes are missing"), "{page}");
    let asked = get(&rig, "/nacos/ui/instances?host=10.0.0.1&act=disable", "").await;
    assert_eq!(
        asked.body.matches("1 of 2 instances keep serving").count(),
        2,
        "{}",
        asked.body
    );
    let form = format!("host=10.0.0.1&act=disable&basis={}", basis(&asked));
    let done = post(&rig, "instances", OWN, &form).await;
    assert_eq!(done.header("location"), Some("drain?host=10.0.0.1"), "{}", done.body);
    assert_eq!(enabled(&rig), 1);
    let drain = get(&rig, "/nacos/ui/drain?host=10.0.0.1", "").await.body;
    assert!(drain.contains("orders") && drain.contains("ledger"), "{drain}");
    assert_eq!(get(&rig, "/nacos/ui/drain?host=10.0.0.5", "").await.status, 404);
}

#[tokio::test]
async fn a_service_that_cannot_be_changed_is_named_and_the_others_at_the_host_are_changed() {
    let rig = furnished(Rig::open().await).await;
    rig.register("ledger", "10.0.0.1:81", Kind::Persistent).await;
    rig.bed.set_leader(false);
    let answer = post(&rig, "instances", OWN, "host=10.0.0.1&act=weight&weight=3").await;
    let named = "1 of 2 services were not changed: ledger: ";
    assert!(answer.body.contains(named), "{}", answer.body);
    let orders = rig.bed.snapshot(&service("orders"));
    let changed = orders.instances.iter().filter(|one| one.weight.get() == 3.0);
    assert_eq!(changed.count(), 1);
}

#[tokio::test]
async fn nothing_at_a_host_is_changed_by_who_may_change_only_a_part_of_it() {
    let rig = furnished(Rig::enforced().await).await;
    rig.register("ledger", "10.0.0.1:81", Kind::Ephemeral).await;
    let permissions = [("public:*:*", "r"), ("public:*:naming/orders", "w")];
    let writer = signed_in(&rig.token_of("bob", &permissions).await);
    let page = get(&rig, "/nacos/ui/address?host=10.0.0.1", &writer).await.body;
    assert!(page.contains("ledger") && !page.contains("name=\"act\""), "{page}");
    let refused = post(&rig, "instances", &writer, "host=10.0.0.1&act=disable").await;
    assert_eq!((refused.status, enabled(&rig)), (403, 2));
}

#[tokio::test]
async fn the_comparison_of_the_members_names_those_that_do_not_answer() {
    let rig = Rig::open().await;
    let compared = get(&rig, "/nacos/ui/compare", "").await.body;
    assert!(compared.contains("Node 2: it does not answer"), "{compared}");
}

#[tokio::test]
async fn a_node_is_removed_only_after_its_address_was_typed_and_refusals_are_explained() {
    let rig = Rig::open().await;
    let nodes = get(&rig, "/nacos/ui/nodes", "").await.body;
    assert!(
        nodes.contains("add-node") && nodes.contains("remove-node?id=2"),
        "{nodes}"
    );
    let asked = get(&rig, "/nacos/ui/remove-node?id=2", "").await;
    assert!(asked.body.contains("Type 127.0.0.1:8858 to confirm"), "{}", asked.body);
    let form = format!("id=2&basis={}", basis(&asked));
    let unconfirmed = post(&rig, "remove-node", OWN, &form).await;
    assert!(
        unconfirmed.status == 409 && unconfirmed.body.contains("Type the name"),
        "{}",
        unconfirmed.body
    );
    let group = "the members of a test group cannot change";
    let refused = post(&rig, "remove-node", OWN, &format!("{form}&confirm=127.0.0.1:8858")).await;
    assert!(
        refused.status == 409 && refused.body.contains(group),
        "{}",
        refused.body
    );
    let fewer = post(&rig, "remove-node", OWN, "id=2&basis=9&confirm=127.0.0.1:8858").await;
    assert!(fewer.status == 409 && !fewer.body.contains(group), "{}", fewer.body);
    assert_eq!(get(&rig, "/nacos/ui/remove-node?id=9", "").await.status, 404);

    let added = "client_address=127.0.0.1:8868&peer_address=127.0.0.1:9869";
    let refused = post(&rig, "add-node", OWN, &format!("id=3&{added}")).await;
    assert!(
        refused.status == 409 && refused.body.contains(group) && refused.body.contains("value=\"127.0.0.1:8868\""),
        "{}",
        refused.body
    );
    let wrong = post(&rig, "add-node", OWN, &format!("id=three&{added}")).await;
    assert_eq!(wrong.status, 400, "{}", wrong.body);
}

#[tokio::test]
async fn examples_connect_to_all_nodes_and_log_in_only_where_that_is_needed() {
    let rig = Rig::open().await;
    let page = get(&rig, "/nacos/ui/connect?ns=dev&name=orders", "").await.body;
    for line in [
        "spring.application.name=orders",
        "discovery.server-addr=127.0.0.1:8848,127.0.0.1:8858",
        "discovery.namespace=dev",
    ] {
        assert!(page.contains(line), "{page}");
    }
    assert!(!page.contains("USER"), "{page}");
    let rig = Rig::enforced().await;
    let reader = signed_in(&rig.token_of("ann", &[("public:*:*", "r")]).await);
    let page = get(&rig, "/nacos/ui/connect?with=curl", &reader).await.body;
    assert!(
        page.contains("username=USER") && page.contains("serviceName=hello"),
        "{page}"
    );
}

#[tokio::test]
async fn a_switch_is_changed_only_after_its_name_was_typed() {
    let rig = Rig::open().await;
    let page = get(&rig, "/nacos/ui/switches", "").await.body;
    for entry in Switches::WITH_EFFECT {
        assert!(page.contains(&format!("switch?entry={entry}")), "{page}");
        let asked = get(&rig, &format!("/nacos/ui/switch?entry={entry}"), "").await;
        // Only the status of the servers has no value by default.
        assert_eq!(basis(&asked).is_empty(), entry == "overriddenServerStatus", "{entry}");
    }
    let form = "entry=pushEnabled&basis=true&value=";
    assert_eq!(post(&rig, "switch", OWN, &format!("{form}false")).await.status, 409);
    let wrong = post(&rig, "switch", OWN, &format!("{form}no&confirm=pushEnabled")).await;
    assert!(
        wrong.status == 400 && wrong.body.contains("neither true nor false"),
        "{}",
        wrong.body
    );
    assert!(rig.bed.naming.switches().push);
    let confirmed = format!("{form}false&confirm=pushEnabled");
    let set = post(&rig, "switch", OWN, &confirmed).await;
    assert_eq!((set.status, set.header("location")), (303, Some("switches")));
    assert!(!rig.bed.naming.switches().push);
    assert_eq!(
        post(&rig, "switch", OWN, &confirmed).await.status,
        409,
        "it is false now"
    );
    let reset = "entry=pushEnabled&value=&confirm=pushEnabled";
    assert_eq!(post(&rig, "switch", OWN, reset).await.status, 303);
    assert!(rig.bed.naming.switches().push);
}

#[tokio::test]
async fn open_pages_share_their_list_of_services_and_a_new_page_has_the_newest() {
    let rig = furnished(Rig::open().await).await;
    let list = async |headers: &str| get(&rig, "/nacos/ui/services", headers).await.body;
    let again = "Cache-Control: max-age=1\r\n";
    assert!(list(again).await.contains("orders"));
    rig.register("ledger", "10.0.0.9:80", Kind::Ephemeral).await;
    assert!(list("").await.contains("ledger"));
    eventually("open pages show it", async || list(again).await.contains("ledger")).await;
}

#[tokio::test]
async fn a_page_of_ten_thousand_services_is_short() {
    let rig = Rig::open().await;
    rig.bed.disable_expiry();
    for number in 0..10_000 {
        rig.register(&format!("svc-{number}"), "10.0.0.1:80", Kind::Ephemeral)
            .await;
    }
    let page = get(&rig, "/nacos/ui/services", "Accept-Encoding: gzip\r\n").await;
    let bytes: usize = page.header("content-length").unwrap().parse().unwrap();
    assert!(bytes <= 12_000, "{bytes} bytes");
    let longest = get(&rig, "/nacos/ui/services?size=200", "").await.body;
    assert!(longest.contains("1–200 of 10,000"));
    assert_eq!(longest.matches("<tr id=").count(), 200);
}

#[tokio::test]
async fn without_a_leader_ephemeral_instances_can_be_changed_and_persistent_ones_say_why_not() {
    let rig = furnished(Rig::open().await).await;
    rig.register("ledger", "10.0.0.9:80", Kind::Persistent).await;
    rig.bed.set_leader(false);
    assert_eq!(post(&rig, "instance", OWN, DISABLE).await.status, 303);
    assert_eq!(enabled(&rig), 1);
    let edit = "name=ledger&address=10.0.0.9:80&kind=persistent&act=edit&weight=2";
    let refused = post(&rig, "instance", OWN, edit).await;
    assert!(
        refused.body.contains("did not find the Leader node"),
        "{}",
        refused.body
    );
}

#[tokio::test]
async fn frequent_reasons_of_a_refusal_are_translated() {
    let rig = furnished(Rig::open().await).await;
    rig.register("ledger", "10.0.0.9:80", Kind::Persistent).await;
    let chinese = format!("{OWN}Accept-Language: zh-CN\r\n");
    let refused = async |page: &str, form: &str, reason: &str| {
        let answer = post(&rig, page, &chinese, form).await;
        assert!(answer.body.contains(reason), "{reason}: {}", answer.body);
    };
    refused("sign-in", "username=ann&password=wrong", "用户名或密码错误").await;
    refused("delete-service", "name=orders&confirm=orders", "服务中仍有实例").await;
    assert_eq!(post(&rig, "new-service", OWN, "name=empty").await.status, 303);
    refused("new-service", "name=empty", "名称已存在").await;
    let character = "包含不允许的字符（the name of a service must not contain";
    refused("new-service", "name=my+shop", character).await;
    refused("service", "name=orders&threshold=2", "保护阈值应在 0 到 1 之间").await;
    rig.bed.set_leader(false);
    let edit = "name=ledger&address=10.0.0.9:80&kind=persistent&act=edit&weight=2";
    refused("instance", edit, "没有 Leader，无法进行持久化写入").await;
    let nodes = get(&rig, "/nacos/ui/nodes", &chinese).await.body;
    assert!(
        nodes.contains("没有 Leader，无法进行持久化写入（no raft leader"),
        "{nodes}"
    );
}

#[tokio::test]
async fn metadata_that_does_not_fit_into_lines_is_kept() {
    let rig = Rig::open().await;
    let mut added = instance("10.0.0.1:80", Kind::Ephemeral);
    added.metadata = [("key".to_owned(), "two\nlines".to_owned())].into_iter().collect();
    rig.bed
        .naming
        .register(&rig.bed.context(), &service("orders"), added)
        .await
        .unwrap();
    let edit = "name=orders&address=10.0.0.1:80&kind=ephemeral&act=edit";
    let question = get(&rig, &format!("/nacos/ui/instance?{edit}"), "").await;
    assert!(question.body.contains(r"&quot;two\nlines&quot;"), "{}", question.body);
    let form = format!(r#"{edit}&weight=2&metadata={{"key":"two\nlines"}}"#);
    assert_eq!(post(&rig, "instance", OWN, &form).await.status, 303);
    let edited = rig.bed.snapshot(&service("orders")).instances[0].clone();
    assert_eq!(
        (edited.weight.get(), edited.metadata.get("key")),
        (2.0, Some("two\nlines"))
    );
}

#[tokio::test]
async fn names_and_metadata_of_hostile_clients_are_shown_as_text() {
    let rig = Rig::open().await;
    let hostile = r#""><script>alert(1)</script><a/onclick='x'style=x href="javascript:1">"#;
    let mut added = instance("10.0.0.1:80", Kind::Ephemeral);
    added.metadata = [(hostile.to_owned(), format!("\u{202e}{hostile}"))]
        .into_iter()
        .collect();
    rig.bed
        .naming
        .register(&rig.bed.context(), &service("orders"), added)
        .await
        .unwrap();
    let asked = "name=orders&address=10.0.0.1:80&kind=ephemeral&act=edit";
    let search: String = hostile.bytes().map(|byte| format!("%{byte:02x}")).collect();
    let subscribe = format!("/v1/ns/instance/list?serviceName=orders&udpPort=50000&clientIP=10.0.0.5&app={search}");
    assert_eq!(rig.call_as(JAVA, "GET", &subscribe).await.status, 200);
    for page in [
        "service?name=orders".to_owned(),
        "service?name=orders&tab=subscribers".to_owned(),
        "why?name=orders&address=10.0.0.1:80".to_owned(),
        "address?host=10.0.0.5".to_owned(),
        "map".to_owned(),
        format!("instance?{asked}"),
        format!("services?q={search}"),
        format!("service?name=orders&q={search}"),
        format!("service?name={search}"),
        format!("sign-in?to={search}&username={search}"),
        format!("{search}?{search}"),
    ] {
        let answer = get(&rig, &format!("/nacos/ui/{page}"), "").await;
        assert!(
            answer.header("content-type").unwrap().starts_with("text/html"),
            "{page}"
        );
        for markup in ["<script>", "<a/", " style=", "\"javascript:"] {
            assert!(!answer.body.contains(markup), "{page} has {markup}: {}", answer.body);
        }
    }
}

#[tokio::test]
async fn copies_of_a_silent_site_are_neither_healthy_nor_editable_and_the_rule_has_fields() {
    let (rig, mut site) = (Rig::open().await, muster_naming::SiteCopies::new("east"));
    site.is_silent = true;
    let copy = instance("10.9.0.1:80", Kind::Ephemeral).copied_from("east");
    rig.bed.naming.set_sites(vec![site.clone()]);
    rig.bed
        .naming
        .set_site_copies(&site, &service("far"), vec![copy.into()]);
    let page = get(&rig, "/nacos/ui/service?name=far", "").await.body;
    assert!(page.contains("east, which does not answer"), "{page}");
    for text in ["All instances serve", "act=edit", "act=disable", r#"name="act""#] {
        assert!(!page.contains(text), "{text}: {page}");
    }
    let form = "name=far&threshold=0&metadata=a%3Db&sites=failover&sites.minimum=3";
    assert_eq!(post(&rig, "service", OWN, form).await.status, 303);
    let metadata = rig.bed.snapshot(&service("far")).settings.metadata.clone();
    assert_eq!(
        ["a", "sites", "sites.minimum"].map(|key| metadata.get(key)),
        ["b", "failover", "3"].map(Some)
    );
    let page = get(&rig, "/nacos/ui/service?name=far&tab=settings", "").await.body;
    assert!(
        page.contains(r#"value="failover" selected"#) && !page.contains("sites=failover"),
        "{page}"
    );
}

#[tokio::test]
async fn settings_of_a_service_are_saved_and_wrong_ones_are_explained() {
    let rig = furnished(Rig::open().await).await;
    let saved = post(
        &rig,
        "service",
        OWN,
        "name=orders&threshold=0.3&metadata=team%3Dshop%0D%0Aa%3Db",
    )
    .await;
    assert_eq!(saved.header("location"), Some("service?name=orders&tab=settings"));
    let settings = rig.bed.snapshot(&service("orders")).settings.clone();
    assert_eq!(
        (settings.protect_threshold, settings.metadata.get("a")),
        (0.3, Some("b"))
    );
    let refused = post(&rig, "service", OWN, "name=orders&threshold=2").await;
    assert!(refused.status == 400 && refused.body.contains("from 0 to 1"));
    let wrong = "name=orders&threshold=0.4&metadata=a%3Dc%0Awrong";
    let refused = post(&rig, "service", OWN, wrong).await;
    assert!(
        refused.status == 400 && refused.body.contains("value=\"0.4\"") && refused.body.contains(">a=c\nwrong<"),
        "what was typed is still there: {}",
        refused.body
    );
    let refused = post(&rig, "delete-service", OWN, "name=orders&confirm=orders").await;
    assert!(
        refused.status == 400 && refused.body.contains("still has instances"),
        "{}",
        refused.body
    );
    let created = rig.call("POST", "/v1/ns/service?serviceName=old&namespaceId=dev").await;
    assert_eq!(created.status, 200);
    let deleted = post(&rig, "delete-service", OWN, "ns=dev&name=old&confirm=old").await;
    assert_eq!(deleted.header("location"), Some("services?ns=dev"), "{}", deleted.body);
}

#[tokio::test]
async fn the_health_check_of_a_cluster_is_changed_with_the_checks_of_the_api() {
    let rig = furnished(Rig::open().await).await;
    let form = "name=orders&cluster=DEFAULT&type=HTTP&path=/up&status=204&port=81";
    let saved = post(&rig, "check", OWN, form).await;
    assert_eq!(saved.header("location"), Some("service?name=orders&tab=settings"));
    let page = get(&rig, "/nacos/ui/service?name=orders&tab=settings", "").await.body;
    assert!(
        page.contains("HTTP /up") && page.contains("check?name=orders"),
        "{page}"
    );
    let asked = get(&rig, "/nacos/ui/check?name=orders&cluster=DEFAULT", "").await;
    assert!(asked.body.contains("value=\"204\"") && asked.body.contains("value=\"81\""));
    let refused = post(&rig, "check", OWN, &format!("{form}&headers=Upgrade:other")).await;
    assert!(
        refused.status == 400 && refused.body.contains("Upgrade cannot be set"),
        "{}",
        refused.body
    );
    let none = "name=orders&cluster=DEFAULT&type=NONE";
    assert_eq!(post(&rig, "check", OWN, none).await.status, 303);
    let late = post(&rig, "check", OWN, &format!("{form}&basis={}", basis(&asked))).await;
    assert_eq!(late.status, 409, "{}", late.body);
}

#[tokio::test]
async fn the_list_of_services_is_also_a_file() {
    let rig = furnished(Rig::open().await).await;
    rig.register("ledger", "10.0.0.9:80", Kind::Ephemeral).await;
    let list = get(&rig, "/nacos/ui/services?q=orders", "").await.body;
    assert!(list.contains("export?q=orders&amp;format=csv"), "{list}");
    let csv = get(&rig, "/nacos/ui/export?q=orders&format=csv", "").await;
    assert!(csv.header("content-disposition").unwrap().contains("services.csv"));
    let lines: Vec<_> = csv.body.lines().collect();
    assert!(
        lines.len() == 2 && lines[1].starts_with(r#""public","DEFAULT_GROUP","orders","healthy",2,2,2,2,0,"#),
        "{}",
        csv.body
    );
    let json = get(&rig, "/nacos/ui/export?format=json", "").await.json();
    assert!(json[0]["name"] == "ledger" && json[1]["name"] == "orders", "{json}");
    assert_eq!(get(&rig, "/nacos/ui/export?format=xml", "").await.status, 400);
}

#[tokio::test]
async fn a_service_can_be_created_before_its_first_instance_registers() {
    let rig = Rig::open().await;
    let form = "ns=dev&group=SHOP&name=orders";
    let created = post(&rig, "new-service", OWN, form).await;
    let page = "service?ns=dev&group=SHOP&name=orders";
    assert_eq!((created.status, created.header("location")), (303, Some(page)));
    assert_eq!(get(&rig, &format!("/nacos/ui/{page}"), "").await.status, 200);
    let again = post(&rig, "new-service", OWN, form).await;
    assert!(
        again.status == 400 && again.body.contains("already exists") && again.body.contains("value=\"SHOP\""),
        "{}",
        again.body
    );
}

#[tokio::test]
async fn files_are_kept_by_browsers_and_every_page_has_a_handler() {
    let rig = Rig::closed().await;
    for endpoint in endpoints(|api| api.login == Login::Session) {
        assert!(!matches!(endpoint.handler, HandlerKind::NotOffered(_)));
        if matches!(endpoint.handler, HandlerKind::Always) {
            let answer = get(&rig, &format!("/nacos{}", endpoint.path), "").await;
            assert!(answer.status == 200 && answer.header("cache-control").unwrap().contains("immutable"));
        }
    }
    let starting = get(&rig, "/nacos/ui/services", "").await;
    assert!(starting.status == 503 && starting.body.contains("its status is STARTING"));
    let starting = get(&rig, "/nacos/ui/services", "Accept-Language: zh-CN\r\n").await.body;
    assert!(starting.contains("节点未就绪"), "{starting}");
}

#[tokio::test]
async fn a_new_namespace_without_an_id_gets_its_name_as_the_id_if_that_is_valid() {
    let rig = Rig::open().await;
    for name in ["load+test", "%E5%8E%8B%E6%B5%8B"] {
        let created = post(&rig, "namespace", OWN, &format!("new=true&name={name}")).await;
        assert_eq!(created.status, 303, "{}", created.body);
    }
    let page = get(&rig, "/nacos/ui/namespaces", "").await.body;
    assert!(
        page.contains("<code>load-test</code>") && page.contains("压测"),
        "{page}"
    );
}

#[tokio::test]
async fn namespaces_get_names_in_the_console_and_lose_them_without_their_services() {
    let rig = Rig::open().await;
    let created = post(&rig, "namespace", OWN, "new=true&id=dev&name=Development").await;
    assert_eq!((created.status, created.header("location")), (303, Some("namespaces")));
    let again = post(&rig, "namespace", OWN, "new=true&id=dev&name=Other").await;
    assert!(
        again.status == 400 && again.body.contains("already exists") && again.body.contains("value=\"Other\""),
        "{}",
        again.body
    );
    let made = post(&rig, "new-service", OWN, "ns=dev&name=orders").await;
    assert_eq!(made.status, 303, "{}", made.body);
    let renamed = post(&rig, "namespace", OWN, "id=dev&name=Dev+2&description=for+tests").await;
    assert_eq!(renamed.status, 303, "{}", renamed.body);
    let page = get(&rig, "/nacos/ui/namespaces", "").await.body;
    assert!(page.contains("Dev 2") && page.contains("for tests"), "{page}");
    assert_eq!(post(&rig, "delete-namespace", OWN, "id=dev").await.status, 303);
    let page = get(&rig, "/nacos/ui/services?ns=dev", "").await.body;
    assert!(page.contains("orders") && !page.contains("Dev 2"), "{page}");
    let form = get(&rig, "/nacos/ui/namespace?id=gone", "").await.body;
    assert!(form.contains("name=\"id\" value=\"gone\""), "{form}");
    assert_eq!(post(&rig, "namespace", OWN, "name=Nameless").await.status, 400);
    let refused = post(&rig, "delete-namespace", OWN, "id=public").await;
    assert!(
        refused.status == 400 && refused.body.contains("cannot be changed"),
        "{}",
        refused.body
    );
}

#[tokio::test]
async fn administrators_manage_users_roles_and_clients_and_nobody_else_does() {
    let rig = Rig::enforced().await;
    let admin = signed_in(rig.admin_token().await);
    let other = signed_in(&rig.token_of("ann", &[("*:*:*", "rw")]).await);
    let user = "kind=user&name=eve&new=true&password=secret&roles=shop,+audit,+shop";
    let refused = post(&rig, "account", &other, user).await;
    assert!(refused.status == 403 && get(&rig, "/nacos/ui/access", &other).await.status == 403);
    assert!(
        !get(&rig, "/nacos/ui/nodes", &other)
            .await
            .body
            .contains("href=\"access\"")
    );

    let created = post(&rig, "account", &admin, user).await;
    assert_eq!(
        (created.status, created.header("location")),
        (303, Some("access")),
        "{}",
        created.body
    );
    let role = "kind=role&name=shop&permissions=public:*:*+rw%0D%0Adev:*:*+r";
    assert_eq!(post(&rig, "account", &admin, role).await.status, 303);
    let new = "kind=role&new=true&name=ops&action=rw&of=config&namespace=test&group=*&item=app-*";
    assert_eq!(post(&rig, "account", &admin, new).await.status, 303);
    let again = post(&rig, "account", &admin, &new.replace("app-", "db-")).await;
    assert!(
        again.status == 400 && again.body.contains("value=\"db-*\""),
        "{}",
        again.body
    );
    let listed = get(&rig, "/nacos/ui/access?tab=roles", &admin).await.body;
    assert!(listed.contains("test:*:config/app-* rw"), "{listed}");
    let seen_before = get(&rig, "/nacos/ui/account?kind=role&name=shop", &admin).await;
    let fewer = "kind=role&name=shop&permissions=dev:*:*+r";
    assert_eq!(post(&rig, "account", &admin, fewer).await.status, 303);
    let late = format!("{role}&basis={}", basis(&seen_before));
    assert_eq!(post(&rig, "account", &admin, &late).await.status, 409);
    let roles = get(&rig, "/nacos/ui/access?tab=roles", &admin).await.body;
    assert!(roles.contains("dev:*:* r") && !roles.contains("public:*:*"), "{roles}");
    assert!(roles.contains("<td>All"), "{roles}");
    assert_eq!(
        post(&rig, "account", &admin, "kind=user&name=eve&roles=shop")
            .await
            .status,
        303
    );
    let users = get(&rig, "/nacos/ui/access", &admin).await.body;
    assert!(users.contains("eve") && !users.contains("audit"), "{users}");
    for (tab, found, other) in [("", "eve", "ann"), ("roles", "shop", "ann")] {
        let page = get(&rig, &format!("/nacos/ui/access?tab={tab}&q={found}"), &admin)
            .await
            .body;
        let is_listed = |name: &str| page.contains(&format!("&amp;name={name}\""));
        assert!(is_listed(found) && !is_listed(other), "{page}");
    }

    let client = post(&rig, "account", &admin, "kind=client&name=ci&new=true&roles=shop").await;
    assert!(
        client.status == 200 && client.body.contains("Copy it now") && client.head.contains("no-store"),
        "{}",
        client.body
    );
    assert!(
        get(&rig, "/nacos/ui/access?tab=clients", &admin)
            .await
            .body
            .contains("ci")
    );
    assert_eq!(
        post(&rig, "delete-account", &admin, "kind=user&name=eve").await.status,
        303
    );
    let events = get(&rig, "/nacos/ui/access?tab=events&is=done", &admin).await.body;
    let (_, events) = events.split_once("<tbody>").unwrap();
    assert!(events.contains("delete user") && !events.contains("secret"), "{events}");
    let last = post(&rig, "delete-account", &admin, "kind=user&name=nacos").await;
    assert!(
        last.status == 400 && last.body.contains("role=\"alert\""),
        "{}",
        last.body
    );
}

#[tokio::test]
async fn administrators_replace_secrets_and_can_end_all_logins() {
    let rig = Rig::enforced().await;
    let admin = signed_in(rig.admin_token().await);
    let client = "kind=client&name=ci&new=true&roles=shop";
    assert_eq!(post(&rig, "account", &admin, client).await.status, 200);
    let form = get(&rig, "/nacos/ui/account?kind=client&name=ci", &admin).await.body;
    assert!(form.contains("client-secret?name=ci"), "{form}");
    let secret = post(&rig, "client-secret", &admin, "name=ci&end=true").await;
    assert!(
        secret.status == 200 && secret.body.contains("Copy it now") && secret.head.contains("no-store"),
        "{}",
        secret.body
    );
    let nobody = post(&rig, "client-secret", &admin, "name=nobody").await;
    assert!(
        nobody.status >= 400 && nobody.body.contains("role=\"alert\""),
        "{}",
        nobody.body
    );

    let page = "/nacos/ui/access?tab=clients";
    assert_eq!(post(&rig, "signing-keys", &admin, "").await.status, 303);
    assert_eq!(get(&rig, page, &admin).await.status, 200);
    assert_eq!(post(&rig, "signing-keys", &admin, "end=true").await.status, 303);
    eventually("the login has ended", async || {
        get(&rig, page, &admin).await.status == 403
    })
    .await;
}

#[tokio::test]
async fn a_page_that_the_browser_has_is_not_sent_again() {
    let rig = furnished(Rig::open().await).await;
    // This page shows no times. They would change it with every request.
    let page = "/nacos/ui/service?name=orders&tab=settings";
    let first = get(&rig, page, "").await;
    let known = format!("If-None-Match: {}\r\n", first.header("etag").unwrap());
    let again = get(&rig, page, &known).await;
    assert_eq!(again.status, 304);
    let policy = "content-security-policy";
    assert_eq!(again.header(policy), first.header(policy));
    // The page shows the number of instances in a tab, so it changes.
    rig.register("orders", "10.0.0.3:80", Kind::Ephemeral).await;
    assert_eq!(get(&rig, page, &known).await.status, 200);
}

#[tokio::test]
async fn without_access_control_only_the_script_of_the_console_changes_something_behind_a_proxy() {
    let rig = furnished(Rig::open().await).await;
    let script = "Muster-Console: 1\r\n";
    for (host, header, left) in [
        ("127.0.0.5:3000", "", 2),
        ("rebound.example", script, 2),
        ("127.0.0.5:8080", script, 1),
    ] {
        let headers = format!("Origin: http://{host}\r\nCookie: muster_site=1\r\n{header}");
        post(&rig, "instance", &headers, DISABLE).await;
        assert_eq!(enabled(&rig), left, "{headers}");
    }
}
