//! Logs in to servers with access control, and renews the tokens.

use super::session::Failure;
use crate::client::Client;
use crate::config::Config;
use crate::connect::Tls;
use crate::error::Error;
use crate::servers::{Address, Call, Repeat};
use bytes::Bytes;
use hyper::Method;
use muster_wire::AccessToken;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// Servers hash passwords slowly, and one after the other.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(35);
/// A failed login is not repeated at the same server for this time. Otherwise, each service of a client would cause one.
const PAUSE: Duration = Duration::from_secs(1);

/// Nacos 3 has the first path, and Nacos 2 only the second one.
const LOGINS: [&str; 2] = ["/nacos/v3/auth/user/login", "/nacos/v1/auth/users/login"];

/// How a client proves who it is.
#[derive(Clone)]
pub(super) enum Credentials {
    Password {
        user: String,
        password: String,
    },
    /// An OAuth2 client.
    Client {
        id: String,
        secret: String,
        /// `None`: the servers themselves issue tokens.
        token_url: Option<String>,
    },
}

/// What the latest logins have brought.
#[derive(Default)]
struct State {
    token: Option<AccessToken>,
    /// The latest login, if it has failed: where, when and why.
    failed: Option<(Address, Instant, Failure)>,
}

impl State {
    /// Returns why a login at `server` has just failed.
    fn recent_failure(&self, server: &Address, now: Instant) -> Option<Failure> {
        let (failed, at, failure) = self.failed.as_ref()?;
        (failed == server && now - *at < PAUSE).then(|| failure.clone())
    }
}

/// Logs in when a token is needed, and again before it expires.
pub(super) struct Login {
    credentials: Option<Credentials>,
    tls: Option<Tls>,
    /// Locked during a login, so that requests at the same time cause one.
    state: Mutex<State>,
}

impl Login {
    pub(super) fn new(credentials: Option<Credentials>, tls: Option<Tls>) -> Self {
        Self {
            credentials,
            tls,
            state: Mutex::default(),
        }
    }

    /// Returns a token for `server`, or `None` for a client without credentials.
    ///
    /// `refused` is a token that the server has just refused. It is replaced, unless it is new.
    pub(super) async fn token(&self, server: &Address, refused: Option<&str>) -> Result<Option<Arc<str>>, Failure> {
        let Some(credentials) = &self.credentials else {
            return Ok(None);
        };
        let mut state = self.state.lock().await;
        let now = Instant::now();
        if let Some(token) = state
            .token
            .as_ref()
            .filter(|token| token.is_fresh(now.into_std(), refused))
        {
            return Ok(Some(token.text()));
        }
        let answer = match state.recent_failure(server, now) {
            Some(failure) => Err(failure),
            None => {
                let answer = self.log_in(credentials, server).await;
                let failure = answer.as_ref().err().cloned();
                state.failed = failure.map(|failure| (server.clone(), Instant::now(), failure));
                answer
            }
        };
        match answer {
            Ok(token) => Ok(Some(state.token.insert(token).text())),
            Err(failure) => {
                // The old one is still valid for a while.
                let now = Instant::now().into_std();
                let usable = state.token.as_ref().filter(|token| token.is_valid(now, refused));
                usable.map(|token| Some(token.text())).ok_or(failure)
            }
        }
    }

    async fn log_in(&self, credentials: &Credentials, server: &Address) -> Result<AccessToken, Failure> {
        match credentials {
            Credentials::Password { user, password } => {
                let form = [("username", user.as_str()), ("password", password.as_str())];
                match self.post(server, LOGINS[0], &form).await {
                    Err(Failure::Refused { code: 404 | 501, .. }) => self.post(server, LOGINS[1], &form).await,
                    answer => answer,
                }
            }
            Credentials::Client { id, secret, token_url } => {
                let form = [
                    ("grant_type", "client_credentials"),
                    ("client_id", id.as_str()),
                    ("client_secret", secret.as_str()),
                ];
                let Some(url) = token_url else {
                    return self.post(server, "/oauth/token", &form).await;
                };
                // Without the URL: it can contain a password.
                let wrong = || Failure::Busy("the address for tokens is not a URL".to_owned());
                let (server, path) = Address::of_url(url).ok_or_else(wrong)?;
                self.post(&server, &path, &form).await
            }
        }
    }

    async fn post(&self, server: &Address, path: &str, form: &[(&str, &str)]) -> Result<AccessToken, Failure> {
        let client = http_client(server, self.tls.as_ref(), LOGIN_TIMEOUT);
        let client = client.map_err(|error| Failure::Busy(error.to_string()))?;
        let call = Call {
            method: Method::POST,
            path,
            parameters: &[],
            secrets: form,
            content: Bytes::new(),
            repeat: Repeat::Harmless,
            timeout: LOGIN_TIMEOUT,
        };
        match client.servers.call(call).await {
            Ok(answer) => {
                let issued = AccessToken::parse(&answer.body, Instant::now().into_std());
                // The error must not quote the answer, which contains the token, nor the path, whose query can contain a secret.
                issued.ok_or_else(|| Failure::Busy(format!("{} did not answer with a token", server.text)))
            }
            // 429: too many failed logins.
            Err(Error::Refused { status, message, .. }) if matches!(status, 400..=428 | 430..=499 | 501) => {
                Err(Failure::Refused {
                    code: status.into(),
                    message,
                })
            }
            Err(error) => Err(Failure::Busy(error.to_string())),
        }
    }
}

/// Returns a client for HTTP requests to one server. Paths are without a prefix.
pub(super) fn http_client(server: &Address, tls: Option<&Tls>, timeout: Duration) -> Result<Client, Error> {
    Client::new(&Config {
        servers: vec![server.url()],
        tls: tls.cloned(),
        token: None,
        prefix: String::new(),
        timeout,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    #[test]
    fn a_login_that_has_just_failed_is_not_repeated_at_the_same_server() {
        let (now, failure) = (Instant::now(), Failure::Busy("too many logins".to_owned()));
        let [server, other] = ["a:1", "b:1"].map(|text| Address::parse(text).unwrap());
        let state = State {
            token: None,
            failed: Some((server.clone(), now, failure.clone())),
        };
        assert_eq!(state.recent_failure(&server, now), Some(failure));
        assert_eq!(state.recent_failure(&other, now), None);
        assert_eq!(state.recent_failure(&server, now + PAUSE), None);
    }

    /// Answers one request on each connection. Returns the requests.
    async fn serve(listener: TcpListener, answers: &[(&str, &str)]) -> Vec<String> {
        let mut requests = Vec::new();
        for (status, body) in answers {
            let (mut connection, _) = listener.accept().await.unwrap();
            let mut request = Vec::new();
            while !String::from_utf8_lossy(&request).contains("a%26b") {
                assert!(connection.read_buf(&mut request).await.unwrap() > 0);
            }
            requests.push(String::from_utf8(request).unwrap());
            let length = body.len();
            let answer = format!("HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}");
            connection.write_all(answer.as_bytes()).await.unwrap();
        }
        requests
    }

    #[tokio::test]
    async fn requests_at_the_same_time_cause_one_login_at_the_path_that_the_server_has() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Address::parse(&listener.local_addr().unwrap().to_string()).unwrap();
        let credentials = Credentials::Password {
            user: "ann".to_owned(),
            password: "a&b".to_owned(),
        };
        let login = Login::new(Some(credentials), None);
        let answers = [
            ("404 Not Found", ""),
            ("200 OK", r#"{"accessToken":"t","tokenTtl":18000,"globalAdmin":false}"#),
        ];
        let (first, second, requests) = tokio::join!(
            login.token(&server, None),
            login.token(&server, None),
            serve(listener, &answers)
        );
        assert_eq!(
            (first.unwrap().as_deref(), second.unwrap().as_deref()),
            (Some("t"), Some("t"))
        );
        assert!(
            requests[0].starts_with("POST /nacos/v3/auth/user/login"),
            "{requests:?}"
        );
        assert!(
            requests[1].starts_with("POST /nacos/v1/auth/users/login"),
            "{requests:?}"
        );
        assert!(requests[1].ends_with("username=ann&password=a%26b"), "{requests:?}");
    }
}
