//! Protections and proposals. Each method fails with the errors of [`Client`].

use crate::client::Client;
use crate::error::Error;
use crate::servers::Repeat;
use hyper::Method;
use muster_admin_model::approval::{Proposal, ProposalDetail, ProposalList, ProtectionList, ProtectionPlan};

const PROTECTIONS: &str = "/v3/admin/muster/protections";
const PROPOSALS: &str = "/v3/admin/muster/proposals";
const PROPOSAL: &str = "/v3/admin/muster/proposal";
const APPROVE: &str = "/v3/admin/muster/proposal/approve";
const REJECT: &str = "/v3/admin/muster/proposal/reject";
const WITHDRAW: &str = "/v3/admin/muster/proposal/withdraw";

impl Client {
    /// Lists the protections of configurations.
    pub async fn protections(&self) -> Result<ProtectionList, Error> {
        self.get(PROTECTIONS, &[]).await?.json()
    }

    /// Lets the configurations of `pattern`, such as `prod:*:config/*`, change only by proposals that the role `reviewers` approves. The
    /// roles in `exempt` write as before. With `dry_run`, it only returns who has written them lately.
    pub async fn protect(
        &self,
        pattern: &str,
        reviewers: &str,
        exempt: &[String],
        dry_run: bool,
    ) -> Result<ProtectionPlan, Error> {
        let parameters = [
            ("pattern", pattern.to_owned()),
            ("reviewers", reviewers.to_owned()),
            ("exempt", exempt.join(",")),
            ("dryRun", dry_run.to_string()),
        ];
        self.call(Method::PUT, PROTECTIONS, &parameters, Repeat::Harmless)
            .await?
            .json()
    }

    /// Removes the protection with exactly this pattern.
    pub async fn unprotect(&self, pattern: &str) -> Result<(), Error> {
        let parameters = [("pattern", pattern.to_owned())];
        self.call(Method::DELETE, PROTECTIONS, &parameters, Repeat::IfNotDone)
            .await
            .map(drop)
    }

    /// Lists the proposals that the caller may read. [`ConfigWriteOptions::propose`](crate::ConfigWriteOptions::propose) creates one.
    pub async fn proposals(&self, with_ended: bool) -> Result<ProposalList, Error> {
        self.get(PROPOSALS, &[("ended", with_ended.to_string())]).await?.json()
    }

    /// Returns a proposal with its contents.
    pub async fn proposal(&self, id: &str) -> Result<ProposalDetail, Error> {
        let parameters = [("proposal", id.to_owned())];
        self.get(PROPOSAL, &parameters).await?.json()
    }

    /// Publishes a proposal, with `percent` as a rollout. One that is outdated or has ended is refused with status 409.
    pub async fn approve_proposal(&self, id: &str, note: &str, percent: Option<u8>) -> Result<Proposal, Error> {
        self.end_proposal(APPROVE, id, note, percent).await
    }

    /// Ends a proposal as a reviewer, and publishes nothing.
    pub async fn reject_proposal(&self, id: &str, note: &str) -> Result<Proposal, Error> {
        self.end_proposal(REJECT, id, note, None).await
    }

    /// Ends a proposal as its author.
    pub async fn withdraw_proposal(&self, id: &str, note: &str) -> Result<Proposal, Error> {
        self.end_proposal(WITHDRAW, id, note, None).await
    }

    async fn end_proposal(&self, path: &str, id: &str, note: &str, percent: Option<u8>) -> Result<Proposal, Error> {
        let mut parameters = vec![("proposal", id.to_owned()), ("note", note.to_owned())];
        parameters.extend(percent.map(|percent| ("percent", percent.to_string())));
        self.call(Method::POST, path, &parameters, Repeat::IfNotDone)
            .await?
            .json()
    }
}
