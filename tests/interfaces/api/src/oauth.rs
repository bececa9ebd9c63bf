//! OAuth2: clients, tokens, introspection and metadata.

use super::rig::{Answer, Rig};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use form_urlencoded::Serializer;
use muster_auth::{Auth, Mode};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};

const CLIENTS: &str = "/v3/admin/muster/access/clients";
const LIST: &str = "/v1/ns/instance/list?serviceName=orders";
const REGISTER: &str = "/v1/ns/instance?serviceName=orders&ip=10.0.0.2&port=80";
const JWT_BEARER: &str = "client_assertion_type=urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer";

/// Sends a form to an endpoint of OAuth2, with `id:secret` in `Authorization: Basic` unless that is empty.
pub(super) async fn post(rig: &Rig, path: &str, basic: &str, form: &str) -> Answer {
    let login = match basic {
        "" => String::new(),
        _ => format!("Authorization: Basic {}\r\n", STANDARD.encode(basic)),
    };
    let request = format!(
        "POST {path} HTTP/1.1\r\nHost: registry:8848\r\n{login}Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n{form}",
        form.len()
    );
    rig.raw(request.as_bytes()).await
}

/// Registers a client with the role `shop`, which may read and write in the public namespace. Returns `id:secret`.
pub(super) async fn client(rig: &Rig, id: &str, settings: &str) -> String {
    let form = format!("client_id={id}&roles=shop{settings}");
    let answer = rig.call_by(rig.admin_token().await, "POST", CLIENTS, &form).await;
    assert_eq!(answer.status, 200, "{}", answer.body);
    let answer = answer.json();
    assert_eq!(answer["client_id"], id);
    format!("{id}:{}", answer["client_secret"].as_str().unwrap())
}

async fn furnished() -> (Rig, String) {
    let rig = super::access::furnished().await;
    let basic = client(&rig, "shop", "").await;
    let grant = "/v3/auth/permission?role=shop&resource=public%3A%2A%3A%2A&action=rw";
    let granted = rig.call_by(rig.admin_token().await, "POST", grant, "").await;
    assert_eq!(granted.status, 200, "{}", granted.body);
    (rig, basic)
}

async fn token(rig: &Rig, basic: &str, more: &str) -> String {
    let answer = post(
        rig,
        "/oauth/token",
        basic,
        &format!("grant_type=client_credentials{more}"),
    )
    .await;
    assert_eq!(answer.status, 200, "{}", answer.body);
    answer.json()["access_token"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_client_gets_a_token_with_its_secret_in_the_header_or_in_the_form() {
    let (rig, basic) = furnished().await;
    let (id, secret) = basic.split_once(':').unwrap();
    for (basic, form) in [
        (basic.as_str(), String::new()),
        (basic.as_str(), format!("&client_id={id}")),
        // As RFC 6749 says, id and secret are encoded first.
        (&basic.replace("sh", "%73%68").replace('_', "%5F"), String::new()),
        ("", format!("&client_id={id}&client_secret={secret}")),
    ] {
        let answer = post(
            &rig,
            "/oauth/token",
            basic,
            &format!("grant_type=client_credentials{form}"),
        )
        .await;
        assert_eq!(answer.status, 200, "{basic} {form}: {}", answer.body);
        assert!(answer.header("cache-control").unwrap().contains("no-store"));
        let body = answer.json();
        assert_eq!(
            (&body["token_type"], &body["expires_in"]),
            (&json!("Bearer"), &json!(3_600))
        );
        assert_eq!(body["scope"], "read write");
        assert!(body.get("refresh_token").is_none(), "RFC 6749, 4.4.3");
    }
}

#[tokio::test]
async fn a_token_is_accepted_wherever_a_login_is() {
    let (rig, basic) = furnished().await;
    let token = token(&rig, &basic, "").await;
    for path in [
        LIST,
        "/v2/ns/instance/list?serviceName=orders",
        "/v3/client/ns/instance/list?serviceName=orders",
        "/v3/admin/muster/service?serviceName=orders",
        "/openapi.json",
    ] {
        assert_eq!(rig.call_by(&token, "GET", path, "").await.status, 200, "{path}");
        assert_eq!(rig.call("GET", path).await.status, 403, "{path}");
    }
    assert_eq!(
        rig.call("GET", &format!("{LIST}&accessToken={token}")).await.status,
        200
    );
    let config = "/v1/cs/configs?dataId=orders.yaml&group=DEFAULT_GROUP";
    for (method, path, form) in [
        ("POST", REGISTER, ""),
        ("POST", config, "content=port"),
        ("GET", config, ""),
    ] {
        let answer = rig.call_by(&token, method, path, form).await;
        assert_eq!(answer.status, 200, "{method} {path}: {}", answer.body);
    }
    assert_eq!(
        rig.call_by(&token, "GET", "/v3/admin/muster/cluster", "").await.status,
        403
    );
}

#[tokio::test]
async fn a_call_needs_the_permission_the_scope_and_the_audience() {
    let (rig, _) = furnished().await;
    let basic = client(
        &rig,
        "many",
        "&scope=read%20write%20orders.read&audience=muster%20billing",
    )
    .await;
    let other = "/v1/ns/instance/list?serviceName=orders&namespaceId=dev";
    for (asked, reads, writes, reads_other) in [
        ("", 200, 200, 403),
        ("&scope=read", 200, 403, 403),
        ("&scope=write%20read", 200, 200, 403),
        ("&scope=orders.read", 403, 403, 403),
        ("&resource=muster", 200, 200, 403),
        ("&resource=billing&resource=muster", 200, 200, 403),
        ("&resource=billing", 403, 403, 403),
    ] {
        let token = token(&rig, &basic, asked).await;
        for (method, path, status) in [
            ("GET", LIST, reads),
            ("POST", REGISTER, writes),
            ("GET", other, reads_other),
        ] {
            let answer = rig.call_by(&token, method, path, "").await;
            assert_eq!(answer.status, status, "{asked} {method} {path}: {}", answer.body);
        }
    }
}

#[tokio::test]
async fn an_administrator_with_a_narrow_token_manages_no_accounts() {
    let (rig, _) = furnished().await;
    let basic = client(&rig, "root", "&roles=&scope=read%20trust").await;
    let form = "client_id=root&roles=ROLE_ADMIN";
    let changed = rig.call_by(rig.admin_token().await, "PUT", CLIENTS, form).await;
    assert_eq!(changed.status, 200, "{}", changed.body);
    for (scope, status) in [("read", 403), ("trust", 200)] {
        let token = token(&rig, &basic, &format!("&scope={scope}")).await;
        assert_eq!(rig.call_by(&token, "GET", CLIENTS, "").await.status, status, "{scope}");
    }
}

#[tokio::test]
async fn errors_have_the_codes_of_the_rfcs() {
    let (rig, basic) = furnished().await;
    let wrong = "shop:muster_00000000000000000000000000000000";
    let twice = "grant_type=client_credentials&client_id=shop&client_secret=other";
    let untyped = "grant_type=client_credentials&client_assertion=x";
    let signed = format!("{untyped}&{JWT_BEARER}");
    for (path, basic, form, status, code) in [
        ("token", basic.as_str(), "", 400, "invalid_request"),
        (
            "token",
            &basic,
            "grant_type=client_credentials&grant_type=x",
            400,
            "invalid_request",
        ),
        ("token", &basic, twice, 400, "invalid_request"),
        ("token", &basic, &signed, 400, "invalid_request"),
        ("token", "", untyped, 400, "invalid_request"),
        ("token", "", &signed, 401, "invalid_client"),
        ("token", "", "grant_type=client_credentials", 401, "invalid_client"),
        ("token", wrong, "grant_type=client_credentials", 401, "invalid_client"),
        (
            "token",
            "nobody:x",
            "grant_type=client_credentials",
            401,
            "invalid_client",
        ),
        (
            "token",
            &basic,
            "grant_type=client_credentials&client_id=other",
            401,
            "invalid_client",
        ),
        ("token", &basic, "grant_type=implicit", 400, "unsupported_grant_type"),
        (
            "token",
            &basic,
            "grant_type=authorization_code&code=x&code_verifier=x",
            400,
            "unauthorized_client",
        ),
        (
            "token",
            &basic,
            "grant_type=refresh_token&refresh_token=x",
            400,
            "unauthorized_client",
        ),
        (
            "token",
            "",
            "grant_type=client_credentials&client_id=shop",
            401,
            "invalid_client",
        ),
        (
            "token",
            &basic,
            "grant_type=password&username=nacos&password=secret",
            400,
            "unsupported_grant_type",
        ),
        (
            "token",
            &basic,
            "grant_type=client_credentials&scope=admin",
            400,
            "invalid_scope",
        ),
        (
            "token",
            &basic,
            "grant_type=client_credentials&resource=billing",
            400,
            "invalid_target",
        ),
        ("introspect", &basic, "", 400, "invalid_request"),
        ("introspect", wrong, "token=x", 401, "invalid_client"),
        ("check_token", "", "token=x", 401, "invalid_client"),
        ("check_token", &basic, "token=x", 400, "invalid_token"),
        ("revoke", wrong, "token=x", 401, "invalid_client"),
    ] {
        let answer = post(&rig, &format!("/oauth/{path}"), basic, form).await;
        let body = answer.json();
        assert_eq!(
            (answer.status, &body["error"]),
            (status, &json!(code)),
            "{path} {form}: {body}"
        );
        let description = body["error_description"].as_str().unwrap();
        let is_allowed = |byte: u8| matches!(byte, b' '..=b'~') && !b"\"\\".contains(&byte);
        assert!(
            !description.is_empty() && description.bytes().all(is_allowed),
            "{description}"
        );
        let challenge = answer.header("www-authenticate");
        assert_eq!(challenge.is_some(), status == 401, "{path} {form}");
        assert!(answer.header("cache-control").unwrap().contains("no-store"));
    }
    let get = rig.get_root("/oauth/token?grant_type=client_credentials").await;
    assert_eq!((get.status, &get.json()["error"]), (405, &json!("invalid_request")));
}

#[tokio::test]
async fn a_client_with_a_key_signs_for_the_issuer_that_the_metadata_name() {
    let mut rig = Rig::with(|config| config.access = Mode::Enforced).await;
    let config = muster_auth::Config {
        issuer: Some("https://registry.example".to_owned()),
        ..muster_auth::Config::default()
    };
    let (persistent, clock) = (rig.bed.persistent.clone(), rig.bed.clock.clone());
    rig.auth = Auth::start(config, persistent, clock.clone(), &rig.bed.tasks).unwrap();
    rig.serve();
    let metadata = rig.get_root("/.well-known/oauth-authorization-server").await.json();
    for (list, value) in [
        ("token_endpoint_auth_methods_supported", "private_key_jwt"),
        ("token_endpoint_auth_signing_alg_values_supported", "ES256"),
    ] {
        assert!(metadata[list].as_array().unwrap().contains(&json!(value)), "{metadata}");
    }

    let random = SystemRandom::new();
    let key = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
    let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key.as_ref(), &random).unwrap();
    let point: &[u8] = key.public_key().as_ref();
    let [x, y] = [&point[1..33], &point[33..]].map(|number| URL_SAFE_NO_PAD.encode(number));
    let keys = json!({ "keys": [{ "kty": "EC", "crv": "P-256", "x": x, "y": y }] }).to_string();
    let pairs = [("client_id", "shop"), ("jwks", keys.as_str())];
    let form = Serializer::new(String::new()).extend_pairs(pairs).finish();
    let created = rig.call_by(rig.admin_token().await, "POST", CLIENTS, &form).await;
    created.is(200, r#"{"client_id":"shop","client_secret":null}"#);

    let now = clock.wall_ms() / 1_000;
    let claims = json!({ "iss": "shop", "sub": "shop", "aud": metadata["issuer"], "iat": now, "exp": now + 60 });
    let [header, claims] = [json!({ "alg": "ES256" }), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
    let signature = key.sign(&random, format!("{header}.{claims}").as_bytes()).unwrap();
    let assertion = format!("{header}.{claims}.{}", URL_SAFE_NO_PAD.encode(signature));
    let form = format!("grant_type=client_credentials&client_assertion={assertion}&{JWT_BEARER}");
    for (status, member) in [(200, "access_token"), (401, "error")] {
        let answer = post(&rig, "/oauth/token", "", &form).await;
        assert_eq!(answer.status, status, "{}", answer.body);
        assert!(answer.json()[member].is_string());
    }
}

#[tokio::test]
async fn introspection_returns_the_claims_of_a_token_until_it_is_revoked() {
    let (rig, basic) = furnished().await;
    let server = client(&rig, "billing", "").await;
    let token = token(&rig, &basic, "&scope=read").await;
    let form = format!("token={token}&token_type_hint=access_token");
    let introspected = post(&rig, "/oauth/introspect", &server, &form).await.json();
    for (member, value) in [
        ("active", json!(true)),
        ("client_id", json!("shop")),
        ("sub", json!("shop")),
        ("scope", json!("read")),
        ("aud", json!(["muster"])),
        ("iss", json!("http://registry:8848")),
    ] {
        assert_eq!(introspected[member], value, "{member}");
    }
    let checked = post(&rig, "/oauth/check_token", &server, &form).await.json();
    assert_eq!(
        (&checked["active"], &checked["scope"]),
        (&json!(true), &json!(["read"]))
    );
    assert_eq!(checked["authorities"], json!(["shop"]));

    let foreign = post(&rig, "/oauth/revoke", &server, &form).await;
    assert_eq!(
        (foreign.status, &foreign.json()["error"]),
        (400, &json!("unauthorized_client"))
    );
    assert_eq!(rig.call_by(&token, "GET", LIST, "").await.status, 200);
    let mut changes = rig.auth.changes();
    changes.mark_unchanged();
    post(&rig, "/oauth/revoke", &basic, &form).await.is(200, "");
    changes.changed().await.unwrap();
    assert_eq!(rig.call_by(&token, "GET", LIST, "").await.status, 403);
    post(&rig, "/oauth/introspect", &server, &form)
        .await
        .is(200, r#"{"active":false}"#);
    assert_eq!(post(&rig, "/oauth/check_token", &server, &form).await.status, 400);
    // Revoking an unknown token is no error (RFC 7009).
    for unknown in [&form, "token=unknown"] {
        post(&rig, "/oauth/revoke", &basic, unknown).await.is(200, "");
    }
}

#[tokio::test]
async fn the_issuer_has_the_scheme_that_the_client_has_used_at_a_proxy() {
    let rig = Rig::enforced().await;
    for (forwarded, issuer) in [
        ("https", "https://front"),
        ("http", "http://front"),
        ("javascript", "http://front"),
    ] {
        let head = format!("Host: front\r\nX-Forwarded-Proto: {forwarded}");
        let request = format!("GET /.well-known/openid-configuration HTTP/1.1\r\n{head}\r\n\r\n");
        assert_eq!(rig.raw(request.as_bytes()).await.json()["issuer"], issuer);
    }
}

#[tokio::test]
async fn the_metadata_leads_to_the_endpoints_and_the_keys_to_the_tokens() {
    let (rig, basic) = furnished().await;
    let get = |path: &str| {
        let request = format!("GET {path} HTTP/1.1\r\nHost: registry:8848\r\nOrigin: https://other.example\r\n\r\n");
        let rig = &rig;
        async move { rig.raw(request.as_bytes()).await }
    };
    let metadata = get("/.well-known/oauth-authorization-server").await;
    assert_eq!(metadata.header("access-control-allow-origin"), Some("*"));
    let alias = get("/.well-known/openid-configuration").await;
    assert_eq!(alias.body, metadata.body);
    let metadata = metadata.json();
    let issuer = "http://registry:8848";
    assert_eq!(metadata["issuer"], issuer);
    let path = |member: &str| {
        metadata[member]
            .as_str()
            .unwrap()
            .strip_prefix(issuer)
            .unwrap()
            .to_owned()
    };
    let issued = post(&rig, &path("token_endpoint"), &basic, "grant_type=client_credentials").await;
    let token = issued.json()["access_token"].as_str().unwrap().to_owned();
    for endpoint in ["introspection_endpoint", "revocation_endpoint"] {
        let answer = post(&rig, &path(endpoint), &basic, &format!("token={token}")).await;
        assert_eq!(answer.status, 200, "{endpoint}: {}", answer.body);
    }
    let keys = get(&path("jwks_uri")).await;
    assert_eq!(keys.header("cache-control"), Some("public, max-age=300"));
    let header = URL_SAFE_NO_PAD.decode(token.split('.').next().unwrap()).unwrap();
    let header: Value = serde_json::from_slice(&header).unwrap();
    assert_eq!(keys.json()["keys"][0]["kid"], header["kid"]);
}

#[tokio::test]
async fn administrators_register_change_and_delete_clients() {
    let (rig, basic) = furnished().await;
    let admin = rig.admin_token().await;
    let clients = || async { rig.call_by(admin, "GET", CLIENTS, "").await.json()["clients"].clone() };
    let mut shop = json!({
        "client_id": "shop", "roles": ["shop"], "scope": "read write", "audience": "muster", "token_seconds": 3_600,
        "grant_types": ["client_credentials"], "redirect_uris": [], "public": false, "opaque": false,
        "refresh_seconds": 2_592_000, "rotates_refresh": false, "jwks": "",
    });
    assert_eq!(clients().await, json!([shop]));
    let form = "client_id=shop&scope=read&audience=a%20b&token_seconds=60";
    rig.call_by(admin, "PUT", CLIENTS, form).await.is(200, r#"{"ok":true}"#);
    for (member, value) in [
        ("scope", json!("read")),
        ("audience", json!("a b")),
        ("token_seconds", json!(60)),
    ] {
        shop[member] = value;
    }
    assert_eq!(clients().await, json!([shop]));
    rig.call_by(admin, "PUT", CLIENTS, "client_id=shop&roles=")
        .await
        .is(200, r#"{"ok":true}"#);
    assert_eq!(clients().await[0]["roles"], json!([]));

    let path = "/v3/admin/muster/access/client-secret";
    let secret = rig
        .call_by(admin, "POST", path, "client_id=shop&ends_others=true")
        .await;
    let secret = secret.json()["client_secret"].as_str().unwrap().to_owned();
    let grant = "grant_type=client_credentials";
    assert_eq!(post(&rig, "/oauth/token", &basic, grant).await.status, 401);
    assert_eq!(
        post(&rig, "/oauth/token", &format!("shop:{secret}"), grant)
            .await
            .status,
        200
    );

    rig.call_by(admin, "DELETE", &format!("{CLIENTS}?client_id=shop"), "")
        .await
        .is(200, r#"{"ok":true}"#);
    assert_eq!(clients().await, json!([]));
    assert_eq!(rig.call_by(admin, "PUT", CLIENTS, "client_id=shop").await.status, 400);
}
