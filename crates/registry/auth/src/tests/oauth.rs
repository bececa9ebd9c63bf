//! OAuth2 clients and their tokens.

mod assertions;
mod spring;
mod users;

use super::*;
use crate::access_token::AccessClaims;
use crate::{AuthenticatedClient, OAuthClientEdit, OAuthError, TokenRequest};
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
use serde_json::Value;

const MINUTE_MS: i64 = 60_000;

fn words(text: &str) -> Option<Vec<String>> {
    Some(text.split(' ').map(str::to_owned).collect())
}

/// A client with the role `ann`, which may write in the public namespace.
fn writer() -> OAuthClientEdit {
    OAuthClientEdit {
        roles: words("ann"),
        ..OAuthClientEdit::default()
    }
}

impl Member {
    /// Registers a client. Returns its secret, unless it is public.
    async fn register(&self, id: &str, is_public: bool, edit: &OAuthClientEdit) -> Option<String> {
        let admin = self.admin();
        self.auth.create_client(&admin, id, is_public, edit).await.unwrap()
    }

    /// A member with the client `shop`, whose secret is returned.
    async fn with_client(edit: &OAuthClientEdit) -> (Self, String) {
        let member = Self::with_admin(Config::default()).await;
        let secret = member.register("shop", false, edit).await.unwrap();
        let granted = grant("ann", "public:*:*", "rw");
        member.auth.add_permission(&member.admin(), &granted).await.unwrap();
        (member, secret)
    }

    /// A member that shares the replicated state of this one.
    fn other(&self) -> Self {
        Self::on(self.persistent.clone(), Config::default(), self.clock.clone())
    }

    async fn client(&self, secret: &str) -> Result<AuthenticatedClient, OAuthError> {
        self.auth
            .authenticate_client("shop", Some(secret), source(), self.deadline())
            .await
    }

    async fn issue(&self, secret: &str, scope: Option<&str>, audiences: &[&str]) -> Result<String, OAuthError> {
        let request = TokenRequest {
            issuer: "http://registry.example",
            scope,
            audiences,
        };
        let client = self.client(secret).await?;
        let issued = self.auth.issue_token(&client, request, self.deadline()).await;
        issued.map(|issued| issued.token)
    }

    async fn access_token(&self, secret: &str) -> String {
        self.issue(secret, None, &[]).await.unwrap()
    }

    async fn claims(&self, token: &str) -> Option<AccessClaims> {
        self.auth.active_token(token, self.deadline()).await
    }
}

fn decoded(part: &str) -> Value {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).unwrap()).unwrap()
}

#[tokio::test]
async fn a_token_has_the_rights_of_its_client_within_scope_and_audience() {
    let edit = OAuthClientEdit {
        audiences: words("muster orders"),
        ..writer()
    };
    let (member, secret) = Member::with_client(&edit).await;
    for (scope, audiences, writes) in [
        (None, &[][..], Some(true)),
        (Some("write"), &[], Some(true)),
        (Some("read"), &[], Some(false)),
        (None, &["muster"], Some(true)),
        (None, &["orders", "muster"], Some(true)),
        (None, &["orders"], None),
    ] {
        let token = member.issue(&secret, scope, audiences).await.unwrap();
        let caller = member.identify(&token).await.ok();
        assert_eq!(caller.as_deref().map(may_write), writes, "{scope:?} {audiences:?}");
        assert!(member.claims(&token).await.is_some(), "{scope:?} {audiences:?}");
    }
    for (scope, audiences, error) in [
        (Some("admin"), &[][..], OAuthError::InvalidScope),
        (Some("read admin"), &[], OAuthError::InvalidScope),
        (Some(" "), &[], OAuthError::InvalidScope),
        (None, &["muster", "billing"], OAuthError::InvalidTarget),
    ] {
        assert_eq!(member.issue(&secret, scope, audiences).await, Err(error));
    }
}

#[tokio::test]
async fn a_client_that_asks_for_openid_alone_gets_all_its_scopes_unless_that_is_one_of_them() {
    let (member, secret) = Member::with_client(&writer()).await;
    let openid = async || {
        member
            .claims(&member.issue(&secret, Some("openid"), &[]).await.unwrap())
            .await
    };
    assert_eq!(openid().await.unwrap().scope, "read write");
    let edit = OAuthClientEdit {
        scopes: words("openid read"),
        ..OAuthClientEdit::default()
    };
    member.auth.edit_client(&member.admin(), "shop", &edit).await.unwrap();
    assert_eq!(openid().await.unwrap().scope, "openid");
}

#[tokio::test]
async fn a_token_with_the_longest_settings_of_a_client_is_accepted() {
    let edit = OAuthClientEdit {
        scopes: Some(vec!["x".to_owned(); 250]),
        audiences: Some([vec!["muster".to_owned()], vec!["y".repeat(988)]].concat()),
        ..writer()
    };
    let (member, _) = Member::with_client(&edit).await;
    let id = "z".repeat(200);
    let secret = member.register(&id, false, &edit).await.unwrap();
    let client = member
        .auth
        .authenticate_client(&id, Some(&secret), source(), member.deadline());
    let request = TokenRequest {
        issuer: &format!("https://{}:8848", "h".repeat(253)),
        scope: None,
        audiences: &[],
    };
    let client = client.await.unwrap();
    let issued = member
        .auth
        .issue_token(&client, request, member.deadline())
        .await
        .unwrap();
    assert!(member.identify(&issued.token).await.is_ok());
    let longer = OAuthClientEdit {
        scopes: Some(vec!["x".to_owned(); 251]),
        ..OAuthClientEdit::default()
    };
    let refused = member.auth.edit_client(&member.admin(), &id, &longer).await;
    assert!(matches!(refused, Err(AccountError::Full { .. })), "{refused:?}");
}

#[tokio::test]
async fn a_token_is_issued_without_a_write_and_accepted_by_all_members() {
    let (member, secret) = Member::with_client(&writer()).await;
    let other = member.other();
    let mut written = member.persistent.watch_keys();
    for _ in 0..10 {
        let token = member.access_token(&secret).await;
        assert!(may_write(&other.identify(&token).await.unwrap()));
    }
    assert!(written.try_recv().is_err());
}

#[tokio::test]
async fn a_token_has_the_form_of_rfc_9068_and_is_verified_with_the_published_keys() {
    let (member, secret) = Member::with_client(&writer()).await;
    let token = member.access_token(&secret).await;
    let parts: Vec<_> = token.split('.').collect();
    let (header, claims) = (decoded(parts[0]), decoded(parts[1]));
    let key = &member.auth.public_keys()[0];
    assert_eq!((&header["typ"], &header["alg"]), (&"at+jwt".into(), &"ES256".into()));
    assert_eq!(header["kid"], key.id());
    assert_eq!(claims["iss"], "http://registry.example");
    assert_eq!((&claims["sub"], &claims["client_id"]), (&"shop".into(), &"shop".into()));
    assert_eq!(claims["aud"], serde_json::json!(["muster"]));
    assert_eq!(claims["scope"], "read write");
    assert_eq!(claims["exp"].as_u64().unwrap() - claims["iat"].as_u64().unwrap(), 3_600);
    assert_eq!(claims["jti"].as_str().unwrap().len(), 32);

    let coordinate = |text: &str| URL_SAFE_NO_PAD.decode(text).unwrap();
    let point = [vec![4], coordinate(&key.x), coordinate(&key.y)].concat();
    let signature = URL_SAFE_NO_PAD.decode(parts[2]).unwrap();
    let signed = format!("{}.{}", parts[0], parts[1]);
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point)
        .verify(signed.as_bytes(), &signature)
        .unwrap();
}

#[tokio::test]
async fn forged_tokens_of_clients_are_refused() {
    let (member, secret) = Member::with_client(&writer()).await;
    let (elsewhere, other_secret) = Member::with_client(&writer()).await;
    let token = member.access_token(&secret).await;
    let [header, claims, signature] = token.split('.').collect::<Vec<_>>()[..] else {
        panic!("{token}");
    };
    let public = &member.auth.public_keys()[0].x;
    let hmac = |header: &str, key: &str| {
        let signed = format!("{header}.{claims}");
        let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, key.as_bytes());
        let signature = ring::hmac::sign(&key, signed.as_bytes());
        format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))
    };
    let encoded = |text: &str| URL_SAFE_NO_PAD.encode(text);
    let mut more = decoded(claims);
    more["scope"] = "trust".into();
    let other = elsewhere.access_token(&other_secret).await;
    for forged in [
        format!("{header}.{claims}."),
        format!("{header}.{claims}.{}", &signature[..signature.len() - 2]),
        format!("{header}.{}.{signature}", encoded(&more.to_string())),
        format!("{}.{claims}.{signature}", encoded(r#"{"alg":"ES256"}"#)),
        format!("{}.{claims}.", encoded(r#"{"alg":"none"}"#)),
        // Signed with the public key as if it were a shared secret.
        hmac(&encoded(r#"{"alg":"HS256"}"#), public),
        hmac(header, public),
        other,
    ] {
        assert_eq!(
            member.identify(&forged).await.unwrap_err(),
            LoginError::TokenInvalid,
            "{forged}"
        );
        assert_eq!(member.claims(&forged).await, None, "{forged}");
    }
}

#[tokio::test]
async fn a_token_expires_and_open_streams_continue() {
    let edit = OAuthClientEdit {
        token_seconds: Some(60),
        ..writer()
    };
    let (member, secret) = Member::with_client(&edit).await;
    let token = member.access_token(&secret).await;
    let stream = member.identify(&token).await.unwrap();
    member.clock.set_skew_ms(2 * MINUTE_MS);
    assert_eq!(member.identify(&token).await.unwrap_err(), LoginError::TokenExpired);
    assert_eq!(member.claims(&token).await, None);
    assert_eq!(
        member.auth.permissions(&stream.principal),
        Some(stream.permissions.clone())
    );
}

#[tokio::test]
async fn a_revoked_token_ends_on_all_members_and_others_of_the_client_do_not() {
    let (member, secret) = Member::with_client(&writer()).await;
    let other = member.other();
    let (token, kept) = (member.access_token(&secret).await, member.access_token(&secret).await);
    let stream = other.identify(&token).await.unwrap();
    let mut changes = other.auth.changes();
    changes.mark_unchanged();
    let client = member.client(&secret).await.unwrap();
    let revoke = |token: &str| {
        let token = token.to_owned();
        let (member, client) = (&member, &client);
        async move {
            let (auth, deadline) = (&member.auth, member.deadline());
            auth.revoke_token(client, &token, source(), deadline).await
        }
    };
    revoke(&token).await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(other.identify(&token).await.unwrap_err(), LoginError::TokenInvalid);
    assert_eq!(other.claims(&token).await, None);
    assert_eq!(
        other.auth.permissions(&stream.principal),
        None,
        "the permissions of its streams end, too"
    );
    assert!(other.identify(&kept).await.is_ok());
    // A second revocation and an invalid token are no errors.
    revoke(&token).await.unwrap();
    revoke("x").await.unwrap();

    // A client can revoke only its own tokens.
    let secret = member.register("eve", false, &writer()).await.unwrap();
    let eve = member
        .auth
        .authenticate_client("eve", Some(&secret), source(), member.deadline());
    let eve = eve.await.unwrap();
    let refused = member.auth.revoke_token(&eve, &kept, source(), member.deadline()).await;
    assert_eq!(refused, Err(OAuthError::ForeignToken));
    assert!(member.identify(&kept).await.is_ok());

    // The records of expired tokens are deleted.
    assert_eq!(member.persistent.count("auth/revoked-token/"), 1);
    member.clock.set_skew_ms(2 * HOUR_MS);
    let newer = member.access_token(&member_secret(&member).await).await;
    revoke(&newer).await.unwrap();
    assert_eq!(member.persistent.count("auth/revoked-token/"), 1);
}

/// Creates another secret of `shop`.
async fn member_secret(member: &Member) -> String {
    let admin = member.admin();
    member.auth.create_client_secret(&admin, "shop", false).await.unwrap()
}

#[tokio::test]
async fn a_new_secret_leaves_the_one_before_unless_it_ends_all_others_with_their_tokens() {
    let (member, first) = Member::with_client(&writer()).await;
    let (admin, token) = (member.admin(), member.access_token(&first).await);
    let second = member_secret(&member).await;
    assert!(member.client(&first).await.is_ok() && member.client(&second).await.is_ok());
    let third = member_secret(&member).await;
    assert!(member.client(&first).await.is_err() && member.client(&second).await.is_ok());
    assert!(member.identify(&token).await.is_ok());

    let mut changes = member.auth.changes();
    changes.mark_unchanged();
    let last = member.auth.create_client_secret(&admin, "shop", true).await.unwrap();
    changes.changed().await.unwrap();
    for ended in [&second, &third] {
        assert!(member.client(ended).await.is_err());
    }
    assert_eq!(member.identify(&token).await.unwrap_err(), LoginError::TokenInvalid);
    assert!(member.identify(&member.access_token(&last).await).await.is_ok());
}

#[tokio::test]
async fn a_token_ends_with_its_client_or_with_a_scope_that_the_client_loses() {
    let (member, secret) = Member::with_client(&writer()).await;
    let (auth, admin) = (&member.auth, member.admin());
    let reader = member.issue(&secret, Some("read"), &[]).await.unwrap();
    let writing = member.access_token(&secret).await;
    let mut changes = auth.changes();
    changes.mark_unchanged();
    let edit = OAuthClientEdit {
        scopes: words("read"),
        ..OAuthClientEdit::default()
    };
    auth.edit_client(&admin, "shop", &edit).await.unwrap();
    changes.changed().await.unwrap();
    assert!(member.identify(&reader).await.is_ok());
    assert_eq!(member.identify(&writing).await.unwrap_err(), LoginError::TokenInvalid);

    changes.mark_unchanged();
    auth.delete_client(&admin, "shop").await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(member.identify(&reader).await.unwrap_err(), LoginError::TokenInvalid);
    // The token is not valid for a new client with the same name.
    member.clock.set_skew_ms(1_000);
    auth.create_client(&admin, "shop", false, &writer()).await.unwrap();
    assert_eq!(member.identify(&reader).await.unwrap_err(), LoginError::TokenInvalid);
}

#[tokio::test]
async fn tokens_of_clients_stay_valid_while_the_key_changes() {
    let (member, secret) = Member::with_client(&writer()).await;
    let key_of = |token: &str| decoded(token.split('.').next().unwrap())["kid"].clone();
    let first = member.access_token(&secret).await;
    member.auth.rotate_key(&member.admin(), false).await.unwrap();
    assert_eq!(member.auth.public_keys().len(), 2);
    // Other servers read the keys every five minutes.
    member.clock.set_skew_ms(6 * MINUTE_MS);
    assert_eq!(key_of(&member.access_token(&secret).await), key_of(&first));
    member.clock.set_skew_ms(11 * MINUTE_MS);
    let second = member.access_token(&secret).await;
    assert_ne!(key_of(&second), key_of(&first));
    for token in [&first, &second] {
        assert!(member.identify(token).await.is_ok());
    }
    member.clock.set_skew_ms(30 * HOUR_MS);
    let keys = || member.auth.public_keys().len();
    assert_eq!(keys(), 1, "the expired key is not published any more");
    member.auth.rotate_key(&member.admin(), false).await.unwrap();
    assert_eq!(keys(), 2);
    assert_eq!(member.persistent.count("auth/oauth-key/"), 2);
}

#[tokio::test]
async fn guessed_secrets_are_limited_and_the_client_still_gets_tokens() {
    let (member, secret) = Member::with_client(&writer()).await;
    let mut limited = false;
    for guess in 0..60 {
        let refused = member
            .client(&format!("muster_{guess:032}"))
            .await
            .map(drop)
            .unwrap_err();
        limited |= matches!(refused, OAuthError::TooManyAttempts { .. });
    }
    assert!(limited);
    assert!(member.client(&secret).await.is_ok());
}

#[tokio::test]
async fn deleting_a_role_also_removes_it_from_clients() {
    let (member, secret) = Member::with_client(&writer()).await;
    member.auth.remove_role(&member.admin(), "ann", None).await.unwrap();
    assert_eq!(member.auth.clients(&member.admin()).unwrap()[0].roles, [""; 0]);
    let caller = member.identify(&member.access_token(&secret).await).await.unwrap();
    assert!(!may_write(&caller));
}

#[tokio::test]
async fn bad_clients_are_refused_by_name_and_only_administrators_change_them() {
    let (member, _) = Member::with_client(&writer()).await;
    let (auth, admin, edit) = (&member.auth, member.admin(), OAuthClientEdit::default());
    for id in ["", "a b", "a/b", "a:b", "é", &"x".repeat(201)] {
        assert_eq!(
            auth.create_client(&admin, id, false, &edit).await,
            Err(AccountError::BadClientId),
            "{id}"
        );
    }
    let exists = Err(AccountError::ClientExists("shop".to_owned()));
    assert_eq!(auth.create_client(&admin, "shop", false, &edit).await, exists);
    let unknown = AccountError::ClientNotFound("x".to_owned());
    assert_eq!(auth.edit_client(&admin, "x", &edit).await, Err(unknown.clone()));
    assert_eq!(auth.create_client_secret(&admin, "x", false).await, Err(unknown));
    for scopes in [vec![], vec!["a b".to_owned()], vec!["\"".to_owned()]] {
        let edit = OAuthClientEdit {
            scopes: Some(scopes),
            ..OAuthClientEdit::default()
        };
        assert_eq!(
            auth.edit_client(&admin, "shop", &edit).await,
            Err(AccountError::BadScope)
        );
    }
    for seconds in [0, 86_401] {
        let edit = OAuthClientEdit {
            token_seconds: Some(seconds),
            ..OAuthClientEdit::default()
        };
        let refused = auth.edit_client(&admin, "shop", &edit).await;
        assert_eq!(
            refused,
            Err(AccountError::BadTokenSeconds { min: 1, max: 86_400 }),
            "{seconds}"
        );
    }
    let anybody = member.request(Caller::anonymous());
    let denied = AccountError::Denied;
    assert_eq!(
        auth.create_client(&anybody, "eve", false, &edit).await,
        Err(denied.clone())
    );
    assert_eq!(
        auth.create_client_secret(&anybody, "shop", true).await,
        Err(denied.clone())
    );
    assert_eq!(auth.edit_client(&anybody, "shop", &edit).await, Err(denied.clone()));
    assert_eq!(auth.delete_client(&anybody, "shop").await, Err(denied.clone()));
    assert_eq!(auth.clients(&anybody), Err(denied));
}

#[tokio::test]
async fn in_the_mode_open_a_token_for_reading_brings_no_roles_to_a_protection() {
    let (member, secret) = Member::with_client(&writer()).await;
    let open = member.in_mode_open();
    for (scope, roles) in [("write", &["ann"][..]), ("read", &[])] {
        let token = member.issue(&secret, Some(scope), &[]).await.unwrap();
        let credentials = Credentials::Token(&token);
        let caller = open
            .auth
            .caller_at_protection(credentials, source(), open.deadline())
            .await;
        assert_eq!(open.auth.current_roles(&caller.principal), roles, "{scope}");
        assert!(may_write(&caller) && !caller.permissions.is_admin(), "{scope}");
    }
}
