//! The configuration store over HTTP.

use super::pages::{OWN, post, signed_in};
use super::rig::{Answer, Rig};
use muster_http::budget::Work;
use muster_http::listings::UNREAD_BYTES_MAX;
use muster_runtime::TaskKind;
use std::sync::Arc;
use std::task::{Context, Waker};

const CONFIG: &str = "/v1/cs/configs?dataId=a.yaml&group=G";

async fn publish(rig: &Rig, content: &str) {
    let path = format!("{CONFIG}&content={content}");
    rig.call("POST", &path).await.is(200, "true");
}

/// A long poll of a client whose copy has this MD5.
async fn poll(rig: &Rig, md5: &str, headers: &str) -> Answer {
    let body = format!("Listening-Configs=a.yaml%02G%02{md5}%01");
    let length = body.len();
    let request = format!(
        "POST /nacos/v1/cs/configs/listener HTTP/1.1\r\nHost: h\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    );
    rig.raw(request.as_bytes()).await
}

#[tokio::test]
async fn a_configuration_is_returned_as_it_was_published_until_it_is_removed() {
    let rig = Rig::open().await;
    rig.call("GET", CONFIG).await.is(404, "config data not exist");
    let long = "line: größe\n".repeat(1_000);
    let body = format!("type=yaml&content={}", long.replace('\n', "%0A"));
    rig.form("POST", CONFIG, &body).await.is(200, "true");
    let found = rig.call("GET", CONFIG).await;
    found.is(200, &long);
    assert_eq!(found.header("config-type"), Some("yaml"));
    assert_eq!(found.header("content-type"), Some("text/plain;charset=UTF-8"));
    rig.call("DELETE", CONFIG).await.is(200, "true");
    assert_eq!(rig.call("GET", "/v2/cs/config?dataId=a.yaml&group=G").await.status, 404);
}

#[tokio::test]
async fn null_and_public_in_any_case_mean_the_default_namespace_unless_one_of_that_name_exists() {
    let rig = Rig::open().await;
    rig.call("POST", &format!("{CONFIG}&content=x&tenant=null"))
        .await
        .is(200, "true");
    for tenant in ["", "NULL", "Public"] {
        rig.call("GET", &format!("{CONFIG}&tenant={tenant}")).await.is(200, "x");
    }
    let in_v3 = "/v3/admin/cs/config?dataId=a.yaml&groupName=G&namespaceId=null";
    assert_eq!(rig.call("GET", in_v3).await.status, 404);
    let listening = "Listening-Configs=a.yaml%02G%02%02null%01%0A";
    let changed = rig.form("POST", "/v1/cs/configs/listener", listening).await;
    changed.is(200, "a.yaml%02G%02null%01");
    let create = "/v1/console/namespaces?customNamespaceId=Public&namespaceName=p";
    rig.call("POST", create).await.is(200, "true");
    let own = format!("{CONFIG}&tenant=Public");
    assert_eq!(rig.call("GET", &own).await.status, 404);
    rig.call("POST", &format!("{own}&content=y")).await.is(200, "true");
    let delete = "/v1/console/namespaces?namespaceId=Public";
    rig.call("DELETE", delete).await.is(200, "true");
    rig.call("GET", &own).await.is(200, "y");
    for _ in 0..2 {
        rig.call("DELETE", &own).await.is(200, "true");
    }
    rig.call("GET", CONFIG).await.is(200, "x");
}

#[tokio::test]
async fn a_configuration_in_a_namespace_called_null_hides_no_other_one_and_only_until_it_is_deleted() {
    let rig = Rig::open().await;
    let aliased = format!("{CONFIG}&tenant=null");
    rig.call("POST", &format!("{CONFIG}&content=default"))
        .await
        .is(200, "true");
    let literal = |method: &'static str, id: &str| {
        let (rig, path) = (
            &rig,
            format!("/v3/admin/cs/config?dataId={id}&groupName=G&namespaceId=null&content=own"),
        );
        async move { assert_eq!(rig.call(method, &path).await.status, 200) }
    };
    literal("POST", "other.yaml").await;
    rig.call("GET", &aliased).await.is(200, "default");
    literal("POST", "a.yaml").await;
    rig.call("GET", &aliased).await.is(200, "own");
    literal("DELETE", "a.yaml").await;
    rig.call("GET", &aliased).await.is(200, "default");
    rig.call("POST", &format!("{aliased}&content=again"))
        .await
        .is(200, "true");
    rig.call("GET", &aliased).await.is(200, "again");
    rig.call("GET", CONFIG).await.is(200, "default");
}

#[tokio::test]
async fn a_beta_release_reaches_an_ipv6_address_however_it_is_spelled() {
    let rig = Rig::open().await;
    publish(&rig, "main").await;
    let request = |method: &str, query: &str, header: &str| {
        format!("{method} /nacos{CONFIG}{query} HTTP/1.1\r\nHost: h\r\n{header}\r\n\r\n")
    };
    let beta = request("POST", "&content=beta", "betaIps: 0:0:0:0:0:0:0:1");
    rig.raw(beta.as_bytes()).await.is(200, "true");
    for (address, content) in [("::1", "beta"), ("[0::1%lo]", "beta"), ("::2", "main")] {
        let read = request("GET", "", &format!("X-Real-IP: {address}"));
        rig.raw(read.as_bytes()).await.is(200, content);
    }
}

#[tokio::test]
async fn a_long_answer_is_refused_while_clients_leave_too_many_unread() {
    let rig = Rig::open().await;
    let published = rig
        .form("POST", CONFIG, &format!("content={}", "x".repeat(70_000)))
        .await;
    published.is(200, "true");
    let unread = vec![0; UNREAD_BYTES_MAX].into();
    let unread = rig
        .handle
        .state()
        .listings
        .count([127, 0, 0, 1].into(), unread)
        .unwrap();
    assert_eq!(rig.call("GET", CONFIG).await.status, 503);
    drop(unread);
    assert_eq!(rig.call("GET", CONFIG).await.status, 200);
}

#[tokio::test]
async fn what_one_version_publishes_every_version_returns() {
    let rig = Rig::open().await;
    let (v2, v3) = (
        "/v2/cs/config?dataId=a.yaml&group=G",
        "/v3/admin/cs/config?dataId=a.yaml&groupName=G",
    );
    for (path, content) in [(v2, "größe: 2"), (v3, "größe: 3")] {
        let published = rig.form("POST", path, &format!("content={content}")).await;
        published.is(200, r#"{"code":0,"message":"success","data":true}"#);
        rig.call("GET", CONFIG).await.is(200, content);
        for (path, pointer) in [
            (v2, "/data"),
            (v3, "/data/content"),
            ("/v3/client/cs/config?dataId=a.yaml&groupName=G", "/data/content"),
        ] {
            let found = rig.call("GET", path).await.json();
            assert_eq!(found.pointer(pointer), Some(&serde_json::json!(content)), "{path}");
        }
    }
}

#[tokio::test]
async fn a_publish_with_an_old_md5_is_refused_in_the_form_of_each_version() {
    let rig = Rig::open().await;
    publish(&rig, "one").await;
    for path in [
        "/v1/cs/configs?group=G",
        "/v2/cs/config?group=G",
        "/v3/admin/cs/config?groupName=G",
    ] {
        let request = format!(
            "POST /nacos{path}&dataId=a.yaml&content=two HTTP/1.1\r\nHost: h\r\ncasMd5: 0\r\nContent-Length: 0\r\n\r\n"
        );
        let refused = rig.raw(request.as_bytes()).await;
        assert_eq!(refused.status, 409, "{path}");
        assert!(refused.body.contains("has changed"), "{}", refused.body);
    }
    rig.call("GET", CONFIG).await.is(200, "one");
}

#[tokio::test]
async fn a_long_poll_answers_when_the_configuration_changes() {
    let rig = Arc::new(Rig::open().await);
    publish(&rig, "one").await;
    let md5 = rig.call("GET", CONFIG).await.header("content-md5").unwrap().to_owned();
    poll(&rig, "old", "Long-Pulling-Timeout: 30000\r\n")
        .await
        .is(200, "a.yaml%02G%01");
    poll(&rig, &md5, "").await.is(200, "");
    poll(
        &rig,
        &md5,
        "Long-Pulling-Timeout: 600\r\nUser-Agent: muster-sdk:v0.2.0\r\n",
    )
    .await
    .is(200, "");
    let (told, answer) = tokio::sync::oneshot::channel();
    let polling = rig.clone();
    rig.tasks.spawn("poll", TaskKind::Contained, async move {
        let _ = told.send(poll(&polling, &md5, "Long-Pulling-Timeout: 30000\r\n").await);
    });
    while rig.states().nacos.config_polls.used() == 0 {
        tokio::task::yield_now().await;
    }
    publish(&rig, "two").await;
    answer.await.unwrap().is(200, "a.yaml%02G%01");
}

#[tokio::test]
async fn a_long_poll_ends_when_its_node_falls_behind() {
    let rig = Rig::open().await;
    let fall_behind = async {
        while rig.states().nacos.config_polls.used() == 0 {
            tokio::task::yield_now().await;
        }
        rig.bed.set_status(|status| status.health.is_behind = true);
    };
    let polling = poll(&rig, "", "Long-Pulling-Timeout: 60000\r\n");
    let before_its_timeout = tokio::time::timeout(std::time::Duration::from_secs(55), polling);
    tokio::join!(before_its_timeout, fall_behind).0.unwrap().is(200, "");
}

#[tokio::test]
async fn requests_that_would_wait_beyond_the_limit_are_refused() {
    let rig = Rig::open().await;
    publish(&rig, "one").await;
    let md5 = rig.call("GET", CONFIG).await.header("content-md5").unwrap().to_owned();
    // Each client 1.x has one waiting request, and thousands of clients can share an address.
    let mut others = rig
        .states()
        .nacos
        .config_polls
        .take([10, 0, 0, 1].into(), 5_000)
        .unwrap();
    others.grow_anyway(1 << 20);
    let refused = poll(&rig, &md5, "Long-Pulling-Timeout: 30000\r\n").await;
    assert_eq!(refused.status, 503, "{}", refused.body);
}

#[tokio::test]
async fn a_long_poll_that_names_its_time_in_seconds_waits_for_a_change() {
    let rig = Rig::open().await;
    let change = async {
        while rig.states().nacos.config_polls.used() == 0 {
            tokio::task::yield_now().await;
        }
        publish(&rig, "one").await;
    };
    let wait = async {
        poll(&rig, "", "Long-Pulling-Timeout: 30\r\n")
            .await
            .is(200, "a.yaml%02G%01")
    };
    tokio::join!(wait, change);
}

#[tokio::test]
async fn the_metrics_of_an_address_show_only_its_copies() {
    let rig = Rig::open().await;
    publish(&rig, "one").await;
    let md5 = rig.call("GET", CONFIG).await.header("content-md5").unwrap().to_owned();
    let look = async {
        while rig.states().nacos.config_polls.used() == 0 {
            tokio::task::yield_now().await;
        }
        let path = "/v3/admin/cs/metrics/cluster?dataId=a.yaml&groupName=G";
        assert_eq!(rig.data(&format!("{path}&ip=127.0.0.1")).await["copies"][0]["md5"], md5);
        assert!(rig.data(&format!("{path}&ip=127.0.0.2")).await["copies"][0].is_null());
        publish(&rig, "two").await;
    };
    tokio::join!(poll(&rig, &md5, "Long-Pulling-Timeout: 30000\r\n"), look);
}

#[tokio::test]
async fn a_node_that_stops_answers_waiting_requests() {
    let rig = Rig::open().await;
    rig.handle.drain();
    poll(&rig, "", "Long-Pulling-Timeout: 30000\r\n").await.is(200, "");
}

#[tokio::test]
async fn a_node_that_stops_lets_a_new_long_poll_wait_so_that_its_client_does_not_spin() {
    let rig = Rig::open().await;
    rig.handle.drain();
    let waits = async {
        while rig.states().nacos.config_polls.used() == 0 {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = waits => {}
        _ = poll(&rig, "", "Long-Pulling-Timeout: 30000\r\n") => panic!("the poll was answered at once"),
    }
}

#[tokio::test]
async fn a_search_returns_pages_and_shows_contents_only_in_v1() {
    let rig = Rig::open().await;
    for number in 0..5 {
        let path = format!("/v1/cs/configs?dataId=app-{number}&group=G&content=x&config_tags=t{number}");
        rig.call("POST", &path).await.is(200, "true");
    }
    let search = "/v1/cs/configs?search=blur&dataId=app*&group=&pageNo=2&pageSize=2";
    let page = rig.call("GET", search).await.json();
    assert_eq!((&page["totalCount"], &page["pagesAvailable"]), (&5.into(), &3.into()));
    assert_eq!(
        (&page["pageItems"][0]["dataId"], &page["pageItems"][0]["content"]),
        (&"app-2".into(), &"x".into())
    );
    let list = "/v3/admin/cs/config/list?configTags=t4";
    let page = rig.call("GET", list).await.json()["data"].clone();
    assert_eq!(
        (&page["totalCount"], &page["pageItems"][0]["dataId"]),
        (&1.into(), &"app-4".into())
    );
    assert!(page["pageItems"][0].get("content").is_none());
}

#[tokio::test]
async fn a_row_of_the_history_has_the_content_from_before_its_write() {
    let rig = Rig::open().await;
    publish(&rig, "A").await;
    publish(&rig, "B").await;
    rig.call("DELETE", CONFIG).await.is(200, "true");
    let key = "dataId=a.yaml&groupName=G";
    let list = rig
        .call("GET", &format!("/v3/admin/cs/history/list?{key}"))
        .await
        .json();
    let mut rows = Vec::new();
    for row in list["data"]["pageItems"].as_array().unwrap() {
        let path = format!("/v3/console/cs/history?{key}&nid={}", row["id"].as_str().unwrap());
        let row = rig.call("GET", &path).await.json()["data"].clone();
        rows.push(format!("{} {}", row["opType"], row["content"]).replace('"', ""));
        assert_eq!(rig.call("GET", &format!("{path}&namespaceId=dev")).await.status, 404);
    }
    assert_eq!(rows, ["D B", "U A", "I A"]);
    let missing = rig.call("GET", &format!("/v3/client/cs/config?{key}")).await;
    assert_eq!((missing.status, &missing.json()["code"]), (200, &20_004.into()));
}

#[tokio::test]
async fn a_clone_has_the_counts_of_nacos_and_ids_of_other_namespaces_give_nothing() {
    let rig = Rig::enforced().await;
    let admin = rig.admin_token().await;
    let mut ids = Vec::new();
    for (namespace, id) in [("dev", "a"), ("dev", "b"), ("dev", "c"), ("prod", "secret")] {
        let path = format!("/v1/cs/configs?tenant={namespace}&group=G&dataId={id}");
        rig.call_by(admin, "POST", &path, "content=x").await.is(200, "true");
        let found = rig.call_by(admin, "GET", &format!("{path}&show=all"), "").await.json();
        ids.push(found["id"].as_str().unwrap().to_owned());
    }
    let token = rig.token_of("ann", &[("dev:*:*", "rw")]).await;
    let clone = async |policy: &str, copies: &[(usize, &str)]| {
        let copy = |(index, id): &(usize, &str)| serde_json::json!({ "cfgId": ids[*index], "dataId": id });
        let body = copies.iter().map(copy).collect::<serde_json::Value>().to_string();
        let path = format!("/v1/cs/configs?clone=true&tenant=dev&policy={policy}");
        let answer = rig.call_by(&token, "POST", &path, &body).await.json();
        ["succCount", "skipCount"].map(|name| answer["data"][name].as_u64().unwrap_or(0))
    };
    assert_eq!(clone("ABORT", &[(0, "new"), (1, ""), (2, "later")]).await, [1, 1]);
    assert_eq!(clone("SKIP", &[(0, "new"), (1, ""), (2, "later")]).await, [1, 2]);
    assert_eq!(clone("OVERWRITE", &[(0, "new"), (1, ""), (2, "later")]).await, [3, 0]);
    assert_eq!(clone("SKIP", &[(3, "stolen")]).await, [0, 0]);
    let remove = format!("/v3/admin/cs/config/batch?ids={},{}", ids[0], ids[3]);
    assert_eq!(rig.call_by(&token, "DELETE", &remove, "").await.status, 200);
    for (key, status) in [("tenant=dev&dataId=a", 404), ("tenant=prod&dataId=secret", 200)] {
        let path = format!("/v1/cs/configs?group=G&{key}");
        assert_eq!(rig.call_by(admin, "GET", &path, "").await.status, status, "{key}");
    }
}

#[tokio::test]
async fn a_page_has_the_size_that_was_asked_for_and_an_accurate_search_has_no_wildcards() {
    let rig = Rig::open().await;
    for number in 0..101 {
        let path = format!("/v1/cs/configs?dataId=app-{number}&group=G&content=x");
        rig.call("POST", &path).await.is(200, "true");
    }
    for (search, rows) in [("blur", 101), ("accurate", 0)] {
        let path = format!("/v1/cs/configs?search={search}&dataId=app*&pageSize=1000");
        let page = rig.call("GET", &path).await.json();
        assert_eq!(page["pageItems"].as_array().unwrap().len(), rows);
    }
    for names in ["dataId=..&group=G", "dataId=a&group=.."] {
        let refused = rig.call("POST", &format!("/v1/cs/configs?content=x&{names}")).await;
        assert_eq!(refused.status, 400);
    }
}

#[tokio::test]
async fn a_client_between_two_long_polls_is_listed_with_its_old_copy() {
    let rig = Rig::open().await;
    publish(&rig, "one").await;
    poll(&rig, "old", "").await.is(200, "a.yaml%02G%01");
    let listeners = rig.call("GET", "/v1/cs/configs/listener?dataId=a.yaml&group=G").await;
    assert_eq!(listeners.json()["lisentersGroupkeyStatus"]["127.0.0.1"], "old");
}

const EXPORT: &str = "/v1/cs/configs?exportV2=true";

#[tokio::test]
async fn work_on_configurations_and_lists_of_services_take_different_turns() {
    let (rig, source) = (Rig::open().await, [127, 0, 0, 1].into());
    publish(&rig, "a").await;
    let stage = rig.handle.state();
    let status = async |path: &str| rig.call("GET", path).await.status;
    let inspections = [
        "/v1/cs/configs?search=blur&dataId=&group=&pageNo=1&pageSize=9",
        "/v3/admin/muster/configs",
        "/ui/configs?q=a",
        "/ui/config-diff?id=a.yaml&group=G&with=dev",
    ];
    let transfers = [EXPORT, "/ui/export-configs"];

    let listing = stage.listings.fair_queue.take(source).await.unwrap();
    for path in transfers.iter().chain(&inspections) {
        assert_eq!(status(path).await, 200, "{path}");
    }
    drop(listing);

    for (work, paths) in [(Work::Transfer, &transfers[..]), (Work::Inspection, &inspections)] {
        let _turn = stage.budget.turn(source, work).await.unwrap();
        // The queue is full, so a request that needs this turn is refused at once.
        let mut waiting: Vec<_> = (0..100).map(|_| Box::pin(stage.budget.turn(source, work))).collect();
        waiting.retain_mut(|turn| turn.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        for path in transfers.iter().chain(&inspections) {
            assert_eq!(
                status(path).await,
                if paths.contains(path) { 503 } else { 200 },
                "{path}"
            );
        }
        assert_eq!(status("/v1/ns/service/list?pageNo=1&pageSize=9").await, 200);
    }
}

#[tokio::test]
async fn an_export_that_nobody_reads_stops_only_other_exports() {
    let (rig, source) = (Rig::open().await, [127, 0, 0, 1].into());
    let long = format!("content={}", "x".repeat(70_000));
    rig.form("POST", CONFIG, &long).await.is(200, "true");
    let stage = rig.handle.state();
    let unread = stage
        .budget
        .export(&rig.bed.context(), || Ok(vec![0; UNREAD_BYTES_MAX]))
        .await;
    let unread = stage.listings.count(source, unread.unwrap()).unwrap();
    assert_eq!(rig.call("GET", CONFIG).await.status, 200);
    assert_eq!(rig.call("GET", EXPORT).await.status, 503);
    drop(unread);
    assert_eq!(rig.call("GET", EXPORT).await.status, 200);
}

#[tokio::test]
async fn no_file_is_read_for_a_sender_who_may_write_only_services() {
    let rig = Rig::enforced().await;
    for (user, resource, is_denied) in [("ann", "public:*:naming/*", true), ("bob", "public:G:config/a", false)] {
        let token = rig.token_of(user, &[(resource, "rw")]).await;
        for path in [
            "/v1/cs/configs?import=true",
            "/v3/admin/cs/config/import",
            "/v3/admin/muster/configs/import",
        ] {
            let answer = rig.call_by(&token, "POST", path, "PK").await;
            assert_eq!(answer.status == 403, is_denied, "{user} {path}: {}", answer.body);
        }
        for (page, form) in [("import-configs", ""), ("edit-config", "id=a&group=G&content=1")] {
            let answer = post(&rig, page, &signed_in(&token), form).await;
            assert_eq!(answer.status == 403, is_denied, "{user} {page}");
        }
    }
}

#[tokio::test]
async fn the_chinese_console_explains_in_chinese_what_cannot_be_imported() {
    let rig = Rig::open().await;
    let insert = "INSERT INTO config_info (data_id, group_id, content) VALUES";
    for (file, expected) in [
        ("PK cut off", "无法读取 zip 文件"),
        ("hello", "文件既不是 zip"),
        (
            &format!("{insert} ('a','G','1');\nUPDATE config_info SET a = 1 LIMIT 1;"),
            "第 2 行：无法执行",
        ),
        (
            &format!("{insert} ('a','G','1');\n\nINSRT;"),
            "第 3 行：无法读取该语句。请修改",
        ),
        (&format!("{insert} ('a','G','1"), "文件可能不完整"),
        (&format!("{insert} ('a','G',' ');"), "内容为空"),
        (&format!("{insert} ('..','G','1');"), "请改名后发布"),
        (&format!("{insert} ('a b','G','1');"), "包含不允许的字符"),
    ] {
        let body =
            format!("--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\n{file}\r\n--b--\r\n");
        let request = format!(
            "POST /nacos/ui/import-configs HTTP/1.1\r\nHost: localhost\r\n{OWN}Accept-Language: zh-CN\r\n\
             Content-Type: multipart/form-data; boundary=b\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        let page = rig.raw(request.as_bytes()).await.body;
        assert!(page.contains(expected), "{file}: {page}");
    }
}

#[tokio::test]
async fn an_impossible_name_and_an_empty_clone_without_a_target_get_400_as_in_nacos_3() {
    let rig = Rig::open().await;
    assert_eq!(
        rig.call("GET", "/v3/client/cs/config?dataId=.&groupName=g")
            .await
            .status,
        400
    );
    let clone = b"POST /nacos/v3/admin/cs/config/clone HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n[]";
    assert_eq!(rig.raw(clone).await.json()["code"], 10_000);
}
