//! Clients that sign with a private key instead of sending a secret.

use super::*;
use crate::jwt;
use crate::tests::issuers::{key_set, new_key};
use ring::rand::SystemRandom;
use ring::signature::EcdsaKeyPair;
use serde_json::json;

const URL: &str = "https://registry.example";
/// The start time of the test clock, in seconds since the epoch.
const NOW: u64 = 1_800_000_000;

fn with_keys(keys: &Value) -> OAuthClientEdit {
    OAuthClientEdit {
        keys: Some(keys.to_string()),
        ..writer()
    }
}

/// A member with the client `shop`, which has this key and no secret.
async fn member_with(key: &EcdsaKeyPair) -> Member {
    let config = Config {
        issuer: Some(URL.to_owned()),
        ..Config::default()
    };
    let member = Member::with_admin(config).await;
    let secret = member.register("shop", false, &with_keys(&key_set(key, "1"))).await;
    assert_eq!(secret, None);
    member
}

/// Signs a valid assertion after applying these changes to its claims. `null` removes a claim.
fn signed(key: &EcdsaKeyPair, changes: &Value) -> String {
    let mut claims = json!({ "iss": "shop", "sub": "shop", "aud": URL, "iat": NOW, "exp": NOW + 3_600 });
    for (name, value) in changes.as_object().unwrap() {
        claims[name] = value.clone();
    }
    claims.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    let header = URL_SAFE_NO_PAD.encode(r#"{"alg":"ES256"}"#);
    jwt::encode(&header, &claims, |signed| {
        key.sign(&SystemRandom::new(), signed).unwrap()
    })
}

impl Member {
    async fn client_of(&self, assertion: &str) -> Result<AuthenticatedClient, OAuthError> {
        let (auth, deadline) = (&self.auth, self.deadline());
        auth.authenticate_by_assertion(None, assertion, source(), deadline)
            .await
    }

    async fn accepts(&self, assertion: &str) -> bool {
        match self.client_of(assertion).await {
            Ok(client) => client.id == "shop",
            Err(error) => {
                assert_eq!(error, OAuthError::InvalidAssertion);
                false
            }
        }
    }
}

#[tokio::test]
async fn a_client_with_a_key_gets_tokens_without_a_secret() {
    let key = new_key();
    let member = member_with(&key).await;
    let client = member.client_of(&signed(&key, &json!({}))).await.unwrap();
    let request = TokenRequest {
        issuer: URL,
        scope: None,
        audiences: &[],
    };
    let issued = member.auth.issue_token(&client, request, member.deadline()).await;
    assert!(member.identify(&issued.unwrap().token).await.is_ok());
    for secret in [None, Some("")] {
        let (auth, deadline) = (&member.auth, member.deadline());
        let anybody = auth.authenticate_client("shop", secret, source(), deadline).await;
        assert!(anybody.is_err(), "{secret:?}");
    }
}

#[tokio::test]
async fn only_a_new_assertion_that_is_for_this_cluster_alone_is_accepted() {
    let key = new_key();
    let member = member_with(&key).await;
    for (changes, is_accepted) in [
        (json!({}), true),
        (json!({ "aud": [URL] }), true),
        (json!({ "aud": format!("{URL}/oauth/token") }), true),
        (json!({ "iat": null, "exp": NOW + 60 }), true),
        (json!({ "iat": null, "exp": NOW + 300 }), true),
        (json!({ "iat": null, "nbf": NOW, "exp": NOW + 600 }), true),
        (json!({ "aud": format!("{URL}/oauth/introspect") }), true),
        (json!({ "aud": format!("{URL}/other") }), false),
        (json!({ "iat": NOW - 10 }), true),
        (json!({ "iat": NOW + 50, "nbf": NOW + 50 }), true),
        (json!({ "aud": null }), false),
        (json!({ "aud": [] }), false),
        (json!({ "aud": "https://other.example" }), false),
        (json!({ "aud": [URL, "https://other.example"] }), false),
        (json!({ "iss": "eve" }), false),
        (json!({ "sub": "eve" }), false),
        (json!({ "iss": "eve", "sub": "eve" }), false),
        (json!({ "exp": null }), false),
        (json!({ "exp": NOW - 1 }), false),
        (json!({ "iat": null }), false),
        (json!({ "iat": NOW - 61 }), false),
        (json!({ "iat": NOW + 600 }), false),
        (json!({ "nbf": NOW + 600 }), false),
    ] {
        assert_eq!(member.accepts(&signed(&key, &changes)).await, is_accepted, "{changes}");
    }
    let unsigned = signed(&key, &json!({ "jti": "2" }));
    assert!(!member.accepts(&unsigned[..=unsigned.rfind('.').unwrap()]).await);
    assert!(!member.accepts(&signed(&new_key(), &json!({}))).await);
}

#[tokio::test]
async fn a_copy_of_an_assertion_is_refused_at_the_member_that_has_accepted_it() {
    let key = new_key();
    let member = member_with(&key).await;
    let sent = signed(&key, &json!({}));
    assert!(member.accepts(&sent).await);
    assert!(!member.accepts(&sent).await);
    assert!(
        !member.accepts(&signed(&key, &json!({}))).await,
        "with another signature"
    );
    assert!(member.accepts(&signed(&key, &json!({ "jti": "2" }))).await);
}

#[tokio::test]
async fn after_many_wrong_signatures_no_more_are_verified_for_this_client_and_address() {
    let key = new_key();
    let member = member_with(&key).await;
    let (wrong, right) = (signed(&new_key(), &json!({})), signed(&key, &json!({})));
    // Each is verified twice: the client may have got a new key on another member just now.
    for _ in 0..25 {
        assert!(!member.accepts(&wrong).await);
    }
    let refused = member.client_of(&right).await.map(drop).unwrap_err();
    assert!(matches!(refused, OAuthError::TooManyAttempts { .. }), "{refused}");
    let (auth, elsewhere, deadline) = (&member.auth, [10, 0, 0, 9].into(), member.deadline());
    let accepted = auth.authenticate_by_assertion(None, &right, elsewhere, deadline).await;
    assert!(accepted.is_ok());
}

#[tokio::test]
async fn nobody_can_sign_for_a_cluster_whose_settings_do_not_name_its_url() {
    let key = new_key();
    let member = Member::with_admin(Config::default()).await;
    member.register("shop", false, &with_keys(&key_set(&key, "1"))).await;
    assert!(member.auth.assertion_algorithms().is_empty());
    assert!(!member.accepts(&signed(&key, &json!({}))).await);
}

#[tokio::test]
async fn a_client_has_public_keys_that_can_be_replaced() {
    let (old, new) = (new_key(), new_key());
    let member = member_with(&old).await;
    let (auth, admin) = (&member.auth, member.admin());
    let mut private = key_set(&new, "1");
    private["keys"][0]["d"] = "AAAA".into();
    let large = json!({ "keys": key_set(&new, "1")["keys"], "more": "x".repeat(4_096) });
    for keys in [json!({}), json!({ "keys": [] }), private, large] {
        let refused = auth.edit_client(&admin, "shop", &with_keys(&keys)).await;
        assert_eq!(refused, Err(AccountError::BadKeys), "{keys}");
    }
    let public = OAuthClientEdit {
        redirect_uris: words("https://portal.example/callback"),
        ..with_keys(&key_set(&new, "1"))
    };
    let refused = auth.create_client(&admin, "page", true, &public).await;
    assert_eq!(refused, Err(AccountError::PublicClient));

    auth.edit_client(&admin, "shop", &with_keys(&key_set(&new, "2")))
        .await
        .unwrap();
    assert!(!member.accepts(&signed(&old, &json!({}))).await);
    assert!(member.accepts(&signed(&new, &json!({}))).await);
    let without = OAuthClientEdit {
        keys: Some(String::new()),
        ..OAuthClientEdit::default()
    };
    auth.edit_client(&admin, "shop", &without).await.unwrap();
    assert!(!member.accepts(&signed(&new, &json!({ "jti": "2" }))).await);
}
