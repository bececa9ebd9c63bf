//! The passwords for other sites and for a linked Nacos outlast the keys that have encrypted them.

use super::*;
use crate::records::SEAL_KEYS;
use crate::table;
use muster_persistent::{Transaction, Write};

const RECORDS: [&str; 2] = ["site/sources", "link/nacos"];
const YEAR_MS: i64 = 365 * 24 * HOUR_MS;

impl Member {
    async fn put(&self, key: &str, value: Vec<u8>) {
        let (key, value) = (key.to_owned(), Some(value.into()));
        let transaction = Transaction {
            conditions: Vec::new(),
            writes: vec![Write { key, value }],
        };
        self.persistent.transact(transaction, self.deadline()).await.unwrap();
    }

    async fn with_passwords(config: Config) -> Self {
        let member = Self::with_admin(config).await;
        for record in RECORDS {
            let encrypted = member.auth.encrypt(record, "secret", member.deadline()).await.unwrap();
            let json = serde_json::json!({ "id": u64::MAX, "login": ["ann", encrypted] });
            member.put(record, json.to_string().into()).await;
        }
        member
    }

    fn has_passwords(&self) -> [bool; 2] {
        RECORDS.map(|record| {
            let json: serde_json::Value =
                serde_json::from_slice(&self.persistent.value(record).unwrap().value).unwrap();
            assert!(json["id"] == u64::MAX && json["login"][0] == "ann", "{json}");
            self.auth.decrypt(record, json["login"][1].as_str().unwrap()).as_deref() == Some("secret")
        })
    }

    /// The same data, started again after this time.
    fn restarted(&self, after_ms: i64, config: Config) -> Self {
        let clock = Clock::manual(self.clock.wall_ms() + after_ms as u64);
        Self::on(self.persistent.clone(), config, clock)
    }
}

#[tokio::test]
async fn a_folder_that_was_stopped_after_a_rotation_has_its_passwords_a_year_later() {
    let member = Member::with_passwords(Config::default()).await;
    // The rotation of the previous release writes only the key.
    let (keys, now_ms) = (&member.auth.inner.seal_keys, member.clock.wall_ms());
    let rotated = table::change(&member.persistent, member.deadline(), |draft| {
        keys.rotate(draft, false, now_ms)
    });
    rotated.await.unwrap();
    let later = member.restarted(YEAR_MS, Config::default());
    assert_eq!(later.has_passwords(), [true; 2]);
    let for_tokens = later.auth.inner.seal_keys.all(later.clock.wall_ms());
    assert_eq!(for_tokens.count(), 1, "the old key verifies no token");
}

#[tokio::test]
async fn a_rotation_that_deletes_keys_loses_no_password() {
    for ends_others in [false, true] {
        let mut member = Member::with_passwords(Config::default()).await;
        for _ in 0..2 {
            member = member.restarted(YEAR_MS, Config::default());
            member.auth.rotate_key(&member.admin(), ends_others).await.unwrap();
            assert_eq!(member.has_passwords(), [true; 2], "{ends_others}");
        }
        assert!(member.persistent.value(&format!("{SEAL_KEYS}1")).is_none());
    }
}

#[tokio::test]
async fn a_restore_of_the_keys_of_another_cluster_loses_no_password_even_if_it_is_interrupted() {
    for is_interrupted in [false, true] {
        let member = Member::with_passwords(Config::default()).await;
        let other = Member::with_passwords(Config::default()).await;
        let (name, (overwritten, was_overwritten)) = (format!("{SEAL_KEYS}1"), tokio::sync::oneshot::channel());
        let restore = async {
            member
                .put(&name, other.persistent.value(&name).unwrap().value.to_vec())
                .await;
            if is_interrupted {
                overwritten.send(()).unwrap();
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            restored = member.auth.keeping_secrets(restore, member.deadline()) => restored.unwrap(),
            Ok(()) = was_overwritten => {}
        }
        assert_eq!(member.restarted(0, Config::default()).has_passwords(), [true; 2]);
        assert_eq!(member.persistent.value("site/kept-keys").is_some(), is_interrupted);
    }
}

#[tokio::test]
async fn a_password_that_was_renewed_with_the_first_configured_secret_needs_no_other() {
    let with_secrets = |bytes: &[u8]| {
        let secret = |byte: &u8| TokenSecret::parse(&STANDARD.encode([*byte; 32])).unwrap();
        Config {
            token_secrets: bytes.iter().map(secret).collect(),
            ..Config::default()
        }
    };
    let member = Member::with_passwords(with_secrets(b"a"))
        .await
        .restarted(0, with_secrets(b"ba"));
    let revision = || member.persistent.value(RECORDS[1]).unwrap().revision;
    member.auth.renew_secrets(RECORDS[1], member.deadline()).await.unwrap();
    assert_eq!(member.restarted(0, with_secrets(b"b")).has_passwords(), [false, true]);
    let renewed = revision();
    member.auth.renew_secrets(RECORDS[1], member.deadline()).await.unwrap();
    assert_eq!(revision(), renewed, "a current password is not written again");
}
