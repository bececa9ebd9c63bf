//! The cluster-wide switches, which operators change at run time.
//!
//! Some switches of Nacos have no effect here. They are checked, kept and shown, because scripts that set up a Nacos cluster set
//! them and stop at an error. An unknown switch is refused, to which Nacos answers `ok`.

use crate::switch_values::{number, status, truth, without_effect};
use crate::{Components, Error};
use arc_swap::ArcSwap;
use muster_ephemeral::Rules;
use muster_model::{BeatTimings, SiteRule};
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The values of all switches. The defaults are Nacos's.
#[derive(Clone, PartialEq, Debug)]
pub struct Switches {
    /// `clientBeatInterval`: beat interval of clients that do not set their own.
    pub client_beat_interval: Duration,
    /// `lightBeatEnabled`: clients may send beats without the instance.
    pub light_beat: bool,
    /// `removalHoldPercent`: see [`Rules::hold_percent`].
    pub removal_hold_percent: u8,
    /// `balanceConnections`: members with too many gRPC clients ask some to move.
    pub balance_connections: bool,
    /// `check`: when off, no instance is probed, and none is marked unhealthy or removed because it does not beat.
    pub health_check: bool,
    /// `sites`: the rule of services that select none.
    pub sites: SiteRule,
    /// `pushEnabled`.
    pub push: bool,
    /// `defaultInstanceEphemeral`: the kind of a registration that does not say which.
    pub default_ephemeral: bool,
    /// `pushCacheMillis`: poll interval of clients that receive pushes.
    pub push_cache_ms: u64,
    /// `defaultCacheMillis`: poll interval of all other clients.
    pub default_cache_ms: u64,
    /// `healthCheckTimes`: number of equal probe results in a row that change the health of an instance.
    pub check_times: u32,
    /// `overriddenServerStatus`.
    pub server_status: Option<String>,
    /// The switches that have no effect and are set, as members of Nacos's switch object.
    pub without_effect: BTreeMap<&'static str, Value>,
    /// The entries that are not at their default, as an operator set them.
    pub set: BTreeMap<String, String>,
}

impl Default for Switches {
    fn default() -> Self {
        Self {
            client_beat_interval: BeatTimings::default().interval,
            light_beat: true,
            removal_hold_percent: Rules::default().hold_percent,
            balance_connections: true,
            health_check: true,
            sites: SiteRule::default(),
            push: true,
            default_ephemeral: true,
            push_cache_ms: 10_000,
            default_cache_ms: 3_000,
            check_times: 3,
            server_status: None,
            without_effect: BTreeMap::new(),
            set: BTreeMap::new(),
        }
    }
}

/// The longest value in bytes.
const VALUE_BYTES_MAX: usize = 4_096;

/// Nacos 3 has a second name for `check`.
fn canonical(entry: &str) -> &str {
    match entry {
        "healthCheckEnabled" => "check",
        _ => entry,
    }
}

impl Switches {
    /// The entries that have an effect.
    pub const WITH_EFFECT: [&str; 12] = [
        "balanceConnections",
        "check",
        "clientBeatInterval",
        "defaultCacheMillis",
        "defaultInstanceEphemeral",
        "healthCheckTimes",
        "lightBeatEnabled",
        "overriddenServerStatus",
        "pushCacheMillis",
        "pushEnabled",
        "removalHoldPercent",
        "sites",
    ];

    /// Sets one entry.
    ///
    /// # Errors
    /// A description of what is wrong with the entry or its value.
    fn put(&mut self, entry: &str, value: &str) -> Result<(), String> {
        match entry {
            "clientBeatInterval" => {
                // At most the default beat timeout, so that a client that beats on time is never marked unhealthy.
                let timeout_ms = BeatTimings::default().timeout.as_millis() as u64;
                self.client_beat_interval = Duration::from_millis(number(value, 100, timeout_ms)?);
            }
            "lightBeatEnabled" => self.light_beat = truth(value)?,
            "removalHoldPercent" => self.removal_hold_percent = number(value, 0, 100)? as u8,
            "balanceConnections" => self.balance_connections = truth(value)?,
            "sites" => self.sites = SiteRule::parse(value).ok_or("the value must be failover, all or local")?,
            "check" => self.health_check = truth(value)?,
            "pushEnabled" => self.push = truth(value)?,
            "defaultInstanceEphemeral" => self.default_ephemeral = truth(value)?,
            // The minimum is Nacos's. The maximum is less than 90 s, after which a subscription without a poll ends.
            "pushCacheMillis" => self.push_cache_ms = number(value, 10_000, 60_000)?,
            "defaultCacheMillis" => self.default_cache_ms = number(value, 1_000, 60_000)?,
            "healthCheckTimes" => self.check_times = number(value, 1, 1_000)? as u32,
            "overriddenServerStatus" => self.server_status = status(value)?,
            _ => {
                let (member, value) = without_effect(entry, value)?;
                self.without_effect.insert(member, value);
            }
        }
        Ok(())
    }

    /// The switches that concern the leases of ephemeral instances.
    fn rules(&self) -> Rules {
        Rules {
            expiry: self.health_check,
            hold_percent: self.removal_hold_percent,
        }
    }

    /// Returns whether a known switch has an effect.
    pub fn has_effect(entry: &str) -> bool {
        Self::WITH_EFFECT.contains(&canonical(entry))
    }

    /// Parses the replicated entries. An entry that this version does not support stays in `set` and has no effect.
    fn read(set: BTreeMap<String, String>) -> Self {
        let mut switches = Self::default();
        for (entry, value) in &set {
            if let Err(problem) = switches.put(entry, value) {
                tracing::warn!(
                    entry,
                    value,
                    problem,
                    "this version does not support a switch that is set"
                );
            }
        }
        switches.set = set;
        switches
    }
}

/// The switches as last read from the replicated state. Passes changes on to the components that they concern.
pub(crate) struct SwitchCache {
    components: Components,
    current: ArcSwap<Switches>,
    /// Held during [`SwitchCache::refresh`], so that an older reading never replaces a newer one.
    refreshing: Mutex<()>,
}

impl SwitchCache {
    pub(crate) fn new(components: Components) -> Self {
        Self {
            components,
            current: ArcSwap::from_pointee(Switches::default()),
            refreshing: Mutex::default(),
        }
    }

    pub(crate) fn current(&self) -> Arc<Switches> {
        self.current.load_full()
    }

    pub(crate) fn beat_interval(&self) -> Duration {
        self.current.load().client_beat_interval
    }

    /// Reads the switches again and applies what has changed.
    pub(crate) fn refresh(&self) {
        let _guard = self.refreshing.lock();
        let set = self.components.persistent.switches();
        let before = self.current.load_full();
        if set == before.set {
            return;
        }
        let next = Switches::read(set);
        if next.rules() != before.rules() {
            self.components.ephemeral.set_rules(next.rules());
        }
        if next.push != before.push {
            self.components.push.set_enabled(next.push);
        }
        tracing::info!(set = ?next.set, "switches changed");
        self.current.store(Arc::new(next));
    }

    /// Sets a switch on all members. The value `null` resets it to its default.
    pub(crate) async fn set(&self, entry: &str, value: &str, deadline: Instant) -> Result<(), Error> {
        let (entry, value) = (canonical(entry), value.trim());
        let checked = match value {
            // It removes the value that was set.
            "null" if Switches::has_effect(entry) || self.current().set.contains_key(entry) => Ok(()),
            _ if value.len() > VALUE_BYTES_MAX => Err(format!("the value is longer than {VALUE_BYTES_MAX} bytes")),
            _ => Switches::default().put(entry, value),
        };
        checked.map_err(|problem| Error::BadSwitch {
            entry: entry.chars().take(128).collect(),
            problem,
        })?;
        if !Switches::has_effect(entry) {
            tracing::warn!(entry, "a switch was set that has no effect on this server");
        }
        let value = (value != "null").then(|| value.to_owned());
        self.components.persistent.set_switch(entry, value, deadline).await?;
        self.refresh();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(entry: &str, value: &str) -> Result<Switches, String> {
        let mut switches = Switches::default();
        switches.put(entry, value).map(|()| switches)
    }

    #[test]
    fn each_switch_changes_its_own_field_only() {
        type Change = fn(&mut Switches);
        let changes: [(&str, &str, Change); 12] = [
            ("balanceConnections", "false", |all| all.balance_connections = false),
            ("clientBeatInterval", "8000", |all| {
                all.client_beat_interval = Duration::from_secs(8);
            }),
            ("lightBeatEnabled", "false", |all| all.light_beat = false),
            ("removalHoldPercent", "0", |all| all.removal_hold_percent = 0),
            ("sites", "all", |all| all.sites = SiteRule::All),
            ("check", "FALSE", |all| all.health_check = false),
            ("pushEnabled", "false", |all| all.push = false),
            ("defaultInstanceEphemeral", "false", |all| all.default_ephemeral = false),
            ("pushCacheMillis", "20000", |all| all.push_cache_ms = 20_000),
            ("defaultCacheMillis", "1000", |all| all.default_cache_ms = 1_000),
            ("healthCheckTimes", "5", |all| all.check_times = 5),
            ("overriddenServerStatus", "DOWN", |all| {
                all.server_status = Some("DOWN".into());
            }),
        ];
        for (entry, value, change) in changes {
            let mut expected = Switches::default();
            change(&mut expected);
            assert_eq!(put(entry, value), Ok(expected), "{entry}");
        }
    }

    #[test]
    fn wrong_values_are_refused() {
        for (entry, value) in [
            ("clientBeatInterval", "0"),
            ("clientBeatInterval", "15001"),
            ("lightBeatEnabled", "yes"),
            ("check", ""),
            ("removalHoldPercent", "101"),
            ("pushCacheMillis", "9999"),
            ("pushCacheMillis", "99999999999999999999"),
            ("defaultCacheMillis", "999"),
            ("healthCheckTimes", "-1"),
            ("overriddenServerStatus", "READ_ONLY"),
            ("overriddenServerStatus", "upp"),
        ] {
            assert!(put(entry, value).is_err(), "{entry}={value}");
        }
    }

    #[test]
    fn every_known_switch_has_an_effect_or_is_kept_and_unknown_ones_are_refused() {
        for entry in Switches::WITH_EFFECT {
            let wrong = put(entry, "-").unwrap_err();
            assert!(!wrong.contains("not known"), "{entry}: {wrong}");
        }
        assert_eq!(put("serverMode", "CP").unwrap().without_effect["serverMode"], "CP");
        let kept = put("distroThreshold", "0.5").unwrap();
        assert_eq!(kept.without_effect["distroThreshold"], 0.5);
        assert!(!Switches::has_effect("distroThreshold") && Switches::has_effect("healthCheckEnabled"));
        assert!(put("noSuch", "1").unwrap_err().contains("not known"));
    }
}
