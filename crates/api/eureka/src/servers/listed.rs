//! Reads the list of an Eureka server.

use super::connection::{Body, Error, unreadable};
use super::overrides::{self, Id};
use crate::answer::Refusal;
use crate::entry::{Entry, OWN_MARK};
use crate::registration::Registration;
use crate::status::Status;
use serde::Deserialize;
use serde_json::Value;
use std::collections::HashMap;

#[derive(Deserialize)]
struct ListedApps {
    applications: Applications,
}

#[derive(Deserialize)]
struct Applications {
    application: Vec<Application>,
}

#[derive(Deserialize)]
struct Application {
    instance: Vec<ListedInstance>,
}

/// One instance. It is converted while the list is read, so that the whole list is never in memory as JSON values.
#[derive(Deserialize)]
#[serde(from = "Value")]
struct ListedInstance {
    instance: RemoteInstance,
    overridden: Option<(Id, Status)>,
}

impl From<Value> for ListedInstance {
    fn from(instance: Value) -> Self {
        let text = |name: &str| instance[name].as_str().unwrap_or_default();
        let id = || {
            let id = Some(text("instanceId")).filter(|id| !id.is_empty());
            (text("app").to_uppercase(), id.unwrap_or(text("hostName")).to_owned())
        };
        Self {
            overridden: overrides::read(&instance).map(|status| (id(), status)),
            instance: instance.into(),
        }
    }
}

enum RemoteInstance {
    /// An instance of another protocol, which muster has sent.
    Own,
    Registered(Box<Registration>),
    Unreadable(Unusable),
}

/// An instance that cannot be copied.
pub(super) struct Unusable {
    pub(super) id: String,
    pub(super) why: Refusal,
}

impl From<Value> for RemoteInstance {
    fn from(instance: Value) -> Self {
        if instance["metadata"][OWN_MARK.0] == OWN_MARK.1 {
            return RemoteInstance::Own;
        }
        match Registration::of_server(&instance, 0) {
            Ok(registration) => RemoteInstance::Registered(Box::new(registration)),
            Err(why) => RemoteInstance::Unreadable(Unusable {
                id: instance["instanceId"].as_str().unwrap_or_default().to_owned(),
                why,
            }),
        }
    }
}

/// What a server lists.
#[derive(Default)]
pub(super) struct Listed {
    /// The instances whose clients use Eureka servers.
    pub(super) registrations: Vec<Registration>,
    pub(super) unreadable: Vec<Unusable>,
    /// Also those of this cluster's instances.
    pub(super) overrides: HashMap<Id, Status>,
}

pub(super) fn read(body: &Body) -> Result<Listed, Error> {
    let answer: ListedApps = serde_json::from_slice(&body.plain()?).map_err(|_| unreadable())?;
    let mut all = Listed::default();
    for listed in answer.applications.application.into_iter().flat_map(|app| app.instance) {
        all.overrides.extend(listed.overridden);
        match listed.instance {
            RemoteInstance::Own => {}
            RemoteInstance::Registered(registration) => all.registrations.push(*registration),
            RemoteInstance::Unreadable(instance) => all.unreadable.push(instance),
        }
    }
    Ok(all)
}

/// Whether this cluster lacks what a server lists. `known` is what it has.
pub(super) fn is_news(listed: &Registration, known: Option<&Entry>) -> bool {
    known.is_none_or(|known| known.is_own && known.details.dirty_ms < listed.details.dirty_ms)
}
