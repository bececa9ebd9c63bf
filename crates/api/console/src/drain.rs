//! The page that says whether disabled instances can be stopped.

use crate::Texts;
use crate::changes::{DeliveryRow, deliveries};
use crate::icons::icon;
use crate::number::grouped;
use crate::page::Frame;
use crate::target::{ManyAct, Target, page_of};
use maud::{Markup, html};
use muster_model::ServiceKey;

/// How many instances of a service get requests.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Serving {
    pub service: ServiceKey,
    pub now: usize,
    pub total: usize,
}

/// Instances that were disabled, and which subscribers know it.
#[derive(Clone, Debug)]
pub struct DrainPage {
    pub target: Target,
    /// Whether no subscriber uses the instances any more.
    pub is_safe: bool,
    /// Whether one of the instances is enabled: it was not disabled, or has registered again since.
    pub is_enabled: bool,
    /// The services of the instances.
    pub services: Vec<Serving>,
    /// The subscribers that have confirmed a list without the instances.
    pub confirmed: usize,
    /// The first ones of those that have not.
    pub missing: Vec<DeliveryRow>,
    /// How many have not.
    pub missing_total: usize,
    /// The addresses of subscribers that have left without confirming.
    pub left: Vec<String>,
    /// Whether Eureka clients may still have an old list.
    pub polling: bool,
    /// Members that do not tell their subscribers.
    pub silent: Vec<u64>,
    /// Members that still show one of the instances to clients.
    pub showing: Vec<u64>,
    /// Members with more subscribers than they can name.
    pub crowded: Vec<u64>,
}

impl DrainPage {
    pub fn render(&self, frame: &Frame) -> Markup {
        let texts = frame.texts();
        let instances = self.target.title();
        if self.is_safe {
            // The question is answered, so nobody has to ask all members every second any more.
            let title = texts.safe_to_stop(&instances);
            frame.around(&title, &self.content(frame, &title))
        } else {
            let title = texts.not_safe_yet(&instances);
            frame.live(&title, &self.content(frame, &title))
        }
    }

    /// Whether only subscribers are missing that have left.
    fn waits_for_return(&self) -> bool {
        let is_told = self.missing.is_empty() && self.silent.is_empty();
        !self.is_safe && !self.polling && is_told && self.showing.is_empty() && self.crowded.is_empty()
    }

    fn content(&self, frame: &Frame, title: &str) -> Markup {
        let texts = frame.texts();
        let shape = if self.is_safe { "check" } else { "draining" };
        let act = if self.is_enabled {
            ManyAct::Disable
        } else {
            ManyAct::Enable
        };
        html! {
            p.path { a href=(frame.link("services")) { (texts.services()) } " / " a href=(self.target.page()) { (self.target.name()) } }
            div.head role="status" { h1.long .well[self.is_safe] { (icon(shape, 18)) " " (title) } }
            @if self.is_enabled { p.note.warn { (texts.still_enabled()) } } @else { (self.notes(texts)) }
            ul.card.facts.first {
                @for row in &self.services {
                    li {
                        a.name.long href=(page_of(&row.service)) { (row.service.name().as_str()) }
                        span { (texts.stay_serving(row.now, row.total)) }
                    }
                }
            }
            @if !self.is_enabled && !self.missing.is_empty() {
                h2.part { (texts.not_confirmed()) }
                div.card { (deliveries(texts, &self.missing, self.missing_total)) }
            }
            form.first action="instances" {
                (self.target.fields())
                button name="act" value=(act.as_str()) { (act.ask(texts)) }
            }
        }
    }

    /// How many subscribers have confirmed, and what else is missing.
    fn notes(&self, texts: Texts) -> Markup {
        html! {
            p.sum { (texts.have_confirmed()) " " b { (grouped(self.confirmed)) } }
            @for member in &self.silent { p.note.warn { (texts.member_silent(*member)) } }
            @for member in &self.showing { p.note.warn { (texts.member_shows(*member)) } }
            @for member in &self.crowded { p.note.warn { (texts.member_crowded(*member)) } }
            @if self.polling { p.note { (texts.clients_poll()) } }
            @if self.waits_for_return() { p.note { (texts.may_return()) } }
            @for address in &self.left { p.note.warn { (texts.has_left(address)) } }
        }
    }
}
