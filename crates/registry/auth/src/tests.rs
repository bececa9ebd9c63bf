//! Access control over the real replicated state, without Raft.

mod issuers;
mod ldap;
mod nacos_tokens;
mod oauth;
mod providers;
mod rotation;
mod stored_secrets;

use crate::token::{Claims, TokenKey};
use crate::{
    ADMIN_ROLE, AccountError, Auth, Config, Credentials, FIRST_ADMIN, Grant, ImportedUser, LoginError, Mode, NO_TOKEN,
    OldLogins, Outcome, Request, TokenSecret,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt;
use futures_util::future::join_all;
use muster_model::{Access, Action, Caller, ChangeSink, Principal, Resource, ServiceKey, Trace};
use muster_persistent::Persistent;
use muster_persistent::testing::InstantGroup;
use muster_runtime::{Clock, HybridClock, Shutdown, Tasks};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

const HOUR_MS: i64 = 3_600_000;

struct Nobody;

impl ChangeSink for Nobody {
    fn changed(&self, _service: &ServiceKey, _trace: Trace) {}
    fn deleted(&self, _service: &ServiceKey) {}
}

/// A member of a cluster. Several members can share one replicated state.
struct Member {
    auth: Auth,
    clock: Clock,
    persistent: Persistent,
}

impl Member {
    fn start(config: Config) -> Self {
        // This time is the start of a minute. Failed logins are counted per minute, and the count must not restart during a test.
        let clock = Clock::manual(1_800_000_000_000);
        let (persistent, _group) = InstantGroup::open(HybridClock::new(clock.clone()), Arc::new(Nobody));
        Self::on(persistent, config, clock)
    }

    fn on(persistent: Persistent, config: Config, clock: Clock) -> Self {
        let tasks = Tasks::new(Shutdown::new());
        let auth = Auth::start(config, persistent.clone(), clock.clone(), &tasks).unwrap();
        Self {
            auth,
            clock,
            persistent,
        }
    }

    /// A member whose administrator has the password `top`.
    async fn with_admin(config: Config) -> Self {
        let member = Self::start(config);
        let request = member.request(Caller::anonymous());
        member
            .auth
            .create_configured_admin(&request, &crate::FirstPassword::new("top".to_owned()))
            .await
            .unwrap();
        member
    }

    /// A member in the mode `open` that shares the replicated state of this one.
    fn in_mode_open(&self) -> Self {
        let config = Config {
            mode: Mode::Open,
            ..Config::default()
        };
        Self::on(self.persistent.clone(), config, self.clock.clone())
    }

    fn request(&self, caller: impl Into<Arc<Caller>>) -> Request {
        Request {
            caller: caller.into(),
            source: source(),
            deadline: self.deadline(),
        }
    }

    fn deadline(&self) -> Instant {
        self.clock.now() + Duration::from_secs(30)
    }

    /// A request of the administrator.
    fn admin(&self) -> Request {
        let principal = Principal::User(FIRST_ADMIN.into());
        let permissions = self.auth.permissions(&principal).unwrap();
        self.request(Caller { principal, permissions })
    }

    async fn token(&self, user: &str, password: &str) -> String {
        self.auth
            .login(user, password, source(), self.deadline())
            .await
            .map(|session| session.token)
            .unwrap()
    }

    async fn login_error(&self, user: &str, password: &str) -> LoginError {
        let login = self.auth.login(user, password, source(), self.deadline()).await;
        login.map(|_| ()).unwrap_err()
    }

    async fn identify(&self, token: &str) -> Result<Arc<Caller>, LoginError> {
        self.auth
            .identify(Credentials::Token(token), source(), self.deadline())
            .await
    }

    /// Creates a user with a role of the same name.
    async fn user(&self, name: &str) {
        self.auth.create_user(&self.admin(), name, "pw").await.unwrap();
        self.auth.add_role(&self.admin(), name, name).await.unwrap();
    }
}

fn source() -> IpAddr {
    [10, 0, 0, 1].into()
}

fn grant(role: &str, resource: &str, action: &str) -> Grant {
    Grant {
        role: role.to_owned(),
        resource: resource.to_owned(),
        action: action.to_owned(),
    }
}

fn may_write(caller: &Caller) -> bool {
    let namespace = muster_model::NamespaceId::public();
    caller.allows(Access::Naming(Action::Write), Resource::Namespace(&namespace))
}

#[tokio::test]
async fn a_login_gives_a_token_with_the_permissions_of_the_user() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let token = member.token("ann", "pw").await;
    let caller = member.identify(&token).await.unwrap();
    assert_eq!(caller.principal.user(), Some("ann"));
    assert!(!may_write(&caller));

    let mut changes = member.auth.changes();
    changes.mark_unchanged();
    member
        .auth
        .add_permission(&member.admin(), &grant("ann", "public:*:*", "w"))
        .await
        .unwrap();
    changes.changed().await.unwrap();
    assert!(may_write(&member.identify(&token).await.unwrap()));

    member
        .auth
        .remove_role(&member.admin(), "ann", Some("ann"))
        .await
        .unwrap();
    changes.changed().await.unwrap();
    assert!(!may_write(&member.identify(&token).await.unwrap()));
}

#[tokio::test]
async fn a_member_knows_whether_the_administrator_still_has_the_first_password() {
    let (first, wait) = (crate::FirstPassword::new("top".to_owned()), Duration::from_secs(120));
    let empty = Member::start(Config::default());
    assert_eq!(empty.auth.has_first_password(&first, wait).await, Some(false));
    let member = Member::with_admin(Config::default()).await;
    assert_eq!(member.auth.has_first_password(&first, wait).await, Some(true));
    for (password, is_first) in [("new", false), ("top", true)] {
        let auth = &member.auth;
        auth.set_password(&member.admin(), FIRST_ADMIN, password).await.unwrap();
        assert_eq!(auth.has_first_password(&first, wait).await, Some(is_first));
    }
    let (auth, keep) = (&member.auth, OldLogins::Keep(Duration::from_secs(3_600)));
    auth.change_password(&member.admin(), FIRST_ADMIN, "new", keep)
        .await
        .unwrap();
    assert_eq!(
        auth.has_first_password(&first, wait).await,
        Some(true),
        "it still logs in"
    );
}

#[tokio::test]
async fn a_new_password_or_a_deletion_ends_all_tokens_on_all_members() {
    let member = Member::with_admin(Config::default()).await;
    let other = Member::on(member.persistent.clone(), Config::default(), member.clock.clone());
    member.user("ann").await;
    let old = member.token("ann", "pw").await;
    assert!(other.identify(&old).await.is_ok());

    let mut changes = other.auth.changes();
    changes.mark_unchanged();
    member.auth.set_password(&member.admin(), "ann", "new").await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(other.identify(&old).await.unwrap_err(), LoginError::TokenInvalid);
    assert!(other.auth.recheck(&old).is_none());
    assert_eq!(other.login_error("ann", "pw").await, LoginError::Refused);

    let new = other.token("ann", "new").await;
    assert!(member.identify(&new).await.is_ok());
    changes.mark_unchanged();
    member.auth.delete_user(&member.admin(), "ann").await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(other.identify(&new).await.unwrap_err(), LoginError::TokenInvalid);
}

#[tokio::test]
async fn a_new_password_ends_the_rights_of_streams_that_were_opened_with_the_old_one() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let rights = |stream: &Caller| member.auth.permissions(&stream.principal);
    let old = member.identify(&member.token("ann", "pw").await).await.unwrap();
    assert!(rights(&old).is_some());
    member.auth.set_password(&member.admin(), "ann", "new").await.unwrap();
    assert_eq!(rights(&old), None);
    let new = member.identify(&member.token("ann", "new").await).await.unwrap();
    assert!(rights(&new).is_some());
}

#[tokio::test]
async fn a_logout_ends_one_login_on_all_members_and_no_other() {
    let member = Member::with_admin(Config::default()).await;
    let other = Member::on(member.persistent.clone(), Config::default(), member.clock.clone());
    let (ended, kept) = (
        member.token(FIRST_ADMIN, "top").await,
        member.token(FIRST_ADMIN, "top").await,
    );
    let stream = other.identify(&ended).await.unwrap();
    assert!(other.auth.permissions(&stream.principal).is_some());
    let mut changes = other.auth.changes();
    changes.mark_unchanged();
    member.auth.log_out(&ended, member.deadline()).await.unwrap();
    changes.changed().await.unwrap();
    assert_eq!(other.identify(&ended).await.unwrap_err(), LoginError::TokenInvalid);
    assert_eq!(
        other.auth.permissions(&stream.principal),
        None,
        "the permissions of open streams end, too"
    );
    let kept = other.identify(&kept).await.unwrap();
    assert!(other.auth.permissions(&kept.principal).is_some());
    // A second logout and an invalid token are no errors.
    for token in [ended.as_str(), "x"] {
        member.auth.log_out(token, member.deadline()).await.unwrap();
    }
    assert_eq!(member.persistent.count("auth/ended-login/"), 1);
}

/// The clock of another member can be five minutes behind.
#[tokio::test]
async fn an_ended_login_is_remembered_for_five_minutes_after_it_would_have_expired() {
    let member = Member::with_admin(Config::default()).await;
    for (later_ms, remembered) in [(0, 1), (5 * HOUR_MS + 240_000, 2), (5 * HOUR_MS + 360_000, 2)] {
        member.clock.set_skew_ms(later_ms);
        let token = member.token(FIRST_ADMIN, "top").await;
        member.auth.log_out(&token, member.deadline()).await.unwrap();
        assert_eq!(member.persistent.count("auth/ended-login/"), remembered);
    }
}

#[tokio::test]
async fn a_login_with_a_password_that_is_replaced_meanwhile_is_invalid() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let (auth, deadline) = (&member.auth, member.deadline());
    let new = crate::rotation::NewPassword::ending(crate::password::hash("new"), member.clock.wall_ms());
    // The login waits for the thread that compares the password. Meanwhile the other future sets a new one.
    let (_, set) = tokio::join!(
        auth.login("ann", "pw", source(), deadline),
        auth.inner.accounts.edit_user("ann", Some(new), None, deadline),
    );
    set.unwrap();
    assert_eq!(member.login_error("ann", "pw").await, LoginError::Refused);
    assert!(!member.token("ann", "new").await.is_empty());
}

#[tokio::test]
async fn an_expired_token_is_refused_and_does_not_end_an_open_stream() {
    let member = Member::with_admin(Config::default()).await;
    let token = member.token(FIRST_ADMIN, "top").await;
    member.clock.set_skew_ms(5 * HOUR_MS - 10_000);
    assert!(member.identify(&token).await.is_ok());
    member.clock.set_skew_ms(5 * HOUR_MS + 10_000);
    assert_eq!(member.identify(&token).await.unwrap_err(), LoginError::TokenExpired);
    assert!(member.auth.recheck(&token).is_some());
}

#[tokio::test]
async fn a_clock_that_is_wrong_for_some_seconds_neither_ends_a_login_nor_prolongs_it() {
    let member = Member::with_admin(Config::default()).await;
    // Simulates another member with the same time.
    member.clock.compare(member.clock.wall_ms());
    let before = member.token(FIRST_ADMIN, "top").await;
    member.clock.jump_to_skew_ms(10 * 365 * 24 * HOUR_MS);
    let meanwhile = member.token(FIRST_ADMIN, "top").await;
    for token in [&before, &meanwhile] {
        assert!(member.identify(token).await.is_ok());
    }
    member.clock.set_skew_ms(5 * HOUR_MS + 10_000);
    for token in [&before, &meanwhile] {
        assert_eq!(member.identify(token).await.unwrap_err(), LoginError::TokenExpired);
    }
}

#[tokio::test]
async fn tokens_stay_valid_while_the_key_changes() {
    let member = Member::with_admin(Config::default()).await;
    let first = member.token(FIRST_ADMIN, "top").await;
    member.auth.rotate_key(&member.admin(), false).await.unwrap();
    let same_key = member.token(FIRST_ADMIN, "top").await;
    member.clock.set_skew_ms(11_000);
    let new_key = member.token(FIRST_ADMIN, "top").await;
    for token in [&first, &same_key, &new_key] {
        assert!(member.identify(token).await.is_ok());
    }
    // The old key is deleted by the first change after its last token has expired.
    member.clock.set_skew_ms(5 * HOUR_MS + 11_000);
    member.auth.rotate_key(&member.admin(), false).await.unwrap();
    assert_eq!(member.persistent.count("auth/key/"), 2);
}

#[tokio::test]
async fn the_number_of_keys_is_limited() {
    let member = Member::with_admin(Config::default()).await;
    let mut rotations = 0;
    while member.auth.rotate_key(&member.admin(), false).await.is_ok() {
        rotations += 1;
        assert!(rotations < 20);
    }
}

#[tokio::test]
async fn tokens_of_nacos_servers_are_accepted_with_their_key() {
    let secret = |byte: u8| TokenSecret::parse(&STANDARD.encode([byte; 32])).unwrap();
    let config = Config {
        token_secrets: vec![secret(1)],
        ..Config::default()
    };
    let member = Member::with_admin(config).await;
    let token = member.token(FIRST_ADMIN, "top").await;
    assert!(
        token.starts_with("eyJhbGciOiJIUzI1NiJ9."),
        "Nacos compares this part of the token"
    );

    let sharing = |config| Member::on(member.persistent.clone(), config, member.clock.clone());
    let changed = Config {
        token_secrets: vec![secret(2), secret(1)],
        ..Config::default()
    };
    assert!(sharing(changed).identify(&token).await.is_ok());
    let forgotten = Config {
        token_secrets: vec![secret(2)],
        ..Config::default()
    };
    assert_eq!(
        sharing(forgotten).identify(&token).await.unwrap_err(),
        LoginError::TokenInvalid
    );
}

#[tokio::test]
async fn a_token_of_nacos_from_before_the_import_works_until_the_password_changes() {
    let config = Config {
        token_secrets: vec![TokenSecret::parse(&STANDARD.encode([1; 32])).unwrap()],
        ..Config::default()
    };
    let member = Member::with_admin(config).await;
    let ann = ImportedUser {
        name: "ann".to_owned(),
        password_hash: "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu".to_owned(),
        roles: Vec::new(),
    };
    member.auth.import_users(&member.admin(), &[ann]).await.unwrap();
    let admin = member.admin();
    for user in ["ann", FIRST_ADMIN] {
        let token = TokenKey::new(&[1; 32]).sign(&Claims {
            sub: user.to_owned(),
            exp: member.clock.wall_ms() / 1_000 + 600,
            password_set_ms: None,
            jti: String::new(),
            plain: false,
        });
        assert!(member.identify(&token).await.is_ok(), "{user}");
        member.auth.set_password(&admin, user, "another").await.unwrap();
        assert_eq!(member.identify(&token).await.unwrap_err(), LoginError::TokenInvalid);
    }
}

#[tokio::test]
async fn an_unknown_user_and_a_wrong_password_look_the_same() {
    let member = Member::with_admin(Config::default()).await;
    let generated = "muster_7c9e6679f1b34d20a8e5c07d1f6a92b3";
    let created = member.auth.create_user(&member.admin(), "orders", generated).await;
    created.unwrap();
    let long = "x".repeat(5_000);
    for (user, password) in [
        (FIRST_ADMIN, "wrong"),
        (FIRST_ADMIN, &long),
        ("nobody", "top"),
        ("", ""),
        // A generated password is compared within microseconds.
        ("orders", "wrong"),
    ] {
        let begun = member.clock.now();
        assert_eq!(member.login_error(user, password).await, LoginError::Refused, "{user}");
        let took = member.clock.now() - begun;
        assert!(took >= Duration::from_millis(250), "{user}: {took:?}");
    }
}

#[tokio::test]
async fn an_address_that_guesses_passwords_has_to_wait_and_others_can_log_in() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let guesses: Vec<_> = (0..100).map(|guess| format!("guess {guess}")).collect();
    let mut limited = 0;
    for chunk in guesses.chunks(25) {
        let logins = chunk.iter().map(|guess| {
            let (auth, guess, deadline) = (member.auth.clone(), guess.clone(), member.deadline());
            async move {
                auth.login("ann", &guess, [10, 0, 0, 9].into(), deadline)
                    .await
                    .map(|_| ())
            }
        });
        for answer in join_all(logins).await {
            limited += usize::from(matches!(answer, Err(LoginError::TooManyAttempts { .. })));
        }
    }
    assert!(limited >= 25, "{limited}");
    let refused = member.auth.audit(100, |entry| entry.event.outcome == Outcome::Refused);
    assert_eq!(refused.len(), 2, "one event for wrong passwords, and one for the limit");
    assert!(!member.token("ann", "pw").await.is_empty());
}

/// Keeps all threads for hashing busy until the result is dropped.
async fn block_hashing(auth: &Auth) -> impl Sized {
    let gate = Arc::new(tokio::sync::Mutex::new(()));
    let (closed, mut blockers) = (gate.clone().lock_owned().await, Vec::new());
    for _ in 0..std::thread::available_parallelism().unwrap().get() {
        let gate = gate.clone();
        let wait = move || drop(gate.blocking_lock());
        let mut blocker = Box::pin(auth.inner.hashing.run(Duration::MAX, wait));
        assert!((&mut blocker).now_or_never().is_none());
        blockers.push(blocker);
    }
    (closed, blockers)
}

#[tokio::test]
async fn the_instances_of_a_service_do_not_wait_for_passwords_that_came_after_their_first_login() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let auth = &member.auth;
    let login = || {
        let mut login = Box::pin(auth.login("ann", "pw", source(), member.deadline()));
        assert!((&mut login).now_or_never().is_none());
        login
    };
    let earlier_passwords = block_hashing(auth).await;
    let first = login();
    let _later_passwords = block_hashing(auth).await;
    let second = login();
    drop(earlier_passwords);
    assert!(first.await.is_ok() && second.await.is_ok());
}

#[tokio::test]
async fn logins_without_an_answer_count_as_failures_only_if_they_guess() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let (auth, patient, guessing) = (&member.auth, [10, 0, 0, 8].into(), [10, 0, 0, 9].into());
    let blocked = block_hashing(auth).await;
    let (guesses, mut waiting): (Vec<_>, _) = ((0..100).map(|guess| format!("guess {guess}")).collect(), Vec::new());
    for guess in &guesses {
        assert!(
            auth.login("ann", "pw", patient, member.deadline())
                .now_or_never()
                .is_none()
        );
        let mut login = Box::pin(auth.login("ann", guess, guessing, member.deadline()));
        let _ = (&mut login).now_or_never();
        waiting.push(login);
    }
    assert!(auth.must_wait("ann", patient).is_none());
    assert!(auth.must_wait("ann", guessing).is_some());
    drop(blocked);
}

#[tokio::test]
async fn failed_logins_at_the_same_address_do_not_keep_out_a_service_with_a_generated_password() {
    let member = Member::with_admin(Config::default()).await;
    let generated = "muster_7c9e6679f1b34d20a8e5c07d1f6a92b3";
    for (name, password) in [("orders", generated), ("ann", "pw")] {
        let created = member.auth.create_user(&member.admin(), name, password).await;
        created.unwrap();
    }
    let guesses: Vec<_> = (0..60).map(|guess| format!("guess {guess}")).collect();
    join_all(guesses.iter().map(|guess| member.login_error("orders", guess))).await;
    let limited = member.login_error("ann", "pw").await;
    assert!(matches!(limited, LoginError::TooManyAttempts { .. }), "{limited}");
    assert!(!member.token("orders", generated).await.is_empty());
}

#[tokio::test]
async fn a_known_password_passes_the_limit_beside_an_old_one_but_cannot_be_guessed() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let (auth, source) = (&member.auth, [10, 0, 0, 9].into());
    let now_ms = auth.inner.clock.trusted_ms();
    (0..50).for_each(|_| auth.inner.attempts.failed("ann", source, now_ms));
    let login = async |password: &str| auth.login("ann", password, source, member.deadline()).await;
    member.token("ann", "pw").await;
    for _ in 0..30 {
        assert!(login("the old one").await.is_err());
    }
    assert!(login("pw").await.is_ok());
    for guess in 0..10 {
        assert!(login(&format!("guess {guess}")).await.is_err());
    }
    assert!(matches!(login("pw").await, Err(LoginError::TooManyAttempts { .. })));
    assert!(!member.token("ann", "pw").await.is_empty(), "at another address");
}

#[test]
fn an_imported_default_password_logs_in_under_no_spelling() {
    let hash = "$2a$10$EuWPZHzz32dJN7jexM34MOeYirDdFAZm2kuWj7VEOJhhZkDrxfvUu".to_owned();
    let valid = [crate::rotation::ValidPassword { set_ms: 1, hash }];
    for sent in ["nacos", "nacos\0nacos"] {
        assert_eq!(crate::rotation::find(sent, &valid), None, "{sent:?}");
    }
}

#[tokio::test]
async fn an_imported_password_works_and_gets_a_new_hash() {
    let member = Member::with_admin(Config::default()).await;
    let old = "$2a$10$EuWPZHzz32dJN7jexM34MO.YqvKl0E06Ee7Vss7mpfkmizoI1hLvO";
    let imported = |name: &str, roles: &[&str]| ImportedUser {
        name: name.to_owned(),
        password_hash: old.to_owned(),
        roles: roles.iter().map(|role| (*role).to_owned()).collect(),
    };
    let users = [imported("ann", &["dev"]), imported(FIRST_ADMIN, &[])];
    let existing = member.auth.import_users(&member.admin(), &users).await.unwrap();
    assert_eq!(existing, [FIRST_ADMIN]);
    let token = member.token("ann", "U*U").await;
    let hash = || member.auth.inner.accounts.password_hash("ann").unwrap();
    let rehashed = async {
        while hash() == old {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), rehashed).await.unwrap();
    assert!(hash().starts_with("$argon2id$"));
    assert!(
        member.identify(&token).await.is_ok(),
        "the same password keeps its tokens"
    );
    assert_eq!(member.login_error(FIRST_ADMIN, "U*U").await, LoginError::Refused);
}

#[tokio::test]
async fn the_first_administrator_is_created_once_and_only_at_the_node() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("bootstrap-token");
    let member = Member::start(Config {
        bootstrap_file: Some(path.clone()),
        ..Config::default()
    });
    let other = Member::on(
        member.persistent.clone(),
        member.auth.inner.config.clone(),
        member.clock.clone(),
    );
    let offering = other.auth.offer_bootstrap_token();
    tokio::pin!(offering);
    let written = async {
        while std::fs::read_to_string(&path).unwrap_or_default().is_empty() {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        () = written => {}
        () = &mut offering => panic!("there is no administrator"),
    }
    let written = std::fs::metadata(&path).unwrap();
    assert_eq!(
        std::os::unix::fs::PermissionsExt::mode(&written.permissions()) & 0o777,
        0o600
    );
    let token = std::fs::read_to_string(&path).unwrap();

    let request = member.request(Caller::anonymous());
    let create = |token| member.auth.create_first_admin(&request, None, token);
    for wrong in [None, Some(""), Some("wrong")] {
        assert_eq!(create(wrong).await, Err(AccountError::NoBootstrapToken));
    }
    let (one, two) = tokio::join!(create(Some(&token)), create(Some(&token)));
    let (created, refused) = if one.is_ok() { (one, two) } else { (two, one) };
    assert!(
        matches!(refused, Err(AccountError::AdminExists | AccountError::NoBootstrapToken)),
        "{refused:?}"
    );
    offering.await;
    assert!(!path.exists());
    let login = member.token(FIRST_ADMIN, &created.unwrap()).await;
    assert!(member.identify(&login).await.unwrap().permissions.is_admin());
    assert_eq!(create(None).await, Err(AccountError::AdminExists));
    let refused = member.auth.audit(100, |entry| entry.event.outcome != Outcome::Done);
    assert_eq!(refused.len(), 1, "{refused:?}");
}

#[tokio::test]
async fn a_secret_in_the_data_folder_replaces_a_lost_password() {
    let folder = tempfile::tempdir().unwrap();
    let member = Member::with_admin(Config {
        bootstrap_file: Some(folder.path().join("bootstrap-token")),
        ..Config::default()
    })
    .await;
    member.user("ann").await;
    let request = member.request(Caller::anonymous());
    let recover = |secret| member.auth.create_first_admin(&request, Some("new"), secret);
    let secret = "5".repeat(64);
    assert_eq!(recover(Some(&secret)).await, Err(AccountError::AdminExists));
    for (held, sent) in [("", ""), ("short", "short"), (&secret, "wrong")] {
        std::fs::write(folder.path().join("recovery-token"), held).unwrap();
        assert_eq!(recover(Some(sent)).await, Err(AccountError::AdminExists), "{held}");
    }
    assert_eq!(recover(Some(&secret)).await.as_deref(), Ok("new"));
    assert_eq!(member.login_error(FIRST_ADMIN, "top").await, LoginError::Refused);
    let token = member.token(FIRST_ADMIN, "new").await;
    assert!(member.identify(&token).await.unwrap().permissions.is_admin());
    assert!(
        !member.token("ann", "pw").await.is_empty(),
        "other users keep their passwords"
    );
}

#[tokio::test]
async fn only_administrators_change_accounts_in_every_mode() {
    for mode in [Mode::Open, Mode::Observe, Mode::Enforced] {
        let member = Member::with_admin(Config {
            mode,
            ..Config::default()
        })
        .await;
        member.user("ann").await;
        member.user("ben").await;
        member
            .auth
            .add_permission(&member.admin(), &grant("ann", "cluster", "rw"))
            .await
            .unwrap();
        let ann = member.identify(&member.token("ann", "pw").await).await.unwrap();
        for caller in [Arc::new(Caller::anonymous()), ann.clone()] {
            let request = member.request(caller);
            let (auth, denied) = (&member.auth, Err(AccountError::Denied));
            assert_eq!(auth.create_user(&request, "eve", "pw").await, denied);
            assert_eq!(auth.set_password(&request, "ben", "x").await, denied);
            assert_eq!(
                auth.save_user(&request, "ben", false, ("x", OldLogins::End), &[]).await,
                denied
            );
            assert_eq!(auth.delete_user(&request, "ben").await, denied);
            assert_eq!(auth.add_role(&request, ADMIN_ROLE, "ann").await, denied);
            assert_eq!(auth.remove_role(&request, "ben", None).await, denied);
            assert_eq!(
                auth.add_permission(&request, &grant("ann", "*:*:*", "rw")).await,
                denied
            );
            assert_eq!(
                auth.remove_permission(&request, &grant("ann", "cluster", "rw")).await,
                denied
            );
            assert_eq!(auth.set_permissions(&request, "ann", &[]).await, denied);
            assert_eq!(auth.rotate_key(&request, false).await, denied);
            assert_eq!(auth.import_users(&request, &[]).await.map(drop), denied);
            assert_eq!(auth.users(&request).map(drop), denied);
            assert_eq!(auth.grants(&request).map(drop), denied);
        }
        let own = member.auth.set_password(&member.request(ann), "ann", "new").await;
        assert_eq!(own, Ok(()), "users change their own password");
    }
}

#[tokio::test]
async fn one_administrator_always_remains() {
    let member = Member::with_admin(Config::default()).await;
    let (auth, admin) = (&member.auth, member.admin());
    let last = Err(AccountError::LastAdmin(FIRST_ADMIN.to_owned()));
    assert_eq!(auth.delete_user(&admin, FIRST_ADMIN).await, last);
    assert_eq!(auth.remove_role(&admin, ADMIN_ROLE, Some(FIRST_ADMIN)).await, last);
    assert_eq!(
        auth.remove_role(&admin, ADMIN_ROLE, None).await,
        Err(AccountError::AdminRole)
    );
    member.user("ann").await;
    auth.add_role(&admin, ADMIN_ROLE, "ann").await.unwrap();
    let (one, two) = tokio::join!(auth.delete_user(&admin, FIRST_ADMIN), auth.delete_user(&admin, "ann"));
    assert_eq!(usize::from(one.is_ok()) + usize::from(two.is_ok()), 1);
}

#[tokio::test]
async fn bad_accounts_are_refused_by_name() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let (auth, admin) = (&member.auth, member.admin());
    for name in ["", " ann", "a\nb", &"x".repeat(300)] {
        assert_eq!(
            auth.create_user(&admin, name, "pw").await,
            Err(AccountError::BadName("user")),
            "{name}"
        );
        assert_eq!(
            auth.add_role(&admin, name, "ann").await,
            Err(AccountError::BadName("role")),
            "{name}"
        );
    }
    assert_eq!(
        auth.create_user(&admin, "ben", "").await,
        Err(AccountError::BadPassword)
    );
    assert_eq!(
        auth.create_user(&admin, "ann", "pw").await,
        Err(AccountError::UserExists("ann".to_owned()))
    );
    assert_eq!(
        auth.set_password(&admin, "ben", "pw").await,
        Err(AccountError::UserNotFound("ben".to_owned()))
    );
    assert_eq!(
        auth.add_role(&admin, "dev", "ben").await,
        Err(AccountError::UserNotFound("ben".to_owned()))
    );
    assert!(matches!(
        auth.add_role(&admin, "ann", "ann").await,
        Err(AccountError::HasRole { .. })
    ));
    let unknown_role = auth.add_permission(&admin, &grant("dev", "*:*:*", "r")).await;
    assert_eq!(unknown_role, Err(AccountError::RoleNotFound("dev".to_owned())));
    for (resource, action) in [(".*", "r"), ("*:*:*", "x")] {
        let refused = auth.add_permission(&admin, &grant("ann", resource, action)).await;
        assert!(
            matches!(refused, Err(AccountError::Permission(_))),
            "{resource} {action}"
        );
    }
}

#[tokio::test]
async fn a_user_or_a_role_is_saved_as_a_whole_or_not_at_all() {
    let member = Member::with_admin(Config::default()).await;
    let (auth, admin) = (&member.auth, member.admin());
    let (roles, wrong) = (["dev".to_owned()], ["dev".to_owned(), " ".to_owned()]);
    let refused = auth
        .save_user(&admin, "ann", true, ("pw", OldLogins::End), &wrong)
        .await;
    assert_eq!(refused, Err(AccountError::BadName("role")));
    assert_eq!(auth.users(&admin).unwrap().len(), 1);
    auth.save_user(&admin, "ann", true, ("pw", OldLogins::End), &roles)
        .await
        .unwrap();
    assert_eq!(auth.users(&admin).unwrap()[0].roles, roles);
    let refused = auth
        .save_user(&admin, FIRST_ADMIN, false, ("other", OldLogins::End), &roles)
        .await;
    assert_eq!(refused, Err(AccountError::LastAdmin(FIRST_ADMIN.to_owned())));
    assert!(
        !member.token(FIRST_ADMIN, "top").await.is_empty(),
        "the password stays, too"
    );

    let granted = [grant("dev", "public:*:*", "rw"), grant("dev", "dev:*:*", "r")];
    auth.set_permissions(&admin, "dev", &granted).await.unwrap();
    let wrong = [grant("dev", "test:*:*", "r"), grant("dev", ".*", "r")];
    assert!(auth.set_permissions(&admin, "dev", &wrong).await.is_err());
    assert_eq!(auth.grants(&admin).unwrap(), granted);
    auth.set_permissions(&admin, "dev", &granted[1..]).await.unwrap();
    assert_eq!(auth.grants(&admin).unwrap(), granted[1..]);
}

#[tokio::test]
async fn a_resource_is_listed_as_it_was_written_and_any_spelling_removes_the_permission() {
    let member = Member::with_admin(Config::default()).await;
    member.user("dev").await;
    let (auth, admin) = (&member.auth, member.admin());
    let (short, long) = (grant("dev", "dev:*", "rw"), grant("dev", "dev:*:*", "wr"));
    for spelling in [&short, &long] {
        auth.add_permission(&admin, spelling).await.unwrap();
    }
    assert_eq!(auth.grants(&admin).unwrap(), [short]);
    auth.remove_permission(&admin, &long).await.unwrap();
    assert!(auth.grants(&admin).unwrap().is_empty());
}

#[tokio::test]
async fn deleting_a_role_also_deletes_its_permissions() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let (auth, admin) = (&member.auth, member.admin());
    auth.add_permission(&admin, &grant("ann", "*:*:*", "rw")).await.unwrap();
    auth.remove_role(&admin, "ann", None).await.unwrap();
    auth.add_role(&admin, "ann", "ann").await.unwrap();
    assert_eq!(auth.grants(&admin).unwrap(), []);
}

#[tokio::test]
async fn clients_with_any_password_start_while_access_control_is_off() {
    for mode in [Mode::Open, Mode::Observe] {
        let member = Member::with_admin(Config {
            mode,
            ..Config::default()
        })
        .await;
        assert_eq!(member.token("nacos-client", "nacos").await, NO_TOKEN);
        let caller = member
            .auth
            .caller(Credentials::Token(NO_TOKEN), source(), member.deadline())
            .await
            .unwrap();
        assert_eq!(caller.permissions.is_admin(), mode == Mode::Open);
        assert!(member.identify(NO_TOKEN).await.is_err());
    }
}

#[tokio::test]
async fn in_the_mode_open_only_a_call_that_meets_a_protection_checks_its_login() {
    let enforcing = Member::with_admin(Config::default()).await;
    enforcing.user("ann").await;
    let member = enforcing.in_mode_open();
    let (auth, deadline) = (&member.auth, member.deadline());
    assert!(!auth.hides_logins_from_protections());
    let key = format!("{}*:*:config/*", muster_persistent::PROTECTIONS);
    let protection = muster_persistent::Transaction::put_if(key, None, "{}".into());
    member.persistent.transact(protection, deadline).await.unwrap();
    assert!(auth.hides_logins_from_protections() && !enforcing.auth.hides_logins_from_protections());

    let login = |password| Credentials::Password { user: "ann", password };
    for (credentials, user) in [
        (login("pw"), Some("ann")),
        (login("wrong"), None),
        (Credentials::None, None),
    ] {
        let at_once = auth.known_caller(&crate::LastToken::default(), credentials).unwrap();
        assert_eq!(at_once.principal, Principal::Anonymous);
        let caller = auth.caller_at_protection(credentials, source(), deadline).await;
        assert_eq!(caller.principal.user(), user);
        assert!(may_write(&caller));
    }
}

#[tokio::test]
async fn a_wrong_password_in_any_request_is_an_event() {
    for (mode, outcome) in [(Mode::Enforced, Outcome::Refused), (Mode::Observe, Outcome::Observed)] {
        let member = Member::with_admin(Config {
            mode,
            ..Config::default()
        })
        .await;
        let wrong = Credentials::Password {
            user: FIRST_ADMIN,
            password: "wrong",
        };
        let caller = member.auth.caller(wrong, source(), member.deadline()).await;
        assert_eq!(caller.is_err(), mode == Mode::Enforced);
        let newest = member.auth.audit(1, |_| true).remove(0).event;
        assert_eq!(newest.principal, Principal::User(FIRST_ADMIN.into()));
        assert_eq!(newest.outcome, outcome);
    }
}

#[tokio::test]
async fn a_forged_token_is_an_event_and_an_expired_one_is_not() {
    let member = Member::with_admin(Config::default()).await;
    let expired = member.token(FIRST_ADMIN, "top").await;
    member.clock.set_skew_ms(5 * HOUR_MS + 10_000);
    for token in [expired.as_str(), "forged"] {
        let caller = member
            .auth
            .caller(Credentials::Token(token), source(), member.deadline());
        assert!(caller.await.is_err());
    }
    let refused = member.auth.audit(10, |entry| entry.event.outcome == Outcome::Refused);
    let seen: Vec<_> = refused.iter().map(|entry| entry.event.resource.clone()).collect();
    assert_eq!(seen, [LoginError::TokenInvalid.to_string()]);
}

#[tokio::test]
async fn events_name_who_did_what_and_no_secret() {
    let member = Member::with_admin(Config::default()).await;
    member
        .auth
        .create_user(&member.admin(), "ann", "hunter2")
        .await
        .unwrap();
    assert_eq!(member.login_error("hunter2", "hunter2").await, LoginError::Refused);
    let refused = member
        .auth
        .create_user(&member.request(Caller::anonymous()), "eve", "hunter2")
        .await;
    assert!(refused.is_err());
    assert!(member.auth.users(&member.request(Caller::anonymous())).is_err());
    let events = member.auth.audit(10, |_| true);
    let seen: Vec<_> = events
        .iter()
        .map(|entry| {
            format!(
                "{} {} {} {}",
                entry.event.principal,
                entry.event.action,
                entry.event.resource,
                entry.event.outcome.as_str()
            )
        })
        .collect();
    assert_eq!(
        seen,
        [
            "anonymous list users  refused",
            "anonymous create user eve refused",
            "anonymous log in unknown user or wrong password refused",
            "user:nacos create user ann done",
            "anonymous create first administrator nacos done",
        ]
    );
}

fn with_password_of_nacos(name: &str, role: &str) -> ImportedUser {
    ImportedUser {
        name: name.to_owned(),
        password_hash: bcrypt::hash("nacos", 4).unwrap(),
        roles: vec![role.to_owned()],
    }
}

#[tokio::test]
async fn an_ldap_row_of_nacos_keeps_its_roles_and_is_no_login() {
    let member = Member::with_admin(Config::default()).await;
    let (auth, admin) = (&member.auth, member.admin());
    let row = with_password_of_nacos("LDAP_alice", ADMIN_ROLE);
    let is_refused = async |user: &str| {
        let login = auth.login(user, "nacos", admin.source, admin.deadline).await;
        matches!(login, Err(LoginError::Refused))
    };
    auth.import_users(&admin, std::slice::from_ref(&row)).await.unwrap();
    assert!(is_refused(&row.name).await);
    auth.import_change(&admin, &row, true).await.unwrap();
    assert!(is_refused(&row.name).await);
    assert_eq!(auth.inner.accounts.user(&row.name).unwrap().roles, [ADMIN_ROLE]);
    let last = auth.delete_user(&admin, FIRST_ADMIN).await;
    assert_eq!(last, Err(AccountError::LastAdmin(FIRST_ADMIN.to_owned())));

    // As release 0.3.0 has copied it.
    let copied = auth
        .inner
        .accounts
        .create_user("LDAP_bob", row.password_hash, &[], 1, admin.deadline);
    copied.await.unwrap();
    assert!(!auth.has_password("LDAP_bob") && is_refused("LDAP_bob").await);
    auth.set_password(&admin, "LDAP_bob", "own").await.unwrap();
    assert!(member.identify(&member.token("LDAP_bob", "own").await).await.is_ok());
}

#[tokio::test]
async fn a_token_that_an_earlier_release_has_issued_for_an_ldap_row_ends() {
    let member = Member::with_admin(Config::default()).await;
    let (accounts, admin) = (&member.auth.inner.accounts, member.admin());
    member.auth.create_user(&admin, "LDAP_sync", "own").await.unwrap();
    let of_own_password = member.token("LDAP_sync", "own").await;
    let rehashed = crate::password::hash("nacos");
    accounts
        .create_user("LDAP_alice", rehashed, &[], 1, admin.deadline)
        .await
        .unwrap();
    let key = member
        .auth
        .inner
        .keyring
        .signer(member.clock.trusted_ms(), None)
        .unwrap();
    let token = key.sign(&Claims {
        sub: "LDAP_alice".to_owned(),
        exp: u64::from(u32::MAX),
        password_set_ms: Some(1),
        jti: "1".to_owned(),
        plain: false,
    });
    let mut changes = member.auth.changes();
    let ended = async {
        while member.identify(&token).await.is_ok() {
            changes.changed().await.unwrap();
        }
    };
    tokio::time::timeout(Duration::from_secs(60), ended).await.unwrap();
    assert!(!member.auth.has_password("LDAP_alice"));
    assert!(member.identify(&of_own_password).await.is_ok());
}

#[test]
fn only_a_login_has_the_default_password() {
    assert!(with_password_of_nacos("ann", "dev").has_default_password());
    assert!(!with_password_of_nacos("LDAP_ann", "dev").has_default_password());
}
