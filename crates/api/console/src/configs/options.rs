//! The fields that all forms that publish share: the note, and the consent to what a publication also does.

use super::parts::{audience, link_to_proposal};
use super::proposing::{Outcome, may_withdraw};
use crate::html::Texts;
use crate::request::visit::{Visit, see_other};
use maud::{Html, html};
use muster_config::{Caution, Intent, NOTE_CHARS_MAX, Plan, Proposal, Store, WriteMode, WriteOptions};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Consent;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The gray releases and the cautions that a form names.
const NAMED_MAX: usize = 50;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct WriteParams {
    note: String,
    end_gray: bool,
    no_check: bool,
    allow_mask: bool,
    plain_text: bool,
    keep_gray: bool,
    exceed_history: bool,
    skip_unreadable: bool,
    overrule: bool,
    force: bool,
    /// The button has said that it proposes. So nothing is published, even if the protection was removed since.
    propose: bool,
    /// The digest of what the visitor confirms.
    seen: Option<String>,
    /// Whether differences show secrets.
    pub(super) secrets: bool,
    /// The digest that an administrator confirms as an emergency. It takes the place of `seen`.
    emergency: Option<String>,
    /// The same for a change that is saved as a draft.
    draft: Option<String>,
    /// The id of the proposal from which the form was filled.
    pub(super) replaces: String,
}

impl WriteParams {
    /// The options with which a question begins. A link can show its secrets, but gives no consent.
    pub(super) fn of_link(call: &Visit) -> Self {
        Self {
            secrets: call.form.is_true("secrets"),
            ..Self::default()
        }
    }

    /// The options with which a form begins that is filled from a proposal.
    pub(super) fn replacing(call: &Visit, proposal: &Proposal) -> Self {
        Self {
            note: proposal.note.clone(),
            replaces: proposal.id.clone(),
            ..Self::of_link(call)
        }
    }

    /// Returns the digest that the visitor has confirmed, with any button.
    pub(super) fn confirmed(&self) -> Option<&str> {
        self.emergency
            .as_ref()
            .or(self.draft.as_ref())
            .or(self.seen.as_ref())
            .map(String::as_str)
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
            consents: Consent::ALL.into_iter().filter(|it| self.field_of(*it).1).collect(),
            forces_promotion: self.force,
            ..WriteOptions::default()
        })?)
    }

    /// The name of the checkbox for a consent, and whether it is ticked.
    fn field_of(&self, consent: Consent) -> (&'static str, bool) {
        match consent {
            Consent::SyntaxError => ("no_check", self.no_check),
            Consent::Mask => ("allow_mask", self.allow_mask),
            Consent::PlainText => ("plain_text", self.plain_text),
            Consent::KeepGray => ("keep_gray", self.keep_gray),
            Consent::ExceedHistory => ("exceed_history", self.exceed_history),
            Consent::SkipUnreadable => ("skip_unreadable", self.skip_unreadable),
            Consent::Overrule => ("overrule", self.overrule),
            // The preview of an import names each namespace.
            Consent::AllNamespaces => ("", true),
        }
    }

    /// Returns a store that only collects, as if the visitor had given each consent that the form asks for.
    pub(super) fn dry_run_store(call: &Visit) -> Result<Store, Failure> {
        Ok(call.configs.with_options(WriteOptions {
            mode: WriteMode::Propose,
            consents: Consent::ALL.into(),
            forces_promotion: true,
            ..WriteOptions::default()
        })?)
    }

    pub(super) fn note_field(&self, texts: Texts) -> Html {
        html! { label { b { (texts.write_note()) } input name="note" value=(self.note) maxlength=(NOTE_CHARS_MAX) autocomplete="off"; } }
    }

    /// Shows what speaks against a plan, and a checkbox for each consent that it needs.
    pub(super) fn cautions(&self, texts: Texts, plan: &Plan) -> Html {
        let consents: BTreeSet<_> = plan.cautions.iter().filter_map(|(_, it)| it.consent()).collect();
        html! {
            @for (key, caution) in plan.cautions.iter().take(NAMED_MAX) {
                p.note.ill.long role="alert" {
                    @if let Some(key) = key.as_ref().filter(|_| plan.steps.len() != 1) { b { (key.id) } " " }
                    (sentence_of(texts, caution))
                }
            }
            @if plan.cautions.len() > NAMED_MAX { p.dim { (texts.left_out(&(plan.cautions.len() - NAMED_MAX).to_string())) } }
            (self.gray_warning(texts, plan))
            @for consent in consents {
                @let (name, is_ticked) = self.field_of(consent);
                (checkbox(name, is_ticked, label_of(texts, consent)))
            }
        }
    }

    /// Names the gray releases whose clients do not get a publication, and offers to end them.
    fn gray_warning(&self, texts: Texts, plan: &Plan) -> Html {
        let grays = plan
            .steps
            .iter()
            .flat_map(|step| step.overridden_by.iter().map(|gray| (&step.key, gray)));
        let grays: Vec<_> = grays.collect();
        html! { @if !grays.is_empty() {
            p.note.warn { (texts.grays_come_first()) }
            ul.facts {
                @for (key, gray) in grays.iter().take(NAMED_MAX) { li { b.long { (key.id) } span.long { (audience(texts, &gray.rule)) } } }
                @if grays.len() > NAMED_MAX { li { (texts.left_out(&(grays.len() - NAMED_MAX).to_string())) } }
            }
            (checkbox("end_gray", self.end_gray, texts.end_grays_too()))
        } }
    }

    pub(super) fn force_field(&self, texts: Texts) -> Html {
        checkbox("force", self.force, texts.force_promotion())
    }
}

/// Returns the plan that a form shows before the visitor has given any consent.
pub(super) async fn dry_run(call: &Visit, intent: &Intent<'_>) -> Result<Plan, Failure> {
    Ok(WriteParams::dry_run_store(call)?.plan(&call.context, intent).await?)
}

fn checkbox(name: &str, is_checked: bool, label: &str) -> Html {
    html! { div.choices { label { input type="checkbox" name=(name) value="true" checked[is_checked]; (label) } } }
}

fn label_of(texts: Texts, consent: Consent) -> &'static str {
    match consent {
        Consent::SyntaxError => texts.allow_syntax_error(),
        Consent::Mask => texts.allow_mask(),
        Consent::PlainText => texts.allow_plain_text(),
        Consent::KeepGray => texts.keep_grays(),
        Consent::ExceedHistory | Consent::AllNamespaces => texts.exceed_history(),
        Consent::SkipUnreadable => texts.skip_unreadable(),
        Consent::Overrule => texts.overrule_others(),
    }
}

/// Says a caution to a writer or a reviewer.
pub(super) fn sentence_of(texts: Texts, caution: &Caution) -> String {
    match caution {
        Caution::SyntaxError { error, .. } => texts.syntax_error(error.line, error.column, &texts.mistake_of(error)),
        Caution::PastedMask { line } => texts.pasted_mask(*line),
        Caution::LosesKeys => texts.loses_keys().to_owned(),
        Caution::SimilarName { name } => texts.similar_name(name),
        Caution::SkipsGray { gray } => texts.skips_gray(gray),
        Caution::HidesChange { version } => texts.hides_change(*version),
        Caution::DropsEncryption => texts.is_encrypted().to_owned(),
        Caution::ReachesNobody { .. } => texts.reaches_nobody().to_owned(),
        Caution::ExceedsHistory { .. } => texts.history_too_small().to_owned(),
        Caution::OtherNamespace => texts.reason_of(&caution.refusal(None)),
        Caution::Unreadable { count } => texts.some_unreadable(*count),
        Caution::TakenBack { version, by } => texts.taken_back(by, *version),
        Caution::ReplacesGray { gray, by } => texts.replaces_gray(gray, by),
        Caution::ContinuesOtherGray { gray, by } => texts.continues_other_gray(gray, by),
        Caution::UndoesChange { version, by } => texts.undoes_change(by, *version),
        Caution::MaskedChange { line } => texts.proposes_masked_change(*line),
        Caution::TestAddress { line } => texts.test_address_in_line(*line),
        Caution::OverriddenBy { gray } => texts.proposal_overridden_by(gray),
        Caution::PriorityChanges { from, to } => texts.proposes_priority(*from, *to),
        Caution::FreePromotion => texts.approved_gray_is_free().to_owned(),
        Caution::RejectedBefore { by, .. } => texts.rejected_before(by),
    }
}
