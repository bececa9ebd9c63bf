//! Lists, shows and ends proposals. The handlers of `writes` create them.

use super::reads::release_of;
use crate::extract::Freshness;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::approval as answers;
use muster_config::{Proposal, ProposalEnd, ProposalState, ProposedChange};
use muster_http::budget::Work;
use muster_http::endpoint::{Endpoint, READ, WRITE};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::Resource;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub(super) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/proposals", READ, list)
                .named("admin_proposals", "Lists the proposals of all namespaces")
                .budgeted(Work::Inspection)
                .fails_with(&[504]),
        )
        .route(
            Endpoint::get("/v3/admin/muster/proposal", READ, show)
                .named("admin_proposal", "Shows a proposal with its contents")
                .budgeted(Work::Inspection)
                .fails_with(&[404, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/proposal/approve", WRITE, approve)
                .named(
                    "admin_proposal_approve",
                    "Publishes all changes of a proposal in one write",
                )
                .fails_with(&[403, 404, 409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/proposal/reject", WRITE, reject)
                .named("admin_proposal_reject", "Ends a proposal as a reviewer")
                .fails_with(&[403, 404, 409, 504]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/proposal/withdraw", READ, withdraw)
                .named("admin_proposal_withdraw", "Ends a proposal as its author")
                .fails_with(&[403, 404, 409, 504]),
        )
}

#[derive(Deserialize, JsonSchema)]
struct Listing {
    /// also the last proposals that have ended
    #[serde(default)]
    ended: bool,
}

#[derive(Deserialize, JsonSchema)]
struct Id {
    /// the id of the proposal
    proposal: String,
}

#[derive(Deserialize, JsonSchema)]
struct Reason {
    /// one line for the author, 512 characters at most
    #[serde(default)]
    note: String,
}

#[derive(Deserialize, JsonSchema)]
struct Rollout {
    /// publish only to this share of the clients, 0 to 100
    percent: Option<u64>,
}

type DecisionResponse = Result<Json<answers::Proposal>, Failure>;

async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Listing { ended }): Params<Listing>,
    _: Params<Freshness>,
) -> Result<Json<answers::ProposalList>, Failure> {
    let mut proposals = admin.configs.proposals(&caller)?;
    proposals.retain(|it| ended || it.state.end().is_none());
    let mut answer = answers::ProposalList::default();
    answer.proposals = proposals.into_iter().map(proposal_of).collect();
    Ok(Json(answer))
}

async fn show(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(id): Params<Id>,
    _: Params<Freshness>,
) -> Result<Json<answers::ProposalDetail>, Failure> {
    let (proposal, changes) = admin.configs.proposal(&caller, &id.proposal)?;
    let mut answer = answers::ProposalDetail::default();
    answer.proposal = proposal_of(proposal);
    answer.changes = changes.into_iter().map(change_of).collect();
    Ok(Json(answer))
}

async fn approve(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(id): Params<Id>,
    Params(Reason { note }): Params<Reason>,
    Params(Rollout { percent }): Params<Rollout>,
) -> DecisionResponse {
    admin.naming.check_write(&caller, Resource::AnyConfig(None))?;
    // The store refuses each share above 100.
    let percent = percent.map(|percent| u8::try_from(percent).unwrap_or(u8::MAX));
    let approved = admin.configs.approve(&caller, &id.proposal, &note, percent).await?;
    Ok(Json(proposal_of(approved)))
}

async fn reject(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(id): Params<Id>,
    Params(Reason { note }): Params<Reason>,
) -> DecisionResponse {
    admin.naming.check_write(&caller, Resource::AnyConfig(None))?;
    let rejected = admin.configs.reject(&caller, &id.proposal, &note).await?;
    Ok(Json(proposal_of(rejected)))
}

async fn withdraw(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(id): Params<Id>,
    Params(Reason { note }): Params<Reason>,
) -> DecisionResponse {
    let withdrawn = admin.configs.withdraw(&caller, &id.proposal, &note).await?;
    Ok(Json(proposal_of(withdrawn)))
}

fn proposal_of(proposal: Proposal) -> answers::Proposal {
    let mut answer = answers::Proposal::default();
    answer.id = proposal.id;
    answer.state = proposal.state.as_str().into();
    answer.author = proposal.author;
    answer.source = proposal.source;
    answer.note = proposal.note;
    answer.created_ms = proposal.created_ms;
    answer.keys = proposal.keys.iter().map(ToString::to_string).collect();
    answer.reviewers = proposal.reviewers;
    match proposal.state {
        ProposalState::Open => {}
        ProposalState::Outdated { name } => answer.outdated_by = Some(name),
        ProposalState::Ended(end) => answer.end = Some(end_of(end)),
    }
    answer
}

fn end_of(end: ProposalEnd) -> answers::ProposalEnd {
    let mut answer = answers::ProposalEnd::default();
    answer.by = end.by;
    answer.note = end.note;
    answer.at_ms = end.at_ms;
    answer
}

fn change_of(change: ProposedChange) -> answers::ProposedChange {
    let mut answer = answers::ProposedChange::default();
    answer.key = change.key.to_string();
    answer.gray = change.gray.as_ref().map(release_of);
    answer.gray_before = change.gray_before.as_ref().map(release_of);
    answer.before = change.before.map(|before| before.draft().into());
    answer.is_before_lost = change.is_before_lost;
    answer.cautions = change.cautions.iter().map(ToString::to_string).collect();
    answer.after = change.after.map(Into::into);
    answer
}
