//! The latest changes of instances, and the subscribers that have learned of one.

use crate::html::format::{age, link, or_dash, time};
use crate::html::frame::Frame;
use crate::html::switcher::{NamespaceRow, options};
use crate::html::{Texts, bars};
use crate::services::view::{link_about, parameters_of, service_link};
use maud::{Markup, html};

/// How many subscribers have learned of a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Told {
    pub subscribers: u64,
    pub confirmed: u64,
    /// The time until the last of them had confirmed.
    pub slowest_ms: Option<u64>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ChangeRow {
    pub id: String,
    pub at_ms: u64,
    pub namespace: String,
    pub group: String,
    pub name: String,
    /// The instance.
    pub address: String,
    /// `joined`, `left`, `healthy` and so on, as in the admin API.
    pub event: String,
    pub cause: String,
    /// Who has asked for it, and from where.
    pub by: Option<String>,
    pub source: Option<String>,
    /// The first values that have changed.
    pub values: Vec<ChangedValue>,
    /// Only for the newest change of a service.
    pub told: Option<Told>,
}

/// The weight of an instance or a value of its metadata, before and after a change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ChangedValue {
    /// The key in the metadata. `None` for the weight.
    pub key: Option<String>,
    pub before: Option<String>,
    pub after: Option<String>,
}

/// Changes, the newest first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ChangeList {
    pub rows: Vec<ChangeRow>,
    /// Members that did not answer.
    pub silent: Vec<u64>,
    /// The time since which none is missing.
    pub known_since_ms: Option<u64>,
    pub now_ms: u64,
}

impl ChangeRow {
    /// The address of a page about the service of the change.
    fn link(&self, page: &str, parameter: (&str, &str)) -> String {
        let service = [&*self.namespace, &self.group, &self.name];
        link_about(page, service, &[parameter])
    }

    fn values(&self, texts: Texts) -> Markup {
        let shown = |value: &Option<String>| value.clone().unwrap_or_else(|| texts.no_details().to_owned());
        html! { @for value in &self.values {
            " " span.pair {
                @if let Some(key) = &value.key { span.dim { (key) "=" } }
                (shown(&value.before)) " → " (shown(&value.after))
            }
        } }
    }

    /// Why it has happened, and who has asked for it.
    fn cause(&self, texts: Texts) -> Markup {
        html! {
            (texts.cause_of(&self.cause, &self.event))
            @if let Some(by) = &self.by {
                " · " (by)
                @if let Some(source) = self.source.as_ref().filter(|source| *source != by) { " " span.dim { (source) } }
            }
        }
    }
}

impl Told {
    fn text(self, texts: Texts) -> String {
        match (self.subscribers, self.slowest_ms) {
            (0, _) => texts.told_nobody().to_owned(),
            (_, Some(ms)) => texts.told_in(self.confirmed, self.subscribers, ms),
            (_, None) => texts.told(self.confirmed, self.subscribers),
        }
    }
}

impl ChangeList {
    /// Keeps the changes with this text in the name or group of the service, in the address, in what has happened, or in who has asked
    /// for it.
    pub(crate) fn search(&mut self, texts: Texts, text: &str) {
        let text = text.to_lowercase();
        self.rows.retain(|row| {
            let by = row.by.as_deref().unwrap_or_default();
            let shown = [&*row.name, &row.group, &row.address, texts.event_of(&row.event), by];
            shown.iter().any(|shown| shown.to_lowercase().contains(&text))
        });
    }

    /// `nothing` is shown if there are no changes.
    pub(crate) fn render(&self, texts: Texts, with_service: bool, nothing: &str) -> Markup {
        html! {
            @for member in &self.silent { p.note.warn { (texts.member_silent(*member)) } }
            div.card {
                @if self.rows.is_empty() { div.none { h2 { (nothing) } } } @else {
                    table.fit {
                        thead { tr {
                            th scope="col" { (texts.time()) }
                            @if with_service { th scope="col" { (texts.service()) } }
                            th.mid[with_service] scope="col" { (texts.address()) }
                            th scope="col" { (texts.change()) }
                            th.wide scope="col" { (texts.why()) }
                            th.mid scope="col" { (texts.told_to()) }
                        } }
                        tbody #rows { @for row in &self.rows { (self.row(texts, row, with_service)) } }
                    }
                }
                @if let Some(since_ms) = self.known_since_ms {
                    div.foot { span { (texts.known_since(&time(since_ms))) } }
                }
            }
        }
    }

    fn row(&self, texts: Texts, row: &ChangeRow, with_service: bool) -> Markup {
        html! {
            tr id=(bars::short_id('c', &row.id)) {
                td { (age(texts, row.at_ms, self.now_ms)) }
                @if with_service {
                    td {
                        a href=(service_link(&row.namespace, &row.group, &row.name)) { (row.name) }
                        // On narrow screens, instead of the next column.
                        small.slim { (row.address) }
                    }
                }
                th.address.mid[with_service] scope="row" { a href=(row.link("why", ("address", &row.address))) { (row.address) } }
                td { a.name.term href=(row.link("change", ("id", &row.id))) { (texts.event_of(&row.event)) } (row.values(texts)) }
                td.wide { (row.cause(texts)) }
                td.mid { @match row.told { Some(told) => (told.text(texts)), None => span.dim { (texts.no_details()) } } }
            }
        }
    }
}

/// The changes in a namespace.
#[derive(Clone, Debug)]
pub(crate) struct ChangesPage {
    pub namespace: String,
    pub namespaces: Vec<NamespaceRow>,
    /// What the changes are searched for, or nothing.
    pub search: String,
    pub changes: ChangeList,
    /// Whether the page has read as many changes as it can. Then it does not update itself, because that takes long.
    pub is_long: bool,
}

impl ChangesPage {
    pub(crate) fn render(&self, frame: &Frame) -> Markup {
        let texts = frame.texts();
        let [namespace, ..] = parameters_of([&self.namespace, "", ""]);
        let nothing = if self.search.is_empty() {
            texts.no_changes()
        } else {
            texts.nothing_found()
        };
        let content = html! {
            div.head {
                h1 { (texts.changes()) }
                label.in {
                    span.dim { (texts.in_namespace()) } " "
                    select name="ns" form="find" aria-label=(texts.namespace()) { (options(&self.namespaces, &self.namespace)) }
                }
                form #find .find role="search" action="changes" {
                    input #q type="search" name="q" value=(self.search) placeholder=(texts.search_changes_hint())
                        aria-label=(texts.search_changes()) autocomplete="off" spellcheck="false";
                    button { (texts.search()) }
                }
            }
            section #list .first {
                (self.changes.render(texts, true, nothing))
                @if !self.is_long && self.changes.known_since_ms.is_none() {
                    p.centre { a.btn href=(link("changes", &[namespace, ("all", "true")])) { (texts.earlier_changes()) } }
                }
            }
        };
        if self.is_long {
            frame.around(texts.changes(), &content)
        } else {
            frame.live(texts.changes(), &content)
        }
    }
}

/// Whether a subscriber has the newest list.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Delivery {
    /// It does not answer pushes.
    Unanswered,
    /// The newest list is too large to push. The subscriber has to ask for it.
    TooLarge,
    Behind,
    Confirmed,
}

impl Delivery {
    pub(crate) fn render(self, texts: Texts) -> Markup {
        html! { @match self {
            Delivery::Confirmed => span.well { (texts.confirmed()) },
            Delivery::Behind => span.warn { (texts.not_confirmed()) },
            Delivery::Unanswered => span.ill { (texts.unanswered()) },
            Delivery::TooLarge => span.warn { (texts.too_large()) },
        } }
    }
}

/// A subscriber, and the newest list that was pushed to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct DeliveryRow {
    pub address: String,
    pub application: String,
    pub member: u64,
    pub delivery: Delivery,
    /// How often the newest list was sent.
    pub attempts: u32,
    /// The time from the change until it was sent, and until the subscriber had confirmed it.
    pub sent_ms: Option<u64>,
    pub confirmed_ms: Option<u64>,
}

/// One change, and who has learned of it.
#[derive(Clone, Debug)]
pub(crate) struct ChangePage {
    pub change: ChangeRow,
    /// Whether the service has not changed since.
    pub is_newest: bool,
    /// Those that have not confirmed come first.
    pub subscribers: Vec<DeliveryRow>,
    /// The subscribers that there are.
    pub total: usize,
    pub silent: Vec<u64>,
    pub now_ms: u64,
}

/// Lists the first ones of `total` subscribers.
pub(crate) fn deliveries(texts: Texts, rows: &[DeliveryRow], total: usize) -> Markup {
    let ms = |time: Option<u64>| html! { @match time { Some(ms) => { (ms) " ms" }, None => (texts.no_details()) } };
    html! {
        table.fit {
            thead { tr {
                th scope="col" { (texts.address()) }
                th.mid scope="col" { (texts.application()) }
                th.wide scope="col" { (texts.node()) }
                th scope="col" { (texts.newest_list()) }
                th.num.mid scope="col" { (texts.sent()) }
                th.num.mid scope="col" { (texts.confirmed()) }
                th.num.wide scope="col" { (texts.attempts()) }
            } }
            tbody #rows { @for row in rows {
                tr id=(bars::short_id('u', &(&row.address, row.member))) {
                    th.address scope="row" { (row.address) }
                    td.mid { (or_dash(texts, &row.application)) }
                    td.wide { (row.member) }
                    td { (row.delivery.render(texts)) }
                    td.num.mid { (ms(row.sent_ms)) }
                    td.num.mid { (ms(row.confirmed_ms)) }
                    td.num.wide { (row.attempts) }
                }
            } }
        }
        @if total > rows.len() { div.foot { span { (texts.page_of(1, rows.len(), total)) } } }
    }
}

impl ChangePage {
    /// The most subscribers on a page.
    pub(crate) const SIZE: usize = 200;

    pub(crate) fn render(&self, frame: &Frame) -> Markup {
        let (texts, change) = (frame.texts(), &self.change);
        let content = html! {
            p.path {
                a href=(frame.link("changes")) { (texts.changes()) } " / "
                a href=(service_link(&change.namespace, &change.group, &change.name)) { (change.name) }
            }
            div.head { h1.long { (change.address) " " (texts.event_of(&change.event)) } }
            p.sum { span { (change.cause(texts)) } span.dim { (age(texts, change.at_ms, self.now_ms)) " · " (time(change.at_ms)) } }
            @if !change.values.is_empty() { p.sum.long { (change.values(texts)) } }
            @if let Some(told) = change.told { p.sum { (texts.told_to()) " " b { (told.text(texts)) } } }
            @if !self.is_newest { p.note { (texts.covered()) } }
            @for member in &self.silent { p.note.warn { (texts.member_silent(*member)) } }
            h2.part { (texts.subscribers()) }
            div.card {
                @if self.subscribers.is_empty() { div.none { h2 { (texts.no_subscribers()) } } } @else {
                    (deliveries(texts, &self.subscribers, self.total))
                }
            }
        };
        frame.live(&change.address, &content)
    }
}
