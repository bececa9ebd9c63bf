//! The events of access control. Each member knows only those of the requests that it has answered.

use crate::html::Texts;
use crate::html::format::{age, link};
use crate::html::notice::missing_parts;
use crate::html::number::grouped;
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_admin_model::answers::AccessEvent;
use muster_auth::Outcome;
use muster_model::MemberId;
use muster_operations::ask_members::absences;
use std::cmp::Reverse;

/// The newest events that a page shows.
const SHOWN: usize = 200;
/// The outcomes that the list can be limited to.
const OUTCOMES: [Outcome; 4] = [Outcome::Done, Outcome::Refused, Outcome::Observed, Outcome::Failed];

#[derive(Clone, Debug)]
pub(crate) struct EventList {
    /// The outcome that the events are limited to, or nothing.
    outcome: String,
    /// The newest first.
    rows: Vec<(MemberId, AccessEvent)>,
    absences: Vec<(MemberId, String)>,
}

impl EventList {
    /// The caller has checked the permission.
    pub(super) async fn of_all_members(call: &Visit, outcome: &str) -> Self {
        let wanted = (!outcome.is_empty()).then(|| outcome.to_owned());
        let answers = call.members.events(SHOWN, wanted).await;
        let absences = absences(&answers);
        let mut rows = Vec::new();
        for (member, answer) in answers {
            let events = answer.into_iter().flat_map(|answer| answer.events);
            rows.extend(events.map(|event| (member, event)));
        }
        rows.sort_by_key(|(_, event)| Reverse(event.time_ms));
        rows.truncate(SHOWN);
        Self {
            outcome: outcome.to_owned(),
            rows,
            absences,
        }
    }

    pub(super) fn render(&self, texts: Texts, now_ms: u64) -> Html {
        html! {
            (self.outcomes(texts))
            (missing_parts(texts, &self.absences, texts.their_events()))
            div.card { @if self.rows.is_empty() { div.none { h2 { (texts.none_yet()) } } } @else {
                table.fit {
                    thead { tr {
                        @for head in [texts.action(), texts.outcome(), texts.who()] { th scope="col" { (head) } }
                        th.mid scope="col" { (texts.node()) }
                        th scope="col" { (texts.time()) }
                    } }
                    tbody { @for (member, event) in &self.rows { (row(texts, *member, event, now_ms)) } }
                }
            } }
            @if self.rows.len() == SHOWN { p.centre.dim { (texts.only_newest_events()) " " code { "muster audit" } } }
        }
    }

    fn outcomes(&self, texts: Texts) -> Html {
        let choice = |outcome: &str, label: &str| {
            let is_current = self.outcome == outcome;
            let target = link("access", &[("tab", "events"), ("is", outcome)]);
            html! { li { a href=(target) aria-current=[is_current.then_some("true")] { (label) } } }
        };
        html! {
            ul.sieve aria-label=(texts.outcome()) {
                (choice("", texts.all()))
                @for outcome in OUTCOMES { (choice(outcome.as_str(), texts.outcome_of(outcome))) }
            }
        }
    }
}

fn row(texts: Texts, member: MemberId, event: &AccessEvent, now_ms: u64) -> Html {
    // A newer member may know further outcomes.
    let outcome = OUTCOMES.into_iter().find(|known| known.as_str() == event.outcome);
    let word = outcome.map_or(event.outcome.as_str(), |known| texts.outcome_of(known));
    let tone = if outcome == Some(Outcome::Done) { "well" } else { "warn" };
    html! { tr {
        th.long scope="row" { (texts.action_of(&event.action)) " " span.dim { (event.resource) } }
        td.term { span.(tone) { (word) } @if event.count > 1 { " × " (grouped(event.count as usize)) } }
        td { (event.principal) " " span.dim { @if let Some(source) = &event.source { (source) } } }
        td.mid { (member.0) }
        td { (age(texts, event.time_ms, now_ms)) }
    } }
}
