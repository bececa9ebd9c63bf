//! Logins to the console at an identity provider. The tests of the console use a real one, which cannot send wrong tokens.

use super::issuers::{key_set, new_key};
use super::*;
use crate::{Callback, ConsoleClient, IssuerConfig, ProviderError, RoleRule, jwt};
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use muster_runtime::TaskKind;
use parking_lot::Mutex;
use ring::rand::SystemRandom;
use ring::signature::EcdsaKeyPair;
use serde_json::{Value, json};
use std::collections::HashMap;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

const SECRET: &str = "top-secret";

/// A provider on loopback, and a member of a cluster that trusts it.
struct Rig {
    url: String,
    key: EcdsaKeyPair,
    /// The status and the body for each path.
    answers: Arc<Mutex<HashMap<String, (u16, Value)>>>,
    member: Member,
}

/// A login that a browser has begun: its cookie, and the parameters for the provider.
struct Begun(String, HashMap<String, String>);

fn config(url: &str, rules: &[&str]) -> Config {
    let console = ConsoleClient {
        name: "Example".to_owned(),
        id: "console".to_owned(),
        secret: Some(SECRET.to_owned()),
        console_url: "https://registry.example/nacos/ui/".to_owned(),
        scopes: vec!["openid".to_owned()],
        token_url: None,
        session_ttl: Duration::from_secs(3_600),
    };
    let issuer = IssuerConfig {
        url: url.to_owned(),
        audiences: vec!["muster".to_owned()],
        roles: rules.iter().filter_map(|rule| RoleRule::parse(rule)).collect(),
        keys: None,
        authority: None,
        console: Some(console),
    };
    Config {
        issuers: vec![issuer],
        ..Config::default()
    }
}

async fn serve(listener: TcpListener, answers: Arc<Mutex<HashMap<String, (u16, Value)>>>) {
    while let Ok((stream, _)) = listener.accept().await {
        let (mut stream, mut head) = (BufReader::new(stream), String::new());
        while stream.read_line(&mut head).await.unwrap() > 2 {}
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        stream.read_exact(&mut vec![0; length.unwrap_or(0)]).await.unwrap();
        let (status, body) = answers
            .lock()
            .get(head.split(' ').nth(1).unwrap())
            .cloned()
            .unwrap_or((404, json!({})));
        let answer = format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}");
        stream.write_all(answer.as_bytes()).await.unwrap();
    }
}

impl Rig {
    async fn start() -> Self {
        let (listener, key) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), new_key());
        let url = format!("http://{}", listener.local_addr().unwrap());
        let mut metadata = json!({ "issuer": url, "jwks_uri": format!("{url}/keys") });
        for endpoint in ["authorization", "token", "userinfo"] {
            metadata[format!("{endpoint}_endpoint")] = format!("{url}/{endpoint}").into();
        }
        let answers = [
            ("/.well-known/openid-configuration", metadata),
            ("/keys", key_set(&key, "1")),
        ];
        let answers = Arc::new(Mutex::new(
            answers.map(|(path, body)| (path.to_owned(), (200, body))).into(),
        ));
        let member = Member::with_admin(config(&url, &["groups=shop -> ann"])).await;
        let serving = serve(listener, Arc::clone(&answers));
        member.auth.inner.tasks.spawn("provider", TaskKind::Contained, serving);
        member
            .auth
            .changes()
            .wait_for(|_| member.auth.inner.providers[0].issuer.has_keys())
            .await
            .unwrap();
        Self {
            url,
            key,
            answers,
            member,
        }
    }

    fn answer(&self, path: &str, status: u16, body: Value) {
        self.answers.lock().insert(path.to_owned(), (status, body));
    }

    /// Another member of the same cluster, with these rules.
    fn other(&self, rules: &[&str]) -> Member {
        Member::on(
            self.member.persistent.clone(),
            config(&self.url, rules),
            self.member.clock.clone(),
        )
    }

    /// Signs a valid ID token after applying these changes to its claims.
    fn token(&self, changes: &Value) -> String {
        let mut claims =
            json!({ "iss": self.url, "sub": "u1", "aud": "console", "exp": 1_800_000_060, "groups": ["shop"] });
        claims
            .as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        let header = URL_SAFE_NO_PAD.encode(r#"{"alg":"ES256","kid":"1"}"#);
        jwt::encode(&header, &claims, |signed| {
            self.key.sign(&SystemRandom::new(), signed).unwrap()
        })
    }

    async fn begin(&self) -> Begun {
        let redirect = self.member.auth.begin_provider_login(&self.url, "nodes").await.unwrap();
        let query = redirect.url.split_once('?').unwrap().1;
        Begun(
            redirect.attempt,
            form_urlencoded::parse(query.as_bytes()).into_owned().collect(),
        )
    }

    async fn finish(&self, callback: Callback<'_>) -> Result<String, ProviderError> {
        let finished = self
            .member
            .auth
            .finish_provider_login(callback, source(), self.member.deadline())
            .await;
        finished.map(|(session, ..)| session.token)
    }

    /// Signs in with an ID token that has these changes.
    async fn sign_in(&self, mut changes: Value, access_token: &str) -> Result<String, ProviderError> {
        let begun = self.begin().await;
        changes
            .as_object_mut()
            .unwrap()
            .entry("nonce")
            .or_insert(begun.1["nonce"].as_str().into());
        self.answer(
            "/token",
            200,
            json!({ "id_token": self.token(&changes), "access_token": access_token }),
        );
        self.finish(begun.callback()).await
    }
}

impl Begun {
    fn callback(&self) -> Callback<'_> {
        Callback {
            attempt: Some(&self.0),
            state: Some(&self.1["state"]),
            code: Some("code"),
            issuer: None,
            error: None,
        }
    }
}

#[tokio::test]
async fn a_login_ends_on_all_members_with_its_permission_its_rule_its_logout_its_time_and_its_key() {
    let rig = Rig::start().await;
    let (member, other) = (&rig.member, rig.other(&["groups=shop -> ann"]));
    let token = rig.sign_in(json!({}), "").await.unwrap();
    let caller = other.identify(&token).await.unwrap();
    assert_eq!(caller.principal.to_string(), format!("external:{}#u1", rig.url));
    assert!(!may_write(&caller));
    member
        .auth
        .add_permission(&member.admin(), &grant("ann", "public:*:*", "rw"))
        .await
        .unwrap();
    let mut changes = other.auth.changes();
    let mut until = async |is_done: &dyn Fn() -> bool| drop(changes.wait_for(|_| is_done()).await.unwrap());
    until(&|| may_write(&other.auth.recheck(&token).unwrap())).await;
    assert!(rig.other(&["groups=admins -> ann"]).identify(&token).await.is_err());

    let second = rig.sign_in(json!({}), "").await.unwrap();
    member
        .auth
        .end_provider_session(&token, source(), member.deadline())
        .await
        .unwrap();
    until(&|| other.auth.recheck(&token).is_none()).await;
    assert!(
        other.auth.permissions(&caller.principal).is_none(),
        "open streams end, too"
    );
    assert!(other.identify(&second).await.is_ok());
    member.clock.jump_to_skew_ms(2 * HOUR_MS);
    assert_eq!(other.identify(&second).await.unwrap_err(), LoginError::TokenExpired);
    member.auth.rotate_key(&member.admin(), true).await.unwrap();
    until(&|| other.auth.recheck(&second).is_none()).await;
}

#[tokio::test]
async fn only_the_browser_that_has_begun_a_login_can_finish_it() {
    let rig = Rig::start().await;
    let (own, other) = (rig.begin().await, rig.begin().await);
    rig.answer(
        "/token",
        200,
        json!({ "id_token": rig.token(&json!({ "nonce": own.1["nonce"] })) }),
    );
    let good = own.callback();
    for callback in [
        Callback { attempt: None, ..good },
        Callback {
            attempt: Some(&other.0),
            ..good
        },
        Callback { state: None, ..good },
        Callback {
            issuer: Some("https://other.example"),
            ..good
        },
    ] {
        assert_eq!(rig.finish(callback).await, Err(ProviderError::NotBegun));
    }
    let stolen = rig.finish(other.callback()).await.unwrap_err();
    assert!(stolen.to_string().ends_with("`nonce` is wrong"), "{stolen}");
    assert!(rig.finish(good).await.is_ok());
}

#[tokio::test]
async fn an_id_token_with_any_wrong_claim_or_signature_is_refused() {
    let mut rig = Rig::start().await;
    for changes in [
        json!({ "iss": "https://other.example" }),
        json!({ "aud": "muster" }),
        json!({ "azp": "other" }),
        json!({ "nonce": null }),
        json!({ "sub": null }),
        json!({ "exp": 1_700_000_000 }),
    ] {
        let refused = rig.sign_in(changes.clone(), "").await;
        assert!(
            matches!(refused, Err(ProviderError::Token(_))),
            "{changes}: {refused:?}"
        );
    }
    rig.key = new_key();
    let forged = rig.sign_in(json!({}), "").await;
    assert_eq!(forged, Err(ProviderError::Token("its signature is wrong".to_owned())));
}

#[tokio::test]
async fn groups_can_come_from_the_access_token_or_the_provider_but_only_for_the_same_person() {
    let (rig, none) = (Rig::start().await, || json!({ "groups": [] }));
    assert!(
        rig.sign_in(none(), &rig.token(&json!({ "aud": "muster" })))
            .await
            .is_ok()
    );
    for changes in [json!({ "aud": "shop" }), json!({ "aud": "muster", "sub": "u2" })] {
        assert_eq!(
            rig.sign_in(none(), &rig.token(&changes)).await,
            Err(ProviderError::NoRole)
        );
    }
    for (subject, is_accepted) in [("u1", true), ("u2", false)] {
        rig.answer("/userinfo", 200, json!({ "sub": subject, "groups": ["shop"] }));
        assert_eq!(rig.sign_in(none(), "opaque").await.is_ok(), is_accepted);
    }
}

#[tokio::test]
async fn groups_can_come_from_an_access_token_that_names_the_console_only_as_its_party() {
    let rig = Rig::start().await;
    for (party, is_accepted) in [("console", true), ("shop", false)] {
        let token = rig.token(&json!({ "aud": "account", "azp": party }));
        assert_eq!(rig.sign_in(json!({ "groups": [] }), &token).await.is_ok(), is_accepted);
    }
}

#[tokio::test]
async fn the_audit_names_each_person_without_a_role_and_the_claims_that_have_arrived() {
    let rig = Rig::start().await;
    for name in ["ann", "bob"] {
        let claims = json!({ "sub": format!("id-{name}"), "preferred_username": name, "groups": 0, "realm": { "roles": ["a"] } });
        assert_eq!(rig.sign_in(claims, "").await, Err(ProviderError::NoRole));
    }
    let refused = rig.member.auth.audit(9, |entry| entry.event.action == "log in");
    let mut names: Vec<_> = refused.iter().map(|entry| entry.event.principal.with_name()).collect();
    names.sort();
    assert_eq!(
        names,
        ["ann", "bob"].map(|name| format!("external:{}#id-{name} ({name})", rig.url))
    );
    let claims = r#"realm.roles=["a"], aud, exp, groups, iss, nonce, preferred_username, sub"#;
    assert_eq!(
        refused[0].event.resource,
        format!("no role rule applies to the claims {claims}")
    );
}

#[tokio::test]
async fn an_error_of_the_provider_shows_only_its_standard_code() {
    let rig = Rig::start().await;
    for (code, shown) in [("invalid_client", "invalid_client"), (SECRET, "unknown error")] {
        rig.answer("/token", 401, json!({ "error": code, "error_description": SECRET }));
        let refused = rig.finish(rig.begin().await.callback()).await;
        assert_eq!(refused, Err(ProviderError::Refused(shown.to_owned())));
    }
}
