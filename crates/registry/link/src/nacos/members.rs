//! Finds the members of a Nacos cluster from any of its addresses, and tells which of them answer and reach each other.
//!
//! A member counts once, under the name that it gives itself. An address says little: it can be that of a load balancer.

use super::server::{Nacos, Source, Topology, text};
use crate::Error;
use crate::record::SERVERS_MAX;
use futures_util::future::join_all;
use muster_outbound::server_url;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// As often as the members of Nacos report to each other.
pub(crate) const ROLL_CALL_EVERY: Duration = Duration::from_secs(2);
const DENIED_PAUSE: Duration = Duration::from_secs(30);
/// A server is left after this many looks in a row. One missed report is no reason to read everything again.
const UNFIT_LOOKS: usize = 3;

/// The answers of one round of questions to all members.
#[derive(Default)]
pub(crate) struct RollCall {
    /// By the name of the member.
    pub(crate) present: BTreeMap<String, Nacos>,
    /// By URL.
    pub(crate) failures: BTreeMap<String, Error>,
    /// As [`Topology::urls`], before this round.
    known: BTreeMap<String, String>,
    asked: BTreeSet<String>,
}

/// Fails a request to the server at `url` that takes so long that the other servers should not wait for it.
pub(crate) async fn in_time<T>(url: &str, request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let late = |_| Error::Unreachable(format!("{url} does not answer within {ANSWER_WITHIN:?}"));
    timeout(ANSWER_WITHIN, request).await.map_err(late)?
}

impl Nacos {
    /// Returns the name of the member that answers.
    async fn name(&self) -> Result<String, Error> {
        if let (1, Some(only)) = (self.members.len(), self.members.keys().next()) {
            return Ok(only.clone());
        }
        let own: Value = self
            .data(
                self.path("/v1/core/cluster/self", "/v3/admin/core/cluster/node/self"),
                &[],
            )
            .await?;
        Ok(text(&own["address"]).to_owned())
    }

    /// Returns the URL that the name of a member stands for. It keeps the scheme, so that the password never loses its TLS.
    fn url_of(&self, member: &str) -> Option<String> {
        let (scheme, _) = self.url.split_once("://")?;
        server_url(&format!("{scheme}://{member}"))
    }
}

impl RollCall {
    async fn ask(&mut self, source: &Arc<Source>, mut urls: Vec<String>) {
        urls.retain(|url| self.asked.insert(url.clone()));
        let mut asking = Vec::new();
        for url in &urls {
            asking.push(in_time(url, async move {
                let nacos = source.connect_to(url).await?;
                Ok((nacos.name().await?, nacos))
            }));
        }
        for (url, answer) in urls.iter().zip(join_all(asking).await) {
            match answer {
                // Its own name is the one address that leads to no other member.
                Ok((name, nacos)) if nacos.url_of(&name).as_ref() == Some(url) => {
                    self.present.insert(name, nacos);
                }
                Ok((name, nacos)) => {
                    self.present.entry(name).or_insert(nacos);
                }
                Err(error) => {
                    self.failures.insert(url.clone(), error);
                }
            }
        }
    }

    /// The members that any server lists.
    fn members(&self) -> BTreeSet<&String> {
        self.present.values().flat_map(|nacos| nacos.members.keys()).collect()
    }

    fn silent(&self) -> Vec<&String> {
        self.members()
            .into_iter()
            .filter(|name| !self.present.contains_key(*name))
            .collect()
    }

    /// The URLs of the members that have not answered where they did before.
    fn urls_to_try(&self) -> Vec<String> {
        // A single server is asked where the operator has said. In a container, it does not know its address.
        let Some(any) = self.present.values().find(|nacos| nacos.members.len() > 1) else {
            return Vec::new();
        };
        let is_settled = |name: &String| match (self.present.get(name), self.known.get(name)) {
            (Some(nacos), Some(url)) => *nacos.url == **url,
            _ => false,
        };
        let unsettled = self.members().into_iter().filter(|name| !is_settled(name));
        unsettled
            .filter_map(|name| any.url_of(name))
            .take(SERVERS_MAX)
            .collect()
    }

    /// Returns a sentence for each member that has not answered. If none has, for each address.
    pub(crate) fn absences(&self) -> Vec<String> {
        let Some(any) = self.present.values().next() else {
            return self.failures.values().map(Error::to_string).collect();
        };
        let sentence = |name: &String| {
            let url = self.known.get(name).cloned().or_else(|| any.url_of(name));
            let failure = url.and_then(|url| self.failures.get(&url));
            let why = failure.map_or("another server answers in its place".to_owned(), Error::to_string);
            match self.is_dead(name) {
                true => {
                    format!("the Nacos server {name} is down ({why}); start it, or remove it from Nacos's cluster.conf")
                }
                false => format!(
                    "the Nacos server {name} does not answer muster ({why}); if it has another address, add that to --from"
                ),
            }
        };
        self.silent().into_iter().map(sentence).collect()
    }

    fn is_dead(&self, name: &str) -> bool {
        self.present
            .values()
            .all(|nacos| nacos.members.get(name) != Some(&true))
    }

    /// The number of members that neither muster nor another member reaches.
    pub(crate) fn dead(&self) -> usize {
        self.silent().into_iter().filter(|name| self.is_dead(name)).count()
    }

    /// Returns the members that have answered, or why none has.
    pub(crate) fn servers(&self) -> Result<Vec<Nacos>, Error> {
        // A refused login tells more than a server that is down.
        let failure = self
            .failures
            .values()
            .min_by_key(|it| matches!(it, Error::Unreachable(_)));
        match failure {
            Some(error) if self.present.is_empty() => Err(error.clone()),
            _ => Ok(self.present.values().cloned().collect()),
        }
    }

    fn topology(&self) -> Topology {
        let mut topology = Topology {
            urls: self.known.clone(),
            silent: self.silent().len(),
            ..Topology::default()
        };
        if self.present.is_empty() {
            return topology;
        }
        let members = self.members();
        topology.urls.retain(|name, _| members.contains(name));
        let views = self.present.iter().map(|(name, nacos)| (&**name, &*nacos.members));
        let main = main_members(&views.collect());
        for (name, nacos) in &self.present {
            topology.urls.insert(name.clone(), nacos.url.to_string());
            match main.contains(&&**name) {
                true => topology.main.push(nacos.url.to_string()),
                false => topology.cut_off.push(nacos.url.to_string()),
            }
        }
        topology
    }
}

/// Returns members that all reach each other, beginning with the best connected one. `views` says of each member that answers whom it
/// reaches. A server of Nacos passes on only the instances of its own clients, so a detour does not count.
fn main_members<'a>(views: &BTreeMap<&'a str, &BTreeMap<String, bool>>) -> Vec<&'a str> {
    // A member that does not answer muster is judged by the view of the other one.
    let reaches = |from: &str, to: &str| views.get(from).is_none_or(|view| view.get(to) == Some(&true));
    let are_joined = |one: &str, other: &str| reaches(one, other) && reaches(other, one);
    let mut ranked: Vec<_> = views.keys().copied().collect();
    ranked.sort_by_key(|name| Reverse(views[name].keys().filter(|other| are_joined(name, other)).count()));
    let mut main: Vec<&str> = Vec::new();
    for name in ranked {
        if main.iter().all(|other| are_joined(name, other)) {
            main.push(name);
        }
    }
    main
}

impl Source {
    /// Asks all members, and updates the topology.
    pub(crate) async fn roll_call(self: &Arc<Self>) -> RollCall {
        let record = self.record();
        let mut call = RollCall {
            known: self.topology().urls,
            ..RollCall::default()
        };
        call.ask(self, self.known_urls()).await;
        if call.present.is_empty() || !call.silent().is_empty() {
            // The members can have new addresses, or names that only they can resolve.
            call.ask(self, record.servers.clone()).await;
        }
        call.ask(self, call.urls_to_try()).await;
        if self.record().has_addresses_of(&record) {
            *self.topology.lock() = call.topology();
        }
        call
    }

    /// Keeps the topology up to date. Does not return.
    pub(crate) async fn follow_members(self: &Arc<Self>) {
        loop {
            let is_denied = matches!(self.roll_call().await.servers(), Err(Error::Denied(_)));
            sleep(if is_denied { DENIED_PAUSE } else { ROLL_CALL_EVERY }).await;
        }
    }

    /// Returns when other servers should be used instead of the one at `url`.
    pub(crate) async fn until_unfit(&self, url: &str) {
        let mut looks = 0;
        while looks < UNFIT_LOOKS {
            sleep(ROLL_CALL_EVERY).await;
            let is_fit = self.servers().iter().any(|server| server == url);
            looks = if is_fit { 0 } else { looks + 1 };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_main_members_are_the_largest_part_of_a_split_cluster() {
        for (reached, main, case) in [
            (&["abc", "abc", "abc"][..], "abc", "healthy"),
            (&["ab", "ab"], "ab", "c is dead"),
            (&["a", "bc", "bc"], "bc", "a is cut off"),
            (&["abc", "bc", "bc"], "bc", "a has not noticed it yet"),
            (&["a", "bc"], "b", "a is cut off, and muster does not reach c"),
            (&["ac", "bc", "abc"], "ca", "one connection is broken"),
            (&["a", "b", "c"], "a", "all are alone"),
        ] {
            let names = ["a", "b", "c"];
            let view = |reached: &&str| BTreeMap::from(names.map(|name| (name.to_owned(), reached.contains(name))));
            let views: Vec<_> = reached.iter().map(view).collect();
            assert_eq!(
                main_members(&names.into_iter().zip(&views).collect()).concat(),
                main,
                "{case}"
            );
        }
    }
}
