//! Finds the clients that listen to configurations over HTTP. They are in no list of clients: Nacos names them only for one configuration
//! at a time.
//!
//! A configuration has no listeners only if each member has said so. A search that runs out of time relies on recent searches for the
//! rest, and the next one begins with what was asked longest ago. Anything else is a gap, which keeps the link.

use crate::Error;
use crate::nacos::Nacos;
use crate::reader::{Connection, Listeners};
use futures_util::future::try_join_all;
use futures_util::stream::{self, StreamExt};
use muster_model::ConfigKey;
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// Each request sleeps in one of the 200 threads of a server, and the default namespace needs two.
const CONFIGS_AT_ONCE: usize = 32;
/// The rest of the time of `status` is for the comparison of the data.
const SEARCHED_WITHIN: Duration = Duration::from_secs(30);
/// How long an answer counts for a configuration that later searches have no time for.
const ANSWER_KEPT: Duration = Duration::from_secs(15 * 60);

enum Answer {
    Hosts(Vec<String>),
    Failed(Error),
    OutOfTime,
}

/// Asks each server about each configuration, and has all of them compared afterwards.
pub(crate) async fn search(link: Connection<'_>) -> Result<Listeners, Error> {
    let call = link.reader.source.roll_call().await;
    let servers = call.servers()?;
    let begun = link.node.now();
    let mut earlier = std::mem::take(&mut *link.reader.without_listeners.lock());
    earlier.retain(|_, at| begun < *at + ANSWER_KEPT);
    let mut keys: Vec<_> = link.reader.configs.lock().keys().cloned().collect();
    keys.sort_by_key(|key| earlier.get(key).copied());
    let asking: Vec<_> = keys
        .iter()
        .map(|key| hosts_of(link, &servers, key, begun + SEARCHED_WITHIN))
        .collect();
    let answers: Vec<_> = stream::iter(asking).buffer_unordered(CONFIGS_AT_ONCE).collect().await;
    let listeners = conclude(answers, call.absences(), &mut earlier, begun);
    *link.reader.without_listeners.lock() = earlier;
    Ok(listeners)
}

/// `absences` names the members that were not asked. Updates `without_listeners` for the next search.
fn conclude(
    answers: Vec<(ConfigKey, Answer)>,
    absences: Vec<String>,
    without_listeners: &mut HashMap<ConfigKey, Instant>,
    now: Instant,
) -> Listeners {
    let mut listeners = Listeners::default();
    let mut failure = None;
    let mut unasked = 0;
    for (key, answer) in answers {
        match answer {
            Answer::Hosts(hosts) if hosts.is_empty() && absences.is_empty() => {
                without_listeners.insert(key, now);
            }
            Answer::Hosts(hosts) => {
                without_listeners.remove(&key);
                listeners.hosts.extend(hosts);
            }
            Answer::Failed(error) => {
                without_listeners.remove(&key);
                failure = Some(format!("Nacos does not name the HTTP listeners of {key}: {error}"));
            }
            Answer::OutOfTime => unasked += usize::from(!without_listeners.contains_key(&key)),
        }
    }
    listeners.gaps = absences;
    listeners.gaps.extend(failure);
    if unasked > 0 {
        listeners.gaps.push(format!(
            "configurations that are not searched for HTTP listeners yet: {unasked}; run the command again to continue"
        ));
    }
    listeners
}

async fn hosts_of(link: Connection<'_>, servers: &[Nacos], key: &ConfigKey, deadline: Instant) -> (ConfigKey, Answer) {
    if link.node.now() >= deadline {
        link.reader.due_configs.add(key.clone(), link.node.now());
        return (key.clone(), Answer::OutOfTime);
    }
    let answer = ask(link, servers, key).await;
    // The comparison listens again, and reads what has changed meanwhile.
    link.reader.with_config(key, |state| state.is_listened = false);
    link.reader.due_configs.add(key.clone(), link.node.now());
    (key.clone(), answer.map_or_else(Answer::Failed, Answer::Hosts))
}

async fn ask(link: Connection<'_>, servers: &[Nacos], key: &ConfigKey) -> Result<Vec<String>, Error> {
    // Nacos shows one listener for each host, so the link would hide a client or a proxy on its own host.
    if let Some(grpc) = link.grpc {
        grpc.listen(key, false).await?;
    }
    let mut asking = Vec::new();
    for nacos in servers {
        for tenant in nacos.tenants(key) {
            asking.push(nacos.listeners(tenant, key));
        }
    }
    Ok(try_join_all(asking).await?.concat())
}

#[cfg(test)]
mod tests {
    use super::Answer::{Failed, Hosts, OutOfTime};
    use super::*;

    #[test]
    fn nobody_listens_only_if_each_member_has_said_so_of_each_configuration() {
        let now = muster_runtime::Clock::system().now();
        let nobody = || Hosts(Vec::new());
        let mut kept = HashMap::new();
        for (answers, absent, is_safe, case) in [
            ([nobody(), nobody()], Some("b"), false, "a member is silent"),
            (
                [nobody(), OutOfTime],
                None,
                false,
                "the answers without it do not count later",
            ),
            ([OutOfTime, nobody()], None, true, "the next search completes it"),
            ([Failed(Error::failed("503")), nobody()], None, false, "a request fails"),
            (
                [OutOfTime, nobody()],
                None,
                false,
                "the answer before the failure does not count",
            ),
            ([nobody(), Hosts(vec!["a".to_owned()])], None, false, "a client listens"),
            ([nobody(), OutOfTime], None, false, "it may still listen"),
        ] {
            let keys = ["one", "two"].map(|id| ConfigKey::parse("public", "g", id).unwrap());
            let absences = absent.map(str::to_owned).into_iter().collect();
            let found = conclude(keys.into_iter().zip(answers).collect(), absences, &mut kept, now);
            assert_eq!(found.hosts.is_empty() && found.gaps.is_empty(), is_safe, "{case}");
        }
    }
}
