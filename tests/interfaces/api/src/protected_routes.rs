//! No route gets around a protection. A new route that writes fails here until it has a case.

use super::access::{bearer, method};
use super::config_pages::confirmation;
use super::pages::{get, signed_in};
use super::rig::{Answer, Rig, endpoints};
use muster_http::endpoint::{ADMIN_WRITE, Endpoint, Verb, WRITE};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Requests that change the configuration `a`, as `METHOD TARGET BODY`. `$A` names it for all APIs, `$ID` is its id, `$DEV` that of its
/// twin in another namespace, `$ZIP` an export of that twin, and `$KEY` a key in which they differ.
const REFUSED: &[&str] = &[
    "POST /v1/cs/configs?$A content=new",
    "POST /v1/cs/configs?$A content=new&betaIps=192.0.2.1",
    "POST /v1/cs/configs?$A content=new&tag=blue",
    "POST /v1/cs/configs?$A content=a%3D1%0Ab%3D1&desc=details",
    "POST /v1/cs/configs?import=true&policy=OVERWRITE $ZIP",
    r#"POST /v1/cs/configs?clone=true&tenant=public&policy=OVERWRITE [{"cfgId":"$DEV"}]"#,
    "DELETE /v1/cs/configs?$A",
    "DELETE /v1/cs/configs?delType=ids&ids=$ID",
    "POST /v2/cs/config?$A content=new",
    "DELETE /v2/cs/config?$A",
    "POST /v3/admin/cs/config?$A content=new",
    "DELETE /v3/admin/cs/config?$A",
    "PUT /v3/admin/cs/config/metadata?$A desc=details",
    "DELETE /v3/admin/cs/config/batch?ids=$ID",
    "POST /v3/admin/cs/config/gray?$A content=new&grayName=zone&grayMatchRuleExp=zone%3Db&grayRuleExp=zone%3Db",
    "POST /v3/admin/cs/config/import?policy=OVERWRITE $ZIP",
    r#"POST /v3/admin/cs/config/clone?namespaceId=public&policy=OVERWRITE [{"configId":"$DEV"}]"#,
    r#"PUT /v3/admin/muster/config?$A {"content":"new"}"#,
    "DELETE /v3/admin/muster/config?$A",
    r#"POST /v3/admin/muster/configs/import?policy=overwrite [{"namespace":"public","group":"DEFAULT_GROUP","id":"a","value":{"content":"new"}}]"#,
    r#"POST /v3/admin/muster/configs/apply {"intent":{"publish":{"key":"public/DEFAULT_GROUP/a","value":{"content":"new"}}}}"#,
    r#"POST /v3/admin/muster/configs/apply {"intent":{"delete":{"keys":["public/DEFAULT_GROUP/a"]}}}"#,
    "POST /v3/admin/muster/config/rollback?$A&version=1",
    "POST /v3/admin/muster/config/undo?$A&version=4&toAll=true",
    "PUT /v3/admin/muster/config/rollout?$A&percent=50",
    "POST /v3/admin/muster/config/gray/promote?$A&grayName=rollout",
];

/// The same for the forms of the console, which propose by themselves.
const FORMS: &[&str] = &[
    "POST /ui/edit-config id=a&content=new",
    "POST /ui/config-act id=a&act=rollback&version=1",
    "POST /ui/config-act id=a&act=promote&gray=rollout",
    "POST /ui/config-act id=a&act=rule&gray=rollout&rule=50",
    "POST /ui/delete-configs key=DEFAULT_GROUP/a",
    "POST /ui/clone-configs ns=dev&into=public&overwrite=true",
    "POST /ui/config-keys ns=dev&key=DEFAULT_GROUP/a&into=public&tick=$KEY",
    "POST /ui/import-configs?overwrite=true $ZIP",
];

/// Ways back, which need no second person.
const FREE: &[&str] = &[
    "DELETE /v3/admin/cs/config/beta?$A",
    "DELETE /v3/admin/cs/config/gray?$A&grayName=rollout",
    "DELETE /v3/admin/muster/config/gray?$A&grayName=rollout",
    "POST /v3/admin/muster/config/undo?$A",
    "POST /v3/admin/muster/config/undo?$A&keepGray=true",
    "PUT /v3/admin/muster/config/rollout?$A&percent=5",
    "POST /ui/config-act id=a&act=undo",
    "POST /ui/config-act id=a&act=rollback&version=2",
    "POST /v3/admin/muster/config/rollback?$A&version=2",
    "POST /ui/config-act id=a&act=end&gray=rollout",
    "POST /ui/config-act id=a&act=rule&gray=rollout&rule=5",
];

/// Routes that change no configuration, and those whose rules `muster_config` tests: protections, what follows a proposal, and restores.
const WITHOUT_CASE: &[&str] = &[
    "/v1/cs/configs/listener",
    "/v3/admin/muster/configs/plan",
    "/v3/admin/muster/proposed/configs/plan",
    "/ui/check-config",
    "/ui/approve-proposal",
    "/ui/reject-proposal",
    "/ui/withdraw-proposal",
    "/ui/propose-again",
    "/ui/undo-proposal",
    "/ui/protect-configs",
    "/ui/unprotect-configs",
    "/v3/admin/muster/proposal/approve",
    "/v3/admin/muster/proposal/reject",
    "/v3/admin/muster/proposal/withdraw",
    "/v3/admin/muster/snapshot",
    "/v3/admin/muster/snapshot/awaited",
    "/v3/admin/muster/snapshot/unfinished",
];

/// Parts of the paths of the routes that write instances and services.
const OF_SERVICES: &[&str] = &[
    "/ns/",
    "/eureka",
    "instance",
    "service",
    "drain",
    "/ui/undo",
    "/ui/check",
];

/// Parts of the paths of the routes that administer accounts, members, namespaces and switches.
const OF_CLUSTER: &[&str] = &[
    "/auth/",
    "/access/",
    "/core/",
    "/cluster/",
    "namespace",
    "switch",
    "/ns/",
];

/// The other routes of administrators. Those of migrations and sites write only copies, whose marks `muster_config` tests.
const OF_ADMINISTRATORS: &[&str] = &[
    "/ui/account",
    "/ui/add-node",
    "/ui/client-secret",
    "/ui/delete-account",
    "/ui/end-old-logins",
    "/ui/end-tokens",
    "/ui/leader",
    "/ui/remove-node",
    "/ui/signing-keys",
    "/v3/admin/cs/capacity",
    "/v3/admin/cs/ops/localCache",
    "/v3/admin/muster/migration",
    "/v3/admin/muster/migration/clients",
    "/v3/admin/muster/migration/difference",
    "/v3/admin/muster/migration/finish",
    "/v3/admin/muster/migration/login",
    "/v3/admin/muster/migration/move",
    "/v3/admin/muster/migration/plan",
    "/v3/admin/muster/migration/resolve",
    "/v3/admin/muster/protections",
    "/v3/admin/muster/sites",
    "/v3/admin/muster/sites/follow",
    "/v3/admin/muster/sites/forget",
    "/v3/admin/muster/sites/remove",
    "/v3/admin/muster/sites/unfollow",
];

/// Returns the twins of the admin API's cases, which propose.
fn proposing_cases() -> impl Iterator<Item = String> {
    let own = REFUSED.iter().chain(FREE).filter(|case| case.contains("/muster/"));
    own.map(|case| case.replace("/muster/", "/muster/proposed/"))
}

fn may_write_configs(endpoint: &Endpoint) -> bool {
    let has = |parts: &[&str]| parts.iter().any(|part| endpoint.path.contains(part));
    let writes = endpoint.verb != Verb::Get && endpoint.is_offered();
    let is_unknown = match endpoint.access {
        WRITE => !has(OF_SERVICES),
        ADMIN_WRITE => !has(OF_CLUSTER) && !OF_ADMINISTRATORS.contains(&endpoint.path),
        _ => false,
    };
    writes && (is_unknown || has(&["config", "propos", "snapshot"]))
}

#[test]
fn each_route_that_writes_has_a_case() {
    let listed = REFUSED.iter().chain(FORMS).chain(FREE).map(|case| (*case).to_owned());
    let cases: Vec<_> = listed.chain(proposing_cases()).collect();
    let has_case = |it: &Endpoint| {
        cases
            .iter()
            .any(|case| case.split([' ', '?']).take(2).eq([method(it), it.path]))
    };
    let writing = endpoints(|_| true).filter(|it| may_write_configs(it) && !WITHOUT_CASE.contains(&it.path));
    let missing: Vec<_> = writing
        .filter(|it| !has_case(it))
        .map(|it| (method(it), it.path))
        .collect();
    assert_eq!(missing, []);
}

/// A server on which `a` is protected, and has three versions, a rollout and a beta release.
struct Stage {
    rig: Rig,
    writer: String,
    exempt: String,
    reviewer: String,
}

impl Stage {
    async fn new() -> Self {
        let rig = Rig::enforced().await;
        let admin = rig.admin_token().await;
        let all = [("*:*:*", "rw")];
        let writer = rig.token_of("writer", &all).await;
        let exempt = rig.token_of("robot", &all).await;
        let reviewer = rig.token_of("lead", &all).await;
        for (target, content) in [
            ("config?dataId=a", r"a=0\nb=0"),
            ("config?dataId=a", r"a=1\nb=0"),
            ("config?dataId=a", r"a=1\nb=1"),
            ("config?dataId=a&rule=share&expression=10", r"a=1\nb=1\nrollout"),
            ("config?dataId=a&rule=beta&expression=192.0.2.1", r"a=1\nb=1\nbeta"),
            ("config?dataId=a&namespaceId=dev", "new"),
            ("protections?pattern=public:*:config/*&reviewers=lead&exempt=robot", ""),
        ] {
            let body = format!(r#"{{"content":"{content}","format":"properties"}}"#);
            let answer = rig
                .call_by(admin, "PUT", &format!("/v3/admin/muster/{target}"), &body)
                .await;
            assert_eq!(answer.status, 200, "{}", answer.body);
        }
        Self {
            rig,
            writer,
            exempt,
            reviewer,
        }
    }

    async fn served(&self) -> String {
        self.rig
            .call_by(&self.writer, "GET", "/v3/admin/muster/config?dataId=a", "")
            .await
            .body
    }

    async fn id_in(&self, namespace: &str) -> String {
        let path = format!("/v1/cs/configs?show=all&dataId=a&group=DEFAULT_GROUP&tenant={namespace}");
        let found = self.rig.call_by(&self.writer, "GET", &path, "").await.json();
        found["id"].as_str().unwrap().to_owned()
    }

    async fn differing_key(&self) -> String {
        let path = "/nacos/ui/config-keys?ns=dev&key=DEFAULT_GROUP/a&into=public";
        let page = get(&self.rig, path, &signed_in(&self.exempt)).await.body;
        let (_, rest) = page.split_once("name=\"tick\" value=\"").expect(&page);
        rest.split_once('"').unwrap().0.to_owned()
    }

    async fn upload(&self) -> Vec<u8> {
        let login = bearer(&self.writer);
        let request =
            format!("GET /nacos/v3/admin/cs/config/export?namespaceId=dev HTTP/1.0\r\nHost: localhost\r\n{login}\r\n");
        let mut stream = TcpStream::connect(self.rig.address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.unwrap();
        let zip = &answer[answer.windows(4).position(|it| it == b"\r\n\r\n").unwrap() + 4..];
        let head = b"--part\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.zip\"\r\n\r\n";
        [head, zip, b"\r\n--part--\r\n"].concat()
    }

    /// Sends a case, and confirms it if a page of the console asks.
    async fn send(&self, token: &str, case: &str) -> Answer {
        let mut case = case
            .replace("$A", "dataId=a&group=DEFAULT_GROUP&groupName=DEFAULT_GROUP")
            .replace("$ID", &self.id_in("public").await)
            .replace("$DEV", &self.id_in("dev").await);
        if case.contains("$KEY") {
            case = case.replace("$KEY", &self.differing_key().await);
        }
        let (method, rest) = case.split_once(' ').unwrap();
        let (target, body) = rest.split_once(' ').unwrap_or((rest, ""));
        let (kind, body) = match body {
            "$ZIP" => ("multipart/form-data; boundary=part", self.upload().await),
            form => ("application/x-www-form-urlencoded", form.into()),
        };
        let login = if target.starts_with("/ui/") {
            signed_in(token)
        } else {
            bearer(token)
        };
        let headers = format!(
            "Host: localhost\r\n{login}Content-Type: {kind}\r\nContent-Length: {}\r\n",
            body.len()
        );
        let ask = async |target: &str| {
            let head = format!("{method} /nacos{target} HTTP/1.1\r\n{headers}\r\n");
            self.rig.raw(&[head.as_bytes(), &body].concat()).await
        };
        let answer = ask(target).await;
        if !answer.body.contains("name=\"seen\"") {
            return answer;
        }
        let separator = if target.contains('?') { '&' } else { '?' };
        ask(&format!("{target}{separator}{}", confirmation(&answer))).await
    }
}

#[tokio::test]
async fn each_route_refuses_a_writer_and_lets_an_exempt_role_make_the_same_change() {
    let mut wrong = Vec::new();
    for case in REFUSED {
        let stage = Stage::new().await;
        let before = stage.served().await;
        let answer = stage.send(&stage.writer, case).await;
        // The admin API's import answers with a plan.
        let is_plan = case.contains("/muster/configs/import");
        let is_refused = answer.body.contains("is protected") && (is_plan || answer.status == 400);
        if !is_refused || stage.served().await != before {
            wrong.push(format!("not refused: {case}: {} {:.300}", answer.status, answer.body));
        }
        let answer = stage.send(&stage.exempt, case).await;
        if stage.served().await == before {
            wrong.push(format!("no effect: {case}: {} {:.300}", answer.status, answer.body));
        }
    }
    assert_eq!(wrong, [""; 0]);
}

#[tokio::test]
async fn a_writer_takes_each_way_back_alone() {
    for case in FREE {
        let stage = Stage::new().await;
        let before = stage.served().await;
        let answer = stage.send(&stage.writer, case).await;
        assert_ne!(stage.served().await, before, "{case}: {}", answer.body);
    }
}

#[tokio::test]
async fn a_reader_proposes_each_write_and_only_a_reviewer_publishes_it() {
    for case in proposing_cases() {
        let stage = Stage::new().await;
        let reader = stage.rig.token_of("reader", &[("public:*:*", "r")]).await;
        let before = stage.served().await;
        let answer = stage.send(&reader, &case).await;
        let id = answer.json()["proposal"].as_str().expect(&answer.body).to_owned();
        let approve = format!("POST /v3/admin/muster/proposal/approve?proposal={id}");
        for token in [&reader, &stage.writer, &stage.exempt] {
            assert_eq!(stage.send(token, &approve).await.status, 403, "{case}");
        }
        assert_eq!(stage.served().await, before, "{case}");
        assert_eq!(
            stage.send(&stage.reviewer, &approve).await.json()["state"],
            "approved",
            "{case}"
        );
        assert_ne!(stage.served().await, before, "{case}");
    }
}

#[tokio::test]
async fn an_emergency_needs_an_administrator_and_a_note() {
    let stage = Stage::new().await;
    let admin = stage.rig.admin_token().await;
    for (token, note, status) in [
        (&*stage.reviewer, "outage", 403),
        (admin, "+", 400),
        (admin, "outage", 200),
    ] {
        let case = format!("DELETE /v3/admin/muster/config?$A&emergency=true&note={note}");
        assert_eq!(stage.send(token, &case).await.status, status);
    }
}

#[tokio::test]
async fn an_undo_with_two_targets_is_refused() {
    let stage = Stage::new().await;
    let case = "POST /v3/admin/muster/config/undo?$A&version=3&toAll=true&keepGray=true";
    let answer = stage.send(&stage.exempt, case).await;
    assert!(
        answer.status == 400 && answer.body.contains("keepGray"),
        "{}",
        answer.body
    );
}

/// Returns the id of the proposal that a form has led to.
fn proposal_of(answer: &Answer) -> Option<&str> {
    answer.header("location")?.strip_prefix("proposal?id=")
}

#[tokio::test]
async fn each_form_proposes_for_writers_and_readers_and_only_a_reviewer_publishes_it() {
    for case in FORMS {
        let stage = Stage::new().await;
        let reader = stage.rig.token_of("reader", &[("*:*:*", "r")]).await;
        let before = stage.served().await;
        let of_writer = stage.send(&stage.writer, case).await;
        assert!(proposal_of(&of_writer).is_some(), "{case}: {}", of_writer.body);
        let answer = stage.send(&reader, case).await;
        let approve = format!("POST /ui/approve-proposal id={}", proposal_of(&answer).expect(case));
        for token in [&reader, &stage.writer] {
            assert_eq!(stage.send(token, &approve).await.status, 403, "{case}");
        }
        assert_eq!(stage.served().await, before, "{case}");
        assert_eq!(stage.send(&stage.reviewer, &approve).await.status, 303, "{case}");
        assert_ne!(stage.served().await, before, "{case}");
    }
}

#[tokio::test]
async fn each_form_publishes_for_an_exempt_role() {
    for case in FORMS {
        let stage = Stage::new().await;
        let before = stage.served().await;
        let answer = stage.send(&stage.exempt, case).await;
        assert_ne!(stage.served().await, before, "{case}: {}", answer.body);
    }
}

#[tokio::test]
async fn a_form_that_has_offered_to_propose_never_publishes() {
    let stage = Stage::new().await;
    let before = stage.served().await;
    let answer = stage
        .send(&stage.exempt, "POST /ui/edit-config id=a&content=new&propose=true")
        .await;
    assert!(proposal_of(&answer).is_some(), "{}", answer.body);
    assert_eq!(stage.served().await, before);
}

#[tokio::test]
async fn a_protection_gives_a_reader_no_other_write_and_a_writer_no_emergency() {
    let stage = Stage::new().await;
    let reader = stage.rig.token_of("reader", &[("*:*:*", "r")]).await;
    let question = stage
        .send(&stage.writer, "GET /ui/delete-configs?key=DEFAULT_GROUP/a")
        .await;
    let in_emergency = format!(
        "POST /ui/delete-configs key=DEFAULT_GROUP/a&emergency={}&note=outage",
        super::config_pages::seen(&question)
    );
    for (token, case) in [
        (&reader, "POST /ui/edit-config ns=dev&id=a&content=mine"),
        (&reader, "POST /ui/delete-configs ns=dev&key=DEFAULT_GROUP/a"),
        (&reader, "POST /ui/clone-configs into=dev&overwrite=true"),
        (&stage.writer, &in_emergency),
    ] {
        assert_eq!(stage.send(token, case).await.status, 403, "{case}");
    }
}
