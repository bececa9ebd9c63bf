//! Tokens of users. The rules are those that Spring Security OAuth has for stored tokens.

use super::*;
use crate::authorizations::CODES_PER_USER_MAX;
use crate::sealed::{self, Kind};
use crate::{AccessToken, AuthorizationRequest, CodeExchange};

const PAGE: &str = "https://portal.example/callback";
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
/// The challenge for the verifier in RFC 7636, appendix B.
const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";
const SECOND_MS: i64 = 1_000;
/// In seconds.
const DAY: i64 = 86_400;

/// A member with the user `ann`, who may write in the public namespace, and the client `portal` for users.
struct Portal {
    member: Member,
    secret: Option<String>,
}

/// Access tokens last a minute, and refresh tokens two.
fn short_lived(is_opaque: bool, rotates_refresh: bool) -> OAuthClientEdit {
    OAuthClientEdit {
        redirect_uris: words(PAGE),
        is_opaque: Some(is_opaque),
        rotates_refresh: Some(rotates_refresh),
        token_seconds: Some(60),
        refresh_seconds: Some(120),
        ..OAuthClientEdit::default()
    }
}

impl Portal {
    async fn with(is_public: bool, edit: &OAuthClientEdit) -> Self {
        let member = Member::with_admin(Config::default()).await;
        member.user("ann").await;
        let granted = grant("ann", "public:*:*", "rw");
        member.auth.add_permission(&member.admin(), &granted).await.unwrap();
        let secret = member.register("portal", is_public, edit).await;
        Self { member, secret }
    }

    async fn stored() -> Self {
        Self::with(false, &short_lived(true, false)).await
    }

    async fn client(&self) -> AuthenticatedClient {
        let (auth, deadline) = (&self.member.auth, self.member.deadline());
        let client = auth.authenticate_client("portal", self.secret.as_deref(), source(), deadline);
        client.await.unwrap()
    }

    async fn code(&self, scope: Option<&str>, password: &str) -> Result<String, OAuthError> {
        self.code_of("ann", scope, password).await
    }

    async fn code_of(&self, user: &str, scope: Option<&str>, password: &str) -> Result<String, OAuthError> {
        let request = AuthorizationRequest {
            client: "portal",
            redirect_uri: PAGE,
            scope,
            audiences: &[],
            challenge: CHALLENGE,
        };
        let approved = self
            .member
            .auth
            .approve(request, user, password, source(), self.member.deadline());
        approved.await
    }

    async fn exchange(&self, code: &str) -> Result<AccessToken, OAuthError> {
        self.exchange_with(code, VERIFIER, Some(PAGE)).await
    }

    async fn exchange_with(&self, code: &str, verifier: &str, page: Option<&str>) -> Result<AccessToken, OAuthError> {
        let sent = CodeExchange {
            code,
            verifier,
            redirect_uri: page,
            issuer: "http://registry.example",
        };
        let (auth, deadline) = (&self.member.auth, self.member.deadline());
        auth.exchange_code(&self.client().await, sent, deadline).await
    }

    /// Logs the user in, and returns the tokens of the client.
    async fn login(&self) -> AccessToken {
        let code = self.code(None, "pw").await.unwrap();
        self.exchange(&code).await.unwrap()
    }

    async fn refresh(&self, token: &AccessToken, scope: Option<&str>) -> Result<AccessToken, OAuthError> {
        let (auth, deadline) = (&self.member.auth, self.member.deadline());
        let token = token.refresh_token.as_deref().unwrap();
        auth.refresh_token(&self.client().await, token, scope, deadline).await
    }

    async fn accepts(&self, token: &AccessToken) -> bool {
        self.member.identify(&token.token).await.is_ok()
    }

    fn later(&self, seconds: i64) {
        self.member.clock.set_skew_ms(seconds * SECOND_MS);
    }
}

/// What the newest event says.
fn newest_event(portal: &Portal) -> String {
    let event = portal.member.auth.audit(1, |_| true).remove(0).event;
    format!("{} {} {}", event.principal, event.action, event.resource)
}

#[track_caller]
fn refused(answer: Result<AccessToken, OAuthError>, error: &OAuthError) {
    assert_eq!(answer.map(|issued| issued.token).as_ref(), Err(error));
}

#[tokio::test]
async fn a_user_who_logs_in_for_a_client_lets_it_do_what_the_scope_allows() {
    for is_opaque in [false, true] {
        let portal = Portal::with(false, &short_lived(is_opaque, false)).await;
        for (scope, writes) in [(None, true), (Some("read"), false)] {
            let code = portal.code(scope, "pw").await.unwrap();
            let issued = portal.exchange(&code).await.unwrap();
            let caller = portal.member.identify(&issued.token).await.unwrap();
            assert_eq!(may_write(&caller), writes, "{is_opaque} {scope:?}");
            assert!(caller.principal.to_string().starts_with("user:ann"));
            let claims = portal.member.claims(&issued.token).await.unwrap();
            assert_eq!((claims.user(), claims.client_id.as_str()), (Some("ann"), "portal"));
        }
        let wrong = portal.code(None, "wrong").await;
        assert_eq!(wrong, Err(OAuthError::Login(LoginError::Refused)));
    }
}

#[tokio::test]
async fn a_login_with_the_new_password_leaves_the_shared_tokens_of_a_kept_one() {
    let portal = Portal::stored().await;
    let (old, member) = (portal.login().await, &portal.member);
    let (admin, keep) = (member.admin(), crate::OldLogins::Keep(Duration::from_secs(3_600)));
    member.auth.change_password(&admin, "ann", "new", keep).await.unwrap();
    let new = portal.exchange(&portal.code(None, "new").await.unwrap()).await.unwrap();
    assert_eq!(portal.login().await.token, portal.login().await.token);
    for token in [old, new] {
        assert!(portal.accepts(&token).await);
        portal.refresh(&token, None).await.unwrap();
    }
}

#[tokio::test]
async fn a_code_is_for_one_client_with_its_secret_for_a_minute() {
    let portal = Portal::stored().await;
    let code = portal.code(None, "pw").await.unwrap();
    for (verifier, page) in [
        ("another-secret-another-secret-another-secret", Some(PAGE)),
        (CHALLENGE, Some(PAGE)),
        (VERIFIER, Some("https://portal.example/other")),
    ] {
        let answer = portal.exchange_with(&code, verifier, page).await;
        refused(answer, &OAuthError::InvalidGrant);
    }
    let other = portal.member.register("other", false, &short_lived(true, false)).await;
    let other = Portal {
        member: portal.member.other(),
        secret: other,
    };
    let (auth, deadline) = (&other.member.auth, other.member.deadline());
    let client = auth.authenticate_client("other", other.secret.as_deref(), source(), deadline);
    let sent = CodeExchange {
        code: &code,
        verifier: VERIFIER,
        redirect_uri: None,
        issuer: "",
    };
    let answer = auth.exchange_code(&client.await.unwrap(), sent, deadline).await;
    refused(answer, &OAuthError::InvalidGrant);
    portal.later(62);
    refused(portal.exchange(&code).await, &OAuthError::InvalidGrant);
}

#[tokio::test]
async fn a_user_who_logs_in_all_the_time_leaves_room_for_the_codes_of_others() {
    let portal = Portal::with(false, &short_lived(false, false)).await;
    portal.member.user("ben").await;
    for _ in 0..CODES_PER_USER_MAX {
        portal.login().await;
    }
    let one_more = portal.code(None, "pw").await.unwrap();
    let limited = portal.exchange(&one_more).await.err();
    assert!(
        matches!(limited, Some(OAuthError::Account(AccountError::Full { .. }))),
        "{limited:?}"
    );
    let other = portal.code_of("ben", None, "pw").await.unwrap();
    assert!(portal.exchange(&other).await.is_ok());
    portal.later(62);
    portal.login().await;
}

#[tokio::test]
async fn a_code_that_is_used_twice_ends_the_tokens_of_the_first_use() {
    for is_opaque in [false, true] {
        let portal = Portal::with(false, &short_lived(is_opaque, false)).await;
        let code = portal.code(None, "pw").await.unwrap();
        let issued = portal.exchange(&code).await.unwrap();
        assert!(portal.accepts(&issued).await);
        let mut changes = portal.member.auth.changes();
        changes.mark_unchanged();
        refused(portal.exchange(&code).await, &OAuthError::InvalidGrant);
        assert_eq!(newest_event(&portal), "client:portal use copied token login of ann");
        changes.changed().await.unwrap();
        assert!(!portal.accepts(&issued).await, "{is_opaque}");
        refused(portal.refresh(&issued, None).await, &OAuthError::InvalidGrant);
        refused(portal.exchange(&code).await, &OAuthError::InvalidGrant);
    }
}

#[tokio::test(start_paused = true)]
async fn rule_1_a_valid_token_is_issued_again_with_its_remaining_lifetime() {
    let portal = Portal::stored().await;
    let first = portal.login().await;
    portal.later(30);
    let second = portal.login().await;
    assert_eq!(
        (&second.token, &second.refresh_token),
        (&first.token, &first.refresh_token)
    );
    assert_eq!(second.ttl, Duration::from_secs(30));
    // A login with another scope gets another token.
    let code = portal.code(Some("read"), "pw").await.unwrap();
    assert_ne!(portal.exchange(&code).await.unwrap().token, first.token);
    // A token that expires soon is not issued again, because the client could hardly use it.
    portal.later(55);
    let third = portal.login().await;
    assert_ne!(third.token, first.token);
    assert!(portal.accepts(&first).await, "other logins still use the old token");
    portal.refresh(&third, None).await.unwrap();
    assert!(!portal.accepts(&first).await && !portal.accepts(&third).await);
}

#[tokio::test]
async fn rule_1_two_members_that_are_asked_at_once_issue_one_token() {
    let edit = OAuthClientEdit {
        is_opaque: Some(true),
        ..writer()
    };
    let (member, secret) = Member::with_client(&edit).await;
    let other = member.other();
    let asked = (0..20).map(|turn| {
        let (member, secret) = (if turn % 2 == 0 { &member } else { &other }, &secret);
        async move { member.access_token(secret).await }
    });
    let mut tokens = join_all(asked).await;
    tokens.dedup();
    assert_eq!(tokens.len(), 1);
    assert!(may_write(&other.identify(&tokens[0]).await.unwrap()));
}

#[tokio::test]
async fn rule_2_an_expired_access_token_is_replaced_and_the_refresh_token_keeps_its_end() {
    let portal = Portal::stored().await;
    let first = portal.login().await;
    portal.later(90);
    let second = portal.login().await;
    assert_ne!(second.token, first.token);
    assert_eq!(second.refresh_token, first.refresh_token);
    portal.later(121);
    refused(portal.refresh(&second, None).await, &OAuthError::InvalidGrant);
}

#[tokio::test]
async fn rule_3_both_tokens_are_new_if_both_have_expired() {
    let portal = Portal::stored().await;
    let first = portal.login().await;
    portal.later(121);
    let second = portal.login().await;
    assert_ne!(second.token, first.token);
    assert_ne!(second.refresh_token, first.refresh_token);
    // The expired refresh token is unknown, and using it does not end the new tokens.
    refused(portal.refresh(&first, None).await, &OAuthError::InvalidGrant);
    assert!(portal.accepts(&second).await);
}

#[tokio::test]
async fn rule_4_only_a_client_that_may_refresh_gets_a_refresh_token() {
    let edit = OAuthClientEdit {
        grant_types: words("authorization_code"),
        ..short_lived(true, false)
    };
    let portal = Portal::with(false, &edit).await;
    let issued = portal.login().await;
    assert!(portal.accepts(&issued).await);
    assert_eq!(issued.refresh_token, None);
}

#[tokio::test]
async fn rule_5_an_unknown_refresh_token_or_one_of_another_client_is_an_invalid_grant() {
    let portal = Portal::stored().await;
    let issued = portal.login().await;
    let other = portal.member.register("other", false, &short_lived(true, false)).await;
    let (auth, deadline) = (&portal.member.auth, portal.member.deadline());
    let other = auth.authenticate_client("other", other.as_deref(), source(), deadline);
    let (other, token) = (other.await.unwrap(), issued.refresh_token.as_deref().unwrap());
    refused(
        auth.refresh_token(&other, token, None, deadline).await,
        &OAuthError::InvalidGrant,
    );
    let client = portal.client().await;
    for unknown in ["x", &token[1..], &token[..token.len() - 2], &issued.token] {
        let answer = auth.refresh_token(&client, unknown, None, deadline).await;
        refused(answer, &OAuthError::InvalidGrant);
    }
    assert!(portal.refresh(&issued, None).await.is_ok(), "it is still valid");
}

#[tokio::test]
async fn rule_6_an_expired_refresh_token_ends_its_access_token() {
    let edit = OAuthClientEdit {
        token_seconds: Some(3_600),
        ..short_lived(true, false)
    };
    let portal = Portal::with(false, &edit).await;
    let issued = portal.login().await;
    portal.later(121);
    assert!(portal.accepts(&issued).await);
    refused(portal.refresh(&issued, None).await, &OAuthError::InvalidGrant);
    assert!(!portal.accepts(&issued).await);
}

#[tokio::test]
async fn rule_7_a_refresh_replaces_the_access_token_and_keeps_the_refresh_token() {
    let portal = Portal::stored().await;
    let first = portal.login().await;
    portal.later(10);
    let second = portal.refresh(&first, None).await.unwrap();
    assert!(!portal.accepts(&first).await && portal.accepts(&second).await);
    assert_eq!(second.refresh_token, first.refresh_token);
    portal.later(121);
    refused(portal.refresh(&second, None).await, &OAuthError::InvalidGrant);
}

#[tokio::test]
async fn a_refresh_gives_the_kind_of_token_that_the_client_has_now() {
    let portal = Portal::stored().await;
    let mut issued = portal.login().await;
    for (is_opaque, seconds) in [(false, 70), (true, 80)] {
        let edit = OAuthClientEdit {
            is_opaque: Some(is_opaque),
            ..OAuthClientEdit::default()
        };
        let (auth, admin) = (&portal.member.auth, portal.member.admin());
        auth.edit_client(&admin, "portal", &edit).await.unwrap();
        portal.later(seconds);
        issued = portal.refresh(&issued, None).await.unwrap();
        assert_eq!(issued.token.starts_with("muster_access"), is_opaque);
        assert!(portal.accepts(&issued).await, "{is_opaque}");
    }
}

#[tokio::test]
async fn rule_8_a_client_can_get_a_new_refresh_token_with_each_refresh() {
    let portal = Portal::with(false, &short_lived(true, true)).await;
    let first = portal.login().await;
    portal.later(100);
    let second = portal.refresh(&first, None).await.unwrap();
    assert_ne!(second.refresh_token, first.refresh_token);
    portal.later(200);
    assert!(
        portal.refresh(&second, None).await.is_ok(),
        "the new refresh token has a new lifetime"
    );
}

#[tokio::test]
async fn a_copy_of_a_replaced_refresh_token_ends_all_tokens_of_the_login() {
    for is_opaque in [false, true] {
        // A public client has no secret, so its refresh tokens are always replaced, whatever its settings are.
        let portal = Portal::with(true, &short_lived(is_opaque, false)).await;
        let first = portal.login().await;
        let second = portal.refresh(&first, None).await.unwrap();
        let third = portal.refresh(&second, None).await.unwrap();
        let mut changes = portal.member.auth.changes();
        changes.mark_unchanged();
        refused(portal.refresh(&first, None).await, &OAuthError::InvalidGrant);
        assert_eq!(newest_event(&portal), "client:portal use copied token login of ann");
        changes.changed().await.unwrap();
        assert!(!portal.accepts(&third).await, "{is_opaque}");
        refused(portal.refresh(&third, None).await, &OAuthError::InvalidGrant);
        assert!(portal.accepts(&portal.login().await).await);
    }
}

#[tokio::test]
async fn two_logins_of_a_user_do_not_end_each_other() {
    for is_opaque in [false, true] {
        let portal = Portal::with(true, &short_lived(is_opaque, false)).await;
        let (phone, laptop) = (portal.login().await, portal.login().await);
        let phone = portal.refresh(&phone, None).await.unwrap();
        let laptop = portal.refresh(&laptop, None).await.unwrap();
        assert!(
            portal.accepts(&phone).await && portal.accepts(&laptop).await,
            "{is_opaque}"
        );
    }
}

#[tokio::test]
async fn rule_9_a_refresh_may_narrow_the_scope_and_never_widen_it() {
    for is_opaque in [false, true] {
        let portal = Portal::with(false, &short_lived(is_opaque, false)).await;
        let narrow = portal.refresh(&portal.login().await, Some("read")).await.unwrap();
        assert_eq!(narrow.scope, "read");
        assert!(!may_write(&portal.member.identify(&narrow.token).await.unwrap()));
        assert_eq!(portal.refresh(&narrow, None).await.unwrap().scope, "read write");

        let code = portal.code(Some("read"), "pw").await.unwrap();
        let reader = portal.exchange(&code).await.unwrap();
        for wider in ["read write", "admin", " "] {
            refused(portal.refresh(&reader, Some(wider)).await, &OAuthError::InvalidScope);
        }
    }
}

#[tokio::test]
async fn rules_10_and_12_a_stored_token_ends_with_its_time_its_scope_and_its_client() {
    let portal = Portal::stored().await;
    let (auth, admin) = (&portal.member.auth, portal.member.admin());
    let issued = portal.login().await;
    portal.later(61);
    assert!(!portal.accepts(&issued).await);
    assert_eq!(portal.member.claims(&issued.token).await, None);

    let issued = portal.login().await;
    let edit = OAuthClientEdit {
        scopes: words("read"),
        ..OAuthClientEdit::default()
    };
    auth.edit_client(&admin, "portal", &edit).await.unwrap();
    assert!(!portal.accepts(&issued).await);
    let issued = portal.login().await;
    assert!(portal.accepts(&issued).await);
    auth.delete_client(&admin, "portal").await.unwrap();
    assert!(!portal.accepts(&issued).await);
}

#[tokio::test]
async fn rule_11_a_stored_token_for_another_server_is_refused() {
    let edit = OAuthClientEdit {
        audiences: words("billing"),
        ..short_lived(true, false)
    };
    let portal = Portal::with(false, &edit).await;
    let issued = portal.login().await;
    assert!(!portal.accepts(&issued).await);
    assert!(
        portal.member.claims(&issued.token).await.is_some(),
        "billing accepts it"
    );
}

#[tokio::test]
async fn a_new_password_and_a_revocation_end_the_tokens_of_a_login() {
    for is_opaque in [false, true] {
        let portal = Portal::with(false, &short_lived(is_opaque, false)).await;
        let (auth, deadline) = (&portal.member.auth, portal.member.deadline());
        let mut changes = auth.changes();
        for with_refresh_token in [false, true] {
            let issued = portal.login().await;
            changes.mark_unchanged();
            let sent = match with_refresh_token {
                true => issued.refresh_token.as_deref().unwrap(),
                false => &issued.token,
            };
            let client = portal.client().await;
            auth.revoke_token(&client, sent, source(), deadline).await.unwrap();
            changes.changed().await.unwrap();
            assert!(!portal.accepts(&issued).await, "{is_opaque} {with_refresh_token}");
            refused(portal.refresh(&issued, None).await, &OAuthError::InvalidGrant);
        }
        let issued = portal.login().await;
        changes.mark_unchanged();
        auth.set_password(&portal.member.admin(), "ann", "new").await.unwrap();
        changes.changed().await.unwrap();
        assert!(!portal.accepts(&issued).await, "{is_opaque}");
        refused(portal.refresh(&issued, None).await, &OAuthError::InvalidGrant);
    }
}

#[tokio::test(start_paused = true)]
async fn a_user_can_log_in_again_in_the_millisecond_in_which_a_login_has_ended() {
    let portal = Portal::stored().await;
    let (auth, deadline) = (&portal.member.auth, portal.member.deadline());
    let client = portal.client().await;
    let mut ended: Vec<AccessToken> = Vec::new();
    for _ in 0..3 {
        let issued = portal.login().await;
        assert!(portal.accepts(&issued).await);
        for old in &ended {
            assert!(!portal.accepts(old).await, "a token of an earlier login");
        }
        let refreshed = portal.refresh(&issued, None).await.unwrap();
        let revoked = auth.revoke_token(&client, &refreshed.token, source(), deadline);
        revoked.await.unwrap();
        ended.extend([issued, refreshed]);
    }
}

#[tokio::test]
async fn an_administrator_lists_what_users_allow_clients_and_ends_it() {
    for is_opaque in [false, true] {
        let portal = Portal::with(false, &short_lived(is_opaque, false)).await;
        let (auth, admin) = (&portal.member.auth, portal.member.admin());
        let listed = || auth.authorizations(&admin, 10, |_| true).unwrap();
        let issued = portal.login().await;
        let held = listed();
        assert_eq!(held.len(), 1, "{is_opaque}");
        assert_eq!((held[0].user.as_str(), held[0].client.as_str()), ("ann", "portal"));
        let mut changes = auth.changes();
        changes.mark_unchanged();
        auth.end_authorization(&admin, &held[0].id).await.unwrap();
        changes.changed().await.unwrap();
        assert!(!portal.accepts(&issued).await && listed().is_empty());

        portal.login().await;
        assert_eq!(listed().len(), 1);
        auth.set_password(&admin, "ann", "new").await.unwrap();
        assert!(listed().is_empty(), "a new password has ended it");
        let anybody = portal.member.request(Caller::anonymous());
        assert_eq!(auth.authorizations(&anybody, 10, |_| true), Err(AccountError::Denied));
        assert_eq!(
            auth.end_authorization(&anybody, &held[0].id).await,
            Err(AccountError::Denied)
        );
    }
}

#[tokio::test]
async fn a_copy_of_a_replaced_key_counts_as_long_as_access_tokens_live_and_a_week_for_refresh_tokens() {
    let portal = Portal::stored().await;
    let issued = portal.login().await;
    let (auth, clock) = (&portal.member.auth, &portal.member.clock);
    let keys = &auth.inner.seal_keys;
    let copied = keys.signer(clock.wall_ms()).unwrap();
    auth.rotate_key(&portal.member.admin(), false).await.unwrap();
    portal.later(80);
    let refreshed = portal.refresh(&issued, None).await.unwrap();
    assert!(portal.accepts(&refreshed).await);

    let counts = |kind: &Kind| {
        let forged = sealed::seal(&copied, kind, &1);
        sealed::open::<u8>(keys, kind, &forged, clock.wall_ms()).is_some()
    };
    for (seconds, code, access, refresh) in [
        (30, true, true, true),
        (80, false, true, true),
        (2 * DAY, false, false, true),
        (8 * DAY, false, false, false),
    ] {
        portal.later(seconds);
        let counting = [&sealed::CODE, &sealed::ACCESS, &sealed::REFRESH].map(counts);
        assert_eq!(counting, [code, access, refresh], "{seconds}");
    }
}

#[tokio::test]
async fn new_keys_can_end_all_others_with_everything_that_they_have_signed() {
    let portal = Portal::stored().await;
    let (member, issued) = (&portal.member, portal.login().await);
    let secret = member.register("shop", false, &writer()).await.unwrap();
    let tokens = async || [member.token("ann", "pw").await, member.access_token(&secret).await];
    let old = tokens().await;
    let mut streams = Vec::new();
    for token in &old {
        streams.push(member.identify(token).await.unwrap());
    }
    let mut changes = member.auth.changes();
    changes.mark_unchanged();
    member.auth.rotate_key(&member.admin(), true).await.unwrap();
    changes.changed().await.unwrap();
    for token in &old {
        assert_eq!(member.identify(token).await.unwrap_err(), LoginError::TokenInvalid);
    }
    assert!(
        streams
            .iter()
            .all(|it| member.auth.permissions(&it.principal).is_none())
    );
    assert!(!portal.accepts(&issued).await);
    refused(portal.refresh(&issued, None).await, &OAuthError::InvalidGrant);
    for token in tokens().await {
        assert!(member.identify(&token).await.is_ok(), "the new keys sign at once");
    }
    assert!(portal.accepts(&portal.login().await).await);
}

/// If only some keys were replaced, the administrator could not try again, because the login has ended.
#[tokio::test]
async fn all_keys_are_replaced_in_one_write() {
    let portal = Portal::stored().await;
    portal.login().await;
    let member = &portal.member;
    for ends_others in [false, true] {
        member.auth.rotate_key(&member.admin(), ends_others).await.unwrap();
        let written = |prefix| {
            let keys = member.persistent.values(prefix);
            keys.into_iter().map(|(_, key)| key.revision).max().unwrap()
        };
        let [logins, clients, sealed] = ["auth/key/", "auth/oauth-key/", "auth/seal-key/"].map(written);
        assert_eq!([clients, sealed], [logins, logins]);
    }
}

#[tokio::test]
async fn a_user_has_a_limited_number_of_logins_for_a_client_and_the_oldest_ends_first() {
    let portal = Portal::with(false, &short_lived(false, false)).await;
    let mut logins = Vec::new();
    for second in 0..101 {
        // Each expires later than the one before.
        portal.later(second / 2);
        logins.push(portal.login().await);
    }
    assert_eq!(portal.member.persistent.count("auth/authorization/"), 100);
    let mut valid = 0;
    for login in &logins {
        valid += usize::from(portal.refresh(login, None).await.is_ok());
    }
    assert_eq!(valid, 100);
    assert!(portal.refresh(&logins[100], None).await.is_ok());
}

#[tokio::test]
async fn a_client_for_users_needs_a_safe_address_and_a_public_one_gets_no_tokens_for_itself() {
    let member = Member::with_admin(Config::default()).await;
    let grant_types = |names: &str| OAuthClientEdit {
        grant_types: words(names),
        ..OAuthClientEdit::default()
    };
    let unsafe_page = "http://portal.example/".to_owned();
    for (is_public, edit, error) in [
        (false, grant_types("authorization_code"), AccountError::NoRedirectUri),
        (true, grant_types("client_credentials"), AccountError::PublicClient),
        (true, OAuthClientEdit::default(), AccountError::PublicClient),
        (
            false,
            grant_types("implicit"),
            AccountError::BadGrantType("implicit".to_owned()),
        ),
        (
            false,
            OAuthClientEdit {
                redirect_uris: words(&unsafe_page),
                ..OAuthClientEdit::default()
            },
            AccountError::BadRedirectUri(unsafe_page.clone()),
        ),
    ] {
        let created = member.auth.create_client(&member.admin(), "x", is_public, &edit).await;
        assert_eq!(created, Err(error));
    }
    let (admin, edit) = (member.admin(), short_lived(false, false));
    assert_eq!(member.register("cli", true, &edit).await, None);
    let secret = member.auth.create_client_secret(&admin, "cli", false).await;
    assert_eq!(secret, Err(AccountError::PublicClient));
}

#[tokio::test]
async fn a_password_gets_tokens_only_for_a_client_that_may_ask_for_it_and_if_the_cluster_offers_it() {
    let with_password = OAuthClientEdit {
        grant_types: words("password refresh_token"),
        ..short_lived(false, false)
    };
    for (edit, error) in [
        (with_password, None),
        (short_lived(false, false), Some(OAuthError::UnauthorizedClient)),
    ] {
        let portal = Portal::with(false, &edit).await;
        let (auth, client) = (&portal.member.auth, portal.client().await);
        let ask = |password: &'static str| {
            let request = TokenRequest {
                issuer: "http://registry.example",
                scope: Some("read"),
                audiences: &[],
            };
            auth.exchange_password(&client, request, "ann", password, source(), portal.member.deadline())
        };
        match error {
            Some(error) => refused(ask("pw").await, &error),
            None => {
                let issued = ask("pw").await.unwrap();
                assert_eq!(issued.scope, "read");
                assert!(portal.accepts(&issued).await && portal.refresh(&issued, None).await.is_ok());
                refused(ask("wrong").await, &OAuthError::Login(LoginError::Refused));
            }
        }
    }
    for password_grant in [false, true] {
        let member = Member::start(Config {
            password_grant,
            ..Config::default()
        });
        assert_eq!(member.auth.grant_types().contains(&"password"), password_grant);
    }
}
