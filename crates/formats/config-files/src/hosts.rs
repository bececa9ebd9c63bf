//! Recognizes addresses that seem to belong to a test system. This is a guess, so it only leads to warnings.

use crate::stages::is_test_stage;
use std::collections::HashSet;
use std::net::Ipv4Addr;

/// The ends of names whose value can be a host without a scheme or a port.
const HOST_NAMES: &str = "host hosts hostname addr address addresses endpoint domain server servers nodes url uri";
/// Behind these stands the name of a service or a path, which is the same in all environments.
const SCHEMES_WITHOUT_HOST: [&str; 5] = ["lb://", "lb:ws://", "file://", "classpath://", "forward://"];
const PRIVATE_DOMAINS: [&str; 4] = [".internal", ".lan", ".svc", ".corp"];
const PUBLIC_DOMAINS: [&str; 5] = [".com", ".cn", ".net", ".org", ".io"];
/// Follows `.svc` in every cluster of Kubernetes, so it names no environment.
const CLUSTER_DOMAIN: &str = ".cluster.local";

/// What is known about the hosts of a target.
pub(crate) struct Hosts<'a> {
    used: HashSet<&'a str>,
    /// Those of the source in whose place the target has others.
    replaced: HashSet<&'a str>,
}

impl<'a> Hosts<'a> {
    pub(crate) fn of(target: &'a str) -> Self {
        Self {
            used: target
                .lines()
                .map(named_value)
                .flat_map(|(name, value)| hosts_in(name, value))
                .collect(),
            replaced: HashSet::new(),
        }
    }

    pub(crate) fn note_replaced(&mut self, name: &str, value: &'a str) {
        self.replaced.extend(hosts_in(name, value));
    }

    pub(crate) fn has_test_address(&self, name: &str, value: &str) -> bool {
        hosts_in(name, value).into_iter().any(|host| {
            let says_so =
                host == "localhost" || host.starts_with("127.") || host.split(['.', '-', '_']).any(is_test_stage);
            let is_internal = is_ip(host) || !host.contains('.') || PRIVATE_DOMAINS.iter().any(|it| host.ends_with(it));
            says_so || (!self.used.contains(host) && (is_internal || self.replaced.contains(host)))
        })
    }
}

/// Returns the numbers of the new lines of `after` that seem to have the address of a test system. For any format.
pub fn lines_with_test_addresses<'a>(before: &'a str, after: &'a str) -> impl Iterator<Item = usize> {
    let hosts = Hosts::of(before);
    let old: HashSet<_> = before.lines().map(str::trim).collect();
    (1..).zip(after.lines()).filter_map(move |(number, line)| {
        let (name, value) = named_value(line);
        (!old.contains(line.trim()) && hosts.has_test_address(name, value)).then_some(number)
    })
}

/// Splits a line, without its comment.
fn named_value(line: &str) -> (&str, &str) {
    let data = line
        .split(" #")
        .next()
        .filter(|it| !it.starts_with('#'))
        .unwrap_or_default();
    let pair = data
        .split_once(": ")
        .or_else(|| data.split_once('=').filter(|(name, _)| !name.contains(':')));
    pair.unwrap_or(("", data))
}

fn is_ip(word: &str) -> bool {
    word.parse::<Ipv4Addr>().is_ok_and(|it| !it.is_unspecified())
}

/// Whether a word is a host wherever it stands. Java's packages have the domain in front, as in `com.shop.internal`.
fn has_domain(word: &str) -> bool {
    let first_label = word.split('.').next().unwrap_or_default();
    let is_package = PUBLIC_DOMAINS.iter().any(|it| it[1..] == *first_label);
    let mut domains = PUBLIC_DOMAINS.iter().chain(&PRIVATE_DOMAINS);
    !is_package && domains.any(|it| word.ends_with(it))
}

pub(crate) fn has_host(name: &str, value: &str) -> bool {
    !hosts_in(name, value).is_empty()
}

fn hosts_in<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    let name = name
        .trim_end_matches(|it: char| !it.is_alphabetic())
        .to_ascii_lowercase();
    let names_host = HOST_NAMES.split(' ').any(|end| name.ends_with(end)) && !value.contains('/');
    let is_in_host = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
    let mut hosts = Vec::new();
    let mut offset = 0;
    for piece in value.split_inclusive(|it| !is_in_host(it)) {
        let word = piece.trim_end_matches(|it| !is_in_host(it));
        let (before, after) = (&value[..offset], &value[offset + word.len()..]);
        offset += piece.len();

        let is_name = word.starts_with(char::is_alphabetic)
            && !before.ends_with('{')
            && !["true", "false", "null"].contains(&word);
        let has_port = after
            .strip_prefix(':')
            .is_some_and(|it| it.starts_with(char::is_numeric));
        let is_login = after.starts_with('@') || (after.starts_with(':') && !has_port);
        let follows_scheme = before.ends_with("//") && !SCHEMES_WITHOUT_HOST.iter().any(|it| before.ends_with(it));
        let is_in_place =
            names_host || follows_scheme || before.ends_with('@') && !is_login && (has_port || word.contains('.'));
        let host = word.trim_end_matches(CLUSTER_DOMAIN);
        let has_form_of_host = has_domain(host) || has_port && word.contains(['.', '-']);
        let is_host = is_name && !is_login && (is_in_place || has_form_of_host);
        if is_host || word == "localhost" || (is_ip(word) && !name.ends_with("version")) {
            hosts.push(host);
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_and_unknown_internal_hosts_are_pointed_out_and_public_ones_are_not() {
        let is_found = |line: &str| lines_with_test_addresses("db: 10.0.0.1\n# old: 10.0.0.2", line).count() == 1;
        for line in [
            "a: http://localhost:80",
            "a=jdbc:mysql://10.0.0.2/b?c=d",
            "- https://pay-test.example.com",
            "svc.target: pay-test.example.com",
            "a: redis.shop.svc.cluster.local",
            "host: ${REDIS:shop-redis}",
            "a: amqp://ann:x@mq:5672",
            "{\"a\":\"kafka.dev.example.com:9092\"}",
        ] {
            assert!(is_found(line), "{line}");
        }
        for line in [
            "a: http://10.0.0.1",
            "a: https://api.example.com/test",
            "uri: lb://orders",
            "host: ${HOST}",
            "a: com.shop.test",
            "a: com.shop.internal",
            "a: pay.example.com",
            "version: 1.2.3.4",
            "address: 0.0.0.0",
            "  # a: localhost",
            "url: /test",
        ] {
            assert!(!is_found(line), "{line}");
        }
    }
}
