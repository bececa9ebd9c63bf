//! Searches in the audit. A node applies a [`Filter`] to its events, and whoever asks all members [merges](Filter::page) their answers.

use crate::answers::AccessEvent;
use muster_model::parse_date_time;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::fmt;
use std::str::FromStr;

/// Texts are found anywhere in their field, in any case of ASCII letters.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct Filter {
    /// the most events
    pub count: usize,
    /// only events with this end
    #[cfg_attr(feature = "schema", schemars(extend("enum" = ["done", "refused", "observed", "failed"])))]
    pub outcome: Option<String>,
    /// only events whose principal has this text
    pub user: Option<String>,
    /// only events whose action has this text
    pub action: Option<String>,
    /// only events whose resource has this text
    pub resource: Option<String>,
    /// only events from this time on, in milliseconds since the Unix epoch
    pub since: Option<u64>,
    /// only events before this time
    pub until: Option<u64>,
    /// only events that follow this one in the list: its `time_ms`, `member` and `number`, joined by hyphens
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub before: Option<Position>,
    /// also the changes that other members have taken
    pub copies: bool,
}

impl Default for Filter {
    fn default() -> Self {
        Self {
            count: 100,
            outcome: None,
            user: None,
            action: None,
            resource: None,
            since: None,
            until: None,
            before: None,
            copies: false,
        }
    }
}

/// The place of an event in the audit of the cluster. It also identifies the event.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub struct Position {
    /// The time of its last repetition.
    pub time_ms: u64,
    /// The member that has taken the request.
    pub member: u64,
    /// The number that this member has given it.
    pub number: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.time_ms, self.member, self.number)
    }
}

impl FromStr for Position {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.split('-').map(|part| part.parse().ok()).collect::<Vec<_>>()[..] {
            [Some(time_ms), Some(member), Some(number)] => Ok(Self {
                time_ms,
                member,
                number,
            }),
            _ => Err("a position in the audit is three numbers, joined by hyphens"),
        }
    }
}

impl TryFrom<String> for Position {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

impl From<Position> for String {
    fn from(position: Position) -> Self {
        position.to_string()
    }
}

/// The fields of an event that a filter reads.
#[allow(missing_docs, reason = "as in `AccessEvent`")]
pub struct Facts<'a, F> {
    pub position: Position,
    pub outcome: &'a str,
    pub action: &'a str,
    pub resource: &'a str,
    /// A node would have to write it for each event.
    pub principal: F,
}

/// Events, the newest first.
#[derive(Clone, Debug)]
pub struct Page {
    /// At most [`Filter::count`].
    pub events: Vec<AccessEvent>,
    /// The value of [`Filter::before`] for the next page, if there is one.
    pub next: Option<Position>,
    /// The members of 0.7.0 whose older events were not searched. They ignore the filter.
    pub unsearched: Vec<u64>,
}

impl Filter {
    /// # Errors
    /// No time lies between `since` and `until`.
    pub fn checked(self) -> Result<Self, &'static str> {
        match self.since.zip(self.until) {
            Some((since, until)) if since >= until => {
                Err("--since must be earlier than --until, as in --since 2h --until 1h")
            }
            _ => Ok(self),
        }
    }

    /// Whether the event meets all conditions.
    pub fn accepts(&self, event: Facts<'_, impl FnOnce() -> String>) -> bool {
        self.covers(event.position)
            && self.outcome.as_ref().is_none_or(|outcome| event.outcome == outcome)
            && self
                .action
                .as_ref()
                .is_none_or(|action| has_action(event.action, action))
            && self.resource.as_ref().is_none_or(|name| has_name(event.resource, name))
            && self.user.as_ref().is_none_or(|user| has(&(event.principal)(), user))
    }

    fn covers(&self, position: Position) -> bool {
        let times = self.since.unwrap_or(0)..self.until.unwrap_or(u64::MAX);
        times.contains(&position.time_ms) && self.before.is_none_or(|before| position < before)
    }

    /// What each member is asked for a [page](Self::page). One more event shows that there is a next page.
    #[must_use]
    pub fn for_members(&self) -> Self {
        Self {
            count: self.count.saturating_add(1),
            copies: true,
            ..self.clone()
        }
    }

    /// Merges the answers of the members with these ids. A change that several have counts once.
    pub fn page(&self, answers: impl IntoIterator<Item = (u64, Vec<AccessEvent>)>) -> Page {
        let (mut events, mut unsearched) = (Vec::new(), Vec::new());
        for (member, answer) in answers {
            // A member of 0.7.0 names neither itself nor numbers.
            unsearched.extend(answer.get(self.count).filter(|event| event.member == 0).map(|_| member));
            events.extend(
                answer
                    .into_iter()
                    .rev()
                    .zip(0..)
                    .map(|(event, number)| match event.member {
                        0 => AccessEvent {
                            member,
                            number,
                            ..event
                        },
                        _ => event,
                    }),
            );
        }
        events.retain(|event| {
            self.accepts(Facts {
                position: event.position(),
                outcome: &event.outcome,
                action: &event.action,
                resource: &event.resource,
                principal: || event.principal.clone(),
            })
        });
        events.sort_by_key(|event| Reverse(event.position()));
        events.dedup_by_key(|event| event.position());
        let has_more = events.len() > self.count;
        events.truncate(self.count);
        let next = events.last().filter(|_| has_more).map(AccessEvent::position);
        let is_search = [&self.user, &self.action, &self.resource]
            .iter()
            .any(|text| text.is_some());
        unsearched.retain(|_| is_search || self.until.is_some() || self.before.is_some());
        Page {
            events,
            next,
            unsearched,
        }
    }
}

fn has(text: &str, wanted: &str) -> bool {
    let mut parts = text.as_bytes().windows(wanted.len().max(1));
    wanted.is_empty() || parts.any(|part| part.eq_ignore_ascii_case(wanted.as_bytes()))
}

/// The commands say delete where the audit says remove.
fn has_action(action: &str, wanted: &str) -> bool {
    let removed = action.strip_prefix("remove");
    has(action, wanted) || removed.is_some_and(|rest| has(&format!("delete{rest}"), wanted))
}

/// The commands join the parts of a name in other ways than the audit.
fn has_name(resource: &str, wanted: &str) -> bool {
    wanted.split(['/', '@']).all(|part| has(resource, part))
}

impl AccessEvent {
    /// Its place in the audit of the cluster.
    pub fn position(&self) -> Position {
        Position {
            time_ms: self.time_ms,
            member: self.member,
            number: self.number,
        }
    }
}

/// Reads a time that a person has typed: an age such as `2h`, or a date with or without a time and a zone. The default zone is UTC.
///
/// # Errors
/// Examples of what is accepted.
pub fn parse_time(text: &str, now_ms: u64) -> Result<u64, &'static str> {
    let text = text.trim();
    let units = [('s', 1_000), ('m', 60_000), ('h', 3_600_000), ('d', 86_400_000)];
    let age_ms = units.into_iter().find_map(|(unit, ms)| {
        let count: u64 = text.strip_suffix(unit)?.parse().ok()?;
        Some(count.saturating_mul(ms))
    });
    // The console shows times as `2026-01-01 16:00:00 UTC+08:00`.
    let date = text.replace(" UTC", "").replace(' ', "T");
    let mut completed = ["", "Z", ":00Z", "T00:00:00Z"].into_iter();
    let at_ms = completed.find_map(|end| parse_date_time(&format!("{date}{end}")));
    let wrong = "a time is an age such as 30m, 2h or 7d, or a date such as 2026-01-31, 2026-01-31T08:00 or 2026-01-31T16:00:00+08:00";
    age_ms.map(|ms| now_ms.saturating_sub(ms)).or(at_ms).ok_or(wrong)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(member: u64, number: u64, user: &str) -> AccessEvent {
        AccessEvent {
            time_ms: 5,
            first_time_ms: 5,
            count: 1,
            principal: format!("user:{user}"),
            source: None,
            action: "create user".to_owned(),
            resource: String::new(),
            outcome: "done".to_owned(),
            member,
            number,
        }
    }

    #[test]
    fn pages_have_each_event_once_also_if_all_have_one_time_and_several_members_have_them() {
        let all: Vec<_> = (0..7).map(|number| event(1 + number % 2, number, "ann")).collect();
        let mut filter = Filter {
            count: 3,
            user: Some("ANN".to_owned()),
            ..Filter::default()
        };
        let mut numbers = Vec::new();
        for has_next in [true, true, false] {
            let page = filter.page([(1, all.clone()), (2, all.clone()), (3, vec![event(3, 9, "bob")])]);
            numbers.extend(page.events.iter().map(|event| event.number));
            assert_eq!(page.next.is_some(), has_next);
            filter.before = page.next.map(|next| next.to_string().parse().unwrap());
        }
        assert_eq!(numbers, [5, 3, 1, 6, 4, 2, 0]);
    }

    #[test]
    fn an_event_is_found_by_the_words_and_names_of_the_commands() {
        let removal = AccessEvent {
            action: "remove configuration".to_owned(),
            resource: "public:PAY:config/a.yml".to_owned(),
            ..event(1, 1, "bob")
        };
        for (action, resource, count) in [
            ("delete", "public/PAY/a.yml", 1),
            ("remove", "PAY@@a", 1),
            ("create", "", 0),
            ("", "SHOP/a.yml", 0),
        ] {
            let filter = Filter {
                action: Some(action.to_owned()),
                resource: Some(resource.to_owned()),
                ..Filter::default()
            };
            assert_eq!(
                filter.page([(1, vec![removal.clone()])]).events.len(),
                count,
                "{action} {resource}"
            );
        }
    }

    #[test]
    fn a_time_is_an_age_or_a_date() {
        const DAY_MS: u64 = 86_400_000;
        for text in [
            "2d",
            "48h",
            "1970-01-02",
            "1970-01-02 00:00",
            "1970-01-02T08:00:00+08:00",
            "1970-01-02 08:00:00 UTC+08:00",
        ] {
            assert_eq!(parse_time(text, 3 * DAY_MS), Ok(DAY_MS), "{text}");
        }
        assert!(parse_time("yesterday", 0).is_err() && parse_time("01/02/2026", 0).is_err());
    }
}
