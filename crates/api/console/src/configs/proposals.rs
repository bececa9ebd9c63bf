//! The list of the proposals of all namespaces.

use super::parts::{frame, link_to_proposal, nothing, page};
use super::protections::{self, visible_protections};
use crate::html::Texts;
use crate::html::format::{action_on, age, link, or_dash, wrappable};
use crate::html::frame::{Frame, Section};
use crate::html::number::grouped;
use crate::request::forms::ListForm;
use crate::request::frame::frame_in;
use crate::request::visit::{Visit, may};
use maud::{Html, html};
use muster_config::{Decision, Proposal, ProposalState};
use muster_http::endpoint::READ;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{ConfigKey, Resource};

/// The proposals that the page of a configuration names.
const NAMED_MAX: usize = 5;

pub(crate) async fn show(call: Visit, Params(query): Params<ListForm>) -> Result<Reply, Failure> {
    let all = call.configs.proposals(&call.context)?;
    let protections = visible_protections(&call);
    let frame = frame(&call);
    let texts = frame.texts();

    let in_tab = |tab: &str| all.iter().filter(|it| tab_of(it) == tab).collect::<Vec<_>>();
    let tabs = [
        ("", texts.proposal_open(), in_tab("").len()),
        ("outdated", texts.proposal_outdated(), in_tab("outdated").len()),
        ("ended", texts.proposal_ended(), in_tab("ended").len()),
        ("protections", texts.protections(), protections.len()),
    ];
    let current = tabs
        .iter()
        .map(|(tab, ..)| *tab)
        .find(|tab| *tab == query.tab)
        .unwrap_or_default();
    let body = match current {
        "protections" => protections::table(&call, &frame, &protections),
        tab => table(texts, &in_tab(tab), call.server.clock.wall_ms()),
    };
    let content = html! {
        p.path { a href=(frame.link("configs")) { (texts.configs()) } }
        div.head { h1 { (texts.proposals()) } (protections::protect_link(&call, texts, &frame.link("protect-configs"))) }
        nav.tabs #tabs aria-label=(texts.proposals()) { @for (tab, label, count) in tabs {
            a href=(link("proposals", &[("ns", &frame.namespace), ("tab", tab)])) aria-current=[(tab == current).then_some("page")] {
                (label) " " span.dim { (grouped(count)) }
            }
        } }
        section #list { (body) }
    };
    Ok(page(frame.live(texts.proposals(), &content)))
}

fn tab_of(proposal: &Proposal) -> &'static str {
    match proposal.state {
        ProposalState::Open => "",
        ProposalState::Outdated { .. } => "outdated",
        ProposalState::Ended(_) => "ended",
    }
}

/// The link to this list at `address`, with the number of undecided proposals. A cluster without protections and proposals has none.
pub(super) fn counted_link(call: &Visit, texts: Texts, address: &str) -> Html {
    if !may(call, READ, Resource::AnyConfig(None)) {
        return html! {};
    }
    let undecided = call.configs.undecided_proposals(&call.context);
    let count = undecided.unwrap_or(0);
    html! { @if undecided.is_some() || call.configs.has_protections() {
        a.btn href=(address) { (texts.proposals()) @if count > 0 { " " b.warn { (texts.undecided_proposals(count)) } } }
    } }
}

/// The frame of a page about a proposal, whose address names no namespace.
pub(super) fn frame_of(call: &Visit, proposal: &Proposal) -> Frame {
    match proposal.keys.first() {
        Some(key) => frame_in(call, Some(Section::Configs), &key.namespace),
        None => frame(call),
    }
}

pub(super) fn path_to(frame: &Frame, proposal: &Proposal) -> Html {
    let texts = frame.texts();
    html! { p.path {
        a href=(frame.link("configs")) { (texts.configs()) } " / " a href=(frame.link("proposals")) { (texts.proposals()) }
        " / " a href=(link_to_proposal(&proposal.id)) { (proposal.id) }
    } }
}

/// The undecided proposals of a configuration, the open ones first, except the one with the id `hidden`.
pub(super) fn of_file(call: &Visit, texts: Texts, key: &ConfigKey, hidden: &str) -> Html {
    let mut all = call.configs.undecided_proposals_of(&call.context, |it| it == key);
    all.retain(|it| it.id != hidden);
    all.sort_by_key(|it| it.state != ProposalState::Open);
    html! { div #proposed {
        @for proposal in all.iter().take(NAMED_MAX) { div.card.gray {
            span.long.grows {
                b { (texts.proposal()) } " · " (state_badge(texts, proposal)) " · " (or_dash(texts, &proposal.author))
                " · " (age(texts, proposal.created_ms, call.server.clock.wall_ms()))
                @if !proposal.note.is_empty() { " · " bdi { (proposal.note) } }
                @if proposal.state == ProposalState::Open { br; span.dim { (texts.change_outdates_it()) } }
            }
            a.btn.small href=(link_to_proposal(&proposal.id)) aria-label=(action_on(texts.show_proposal(), &proposal.id)) { (texts.show_proposal()) }
        } }
        @if all.len() > NAMED_MAX { p.first.dim { (texts.left_out(&grouped(all.len() - NAMED_MAX))) } }
    } }
}

pub(super) fn state_badge(texts: Texts, proposal: &Proposal) -> Html {
    let (tone, word) = match &proposal.state {
        ProposalState::Open if proposal.reviewers.is_empty() => ("warn", texts.proposal_draft()),
        ProposalState::Open => ("warn", texts.proposal_open()),
        ProposalState::Outdated { .. } => ("off", texts.proposal_outdated()),
        ProposalState::Ended(end) => match end.decision {
            Decision::Approved => ("well", texts.proposal_approved()),
            Decision::Rejected => ("ill", texts.proposal_rejected()),
            Decision::Withdrawn => ("off", texts.proposal_withdrawn()),
        },
    };
    html! { span.badge.(tone) { (word) } }
}

/// Names what a proposal changes.
pub(super) fn subject(texts: Texts, proposal: &Proposal) -> String {
    match &*proposal.keys {
        [only] => only.id.to_string(),
        several => texts.some_configs(several.len()),
    }
}

pub(super) fn namespaces_of(proposal: &Proposal) -> String {
    let mut names: Vec<_> = proposal.keys.iter().map(|key| key.namespace.as_str()).collect();
    names.sort_unstable();
    names.dedup();
    names.join(", ")
}

fn table(texts: Texts, proposals: &[&Proposal], now_ms: u64) -> Html {
    if proposals.is_empty() {
        return nothing(texts.no_proposals());
    }
    html! { div.card { table.fit {
        thead { tr {
            th scope="col" { (texts.proposal()) }
            th scope="col" { (texts.state()) }
            th.mid scope="col" { (texts.proposer()) }
            th.wide scope="col" { (texts.reviewers_role()) }
            th.mid scope="col" { (texts.time()) }
        } }
        tbody #rows { @for proposal in proposals { tr id={ "p" (proposal.id) } {
            th scope="row" {
                a.name href=(link_to_proposal(&proposal.id)) { (wrappable(&subject(texts, proposal))) }
                " " small { (namespaces_of(proposal)) }
                div.long.dim { (proposal.note) }
            }
            td.term { (state_badge(texts, proposal)) @if let Some(end) = proposal.state.end() { " " small { (end.by) } } }
            td.mid { (or_dash(texts, &proposal.author)) }
            td.wide { (or_dash(texts, &proposal.reviewers.join(", "))) }
            td.mid.term { (age(texts, proposal.created_ms, now_ms)) }
        } } }
    } } }
}
