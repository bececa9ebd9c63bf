//! Logs in to servers with access control, and renews the tokens.

use super::session::Failure;
use crate::client::Client;
use crate::config::Config;
use crate::connect::Tls;
use crate::error::Error;
use crate::servers::{Address, Call, Repeat};
use bytes::Bytes;
use hyper::Method;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// Servers hash passwords slowly, and one after the other.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(35);
/// The part of its lifetime after which a token is replaced.
const RENEWED_AFTER: f64 = 0.8;
/// A token that is refused although it is younger than this is not replaced: a permission is missing, not a login.
const RENEWED_MIN: Duration = Duration::from_secs(10);
/// The lifetime of a token if the server does not tell it.
const DEFAULT_SECONDS: u64 = 300;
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

#[derive(Deserialize)]
struct Issued {
    #[serde(alias = "accessToken")]
    access_token: String,
    #[serde(alias = "tokenTtl")]
    expires_in: Option<u64>,
}

struct Token {
    text: Arc<str>,
    issued: Instant,
    life: Duration,
}

impl Token {
    /// Whether to use the token, and not to log in again.
    fn is_good(&self, now: Instant, refused: Option<&str>) -> bool {
        let age = now - self.issued;
        let is_refused = refused == Some(&*self.text) && age >= RENEWED_MIN;
        age < self.life.mul_f64(RENEWED_AFTER) && !is_refused
    }
}

/// What the latest logins have brought.
#[derive(Default)]
struct State {
    token: Option<Token>,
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
        if let Some(token) = state.token.as_ref().filter(|token| token.is_good(now, refused)) {
            return Ok(Some(token.text.clone()));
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
        let issued = match answer {
            Ok(issued) => issued,
            Err(failure) => {
                // The old one is still valid for a while.
                let valid = state.token.as_ref().filter(|token| token.issued.elapsed() < token.life);
                let usable = valid.filter(|token| refused != Some(&*token.text));
                return usable.map(|token| Some(token.text.clone())).ok_or(failure);
            }
        };
        let text: Arc<str> = issued.access_token.into();
        state.token = Some(Token {
            text: text.clone(),
            issued: Instant::now(),
            life: Duration::from_secs(issued.expires_in.unwrap_or(DEFAULT_SECONDS)),
        });
        Ok(Some(text))
    }

    async fn log_in(&self, credentials: &Credentials, server: &Address) -> Result<Issued, Failure> {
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

    async fn post(&self, server: &Address, path: &str, form: &[(&str, &str)]) -> Result<Issued, Failure> {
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
                let issued = serde_json::from_slice(&answer.body);
                // The error must not quote the answer, which contains the token, nor the path, whose query can contain a secret.
                issued.map_err(|_| Failure::Busy(format!("{} did not answer with a token", server.text)))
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
    fn a_token_is_replaced_before_it_expires_and_after_a_refusal_unless_it_is_new() {
        let now = Instant::now();
        let token = Token {
            text: "a".into(),
            issued: now,
            life: Duration::from_secs(100),
        };
        let is_good = |seconds, refused| token.is_good(now + Duration::from_secs(seconds), refused);
        assert!(is_good(79, None) && !is_good(81, None));
        assert!(is_good(9, Some("a")) && !is_good(11, Some("a")));
        assert!(is_good(11, Some("b")), "another request has replaced it");
    }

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
