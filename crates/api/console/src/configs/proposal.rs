//! The page of a proposal. It shows everything that an approval publishes.

use super::decisions;
use super::difference::{difference, draft_of, reveal_link};
use super::parts::{audience, frame, link_to, link_to_proposal, page};
use super::proposals::{state_badge, subject};
use crate::html::Texts;
use crate::html::format::{age, or_dash};
use crate::html::frame::Section;
use crate::request::frame::frame_in;
use crate::request::visit::Visit;
use maud::{Markup, html};
use muster_config::{ApprovalError, Caution, Error, Gray, Proposal, ProposalState, ProposedChange};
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
    let (proposal, changes) = match call.configs.proposal(&call.context, &query.id) {
        // Behind a load balancer, the author can arrive here before the new proposal does.
        Err(Error::Approval(ApprovalError::NoProposal)) => {
            call.naming.read_barrier(&call.context).await?;
            call.configs.proposal(&call.context, &query.id)?
        }
        found => found?,
    };
    let frame = match proposal.keys.first() {
        Some(key) => frame_in(&call, Some(Section::Configs), &key.namespace),
        None => frame(&call),
    };
    let texts = frame.texts();
    let now_ms = call.server.clock.wall_ms();
    let title = format!("{} · {}", texts.proposal(), subject(texts, &proposal));
    let reveal = reveal_link(texts, &link_to_proposal(&proposal.id), query.secrets);
    let content = html! {
        p.path {
            a href=(frame.link("configs")) { (texts.configs()) } " / " a href=(frame.link("proposals")) { (texts.proposals()) }
            " / " a href=(link_to_proposal(&proposal.id)) { (proposal.id) }
        }
        div.head { h1.long.grows { (title) } (decisions::buttons(&call, texts, &proposal)) }
        p.sum {
            span { span.dim { (texts.proposer()) } " " b { (or_dash(texts, &proposal.author)) } }
            span.dim { (proposal.source) }
            (age(texts, proposal.created_ms, now_ms))
            bdi { (proposal.note) }
        }
        p.note #standing role="status" { (state_badge(texts, &proposal)) " · " (standing(texts, &proposal, now_ms)) }
        @if let Some(reason) = decisions::obstacle(&call, texts, &proposal) { p.dim { (reason) } }
        @for change in &changes { (long_work(|| render_change(texts, change, reveal.as_ref()))) }
    };
    Ok(page(frame.around(&title, &content)))
}

fn standing(texts: Texts, proposal: &Proposal, now_ms: u64) -> Markup {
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

fn render_change(texts: Texts, change: &ProposedChange, reveal: Option<&Markup>) -> Markup {
    let key = &change.key;
    let before = draft_of(change.before.as_ref());
    html! { section {
        h2.part.long.plain { a href=(link_to("config", key, &[])) { (key.id) } " " small { (key.namespace) " / " (key.group) } }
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
    } }
}

fn effect(texts: Texts, change: &ProposedChange) -> Markup {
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

fn render_caution(texts: Texts, caution: &Caution) -> Markup {
    match caution {
        Caution::SyntaxError { line } => html! { p.note.ill { (texts.has_syntax_error(*line)) } },
        Caution::PastedMask { line } => html! { p.note.ill { (texts.proposes_mask(*line)) } },
        Caution::MaskedChange { line } => html! { p.note.warn { (texts.proposes_masked_change(*line)) } },
        Caution::TestAddress { line } => html! { p.note.warn { (texts.test_address_in_line(*line)) } },
        Caution::OverriddenBy { gray } => html! { p.note.warn { (texts.proposal_overridden_by(gray)) } },
        Caution::PriorityChanges { from, to } => html! { p.note.warn { (texts.proposes_priority(*from, *to)) } },
        Caution::FreePromotion => html! { p.note.warn { (texts.approved_gray_is_free()) } },
    }
}

/// The details that only programs set. A difference leaves them out, but a reviewer approves them too.
fn rare_details(texts: Texts, old: &ConfigDraft, new: &ConfigDraft) -> Markup {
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

/// A long difference is cut, and the author of an outdated proposal needs its text back.
fn whole_text(texts: Texts, content: &str, reveal: Option<&Markup>) -> Markup {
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
