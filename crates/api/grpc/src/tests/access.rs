//! Every type of request refuses callers without the permission that it states.

use super::client::{Client, Frame, payload};
use super::rig::Rig;
use crate::connection::Connection;
use crate::messages::REQUEST_TYPES;
use muster_auth::{Auth, Grant, LINK_KEY, Mode, OAuthClientEdit, Request, TokenRequest, UnsafeTokenSecret};
use muster_model::{Access, Action, Caller, ConnectionId, Kind, Permissions, Principal};
use muster_naming::testing::{instance, service};
use muster_net::connections::ConnectionList;
use muster_persistent::Transaction;
use std::sync::Arc;
use std::time::Duration;

/// A request of each type about the service `s`.
fn json(name: &str) -> String {
    let kind = match name {
        "BatchInstanceRequest" => "batchRegisterInstance",
        _ => "registerInstance",
    };
    let one = r#"{"ip":"10.0.0.1","port":80,"weight":1.0,"healthy":true,"enabled":true,"clusterName":"DEFAULT","metadata":{}}"#;
    format!(
        r#"{{"headers":{{}},"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"s","type":"{kind}","instance":{one},"instances":[{one}],"subscribe":true,"clusters":"","pageNo":1,"pageSize":10,"groupKeyPattern":"public>>DEFAULT_GROUP>>*","receivedGroupKeys":[],"watchType":"WATCH","initializing":true,"module":"naming","tenant":"public","group":"g","dataId":"d","content":"c","listen":true,"configListenContexts":[{{"tenant":"public","group":"g","dataId":"d","md5":""}}]}}"#
    )
}

async fn ask(client: &mut Client, name: &str, json: &str, headers: &[(&str, &str)]) -> Frame {
    let mut payload = payload(name, json);
    let metadata = payload.metadata.as_mut().unwrap();
    metadata.headers = headers
        .iter()
        .map(|(k, v)| ((*k).to_owned(), (*v).to_owned()))
        .collect();
    client.try_call(payload).await.unwrap()
}

/// Creates the user `ann` with this permission, and returns a token.
async fn login(rig: &Rig, auth: &Auth, resource: &str, action: &str) -> String {
    let (source, deadline) = ([127, 0, 0, 1].into(), rig.bed.context().deadline);
    let request = Request {
        caller: Arc::new(Caller::unrestricted()),
        source,
        deadline,
    };
    auth.create_user(&request, "ann", "secret").await.unwrap();
    auth.add_role(&request, "reader", "ann").await.unwrap();
    let grant = Grant {
        role: "reader".to_owned(),
        resource: resource.to_owned(),
        action: action.to_owned(),
    };
    auth.add_permission(&request, &grant).await.unwrap();
    auth.login("ann", "secret", source, deadline).await.unwrap().token
}

/// Returns the types that were not refused with 403 in their own type of response.
async fn not_refused(client: &mut Client, headers: &[(&str, &str)], needs: impl Fn(Access) -> bool) -> Vec<String> {
    let mut passed = Vec::new();
    for request_type in &REQUEST_TYPES {
        if request_type.access == Access::Public || !needs(request_type.access) {
            continue;
        }
        let name = request_type.name;
        let answer = ask(client, name, &json(name), headers).await;
        if answer.codes() != (500, 403) || answer.name == "ErrorResponse" {
            passed.push(format!("{name}: {answer:?}"));
        }
    }
    passed
}

async fn enforced() -> (Rig, Auth) {
    let rig = Rig::closed().await;
    let auth = rig.begin_with(Mode::Enforced);
    let (s, one) = (service("s"), instance("10.0.0.9:80", Kind::Ephemeral));
    rig.bed.naming.register(&rig.bed.context(), &s, one).await.unwrap();
    (rig, auth)
}

#[tokio::test]
async fn without_a_valid_login_every_request_for_services_is_refused() {
    let (rig, _) = enforced().await;
    let (mut client, _stream, _) = rig.java().await;
    for headers in [
        &[][..],
        &[("accessToken", "")],
        &[("accessToken", "AUTH_DISABLED")],
        &[("Authorization", "Bearer x")],
        &[("username", "nacos"), ("password", "nacos")],
    ] {
        assert_eq!(
            not_refused(&mut client, headers, |_| true).await,
            [""; 0],
            "{headers:?}"
        );
    }
    assert_eq!(rig.bed.naming.counts().instances, 1);
    assert_eq!(rig.bed.naming.counts().subscriptions, 0);
}

#[tokio::test]
async fn a_reader_reads_its_services_and_nothing_else() {
    let (rig, auth) = enforced().await;
    let token = login(&rig, &auth, "public:*:naming/s", "r").await;
    let (mut client, _stream, _) = rig.java().await;
    let headers = [("accessToken", token.as_str())];
    let writes = |access| access == Access::Naming(Action::Write);
    assert_eq!(not_refused(&mut client, &headers, writes).await, [""; 0]);
    for request_type in &REQUEST_TYPES {
        // Configurations need a permission of their own.
        let is_config = request_type.name.starts_with("Config");
        if request_type.access == Access::Naming(Action::Read) && !is_config {
            let name = request_type.name;
            let answer = ask(&mut client, name, &json(name), &headers).await;
            assert_eq!(answer.codes(), (200, 0), "{name}: {answer:?}");
            let other = json(name).replace("\"public", "\"prod");
            let answer = ask(&mut client, name, &other, &headers).await;
            assert_eq!(answer.codes(), (500, 403), "{name}: {answer:?}");
        }
    }
    let authorization = format!("Bearer {token}");
    for headers in [
        &[("Authorization", authorization.as_str())][..],
        &[("username", "ann"), ("password", "secret")],
    ] {
        let answer = ask(&mut client, "ServiceQueryRequest", &json(""), headers).await;
        assert_eq!(answer.codes(), (200, 0), "{answer:?}");
    }
}

#[tokio::test]
async fn a_token_of_an_oauth2_client_counts_within_its_scope() {
    let (rig, auth) = enforced().await;
    login(&rig, &auth, "public:*:*", "rw").await;
    let (source, deadline) = ([127, 0, 0, 1].into(), rig.bed.context().deadline);
    let request = Request {
        caller: Arc::new(Caller::unrestricted()),
        source,
        deadline,
    };
    let edit = OAuthClientEdit {
        roles: Some(vec!["reader".to_owned()]),
        ..OAuthClientEdit::default()
    };
    let secret = auth.create_client(&request, "shop", false, &edit).await.unwrap();
    let shop = auth
        .authenticate_client("shop", secret.as_deref(), source, deadline)
        .await
        .unwrap();
    let (mut client, _stream, _) = rig.java().await;
    for (scope, writes) in [("read", (500, 403)), ("read write", (200, 0))] {
        let asked = TokenRequest {
            issuer: "http://registry.example",
            scope: Some(scope),
            audiences: &[],
        };
        let issued = auth.issue_token(&shop, asked, deadline).await.unwrap();
        let token = format!("Bearer {}", issued.token);
        let headers = [("Authorization", token.as_str())];
        let read = ask(&mut client, "ServiceQueryRequest", &json(""), &headers).await;
        assert_eq!(read.codes(), (200, 0), "{scope}: {read:?}");
        let written = ask(&mut client, "InstanceRequest", &json("InstanceRequest"), &headers).await;
        assert_eq!(written.codes(), writes, "{scope}: {written:?}");
    }
}

#[tokio::test]
async fn the_subscriptions_of_a_client_belong_to_its_newest_login() {
    let (rig, auth) = enforced().await;
    let old = login(&rig, &auth, "public:*:*", "r").await;
    let (mut client, _stream, info) = rig.java().await;
    let name = "SubscribeServiceRequest";
    let subscribed = ask(&mut client, name, &json(name), &[("accessToken", &old)]).await;
    assert_eq!(subscribed.codes(), (200, 0), "{subscribed:?}");
    let subscriber = || {
        let subscriptions = rig.bed.naming.push().subscriptions_of(info.id);
        subscriptions[0].info.principal.clone()
    };
    let (source, deadline) = ([127, 0, 0, 1].into(), rig.bed.context().deadline);
    let request = Request {
        caller: Arc::new(Caller::unrestricted()),
        source,
        deadline,
    };
    let mut changes = auth.changes();
    changes.mark_unchanged();
    auth.set_password(&request, "ann", "other").await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(auth.permissions(&subscriber()), None);
    // A revoked login changes nothing.
    let refused = ask(&mut client, "ServiceQueryRequest", &json(""), &[("accessToken", &old)]).await;
    assert_eq!(refused.codes(), (500, 403), "{refused:?}");
    assert_eq!(auth.permissions(&subscriber()), None);
    let new = auth.login("ann", "other", source, deadline).await.unwrap().token;
    let answer = ask(&mut client, "ServiceQueryRequest", &json(""), &[("accessToken", &new)]).await;
    assert_eq!(answer.codes(), (200, 0), "{answer:?}");
    assert!(auth.permissions(&subscriber()).is_some());
}

#[tokio::test]
async fn connected_clients_keep_their_subscriptions_in_a_rotation_and_are_listed_when_it_ends() {
    let (rig, auth) = enforced().await;
    let old = login(&rig, &auth, "public:*:*", "r").await;
    let (name, headers) = ("SubscribeServiceRequest", [("accessToken", &*old)]);
    let (mut idle, _stream, info) = rig.java().await;
    assert_eq!(ask(&mut idle, name, &json(name), &headers).await.codes(), (200, 0));
    let request = Request {
        caller: Arc::new(Caller::unrestricted()),
        source: [127, 0, 0, 1].into(),
        deadline: rig.bed.context().deadline,
    };
    let states = || Vec::from_iter(auth.running_clients(Some("ann")).iter().map(|client| client.state));
    let keep = muster_auth::OldLogins::Keep(muster_auth::KEEP_DEFAULT);
    auth.change_password(&request, "ann", "other", keep).await.unwrap();
    let subscriber = rig.bed.naming.push().subscriptions_of(info.id)[0]
        .info
        .principal
        .clone();
    assert!(auth.permissions(&subscriber).is_some());
    assert!(matches!(states()[..], [muster_auth::LoginState::Old { .. }]));

    let mut changes = auth.changes();
    changes.mark_unchanged();
    auth.end_old_logins(&request, "ann").await.unwrap();
    changes.changed().await.unwrap();
    let (mut reconnected, _stream, _) = rig.java().await;
    assert_eq!(
        ask(&mut reconnected, name, &json(name), &headers).await.codes(),
        (500, 403)
    );
    assert_eq!(states(), [muster_auth::LoginState::Ended; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_sends_two_logins_in_turn_changes_its_login_once_a_second() {
    let (connection, _requests) = Connection::stub(ConnectionId(1), "127.0.0.1:5000".parse().unwrap());
    let logins = ["ann", "ben"].map(|name| {
        Arc::new(Caller {
            principal: Principal::User(name.into()),
            permissions: Arc::new(Permissions::none()),
        })
    });
    for changes in [1, 0, 1] {
        let requests = logins.iter().cycle().take(100);
        let new = requests.filter(|login| connection.has_new_login(login)).count();
        assert_eq!(new, changes);
        if changes == 0 {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}

/// `naming` checks the service that a request acts on, for all protocols. `http::tests::bypasses` has the same for HTTP.
#[tokio::test]
async fn a_registration_gets_the_same_verdict_alone_in_a_batch_and_as_persistent() {
    let (rig, auth) = enforced().await;
    let token = login(&rig, &auth, "dev:*:*", "rw").await;
    let (mut client, _stream, _) = rig.java().await;
    // The headers also name a service. They must have no effect.
    let headers = [
        ("accessToken", token.as_str()),
        ("namespace", "dev"),
        ("namespaceId", "dev"),
    ];
    for name in ["InstanceRequest", "BatchInstanceRequest", "PersistentInstanceRequest"] {
        let in_public = json(name).replace(r#""serviceName":"s""#, &format!(r#""serviceName":"{name}""#));
        let answer = ask(&mut client, name, &in_public, &headers).await;
        assert_eq!(answer.codes(), (500, 403), "{name}: {answer:?}");
        assert_eq!(rig.bed.naming.counts().instances, 1, "{name}");
    }
    for (allowed, name) in (1..).zip(["InstanceRequest", "BatchInstanceRequest", "PersistentInstanceRequest"]) {
        let in_dev = json(name)
            .replace(r#""serviceName":"s""#, &format!(r#""serviceName":"{name}""#))
            .replace(r#""namespace":"public""#, r#""namespace":"dev""#);
        let answer = ask(&mut client, name, &in_dev, &headers).await;
        assert_eq!(answer.codes(), (200, 0), "{name}: {answer:?}");
        assert_eq!(rig.bed.naming.counts().instances, 1 + allowed, "{name}");
    }
}

#[tokio::test]
async fn types_that_are_unknown_or_for_members_are_refused_with_any_login() {
    let (rig, auth) = enforced().await;
    let token = login(&rig, &auth, "*:*:*", "rw").await;
    let (mut client, _stream, _) = rig.java().await;
    for name in [
        "DistroDataRequest",
        "MemberReportRequest",
        "ServerReloadRequest",
        "NoSuchRequest",
    ] {
        let answer = ask(&mut client, name, "{}", &[("accessToken", &token)]).await;
        assert_eq!(
            (answer.name.as_str(), answer.codes().0),
            ("ErrorResponse", 500),
            "{name}"
        );
    }
}

#[tokio::test]
async fn the_end_of_the_unsafe_key_closes_the_connections_that_have_sent_no_other_token() {
    // For `ann`, signed with the key below.
    const OF_NACOS: &str =
        "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhbm4iLCJleHAiOjk5OTk5OTk5OTk5fQ.xzBVyqZ5hUVjJF6a2jjAAGiv-A3l5KIpOnITnZsLppc";
    let rig = Rig::closed().await;
    let auth = rig.begin_with_access(muster_auth::Config {
        unsafe_token_secret: UnsafeTokenSecret::parse("a-key-of-nacos-that-others-may-know").ok(),
        ..muster_auth::Config::default()
    });
    let own = login(&rig, &auth, "public:*:*", "r").await;
    let persistent = &rig.bed.persistent;
    let start = Transaction::put_if(LINK_KEY.to_owned(), None, b"{}".to_vec().into());
    persistent.transact(start, rig.bed.context().deadline).await.unwrap();
    let (mut idle, _idle_stream, of_idle) = rig.java().await;
    let (mut renewed, _renewed_stream, of_renewed) = rig.java().await;
    for client in [&mut idle, &mut renewed] {
        let answer = ask(
            client,
            "SubscribeServiceRequest",
            &json(""),
            &[("accessToken", OF_NACOS)],
        )
        .await;
        assert_eq!(answer.codes(), (200, 0), "{answer:?}");
    }
    ask(&mut renewed, "ServiceQueryRequest", &json(""), &[("accessToken", &own)]).await;

    let end = Transaction::delete_if(LINK_KEY.to_owned(), persistent.value(LINK_KEY).unwrap().revision);
    persistent.transact(end, rig.bed.context().deadline).await.unwrap();
    rig.until("closed", |rig| rig.connections.find(&of_idle.name).is_none())
        .await;
    let subscriptions = rig.bed.naming.push().subscriptions_of(of_renewed.id);
    assert!(auth.permissions(&subscriptions[0].info.principal).is_some());
}
