//! Logins, users, roles and permissions, as consoles and scripts manage them.

use super::pages::{OWN, get, post, signed_in};
use super::rig::Rig;
use serde_json::{Value, json};

/// A server whose administrator has the password `top`, and the token of the administrator.
async fn with_admin() -> (Rig, String) {
    let rig = Rig::enforced().await;
    let first = format!(
        "/v3/auth/user?username=nacos&newPassword=top&accessToken={}",
        rig.admin_token().await
    );
    assert_eq!(rig.call("PUT", &first).await.status, 200);
    let token = login(&rig, "nacos", "top").await;
    (rig, token)
}

async fn login(rig: &Rig, user: &str, password: &str) -> String {
    let form = format!("username={user}&password={password}");
    let answer = rig.form("POST", "/v1/auth/users/login", &form).await;
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer.json()["accessToken"].as_str().unwrap().to_owned()
}

async fn done(rig: &Rig, token: &str, method: &str, path: &str) -> Value {
    let answer = rig.call_by(token, method, path, "").await;
    assert_eq!(answer.status, 200, "{method} {path}: {}", answer.body);
    answer.json()
}

#[tokio::test]
async fn a_login_answers_a_token_and_who_the_user_is() {
    let (rig, _) = with_admin().await;
    for path in ["/v1/auth/login", "/v1/auth/users/login", "/v3/auth/user/login"] {
        let answer = rig
            .form("POST", &format!("{path}?username=nacos"), "password=top")
            .await;
        let body = answer.json();
        let token = body["accessToken"].as_str().unwrap();
        assert_eq!(
            answer.header("authorization").unwrap(),
            format!("Bearer {token}"),
            "{path}"
        );
        assert_eq!(body["tokenTtl"], 18_000);
        assert_eq!(
            (&body["globalAdmin"], &body["username"]),
            (&json!(true), &json!("nacos"))
        );
    }
}

#[tokio::test]
async fn an_unknown_user_and_a_wrong_password_get_the_same_403() {
    let (rig, _) = with_admin().await;
    for path in ["/v1/auth/users/login", "/v3/auth/user/login"] {
        let wrong = rig.form("POST", path, "username=nacos&password=x").await;
        let unknown = rig.form("POST", path, "username=x&password=top").await;
        assert_eq!((wrong.status, unknown.status), (403, 403));
        assert_eq!(wrong.body, unknown.body);
    }
}

#[tokio::test]
async fn accounts_are_managed_by_v1_and_v3() {
    let (rig, token) = with_admin().await;
    for (users, roles, permissions, list) in [
        ("/v1/auth/users", "/v1/auth/roles", "/v1/auth/permissions", ""),
        ("/v3/auth/user", "/v3/auth/role", "/v3/auth/permission", "/list"),
    ] {
        let data = |answer: Value| answer.get("data").cloned().unwrap_or(answer);
        let admin = |method, path: String| {
            let (rig, token) = (&rig, &token);
            async move { data(done(rig, token, method, &path).await) }
        };
        let grant = "role=dev&resource=public%3A%2A%3A%2A&action=rw";
        assert_eq!(
            admin("POST", format!("{users}?username=ann&password=a")).await,
            "create user ok!"
        );
        assert_eq!(
            admin("POST", format!("{roles}?role=dev&username=ann")).await,
            "add role ok!"
        );
        assert_eq!(
            admin("POST", format!("{permissions}?{grant}")).await,
            "add permission ok!"
        );
        let page = admin("GET", format!("{users}{list}?pageNo=1&pageSize=1&search=accurate")).await;
        assert_eq!((&page["totalCount"], &page["pagesAvailable"]), (&json!(2), &json!(2)));
        assert_eq!(
            page["pageItems"],
            json!([{"username": "ann", "password": "", "roles": ["dev"]}])
        );
        let page = admin("GET", format!("{users}{list}?username=%2Aco%2A&search=blur")).await;
        assert_eq!(page["pageItems"][0]["username"], "nacos");
        let page = admin("GET", format!("{roles}{list}?username=ann")).await;
        assert_eq!(page["pageItems"], json!([{"role": "dev", "username": "ann"}]));
        let page = admin("GET", format!("{permissions}{list}?role=dev")).await;
        assert_eq!(
            page["pageItems"],
            json!([{"role": "dev", "resource": "public:*:*", "action": "rw"}])
        );
        assert_eq!(
            admin("GET", format!("{users}/search?username=a")).await,
            json!(["ann", "nacos"])
        );
        assert_eq!(admin("GET", format!("{roles}/search?role=d")).await, json!(["dev"]));

        assert_eq!(
            admin("PUT", format!("{users}?username=ann&newPassword=b")).await,
            "update user ok!"
        );
        login(&rig, "ann", "b").await;
        assert_eq!(
            admin("DELETE", format!("{permissions}?{grant}")).await,
            "delete permission ok!"
        );
        assert_eq!(
            admin("DELETE", format!("{roles}?role=dev&username=ann")).await,
            "delete role of user ann ok!"
        );
        assert_eq!(
            admin("DELETE", format!("{users}?username=ann")).await,
            "delete user ok!"
        );
        assert_eq!(
            admin("DELETE", format!("{roles}?role=dev&username=ann")).await,
            "delete role of user ann ok!",
            "as in Nacos, also when the user is gone"
        );
    }
}

#[tokio::test]
async fn nobody_manages_accounts_without_being_an_administrator() {
    let (rig, token) = with_admin().await;
    done(&rig, &token, "POST", "/v3/auth/user?username=ann&password=a").await;
    let ann = login(&rig, "ann", "a").await;
    let grant = "role=dev&resource=%2A%3A%2A%3A%2A&action=rw";
    for token in ["", &ann, "wrong"] {
        for (method, path) in [
            ("POST", "/v1/auth/users?username=eve&password=e".to_owned()),
            ("DELETE", "/v1/auth/users?username=nacos".to_owned()),
            ("PUT", "/v1/auth/users?username=nacos&newPassword=e".to_owned()),
            ("GET", "/v1/auth/users?pageNo=1&pageSize=9".to_owned()),
            ("GET", "/v1/auth/users/search?username=a".to_owned()),
            ("POST", "/v3/auth/role?role=ROLE_ADMIN&username=ann".to_owned()),
            ("GET", "/v3/auth/role/list".to_owned()),
            ("POST", format!("/v3/auth/permission?{grant}")),
            ("GET", "/v3/auth/permission/list".to_owned()),
            ("GET", "/v3/admin/muster/access/events".to_owned()),
            ("GET", "/v3/admin/muster/member/events".to_owned()),
            ("POST", "/v3/admin/muster/access/users?users=%5B%5D".to_owned()),
            ("POST", "/v3/admin/muster/access/rotate-key".to_owned()),
            ("GET", "/v3/admin/muster/access/clients?client_id=eve".to_owned()),
            ("POST", "/v3/admin/muster/access/clients?client_id=eve".to_owned()),
            ("POST", "/v3/admin/muster/access/client-secret?client_id=eve".to_owned()),
        ] {
            let answer = rig
                .call(
                    method,
                    &format!(
                        "{path}{}accessToken={token}",
                        if path.contains('?') { '&' } else { '?' }
                    ),
                )
                .await;
            assert_eq!(answer.status, 403, "{method} {path}: {}", answer.body);
        }
    }
    done(&rig, &ann, "PUT", "/v3/auth/user?username=ann&newPassword=b").await;
    login(&rig, "ann", "b").await;
}

#[tokio::test]
async fn the_token_of_an_administrator_can_be_sent_as_nacos_reads_it() {
    let (rig, token) = with_admin().await;
    for (header, query) in [
        (format!("Authorization: Bearer {token}"), String::new()),
        (format!("accessToken: {token}"), String::new()),
        ("Accept: */*".to_owned(), format!("&accessToken={token}")),
    ] {
        let path = format!("/nacos/v3/auth/user/list?pageNo=1&pageSize=9{query}");
        let request = format!("GET {path} HTTP/1.1\r\nHost: h\r\n{header}\r\n\r\n");
        let answer = rig.raw(request.as_bytes()).await;
        assert_eq!(answer.status, 200, "{header}: {}", answer.body);
    }
}

#[tokio::test]
async fn users_change_their_own_password_with_the_old_one() {
    let (rig, token) = with_admin().await;
    let change = |old: &str| format!("/v1/auth/users/password?oldPassword={old}&newPassword=new&accessToken={token}");
    assert_eq!(rig.call("PUT", &change("wrong")).await.status, 403);
    assert_eq!(rig.call("PUT", &change("top")).await.status, 200);
    login(&rig, "nacos", "new").await;
}

#[tokio::test]
async fn the_first_administrator_is_created_once() {
    let (rig, _) = with_admin().await;
    for path in ["/v1/auth/users/admin", "/v3/auth/user/admin"] {
        let again = rig.form("POST", path, "password=x").await;
        assert_eq!(again.status, 409, "{}", again.body);
    }
    assert_eq!(rig.form("POST", "/v3/auth/user/admin", "").await.json()["code"], 409);
}

#[tokio::test]
async fn users_of_nacos_are_imported_with_their_passwords() {
    let (rig, token) = with_admin().await;
    let users = json!([{
        "username": "ann",
        "password_hash": "$2a$10$EuWPZHzz32dJN7jexM34MO.YqvKl0E06Ee7Vss7mpfkmizoI1hLvO",
        "roles": ["dev"],
    }]);
    let path = "/v3/admin/muster/access/users";
    let body = format!("users={}", users.to_string().replace('$', "%24"));
    let answer = rig.call_by(&token, "POST", path, &body).await;
    assert_eq!(answer.json(), json!({"created": 1, "existing": []}));
    assert_eq!(
        rig.call_by(&token, "POST", path, &body).await.json(),
        json!({"created": 0, "existing": ["ann"]})
    );
    login(&rig, "ann", "U*U").await;
    assert_eq!(rig.call_by(&token, "POST", path, "users=[{}]").await.status, 400);
}

#[tokio::test]
async fn permissions_are_added_to_a_role_all_or_none_and_each_is_an_event() {
    let (rig, token) = with_admin().await;
    done(&rig, &token, "POST", "/v3/auth/user?username=ann&password=secret").await;
    done(&rig, &token, "POST", "/v3/auth/role?username=ann&role=dev").await;
    for (second, status, count) in [("nonsense", 400, 0), ("b:*:*", 200, 2), ("b:*", 200, 2)] {
        let body = format!("role=dev&permissions={}", json!([["a:*:*", "r"], [second, "w"]]));
        let answer = rig
            .call_by(&token, "POST", "/v3/admin/muster/access/permissions", &body)
            .await;
        let listed = rig
            .call_by(
                &token,
                "GET",
                "/v3/auth/permission/list?pageNo=1&pageSize=9&role=dev",
                "",
            )
            .await;
        assert_eq!(
            (answer.status, &listed.json()["data"]["totalCount"]),
            (status, &json!(count)),
            "{second}"
        );
    }
    let events = done(&rig, &token, "GET", "/v3/admin/muster/access/events?count=20")
        .await
        .to_string();
    assert!(
        events.contains("a:*:* r to dev") && events.contains("b:*:* w to dev"),
        "{events}"
    );
}

#[tokio::test]
async fn events_say_who_did_what() {
    let (rig, token) = with_admin().await;
    let eve = rig.token_of("eve", &[("cluster", "rw")]).await;
    done(&rig, &token, "POST", "/v3/auth/user?username=ann&password=secret").await;
    rig.call_by(&eve, "POST", "/v3/auth/user?username=bob&password=secret", "")
        .await;
    let events = done(&rig, &token, "GET", "/v3/admin/muster/access/events?count=2").await;
    let seen = |index: usize| {
        let event = &events["events"][index];
        [
            &event["principal"],
            &event["source"],
            &event["action"],
            &event["resource"],
            &event["outcome"],
        ]
    };
    assert_eq!(seen(0), ["user:eve", "127.0.0.1", "create user", "bob", "refused"]);
    assert_eq!(seen(1), ["user:nacos", "127.0.0.1", "create user", "ann", "done"]);
    assert!(!events.to_string().contains("secret"));
    let refused = done(&rig, &token, "GET", "/v3/admin/muster/access/events?outcome=refused").await;
    assert_eq!(refused["events"].as_array().unwrap().len(), 1);
    for wrong in ["outcome=denied", "count=-1"] {
        let path = format!("/v3/admin/muster/access/events?{wrong}");
        assert_eq!(rig.call_by(&token, "GET", &path, "").await.status, 400, "{wrong}");
    }
}

#[tokio::test]
async fn only_members_are_asked_and_only_administrators_get_their_events() {
    let (rig, admin) = with_admin().await;
    let eve = rig.token_of("eve", &[("cluster", "r")]).await;
    for (token, method, target, status) in [
        (&eve, "POST", "report", 200),
        (&eve, "POST", "report?member=99", 400),
        (&eve, "POST", "report?member=127.0.0.1:1", 400),
        (&eve, "GET", "events", 403),
        (&admin, "GET", "events", 200),
        (&admin, "GET", "events?member=99", 400),
    ] {
        let answer = rig
            .call_by(token, method, &format!("/v3/admin/muster/member/{target}"), "")
            .await;
        assert_eq!(answer.status, status, "{target}: {}", answer.body);
    }
}

/// Returns what the events of successful requests say about the user `ann`, the newest first.
async fn done_by_ann(rig: &Rig, admin: &str) -> Vec<String> {
    let events = done(rig, admin, "GET", "/v3/admin/muster/access/events?outcome=done").await;
    let events = events["events"].as_array().unwrap().iter();
    let by_ann = events.filter(|event| event["principal"] == "user:ann");
    let text = |event: &Value| format!("{} {}", event["action"], event["resource"]).replace('"', "");
    by_ann.map(text).collect()
}

#[tokio::test]
async fn events_name_people_who_log_in_or_out_and_no_applications() {
    let (rig, admin) = with_admin().await;
    rig.token_of("ann", &[]).await;
    let account = "username=ann&password=secret";
    for who in ["", "&person=true"] {
        let answer = rig
            .form("POST", "/v3/auth/user/login", &format!("{account}{who}"))
            .await;
        assert_eq!(answer.status, 200, "{}", answer.body);
    }
    let entered = post(&rig, "sign-in", OWN, &format!("{account}&to=services")).await;
    let cookie = entered.header("set-cookie").unwrap().split(';').next().unwrap();
    let left = post(&rig, "sign-out", &format!("Cookie: {cookie}\r\n{OWN}"), "").await;
    assert_eq!((entered.status, left.status), (303, 303));
    assert_eq!(
        done_by_ann(&rig, &admin).await,
        ["log out web console", "log in web console", "log in command line"]
    );
}

#[tokio::test]
async fn events_name_who_has_registered_or_deregistered_an_instance_by_hand_and_no_applications() {
    let (rig, admin) = with_admin().await;
    let ann = rig.token_of("ann", &[("public:*:*", "rw")]).await;
    for (method, path, port) in [
        ("POST", "/v3/admin/ns/instance", 1),
        ("POST", "/v1/ns/instance", 2),
        ("POST", "/v1/ns/instance", 3),
        ("POST", "/v1/ns/instance", 4),
        ("DELETE", "/v1/ns/instance", 2),
        ("DELETE", "/v3/admin/ns/instance", 1),
    ] {
        let path = format!("{path}?serviceName=orders&ip=10.0.0.1&port={port}");
        let answer = rig.call_by(&ann, method, &path, "").await;
        assert_eq!(answer.status, 200, "{method} {path}: {}", answer.body);
    }
    for (page, instance) in [
        ("instance", "address=10.0.0.1:3&kind=ephemeral"),
        ("instances", "address=10.0.0.1:4&confirm=orders"),
    ] {
        let form = format!("name=orders&act=deregister&{instance}");
        let answer = post(&rig, page, &signed_in(&ann), &form).await;
        assert_eq!(answer.status, 303, "{}", answer.body);
    }
    assert_eq!(
        done_by_ann(&rig, &admin).await,
        [
            "deregister instance 10.0.0.1:4 of public:DEFAULT_GROUP:naming/orders",
            "deregister instance 10.0.0.1:3 of public:DEFAULT_GROUP:naming/orders",
            "deregister instance 10.0.0.1:1 of public:DEFAULT_GROUP:naming/orders",
            "register instance 10.0.0.1:1 of public:DEFAULT_GROUP:naming/orders",
        ]
    );
}

const LIST: &str = "/v1/ns/instance/list?serviceName=orders&app=shop&clientIP=10.0.0.7";

#[tokio::test]
async fn the_same_password_through_the_routes_of_nacos_ends_no_login_unless_that_is_asked_for() {
    let rig = Rig::enforced().await;
    let ann = rig.token_with("ann", "a", &[("*:*:*", "r")]).await;
    let admin = rig.admin_token().await;
    for (sender, path) in [
        (admin, "/v1/auth/users?username=ann&newPassword=a"),
        (admin, "/v3/auth/user?username=ann&newPassword=a"),
        (&ann, "/v1/auth/users/password?oldPassword=a&newPassword=a"),
    ] {
        done(&rig, sender, "PUT", path).await;
        done(&rig, &ann, "GET", LIST).await;
    }
    done(
        &rig,
        admin,
        "PUT",
        "/v3/auth/user?username=ann&newPassword=a&endLogins=true",
    )
    .await;
    assert_eq!(rig.call_by(&ann, "GET", LIST, "").await.status, 403);
}

#[tokio::test]
async fn the_console_names_the_running_clients_and_asks_what_a_new_password_does_to_them() {
    let rig = Rig::enforced().await;
    let ann = rig.token_with("ann", "a", &[("*:*:*", "r")]).await;
    let admin = signed_in(rig.admin_token().await);
    done(&rig, &ann, "GET", LIST).await;
    let form = get(&rig, "/nacos/ui/account?kind=user&name=ann", &admin).await.body;
    assert!(
        form.contains("shop 10.0.0.7") && !form.contains("end-old-logins"),
        "{form}"
    );

    let change = "kind=user&name=ann&roles=ann&password=b";
    let asked = post(&rig, "account", &admin, change).await;
    assert!(
        asked.status == 400 && asked.body.contains("choose whether"),
        "{}",
        asked.body
    );
    assert_eq!(
        post(&rig, "account", &admin, &format!("{change}&logins=keep"))
            .await
            .status,
        303
    );
    login(&rig, "ann", "a").await;
    let question = get(&rig, "/nacos/ui/end-old-logins?name=ann", &admin).await.body;
    assert!(question.contains("shop 10.0.0.7"), "{question}");

    assert_eq!(post(&rig, "end-old-logins", &admin, "name=ann").await.status, 303);
    assert_eq!(rig.call_by(&ann, "GET", LIST, "").await.status, 403);
    login(&rig, "ann", "b").await;
}

#[tokio::test]
async fn only_a_user_and_administrators_see_and_change_its_logins() {
    let rig = Rig::enforced().await;
    let (ann, ben) = (rig.token_of("ann", &[]).await, rig.token_of("ben", &[]).await);
    for (method, path) in [
        ("GET", "logins?username=ann"),
        ("POST", "end-old-logins?username=ann"),
        ("POST", "rotate-password?username=ann&password=new"),
    ] {
        let path = format!("/v3/admin/muster/access/{path}");
        assert_eq!(rig.call_by(&ben, method, &path, "").await.status, 403, "{path}");
        done(&rig, &ann, method, &path).await;
    }
    let of_all = rig.call_by(&ben, "GET", "/v3/admin/muster/access/logins", "").await;
    assert_eq!(of_all.status, 403);
}
