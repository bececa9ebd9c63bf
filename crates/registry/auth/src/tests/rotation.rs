//! New passwords that keep the old logins for a while, and the clients that still use them.

use super::*;
use crate::records::{KeptPasswordRecord, UserRecord};
use crate::{ClientInfo, HttpRequest, LoginState};
use prost::Message;

const HOUR: Duration = Duration::from_secs(3_600);
/// In the generated form, so that checking them takes no time.
const PASSWORDS: [&str; 5] = [
    "muster_0c9e6679f1b34d20a8e5c07d1f6a92b3",
    "muster_1c9e6679f1b34d20a8e5c07d1f6a92b3",
    "muster_2c9e6679f1b34d20a8e5c07d1f6a92b3",
    "muster_3c9e6679f1b34d20a8e5c07d1f6a92b3",
    "muster_4c9e6679f1b34d20a8e5c07d1f6a92b3",
];

impl Member {
    async fn change(&self, password: &str, old_logins: OldLogins) -> Result<(), AccountError> {
        let changed = self
            .auth
            .change_password(&self.admin(), "ann", password, old_logins)
            .await;
        self.settle().await;
        changed
    }

    /// Lets the member notice all changes, and the passwords whose time is over.
    async fn settle(&self) {
        tokio::time::sleep(Duration::from_millis(600)).await;
    }

    async fn pass(&self, time: Duration) {
        let later_ms = self.clock.wall_ms() + time.as_millis() as u64;
        self.clock.set_skew_ms(0);
        self.clock.set_skew_ms((later_ms - self.clock.wall_ms()) as i64);
        self.settle().await;
    }
}

/// A password, and the logins that were made with it since it last ended.
struct Valid {
    password: &'static str,
    /// In minutes. `None` for the current one.
    until: Option<u64>,
    logins: Vec<(String, Principal)>,
}

#[tokio::test(start_paused = true)]
async fn a_password_its_tokens_and_its_streams_are_valid_and_end_together_after_any_changes() {
    for seed in 0..6_u64 {
        let mut state = seed;
        let mut random = |below: u64| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % below
        };
        let member = Member::start(Config::default());
        let anybody = member.request(Caller::anonymous());
        let first = crate::FirstPassword::new(PASSWORDS[0].to_owned());
        member.auth.create_configured_admin(&anybody, &first).await.unwrap();
        member
            .auth
            .create_user(&member.admin(), "ann", PASSWORDS[0])
            .await
            .unwrap();
        let new = |password| Valid {
            password,
            until: None,
            logins: Vec::new(),
        };
        let (mut valid, mut ended) = (vec![new(PASSWORDS[0])], Vec::new());
        for minute in 1..60 {
            member.pass(Duration::from_secs(60)).await;
            ended.extend(valid.extract_if(.., |it| it.until.is_some_and(|until| until <= minute)));
            let password = PASSWORDS[random(5) as usize];
            let same = valid.iter().position(|it| it.password == password);
            let is_current = same.is_some_and(|same| valid[same].until.is_none());
            match random(10) {
                0 => {
                    member.auth.end_old_logins(&member.admin(), "ann").await.unwrap();
                    ended.extend(valid.extract_if(.., |it| it.until.is_some()));
                }
                choice @ 1..=2 => {
                    let old_logins = [OldLogins::End, OldLogins::EndIfChanged][choice as usize - 1];
                    member.change(password, old_logins).await.unwrap();
                    if old_logins == OldLogins::End || !is_current {
                        ended.extend(std::mem::replace(&mut valid, vec![new(password)]));
                    }
                }
                3..=6 => {
                    let minutes = 1 + random(15);
                    let changed = member
                        .change(password, OldLogins::Keep(Duration::from_secs(60 * minutes)))
                        .await;
                    assert_eq!(changed.is_err(), same.is_none() && valid.len() == 4, "seed {seed}");
                    if changed.is_ok() {
                        valid
                            .iter_mut()
                            .for_each(|it| it.until = it.until.or(Some(minute + minutes)));
                        match same {
                            Some(same) => valid[same].until = None,
                            None => valid.push(new(password)),
                        }
                    }
                }
                _ => {}
            }
            member.settle().await;
            for password in PASSWORDS {
                let login = member.auth.login("ann", password, source(), member.deadline()).await;
                let held = valid.iter_mut().find(|it| it.password == password);
                assert_eq!(login.is_ok(), held.is_some(), "seed {seed}, minute {minute}");
                if let (Ok(session), Some(held)) = (login, held.filter(|held| held.logins.len() < 2)) {
                    let stream = member.identify(&session.token).await.unwrap().principal.clone();
                    held.logins.push((session.token, stream));
                }
            }
            for (passwords, is_valid) in [(&valid, true), (&ended, false)] {
                for (token, stream) in passwords.iter().flat_map(|it| &it.logins) {
                    let found = (
                        member.auth.recheck(token).is_some(),
                        member.auth.permissions(stream).is_some(),
                    );
                    assert_eq!(found, (is_valid, is_valid), "seed {seed}, minute {minute}");
                }
            }
        }
    }
}

#[tokio::test]
async fn after_a_restart_a_client_with_the_old_password_renews_its_token_but_cannot_set_a_password() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let before = member.token("ann", "pw").await;
    member.change("new", OldLogins::Keep(HOUR)).await.unwrap();
    let restarted = Member::on(member.persistent.clone(), Config::default(), member.clock.clone());
    assert!(restarted.identify(&before).await.is_ok());
    let renewed = restarted.identify(&restarted.token("ann", "pw").await).await.unwrap();
    let taken_over = restarted
        .auth
        .set_password(&restarted.request(renewed), "ann", "mine")
        .await;
    assert_eq!(taken_over, Err(AccountError::Denied));
    for time in [Duration::ZERO, HOUR * 24 * 31] {
        assert_eq!(
            member.change("x", OldLogins::Keep(time)).await,
            Err(AccountError::BadKeepTime)
        );
    }
}

#[tokio::test]
async fn running_clients_are_listed_with_the_state_of_their_login_until_they_stop() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let ask = async |token: &str, app: &str| {
        let identified = member.identify(token).await;
        let request = HttpRequest {
            kind: crate::ClientKind::Application,
            source: source(),
            received: member.clock.now(),
            describe: &|| ClientInfo::new("", app, ""),
        };
        match identified {
            Ok(caller) => member.auth.note_client(&caller.principal, request),
            Err(_) => member.auth.note_refused_client(Credentials::Token(token), request),
        }
    };
    let listed = |user| {
        let clients = member.auth.running_clients(user).into_iter();
        let mut clients: Vec<_> = clients.map(|it| (it.info.app, it.state)).collect();
        clients.sort_by(|a, b| a.0.cmp(&b.0));
        clients
    };
    let old = member.token("ann", "pw").await;
    ask(&old, "a").await;
    member.change("new", OldLogins::Keep(HOUR)).await.unwrap();
    ask(&member.token("ann", "new").await, "b").await;
    let until_ms = member.auth.old_logins_end_ms("ann").unwrap();
    let both = [
        ("a".to_owned(), LoginState::Old { until_ms }),
        ("b".to_owned(), LoginState::Current),
    ];
    assert_eq!((&listed(Some("ann"))[..], &listed(None)[..]), (&both[..], &both[..1]));

    tokio::time::pause();
    tokio::time::sleep(Duration::from_secs(100)).await;
    member.pass(HOUR).await;
    ask(&old, "a").await;
    assert_eq!(
        listed(Some("ann")),
        [],
        "one has stopped, and the other one may be a script"
    );
    ask(&old, "a").await;
    assert_eq!(listed(None), [("a".to_owned(), LoginState::Ended)]);
}

#[tokio::test]
async fn clients_that_repeat_an_ended_password_lock_out_nobody_behind_their_proxy() {
    let member = Member::with_admin(Config::default()).await;
    member.user("ann").await;
    let refusals = join_all((0..300).map(|_| member.login_error("ann", "ended"))).await;
    assert!(refusals.iter().all(|error| *error == LoginError::Refused));
    assert!(!member.token("ann", "pw").await.is_empty());
    member.change("ended", OldLogins::End).await.unwrap();
    assert!(!member.token("ann", "ended").await.is_empty(), "it is no longer wrong");
}

#[test]
fn the_record_of_a_user_with_a_kept_password_stays_readable() {
    let user = UserRecord::decode(&b"\x08\x09\x12\x03ops\x22\x07\x08\x07\x12\x01h\x18\x63"[..]).unwrap();
    let kept = KeptPasswordRecord {
        set_ms: 7,
        hash: "h".to_owned(),
        until_ms: 99,
    };
    assert_eq!((user.password_set_ms, user.kept), (9, vec![kept]));
}
