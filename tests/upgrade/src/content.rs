//! The data in the fixtures: every kind that a release can store.

use crate::api::{Api, NO_CHECKS, PASSWORD};
use crate::approval;
use anyhow::{Context, ensure};
use muster_testkit::GrpcClient;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The same data is written under each of these names, so that it is in the snapshot, in the checkpoint and in the log alone.
pub const PARTS: [&str; 3] = ["snapshot", "checkpoint", "log"];

/// With this flag, a node takes the names in `RELAXED_WRITES`.
pub const RELAXED_NAMES: &str = "--set=naming.relaxed_names=true";

/// `{}` is the name of the part.
const SERVICE_WRITES: &[&str] = &[
    r#"POST /nacos/v1/ns/service?serviceName={}&protectThreshold=0.5&metadata={"team":"Zürich 東京"}"#,
    "PUT /nacos/v1/ns/cluster?serviceName={}&NO_CHECKS",
    r#"PUT /nacos/v1/ns/cluster?serviceName={}&clusterName=web&checkPort=9&useInstancePort4Check=false&metadata={"rack":"7"}&healthChecker={"type":"HTTP","path":"/up","headers":"a:b","expectedResponseCode":204}"#,
    r#"PUT /nacos/v1/ns/cluster?serviceName={}&clusterName=plain&checkPort=9&useInstancePort4Check=true&healthChecker={"type":"TCP"}"#,
    r#"POST /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.1&weight=2.5&metadata={"zone":"a"}"#,
    "POST /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.2&enabled=false",
    "POST /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.3",
    r#"PUT /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.3&weight=7&metadata={"edited":"yes"}"#,
    "POST /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.4",
    "PUT /nacos/v1/ns/health/instance?serviceName={}&port=9&ip=127.0.0.4&healthy=false",
    "POST /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.5",
    "DELETE /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.5",
    r#"PUT /nacos/v1/ns/instance/metadata/batch?serviceName={}&consistencyType=persist&metadata={"all":"1"}"#,
    "POST /nacos/v1/ns/service?serviceName=other&groupName=SHOP&namespaceId={}&protectThreshold=0.25",
    "POST /nacos/v1/ns/service?serviceName={}-deleted&protectThreshold=1",
    "DELETE /nacos/v1/ns/service?serviceName={}-deleted",
];

pub(crate) const ROTATE_KEY: &str = "POST /nacos/v3/admin/muster/access/rotate-key";

const RECORD_WRITES: &[&str] = &[
    "POST /nacos/v1/console/namespaces?customNamespaceId={}&namespaceName=The {}&namespaceDesc=Of a team",
    r#"PUT /nacos/v1/ns/service?serviceName=other&groupName=SHOP&namespaceId={}&protectThreshold=0.25&selector={"type":"label","expression":"CONSUMER.label.a = PROVIDER.label.a"}"#,
    "PUT /nacos/v3/admin/muster/instances?serviceName={}&addresses=127.0.0.1:9&weight=3",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=app.yaml&content=a: 1",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=app.yaml&content=city: 東京\n&type=yaml&appName=shop&desc=Cities&config_tags=a,b",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=deleted&content=x",
    "DELETE /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=deleted",
    "POST /nacos/v1/auth/users?username={}&password=PASSWORD",
    "POST /nacos/v1/auth/roles?username={}&role={}-readers",
    "POST /nacos/v1/auth/permissions?role={}-readers&resource={}:*:*&action=r",
    "POST /nacos/v1/auth/users?username={}-deleted&password=PASSWORD",
    "DELETE /nacos/v1/auth/users?username={}-deleted",
    ROTATE_KEY,
];

/// A gray version of each kind, one that has ended, a rollback, and a span. `NUMBER` is that of the part.
const GRAY_WRITES: &[&str] = &[
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=gray&content=main",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=gray&content=beta&betaIps=127.0.0.7,127.0.0.8",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=gray&content=tag&tag=blue",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=gray&content=labels&grayName=zones&grayRuleExp=zone=a,b&grayPriority=7",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=gray&content=share&grayName=rollout&grayRuleExp=10&grayType=share",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=undone&content=first",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=undone&content=second",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=undone&content=ended&tag=green",
    "DELETE /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=undone&tag=green",
    "POST /nacos/v3/admin/muster/config/rollback?namespaceId={}&groupName=SHOP&dataId=undone&version=1",
    r#"POST /api/v2/spans [{"traceId":"00000000000000aNUMBER","id":"00000000000000b1","name":"get","kind":"SERVER","timestamp":1700000000000000,"duration":5,"localEndpoint":{"serviceName":"{}"},"tags":{"city":"東京"}}]"#,
];

/// Notes, a promotion, a gray version that knows its base, and spans that are long enough to be compressed. `LONG` is a text that repeats.
const NOTE_WRITES: &[&str] = &[
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=noted&content=first",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=noted&content=promoted&tag=blue",
    "POST /nacos/v3/admin/muster/config/gray/promote?namespaceId={}&groupName=SHOP&dataId=noted&grayName=tag_blue&note=For 東京",
    "POST /nacos/v3/admin/muster/config/rollback?namespaceId={}&groupName=SHOP&dataId=noted&version=1&note=Too early",
    "POST /nacos/v1/cs/configs?tenant={}&group=SHOP&dataId=noted&content=based&tag=green",
    r#"POST /api/v2/spans [{"traceId":"00000000000000cNUMBER","id":"00000000000000d1","name":"query","timestamp":1700000000000000,"duration":9,"localEndpoint":{"serviceName":"{}-long"},"tags":{"sql":"LONG"}},{"traceId":"00000000000000cNUMBER","id":"00000000000000d2","parentId":"00000000000000d1","name":"retry","timestamp":1700000000000001,"duration":7,"localEndpoint":{"serviceName":"{}-long"},"tags":{"sql":"LONG","error":"timeout"}}]"#,
    "PUT /nacos/v1/ns/operator/switches?entry=balanceConnections&value=false",
    "PUT /nacos/v1/ns/operator/switches?entry=sites&value=local",
];

/// Relaxed names of each kind, a health check with the header `Host`, permissions in the short form and for a group with a slash, and a
/// password whose predecessor is kept.
const RELAXED_WRITES: &[&str] = &[
    "POST /nacos/v1/console/namespaces?customNamespaceId={}.team&namespaceName=The team of {}",
    "POST /nacos/v1/cs/configs?tenant={}.team&group=SHOP&dataId=relaxed&content=first",
    "POST /nacos/v1/ns/service?namespaceId={}.team&groupName=team/a&serviceName=订单 Service&protectThreshold=0.75",
    "PUT /nacos/v1/ns/cluster?namespaceId={}.team&groupName=team/a&serviceName=订单 Service&NO_CHECKS",
    "POST /nacos/v1/ns/instance?namespaceId={}.team&groupName=team/a&serviceName=订单 Service&ephemeral=false&port=9&ip=127.0.0.1",
    r#"PUT /nacos/v1/ns/cluster?serviceName={}&clusterName=named&checkPort=9&useInstancePort4Check=true&healthChecker={"type":"HTTP","path":"/up","headers":"Host:shop.example"}"#,
    "POST /nacos/v1/auth/permissions?role={}-readers&resource={}.team:*&action=r",
    "POST /nacos/v1/auth/permissions?role={}-readers&resource={}.team:team/a:naming/*&action=w",
    "POST /nacos/v1/auth/users?username={}-rotated&password=old-PASSWORD",
    "POST /nacos/v3/admin/muster/access/rotate-password?username={}-rotated&password=PASSWORD",
];

/// A switch for each part, with a value that is not its default.
const SWITCHES: [&str; 3] = [
    "defaultCacheMillis&value=4000",
    "pushCacheMillis&value=20000",
    "clientBeatInterval&value=4000",
];

const SERVICE_READS: &[&str] = &[
    "GET /nacos/v3/admin/muster/services?consistency=strong",
    "GET /nacos/v3/admin/muster/service?serviceName={}",
    "GET /nacos/v1/ns/service?serviceName=other&groupName=SHOP&namespaceId={}",
];

const RECORD_READS: &[&str] = &[
    "GET /nacos/v2/console/namespace?namespaceId={}",
    "GET /nacos/v3/admin/cs/config/list?namespaceId={}",
    "GET /nacos/v3/admin/cs/config?namespaceId={}&groupName=SHOP&dataId=app.yaml",
    "GET /nacos/v1/auth/users?pageNo=1&pageSize=100",
    "GET /nacos/v1/auth/roles?pageNo=1&pageSize=100",
    "GET /nacos/v1/auth/permissions?pageNo=1&pageSize=100",
    "GET /nacos/v3/admin/muster/access/clients",
];

const GRAY_READS: &[&str] = &[
    "GET /nacos/v3/admin/muster/config?namespaceId={}&groupName=SHOP&dataId=gray",
    "GET /nacos/v3/admin/muster/config/history?namespaceId={}&groupName=SHOP&dataId=gray",
    "GET /nacos/v3/admin/muster/config/history?namespaceId={}&groupName=SHOP&dataId=undone",
    "GET /nacos/v3/admin/muster/config/history?namespaceId={}&groupName=SHOP&dataId=deleted",
    "GET /nacos/v3/admin/muster/config/version?namespaceId={}&groupName=SHOP&dataId=undone&version=2",
    "GET /nacos/v3/admin/muster/config/version?namespaceId={}&groupName=SHOP&dataId=deleted&version=1",
    // These two have the ids that Nacos's APIs show.
    "GET /nacos/v3/admin/cs/history/configs?namespaceId={}",
    "GET /nacos/v3/admin/cs/history/list?namespaceId={}&groupName=SHOP&dataId=app.yaml",
    "GET /api/v2/traces?serviceName={}&endTs=1700000001000&lookback=2000",
];

/// The group `EAST` comes from the other [site](crate::site).
const NOTE_READS: &[&str] = &[
    "GET /nacos/v3/admin/muster/config?namespaceId={}&groupName=SHOP&dataId=noted",
    "GET /nacos/v3/admin/muster/config/history?namespaceId={}&groupName=SHOP&dataId=noted",
    "GET /nacos/v3/admin/muster/config?namespaceId={}&groupName=EAST&dataId=followed",
    "GET /nacos/v3/admin/muster/config/history?namespaceId={}&groupName=EAST&dataId=restored",
    "GET /nacos/v3/admin/muster/config/version?namespaceId={}&groupName=EAST&dataId=restored&version=1",
    "GET /nacos/v1/ns/service?namespaceId={}&groupName=EAST&serviceName=restored",
    "GET /api/v2/traces?serviceName={}-long&endTs=1700000001000&lookback=2000",
];

/// Shows the people of the [directory](crate::directory), with the roles from their groups.
const DIRECTORY_READS: &[&str] = &["GET /nacos/v3/auth/user/list?pageNo=1&pageSize=100"];

/// The groups `SAFE` and `FREED` come from [`approval`].
const APPROVAL_READS: &[&str] = &[
    "GET /nacos/v3/admin/muster/protections",
    approval::PROPOSALS_READ,
    "GET /nacos/v3/admin/muster/config?namespaceId={}&groupName=SAFE&dataId=gray",
    "GET /nacos/v3/admin/muster/config/history?namespaceId={}&groupName=SAFE&dataId=marked",
    "GET /nacos/v3/admin/muster/config/history?namespaceId={}&groupName=FREED&dataId=draft",
    "GET /nacos/v1/ns/instance?serviceName={}&ephemeral=false&port=9&ip=127.0.0.6",
];

const RELAXED_READS: &[&str] = &[
    "GET /nacos/v2/console/namespace?namespaceId={}.team",
    "GET /nacos/v3/admin/cs/config?namespaceId={}.team&groupName=SHOP&dataId=relaxed",
    "GET /nacos/v3/admin/muster/service?namespaceId={}.team&groupName=team/a&serviceName=订单 Service",
];

/// Shows the other site. Only its name, its servers, the user and the followed configurations are stored.
pub(crate) const SITES_READ: &str = "GET /nacos/v3/admin/muster/sites";

/// Shows the link with Nacos. Only its servers are stored.
pub(crate) const LINK_READ: &str = "GET /nacos/v3/admin/muster/migration";

/// Fields whose values are not stored.
const TRANSIENT: [&str; 4] = ["revision", "stamp_ms", "disabled_since_ms", "raises_level"];

/// The requests that show the data, each with the answer of the release.
pub type Content = BTreeMap<String, Value>;

/// Writes the part with this number. Returns the requests that succeed only as long as its passwords and secrets are stored.
pub(crate) async fn write(api: &Api, number: usize) -> anyhow::Result<Vec<String>> {
    let part = PARTS[number];
    write_basics(api, number).await?;
    send_all(api, number, &[GRAY_WRITES, NOTE_WRITES, RELAXED_WRITES]).await?;
    api.ok(&format!(
        "PUT /nacos/v1/ns/operator/switches?entry={}",
        SWITCHES[number]
    ))
    .await?;
    register_with_own_id(api, part).await?;
    // The old password of the second user expires, so a later test cannot use it.
    let log_in = |suffix| format!("POST /nacos/v1/auth/login?username={part}{suffix}&password={PASSWORD}");
    let mut logins = vec![log_in(""), log_in("-rotated")];
    for is_opaque in [false, true] {
        let id = format!("client_id={part}-{is_opaque}");
        let create = format!("POST /nacos/v3/admin/muster/access/clients?{id}&roles={part}-readers&opaque={is_opaque}");
        let created = api.ok(&create).await?;
        let client = format!(
            "{id}&client_secret={}",
            created["client_secret"].as_str().context("no secret")?
        );
        let login = format!("POST /oauth/token?grant_type=client_credentials&{client}");
        // A token that is stored or revoked is a record, too. It expires, so a later test cannot use it.
        let token = api.ok(&login).await?;
        if !is_opaque {
            let token = token["access_token"].as_str().context("no token")?;
            api.ok(&format!("POST /oauth/revoke?token={token}&{client}")).await?;
        }
        logins.push(login);
    }
    Ok(logins)
}

/// Writes only the services, configurations and accounts of a part.
pub(crate) async fn write_basics(api: &Api, number: usize) -> anyhow::Result<()> {
    send_all(api, number, &[SERVICE_WRITES, RECORD_WRITES]).await
}

async fn send_all(api: &Api, number: usize, requests: &[&[&str]]) -> anyhow::Result<()> {
    for request in requests.concat() {
        let request = request.replace("{}", PARTS[number]).replace("NO_CHECKS", NO_CHECKS);
        let request = request.replace("NUMBER", &number.to_string());
        let request = request.replace("LONG", &"select 1; ".repeat(40));
        api.ok(&request.replace("PASSWORD", PASSWORD)).await?;
    }
    Ok(())
}

/// Only a gRPC client can choose the id of its instance.
async fn register_with_own_id(api: &Api, part: &str) -> anyhow::Result<()> {
    let instance = json!({"instanceId": format!("own-{part}"), "ip": "127.0.0.6", "port": 9, "ephemeral": false});
    let request = json!({
        "namespace": "public", "groupName": "DEFAULT_GROUP", "serviceName": part, "type": "registerInstance", "instance": instance,
    });
    let client = GrpcClient::connect(&api.address).await?;
    client.ok("PersistentInstanceRequest", &request).await.map(drop)
}

/// Reads all parts.
pub(crate) async fn read(api: &Api) -> anyhow::Result<Content> {
    let mut content = read_basics(api, &PARTS).await?;
    let further = [GRAY_READS, NOTE_READS, DIRECTORY_READS, APPROVAL_READS, RELAXED_READS];
    content.extend(answers(api, for_parts(&further, &PARTS)).await?);
    content.extend(answers(api, approval::reads(api).await?).await?);
    Ok(content)
}

/// Reads the services, configurations and accounts of `parts`, the switches, the link with Nacos and the site.
pub(crate) async fn read_basics(api: &Api, parts: &[&str]) -> anyhow::Result<Content> {
    let basics = [SERVICE_READS, RECORD_READS, &["GET /nacos/v1/ns/operator/switches"]];
    let mut content = answers(api, for_parts(&basics, parts)).await?;

    let link = api.ok(LINK_READ).await?;
    let servers = link["nacos"].get("servers").context("no link")?;
    content.insert(LINK_READ.to_owned(), json!({"nacos": {"servers": servers}}));

    let sites = api.ok(SITES_READ).await?;
    let site = sites.get(0).context("no site")?;
    let configs = json!({"patterns": site["configs"]["patterns"], "count": site["configs"]["count"]});
    let stored = json!({"name": site["name"], "servers": site["servers"], "user": site["user"], "configs": configs});
    content.insert(SITES_READ.to_owned(), json!([stored]));
    Ok(content)
}

fn for_parts(requests: &[&[&str]], parts: &[&str]) -> Vec<String> {
    let requests = requests.concat();
    let of_part = |part| requests.iter().map(move |request| request.replace("{}", part));
    parts.iter().copied().flat_map(of_part).collect()
}

async fn answers(api: &Api, requests: Vec<String>) -> anyhow::Result<Content> {
    let mut content = Content::new();
    for request in requests {
        let mut answer = api.ok(&request).await?;
        remove(&mut answer, &TRANSIENT);
        content.insert(request, answer);
    }
    Ok(content)
}

/// Whether the data has users, among them the administrator.
pub fn has_users(content: &Content) -> bool {
    content.keys().any(|request| request.contains("/auth/"))
}

/// Whether the data is from feature level 3 or a later one. That level has brought the link with Nacos.
fn has_level_3(content: &Content) -> bool {
    content.contains_key(LINK_READ)
}

/// Removes the fields that say nothing about the stored data. Below level 3, these are also the id of a configuration, which is the index
/// of its last write, and the count of configurations in a namespace.
pub(crate) fn only_stored(mut content: Content) -> Content {
    content.values_mut().for_each(|answer| remove(answer, &TRANSIENT));
    if has_level_3(&content) {
        return content;
    }
    for (request, answer) in &mut content {
        remove(answer, &[if request.contains("/cs/") { "id" } else { "configCount" }]);
    }
    content
}

/// Returns what a backup has of `content`: all but the traces, the link with Nacos and the sites.
pub fn saved(mut content: Content) -> Content {
    content.retain(|request, _| request != LINK_READ && request != SITES_READ && !request.contains("/traces"));
    content.values_mut().for_each(|answer| remove(answer, &["is_linked"]));
    content
}

/// Returns what an export has of `content`: services and namespaces, without who has edited an instance. From level 3 on, it has
/// format 2, with selectors and with the main contents of configurations.
pub fn exported(mut content: Content) -> Content {
    let (kinds, lost): (&[&str], &[&str]) = if has_level_3(&content) {
        (
            &["/service", "/namespace", "/cs/config"],
            &["edited", "id", "createTime", "modifyTime", "createUser", "createIp"],
        )
    } else {
        (&["/service", "/namespace"], &["edited", "configCount", "selector"])
    };
    content.retain(|request, _| kinds.iter().any(|kind| request.contains(kind)));
    content.values_mut().for_each(|answer| remove(answer, lost));
    content
}

pub(crate) fn remove(value: &mut Value, names: &[&str]) {
    match value {
        Value::Array(elements) => elements.iter_mut().for_each(|element| remove(element, names)),
        Value::Object(members) => {
            members.retain(|name, _| !names.contains(&name.as_str()));
            members.values_mut().for_each(|member| remove(member, names));
        }
        _ => {}
    }
}

/// Checks that a node answers as the release did. Its answers may have further fields.
///
/// # Errors
/// Names the values that differ.
pub async fn check(api: &Api, content: &Content) -> anyhow::Result<()> {
    let mut found = Vec::new();
    for (request, expected) in content {
        compare(&format!("{request}: "), expected, &api.ok(request).await?, &mut found);
    }
    ensure!(found.is_empty(), "{}", found.join("\n"));
    Ok(())
}

pub(crate) fn compare(path: &str, expected: &Value, actual: &Value, found: &mut Vec<String>) {
    match (expected, actual) {
        (Value::Object(members), Value::Object(_)) => {
            for (name, member) in members {
                compare(&format!("{path}.{name}"), member, &actual[name], found);
            }
        }
        (Value::Array(elements), Value::Array(others)) if elements.len() == others.len() => {
            for (number, (element, other)) in elements.iter().zip(others).enumerate() {
                compare(&format!("{path}[{number}]"), element, other, found);
            }
        }
        _ if expected == actual => {}
        // Up to 0.2.0, this is a constant for a single namespace, and says nothing about the data.
        _ if path.ends_with(".data.configCount") && expected == 0 && actual.is_u64() => {}
        _ => found.push(format!("{path} is {actual}, not {expected}")),
    }
}
