//! The search for services: what a person types to find one.

use muster_model::{ServiceKey, ServiceSnapshot, ServiceState, matches_wildcards};
use std::collections::HashSet;
use std::sync::Arc;

/// The longest search, in bytes. No service name is longer.
const BYTES_MAX: usize = 2_048;
/// The most words in a search. Each is compared with every service.
const WORDS_MAX: usize = 16;

/// Conditions that a service must meet, as a person types them: words separated by spaces.
///
/// A word is a part of the name or of the group, in upper or lower case, or the start of an instance's address. A prefix limits a
/// word to one property: `ip:10.0.0.7`, `group:ORDER`, `meta:zone=a` or `is:down`. `app:web` finds the services that an
/// application subscribes to.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ServiceSearch(Vec<Condition>);

#[derive(Clone, PartialEq, Eq, Debug)]
enum Condition {
    Word(String),
    Address(String),
    Group(String),
    /// A part of the name of an application, and the services that it subscribes to.
    Application(String, HashSet<ServiceKey>),
    /// Without a value, any value fits.
    Metadata(String, Option<String>),
    /// `None` for a word that is no state. No service has it.
    State(Option<ServiceState>),
}

impl ServiceSearch {
    /// Parses a search. It never fails, because people see the result while they type. A search that is too long finds nothing.
    pub fn parse(text: &str) -> Self {
        if text.len() > BYTES_MAX || text.split_whitespace().count() > WORDS_MAX {
            return Self(vec![Condition::State(None)]);
        }
        Self(text.split_whitespace().map(Condition::parse).collect())
    }

    /// Whether it asks for applications, which need [`ServiceSearch::set_subscriptions`].
    pub fn needs_subscriptions(&self) -> bool {
        self.0
            .iter()
            .any(|condition| matches!(condition, Condition::Application(..)))
    }

    /// Sets the subscriptions: each service with the name of an application. Before that, `app:web` finds nothing.
    pub fn set_subscriptions<'a>(&mut self, subscriptions: impl Iterator<Item = (&'a ServiceKey, &'a str)> + Clone) {
        for condition in &mut self.0 {
            if let Condition::Application(name, services) = condition {
                let found = subscriptions
                    .clone()
                    .filter(|(_, application)| contains(application, name));
                *services = found.map(|(service, _)| service.clone()).collect();
            }
        }
    }

    /// Returns the first word such as `owner:web`. It looks like `ip:10.0.0.7`, but is compared with names.
    pub fn unknown_key(text: &str) -> Option<&str> {
        let is_unknown = |word: &&str| {
            let key = word.split_once(':').map_or("", |(key, _)| key);
            !key.is_empty()
                && key.bytes().all(|byte| byte.is_ascii_lowercase())
                && matches!(Condition::parse(word), Condition::Word(_))
        };
        text.split_whitespace().find(is_unknown)
    }

    /// Whether the name alone rules the service out. It is cheaper than [`ServiceSearch::matches`].
    pub(crate) fn excludes(&self, key: &ServiceKey) -> bool {
        self.0.iter().any(|condition| match condition {
            Condition::Word(word) => !is_address(word) && !is_in_name(key, word),
            Condition::Group(group) => !contains(key.group().as_str(), group),
            Condition::Application(_, services) => !services.contains(key),
            _ => false,
        })
    }

    /// `list` returns the list of the service. Most searches do not need it.
    pub(crate) fn matches(
        &self,
        service: &ServiceKey,
        state: ServiceState,
        list: impl Fn() -> Arc<ServiceSnapshot>,
    ) -> bool {
        self.0.iter().all(|condition| match condition {
            Condition::Word(word) => is_in_name(service, word) || (is_address(word) && has_address(&list(), word)),
            Condition::Address(start) => has_address(&list(), start),
            Condition::Group(group) => contains(service.group().as_str(), group),
            Condition::Application(_, services) => services.contains(service),
            Condition::Metadata(key, value) => list().instances.iter().any(|instance| {
                let held = instance.metadata.get(key);
                held.is_some_and(|held| value.as_ref().is_none_or(|value| held == value))
            }),
            Condition::State(asked) => *asked == Some(state),
        })
    }
}

impl Condition {
    /// Other words before a colon are part of a name: names of Dubbo contain colons.
    fn parse(word: &str) -> Self {
        match word.split_once(':') {
            Some(("ip", start)) => Condition::Address(start.to_owned()),
            Some(("group", group)) => Condition::Group(group.to_owned()),
            Some(("app", name)) => Condition::Application(name.to_owned(), HashSet::new()),
            Some(("meta", pair)) => match pair.split_once('=') {
                Some((key, value)) => Condition::Metadata(key.to_owned(), Some(value.to_owned())),
                None => Condition::Metadata(pair.to_owned(), None),
            },
            Some(("is", state)) => Condition::State(ServiceState::parse(state)),
            _ => Condition::Word(word.to_owned()),
        }
    }
}

/// Whether the word can be the start of an IPv4 address, such as `10.0.` or `10.0.0.7:80`.
fn is_address(word: &str) -> bool {
    word.contains('.')
        && word.starts_with(|c: char| c.is_ascii_digit())
        && word.bytes().all(|byte| byte.is_ascii_digit() || b".:".contains(&byte))
}

fn has_address(snapshot: &ServiceSnapshot, start: &str) -> bool {
    let mut instances = snapshot.instances.iter();
    instances.any(|instance| instance.key.to_string().starts_with(start))
}

fn is_in_name(key: &ServiceKey, word: &str) -> bool {
    let name = key.name().as_str();
    let fits_pattern = word.contains('*') && matches_wildcards(&word.to_ascii_lowercase(), &name.to_ascii_lowercase());
    fits_pattern || contains(name, word) || contains(key.group().as_str(), word)
}

/// Whether `text` contains `part`. ASCII letters match in any case.
fn contains(text: &str, part: &str) -> bool {
    part.is_empty()
        || text
            .as_bytes()
            .windows(part.len())
            .any(|window| window.eq_ignore_ascii_case(part.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Testbed, instance, service_in};
    use muster_model::Kind;

    #[test]
    fn a_word_with_an_unknown_key_is_found() {
        for (text, expected) in [
            ("ip:10.0 owner:web", Some("owner:web")),
            ("meta:zone=a is:down group:a app:web", None),
            ("orders 10.0.0.7:80 :1.0:", None),
        ] {
            assert_eq!(ServiceSearch::unknown_key(text), expected, "{text:?}");
        }
    }

    #[test]
    fn an_application_is_found_by_a_part_of_its_name_once_the_subscriptions_are_known() {
        let (orders, billing) = (
            service_in("public", "g", "orders"),
            service_in("public", "g", "billing"),
        );
        let mut search = ServiceSearch::parse("app:WEB");
        assert!(search.needs_subscriptions() && search.excludes(&orders));
        search.set_subscriptions([(&orders, "web-shop"), (&billing, "jobs")].into_iter());
        assert!(!search.excludes(&orders) && search.excludes(&billing));
        assert!(!ServiceSearch::parse("web").needs_subscriptions());
    }

    #[tokio::test]
    async fn words_find_names_groups_addresses_and_metadata() {
        let bed = Testbed::start();
        let key = service_in("public", "ORDER", "providers:com.acme.Orders:1.0:");
        let mut serving = instance("10.0.0.7:8080", Kind::Ephemeral);
        serving.metadata = [("zone".to_owned(), "a".to_owned())].into_iter().collect();
        bed.naming.register(&bed.context(), &key, serving).await.unwrap();
        for (text, expected) in [
            ("", true),
            ("ACME orders", true),
            ("acme billing", false),
            ("providers:com", true),
            ("order", true),
            ("1.0", true),
            ("2.0", false),
            ("10.0.0.7", true),
            ("10.0.0.7:8080", true),
            ("10.0.0.8", false),
            ("ip:10.0", true),
            ("ip:0.0.7", false),
            ("group:order", true),
            ("group:acme", false),
            ("meta:zone", true),
            ("meta:zone=a", true),
            ("meta:zone=b", false),
            ("is:healthy", true),
            ("is:down", false),
            ("is:fine", false),
            ("acme ".repeat(WORDS_MAX).as_str(), true),
            ("acme ".repeat(WORDS_MAX + 1).as_str(), false),
        ] {
            let search = ServiceSearch::parse(text);
            let found = !search.excludes(&key) && search.matches(&key, ServiceState::Healthy, || bed.snapshot(&key));
            assert_eq!(found, expected, "{text:?}");
        }
    }
}
