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
        hosts_in(name, value).into_iter().any(|host| self.is_test_host(host))
    }

    fn is_test_host(&self, host: &str) -> bool {
        let is_loopback = host == "localhost" || host.starts_with("127.");
        let names_test_stage = host.split(['.', '-', '_']).any(is_test_stage);
        if is_loopback || names_test_stage {
            return true;
        }
        if self.used.contains(host) {
            return false;
        }
        // A public host is usually the same in all environments, unless the target has another one in its place.
        is_internal(host) || self.replaced.contains(host)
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

fn is_internal(host: &str) -> bool {
    let has_private_domain = PRIVATE_DOMAINS.iter().any(|it| host.ends_with(it));
    is_ip(host) || !host.contains('.') || has_private_domain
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

/// Returns the hosts in the value of the key `name`.
fn hosts_in<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    let kind = ValueKind::of(name, value);
    let hosts = words(value).filter(|word| word.is_host(kind));
    hosts.map(|word| word.without_cluster_domain()).collect()
}

/// What the name of a key says about its value.
#[derive(Clone, Copy, PartialEq)]
enum ValueKind {
    /// Hosts that need no scheme and no port, as in `host: redis`.
    Hosts,
    /// It can look like an IP address, as in `version: 1.2.3.4`.
    Version,
    Other,
}

impl ValueKind {
    fn of(name: &str, value: &str) -> Self {
        let name = name
            .trim_end_matches(|it: char| !it.is_alphabetic())
            .to_ascii_lowercase();
        if name.ends_with("version") {
            return Self::Version;
        }
        let names_host = HOST_NAMES.split(' ').any(|end| name.ends_with(end));
        let is_url_or_path = value.contains('/');
        if names_host && !is_url_or_path {
            Self::Hosts
        } else {
            Self::Other
        }
    }
}

/// A run of the characters that a host can have, and the rest of the value on both sides.
struct Word<'a> {
    before: &'a str,
    text: &'a str,
    after: &'a str,
}

fn words(value: &str) -> impl Iterator<Item = Word<'_>> {
    let is_separator = |it: char| !it.is_ascii_alphanumeric() && !".-_".contains(it);
    let mut offset = 0;
    value.split_inclusive(is_separator).map(move |piece| {
        let text = piece.trim_end_matches(is_separator);
        let (before, after) = (&value[..offset], &value[offset + text.len()..]);
        offset += piece.len();
        Word { before, text, after }
    })
}

impl<'a> Word<'a> {
    fn is_host(&self, kind: ValueKind) -> bool {
        if self.text == "localhost" {
            return true;
        }
        if is_ip(self.text) {
            return kind != ValueKind::Version;
        }
        if !self.is_name() || self.is_login() {
            return false;
        }
        kind == ValueKind::Hosts || self.is_in_place_of_host() || self.has_form_of_host()
    }

    /// Numbers, literals and the variable in `${HOST}` are no names.
    fn is_name(&self) -> bool {
        let is_variable = self.before.ends_with('{');
        let is_literal = ["true", "false", "null"].contains(&self.text);
        self.text.starts_with(char::is_alphabetic) && !is_variable && !is_literal
    }

    /// Whether it is the user or the password in `user:password@host`.
    fn is_login(&self) -> bool {
        let precedes_password = self.after.starts_with(':') && !self.has_port();
        precedes_password || self.after.starts_with('@')
    }

    /// Whether it stands where a URL has its host: behind the scheme, or behind the login.
    fn is_in_place_of_host(&self) -> bool {
        if self.before.ends_with("//") {
            return !SCHEMES_WITHOUT_HOST.iter().any(|it| self.before.ends_with(it));
        }
        let follows_login = self.before.ends_with('@');
        follows_login && (self.has_port() || self.text.contains('.'))
    }

    /// Whether it looks like `pay.example.com` or `shop-redis:6379`.
    fn has_form_of_host(&self) -> bool {
        let has_several_parts = self.text.contains(['.', '-']);
        has_domain(self.without_cluster_domain()) || (has_several_parts && self.has_port())
    }

    fn has_port(&self) -> bool {
        let behind_colon = self.after.strip_prefix(':');
        behind_colon.is_some_and(|it| it.starts_with(char::is_numeric))
    }

    fn without_cluster_domain(&self) -> &'a str {
        self.text.trim_end_matches(CLUSTER_DOMAIN)
    }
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
