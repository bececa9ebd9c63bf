//! The switches of the cluster, as operators see them.

use muster_naming::Switches;
use serde_json::json;

/// The switches under Nacos's names. Those that have no effect show what was set, or Nacos's default.
pub fn switch_object(switches: &Switches) -> serde_json::Value {
    let mut object = json!({
        "name": "00-00---000-NACOS_SWITCH_DOMAIN-000---00-00",
        "masters": null,
        "adWeightMap": {},
        "defaultPushCacheMillis": switches.push_cache_ms,
        "clientBeatInterval": switches.client_beat_interval.as_millis() as u64,
        "defaultCacheMillis": switches.default_cache_ms,
        "distroThreshold": 0.7,
        "healthCheckEnabled": switches.health_check,
        "autoChangeHealthCheckEnabled": true,
        "distroEnabled": true,
        "enableStandalone": true,
        "pushEnabled": switches.push,
        "checkTimes": switches.check_times,
        "httpHealthParams": {"max": 5000, "min": 500, "factor": 0.85},
        "tcpHealthParams": {"max": 5000, "min": 1000, "factor": 0.75},
        "mysqlHealthParams": {"max": 3000, "min": 2000, "factor": 0.65},
        "incrementalList": [],
        "serverStatusSynchronizationPeriodMillis": 2000,
        "serviceStatusSynchronizationPeriodMillis": 5000,
        "disableAddIP": false,
        "sendBeatOnly": false,
        "lightBeatEnabled": switches.light_beat,
        "limitedUrlMap": {},
        "distroServerExpiredMillis": 10000,
        "pushGoVersion": "0.1.0",
        "pushJavaVersion": "0.1.0",
        "pushPythonVersion": "0.4.3",
        "pushCVersion": "1.0.12",
        "pushCSharpVersion": "0.9.0",
        "enableAuthentication": false,
        "overriddenServerStatus": switches.server_status,
        "defaultInstanceEphemeral": switches.default_ephemeral,
        // Nacos does not have these three.
        "sites": switches.sites.as_str(),
        "balanceConnections": switches.balance_connections,
        "removalHoldPercent": switches.removal_hold_percent,
        "healthCheckWhiteList": [],
        "checksum": null,
    });
    for (member, value) in &switches.without_effect {
        object[*member] = value.clone();
    }
    object
}
