//! `/v3/admin/muster/sites`: the other sites, and the feed that they read.

use crate::migration::linking;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use hyper::StatusCode;
use muster_admin_model::envelopes::{DONE, Done};
use muster_admin_model::sites::{FollowPlan, NewSite, SiteReader, SiteStatus};
use muster_http::code::Code;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, Answer, Endpoint};
use muster_http::extract::{Caller, Params, RawParams};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::routes::Routes;
use muster_model::{AuditAction, HasKind};
use muster_sites::{Error, FEED_PATH};
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// These requests wait for another site.
const WAIT: Duration = Duration::from_secs(120);

pub(crate) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/sites", ADMIN_READ, status)
                .named("admin_sites", "Lists the other sites, in the order of failover")
                .fails_with(&[409]),
        )
        .route(
            Endpoint::post("/v3/admin/muster/sites", ADMIN_WRITE, add)
                .named(
                    "admin_site_add",
                    "Reads another site, or changes its addresses and login",
                )
                .fails_with(&[404, 409])
                .within(WAIT),
        )
        .route(
            Endpoint::post("/v3/admin/muster/sites/remove", ADMIN_WRITE, remove)
                .named("admin_site_remove", "Stops reading a site")
                .fails_with(&[404, 409])
                .within(WAIT),
        )
        .route(
            Endpoint::post("/v3/admin/muster/sites/follow", ADMIN_WRITE, follow)
                .named("admin_site_follow", "Keeps read-only copies of a site's configurations")
                .fails_with(&[404, 409])
                .within(WAIT),
        )
        .route(
            Endpoint::post("/v3/admin/muster/sites/unfollow", ADMIN_WRITE, unfollow)
                .named("admin_site_unfollow", "Makes followed configurations writable")
                .fails_with(&[404, 409])
                .within(WAIT),
        )
        .route(
            Endpoint::get("/v3/admin/muster/sites/readers", ADMIN_READ, readers)
                .named("admin_site_readers", "Lists the sites that read this cluster"),
        )
        .route(
            Endpoint::post("/v3/admin/muster/sites/forget", ADMIN_WRITE, forget)
                .named(
                    "admin_site_forget",
                    "Lets drains no longer wait for a site that has stopped reading",
                )
                .fails_with(&[404, 409])
                .within(WAIT),
        )
}

/// It also takes a password. A user without permissions gets empty answers, so that the reader drops its copies.
pub(crate) fn feed_route() -> Routes<Admin> {
    Routes::new().route(
        Endpoint::post(FEED_PATH, AUTHENTICATED, feed)
            .named("admin_feed", "Tells another site what its user may read")
            .answers(Answer::Json(|| json!({ "type": "object", "required": ["format"] })))
            .fails_with(&[409])
            .within(Duration::from_secs(15)),
    )
}

fn failure(error: Error) -> Failure {
    match error {
        Error::Invalid(text) => Refusal::Text(text).into(),
        Error::NoSite(_) | Error::NoReader(_) => {
            Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, error.to_string())
        }
        error => Failure::of_kind(StatusCode::CONFLICT, Code::Server, error.to_message()),
    }
}

/// Runs a command for an administrator: another site decides whom clients call, and what they read.
async fn command<T>(
    admin: &Admin,
    caller: &Caller,
    action: AuditAction,
    resource: &str,
    run: impl Future<Output = Result<T, Error>>,
) -> Result<Json<T>, Failure> {
    linking(&admin.auth, caller, action).await?;
    let mut change = admin.naming.audit(caller, action, resource);
    let done = run.await.map_err(failure)?;
    change.done();
    Ok(Json(done))
}

#[derive(Deserialize, JsonSchema)]
struct Feed {
    /// in the format that sites use among themselves
    request: String,
}

async fn feed(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Feed { request }): Params<Feed>,
) -> Result<Reply, Failure> {
    let refused = |text: &str| Failure::detailed(StatusCode::SERVICE_UNAVAILABLE, Code::Server, text);
    let _permit = admin
        .feeds
        .take(caller.source, 1)
        .map_err(|_| refused("too many requests of sites are open"))?;
    tokio::select! {
        answer = admin.sites.feed(&caller, &request) => answer.map(Reply::rendered_json).map_err(failure),
        () = admin.server.stopping.begun() => Err(Failure::stopping("the node is stopping")),
    }
}

async fn status(State(admin): State<Arc<Admin>>, caller: Caller) -> Result<Json<Vec<SiteStatus>>, Failure> {
    admin.sites.status_for(&caller).await.map(Json).map_err(failure)
}

async fn add(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(site): Params<NewSite>,
) -> Result<Json<SiteStatus>, Failure> {
    command(
        &admin,
        &caller,
        AuditAction::AddSite,
        &site.name.clone(),
        Box::pin(admin.sites.add(site)),
    )
    .await
}

#[derive(Deserialize, JsonSchema)]
struct Remove {
    /// the site
    name: String,
    /// whether to remove it although clients get its instances
    #[serde(default)]
    force: bool,
}

async fn remove(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Remove { name, force }): Params<Remove>,
) -> Result<Json<Done>, Failure> {
    command(
        &admin,
        &caller,
        AuditAction::RemoveSite,
        &name,
        Box::pin(admin.sites.remove(&name, force)),
    )
    .await
    .map(|_| Json(DONE))
}

#[derive(Deserialize, JsonSchema)]
struct Follow {
    /// the site
    name: String,
    /// namespace:group:config/id, where * stands for any text
    pattern: String,
    /// whether to remove those that the site lacks
    #[serde(default)]
    prune: bool,
    /// from an earlier answer; needed if this cluster has matching configurations that differ
    confirmation: Option<String>,
}

async fn follow(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(it): Params<Follow>,
) -> Result<Json<FollowPlan>, Failure> {
    linking(&admin.auth, &caller, AuditAction::FollowSite).await?;
    let mut change = admin
        .naming
        .audit(&caller, AuditAction::FollowSite, format!("{} {}", it.name, it.pattern));
    let following = admin
        .sites
        .follow(&caller, &it.name, &it.pattern, it.prune, it.confirmation.as_deref());
    let plan = Box::pin(following).await.map_err(failure)?;
    if plan.is_done {
        change.done();
    }
    Ok(Json(plan))
}

#[derive(Deserialize, JsonSchema)]
struct Unfollow {
    /// the site
    name: String,
    /// one of its patterns; all if absent
    pattern: Option<String>,
}

async fn unfollow(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    form: RawParams,
    Params(Unfollow { name, pattern }): Params<Unfollow>,
) -> Result<Json<Vec<String>>, Failure> {
    // In a script, a blank one is a variable without a value.
    let pattern = pattern.as_deref().or(form.verbatim("pattern"));
    let resource = format!("{name} {}", pattern.unwrap_or("all"));
    command(
        &admin,
        &caller,
        AuditAction::UnfollowSite,
        &resource,
        Box::pin(admin.sites.unfollow(&name, pattern)),
    )
    .await
}

async fn readers(State(admin): State<Arc<Admin>>) -> Result<Json<Vec<SiteReader>>, Failure> {
    Ok(Json(admin.sites.readers().await))
}

#[derive(Deserialize, JsonSchema)]
struct Forget {
    /// the id of the reader
    id: String,
}

async fn forget(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(Forget { id }): Params<Forget>,
) -> Result<Json<Done>, Failure> {
    let forgetting = Box::pin(admin.sites.forget_reader(&id));
    command(&admin, &caller, AuditAction::ForgetReader, &id, forgetting)
        .await
        .map(|_| Json(DONE))
}
