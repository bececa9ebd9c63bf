//! Reads the list of an Eureka server.

use super::connection::{Body, Error, unreadable};
use crate::answer::Refusal;
use crate::entry::{Entry, OWN_MARK};
use crate::registration::Registration;
use serde::Deserialize;
use serde_json::Value;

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
    instance: Vec<RemoteInstance>,
}

/// One instance. It is converted while the list is read, so that the whole list is never in memory as JSON values.
#[derive(Deserialize)]
#[serde(from = "Value")]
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

/// Returns the instances whose clients use Eureka servers, and those that cannot be read.
pub(super) fn read(body: &Body) -> Result<(Vec<Registration>, Vec<Unusable>), Error> {
    let answer: ListedApps = serde_json::from_slice(&body.plain()?).map_err(|_| unreadable())?;
    let (mut registrations, mut unreadable) = (Vec::new(), Vec::new());
    for listed in answer.applications.application.into_iter().flat_map(|app| app.instance) {
        match listed {
            RemoteInstance::Own => {}
            RemoteInstance::Registered(registration) => registrations.push(*registration),
            RemoteInstance::Unreadable(instance) => unreadable.push(instance),
        }
    }
    Ok((registrations, unreadable))
}

/// Whether this cluster lacks what a server lists. `known` is what it has.
pub(super) fn is_news(listed: &Registration, known: Option<&Entry>) -> bool {
    known.is_none_or(|known| known.is_own && known.details.dirty_ms < listed.details.dirty_ms)
}
