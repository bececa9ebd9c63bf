//! Parameters and headers with which Nacos selects an operation that muster does not offer.

use super::rig::{Answer, Rig};

const V1: &str = "/v1/cs/configs?dataId=a&group=G";
const CONFIGS: [&str; 3] = [
    V1,
    "/v2/cs/config?dataId=a&group=G",
    "/v3/admin/cs/config?dataId=a&groupName=G",
];

async fn with_live_configuration() -> Rig {
    let rig = Rig::open().await;
    rig.form("POST", V1, "content=live").await.is(200, "true");
    rig
}

async fn call_with_header(rig: &Rig, method: &str, path: &str, header: &str) -> Answer {
    let request = format!("{method} /nacos{path} HTTP/1.1\r\nHost: h\r\n{header}\r\nContent-Length: 0\r\n\r\n");
    rig.raw(request.as_bytes()).await
}

#[tokio::test]
async fn a_request_that_selects_another_operation_leaves_the_main_content() {
    let rig = with_live_configuration().await;
    for path in CONFIGS {
        for selector in [
            "betaIps=192.0.2.1",
            "tag=x",
            "grayName=x&grayRuleExp=a%3Db",
            "import=true",
        ] {
            let published = rig.form("POST", path, &format!("content=other&{selector}")).await;
            assert_eq!(published.status, 200, "{path}&{selector}: {}", published.body);
        }
        for (header, status) in [("betaips: größe", 400), ("betaIps:\r\nbetaIps: 192.0.2.1", 200)] {
            let published = call_with_header(&rig, "POST", &format!("{path}&content=other"), header).await;
            assert_eq!(published.status, status, "{path} with {header}");
        }
        for selector in ["beta=TRUE", "tag=&tag=x", "grayName=x", "delType=ids&ids=1,2"] {
            let removed = rig.call("DELETE", &format!("{path}&{selector}")).await;
            assert_eq!(removed.status, 200, "{path}&{selector}: {}", removed.body);
        }
    }
    rig.call("GET", V1).await.is(200, "live");
}

#[tokio::test]
async fn a_switch_for_one_node_is_refused_and_set_on_none() {
    let rig = Rig::open().await;
    for path in [
        "/v1/ns/operator/switches",
        "/v2/ns/operator/switches",
        "/v3/admin/ns/ops/switches",
    ] {
        let request = format!("{path}?entry=pushEnabled&value=false&debug=true");
        let refused = rig.call("PUT", &request).await;
        assert_eq!(refused.status, 501, "{path}");
        assert!(refused.body.contains("debug=true"), "{}", refused.body);
    }
    let switches = rig.call("GET", "/v1/ns/operator/switches").await.json();
    assert_eq!(switches["pushEnabled"], true);
}

#[tokio::test]
async fn blank_and_false_values_select_the_default_operation() {
    let rig = Rig::open().await;
    let defaults = "beta=false&betaIps=&tag=&grayName=+&encryptedDataKey=&import=false&clone=&delType=&export=false";
    for path in CONFIGS {
        let path = format!("{path}&{defaults}");
        let published = call_with_header(&rig, "POST", &format!("{path}&content=live"), "betaIps: ").await;
        assert_eq!(published.status, 200, "{path}");
        assert!(rig.call("GET", &path).await.body.contains("live"), "{path}");
        assert_eq!(rig.call("DELETE", &path).await.status, 200, "{path}");
        assert_eq!(rig.call("GET", &path).await.status, 404, "{path}");
    }
}

#[tokio::test]
async fn only_some_reads_with_an_unknown_tag_get_the_main_content() {
    let rig = with_live_configuration().await;
    let by_header = call_with_header(&rig, "GET", V1, "Vipserver-Tag: x").await;
    by_header.is(200, "live");
    for (path, status) in [
        (V1, 404),
        ("/v2/cs/config?dataId=a&group=G", 404),
        ("/v1/cs/configs?dataId=a&group=G&show=all", 200),
        ("/v3/admin/cs/config?dataId=a&groupName=G", 404),
        ("/v3/client/cs/config?dataId=a&groupName=G", 200),
    ] {
        let found = rig.call("GET", &format!("{path}&tag=x")).await;
        assert_eq!(
            (found.status, found.body.contains("live")),
            (status, status == 200),
            "{path}"
        );
    }
}
