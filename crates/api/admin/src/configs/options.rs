//! The parameters with which a caller annotates a write, and accepts its cautions.

use crate::state::Admin;
use axum::extract::FromRequestParts;
use hyper::header::{HeaderMap, USER_AGENT};
use hyper::http::request::Parts;
use muster_config::{Store, WriteMode, WriteOptions};
use muster_http::describe::{Describe, Description};
use muster_http::extract::{Caller, Params};
use muster_http::failure::Failure;
use muster_model::{Consent, Release};
use muster_wire::Refusal;
use muster_wire::releases::release_of_sdk;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Note {
    /// one line for the history, 512 characters at most
    note: String,
    /// write in spite of protections; needs an administrator and a note
    emergency: bool,
}

impl Note {
    pub(super) async fn store<const PROPOSES: bool>(
        self,
        admin: &Admin,
        caller: &mut Caller,
        options: WriteOptions,
    ) -> Result<Store, Failure> {
        let Self { note, emergency } = self;
        let mode = match (PROPOSES, emergency) {
            (false, false) => WriteMode::Publish,
            (false, true) => WriteMode::Emergency,
            (true, false) => WriteMode::Propose,
            (true, true) => return Err(Refusal::Text("a proposal cannot be an emergency".to_owned()).into()),
        };
        // The store refuses all but administrators.
        if emergency && admin.configs.has_protections() {
            caller.identify_sender(&admin.auth).await?;
        }
        Ok(admin.configs.with_options(WriteOptions { mode, note, ..options })?)
    }
}

/// For each write that publishes a content.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Publishing {
    /// also end the gray versions whose clients would not get it
    end_gray: bool,
    /// allow plain text to replace a cipher text
    plain_text: bool,
}

impl Publishing {
    pub(super) fn options(&self) -> WriteOptions {
        let options = WriteOptions {
            ends_grays: self.end_gray,
            ..WriteOptions::default()
        };
        options.accepting(Consent::PlainText, self.plain_text)
    }
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
struct Checks {
    /// publish a content that has a syntax error, or seems to be meant for another configuration
    no_check: bool,
    /// publish a content that has ****** in place of a secret
    allow_mask: bool,
    /// publish although a gray version with a share of 100 % hides the content from all clients
    keep_gray: bool,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Overrule {
    /// also undo what somebody else has changed or taken back, or replace their gray version
    overrule: bool,
}

impl Overrule {
    /// The command line of the previous release has no option for it.
    pub(super) fn added_to(&self, options: WriteOptions, headers: &HeaderMap) -> WriteOptions {
        options.accepting(Consent::Overrule, self.overrule || is_previous_release(headers))
    }
}

/// The options of a write that publishes a new content.
pub(crate) struct NewContent(pub(super) WriteOptions);

impl<S: Sync> FromRequestParts<S> for NewContent {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Failure> {
        let Params(publishing) = Params::<Publishing>::from_request_parts(parts, state).await?;
        let Params(checks) = Params::<Checks>::from_request_parts(parts, state).await?;
        let Params(overrule) = Params::<Overrule>::from_request_parts(parts, state).await?;
        // That command line checks these itself, and does not send its options.
        let is_checked = is_previous_release(&parts.headers);
        let options = publishing
            .options()
            .accepting(Consent::SyntaxError, checks.no_check || is_checked)
            .accepting(Consent::Mask, checks.allow_mask || is_checked)
            .accepting(Consent::KeepGray, checks.keep_gray || is_checked);
        Ok(Self(overrule.added_to(options, &parts.headers)))
    }
}

impl Describe for NewContent {
    fn describe(description: &mut Description) {
        Params::<Publishing>::describe(description);
        Params::<Checks>::describe(description);
        Params::<Overrule>::describe(description);
    }
}

pub(super) fn is_previous_release(headers: &HeaderMap) -> bool {
    let agent = headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    agent.and_then(release_of_sdk) == Some(Release::PREVIOUS)
}
