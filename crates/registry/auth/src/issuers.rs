//! External issuers, whose tokens are accepted beside those of this cluster (OpenID Connect).
//!
//! A task reads the public keys of each issuer every few minutes. So a request never waits for an issuer, and its tokens stay valid while
//! it is down. There is one exception: the first token with a new key waits until the keys are read again.

use crate::TokenFault;
use crate::document;
use crate::jwk::{self, Header, IssuerKey};
use crate::jwt::Parts;
use crate::password::sha256;
use bytes::Bytes;
use muster_model::External;
use muster_runtime::Clock;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};

/// How often the keys are read. Spring Security's default.
const READ_EVERY: Duration = Duration::from_secs(300);
/// How soon they are read again after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(10);
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// How often tokens with unknown keys can cause a further read. Anybody can send such tokens.
const ASK_EVERY: Duration = Duration::from_secs(60);
/// How long a request waits for new keys. Nacos clients wait 3 s for an answer.
const WAIT: Duration = Duration::from_secs(2);
/// How long the keys of an issuer are used while it cannot be reached.
const KEPT: Duration = Duration::from_secs(24 * 3_600);
/// How far the clock of an issuer may be ahead, in seconds. Spring Security's default.
const CLOCK_SKEW: u64 = 60;
/// OpenID Connect allows 255 bytes. The names of service accounts in Kubernetes have up to 340.
const SUBJECT_BYTES_MAX: usize = 400;
/// The types of access tokens. Others, such as that of logout tokens, are for other purposes.
const TYPES: [&str; 4] = ["JWT", "application/jwt", "at+jwt", "application/at+jwt"];

/// An external issuer, and what its tokens are worth here.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IssuerConfig {
    /// Its URL, exactly as in its tokens.
    pub url: String,
    /// A token must be for one of them.
    pub audiences: Vec<String>,
    pub roles: Vec<RoleRule>,
    /// The URL or file of its public keys. `None`: where its metadata say.
    pub keys: Option<String>,
    /// A PEM file with the certificates that sign the one of its server. `None`: the public certificate authorities.
    pub authority: Option<PathBuf>,
    /// Lets people sign in to the console at this issuer.
    pub console: Option<ConsoleClient>,
}

/// The console as an OAuth2 client of an issuer.
#[derive(Clone, PartialEq, Eq)]
pub struct ConsoleClient {
    /// How the form to sign in calls the issuer.
    pub name: String,
    pub id: String,
    /// `None` for a public client.
    pub secret: Option<String>,
    /// The URL of the folder of the console in browsers, with a slash at its end.
    pub console_url: String,
    pub scopes: Vec<String>,
    /// Where codes are exchanged. `None`: where the metadata of the issuer say.
    pub token_url: Option<String>,
    /// How long a login lasts.
    pub session_ttl: Duration,
}

/// Without the secret.
impl std::fmt::Debug for ConsoleClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ConsoleClient")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

/// Gives a role to tokens with a claim.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RoleRule {
    claim: String,
    value: String,
    pub(crate) role: String,
}

impl RoleRule {
    /// Parses a rule such as `groups=platform -> ROLE_ADMIN`. `None` if a part is missing.
    pub fn parse(text: &str) -> Option<Self> {
        let (condition, role) = text.rsplit_once("->")?;
        let (claim, value) = condition.split_once('=')?;
        let [claim, value, role] = [claim, value, role].map(|part| part.trim().to_owned());
        let is_complete = !claim.is_empty() && !value.is_empty() && !role.is_empty();
        is_complete.then_some(Self { claim, value, role })
    }

    /// Identifies the rule in the token of a login. Cookies have little room.
    pub(crate) fn id(&self) -> String {
        let Self { claim, value, role } = self;
        sha256(&format!("{claim}={value}->{role}"))[..16].to_owned()
    }

    pub(crate) fn applies(&self, claims: &Value) -> bool {
        match claims.get(&self.claim) {
            // A list of words in one text. Other texts can be chosen by users, such as their full names.
            Some(Value::String(text)) if ["scope", "scp"].contains(&self.claim.as_str()) => {
                text.split(' ').any(|word| word == self.value)
            }
            _ => has_at(claims, &self.claim, &self.value),
        }
    }
}

/// Whether the claim at `path` contains a value. A dot separates two names, or is part of one, as in `kubernetes.io.namespace`.
fn has_at(within: &Value, path: &str, wanted: &str) -> bool {
    if let Value::Array(all) = within {
        return all.iter().any(|one| has_at(one, path, wanted));
    }
    let has_below = |(dot, _): (usize, &str)| {
        let inner = within.get(&path[..dot]);
        inner.is_some_and(|inner| has_at(inner, &path[dot + 1..], wanted))
    };
    within.get(path).is_some_and(|claim| contains(claim, wanted)) || path.match_indices('.').any(has_below)
}

/// Whether a claim is this text, boolean or number, or a list with it.
fn contains(claim: &Value, wanted: &str) -> bool {
    match claim {
        Value::Array(values) => values.iter().any(|value| contains(value, wanted)),
        Value::String(text) => text == wanted,
        Value::Bool(flag) => wanted.parse() == Ok(*flag),
        Value::Number(number) => number.to_string() == wanted,
        Value::Null | Value::Object(_) => false,
    }
}

/// Reads a time in seconds since the epoch. It can have a fraction.
pub(crate) fn seconds(claim: &Value) -> Option<u64> {
    claim.as_u64().or_else(|| claim.as_f64().map(|seconds| seconds as u64))
}

/// Whether the issuer may have signed a token with a key that is not known yet. The new key can have the same id as the old one, or none.
pub(crate) fn may_have_new_key(fault: &TokenFault) -> bool {
    matches!(fault, TokenFault::Key | TokenFault::Signature)
}

/// What an issuer says about itself (RFC 8414).
#[derive(Deserialize)]
pub(crate) struct Metadata {
    issuer: String,
    jwks_uri: String,
    /// All other members.
    #[serde(flatten)]
    pub(crate) rest: Value,
}

/// Whether two URLs have the same scheme, host and port.
pub(crate) fn is_same_server(one: &str, other: &str) -> bool {
    one.split('/').take(3).eq(other.split('/').take(3))
}

#[derive(Default)]
struct Keys {
    /// What they were read from.
    document: Bytes,
    known: Arc<[IssuerKey]>,
    read_at: Option<Instant>,
}

/// The last time when a token with an unknown key made the task read the keys. At first, the task reads them anyway.
#[derive(Default)]
struct LastRefresh {
    at: Option<Instant>,
    /// How often they had been read before.
    reads: u64,
}

/// An external issuer with its public keys.
pub(crate) struct Issuer {
    pub(crate) config: IssuerConfig,
    keys: Mutex<Keys>,
    /// Counts how often the keys were read, also without success.
    reads: watch::Sender<u64>,
    asked: Mutex<LastRefresh>,
    wanted: Notify,
}

impl Issuer {
    pub(crate) fn new(config: IssuerConfig) -> Arc<Self> {
        Arc::new(Self {
            config,
            keys: Mutex::default(),
            reads: watch::Sender::new(0),
            asked: Mutex::default(),
            wanted: Notify::new(),
        })
    }

    pub(crate) fn url(&self) -> &str {
        &self.config.url
    }

    #[cfg(test)]
    pub(crate) fn has_keys(&self) -> bool {
        !self.keys.lock().known.is_empty()
    }

    /// Checks a token that names this issuer. Returns whom it was issued for, and when it expires, in seconds since the epoch.
    /// That time can be in the past.
    pub(crate) fn check(&self, token: &Parts<'_>, claims: &Value, now: u64) -> Result<(External, u64), TokenFault> {
        self.check_for(&self.config.audiences, token, claims, now)
    }

    /// The same for a token that must be for one of these audiences.
    pub(crate) fn check_for(
        &self,
        audiences: &[String],
        token: &Parts<'_>,
        claims: &Value,
        now: u64,
    ) -> Result<(External, u64), TokenFault> {
        let header = access_token_header(token)?;
        // The access tokens of Amazon Cognito name only the client that they were issued to.
        let named = claims.get("aud").unwrap_or(&claims["client_id"]);
        if !audiences.iter().any(|audience| contains(named, audience)) {
            return Err(TokenFault::Audience);
        }
        let subject = subject_of(claims).ok_or(TokenFault::Claims)?;
        let begins = claims.get("nbf").map_or(Some(0), seconds).ok_or(TokenFault::Claims)?;
        let expires = seconds(&claims["exp"]).ok_or(TokenFault::Claims)?;
        if begins > now + CLOCK_SKEW {
            return Err(TokenFault::NotYet);
        }
        let keys = Arc::clone(&self.keys.lock().known);
        jwk::verify(&keys, &header, token)?;
        let external = External {
            issuer: self.url().into(),
            subject: subject.into(),
            roles: self.roles(|rule| rule.applies(claims)).into(),
            session: None,
        };
        Ok((external, expires))
    }

    /// The roles that some of the rules give.
    pub(crate) fn roles(&self, applies: impl Fn(&RoleRule) -> bool) -> Vec<String> {
        let rules = self.config.roles.iter().filter(|rule| applies(rule));
        let mut roles: Vec<_> = rules.map(|rule| rule.role.clone()).collect();
        roles.sort_unstable();
        roles.dedup();
        roles
    }

    /// Makes the task read the keys again because of an unknown one, and waits for it. Does nothing if that happened within the
    /// last minute.
    pub(crate) async fn read_again(&self, now: Instant, deadline: Instant) {
        let mut reads = self.reads.subscribe();
        let before = *reads.borrow_and_update();
        if self.ask(before, now) {
            let until = deadline.min(now + WAIT);
            // Whether there are new keys shows when the token is checked again.
            let _ = tokio::time::timeout_at(until.into(), reads.changed()).await;
        }
    }

    /// Returns whether the keys are being read for somebody who has asked. `reads` is how often they were read.
    fn ask(&self, reads: u64, now: Instant) -> bool {
        let mut asked = self.asked.lock();
        if asked.reads == reads {
            return true;
        }
        if asked.at.is_some_and(|at| now < at + ASK_EVERY) {
            return false;
        }
        *asked = LastRefresh { at: Some(now), reads };
        self.wanted.notify_one();
        true
    }

    /// Reads the keys every few minutes. Counts up `changes` when they change, so that all tokens are verified again.
    pub(crate) async fn follow(self: Arc<Self>, clock: Clock, changes: watch::Sender<u64>) {
        let mut last_error = String::new();
        loop {
            let read = tokio::time::timeout(READ_TIMEOUT, self.read_keys()).await;
            let read = read.unwrap_or_else(|_| Err(format!("no answer within {READ_TIMEOUT:?}").into()));
            let (has_changed, pause) = match read {
                Ok((document, known)) => {
                    last_error.clear();
                    (self.replace_keys(document, known, clock.now()), READ_EVERY)
                }
                Err(error) => {
                    let error = error.to_string();
                    if error != last_error {
                        tracing::warn!(issuer = self.url(), error, "cannot read the keys of an external issuer");
                        last_error = error;
                    }
                    (self.forget_old_keys(clock.now()), RETRY_AFTER)
                }
            };
            if has_changed {
                tracing::info!(issuer = self.url(), "the keys of an external issuer have changed");
                changes.send_modify(|count| *count += 1);
            }
            self.reads.send_modify(|count| *count += 1);
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = self.wanted.notified() => {}
            }
        }
    }

    /// Returns whether the keys are others than before.
    fn replace_keys(&self, document: Bytes, known: Vec<IssuerKey>, now: Instant) -> bool {
        let mut keys = self.keys.lock();
        let has_changed = keys.document != document;
        *keys = Keys {
            document,
            known: known.into(),
            read_at: Some(now),
        };
        has_changed
    }

    /// Forgets keys that were read too long ago: the issuer may have withdrawn them. Returns whether there were any.
    fn forget_old_keys(&self, now: Instant) -> bool {
        let mut keys = self.keys.lock();
        let are_old = keys.read_at.is_some_and(|at| now >= at + KEPT);
        if are_old {
            *keys = Keys::default();
        }
        are_old
    }

    async fn read_keys(&self) -> Result<(Bytes, Vec<IssuerKey>), document::Error> {
        let place = match &self.config.keys {
            Some(place) => place.clone(),
            None => self.find_keys().await?,
        };
        let document = self.read(&place).await?;
        let keys = jwk::parse(&document).map_err(|error| format!("{place}: {error}"))?;
        if keys.is_empty() {
            return Err(format!("{place}: contains no key that can verify tokens").into());
        }
        Ok((document, keys))
    }

    /// Returns the URL of the keys from the metadata of the issuer.
    async fn find_keys(&self) -> Result<String, document::Error> {
        let keys = self.metadata().await?.jwks_uri;
        // Otherwise the issuer could make nodes connect to servers in their network.
        if !is_same_server(&keys, self.url()) {
            return Err(format!("the keys are on another server; if you trust it, set `keys` to {keys}").into());
        }
        Ok(keys)
    }

    pub(crate) async fn metadata(&self) -> Result<Metadata, document::Error> {
        let place = format!("{}/.well-known/openid-configuration", self.url().trim_end_matches('/'));
        let document = self.read(&place).await?;
        let metadata: Metadata = serde_json::from_slice(&document).map_err(|error| format!("{place}: {error}"))?;
        if metadata.issuer != self.url() {
            return Err(format!("{place}: belongs to the issuer {}", metadata.issuer).into());
        }
        Ok(metadata)
    }

    async fn read(&self, place: &str) -> Result<Bytes, document::Error> {
        let read = document::read(place, self.config.authority.as_deref()).await;
        read.map_err(|error| format!("{place}: {error}").into())
    }
}

/// Returns the header, if it is that of an access token whose signature this node can verify.
fn access_token_header(token: &Parts<'_>) -> Result<Header, TokenFault> {
    let header: Header = token.parse_header().ok_or(TokenFault::Kind)?;
    let is_known = |kind: &str| TYPES.iter().any(|known| known.eq_ignore_ascii_case(kind));
    let is_access_token = header.typ.as_deref().is_none_or(is_known);
    if header.crit.is_some() || !is_access_token {
        return Err(TokenFault::Kind);
    }
    if !jwk::ALGORITHMS.contains(&header.alg.as_str()) {
        return Err(TokenFault::Algorithm);
    }
    Ok(header)
}

/// Returns whom a token was issued for, if that can serve as a name.
fn subject_of(claims: &Value) -> Option<&str> {
    // Duende IdentityServer and others leave `sub` out if a client gets a token for itself.
    let claim = ["sub", "client_id", "azp"].iter().find_map(|name| claims.get(name))?;
    let subject = claim.as_str()?;
    let is_name = (1..=SUBJECT_BYTES_MAX).contains(&subject.len()) && !subject.contains(char::is_control);
    is_name.then_some(subject)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    const URL: &str = "https://login.example";

    fn issuer(url: &str) -> Arc<Issuer> {
        Issuer::new(IssuerConfig {
            url: url.to_owned(),
            audiences: Vec::new(),
            roles: Vec::new(),
            keys: None,
            authority: None,
            console: None,
        })
    }

    #[test]
    fn a_rule_finds_its_claim_at_the_top_level_or_nested_in_others() {
        let claims = json!({
            "sub": "system:serviceaccount:shop:orders",
            "groups": ["platform", "shop"],
            "scope": "openid orders",
            "name": "platform shop",
            "realm_access": { "roles": ["admin"] },
            "https://example.com/roles": ["dev"],
            "kubernetes.io": { "namespace": "shop", "serviceaccount": { "name": "orders" } },
            "resource_access": { "shop.api": { "roles": ["buyer"] } },
            "teams": [{ "id": 7 }, { "id": 8 }],
            "email_verified": true,
        });
        let applies = |rule: &str| RoleRule::parse(rule).unwrap().applies(&claims);
        for rule in [
            "groups=shop -> r",
            "sub=system:serviceaccount:shop:orders -> r",
            "scope=orders->r",
            "realm_access.roles=admin -> r",
            "https://example.com/roles = dev -> r",
            "kubernetes.io.namespace=shop -> r",
            "kubernetes.io.serviceaccount.name=orders -> r",
            "resource_access.shop.api.roles=buyer -> r",
            "teams.id=8 -> r",
            "email_verified=true -> r",
        ] {
            assert!(applies(rule), "{rule}");
        }
        for rule in [
            "groups=sho -> r",
            "groups=Shop -> r",
            "name=shop -> r",
            "realm_access=admin -> r",
            "roles=admin -> r",
            "groups.shop=shop -> r",
            "kubernetes.io.namespace=orders -> r",
            "kubernetes.namespace=shop -> r",
            "teams.id=9 -> r",
            "email_verified=false -> r",
            "missing=null -> r",
        ] {
            assert!(!applies(rule), "{rule}");
        }
        for text in [
            "",
            "groups=shop",
            "shop -> r",
            "groups= -> r",
            "=shop -> r",
            "groups=shop ->",
        ] {
            assert_eq!(RoleRule::parse(text), None, "{text}");
        }
    }

    /// Finds the keys of an issuer that answers one request with these metadata.
    async fn find_keys(metadata: impl Fn(&str) -> Value) -> Result<String, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (issuer, body) = (issuer(&url), metadata(&url).to_string());
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut asked = vec![0; 4_096];
            let length = stream.read(&mut asked).await.unwrap();
            assert!(asked[..length].starts_with(b"GET /.well-known/openid-configuration HTTP/1.1"));
            let answer = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            stream.write_all(answer.as_bytes()).await.unwrap();
        };
        let (found, ()) = tokio::join!(issuer.find_keys(), serve);
        found.map_err(|error| error.to_string())
    }

    #[tokio::test]
    async fn the_metadata_of_an_issuer_name_keys_on_the_same_server_only() {
        let same = find_keys(|url| json!({ "issuer": url, "jwks_uri": format!("{url}/keys") })).await;
        assert!(same.unwrap().ends_with("/keys"));
        let elsewhere = find_keys(|url| json!({ "issuer": url, "jwks_uri": "http://10.0.0.1/keys" })).await;
        let error = elsewhere.unwrap_err();
        assert!(error.ends_with("set `keys` to http://10.0.0.1/keys"), "{error}");
        let other = find_keys(|_| json!({ "issuer": "https://b", "jwks_uri": "https://b/keys" })).await;
        let error = other.unwrap_err();
        assert!(error.ends_with("belongs to the issuer https://b"), "{error}");
    }

    #[test]
    fn unknown_keys_cause_one_read_a_minute() {
        let (issuer, now) = (issuer(URL), Clock::system().now());
        assert!(issuer.ask(0, now), "the first read is on its way");
        assert!(issuer.ask(1, now));
        assert!(issuer.ask(1, now), "all wait for the same read");
        let later = now + Duration::from_secs(59);
        assert!((2..1_000).all(|reads| !issuer.ask(reads, later)));
        assert!(issuer.ask(2, now + ASK_EVERY));
    }

    #[test]
    fn the_keys_of_an_issuer_that_is_down_count_for_a_day() {
        let (issuer, now) = (issuer(URL), Clock::system().now());
        assert!(!issuer.forget_old_keys(now));
        assert!(issuer.replace_keys("a".into(), Vec::new(), now));
        assert!(
            !issuer.replace_keys("a".into(), Vec::new(), now),
            "the keys have not changed"
        );
        assert!(!issuer.forget_old_keys(now + KEPT / 2));
        assert!(issuer.forget_old_keys(now + KEPT));
        assert!(issuer.replace_keys("a".into(), Vec::new(), now + KEPT));
    }
}
