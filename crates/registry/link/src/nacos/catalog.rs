//! Finds the namespaces of Nacos that have services. They need not have been created.

use super::server::Nacos;
use crate::Error;
use crate::queue::each;
use muster_model::ServiceKey;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// A new client is asked in this many rounds in a row, because it registers a moment after it has connected.
const NEW_ROUNDS: u64 = 10;
/// The other clients that are asked in one round.
const OLD_PER_ROUND: usize = 2;

/// Nacos 3 shows a namespace that nobody has created only in what its clients have registered.
#[derive(Default)]
pub(crate) struct Catalog {
    pub(crate) namespaces: BTreeSet<String>,
    /// The last round in which each client is asked as a new one.
    clients: HashMap<String, u64>,
    round: u64,
    /// The services under the empty namespace id that the search has found.
    blank: Vec<ServiceKey>,
}

impl Catalog {
    /// Returns services under the empty namespace id: those in `names`, and those that were found since the last call.
    pub(crate) fn take_blank(&mut self, names: Option<&BTreeMap<String, Vec<String>>>) -> Vec<ServiceKey> {
        let named = names
            .and_then(|names| names.get(""))
            .into_iter()
            .flatten()
            .filter_map(|name| name.split_once("@@"));
        let named = named.filter_map(|(group, name)| ServiceKey::parse("public", group, name).ok());
        named.chain(self.blank.drain(..)).collect()
    }

    /// Looks for further namespaces of Nacos 3.
    pub(crate) async fn search(&mut self, nacos: &Nacos) -> Result<(), Error> {
        self.namespaces.insert("public".to_owned());
        let (ids, round) = (nacos.client_ids().await?, self.round);
        let last = if round == 0 { 0 } else { round + NEW_ROUNDS };
        self.clients = ids
            .iter()
            .map(|id| (id.clone(), self.clients.get(id).copied().unwrap_or(last)))
            .collect();
        let first = round as usize * OLD_PER_ROUND % ids.len().max(1);
        let is_asked =
            |at: usize, id: &String| self.clients[id] >= round || (first..first + OLD_PER_ROUND).contains(&at);
        let asked: Vec<_> = ids
            .iter()
            .enumerate()
            .filter(|(at, id)| is_asked(*at, id))
            .map(|(_, id)| id)
            .collect();
        let asking: Vec<_> = asked.iter().map(|id| nacos.publications(id)).collect();
        let answers = each(asking).await;
        for (id, published) in asked.into_iter().zip(answers) {
            for ((service, _), is_blank) in published? {
                self.blank.extend(is_blank.then(|| service.clone()));
                self.namespaces.insert(service.namespace().to_string());
                self.clients.insert(id.clone(), 0);
            }
        }
        self.round += 1;
        Ok(())
    }
}
