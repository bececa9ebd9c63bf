//! The page of a proposal. It shows everything that an approval publishes.

use super::decisions;
use super::difference::{difference, draft_of, reveal_link};
use super::options::sentence_of;
use super::parts::{audience, file_heading, link_to, link_to_proposal, page};
use super::proposals::{frame_of, path_to, state_badge, subject};
use super::proposing::may_change;
use crate::html::Texts;
use crate::html::format::{age, link, or_dash};
use crate::request::visit::Visit;
use maud::{Html, html};
use muster_config::{Caution, Decision, Entry, FileUndo, Gray, Proposal, ProposalState, ProposedChange, UndoEffect};
use muster_config_files::mask;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::ConfigDraft;
use muster_runtime::long_work;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Query {
    id: String,
    #[serde(default)]
    secrets: bool,
}

pub(crate) async fn show(call: Visit, Params(query): Params<Query>) -> Result<Reply, Failure> {
    let (proposal, changes) = call.configs.proposal(&call.context, &query.id)?;
    let is_approved = proposal
        .state
        .end()
        .is_some_and(|end| end.decision == Decision::Approved);
    let undo = is_approved
        .then(|| call.configs.undo_plan(&call.context, &proposal.id, true))
        .transpose()?;
    let frame = frame_of(&call, &proposal);
    let texts = frame.texts();
    let now_ms = call.server.clock.wall_ms();
    let title = format!("{} · {}", texts.proposal(), subject(texts, &proposal));
    let reveal = reveal_link(texts, &link_to_proposal(&proposal.id), query.secrets);
    let content = html! {
        (path_to(&frame, &proposal))
        div.head {
            h1.long { (title) }
            @if !is_approved { (edit_link(&call, texts, &proposal, &changes)) }
            (decisions::buttons(&call, texts, &proposal))
            (next_step(&call, texts, &proposal, undo.as_deref()))
        }
        p.sum {
            span { span.dim { (texts.proposer()) } " " b { (or_dash(texts, &proposal.author)) } }
            span.dim { (proposal.source) }
            (age(texts, proposal.created_ms, now_ms))
            bdi { (proposal.note) }
        }
        p.note #standing role="status" { (state_badge(texts, &proposal)) " · " (standing(texts, &proposal, now_ms)) }
        @if let Some(reason) = decisions::obstacle(&call, texts, &proposal) { p.dim { (reason) } }
        @if let Some(undo) = &undo { (undone(texts, &changes, undo)) }
        @for change in &changes { section {
            (file_heading(&change.key))
            (running_rollout(texts, change, undo.as_deref().unwrap_or_default()))
            (long_work(|| render_change(texts, change, reveal.as_ref())))
        } }
    };
    Ok(page(match proposal.state.end() {
        None => frame.live(&title, &content),
        Some(_) => frame.around(&title, &content),
    }))
}

/// The new main content, if that is all that `changes` have. The editor shows only one text.
pub(super) fn editable_text(changes: &[ProposedChange]) -> Option<&ConfigDraft> {
    match changes {
        [only] if only.gray.is_none() => only.after.as_ref(),
        _ => None,
    }
}

pub(super) fn edit_link(call: &Visit, texts: Texts, proposal: &Proposal, changes: &[ProposedChange]) -> Html {
    html! { @if editable_text(changes).is_some() && may_change(call, &changes[0].key) {
        a.btn href=(link_to("edit-config", &changes[0].key, &[("replaces", &proposal.id)])) { (texts.edit()) }
    } }
}

/// The link for a proposal that is not open any more. An approved one has the plan of its `undo`.
fn next_step(call: &Visit, texts: Texts, proposal: &Proposal, undo: Option<&[FileUndo]>) -> Html {
    if proposal.state == ProposalState::Open || !proposal.keys.iter().all(|key| may_change(call, key)) {
        return html! {};
    }
    let to = |page| link(page, &[("id", &proposal.id)]);
    let is_in_effect = undo.is_some_and(|files| files.iter().any(|file| file.effect != UndoEffect::AsBefore));
    html! {
        @if is_in_effect { a.btn href=(to("undo-proposal")) { (texts.undo()) "…" } }
        @else { a.btn .main[proposal.state.end().is_none()] href=(to("propose-again")) { (texts.propose_again()) "…" } }
    }
}

/// Says how many configurations are as before an approved proposal.
fn undone(texts: Texts, changes: &[ProposedChange], undo: &[FileUndo]) -> Html {
    let only_ends_grays = changes.iter().all(|it| it.gray.is_some() && it.after.is_none());
    let count = undo.iter().filter(|file| file.effect == UndoEffect::AsBefore).count();
    html! { @if count > 0 && !only_ends_grays { p.note.warn role="status" { (texts.proposal_undone(count, undo.len())) } } }
}

/// Says so while a proposed main content, which was approved with a share, has reached only some clients.
fn running_rollout(texts: Texts, change: &ProposedChange, undo: &[FileUndo]) -> Html {
    let steps = undo
        .iter()
        .filter(|file| file.key == change.key)
        .flat_map(FileUndo::steps);
    let mut running = steps.filter_map(|step| step.from.as_ref());
    let is_main_content = |entry: &&Entry| change.gray.is_none() && change.after.as_ref() == Some(&entry.draft());
    // The step of the main content comes first, and has no rule.
    let gray = running.find(is_main_content).and_then(|entry| entry.gray.as_ref());
    html! { @if let Some(gray) = gray { p.note.warn role="status" { (texts.runs_as_gray(&audience(texts, &gray.rule))) } } }
}

fn standing(texts: Texts, proposal: &Proposal, now_ms: u64) -> Html {
    match &proposal.state {
        ProposalState::Open if proposal.reviewers.is_empty() => html! { (texts.draft_waits()) },
        ProposalState::Open => html! { (texts.proposal_waits(&proposal.reviewers.join(", "))) },
        ProposalState::Outdated { name } => html! { (texts.outdated_by(name)) },
        ProposalState::Ended(end) => html! {
            b { (or_dash(texts, &end.by)) } " · " (age(texts, end.at_ms, now_ms))
            @if !end.note.is_empty() { " · " bdi { (end.note) } }
        },
    }
}

pub(super) fn render_change(texts: Texts, change: &ProposedChange, reveal: Option<&Html>) -> Html {
    let before = draft_of(change.before.as_ref());
    html! {
        p.add.long { (effect(texts, change)) }
        @if change.is_before_lost { p.note.warn { (texts.versions_dropped()) } }
        @match (&change.after, &change.gray) {
            (Some(after), _) => {
                @for caution in &change.cautions { (render_caution(texts, caution)) }
                (rare_details(texts, &before, after))
                (difference(texts, &before, after, reveal))
                (whole_text(texts, &after.content, reveal))
            }
            (None, None) => (difference(texts, &before, &ConfigDraft::default(), reveal)),
            // Its clients get the main content, and not an empty one.
            (None, Some(_)) => {}
        }
    }
}

fn effect(texts: Texts, change: &ProposedChange) -> Html {
    let clients = |gray: &Gray| texts.described_gray(&audience(texts, &gray.rule), &gray.name, gray.priority);
    let gray_before = change.gray_before.as_ref();
    let is_new = change.before.is_none() && !change.is_before_lost;
    match (&change.gray, &change.after) {
        (None, None) => html! { b.ill { (texts.proposes_deletion()) } },
        (None, Some(_)) if is_new => html! { (texts.proposes_creation()) },
        (None, Some(_)) => html! { (texts.proposes_main()) },
        (Some(gray), None) => html! { (texts.proposes_end_of(&gray.name)) },
        (Some(gray), Some(_)) => html! {
            (texts.gray()) " · "
            @if let Some(old) = gray_before.filter(|old| *old != gray) { del { (clients(old)) } " → " }
            b { (clients(gray)) }
        },
    }
}

fn render_caution(texts: Texts, caution: &Caution) -> Html {
    html! { p.note.(if caution.consent().is_some() { "ill" } else { "warn" }) {
        (sentence_of(texts, caution))
        @if let Caution::RejectedBefore { proposal, .. } = caution { " " a href=(link_to_proposal(proposal)) { (texts.show_proposal()) } }
    } }
}

/// The details that only programs set. A difference leaves them out, but a reviewer approves them too.
fn rare_details(texts: Texts, old: &ConfigDraft, new: &ConfigDraft) -> Html {
    let text = |detail: &Option<String>| detail.clone().unwrap_or_default();
    let details = [
        ("use", text(&old.usage), text(&new.usage)),
        ("effect", text(&old.effect), text(&new.effect)),
        ("schema", text(&old.schema), text(&new.schema)),
    ];
    html! {
        @for (name, old, new) in details.iter().filter(|(_, old, new)| old != new) {
            p.add.long { code.dim { (name) } " " del { (old) } " " ins { (new) } }
        }
        @if text(&old.data_key) != text(&new.data_key) { p.add { (texts.data_key_changes()) } }
    }
}

/// A long difference is cut.
fn whole_text(texts: Texts, content: &str, reveal: Option<&Html>) -> Html {
    let shown = if reveal.is_some() {
        mask(content)
    } else {
        content.to_owned()
    };
    html! { details.more.first {
        summary { (texts.proposed_text()) }
        // HTML drops the first line break.
        pre { "\n" (shown) }
        @if let Some(reveal) = reveal.filter(|_| shown != content) { p.first { span.dim { (texts.are_masked()) } " " (reveal) } }
    } }
}
