//! Changes OAuth2 clients on behalf of an administrator, and records who did it.

use crate::auth::Auth;
use crate::clients::{ChosenSecret, OAuthClient, OAuthClientEdit, check_id};
use crate::{AccountError, Request, password};
use muster_model::AuditAction;
use std::time::Instant;

impl Auth {
    /// Returns all OAuth2 clients, sorted by id.
    ///
    /// # Errors
    /// [`AccountError::Denied`].
    pub fn clients(&self, request: &Request) -> Result<Vec<OAuthClient>, AccountError> {
        self.check_admin(request, AuditAction::ListClients)?;
        Ok(self.inner.accounts.clients())
    }

    /// Registers an OAuth2 client. Returns its secret, of which only a hash is stored. A public client, one with keys and one
    /// with a chosen secret get none.
    pub async fn create_client(
        &self,
        request: &Request,
        id: &str,
        is_public: bool,
        edit: &OAuthClientEdit,
    ) -> Result<Option<String>, AccountError> {
        let created = async {
            request.by_admin()?;
            check_id(id)?;
            let chosen = self.prepare_edit(edit, request.deadline).await?;
            let (now_ms, (secret, hash)) = (self.inner.clock.trusted_ms(), password::generate());
            // First, so that every member that knows a client also has a key for its tokens.
            self.inner.oauth_keys.ensure(now_ms, request.deadline).await?;
            let gets_secret = !is_public && !edit.has_keys() && chosen.is_none();
            let (accounts, hash) = (&self.inner.accounts, chosen.or(gets_secret.then_some(hash)));
            accounts
                .create_client(id, is_public, edit, hash.as_deref(), now_ms, request.deadline)
                .await?;
            Ok(gets_secret.then_some(secret))
        };
        self.recorded(request, AuditAction::CreateClient, id.to_owned(), created.await)
    }

    /// Changes an OAuth2 client. Tokens with a scope that the client no longer has become invalid.
    pub async fn edit_client(&self, request: &Request, id: &str, edit: &OAuthClientEdit) -> Result<(), AccountError> {
        let edited = async {
            request.by_admin()?;
            let (accounts, hash) = (&self.inner.accounts, self.prepare_edit(edit, request.deadline).await?);
            accounts.edit_client(id, edit, hash.as_deref(), request.deadline).await
        };
        let action = match edit.secret {
            Some(_) => AuditAction::ChangeClientAndSecret,
            None => AuditAction::ChangeClient,
        };
        self.recorded(request, action, id.to_owned(), edited.await)
    }

    /// Checks the changes of a client. Returns the hash of the chosen secret.
    async fn prepare_edit(&self, edit: &OAuthClientEdit, deadline: Instant) -> Result<Option<String>, AccountError> {
        edit.check()?;
        match &edit.secret {
            Some(secret) => self.chosen_hash(secret, deadline).await.map(Some),
            None => Ok(None),
        }
    }

    /// Returns a new secret for an OAuth2 client. The one before stays valid, unless the new one `ends_others`: then all tokens of the
    /// client end, too.
    pub async fn create_client_secret(
        &self,
        request: &Request,
        id: &str,
        ends_others: bool,
    ) -> Result<String, AccountError> {
        let (secret, hash) = password::generate();
        let added = self.add_secret(request, id, async { Ok(hash) }, ends_others);
        added.await.map(|()| secret)
    }

    /// Does the same with a chosen secret.
    pub async fn add_client_secret(
        &self,
        request: &Request,
        id: &str,
        secret: &ChosenSecret,
        ends_others: bool,
    ) -> Result<(), AccountError> {
        let hash = self.chosen_hash(secret, request.deadline);
        self.add_secret(request, id, hash, ends_others).await
    }

    async fn add_secret(
        &self,
        request: &Request,
        id: &str,
        hash: impl Future<Output = Result<String, AccountError>>,
        ends_others: bool,
    ) -> Result<(), AccountError> {
        let added = async {
            request.by_admin()?;
            let (accounts, hash, now_ms) = (&self.inner.accounts, hash.await?, self.inner.clock.trusted_ms());
            accounts
                .add_client_secret(id, &hash, ends_others, now_ms, request.deadline)
                .await
        };
        let action = if ends_others {
            AuditAction::ReplaceSecret
        } else {
            AuditAction::AddSecret
        };
        self.recorded(request, action, id.to_owned(), added.await)
    }

    async fn chosen_hash(&self, secret: &ChosenSecret, deadline: Instant) -> Result<String, AccountError> {
        match secret {
            ChosenSecret::Plain(secret) => self.hash(secret, deadline).await,
            ChosenSecret::Hash(hash) => password::check_imported(hash).map(|()| hash.clone()),
        }
    }

    /// Deletes an OAuth2 client. All its tokens end. Does nothing if it does not exist.
    pub async fn delete_client(&self, request: &Request, id: &str) -> Result<(), AccountError> {
        let deleted = async {
            request.by_admin()?;
            self.inner.accounts.delete_client(id, request.deadline).await
        };
        self.recorded(request, AuditAction::DeleteClient, id.to_owned(), deleted.await)
    }
}
