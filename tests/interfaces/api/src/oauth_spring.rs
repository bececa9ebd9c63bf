//! Requests that Spring's authorization server accepts, and answers that its clients depend on.

use super::access::furnished;
use super::oauth::{client, post};
use super::rig::{Answer, Rig};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

const CLIENTS: &str = "/v3/admin/muster/access/clients";
const GRANT: &str = "grant_type=client_credentials";

async fn administer(rig: &Rig, method: &str, path: &str, form: &str) -> Answer {
    rig.call_by(rig.admin_token().await, method, path, form).await
}

/// Gets a token, and returns what `check_token` says about it.
async fn checked(rig: &Rig, basic: &str, more: &str) -> Value {
    let issued = post(rig, "/oauth/token", basic, &format!("{GRANT}{more}")).await.json();
    let form = format!("token={}", issued["access_token"].as_str().unwrap());
    post(rig, "/oauth/check_token", basic, &form).await.json()
}

#[tokio::test]
async fn a_chosen_secret_is_accepted_with_and_without_the_encoding_of_a_form() {
    let rig = furnished().await;
    let created = administer(&rig, "POST", CLIENTS, "client_id=shop&client_secret=a%2Bb%2541%3A").await;
    created.is(200, r#"{"client_id":"shop","client_secret":null}"#);
    for (basic, more, status) in [
        ("shop:a+b%41:", "", 200),
        ("shop:a%2Bb%2541%3A", "", 200),
        ("", "&client_id=shop&client_secret=a%2Bb%2541%3A", 200),
        ("shop:a+b%41:", "&client_id=shop&client_secret=a%2Bb%2541%3A", 200),
        ("shop:a bA:", "", 401),
        ("shop:", "", 401),
    ] {
        let answer = post(&rig, "/oauth/token", basic, &format!("{GRANT}{more}")).await;
        assert_eq!(answer.status, status, "{basic} {more}: {}", answer.body);
    }
}

#[tokio::test]
async fn no_endpoint_for_clients_ignores_a_chosen_secret() {
    let rig = furnished().await;
    client(&rig, "shop", "").await;
    let add = "/v3/admin/muster/access/client-secret";
    for (method, path, secret) in [("PUT", CLIENTS, "first"), ("POST", add, "second")] {
        let form = format!("client_id=shop&client_secret={secret}");
        assert_eq!(administer(&rig, method, path, &form).await.status, 200);
        let issued = post(&rig, "/oauth/token", &format!("shop:{secret}"), GRANT).await;
        assert_eq!(issued.status, 200, "{secret}");
    }
    for wrong in [
        "client_secret=",
        "client_secret_hash=plain",
        "client_secret=a&client_secret_hash=b",
    ] {
        let refused = administer(&rig, "POST", CLIENTS, &format!("client_id=new&{wrong}")).await;
        assert_eq!(refused.status, 400, "{wrong}");
    }
}

#[tokio::test]
async fn check_token_names_audiences_only_if_the_client_has_others_than_muster() {
    let rig = furnished().await;
    let usual = checked(&rig, &client(&rig, "usual", "&authorities=ROLE_SHOP").await, "").await;
    assert_eq!(
        (usual.get("aud"), &usual["authorities"]),
        (None, &json!(["shop", "ROLE_SHOP"]))
    );
    let limited = client(&rig, "limited", "&audience=muster%20billing").await;
    for (asked, named) in [
        ("", json!(["muster", "billing"])),
        ("&resource=muster", json!(["muster"])),
        ("&resource=billing", json!(["billing"])),
    ] {
        assert_eq!(checked(&rig, &limited, asked).await["aud"], named);
    }
}

#[tokio::test]
async fn parameters_can_be_in_the_query_or_in_a_multipart_form() {
    let rig = furnished().await;
    let basic = client(&rig, "shop", "").await;
    let in_query = format!(
        "{GRANT}&client_id=shop&client_secret={}",
        basic.split_once(':').unwrap().1
    );
    let mut token = String::new();
    for (query, basic, form) in [(GRANT, &*basic, ""), (GRANT, &basic, GRANT), (&in_query, "", "")] {
        let issued = post(&rig, &format!("/oauth/token?{query}"), basic, form).await;
        assert_eq!(issued.status, 200, "{}", issued.body);
        issued.json()["access_token"].as_str().unwrap().clone_into(&mut token);
    }
    let head = format!(
        "HTTP/1.1\r\nHost: registry\r\nAuthorization: Basic {}\r\n",
        STANDARD.encode(&basic)
    );
    let body = "--b\r\nContent-Disposition: form-data; name=\"grant_type\"\r\n\r\nclient_credentials\r\n--b--\r\n";
    let multipart = format!(
        "Content-Type: multipart/form-data; boundary=b\r\nContent-Length: {}",
        body.len()
    );
    for request in [
        format!("POST /oauth/token {head}{multipart}\r\n\r\n{body}"),
        format!("POST /oauth/check_token?token={token} {head}\r\n"),
        format!("GET /oauth/check_token?token={token} {head}\r\n"),
        format!("POST /oauth/userinfo?access_token={token} {head}\r\n"),
    ] {
        let answer = rig.raw(request.as_bytes()).await;
        assert_eq!(answer.status, 200, "{request}: {}", answer.body);
        assert!(answer.header("cache-control").unwrap().contains("no-store"));
    }
}

#[tokio::test]
async fn only_a_public_client_needs_pkce_and_a_client_with_one_address_need_not_name_it() {
    let rig = furnished().await;
    let page = "redirect_uris=https%3A%2F%2Fportal.example%2F";
    let portal = client(&rig, "portal", &format!("&{page}")).await;
    let public = format!("client_id=app&public=true&{page}");
    assert_eq!(administer(&rig, "POST", CLIENTS, &public).await.status, 200);
    let log_in = async |client: &str| {
        let form = format!("client_id={client}&response_type=code&username=nacos&password=secret");
        let answer = post(&rig, "/oauth/authorize", "", &form).await;
        let query = answer
            .header("location")
            .unwrap()
            .strip_prefix("https://portal.example/?");
        query.unwrap().split('&').next().unwrap().to_owned()
    };
    assert_eq!(log_in("app").await, "error=invalid_request");
    let exchange = format!("grant_type=authorization_code&{}", log_in("portal").await);
    // The client has sent a challenge then, and somebody has removed it.
    let with_verifier = format!("{exchange}&code_verifier=x");
    assert_eq!(post(&rig, "/oauth/token", &portal, &with_verifier).await.status, 400);
    assert_eq!(post(&rig, "/oauth/token", &portal, &exchange).await.status, 200);

    for (basic, status) in [("app:", 200), ("app:secret", 401), ("portal:", 401)] {
        assert_eq!(
            post(&rig, "/oauth/revoke", basic, "token=x").await.status,
            status,
            "{basic}"
        );
    }
}

#[tokio::test]
async fn the_metadata_have_what_openid_connect_demands() {
    let metadata = furnished()
        .await
        .get_root("/.well-known/openid-configuration")
        .await
        .json();
    assert_eq!(metadata["subject_types_supported"], json!(["public"]));
    assert_eq!(metadata["id_token_signing_alg_values_supported"], json!(["ES256"]));
}
