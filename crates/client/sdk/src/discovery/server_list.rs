//! Chooses the server that a client uses next.

use crate::servers::Address;
use std::time::Duration;
use tokio::time::Instant;

/// A server that has failed once is avoided for a second, and each further time twice as long, up to a minute.
const AVOIDED_MIN: Duration = Duration::from_secs(1);
const AVOIDED_MAX: Duration = Duration::from_secs(60);

/// The pause between two rounds of attempts grows from 100 ms to 5 s. Nacos's clients wait up to 5 s, too.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

#[derive(Debug)]
struct Server {
    address: Address,
    failures: u32,
    avoided_until: Option<Instant>,
}

impl Server {
    fn is_avoided(&self, now: Instant) -> bool {
        self.avoided_until.is_some_and(|until| now < until)
    }
}

/// The servers of a cluster, and which of them have failed.
#[derive(Debug)]
pub(super) struct ServerList(Vec<Server>);

impl ServerList {
    pub(super) fn new(addresses: &[Address]) -> Self {
        let mut list = Self(Vec::new());
        list.replace(addresses);
        list
    }

    /// Replaces the addresses. What is known about servers that stay is kept.
    pub(super) fn replace(&mut self, addresses: &[Address]) {
        self.0.retain(|server| addresses.contains(&server.address));
        for address in addresses {
            if !self.contains(address) {
                self.0.push(Server {
                    address: address.clone(),
                    failures: 0,
                    avoided_until: None,
                });
            }
        }
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn contains(&self, address: &Address) -> bool {
        self.0.iter().any(|server| server.address == *address)
    }

    /// Says whether a client that uses `address` should try to use another server now, because `address` is not in the list any
    /// longer. Servers that have just failed are no reason to try, so the attempts become rarer.
    pub(super) fn should_leave(&self, address: &Address, now: Instant) -> bool {
        !self.contains(address) && self.0.iter().any(|server| !server.is_avoided(now))
    }

    /// Returns the server at `host:port`, or the only one at `host`.
    pub(super) fn find(&self, host: &str, port: Option<u16>) -> Option<Address> {
        let at = |server: &&Server| {
            server
                .address
                .text
                .rsplit_once(':')
                .is_some_and(|(at, _)| at.trim_matches(['[', ']']) == host)
        };
        let exact = self.0.iter().filter(at).find(|server| {
            let has = server
                .address
                .text
                .rsplit_once(':')
                .and_then(|(_, port)| port.parse().ok());
            port.is_some() && has == port
        });
        let mut on_host = self.0.iter().filter(at);
        let only = match (on_host.next(), on_host.next()) {
            (Some(only), None) => Some(only),
            _ => None,
        };
        exact.or(only).map(|server| server.address.clone())
    }

    /// Chooses a server that is not in `except`. A server that has failed recently is chosen only if all others have, too: the one
    /// that failed least recently. `random` is from 0 to 1.
    pub(super) fn choose(&self, except: &[Address], now: Instant, random: f64) -> Option<Address> {
        let others: Vec<_> = self
            .0
            .iter()
            .filter(|server| !except.contains(&server.address))
            .collect();
        let good: Vec<_> = others.iter().filter(|server| !server.is_avoided(now)).collect();
        let chosen = match good.len() {
            0 => others.into_iter().min_by_key(|server| server.avoided_until),
            count => good
                .get((random * count as f64) as usize % count)
                .map(|server| **server),
        };
        chosen.map(|server| server.address.clone())
    }

    /// Notes that a server has failed. It is avoided for a while.
    pub(super) fn failed(&mut self, address: &Address, now: Instant) {
        if let Some(server) = self.0.iter_mut().find(|server| server.address == *address) {
            let avoided = AVOIDED_MIN * 2_u32.saturating_pow(server.failures.min(10));
            server.avoided_until = Some(now + avoided.min(AVOIDED_MAX));
            server.failures += 1;
        }
    }

    /// Notes that the client leaves a server that works. Without this, it could go back and forth between two nodes that are cut off
    /// together.
    pub(super) fn left(&mut self, address: &Address, now: Instant) {
        if let Some(server) = self.0.iter_mut().find(|server| server.address == *address) {
            server.avoided_until = Some(now + AVOIDED_MAX);
        }
    }

    pub(super) fn succeeded(&mut self, address: &Address) {
        if let Some(server) = self.0.iter_mut().find(|server| server.address == *address) {
            server.failures = 0;
            server.avoided_until = None;
        }
    }

    /// Returns the pause after this number of failed attempts in a row. There is one only after each round in which every server
    /// was tried. `random` is from 0 to 1, so clients that lost their server together reconnect at different times.
    pub(super) fn pause(&self, attempts: usize, random: f64) -> Duration {
        let count = self.0.len().max(1);
        let Some(before) = (attempts / count)
            .checked_sub(1)
            .filter(|_| attempts.is_multiple_of(count))
        else {
            return Duration::ZERO;
        };
        let longest = PAUSE_MIN * 2_u32.saturating_pow(before.min(10) as u32);
        longest.min(PAUSE_MAX).mul_f64(0.5 + random / 2.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Address {
        Address::parse(text).unwrap()
    }

    fn list(texts: &[&str]) -> ServerList {
        ServerList::new(&texts.iter().map(|text| address(text)).collect::<Vec<_>>())
    }

    #[test]
    fn a_failing_server_is_avoided_longer_each_time_and_used_if_there_is_no_other() {
        let (mut list, now) = (list(&["a:1", "b:1"]), Instant::now());
        let (a, b) = (address("a:1"), address("b:1"));
        for (failures, seconds) in [(1, 1), (2, 2), (3, 4), (12, 60)] {
            while list.0[0].failures < failures {
                list.failed(&a, now);
            }
            let before = now + Duration::from_secs(seconds) - Duration::from_millis(1);
            assert_eq!(list.choose(&[], before, 0.0), Some(b.clone()));
            assert_eq!(
                list.choose(&[], now + Duration::from_secs(seconds), 0.0),
                Some(a.clone())
            );
        }
        list.failed(&b, now);
        assert_eq!(list.choose(&[], now, 0.0), Some(b.clone()), "it failed less often");
        assert_eq!(list.choose(&[b], now, 0.0), Some(a.clone()));
        list.succeeded(&a);
        assert_eq!(list.choose(&[], now, 0.99), Some(a));
    }

    #[test]
    fn a_client_that_is_sent_away_twice_tries_a_third_server_even_one_that_has_failed() {
        let (mut list, now) = (list(&["a:1", "b:1", "c:1"]), Instant::now());
        list.left(&address("a:1"), now);
        list.failed(&address("c:1"), now);
        assert_eq!(list.choose(&[address("b:1")], now, 0.0), Some(address("c:1")));
    }

    #[test]
    fn clients_begin_at_different_servers() {
        let list = list(&["a:1", "b:1", "c:1"]);
        let chosen: Vec<_> = [0.0, 0.4, 0.9, 1.0]
            .map(|random| list.choose(&[], Instant::now(), random).unwrap().text)
            .to_vec();
        assert_eq!(chosen, ["a:1", "b:1", "c:1", "a:1"]);
        assert_eq!(ServerList::new(&[]).choose(&[], Instant::now(), 0.0), None);
    }

    #[test]
    fn all_servers_are_tried_before_the_first_pause_and_pauses_grow_to_five_seconds() {
        let list = list(&["a:1", "b:1"]);
        let millis = |attempts, random| list.pause(attempts, random).as_millis();
        assert_eq!([1, 2, 3, 4].map(|attempts| millis(attempts, 1.0)), [0, 100, 0, 200]);
        assert_eq!(
            [millis(2, 0.0), millis(1_000, 1.0), millis(1_000, 0.0)],
            [50, 5_000, 2_500]
        );
    }

    #[test]
    fn a_server_that_is_named_is_found_by_its_port_or_if_it_is_alone_on_its_host() {
        let list = list(&["10.0.0.1:8848", "10.0.0.2:8848", "10.0.0.2:8858"]);
        let found = |host, port| list.find(host, port).map(|address| address.text);
        assert_eq!(found("10.0.0.1", Some(1)).as_deref(), Some("10.0.0.1:8848"));
        assert_eq!(found("10.0.0.2", Some(8858)).as_deref(), Some("10.0.0.2:8858"));
        assert_eq!(found("10.0.0.2", None), None);
        assert_eq!(found("10.0.0.3", Some(8848)), None);
    }

    #[test]
    fn a_new_list_keeps_what_is_known_about_the_servers_that_stay() {
        let (mut list, now) = (list(&["a:1", "b:1"]), Instant::now());
        list.failed(&address("a:1"), now);
        list.replace(&[address("c:1"), address("a:1")]);
        assert_eq!(list.choose(&[], now, 0.0), Some(address("c:1")));
        assert!(!list.contains(&address("b:1")));
    }

    #[test]
    fn a_server_that_is_no_longer_listed_is_left_as_soon_as_another_one_may_answer() {
        let (mut list, now) = (list(&["a:1", "b:1"]), Instant::now());
        let (used, other) = (address("a:1"), address("b:1"));
        assert!(!list.should_leave(&used, now));
        list.replace(std::slice::from_ref(&other));
        assert!(list.should_leave(&used, now));
        // The attempt to change to the other server fails.
        list.failed(&other, now);
        assert!(!list.should_leave(&used, now));
        assert!(list.should_leave(&used, now + AVOIDED_MIN));
        list.replace(&[]);
        assert!(!list.should_leave(&used, now));
    }
}
