//! Users who log in at the cluster for an OAuth2 client.

use super::oauth::{client, post};
use super::pages;
use super::rig::{Answer, Rig};
use muster_wire::Form;
use serde_json::json;

const PAGE: &str = "https://portal.example/callback?tenant=a";
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const REQUEST: &str = "client_id=portal&redirect_uri=https%3A%2F%2Fportal.example%2Fcallback%3Ftenant%3Da&response_type=code\
    &code_challenge=E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method=S256&state=x%22%3Cy";

/// The user `ann` with the password `secret`, and the client `portal`, whose `id:secret` is returned.
async fn furnished() -> (Rig, String) {
    let rig = super::access::furnished().await;
    rig.token_of("ann", &[("public:*:*", "r")]).await;
    let settings = "&redirect_uris=https%3A%2F%2Fportal.example%2Fcallback%3Ftenant%3Da";
    let basic = client(&rig, "portal", settings).await;
    (rig, basic)
}

async fn page(rig: &Rig, query: &str) -> Answer {
    rig.get_root(&format!("/oauth/authorize?{query}")).await
}

async fn decide(rig: &Rig, decision: &str) -> Answer {
    post(rig, "/oauth/authorize", "", &format!("{REQUEST}&{decision}")).await
}

/// Returns the parameters that the client gets through the redirect.
#[track_caller]
fn sent_back(answer: &Answer) -> Form<'static> {
    assert_eq!(answer.status, 303, "{}", answer.body);
    let query = answer.header("location").unwrap().strip_prefix(PAGE).unwrap();
    let form = Form::parse(query.as_bytes().to_vec().leak(), b"");
    assert_eq!(form.verbatim("state"), Some("x\"<y"));
    assert!(form.verbatim("iss").is_some_and(|issuer| issuer.starts_with("http://")));
    form
}

#[tokio::test]
async fn a_user_logs_in_on_a_page_and_the_client_gets_tokens() {
    let (rig, basic) = furnished().await;
    let shown = page(&rig, REQUEST).await;
    assert_eq!(shown.status, 200, "{}", shown.body);
    assert!(shown.body.contains("portal") && shown.body.contains("change services and configurations"));
    assert!(shown.body.contains("value=\"x&quot;&lt;y\""), "{}", shown.body);
    let policy = shown.header("content-security-policy").unwrap();
    assert!(policy.contains("frame-ancestors 'none'") && policy.contains("default-src 'none'"));

    let approved = decide(&rig, "username=ann&password=secret&decision=allow").await;
    let code = sent_back(&approved).verbatim("code").unwrap().to_owned();
    let form = format!("grant_type=authorization_code&code={code}&code_verifier={VERIFIER}");
    let issued = post(&rig, "/oauth/token", &basic, &form).await;
    assert_eq!(issued.status, 200, "{}", issued.body);
    let issued = issued.json();
    let (token, refresh) = (&issued["access_token"], issued["refresh_token"].as_str().unwrap());
    let list = "/v1/ns/instance/list?serviceName=orders";
    assert_eq!(rig.call_by(token.as_str().unwrap(), "GET", list, "").await.status, 200);

    let request = format!(
        "GET /oauth/userinfo HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer {}\r\n\r\n",
        token.as_str().unwrap()
    );
    let holder = rig.raw(request.as_bytes()).await.json();
    assert_eq!(
        (&holder["sub"], &holder["authorities"]),
        (&json!("ann"), &json!(["ann"]))
    );
    let nobody = rig.get_root("/oauth/userinfo").await;
    assert_eq!((nobody.status, &nobody.json()["error"]), (401, &json!("invalid_token")));
    assert!(nobody.header("www-authenticate").unwrap().starts_with("Bearer"));

    let form = format!("token={}", token.as_str().unwrap());
    let introspected = post(&rig, "/oauth/introspect", &basic, &form).await.json();
    assert_eq!(introspected["username"], "ann");
    let checked = post(&rig, "/oauth/check_token", &basic, &form).await.json();
    assert_eq!(
        (&checked["user_name"], &checked["authorities"]),
        (&json!("ann"), &json!(["ann"]))
    );

    let form = format!("grant_type=refresh_token&refresh_token={refresh}&scope=read");
    let refreshed = post(&rig, "/oauth/token", &basic, &form).await;
    assert_eq!((refreshed.status, &refreshed.json()["scope"]), (200, &json!("read")));
    let again = format!("grant_type=authorization_code&code={code}&code_verifier={VERIFIER}");
    let again = post(&rig, "/oauth/token", &basic, &again).await;
    assert_eq!((again.status, &again.json()["error"]), (400, &json!("invalid_grant")));
}

#[tokio::test]
async fn an_administrator_ends_in_the_console_what_a_user_has_allowed() {
    let (rig, basic) = furnished().await;
    let approved = decide(&rig, "username=ann&password=secret&decision=allow").await;
    let code = sent_back(&approved).verbatim("code").unwrap().to_owned();
    let form = format!("grant_type=authorization_code&code={code}&code_verifier={VERIFIER}");
    let issued = post(&rig, "/oauth/token", &basic, &form).await.json();
    let admin = pages::signed_in(rig.admin_token().await);
    let list = async |search: &str| {
        let path = format!("/nacos/ui/access?tab=tokens&q={search}");
        pages::get(&rig, &path, &admin).await.body
    };
    let shown = list("ann").await;
    assert!(!list("eve").await.contains("end-tokens?id="));
    let (_, id) = shown.split_once("end-tokens?id=").expect("a link");
    let form = format!("id={}", id.split('"').next().unwrap());
    let asked = pages::get(&rig, &format!("/nacos/ui/end-tokens?{form}"), &admin)
        .await
        .body;
    assert!(asked.contains("Revoke the tokens of portal?"), "{asked}");
    let ended = pages::post(&rig, "end-tokens", &admin, &form).await;
    assert_eq!(ended.status, 303, "{}", ended.body);
    assert!(!list("").await.contains("end-tokens?id="));
    let refresh = issued["refresh_token"].as_str().unwrap();
    let form = format!("grant_type=refresh_token&refresh_token={refresh}");
    assert_eq!(post(&rig, "/oauth/token", &basic, &form).await.status, 400);
}

#[tokio::test]
async fn nobody_is_sent_to_an_address_that_the_client_has_not_registered() {
    let (rig, _) = furnished().await;
    for (from, to) in [
        ("portal.example", "evil.example"),
        ("callback", "callback%2Fmore"),
        ("client_id=portal", "client_id=%3Cscript%3E"),
    ] {
        let query = REQUEST.replacen(from, to, 1);
        let answers = [
            page(&rig, &query).await,
            post(&rig, "/oauth/authorize", "", &format!("{query}&decision=deny")).await,
        ];
        for answer in answers {
            assert_eq!(answer.status, 400, "{to}: {}", answer.body);
            assert_eq!(answer.header("location"), None, "{to}");
            assert!(!answer.body.contains("<script>"));
        }
    }
}

#[tokio::test]
async fn the_client_learns_why_it_gets_no_code() {
    let (rig, _) = furnished().await;
    for (from, to, error) in [
        ("response_type=code", "response_type=token", "unsupported_response_type"),
        ("&response_type=code", "", "invalid_request"),
        ("=S256", "=plain", "invalid_request"),
        ("&code_challenge_method=S256", "", "invalid_request"),
        ("E9Melhoa2", "", "invalid_request"),
        ("&state", "&scope=admin&state", "invalid_scope"),
        ("&state", "&resource=billing&state", "invalid_target"),
    ] {
        let answer = page(&rig, &REQUEST.replacen(from, to, 1)).await;
        assert_eq!(sent_back(&answer).verbatim("error"), Some(error), "{from} {to}");
    }
    let denied = decide(&rig, "decision=deny").await;
    assert_eq!(sent_back(&denied).verbatim("error"), Some("access_denied"));
}

#[tokio::test]
async fn a_wrong_password_shows_the_page_again_and_a_page_of_others_cannot_log_in() {
    let (rig, _) = furnished().await;
    for login in ["username=ann&password=wrong", "username=nobody&password=secret", ""] {
        let answer = decide(&rig, login).await;
        assert_eq!(answer.status, 403, "{login}: {}", answer.body);
        assert!(answer.body.contains("role=\"alert\"") && answer.body.contains("unknown user or wrong password"));
    }
    let form = format!("{REQUEST}&username=ann&password=secret");
    let request = format!(
        "POST /oauth/authorize HTTP/1.1\r\nHost: h\r\nOrigin: https://evil.example\r\nContent-Length: {}\r\n\
        Content-Type: application/x-www-form-urlencoded\r\n\r\n{form}",
        form.len()
    );
    assert_eq!(rig.raw(request.as_bytes()).await.status, 403);
}
