//! The questions before a proposal is approved, rejected or withdrawn, and their answers.
//!
//! A proposal never changes, so its id stands for what the visitor has seen.

use super::parts::{link_to_proposal, may_write, page};
use super::proposals::{frame_of, namespaces_of, subject};
use crate::html::Texts;
use crate::html::format::{hidden_fields, link};
use crate::html::notice::FormError;
use crate::html::question::question;
use crate::request::failure::show_again;
use crate::request::visit::{Visit, see_other};
use maud::{Html, html};
use muster_config::{ApprovalError, Decision, Error, NOTE_CHARS_MAX, Proposal, ProposalState};
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::HasKind;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct DecisionForm {
    id: String,
    #[serde(default)]
    note: String,
    /// The share of the clients that an approval starts with. Without it, all get the change.
    percent: Option<u8>,
}

fn page_of(decision: Decision) -> &'static str {
    match decision {
        Decision::Approved => "approve-proposal",
        Decision::Rejected => "reject-proposal",
        Decision::Withdrawn => "withdraw-proposal",
    }
}

fn verb(texts: Texts, proposal: &Proposal, decision: Decision) -> &'static str {
    match decision {
        Decision::Approved if proposal.reviewers.is_empty() => texts.publish(),
        Decision::Approved => texts.approve(),
        Decision::Rejected => texts.reject(),
        Decision::Withdrawn => texts.withdraw(),
    }
}

fn may_write_all(call: &Visit, proposal: &Proposal) -> bool {
    proposal.keys.iter().all(|key| may_write(call, key))
}

/// The decisions that this visitor may make.
pub(super) fn buttons(call: &Visit, texts: Texts, proposal: &Proposal) -> Html {
    let is_allowed = |decision: &Decision| {
        let has_permission = *decision == Decision::Withdrawn || may_write_all(call, proposal);
        has_permission && call.configs.check_decision(&call.context, proposal, *decision).is_ok()
    };
    let all = [Decision::Withdrawn, Decision::Rejected, Decision::Approved];
    html! { @for decision in all.into_iter().filter(is_allowed) {
        a.btn .main[decision == Decision::Approved] href=(link(page_of(decision), &[("id", &proposal.id)])) data-dialog {
            (verb(texts, proposal, decision)) "…"
        }
    } }
}

/// Why this visitor cannot approve an open proposal.
pub(super) fn obstacle(call: &Visit, texts: Texts, proposal: &Proposal) -> Option<String> {
    if proposal.state != ProposalState::Open {
        return None;
    }
    match call.configs.check_decision(&call.context, proposal, Decision::Approved) {
        Ok(()) if may_write_all(call, proposal) => None,
        Ok(()) => Some(texts.approval_needs_write().to_owned()),
        Err(ApprovalError::OwnProposal) => Some(texts.is_own_proposal().to_owned()),
        Err(ApprovalError::NotReviewer { role }) => Some(texts.lacks_reviewers_role(&role)),
        Err(other) => Some(texts.reason_of(&Error::from(other).to_message())),
    }
}

impl DecisionForm {
    fn render(&self, call: &Visit, decision: Decision, refused: Option<&FormError>) -> Result<Reply, Failure> {
        let (proposal, changes) = call.configs.proposal(&call.context, &self.id)?;
        let frame = frame_of(call, &proposal);
        let texts = frame.texts();
        let verb = verb(texts, &proposal, decision);
        let title = format!("{verb} · {} · {}", namespaces_of(&proposal), subject(texts, &proposal));
        let publishes = decision == Decision::Approved;
        let has_only_main_contents = changes.iter().all(|it| it.gray.is_none() && it.after.is_some());
        let fields = html! {
            (hidden_fields(&[("id", &self.id)]))
            p { @if publishes { (texts.approve_is()) } @else { (texts.close_proposal_is()) } }
            @if publishes && has_only_main_contents {
                label { b { (texts.rollout_percent()) }
                    input type="number" name="percent" min="0" max="100" value=[self.percent];
                    small { (texts.rollout_percent_is()) }
                }
            }
            label { b { (texts.decision_note()) }
                input name="note" value=(self.note) maxlength=(NOTE_CHARS_MAX) autocomplete="off" autofocus;
            }
        };
        let confirm = html! { button.main .bad[!publishes] { (verb) } };
        let back = link_to_proposal(&self.id);
        Ok(page(question(
            &frame,
            page_of(decision),
            &title,
            refused,
            &fields,
            &back,
            &confirm,
        )))
    }

    async fn decide(&self, call: &Visit, decision: Decision) -> Result<Reply, Failure> {
        let Self { id, note, percent } = self;
        let decided = match decision {
            Decision::Approved => call.configs.approve(&call.context, id, note, *percent).await,
            Decision::Rejected => call.configs.reject(&call.context, id, note).await,
            Decision::Withdrawn => call.configs.withdraw(&call.context, id, note).await,
        };
        match decided {
            Ok(_) => Ok(see_other(&link_to_proposal(id))),
            Err(error) => show_again(error, |refused| self.render(call, decision, Some(&refused))),
        }
    }
}

pub(crate) async fn ask_approve(call: Visit, Params(form): Params<DecisionForm>) -> Result<Reply, Failure> {
    form.render(&call, Decision::Approved, None)
}

pub(crate) async fn approve(call: Visit, Params(form): Params<DecisionForm>) -> Result<Reply, Failure> {
    form.decide(&call, Decision::Approved).await
}

pub(crate) async fn ask_reject(call: Visit, Params(form): Params<DecisionForm>) -> Result<Reply, Failure> {
    form.render(&call, Decision::Rejected, None)
}

pub(crate) async fn reject(call: Visit, Params(form): Params<DecisionForm>) -> Result<Reply, Failure> {
    form.decide(&call, Decision::Rejected).await
}

pub(crate) async fn ask_withdraw(call: Visit, Params(form): Params<DecisionForm>) -> Result<Reply, Failure> {
    form.render(&call, Decision::Withdrawn, None)
}

pub(crate) async fn withdraw(call: Visit, Params(form): Params<DecisionForm>) -> Result<Reply, Failure> {
    form.decide(&call, Decision::Withdrawn).await
}
