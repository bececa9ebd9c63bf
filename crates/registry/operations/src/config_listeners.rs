//! Which clients have which version of a configuration. Each member knows only its own listeners.

use crate::ask_members::ask_members;
use crate::operations::Operations;
use crate::proto::{ConfigListener, ConfigListenersQuery, ConfigListenersResponse};
use muster_config::{Client, Current, Entry, Error, Gray, Store};
use muster_model::{ConfigKey, MemberId};
use muster_naming::{Context, Naming};
use muster_runtime::long_work;
use muster_transport::{Route, Rpc};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};

pub(crate) const RPC: Rpc<ConfigListenersQuery, ConfigListenersResponse> = Rpc::new(Route::ConfigListeners);

/// Most listeners that a member reports. With more, the answer would not fit into a message.
const LISTENERS_MAX: usize = 60_000;

/// By how much the moments at which two members answer may differ.
const SKEW_MS: u64 = 100;

/// A client that listens to a configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListenerStatus {
    pub member: MemberId,
    pub key: ConfigKey,
    pub client: Client,
    /// MD5 of its copy. Empty if it has none.
    pub md5: String,
    /// Whether it has the version that it should get. That proves the delivery, not that its application has accepted it.
    pub is_current: bool,
    /// The name of the gray version that it should get.
    pub gray: Option<String>,
}

/// The listeners on all members.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Delivery {
    /// Those that are not current come first.
    pub clients: Vec<ListenerStatus>,
    /// The members whose listeners are missing, with the reason.
    pub unreachable: BTreeMap<MemberId, String>,
}

impl Delivery {
    /// The number of clients that have the version that they should get.
    pub fn current(&self) -> usize {
        self.clients.iter().filter(|client| client.is_current).count()
    }

    /// Whether all clients are known to have it.
    pub fn is_complete(&self) -> bool {
        self.unreachable.is_empty() && self.current() == self.clients.len()
    }

    /// Returns the gray versions that are tried before `version`, each with the clients that it keeps from that content.
    pub fn overrides(&self, current: &Current, version: &Entry) -> Vec<(Gray, Vec<&Client>)> {
        let with_clients = |entry: Entry| {
            let gray = entry.gray.filter(|_| entry.md5 != version.md5)?;
            let own = self.clients.iter().filter(|it| it.gray.as_ref() == Some(&gray.name));
            let kept = own
                .map(|it| &it.client)
                .filter(|client| current.is_for(version, client))
                .collect();
            Some((gray, kept))
        };
        let first = current.overriding(version.gray.as_ref());
        first.into_iter().filter_map(with_clients).collect()
    }

    /// The number of clients that have the content of `version`.
    pub fn having(&self, version: &Entry) -> usize {
        self.clients.iter().filter(|client| client.md5 == version.md5).count()
    }
}

/// Returns the clients that listen to a configuration. Their copies are compared with its newest state.
///
/// # Errors
/// [`Error::Denied`], [`Error::Consensus`].
pub async fn of_config(
    operations: &Operations,
    naming: &Naming,
    configs: &Store,
    context: &Context,
    key: &ConfigKey,
) -> Result<Delivery, Error> {
    configs.current(context, key)?;
    naming.read_barrier(context).await.map_err(|error| match error {
        muster_naming::Error::Consensus(error) => Error::Consensus(error),
        other => Error::Internal(other.to_string()),
    })?;
    let query = ConfigListenersQuery {
        key: key.to_string(),
        address: None,
    };
    Ok(collect(operations, naming, configs, context, &query).await)
}

/// Returns what the clients with an address listen to, as far as the caller may read it.
pub async fn of_address(
    operations: &Operations,
    naming: &Naming,
    configs: &Store,
    context: &Context,
    address: &str,
) -> Delivery {
    let query = ConfigListenersQuery {
        key: String::new(),
        address: Some(Client::short(address)),
    };
    collect(operations, naming, configs, context, &query).await
}

async fn collect(
    operations: &Operations,
    naming: &Naming,
    configs: &Store,
    context: &Context,
    query: &ConfigListenersQuery,
) -> Delivery {
    // First, so that all members tell their times at about the same moment.
    let own = long_work(|| local(configs, query));
    let mut responses = ask_members(operations, naming, &RPC, query).await;
    long_work(|| {
        responses.insert(naming.membership().view().local, own);
        drop_moved(&mut responses);
        compare(configs, context, responses)
    })
}

/// Behind a load balancer, a client's next poll goes to another member, while the first one still waits for it. Drops a client that is
/// between two polls if an equal one has begun to listen elsewhere since. Each such request accounts for one client.
fn drop_moved(responses: &mut BTreeMap<MemberId, Result<ConfigListenersResponse, String>>) {
    let mut equals: HashMap<_, Vec<_>> = HashMap::new();
    for (member, response) in responses.iter() {
        for (index, it) in response.iter().flat_map(|response| &response.listeners).enumerate() {
            let same = equals
                .entry((&it.key, &it.address, &it.app, &it.agent, &it.tag))
                .or_default();
            same.push((*member, index, it.age_ms, it.away_ms));
        }
    }
    let mut moved = HashSet::new();
    for mut polls in equals.into_values() {
        polls.sort_by_key(|(_, _, age_ms, _)| Reverse(*age_ms));
        // In this order, a poll follows the one that it continues.
        let mut away: Vec<(MemberId, usize, u64)> = Vec::new();
        for (member, index, age_ms, away_ms) in polls {
            let continues = |(other, _, away_ms): &(_, _, u64)| *other != member && age_ms <= away_ms + SKEW_MS;
            if let Some(place) = away.iter().position(continues) {
                let (other, index, _) = away.remove(place);
                moved.insert((other, index));
            }
            away.extend(away_ms.map(|away_ms| (member, index, away_ms)));
        }
    }
    for (member, response) in responses.iter_mut() {
        if let Ok(response) = response {
            let mut indices = 0..;
            response
                .listeners
                .retain(|_| indices.next().is_some_and(|index| !moved.contains(&(*member, index))));
        }
    }
}

fn compare(
    configs: &Store,
    context: &Context,
    responses: BTreeMap<MemberId, Result<ConfigListenersResponse, String>>,
) -> Delivery {
    let (mut delivery, mut versions) = (Delivery::default(), BTreeMap::new());
    for (member, answer) in responses {
        let answer = answer.unwrap_or_else(|error| {
            delivery.unreachable.insert(member, error);
            ConfigListenersResponse::default()
        });
        for listener in answer.listeners {
            let readable = |name: &String| {
                let key = ConfigKey::from_name(name).filter(|key| configs.shows(context, key))?;
                configs.current(context, &key).ok().map(|current| (key, current))
            };
            let Some((key, current)) = versions.entry(listener.key).or_insert_with_key(readable) else {
                continue;
            };
            let client = Client {
                address: listener.address,
                app: listener.app,
                agent: listener.agent,
                tag: listener.tag,
                labels: listener.labels.into_iter().collect(),
            };
            delivery.clients.push(ListenerStatus {
                member,
                key: key.clone(),
                is_current: current.md5_of(&client) == listener.md5,
                gray: current
                    .of(&client)
                    .and_then(|entry| Some(entry.gray.as_ref()?.name.clone())),
                md5: listener.md5,
                client,
            });
        }
    }
    let order = |one: &ListenerStatus| (one.is_current, one.client.app.clone(), one.client.address.clone());
    delivery.clients.sort_by_cached_key(order);
    delivery
}

/// What this node knows.
fn local(configs: &Store, query: &ConfigListenersQuery) -> Result<ConfigListenersResponse, String> {
    let found = configs.listening(ConfigKey::from_name(&query.key).as_ref(), query.address.as_deref());
    if found.len() > LISTENERS_MAX {
        return Err(format!("it has more than {LISTENERS_MAX} of these listeners"));
    }
    let listeners = found.into_iter().map(|listening| {
        let client = Client::clone(&listening.client);
        ConfigListener {
            key: listening.key.to_string(),
            md5: listening.md5,
            address: client.address,
            app: client.app,
            agent: client.agent,
            tag: client.tag,
            labels: client.labels.into_iter().collect(),
            age_ms: listening.age.as_millis() as u64,
            away_ms: listening.away_for.map(|time| time.as_millis() as u64),
        }
    });
    let listeners = listeners.collect();
    Ok(ConfigListenersResponse { listeners })
}

/// Answers another member that asks what this node knows.
pub(crate) fn respond(
    operations: &Operations,
    _: &Naming,
    query: &ConfigListenersQuery,
) -> Result<ConfigListenersResponse, String> {
    long_work(|| local(&operations.parts.configs, query))
}

#[test]
fn a_client_that_polls_at_another_member_counts_once_and_its_twin_still_counts() {
    let at = |member, polls: &[(u64, Option<u64>)]| {
        let poll = |&(age_ms, away_ms)| ConfigListener {
            age_ms,
            away_ms,
            ..ConfigListener::default()
        };
        let listeners = polls.iter().map(poll).collect();
        (MemberId(member), Ok(ConfigListenersResponse { listeners }))
    };
    // One client has polled at 1, 2 and 3. Its twin has waited at 3 for long, and a third one has just left 1.
    let mut responses = BTreeMap::from([
        at(1, &[(9_000, Some(3_000)), (8_000, Some(200))]),
        at(2, &[(2_990, Some(1_000))]),
        at(3, &[(990, None), (20_000, None)]),
    ]);
    drop_moved(&mut responses);
    let left = responses.into_values().flat_map(|it| it.unwrap().listeners);
    assert_eq!(Vec::from_iter(left.map(|it| it.age_ms)), [8_000, 990, 20_000]);
}
