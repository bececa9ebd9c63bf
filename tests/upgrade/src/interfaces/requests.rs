//! The requests whose answers are compared. The keys in the folders of releases refer to them, so these lists only grow.

use crate::api::{Api, PASSWORD};

/// The value for each parameter of the OpenAPI document. Parameters that are not listed are not sent.
const VALUES: &[(&str, &str)] = &[
    ("action", "r"),
    ("address", "127.0.0.1:9"),
    ("addresses", "127.0.0.1:9"),
    ("checkPort", "9"),
    ("client_id", "shop"),
    ("clusterName", "DEFAULT"),
    ("content", "a=b"),
    ("customNamespaceId", "team"),
    ("dataId", "app"),
    ("entry", "defaultCacheMillis"),
    ("group", "DEFAULT_GROUP"),
    ("healthChecker", r#"{"type":"NONE"}"#),
    ("host", "127.0.0.1"),
    ("ip", "127.0.0.1"),
    ("key", "DEFAULT_GROUP@@orders"),
    ("metadata", r#"{"zone":"a"}"#),
    ("namespace", "team"),
    ("namespaceName", "Team"),
    ("namespaceShowName", "Team"),
    ("newPassword", PASSWORD),
    ("pageNo", "1"),
    ("pageSize", "10"),
    ("password", PASSWORD),
    ("port", "9"),
    ("protectThreshold", "0"),
    ("resource", "public:*:*"),
    ("role", "readers"),
    ("serviceName", "orders"),
    ("useInstancePort4Check", "true"),
    ("username", "reader"),
    ("value", "3000"),
    ("weight", "2"),
];

/// Values for the paths that contain a text, in which `?` is the end of the path. They come before [`VALUES`].
const SPECIAL_VALUES: &[(&str, &str, &str)] = &[
    ("/namespace", "namespaceId", "team"),
    ("/cs/", "groupName", "DEFAULT_GROUP"),
    ("/ns/service?", "serviceName", "empty"),
    ("/v2/ns/instance", "serviceName", "DEFAULT_GROUP@@orders"),
    ("/health", "serviceName", "ledger"),
    ("/health", "healthy", "true"),
    ("/metrics", "onlyStatus", "false"),
    ("/ns/client", "clientId", "127.0.0.1:9#true"),
    ("/node/list", "address", ""),
    // A stream of events has no end, so this request is one that is refused.
    ("/muster/events", "since", "never"),
    // No instance has this address. A real drain would wait for the subscriber, and disable what later requests list.
    ("/muster/drain", "addresses", "127.0.0.1:1"),
];

/// Returns the value of a parameter of `path`.
pub(super) fn value(path: &str, name: &str) -> Option<&'static str> {
    let special = SPECIAL_VALUES
        .iter()
        .filter(|(part, ..)| format!("{path}?").contains(part));
    let mut values = special
        .map(|&(_, name, value)| (name, value))
        .chain(VALUES.iter().copied());
    values.find(|(known, _)| *known == name).map(|(_, value)| value)
}

const CREATE_USER: &str = "POST /nacos/v1/auth/users?username=reader&password=only-for-tests";

/// Creates what the requests ask for, if the path contains the text. It may exist already, and a release may not have it.
const SETUP: &[(&str, &str)] = &[
    ("/ns/service", "POST /nacos/v1/ns/service?serviceName=empty"),
    (
        "/ns/service",
        r#"PUT /nacos/v1/ns/cluster?serviceName=empty&clusterName=a&checkPort=9&useInstancePort4Check=true&healthChecker={"type":"NONE"}"#,
    ),
    (
        "",
        r#"POST /nacos/v1/ns/instance?serviceName=orders&ip=127.0.0.1&port=9&metadata={"preserved.heart.beat.timeout":"600000","preserved.ip.delete.timeout":"600000"}"#,
    ),
    (
        "/namespace",
        "POST /nacos/v1/console/namespaces?customNamespaceId=team&namespaceName=Team&namespaceDesc=Ours",
    ),
    (
        "/cs/",
        "POST /nacos/v1/cs/configs?dataId=app&group=DEFAULT_GROUP&content=a=b&type=text&appName=shop&desc=d&config_tags=t",
    ),
    ("/auth/", CREATE_USER),
    ("/auth/", "POST /nacos/v1/auth/roles?username=reader&role=readers"),
    (
        "/auth/",
        "POST /nacos/v1/auth/permissions?role=readers&resource=public:*:*&action=r",
    ),
    ("/access/", "POST /nacos/v3/admin/muster/access/clients?client_id=shop"),
];

/// Sends the requests of [`SETUP`] whose text `is_needed` accepts.
pub(super) async fn set_up(api: &Api, is_needed: impl Fn(&str) -> bool) -> anyhow::Result<()> {
    for &(_, request) in SETUP.iter().filter(|(part, _)| is_needed(part)) {
        // A node hashes the password before it refuses a user that exists.
        if request == CREATE_USER {
            let found = api.send("GET /nacos/v1/auth/users/search?username=reader").await?;
            if found.status == 200 && found.body.contains(r#""reader""#) {
                continue;
            }
        }
        api.send(request).await?;
    }
    Ok(())
}

/// Requests to routes that are not in the OpenAPI document: Eureka and the collector of traces.
pub(super) const UNDOCUMENTED: &[&str] = &[
    r#"POST /eureka/apps/CART {"instance":{"instanceId":"one","app":"CART","hostName":"localhost","ipAddr":"127.0.0.1","vipAddress":"cart","secureVipAddress":"cart","status":"UP","port":{"$":9,"@enabled":"true"},"dataCenterInfo":{"name":"MyOwn"}}}"#,
    "PUT /eureka/apps/CART/one",
    "PUT /eureka/apps/CART/one/metadata?zone=a",
    "PUT /eureka/apps/CART/one/status?value=OUT_OF_SERVICE",
    "DELETE /eureka/apps/CART/one/status?value=UP",
    "GET /eureka/apps/CART/one",
    "GET /eureka/instances/one",
    "GET /eureka/apps/CART",
    "GET /eureka/apps",
    "GET /eureka/v2/apps",
    "GET /eureka/apps/delta",
    "GET /eureka/vips/cart",
    "GET /eureka/svips/cart",
    "DELETE /eureka/apps/CART/one",
    r#"POST /api/v2/spans [{"traceId":"00000000000000a1","id":"00000000000000b1","name":"get","timestamp":1700000000000000,"duration":5,"localEndpoint":{"serviceName":"cart"}}]"#,
    r#"POST /v1/traces {"resourceSpans":[]}"#,
    "GET /api/v2/services",
    "GET /api/v2/spans?serviceName=cart",
    "GET /api/v2/remoteServices?serviceName=cart",
    "GET /api/v2/traces",
    "GET /api/v2/trace/00000000000000a1",
    "GET /api/v2/dependencies?endTs=1700000001000",
    "GET /api/v2/autocompleteKeys",
];

/// The types of gRPC requests. All get the fields in [`GRPC_FIELDS`].
pub(super) const GRPC: &[&str] = &[
    "ServerCheckRequest",
    "HealthCheckRequest",
    "InstanceRequest",
    "ServiceQueryRequest",
    "SubscribeServiceRequest",
    "ServiceListRequest",
    "ConfigPublishRequest",
    "ConfigQueryRequest",
    "ConfigBatchListenRequest",
    "ConfigRemoveRequest",
];

pub(super) const GRPC_FIELDS: &str = r#"{
    "namespace": "public", "groupName": "DEFAULT_GROUP", "serviceName": "connected", "type": "registerInstance",
    "instance": {"ip": "127.0.0.1", "port": 9}, "subscribe": true, "pageNo": 1, "pageSize": 10,
    "dataId": "app", "group": "DEFAULT_GROUP", "content": "a=b",
    "listen": true, "configListenContexts": [{"dataId": "app", "group": "DEFAULT_GROUP", "md5": ""}]
}"#;

/// Commands of operators. They run with `--output json`.
pub(super) const COMMANDS: &[&str] = &[
    "cluster status",
    "service list",
    "service show orders",
    "service subscribers orders",
    "instance list orders",
    "instance list unknown",
    "instance register ledger 127.0.0.2:9 --persistent",
    "instance why ledger 127.0.0.2:9",
    "instance find 127.0.0.2",
    "instance set ledger 127.0.0.2:9 --weight 2",
    "instance drain ledger 127.0.0.2:9",
    "instance enable ledger 127.0.0.2:9",
    "instance deregister ledger 127.0.0.2:9 --persistent",
    "instance deregister ledger 127.0.0.3:9 --persistent",
    "instance deregister orders 127.0.0.1:9",
    "changes ledger",
    "user create generated --generate",
    "user list",
    "role list",
    "permission list",
    "client create cart",
    "client list",
    "audit",
    "access report",
    "doctor",
];
