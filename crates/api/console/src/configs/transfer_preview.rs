//! Shows the plan of an import or a clone.

use super::difference::{difference, draft_of, reveal_button};
use super::keys::KeyPage;
use super::options::WriteParams;
use super::proposing::{Outcome, Tone};
use crate::html::Texts;
use crate::html::number::grouped;
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config::{Effect, Plan, Step};
use muster_config_files::{Bundle, Item, Namespace, Skipped};
use muster_model::{ConfigDraft, ConfigKey, NamespaceId};

const ROWS_MAX: usize = 500;
/// A plan shows the differences of this many configurations, if they are not longer than this.
const DIFFERENCES_MAX: usize = 50;
const COMPARED_BYTES_MAX: usize = 50_000;

#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    File,
    Namespace,
    /// The ticked keys.
    Keys(&'a KeyPage),
}

/// What is to be written.
pub(super) struct Batch {
    pub(super) items: Vec<(ConfigKey, ConfigDraft)>,
    /// The namespaces that get a name.
    pub(super) namespaces: Vec<Namespace>,
    skipped: Vec<Skipped>,
    pub(super) unreadable: usize,
    with_stale_md5: usize,
}

impl From<Bundle> for Batch {
    fn from(bundle: Bundle) -> Self {
        let keyed = |item: Item| (item.key(&NamespaceId::public()), item.draft);
        Self {
            unreadable: bundle.unreadable(),
            items: bundle.items.into_iter().map(keyed).collect(),
            namespaces: bundle.namespaces,
            skipped: bundle.skipped,
            with_stale_md5: bundle.with_stale_md5.len(),
        }
    }
}

pub(super) struct Preview<'a> {
    pub(super) batch: &'a Batch,
    pub(super) plan: &'a Plan,
    pub(super) options: &'a WriteParams,
    pub(super) source: Source<'a>,
}

impl Preview<'_> {
    /// `digest` stands for the plan.
    pub(super) fn render(&self, call: &Visit, texts: Texts, outcome: &Outcome, digest: &str) -> Html {
        let (batch, plan, is_by_key) = (self.batch, self.plan, matches!(self.source, Source::Keys(_)));
        let verb = match self.source {
            Source::File => texts.import(),
            Source::Namespace => texts.clone_verb(),
            Source::Keys(_) => texts.publish(),
        };
        let reveal = reveal_button(texts, self.options.secrets);
        let mut rows: Vec<_> = plan
            .steps
            .iter()
            .zip(&batch.items)
            .map(|(step, (_, draft))| (look(texts, &step.effect), step, draft))
            .collect();
        rows.sort_by_key(|((rank, ..), ..)| *rank);
        let has_difference = |place: usize, step: &Step, draft: &ConfigDraft| {
            let bytes = step.before.as_ref().map_or(0, |before| before.content.len()) + draft.content.len();
            place < DIFFERENCES_MAX && bytes <= COMPARED_BYTES_MAX && step.effect != Effect::Unchanged
        };
        let names: Vec<_> = batch.namespaces.iter().map(|namespace| &*namespace.name).collect();
        let has_work = plan
            .steps
            .iter()
            .any(|step| step.effect.writes() || !step.overridden_by.is_empty());
        let left_out = rows.len().saturating_sub(ROWS_MAX) + batch.skipped.len().saturating_sub(ROWS_MAX);
        html! {
            h2.part { (texts.preview()) }
            @if !is_by_key { p.sum.add {
                @for same in rows.chunk_by(|one, other| one.0 == other.0) { span.(same[0].0.1) { (same[0].0.2) " " b { (grouped(same.len())) } } }
                @if !batch.skipped.is_empty() { span.warn { (texts.not_read()) " " b { (grouped(batch.skipped.len())) } } }
            } }
            @if !names.is_empty() { p.add { (texts.new_namespaces(&names.join(", "))) } }
            @if batch.with_stale_md5 > 0 { p.add { (texts.with_stale_md5(batch.with_stale_md5)) } }
            ul.facts.plan {
                @for skipped in batch.skipped.iter().take(ROWS_MAX) {
                    li { span.warn { (texts.not_read()) } div.long { b { (skipped.name) } " " (texts.reason_of(&skipped.reason)) } }
                }
                @for (place, ((_, tone, word), step, draft)) in rows.iter().enumerate().take(ROWS_MAX) { li {
                    // "Overwritten" would say that the target loses its own values.
                    @if !is_by_key { span.(tone) { (word) } }
                    @let name = html! { b { (step.key.id) } " " small { (step.key.namespace) " / " (step.key.group) } };
                    @if let Effect::Invalid(reason) = &step.effect { div.long { (name) " " (texts.reason_of(reason)) } }
                    @else if is_by_key { div.long { (name) (difference(texts, &draft_of(step.before.as_ref()), draft, reveal.as_ref())) } }
                    @else if has_difference(place, step, draft) {
                        details.more.long { summary { (name) } (difference(texts, &draft_of(step.before.as_ref()), draft, reveal.as_ref())) }
                    } @else { div.long { (name) } }
                } }
            }
            @if left_out > 0 { p.centre.dim { (texts.left_out(&grouped(left_out))) } }
            (self.options.cautions(texts, plan))
            (outcome.notice(texts))
            div.acts.first.wraps {
                (call.label_or_address().in_confirmation(texts))
                @if plan.is_refused() { p.ill role="alert" { (texts.some_invalid()) } }
                @else if !has_work { p.dim { (texts.nothing_to_write()) } }
                @else {
                    @if let Source::File = self.source { small.no-script { (texts.file_again()) } }
                    (outcome.draft_button(texts, digest))
                    (outcome.buttons(call, texts, verb, digest, Tone::Plain))
                }
            }
        }
    }
}

/// The rank of an effect in a plan, its colour and its name.
fn look(texts: Texts, effect: &Effect) -> (u8, &'static str, &'static str) {
    match effect {
        Effect::Invalid(_) | Effect::Conflict => (0, "ill", texts.is_invalid()),
        Effect::Update | Effect::Delete => (1, "warn", texts.will_update()),
        Effect::Skip | Effect::Outdated(_) => (2, "off", texts.will_keep()),
        Effect::Create => (3, "well", texts.will_create()),
        Effect::Unchanged => (4, "off", texts.will_stay()),
    }
}
