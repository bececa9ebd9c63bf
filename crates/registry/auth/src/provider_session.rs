//! The logins of people whom an identity provider has authenticated.
//!
//! The token of such a login is signed by this cluster, and the tokens of the provider are dropped. It names the rules that applied, and
//! not their roles. So a rule that is removed from the settings stops counting, too.

use crate::accounts::is_admin;
use crate::audit::List;
use crate::auth::{Auth, Unknown};
use crate::password::random;
use crate::provider::Provider;
use crate::{AccountError, AuditEvent, LoginError, Outcome, ProviderError, RoleRule, Session, logouts, sealed};
use muster_model::{AuditAction, Caller, External, ExternalSession, Principal};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

/// Browsers drop longer cookies. Enough for more than 100 rules.
const TOKEN_BYTES_MAX: usize = 4_000;
const NAME_CHARS_MAX: usize = 64;

/// What the token of a login says.
#[derive(Serialize, Deserialize)]
struct Claims {
    iss: String,
    sub: String,
    name: String,
    /// The ids of the rules that applied.
    rules: Vec<String>,
    /// When it expires, in seconds since the epoch.
    exp: u64,
    /// Random, so that two logins in the same second can be ended separately.
    jti: String,
}

impl Claims {
    fn token_id(&self, token: &str) -> String {
        logouts::token_id(&format!("{}#{}", self.iss, self.sub), token)
    }

    fn person(&self, roles: Vec<String>, token: &str) -> External {
        External {
            issuer: self.iss.as_str().into(),
            subject: self.sub.as_str().into(),
            roles: roles.into(),
            session: Some(ExternalSession {
                name: self.name.as_str().into(),
                token_id: self.token_id(token).into(),
            }),
        }
    }
}

/// A line of the audit is short, and one long list must not hide the other claims.
const LIST_CHARS_MAX: usize = 80;

/// Names the claims that have arrived, as rules name them. Lists come first and with their values, because groups and roles are lists.
fn claim_names(told: &[Value]) -> String {
    let mut open: Vec<_> = told.iter().map(|claims| (String::new(), claims)).collect();
    let mut found = BTreeSet::new();
    while let Some((path, value)) = open.pop() {
        match value {
            Value::Object(all) => open.extend(all.iter().map(|(name, it)| (format!("{path}.{name}"), it))),
            Value::Array(_) => drop(found.insert((false, format!("{path}={:.LIST_CHARS_MAX$}", value.to_string())))),
            _ => drop(found.insert((true, path))),
        }
    }
    let names: Vec<_> = found.iter().map(|(_, name)| name.trim_start_matches('.')).collect();
    names.join(", ").replace(char::is_control, "")
}

impl Auth {
    pub(crate) fn provider(&self, issuer: &str) -> Option<&Provider> {
        self.inner
            .providers
            .iter()
            .find(|provider| provider.issuer.url() == issuer)
    }

    /// Issues the token for a person. `told` is what the provider says about them, and begins with the claims of the ID token.
    pub(crate) async fn begin_session(
        &self,
        provider: &Provider,
        told: &[Value],
        source: IpAddr,
        deadline: Instant,
    ) -> Result<Session, ProviderError> {
        let text = |name: &str| {
            told.iter()
                .find_map(|claims| claims[name].as_str().filter(|text| !text.is_empty()))
        };
        let name = ["preferred_username", "email", "name", "sub"]
            .into_iter()
            .find_map(text);
        let name = name
            .unwrap_or_default()
            .chars()
            .filter(|character| !character.is_control());
        let rules = provider.issuer.config.roles.iter();
        let rules = rules.filter(|rule| told.iter().any(|claims| rule.applies(claims)));
        let (now_ms, ttl) = (self.inner.clock.trusted_ms(), provider.client.session_ttl);
        let claims = Claims {
            iss: provider.issuer.url().to_owned(),
            sub: text("sub").unwrap_or_default().to_owned(),
            name: name.take(NAME_CHARS_MAX).collect(),
            rules: rules.map(RoleRule::id).collect(),
            exp: now_ms / 1_000 + ttl.as_secs(),
            jti: hex::encode(random::<8>()),
        };
        let Some(external) = self.person(&claims, "") else {
            self.record(AuditEvent {
                principal: Principal::External(Arc::new(claims.person(Vec::new(), ""))),
                source: Some(source),
                action: AuditAction::LogIn.to_string(),
                resource: format!("no role rule applies to the claims {}", claim_names(told)),
                outcome: Outcome::Refused,
            });
            return Err(ProviderError::NoRole);
        };
        self.inner
            .seal_keys
            .ensure(now_ms, deadline)
            .await
            .map_err(LoginError::NoKey)?;
        let token = sealed::seal(&self.seal_key().ok_or(LoginError::Busy)?, &sealed::SESSION, &claims);
        if token.len() > TOKEN_BYTES_MAX {
            return Err(ProviderError::TooManyRules);
        }
        let is_admin = is_admin(&external.roles);
        self.record_person(external, source, AuditAction::LogIn);
        Ok(Session {
            user: claims.name,
            token,
            ttl,
            is_admin,
        })
    }

    /// Returns the person with the roles that the settings give now. `None` if they give none.
    fn person(&self, claims: &Claims, token: &str) -> Option<External> {
        let issuer = &self.provider(&claims.iss)?.issuer;
        let roles = issuer.roles(|rule| claims.rules.contains(&rule.id()));
        (!roles.is_empty()).then(|| claims.person(roles, token))
    }

    /// Returns the sender of the token of a login, and when it expires, in seconds since the epoch.
    pub(crate) fn provider_session(&self, token: &str) -> Result<(Arc<Caller>, u64), Unknown> {
        let Some(claims) = self.open::<Claims>(&sealed::SESSION, token) else {
            // The first login creates the key, maybe just now on another member.
            let may_lag = !self.inner.providers.is_empty() && self.seal_key().is_none();
            return Err(if may_lag { Unknown::Newer } else { Unknown::Refused });
        };
        let principal = Principal::External(Arc::new(self.person(&claims, token).ok_or(Unknown::Refused)?));
        let permissions = self.permissions(&principal).ok_or(Unknown::Refused)?;
        Ok((Arc::new(Caller { principal, permissions }), claims.exp))
    }

    /// Ends a login at a provider on all members. Does nothing if it has ended, or if the token is of another kind.
    ///
    /// # Errors
    /// [`AccountError`]. The token stays valid then.
    pub async fn end_provider_session(
        &self,
        token: &str,
        source: IpAddr,
        deadline: Instant,
    ) -> Result<(), AccountError> {
        let Some(claims) = self.open::<Claims>(&sealed::SESSION, token) else {
            return Ok(());
        };
        let (accounts, now) = (&self.inner.accounts, self.inner.clock.trusted_ms() / 1_000);
        let token_id = claims.token_id(token);
        if claims.exp < now || accounts.is_logged_out(&token_id) {
            return Ok(());
        }
        accounts.log_out(&token_id, claims.exp, now, deadline).await?;
        if let Some(external) = self.person(&claims, token) {
            self.record_person(external, source, AuditAction::LogOut);
        }
        Ok(())
    }

    fn record_person(&self, external: External, source: IpAddr, action: AuditAction) {
        let event = AuditEvent {
            principal: Principal::External(Arc::new(external)),
            source: Some(source),
            action: action.to_string(),
            resource: "web console".to_owned(),
            outcome: Outcome::Done,
        };
        self.record_in(List::Sessions, event);
    }
}
