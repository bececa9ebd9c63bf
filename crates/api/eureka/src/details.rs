//! The fields of an Eureka instance that the registry has no place for. They are stored with the instance as text.

use crate::status::Status;
use muster_model::Instance;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The renewal interval of clients that name none.
pub(crate) const INTERVAL_S: u32 = 30;
/// The lease of clients that name none.
pub(crate) const DURATION_S: u32 = 90;
/// The ports of clients that name none.
pub(crate) const PORT: Port = Port {
    number: 7001,
    enabled: true,
};
pub(crate) const SECURE_PORT: Port = Port {
    number: 7002,
    enabled: false,
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Port {
    pub(crate) number: u16,
    pub(crate) enabled: bool,
}

/// The part of a registration that is attached to the instance, so that Eureka clients see it again as it was sent. Members of
/// different versions read it, so new fields need a default.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Details {
    pub(crate) id: String,
    pub(crate) host: String,
    pub(crate) ip: String,
    /// The status that the client reports.
    pub(crate) status: Status,
    /// The status that an operator has set instead, until the operator removes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) overridden: Option<Status>,
    /// Whether the operator has set it after the last registration.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_override_newer: bool,
    /// When the client last changed its registration, by its own clock.
    pub(crate) dirty_ms: u64,
    /// Whether the client sends its heartbeats to an Eureka server outside of this cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_elsewhere: bool,
    pub(crate) port: Port,
    pub(crate) secure_port: Port,
    /// Whether muster has added the metadata that tells clients of other protocols to use TLS.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) adds_secure: bool,
    pub(crate) interval_s: u32,
    pub(crate) duration_s: u32,
    pub(crate) country: u64,
    /// Metadata of Amazon's cloud. `None` in other data centers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) amazon: Option<BTreeMap<String, String>>,
    /// Whether the data center has the name `Netflix`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_netflix: bool,
    #[serde(flatten)]
    pub(crate) texts: Texts,
}

/// Texts that are shown as they were sent. Names of virtual hosts are lists, separated by commas.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Texts {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) sid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) app_group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) home_page: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) status_page: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) health_check: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) secure_health_check: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) vip: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) secure_vip: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) asg: Option<String>,
}

/// Names who has registered an instance, if it was an Eureka client, or an Eureka server that has it from its client.
pub fn registered_by(instance: &Instance) -> Option<&'static str> {
    let details = Details::parse(instance.attachment.as_deref()?)?;
    Some(if details.is_elsewhere {
        "Eureka server"
    } else {
        "Eureka"
    })
}

impl Details {
    /// The status that follows from both. A client that then says it is down or starting overrules the operator.
    pub(crate) fn resulting_status(&self) -> Status {
        let is_running = matches!(self.status, Status::Up | Status::OutOfService);
        let overridden = self.overridden.filter(|_| is_running || self.is_override_newer);
        overridden.unwrap_or(self.status)
    }

    /// Host name, IP address and plain port.
    pub(crate) fn place(&self) -> (&str, &str, u16) {
        (&self.host, &self.ip, self.port.number)
    }

    pub(crate) fn attachment(&self) -> String {
        serde_json::to_string(self).expect("details have text keys")
    }

    pub(crate) fn parse(attachment: &str) -> Option<Self> {
        serde_json::from_str(attachment).ok()
    }
}
