//! Authenticates the sender of a request about accounts.

use crate::call::CheckedRequest;
use crate::extract::Caller;
use crate::failure::Failure;
use crate::sender::sent_token;
use muster_auth::{Auth, Credentials, Request};
use muster_model::AuditAction;
use muster_naming::Context;
use std::sync::Arc;
use std::time::Duration;

/// The time for requests that hash a password. They may have to wait for others.
pub const HASHING: Duration = Duration::from_secs(30);

/// Identifies the sender by its token, whatever the mode of access control is. A user name and a password in these requests belong to
/// the account that is changed.
async fn identify(auth: &Auth, context: &Context, token: Option<&str>) -> Result<Request, Failure> {
    let (source, deadline) = (context.source, context.deadline);
    let credentials = token.map_or(Credentials::None, Credentials::Token);
    let caller = auth.identify(credentials, source, deadline).await?;
    Ok(Request {
        caller,
        source,
        deadline,
    })
}

/// Returns what `auth` needs for a request about accounts.
pub async fn request(call: &CheckedRequest<'_>) -> Result<Request, Failure> {
    identify(call.auth, &call.context, sent_token(call.headers, &call.form)).await
}

impl Caller {
    /// Returns what `auth` needs for a request about accounts.
    pub async fn account_request(&self, auth: &Auth) -> Result<Request, Failure> {
        identify(auth, &self.context, self.token.as_deref()).await
    }

    /// Puts the owner of the token into the context. In the mode `open`, nobody has looked at the token, and the context has an
    /// anonymous caller with all permissions.
    pub async fn identify_sender(&mut self, auth: &Auth) -> Result<Request, Failure> {
        if self.context.caller.principal == muster_model::Principal::Anonymous {
            self.context.caller = self.account_request(auth).await?.caller;
        }
        Ok(Request {
            caller: Arc::clone(&self.context.caller),
            source: self.context.source,
            deadline: self.context.deadline,
        })
    }

    /// Returns the sender if it is an administrator, whatever the mode of access control is. Records a refusal of `action`.
    pub async fn admin_only(&self, auth: &Auth, action: AuditAction) -> Result<Arc<muster_model::Caller>, Failure> {
        let request = self.account_request(auth).await?;
        auth.check_admin(&request, action)?;
        Ok(request.caller)
    }
}
