//! The fields that all forms that publish share: the note, and the consent to what a publication also does.

use super::parts::{audience, link_to_proposal};
use super::proposing::{Outcome, may_withdraw};
use crate::html::Texts;
use crate::request::visit::{Visit, see_other};
use maud::{Html, html};
use muster_config::{Gray, NOTE_CHARS_MAX, Proposal, Rollback, Store, WriteMode, WriteOptions};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigDraft, ConfigKey};
use schemars::JsonSchema;
use serde::Deserialize;

/// The gray releases that a form names.
const NAMED_MAX: usize = 50;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct WriteParams {
    note: String,
    pub(super) end_gray: bool,
    plain_text: bool,
    force: bool,
    pub(super) exceed_history: bool,
    /// The button has said that it proposes. So nothing is published, even if the protection was removed since.
    propose: bool,
    /// The digest that an administrator confirms as an emergency. It takes the place of `seen`.
    emergency: Option<String>,
    /// The same for a change that is saved as a draft.
    draft: Option<String>,
    /// The id of the proposal from which the form was filled.
    pub(super) replaces: String,
}

impl WriteParams {
    /// The options with which a form begins that is filled from a proposal.
    pub(super) fn replacing(proposal: &Proposal) -> Self {
        Self {
            note: proposal.note.clone(),
            replaces: proposal.id.clone(),
            ..Self::default()
        }
    }

    /// Returns the digest that the visitor has confirmed, with any button.
    pub(super) fn confirmed<'a>(&'a self, seen: Option<&'a str>) -> Option<&'a str> {
        self.emergency.as_deref().or(self.draft.as_deref()).or(seen)
    }

    fn mode(&self, outcome: &Outcome) -> WriteMode {
        if self.emergency.is_some() {
            WriteMode::Emergency
        } else if self.propose || self.draft.is_some() || outcome.is_proposal() {
            WriteMode::Propose
        } else {
            WriteMode::Publish
        }
    }

    /// Whether the store for this outcome proposes.
    pub(super) fn proposes(&self, outcome: &Outcome) -> bool {
        self.mode(outcome) == WriteMode::Propose
    }

    /// Ends the writes of `store`. Leads to the proposal if they have become one, and otherwise to the page `published`.
    pub(super) async fn finish(&self, call: &Visit, store: &Store, published: &str) -> Result<Reply, Failure> {
        let proposed = store.submit(&call.context).await?;
        // An unchanged proposal keeps its id.
        if let Some(old) = self
            .replaced(call)
            .filter(|old| Some(&old.id) != proposed.as_ref() && may_withdraw(call, old))
        {
            // The change is made, so an error would mislead. The old proposal then stays in the list, and can be withdrawn there.
            let _ = call.configs.withdraw(&call.context, &old.id, "").await;
        }
        Ok(match proposed {
            Some(id) => see_other(&link_to_proposal(&id)),
            None => see_other(published),
        })
    }

    pub(super) fn replaced(&self, call: &Visit) -> Option<Proposal> {
        if self.replaces.is_empty() {
            return None;
        }
        let (proposal, _) = call.configs.proposal(&call.context, &self.replaces).ok()?;
        Some(proposal)
    }

    /// Returns the store that writes with these options. Pass it to [`Self::finish`] after the writes.
    pub(super) fn store(&self, call: &Visit, outcome: &Outcome) -> Result<Store, Failure> {
        Ok(call.configs.with_options(WriteOptions {
            mode: self.mode(outcome),
            note: self.note.clone(),
            ends_grays: self.end_gray,
            allows_plain_text: self.plain_text,
            forces_promotion: self.force,
            exceeds_history: self.exceed_history,
            history_bytes_used: 0,
        })?)
    }

    /// Returns a store that only collects, as if the visitor had given each consent that the form asks for.
    pub(super) fn dry_run_store(&self, call: &Visit) -> Result<Store, Failure> {
        Ok(call.configs.with_options(WriteOptions {
            mode: WriteMode::Propose,
            ends_grays: self.end_gray,
            allows_plain_text: true,
            forces_promotion: true,
            ..WriteOptions::default()
        })?)
    }

    pub(super) fn note_field(&self, texts: Texts) -> Html {
        html! { label { b { (texts.write_note()) } input name="note" value=(self.note) maxlength=(NOTE_CHARS_MAX) autocomplete="off"; } }
    }

    /// Names the gray releases whose clients do not get a publication, and offers to end them.
    pub(super) fn gray_warning(&self, texts: Texts, grays: &[(&ConfigKey, &Gray)]) -> Html {
        html! { @if !grays.is_empty() {
            p.note.warn { (texts.grays_come_first()) }
            ul.facts {
                @for (key, gray) in grays.iter().take(NAMED_MAX) { li { b.long { (key.id) } span.long { (audience(texts, &gray.rule)) } } }
                @if grays.len() > NAMED_MAX { li { (texts.left_out(&(grays.len() - NAMED_MAX).to_string())) } }
            }
            (checkbox("end_gray", self.end_gray, texts.end_grays_too()))
        } }
    }

    pub(super) fn cipher_warning(&self, texts: Texts, replaces_cipher_text: bool) -> Html {
        html! { @if replaces_cipher_text {
            p.note.warn { (texts.is_encrypted()) }
            (checkbox("plain_text", self.plain_text, texts.allow_plain_text()))
        } }
    }

    pub(super) fn history_warning(&self, texts: Texts) -> Html {
        html! {
            p.note.ill role="alert" { (texts.history_too_small()) }
            (checkbox("exceed_history", self.exceed_history, texts.exceed_history()))
        }
    }

    pub(super) fn force_field(&self, texts: Texts) -> Html {
        checkbox("force", self.force, texts.force_promotion())
    }
}

fn checkbox(name: &str, is_checked: bool, label: &str) -> Html {
    html! { div.choices { label { input type="checkbox" name=(name) value="true" checked[is_checked]; (label) } } }
}

/// What a publication does besides its difference.
#[derive(Default)]
pub(super) struct SideEffects {
    /// The gray releases that come first, each with its revision.
    grays: Vec<(Gray, u64)>,
    replaces_cipher_text: bool,
}

impl SideEffects {
    /// Those of publishing `draft` as the main content or as `gray`.
    pub(super) fn of(call: &Visit, key: &ConfigKey, gray: Option<&Gray>, draft: &ConfigDraft) -> Result<Self, Failure> {
        let first = call.configs.current(&call.context, key)?.overriding(gray).into_iter();
        Ok(Self {
            grays: first.filter_map(|entry| Some((entry.gray?, entry.revision))).collect(),
            replaces_cipher_text: call.configs.replaces_cipher_text(&call.context, key, gray, draft)?,
        })
    }

    /// Those of a rollback. The gray releases that it changes itself are not in its way.
    pub(super) fn of_rollback(call: &Visit, key: &ConfigKey, rollback: &Rollback) -> Result<Self, Failure> {
        let mut all = Self::default();
        for (step, to) in rollback.steps.iter().filter_map(|step| Some((step, step.to.as_ref()?))) {
            let one = Self::of(call, key, to.gray.as_ref().filter(|_| step.is_gray), &to.draft())?;
            all.replaces_cipher_text |= one.replaces_cipher_text;
            all.grays.extend(one.grays.into_iter().filter(|_| !step.is_gray));
        }
        let changed = rollback
            .steps
            .iter()
            .filter_map(|step| step.from.as_ref()?.gray.as_ref());
        Ok(changed.fold(all, |all, gray| all.without(&gray.name)))
    }

    /// Leaves out a gray release that the publication ends anyway.
    pub(super) fn without(mut self, name: &str) -> Self {
        self.grays.retain(|(gray, _)| gray.name != name);
        self
    }

    /// For a form that asks about the gray releases in its own way.
    pub(super) fn without_grays(mut self) -> Self {
        self.grays.clear();
        self
    }

    /// For the digest of a review, so that no gray release is ended or overlooked that the visitor has not seen.
    pub(super) fn revisions(&self) -> Vec<u64> {
        self.grays.iter().map(|(_, revision)| *revision).collect()
    }

    pub(super) fn render(&self, texts: Texts, key: &ConfigKey, params: &WriteParams) -> Html {
        let grays: Vec<_> = self.grays.iter().map(|(gray, _)| (key, gray)).collect();
        html! { (params.gray_warning(texts, &grays)) (params.cipher_warning(texts, self.replaces_cipher_text)) }
    }
}
