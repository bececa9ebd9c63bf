//! The running clients of this member, and whether their logins are current, old or ended.
//!
//! A client with a connection can be silent for hours, so the gRPC server is asked for those. HTTP clients are known by their requests.
//! Each use of a login counts, at any API and through any token, because the end of the login would refuse it.

use crate::auth::Auth;
use crate::client_table::{ClientInfo, ClientKind, ConnectedClients, HttpRequest, PlainConnection};
use crate::oauth::bearer;
use crate::{AccessClaims, Credentials, Mode, logouts, metrics};
use muster_model::{Login, Principal};
use muster_runtime::TaskKind;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// An HTTP client whose login has ended is listed after this many refusals. A command or a script ends at the first one.
const REFUSALS_MIN: u64 = 2;
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The metrics are updated at every tenth look, and after each change of an account.
const LOOKS_PER_COUNT: u64 = 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoginState {
    Current,
    /// It is from an old password, which ends at this time.
    Old {
        until_ms: u64,
    },
    /// Its requests are refused, and it gets no pushes.
    Ended,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RunningClient {
    pub user: Arc<str>,
    pub state: LoginState,
    pub kind: ClientKind,
    pub info: ClientInfo,
}

impl Auth {
    /// Lists these clients among the running ones from now on.
    pub fn watch_connections(&self, connected: Weak<dyn ConnectedClients>) {
        // A node has one gRPC server.
        let _ = self.inner.running.connected.set(connected);
    }

    pub fn connections_without_tls(&self) -> Vec<PlainConnection> {
        let connected = self.inner.running.connected.get().and_then(Weak::upgrade);
        connected.map(|all| all.without_tls()).unwrap_or_default()
    }

    /// Notes that the sender of an HTTP request is a running client.
    pub fn note_client(&self, sender: &Principal, request: HttpRequest<'_>) {
        self.inner.running.note(sender, request, false);
    }

    /// Notes that an OAuth2 token is refreshed, or checked for another server.
    pub fn note_token_use(&self, claims: &AccessClaims, source: IpAddr) {
        let request = HttpRequest {
            kind: ClientKind::Tool,
            source,
            received: self.inner.clock.now(),
            describe: &|| ClientInfo::new(&source.to_string(), &claims.client_id, "OAuth2"),
        };
        self.note_client(&Principal::Bearer(Arc::new(bearer(claims))), request);
    }

    /// As [`Auth::note_client`], for a request whose credentials were refused.
    pub fn note_refused_client(&self, credentials: Credentials<'_>, request: HttpRequest<'_>) {
        // A person who types two commands with an ended login is no reason for an alert.
        if request.kind == ClientKind::Application
            && let Some(login) = self.ended_login(credentials)
        {
            self.inner.running.note(&Principal::Login(login), request, true);
        }
    }

    /// Returns the login behind credentials that were valid once and have been ended. A password is recognized only if this process has
    /// accepted it before.
    pub fn ended_login(&self, credentials: Credentials<'_>) -> Option<Arc<Login>> {
        let login = match credentials {
            Credentials::None => return None,
            Credentials::Token(token) => {
                let claims = self.inner.keyring.verify(token, self.inner.clock.trusted_ms())?;
                Login {
                    token_id: logouts::token_id(&claims.sub, token).into(),
                    // A token of Nacos does not say.
                    password_set_ms: claims.password_set_ms?,
                    is_plain: claims.plain,
                    user: claims.sub.into(),
                }
            }
            Credentials::Password { user, password } => Login {
                password_set_ms: *self.inner.passwords.pin().get(&self.proof(user, password))?,
                user: user.into(),
                token_id: "".into(),
                is_plain: false,
            },
        };
        (self.state_of(&login) == LoginState::Ended).then(|| Arc::new(login))
    }

    fn state_of(&self, login: &Login) -> LoginState {
        let accounts = &self.inner.accounts;
        let user = accounts.active_user(&login.user);
        let Some(user) = user.filter(|_| !accounts.is_logged_out(&login.token_id)) else {
            return LoginState::Ended;
        };
        if user.password_set_ms == login.password_set_ms {
            return LoginState::Current;
        }
        let kept = accounts.kept(&user).find(|kept| kept.set_ms == login.password_set_ms);
        kept.map_or(LoginState::Ended, |kept| LoginState::Old {
            until_ms: kept.until_ms,
        })
    }

    /// Returns the running clients of a user at this member. Without a user, returns those of all users whose logins are not current.
    pub fn running_clients(&self, user: Option<&str>) -> Vec<RunningClient> {
        let (running, now) = (&self.inner.running, self.inner.clock.now());
        let is_wanted = |login: &Login| match user {
            Some(user) => *login.user == *user,
            None => self.state_of(login) != LoginState::Current,
        };
        let listed = |login: &Login, kind, info| RunningClient {
            user: Arc::clone(&login.user),
            state: self.state_of(login),
            kind,
            info,
        };
        let connected = running.connected.get().and_then(Weak::upgrade);
        let connected = connected.map(|all| all.with_login(&is_wanted)).unwrap_or_default();
        let mut clients: Vec<_> = connected
            .into_iter()
            .map(|(login, info)| listed(&login, ClientKind::Application, info))
            .collect();
        for client in running.of_http.pin().values() {
            if running.runs(client, now) && is_wanted(&client.login) {
                let found = listed(&client.login, client.kind(), client.info.clone());
                let goes_on = client.refusals.load(Ordering::Relaxed) >= REFUSALS_MIN;
                if found.state != LoginState::Ended || goes_on {
                    clients.push(found);
                }
            }
        }
        clients
    }

    /// Starts the task that ends old passwords in time, forgets clients that have stopped, and updates the metrics.
    pub(crate) fn follow_logins(&self) {
        let auth = self.clone();
        let following = async move {
            let mut counted_at = 0;
            for look in 1_u64.. {
                auth.inner.clock.tick(LOOK_EVERY).await;
                auth.notice_ended_passwords();
                let changes = *auth.inner.changes.borrow();
                if std::mem::replace(&mut counted_at, changes) != changes || look.is_multiple_of(LOOKS_PER_COUNT) {
                    let (running, now) = (&auth.inner.running, auth.inner.clock.now());
                    running.of_http.pin().retain(|_, client| running.runs(client, now));
                    auth.count_clients();
                }
            }
        };
        let tasks = &self.inner.tasks;
        tasks.spawn_until_shutdown("logins", TaskKind::Critical, following);
    }

    fn count_clients(&self) {
        // In the other modes, the end of a login costs a client nothing.
        if self.mode() != Mode::Enforced {
            return;
        }
        let (mut ends_ms, mut ended) = (Vec::new(), 0);
        for client in self.running_clients(None) {
            match client.state {
                _ if client.kind == ClientKind::Rotator => {}
                LoginState::Old { until_ms } => ends_ms.push(until_ms),
                LoginState::Ended => ended += 1,
                LoginState::Current => {}
            }
        }
        metrics::CLIENTS.with_label_values(&["ended"]).set(ended);
        metrics::CLIENTS.with_label_values(&["old"]).set(ends_ms.len() as i64);
        metrics::OLD_LOGINS_END.set((ends_ms.into_iter().min().unwrap_or(0) / 1_000) as i64);
    }
}
