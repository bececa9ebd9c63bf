//! The list of the proposals of all namespaces.

use super::parts::{frame, link_to_proposal, nothing, page};
use super::protections::{self, visible_protections};
use crate::html::Texts;
use crate::html::format::{age, link, or_dash, wrappable};
use crate::html::number::grouped;
use crate::request::forms::ListForm;
use crate::request::visit::{Visit, may};
use maud::{Markup, html};
use muster_config::{Decision, Proposal, ProposalState};
use muster_http::endpoint::READ;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Resource;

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
        "protections" => protections::table(&call, texts, &protections),
        tab => table(texts, &in_tab(tab), call.server.clock.wall_ms()),
    };
    let content = html! {
        p.path { a href=(frame.link("configs")) { (texts.configs()) } }
        div.head { h1 { (texts.proposals()) } }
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
pub(super) fn counted_link(call: &Visit, texts: Texts, address: &str) -> Markup {
    if !may(call, READ, Resource::AnyConfig(None)) {
        return html! {};
    }
    let undecided = call.configs.undecided_proposals(&call.context);
    let count = undecided.unwrap_or(0);
    html! { @if undecided.is_some() || call.configs.has_protections() {
        a.btn href=(address) { (texts.proposals()) @if count > 0 { " " b.warn { (texts.undecided_proposals(count)) } } }
    } }
}

pub(super) fn state_badge(texts: Texts, proposal: &Proposal) -> Markup {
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

fn table(texts: Texts, proposals: &[&Proposal], now_ms: u64) -> Markup {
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
