//! Lists, sets and removes protections.

use crate::extract::Freshness;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use muster_admin_model::approval as answers;
use muster_admin_model::envelopes::{DONE, Done};
use muster_config::{ConfigPattern, Protection, RecentWriter};
use muster_http::endpoint::{ADMIN_WRITE, Endpoint, READ};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_http::routes::Routes;
use muster_model::AuditAction;
use muster_wire::Refusal;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

pub(super) fn routes() -> Routes<Admin> {
    Routes::new()
        .route(
            Endpoint::get("/v3/admin/muster/protections", READ, list)
                .named("admin_protections", "Lists the protections of configurations")
                .fails_with(&[504]),
        )
        .route(
            Endpoint::put("/v3/admin/muster/protections", ADMIN_WRITE, protect)
                .named("admin_protect", "Lets configurations change only by approved proposals")
                .fails_with(&[403, 409, 504]),
        )
        .route(
            Endpoint::delete("/v3/admin/muster/protections", ADMIN_WRITE, unprotect)
                .named("admin_unprotect", "Removes a protection")
                .fails_with(&[403, 404, 409, 504]),
        )
}

#[derive(Deserialize, JsonSchema)]
struct Pattern {
    /// NAMESPACE:GROUP:config/ID, in which * is any text
    pattern: String,
}

impl Pattern {
    fn parse(&self) -> Result<ConfigPattern, Refusal> {
        let rule = "the pattern must be NAMESPACE:GROUP:config/ID, such as prod:*:config/*";
        ConfigPattern::of_permission(&self.pattern).ok_or_else(|| Refusal::Text(rule.to_owned()))
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Protect {
    /// the role that approves
    reviewers: String,
    /// the roles that write without a proposal, separated by commas
    #[serde(default)]
    exempt: String,
    /// only show what it would affect
    #[serde(default)]
    dry_run: bool,
}

async fn list(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    _: Params<Freshness>,
) -> Result<Json<answers::ProtectionList>, Failure> {
    let protections = admin.configs.protections(&caller)?;
    let mut answer = answers::ProtectionList::default();
    answer.protections = protections.into_iter().map(|it| admin.protection_row(it)).collect();
    answer.is_linked = admin.naming.is_linked();
    Ok(Json(answer))
}

async fn protect(
    State(admin): State<Arc<Admin>>,
    caller: Caller,
    Params(pattern): Params<Pattern>,
    Params(wanted): Params<Protect>,
) -> Result<Json<answers::ProtectionPlan>, Failure> {
    let exempt = wanted.exempt.split(',').map(str::trim).filter(|role| !role.is_empty());
    let protection = Protection {
        pattern: pattern.parse()?,
        reviewers: wanted.reviewers,
        exempt: exempt.map(str::to_owned).collect(),
    };
    let plan = if wanted.dry_run {
        admin.configs.plan_protection(&caller, &protection).await?
    } else {
        admin.configs.protect(&caller, &protection).await?
    };
    let mut answer = answers::ProtectionPlan::default();
    answer.configs = plan.configs as u64;
    answer.gaps = plan.gaps.iter().map(ToString::to_string).collect();
    answer.writers = plan.writers.into_iter().map(writer_of).collect();
    answer.replaces = plan.replaces.map(|it| admin.protection_row(it));
    answer.is_linked = admin.naming.is_linked();
    Ok(Json(answer))
}

async fn unprotect(
    State(admin): State<Arc<Admin>>,
    mut caller: Caller,
    Params(pattern): Params<Pattern>,
) -> Result<Json<Done>, Failure> {
    let pattern = pattern.parse()?;
    let sender = caller.identify_sender(&admin.auth).await?;
    admin.auth.check_admin(&sender, AuditAction::UnprotectConfigurations)?;
    admin.configs.unprotect(&caller, &pattern).await?;
    Ok(Json(DONE))
}

impl Admin {
    /// Converts a protection to its row in the admin API.
    pub fn protection_row(&self, protection: Protection) -> answers::ConfigProtection {
        let mut answer = answers::ConfigProtection::default();
        answer.lacks_reviewers = self.configs.lacks_reviewers(&protection);
        answer.pattern = protection.pattern.to_string();
        answer.reviewers = protection.reviewers;
        answer.exempt = protection.exempt;
        answer
    }
}

fn writer_of(writer: RecentWriter) -> answers::RecentWriter {
    let mut answer = answers::RecentWriter::default();
    answer.author = writer.author;
    answer.writes = writer.writes;
    answer.last_ms = writer.last_ms;
    answer.last_source = writer.last_source;
    answer.last_key = writer.last_name;
    answer
}
