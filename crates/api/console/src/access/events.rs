//! The audit of all members, with a search and pages.

use crate::html::Texts;
use crate::html::format::{age, hidden_fields, link};
use crate::html::notice::missing_parts;
use crate::html::number::grouped;
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_admin_model::answers::AccessEvent;
use muster_admin_model::audit::{Filter, Page, parse_time};
use muster_auth::Outcome;
use muster_model::{AuditAction, MemberId};
use muster_operations::ask_members::absences;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;

/// The events on a page.
const SHOWN: usize = 100;
/// The outcomes that the list can be limited to.
const OUTCOMES: [Outcome; 4] = [Outcome::Done, Outcome::Refused, Outcome::Observed, Outcome::Failed];

/// The search as it was typed.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Search {
    /// The outcome.
    is: String,
    by: String,
    /// The action. A field with that name would hide the address of its form from the script.
    did: String,
    resource: String,
    since: String,
    until: String,
    before: String,
}

impl Search {
    fn filter(&self, now_ms: u64) -> Result<Filter, &'static str> {
        let given = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let time = |text| given(text).map(|text| parse_time(&text, now_ms)).transpose();
        Filter {
            count: SHOWN,
            outcome: given(&self.is),
            user: given(&self.by),
            action: given(&self.did),
            resource: given(&self.resource),
            since: time(&self.since)?,
            until: time(&self.until)?,
            before: given(&self.before).map(|text| text.parse()).transpose()?,
            copies: true,
        }
        .checked()
    }

    /// The address of this search with another outcome or on another page.
    fn link(&self, outcome: &str, before: &str) -> String {
        let Self {
            by,
            did,
            resource,
            since,
            until,
            ..
        } = self;
        let fields = [
            ("by", by),
            ("did", did),
            ("resource", resource),
            ("since", since),
            ("until", until),
        ];
        let fields = fields.map(|(name, value)| (name, value.as_str()));
        link(
            "access",
            &[&[("tab", "events"), ("is", outcome), ("before", before)], &fields[..]].concat(),
        )
    }

    fn render(&self, texts: Texts) -> Html {
        let field = |name: &str, label: &str, value: &str, example: Option<&str>| {
            html! { label { b { (label) }
                input name=(name) value=(value) placeholder=[example] list=[(name == "did").then_some("actions")]
                    autocomplete="off" spellcheck="false";
            } }
        };
        let choice = |outcome: &str, label: &str| {
            html! { li { a href=(self.link(outcome, "")) aria-current=[(self.is == outcome).then_some("true")] { (label) } } }
        };
        html! {
            form #filter .card.form.whole.first role="search" aria-label=(texts.events()) action="access" { div.fields {
                (hidden_fields(&[("tab", "events"), ("is", &self.is)]))
                (field("by", texts.who(), &self.by, None))
                (field("did", texts.action(), &self.did, None))
                (field("resource", texts.event_resource(), &self.resource, None))
                (field("since", texts.events_since(), &self.since, Some("2h")))
                (field("until", texts.events_until(), &self.until, Some("2026-01-31 08:00")))
                div.acts { button { (texts.search()) } }
                datalist #actions { @for action in AuditAction::ALL { option value=(action.as_str()) label=(texts.action_of(action.as_str())) {} } }
            } }
            ul.sieve aria-label=(texts.outcome()) {
                (choice("", texts.all()))
                @for outcome in OUTCOMES { (choice(outcome.as_str(), texts.outcome_of(outcome))) }
            }
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct EventList {
    search: Search,
    /// `None` if a time of the search is not valid.
    page: Option<Page>,
    absences: Vec<(MemberId, String)>,
}

impl EventList {
    /// The caller has checked the permission.
    pub(super) async fn of_all_members(call: &Visit) -> Result<Self, Refusal> {
        let mut list = Self {
            search: call.form.parse()?,
            page: None,
            absences: Vec::new(),
        };
        if let Ok(filter) = list.search.filter(call.server.clock.wall_ms()) {
            let answers = call.members.events(filter.for_members()).await;
            list.absences = absences(&answers);
            let answers = answers.into_iter();
            list.page = Some(filter.page(answers.filter_map(|(id, answer)| Some((id.0, answer.ok()?.events)))));
        }
        Ok(list)
    }

    pub(super) fn render(&self, texts: Texts, now_ms: u64) -> Html {
        html! {
            (self.search.render(texts))
            (missing_parts(texts, &self.absences, texts.their_events()))
            @for member in self.page.iter().flat_map(|page| &page.unsearched) { p.note.warn { (texts.events_unsearched(*member)) } }
            @match &self.page {
                None => p.note.ill role="alert" { (texts.bad_event_time()) },
                Some(page) => div.card { (self.table(texts, page, now_ms)) },
            }
        }
    }

    fn table(&self, texts: Texts, page: &Page, now_ms: u64) -> Html {
        let (search, is_first) = (&self.search, self.search.before.is_empty());
        html! {
            @if page.events.is_empty() { div.none { h2 { (texts.nothing_found()) } } } @else {
                table.fit {
                    thead { tr {
                        @for head in [texts.action(), texts.outcome(), texts.who()] { th scope="col" { (head) } }
                        th.mid scope="col" { (texts.node()) }
                        th scope="col" { (texts.time()) }
                    } }
                    tbody { @for event in &page.events { (row(texts, event, now_ms)) } }
                }
            }
            @if page.next.is_some() || !is_first { div.foot { div.turn {
                @if !is_first { a.btn.small href=(search.link(&search.is, "")) { (texts.newest_events()) } }
                @if let Some(next) = page.next { a.btn.small href=(search.link(&search.is, &next.to_string())) { (texts.older_events()) } }
            } } }
        }
    }
}

fn row(texts: Texts, event: &AccessEvent, now_ms: u64) -> Html {
    // A newer member may know further outcomes.
    let outcome = OUTCOMES.into_iter().find(|known| known.as_str() == event.outcome);
    let word = outcome.map_or(event.outcome.as_str(), |known| texts.outcome_of(known));
    let tone = if outcome == Some(Outcome::Done) { "well" } else { "warn" };
    html! { tr {
        th.long scope="row" { (texts.action_of(&event.action)) " " span.dim { (event.resource) } }
        td.term { span.(tone) { (word) } @if event.count > 1 { " × " (grouped(event.count as usize)) } }
        td { (event.principal) " " span.dim.mid { @if let Some(source) = &event.source { (source) } } }
        td.mid { (event.member) }
        td { (age(texts, event.time_ms, now_ms)) }
    } }
}
