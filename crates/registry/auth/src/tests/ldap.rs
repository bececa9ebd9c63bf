//! The users of people, with a directory that does not answer. `tests/integrations/ldap` has the logins at real directories.

use super::*;
use crate::LdapConfig;
use muster_ldap::{Directory, Server};
use std::net::TcpListener;

const ANN: &str = "LDAP_ann";
const OFFLINE_MAX: Duration = Duration::from_secs(60);

/// Returns a member whose directory accepts connections at the listener, and says nothing.
async fn member() -> (Member, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let directory = Directory::new(muster_ldap::Config {
        servers: Vec::from_iter(Server::parse(&format!("ldaps://{}", listener.local_addr().unwrap()))),
        plaintext: false,
        authority: None,
        account: None,
        base_dn: "dc=example".to_owned(),
        user_attribute: "uid".to_owned(),
        filter: None,
        groups: Vec::new(),
        timeout: Duration::from_millis(100),
    });
    let ldap = Some(LdapConfig {
        directory: Arc::new(directory.unwrap()),
        roles: Vec::new(),
        check_every: OFFLINE_MAX / 2,
        offline_max: OFFLINE_MAX,
    });
    let config = Config {
        ldap,
        ..Config::default()
    };
    (Member::with_admin(config).await, listener)
}

impl Member {
    /// Does what follows after the directory has accepted the password of a person. Returns the token.
    async fn enter(&self, others: &[&str], roles: &[&str]) -> Option<String> {
        self.enter_with(b"first", others, roles).await
    }

    async fn enter_with(&self, entry_id: &[u8], others: &[&str], roles: &[&str]) -> Option<String> {
        let owned = |texts: &[&str]| texts.iter().map(|&text| text.to_owned()).collect::<Vec<_>>();
        let (others, keyring, now_ms) = (owned(others), &self.auth.inner.keyring, self.clock.trusted_ms());
        let entered = self
            .auth
            .enter_person(ANN, &others, (entry_id, owned(roles)), source(), self.deadline());
        let password_set_ms = Some(entered.await.unwrap()?);
        keyring.ensure(now_ms, self.deadline()).await.unwrap();
        Some(keyring.signer(now_ms, None).unwrap().sign(&Claims {
            sub: ANN.to_owned(),
            exp: u64::from(u32::MAX),
            password_set_ms,
            jti: "1".to_owned(),
            plain: false,
        }))
    }

    /// Does what follows after a periodic check has asked about the person.
    async fn update(&self, roles: Option<Vec<String>>) {
        let held = self.auth.inner.accounts.user(ANN).unwrap();
        self.auth.update_person(ANN, &held, (b"first", roles)).await.unwrap();
    }

    /// Whether the token is that of an administrator. `None` if it is refused.
    async fn rank(&self, token: &str) -> Option<bool> {
        tokio::task::yield_now().await;
        self.identify(token)
            .await
            .ok()
            .map(|caller| caller.permissions.is_admin())
    }
}

#[tokio::test]
async fn roles_from_groups_and_from_administrators_are_kept_apart() {
    let (member, _directory) = member().await;
    let (auth, admin) = (&member.auth, member.admin());
    auth.add_role(&admin, "dev", ANN).await.unwrap();
    let token = member.enter(&[], &[ADMIN_ROLE]).await.unwrap();
    auth.save_user(&admin, ANN, false, ("", crate::OldLogins::End), &["ops".to_owned()])
        .await
        .unwrap();
    assert_eq!(member.rank(&token).await, Some(true));
    let written = member.persistent.applied_index();
    member.enter(&[], &[ADMIN_ROLE]).await;
    assert_eq!(member.persistent.applied_index(), written);
    assert!(matches!(
        auth.delete_user(&admin, FIRST_ADMIN).await,
        Err(AccountError::LastAdmin(_))
    ));

    member.update(Some(Vec::new())).await;
    assert_eq!(member.rank(&token).await, Some(false));
    auth.remove_role(&admin, "ops", Some(ANN)).await.unwrap();
    assert_eq!(member.rank(&token).await, None);
}

#[tokio::test]
async fn neither_tokens_nor_removed_roles_come_back_with_a_person_who_was_locked() {
    let (member, _directory) = member().await;
    let (auth, admin) = (&member.auth, member.admin());
    auth.import_users(&admin, &[with_password_of_nacos("LDAP_Ann", ADMIN_ROLE)])
        .await
        .unwrap();
    let old = member.enter(&["LDAP_Ann"], &["dev"]).await.unwrap();
    assert_eq!(member.rank(&old).await, Some(true));
    auth.remove_role(&admin, ADMIN_ROLE, Some(ANN)).await.unwrap();
    member.update(None).await;
    assert_eq!(member.rank(&old).await, None);
    let new = member.enter(&["LDAP_Ann"], &["dev"]).await.unwrap();
    assert_eq!([member.rank(&old).await, member.rank(&new).await], [None, Some(false)]);
}

#[tokio::test]
async fn another_person_with_the_name_of_a_former_one_gets_none_of_their_roles() {
    let (member, _directory) = member().await;
    member.auth.add_role(&member.admin(), ADMIN_ROLE, ANN).await.unwrap();
    for (has_ended, entry_id, is_admin) in [
        (false, "a", true),
        (false, "b", true),
        (true, "b", true),
        (true, "c", false),
    ] {
        if has_ended {
            member.update(None).await;
        }
        let token = member.enter_with(entry_id.as_bytes(), &[], &["dev"]).await.unwrap();
        assert_eq!(member.rank(&token).await, Some(is_admin), "{entry_id}");
    }
}

#[tokio::test]
async fn the_periodic_check_records_the_entry_of_a_person_who_has_logged_in_without_an_id() {
    let (member, _directory) = member().await;
    member.auth.add_role(&member.admin(), ADMIN_ROLE, ANN).await.unwrap();
    member.enter_with(b"", &[], &[]).await.unwrap();
    member.update(Some(Vec::new())).await;
    member.update(None).await;
    let token = member.enter_with(b"second", &[], &["dev"]).await.unwrap();
    assert_eq!(member.rank(&token).await, Some(false));
}

#[tokio::test]
async fn only_an_administrator_makes_a_person_a_local_user_and_the_directory_then_has_no_say() {
    let (member, _directory) = member().await;
    let token = member.enter(&[], &["dev"]).await.unwrap();
    let (own, held) = (
        member.identify(&token).await.unwrap(),
        member.auth.inner.accounts.user(ANN),
    );
    let denied = member.auth.set_password(&member.request(own), ANN, "own").await;
    assert_eq!(denied, Err(AccountError::Denied));
    member.auth.set_password(&member.admin(), ANN, "own").await.unwrap();
    let local = member.token(ANN, "own").await;
    assert_eq!(member.enter(&[], &[ADMIN_ROLE]).await, None);
    member
        .auth
        .update_person(ANN, &held.unwrap(), (b"", None))
        .await
        .unwrap();
    assert_eq!(
        [member.rank(&token).await, member.rank(&local).await],
        [None, Some(false)]
    );
}

#[tokio::test(start_paused = true)]
async fn a_member_without_an_answer_of_the_directory_refuses_people_in_the_end_and_never_local_users() {
    let (member, _directory) = member().await;
    let token = member.enter(&[], &["dev"]).await.unwrap();
    assert_eq!(member.login_error("ann", "pw").await, LoginError::DirectoryUnavailable);
    assert_eq!(member.login_error("ann", "").await, LoginError::Refused);
    assert_eq!(member.login_error(FIRST_ADMIN, "wrong").await, LoginError::Refused);
    tokio::time::sleep(OFFLINE_MAX / 2).await;
    let caller = member.identify(&token).await.unwrap();
    tokio::time::sleep(OFFLINE_MAX / 2).await;
    assert_eq!(member.rank(&token).await, None);
    assert!(member.auth.permissions(&caller.principal).is_none());
    assert_eq!(member.rank(&member.token(FIRST_ADMIN, "top").await).await, Some(true));
}

#[tokio::test]
async fn a_member_without_a_directory_refuses_its_people() {
    let (member, _directory) = member().await;
    let token = member.enter(&[], &["dev"]).await.unwrap();
    let without = Member::on(member.persistent.clone(), Config::default(), member.clock.clone());
    assert_eq!(
        [member.rank(&token).await, without.rank(&token).await],
        [Some(false), None]
    );
}

#[test]
fn the_record_of_a_person_of_feature_level_5_stays_readable() {
    let stored = b"\x08\x07\x12\x03ops\x1a\x07\x0a\x03dev\x10\x01";
    let record: crate::records::UserRecord = prost::Message::decode(&stored[..]).unwrap();
    let directory = record.directory.unwrap();
    assert_eq!((record.password_set_ms, record.roles.concat()), (7, "ops".to_owned()));
    assert_eq!(
        (directory.roles.concat(), directory.has_ended),
        ("dev".to_owned(), true)
    );
}
