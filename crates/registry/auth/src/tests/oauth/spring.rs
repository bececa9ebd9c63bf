//! Clients that come from Spring's authorization server with their secrets and settings.

use super::*;
use crate::{ChosenSecret, JwtType};

/// A bcrypt hash of `nacos`.
const BCRYPT: &str = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu";

fn plain(secret: &str) -> ChosenSecret {
    ChosenSecret::Plain(secret.to_owned())
}

fn with_secret(secret: ChosenSecret) -> OAuthClientEdit {
    OAuthClientEdit {
        secret: Some(secret),
        ..writer()
    }
}

async fn member_with(secret: ChosenSecret) -> Member {
    let member = Member::with_admin(Config::default()).await;
    assert_eq!(member.register("shop", false, &with_secret(secret)).await, None);
    member
}

#[tokio::test]
async fn a_client_keeps_its_secret_which_is_stored_as_a_slow_hash() {
    for (chosen, start) in [
        (plain("nacos"), "$argon2id$"),
        (ChosenSecret::Hash(BCRYPT.to_owned()), "$2a$"),
    ] {
        let member = member_with(chosen).await;
        assert!(member.client("nacos").await.is_ok());
        for wrong in ["", "Nacos", BCRYPT] {
            assert_eq!(member.client(wrong).await.err(), Some(OAuthError::InvalidClient));
        }
        let stored = member.auth.inner.accounts.client("shop").unwrap().secrets;
        assert!(stored[0].starts_with(start) && !stored[0].contains("nacos"));
    }
}

#[tokio::test]
async fn a_chosen_secret_ends_when_it_is_replaced_although_it_was_remembered() {
    let member = member_with(plain("first")).await;
    let (auth, admin) = (&member.auth, member.admin());
    let right = async || {
        let mut right = Vec::new();
        for secret in ["first", "second", "third"] {
            right.push(member.client(secret).await.is_ok());
        }
        right
    };
    let second = plain("second");
    auth.add_client_secret(&admin, "shop", &second, false).await.unwrap();
    assert_eq!(right().await, [true, true, false]);
    let third = with_secret(plain("third"));
    auth.edit_client(&admin, "shop", &third).await.unwrap();
    assert_eq!(right().await, [false, false, true]);
}

#[tokio::test]
async fn guesses_that_are_sent_at_once_are_not_all_hashed_and_do_not_keep_out_a_verified_secret() {
    let member = member_with(plain("right")).await;
    assert!(member.client("right").await.is_ok());
    // Only a few tries are left.
    for _ in 0..48 {
        let now_ms = member.clock.trusted_ms();
        member.auth.inner.attempts.failed("client:shop", source(), now_ms);
    }
    let answers = join_all((0..500).map(|_| member.client("guess"))).await;
    let is_compared = |answer: &&Result<_, _>| matches!(answer, Err(OAuthError::InvalidClient));
    let threads = std::thread::available_parallelism().unwrap().get();
    assert!((2..=2 + threads).contains(&answers.iter().filter(is_compared).count()));
    // This address gets no more slow hashes, so the answer comes from memory.
    assert!(member.client("right").await.is_ok());

    // Another address that guesses learns nothing from that memory.
    let (auth, guesser) = (&member.auth, IpAddr::from([10, 0, 0, 99]));
    for _ in 0..50 {
        auth.inner
            .attempts
            .failed("client:shop", guesser, member.clock.trusted_ms());
    }
    let lucky = auth.authenticate_client("shop", Some("right"), guesser, member.deadline());
    assert!(matches!(lucky.await, Err(OAuthError::TooManyAttempts { .. })));
}

#[tokio::test]
async fn secrets_without_an_answer_count_as_failures_only_if_they_guess() {
    let member = member_with(plain("right")).await;
    let (auth, patient, guessing) = (&member.auth, [10, 0, 0, 8].into(), [10, 0, 0, 9].into());
    let blocked = block_hashing(auth).await;
    for guess in (0..100).map(|guess| format!("guess {guess}")) {
        let right = auth.authenticate_client("shop", Some("right"), patient, member.deadline());
        assert!(right.now_or_never().is_none());
        let wrong = auth.authenticate_client("shop", Some(&guess), guessing, member.deadline());
        let _ = wrong.now_or_never();
    }
    drop(blocked);
    assert!(auth.must_wait("client:shop", patient).is_none());
    assert!(auth.must_wait("client:shop", guessing).is_some());
}

#[tokio::test]
async fn a_secret_that_cannot_work_is_refused() {
    let member = Member::with_admin(Config::default()).await;
    let for_users = OAuthClientEdit {
        redirect_uris: words("https://portal.example/"),
        ..with_secret(plain("secret"))
    };
    let too_slow = ChosenSecret::Hash(BCRYPT.replace("$10$", "$20$"));
    for (is_public, edit, error) in [
        (false, with_secret(plain("")), AccountError::BadPassword),
        (false, with_secret(too_slow), AccountError::BadHash),
        (true, for_users, AccountError::PublicClient),
    ] {
        let created = member.auth.create_client(&member.admin(), "x", is_public, &edit).await;
        assert_eq!(created, Err(error));
    }
}

#[tokio::test]
async fn authorities_and_scopes_of_other_servers_allow_nothing_here() {
    let edit = OAuthClientEdit {
        authorities: words(ADMIN_ROLE),
        any_scope: Some(true),
        scopes: words("read"),
        ..writer()
    };
    let (member, secret) = Member::with_client(&edit).await;
    let token = member.issue(&secret, Some("orders.write"), &[]).await.unwrap();
    let claims = member.claims(&token).await.unwrap();
    assert_eq!(member.auth.authorities_of_token(&claims), ["ann", ADMIN_ROLE]);
    assert!(!may_write(&member.identify(&token).await.unwrap()));
    for scope in ["write", "trust", "a\"b", &"x".repeat(1_001)] {
        let refused = member.issue(&secret, Some(scope), &[]).await;
        assert_eq!(refused, Err(OAuthError::InvalidScope), "{scope}");
    }
    let trusted = OAuthClientEdit {
        scopes: words("trust"),
        ..OAuthClientEdit::default()
    };
    member
        .auth
        .edit_client(&member.admin(), "shop", &trusted)
        .await
        .unwrap();
    let caller = member.identify(&member.access_token(&secret).await).await.unwrap();
    assert!(!caller.permissions.is_admin());
}

#[tokio::test]
async fn a_token_for_one_second_is_valid_for_at_least_that_long() {
    for is_opaque in [false, true] {
        let edit = OAuthClientEdit {
            token_seconds: Some(1),
            is_opaque: Some(is_opaque),
            ..writer()
        };
        let (member, secret) = Member::with_client(&edit).await;
        tokio::time::pause();
        let second = 1_000 - (member.clock.trusted_ms() % 1_000) as i64;
        member.clock.set_skew_ms(second + 990);
        let token = member.access_token(&secret).await;
        member.clock.set_skew_ms(second + 1_980);
        assert_ne!(member.access_token(&secret).await, token);
        assert!(member.claims(&token).await.is_some() && member.identify(&token).await.is_ok());
        member.clock.set_skew_ms(second + 2_010);
        assert!(member.claims(&token).await.is_none() && member.identify(&token).await.is_err());
        tokio::time::resume();
    }
}

#[tokio::test]
async fn all_members_accept_a_token_of_the_type_that_spring_security_expects() {
    let (member, secret) = Member::with_client(&writer()).await;
    let config = Config {
        jwt_type: JwtType::Plain,
        ..Config::default()
    };
    let other = Member::on(member.persistent.clone(), config, member.clock.clone());
    let token = other.access_token(&secret).await;
    assert_eq!(decoded(token.split('.').next().unwrap())["typ"], "JWT");
    assert!(member.identify(&token).await.is_ok());
}
