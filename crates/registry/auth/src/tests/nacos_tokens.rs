//! The tokens of a linked Nacos.

use super::*;
use crate::key_readings::Reading;
use crate::{LINK_KEY, NacosKey, UnsafeTokenSecret};
use muster_persistent::{Transaction, Write};

const DEFAULT_KEY: &str = "SecretKey012345678901234567890123456789012345678901234567890123456789";

impl Member {
    async fn with_unsafe_key() -> Self {
        let unsafe_token_secret = UnsafeTokenSecret::parse(DEFAULT_KEY).ok();
        Self::with_admin(Config {
            unsafe_token_secret,
            ..Config::default()
        })
        .await
    }

    fn signed_by_nacos(&self, key: &TokenKey, hours: u64) -> String {
        key.sign(&Claims {
            sub: FIRST_ADMIN.to_owned(),
            exp: (self.clock.trusted_ms() / 1_000).saturating_add(hours.saturating_mul(3_600)),
            password_set_ms: None,
            jti: String::new(),
            plain: false,
        })
    }

    /// Starts a link with the Nacos that has issued `token`, or ends the link.
    async fn set_link(&self, token: Option<&str>) {
        let own = token.map_or_else(|| self.auth.write_for_end_of_link(), |it| self.auth.write_for_link(it));
        let link = Write {
            key: LINK_KEY.to_owned(),
            value: token.map(|_| b"{}".to_vec().into()),
        };
        let transaction = Transaction {
            conditions: Vec::new(),
            writes: vec![own, link],
        };
        self.persistent.transact(transaction, self.deadline()).await.unwrap();
    }

    async fn as_client(&self, token: &str) -> Option<Arc<Caller>> {
        self.auth
            .client_caller(Credentials::Token(token), source(), self.deadline())
            .await
            .ok()
    }
}

#[tokio::test]
async fn an_unsafe_key_counts_from_the_start_of_the_link_until_the_last_token_of_nacos_has_expired() {
    let member = Member::with_unsafe_key().await;
    let key = TokenKey::new(DEFAULT_KEY.as_bytes());
    let [real, endless] = [8, u64::MAX].map(|hours| member.signed_by_nacos(&key, hours));
    assert!(member.as_client(&real).await.is_none());
    member.set_link(Some(&real)).await;
    assert!(member.as_client(&real).await.is_some());
    member.clock.set_skew_ms(9 * HOUR_MS);
    assert!(member.as_client(&real).await.is_none());
    member.set_link(None).await;
    member.clock.set_skew_ms(16 * HOUR_MS);
    assert!(member.as_client(&endless).await.is_some());
    member.clock.set_skew_ms(18 * HOUR_MS);
    assert!(member.as_client(&endless).await.is_none());
}

#[tokio::test]
async fn an_unsafe_key_signs_nothing_and_opens_neither_accounts_nor_the_cluster() {
    let member = Member::with_unsafe_key().await;
    let token = member.signed_by_nacos(&TokenKey::new(DEFAULT_KEY.as_bytes()), 5);
    member.set_link(Some(&token)).await;
    let caller = member.as_client(&token).await.unwrap();
    assert!(caller.allows(Access::Naming(Action::Write), Resource::Anything));
    assert!(!caller.allows(Access::Admin(Action::Read), Resource::Cluster) && !caller.permissions.is_admin());
    assert!(member.identify(&token).await.is_err() && member.auth.recheck(&token).is_none());
    assert_eq!(member.auth.key_of_nacos(&token), NacosKey::Unsafe);
    let other = Member::start(Config::default()).auth;
    assert_eq!(other.key_of_nacos(&token), NacosKey::Published);
    assert_eq!(
        other.key_of_nacos(&member.token(FIRST_ADMIN, "top").await),
        NacosKey::Unknown
    );
}

#[tokio::test]
async fn tokens_work_on_both_sides_however_nacos_reads_the_key() {
    for (text, reading) in [
        ("shop-prod-2024-nacos-token-key-7f3a9c1e".to_owned(), Reading::Ascii),
        ("x".repeat(51), Reading::LenientBase64),
        ("x".repeat(69), Reading::LenientBase64),
        ("x".repeat(69), Reading::Ascii),
    ] {
        let token_secrets = vec![TokenSecret::parse(&text).unwrap()];
        let member = Member::with_admin(Config {
            token_secrets,
            ..Config::default()
        })
        .await;
        let bytes = reading.of(&text).unwrap();
        for key in [TokenKey::new(&bytes), TokenKey::sha_256(&bytes)] {
            let token = member.signed_by_nacos(&key, 5);
            assert!(member.identify(&token).await.is_ok(), "{text}");
            member.set_link(Some(&token)).await;
        }
        let own = member.token(FIRST_ADMIN, "top").await;
        assert!(TokenKey::new(&bytes).verify(&own).is_some(), "{text}");
    }
}

#[tokio::test]
async fn a_subscriber_with_the_unsafe_key_keeps_its_scope_and_loses_its_rights_with_the_key() {
    let member = Member::with_unsafe_key().await;
    let token = member.signed_by_nacos(&TokenKey::new(DEFAULT_KEY.as_bytes()), 5);
    member.set_link(Some(&token)).await;
    let by_key = member.as_client(&token).await.unwrap();
    let by_password = member.as_client(&member.token(FIRST_ADMIN, "top").await).await.unwrap();
    member.set_link(None).await;
    assert!(!member.auth.permissions(&by_key.principal).unwrap().is_admin());
    assert!(!member.auth.has_outlived_unsafe_key(&by_key.principal));

    tokio::time::pause();
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    let changes = member.auth.changes();
    member.clock.set_skew_ms(6 * HOUR_MS);
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    assert!(changes.has_changed().unwrap());
    for (caller, has_ended) in [(by_key, true), (by_password, false)] {
        assert_eq!(member.auth.permissions(&caller.principal).is_none(), has_ended);
        assert_eq!(member.auth.has_outlived_unsafe_key(&caller.principal), has_ended);
    }
}

#[tokio::test]
async fn a_node_reports_that_clients_still_need_the_unsafe_key() {
    let member = Member::with_admin(Config::default()).await;
    let token = member.signed_by_nacos(&TokenKey::new(DEFAULT_KEY.as_bytes()), 5);
    member.set_link(Some(&token)).await;
    member.set_link(None).await;
    assert!(member.as_client(&token).await.is_none());
    assert!(crate::metrics::UNSAFE_KEY_MISSED.get() > 0);
}
