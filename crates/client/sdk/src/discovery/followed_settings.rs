//! Settings for calls that operators change in the registry.
//!
//! Those of the service `orders` are in the configuration `orders.calls`, in the group of the service.

use super::service::Service;
use super::watched_configs::Follower;
use muster_calls::{Rule, Settings, WeakServiceClient};
use serde::Deserialize;
use std::num::{NonZeroU32, NonZeroU64, NonZeroUsize};
use std::time::Duration;

/// What follows the name of the service in the id of its configuration.
const SUFFIX: &str = ".calls";

/// What operators can change. Whatever they do not name stays as the program has set it.
#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
struct Changes {
    timeout_ms: Option<NonZeroU64>,
    attempt_timeout_ms: Option<NonZeroU64>,
    hedge_after_ms: Option<NonZeroU64>,
    attempts: Option<NonZeroU32>,
    calls_max: Option<NonZeroUsize>,
    rule: Option<String>,
    /// The name of a profile, or `off`.
    breaker: Option<String>,
}

impl Changes {
    fn apply(self, mut settings: Settings) -> Result<Settings, String> {
        let ms = |count: NonZeroU64| Duration::from_millis(count.get());
        settings.timeout = self.timeout_ms.map_or(settings.timeout, ms);
        settings.attempt_timeout = self.attempt_timeout_ms.map(ms).or(settings.attempt_timeout);
        settings.hedge_after = self.hedge_after_ms.map(ms).or(settings.hedge_after);
        settings.retry.attempts = self.attempts.map_or(settings.retry.attempts, NonZeroU32::get);
        settings.calls_max = self.calls_max.map_or(settings.calls_max, NonZeroUsize::get);
        if let Some(name) = self.rule {
            settings.rule = Rule::named(&name).ok_or_else(|| format!("there is no rule {name:?}"))?;
        }
        if let Some(name) = self.breaker {
            let profile = || Settings::named(&name).ok_or_else(|| format!("there is no breaker {name:?}"));
            settings.breaker = if name == "off" { None } else { profile()?.breaker };
        }
        Ok(settings)
    }
}

/// Returns the settings of a program, changed as `json` says.
fn change(own: &Settings, json: &str) -> Result<Settings, String> {
    let changes: Changes = serde_json::from_str(json).map_err(|error| error.to_string())?;
    changes.apply(own.clone())
}

/// Returns the name of the configuration that has the settings for a service.
pub(super) fn configuration_of(service: &Service) -> Service {
    Service::new(format!("{}{SUFFIX}", service.name())).in_group(service.group())
}

/// A client whose settings operators can change.
pub(super) struct FollowedSettings {
    pub(super) service: Service,
    pub(super) client: WeakServiceClient,
    /// The settings that the program has chosen.
    pub(super) own: Settings,
}

impl Follower for FollowedSettings {
    fn take(&self, json: Option<&str>) {
        let settings = json.map_or_else(|| Ok(self.own.clone()), |json| change(&self.own, json));
        match (self.client.upgrade(), settings) {
            (Some(client), Ok(settings)) => client.configure(settings),
            (Some(_), Err(reason)) => {
                tracing::warn!(service = %self.service, reason, "wrong settings for calls, the present ones stay");
            }
            (None, _) => {}
        }
    }

    fn is_used(&self) -> bool {
        self.client.upgrade().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use muster_calls::{Endpoint, Endpoints, ServiceClient};

    #[test]
    fn operators_change_only_what_they_name() {
        let own = Settings::hystrix();
        let json = r#"{"timeout_ms": 300, "attempts": 1, "rule": "RoundRobinRule", "breaker": "off"}"#;
        let mut expected = own.clone();
        expected.timeout = Duration::from_millis(300);
        expected.retry.attempts = 1;
        expected.rule = Rule::RoundRobin;
        expected.breaker = None;
        assert_eq!(change(&own, json), Ok(expected));
        assert_eq!(change(&own, "{}"), Ok(own));
    }

    #[test]
    fn wrong_settings_are_refused_with_the_reason() {
        for (json, reason) in [
            ("timeout_ms: 5", "expected"),
            (r#"{"timeout": 5}"#, "unknown field `timeout`"),
            (r#"{"timeout_ms": 0}"#, "nonzero"),
            (r#"{"rule": "fastest"}"#, "there is no rule \"fastest\""),
            (r#"{"breaker": "strict"}"#, "there is no breaker \"strict\""),
        ] {
            let error = change(&Settings::default(), json).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[tokio::test]
    async fn a_client_uses_the_settings_of_the_registry_and_its_own_when_they_are_removed() {
        let none: Vec<Endpoint> = Vec::new();
        let client = ServiceClient::new("orders", Endpoints::fixed(none), Settings::default());
        let followed = FollowedSettings {
            service: Service::new("orders"),
            client: client.downgrade(),
            own: Settings::default(),
        };
        for (content, attempts) in [
            (Some(r#"{"attempts": 1}"#), 1),
            (Some("nonsense"), 1),
            (None, Settings::default().retry.attempts),
        ] {
            followed.take(content);
            assert_eq!(client.snapshot().settings.retry.attempts, attempts);
        }
        drop(client);
        assert!(!followed.is_used());
    }
}
