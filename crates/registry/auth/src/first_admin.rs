//! Creates the first administrator, and sets a new password if nobody knows that of an administrator any more.
//!
//! The first administrator comes from the settings of a node, or from somebody who can read its data folder: that has a secret in the file
//! `bootstrap-token` as long as there is no administrator.
//!
//! Whoever can write to the data folder can replace the password of the administrator at any time: with a secret of their own in the
//! file `recovery-token`. That folder holds the keys of all tokens, so this gives nobody a new right.

use crate::auth::{Auth, Mode};
use crate::manage::Request;
use crate::password::{is_quick, random, verify};
use crate::records::USERS;
use crate::{AccountError, NAME_BYTES_MAX};
use muster_model::AuditAction;
use muster_runtime::blocking;
use parking_lot::Mutex;
use ring::hmac;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The name of the first administrator, as in Nacos.
pub const FIRST_ADMIN: &str = "nacos";

/// The file with a secret that replaces the password of the administrator.
const RECOVERY_FILE: &str = "recovery-token";
/// A shorter secret does not count, because it may have been typed.
const SECRET_BYTES_MIN: usize = 32;

const _: () = assert!(FIRST_ADMIN.len() <= NAME_BYTES_MAX);

/// The password with which a node creates the first administrator, or the hash of a generated one.
pub struct FirstPassword {
    text: String,
    /// The administrator's hashes that were last compared, with the result. The console asks every few seconds, and hashing is slow.
    compared: Mutex<Option<(Vec<String>, bool)>>,
}

impl FirstPassword {
    pub fn new(text: String) -> Self {
        Self {
            text,
            compared: Mutex::default(),
        }
    }
}

impl Auth {
    /// Whether this password still logs in as [`FIRST_ADMIN`]. `None` if the comparison gets no turn within `wait`.
    pub async fn has_first_password(&self, first: &FirstPassword, wait: Duration) -> Option<bool> {
        let valid = self.inner.accounts.valid_passwords(FIRST_ADMIN).into_iter();
        let hashes: Vec<String> = valid.map(|password| password.hash).collect();
        let known = first.compared.lock().clone();
        if let Some((_, is_valid)) = known.filter(|(compared, _)| *compared == hashes) {
            return Some(is_valid);
        }
        let (text, stored) = (first.text.clone(), hashes.clone());
        let compare = move || match is_quick(&text) {
            true => stored.contains(&text),
            false => stored.iter().any(|hash| verify(&text, Some(hash))),
        };
        let is_valid = self.inner.hashing.run(wait, compare).await.ok()?;
        *first.compared.lock() = Some((hashes, is_valid));
        Some(is_valid)
    }

    /// Creates the administrator [`FIRST_ADMIN`] from the settings of this node.
    ///
    /// # Errors
    /// [`AccountError`], including [`AccountError::AdminExists`].
    pub async fn create_configured_admin(&self, request: &Request, first: &FirstPassword) -> Result<(), AccountError> {
        let created = async {
            let hash = match is_quick(&first.text) {
                true => first.text.clone(),
                false => self.hash(&first.text, request.deadline).await?,
            };
            self.store_first_admin(hash, false, request).await
        };
        let action = AuditAction::CreateFirstAdministrator;
        match created.await {
            // All nodes try it, so this is no refusal of anybody.
            Err(AccountError::AdminExists) => Err(AccountError::AdminExists),
            created => self.recorded(request, action, FIRST_ADMIN.to_owned(), created),
        }
    }

    /// Creates the administrator [`FIRST_ADMIN`], if there is no administrator. Returns its password, which is random if none is given.
    ///
    /// `secret` is the content of the file `bootstrap-token`, or that of `recovery-token`, with which this also replaces the password of
    /// an administrator.
    ///
    /// # Errors
    /// [`AccountError`], including [`AccountError::NoBootstrapToken`] and [`AccountError::AdminExists`].
    pub async fn create_first_admin(
        &self,
        request: &Request,
        password: Option<&str>,
        secret: Option<&str>,
    ) -> Result<String, AccountError> {
        let bootstrap_file = self.inner.config.bootstrap_file.as_deref();
        let recovery_file = bootstrap_file.map(|file| file.with_file_name(RECOVERY_FILE));
        let recovers = is_in_file(secret, recovery_file.as_deref()).await;
        let created = async {
            if self.inner.accounts.has_admin() && !recovers {
                return Err(AccountError::AdminExists);
            }
            if !recovers && !is_in_file(secret, bootstrap_file).await {
                return Err(AccountError::NoBootstrapToken);
            }
            let password = password.map_or_else(|| hex::encode(random::<16>()), str::to_owned);
            let hash = self.hash(&password, request.deadline).await?;
            self.store_first_admin(hash, recovers, request).await?;
            Ok(password)
        };
        let action = if recovers {
            AuditAction::RecoverAdministrator
        } else {
            AuditAction::CreateFirstAdministrator
        };
        self.recorded(request, action, FIRST_ADMIN.to_owned(), created.await)
    }

    async fn store_first_admin(&self, hash: String, recovers: bool, request: &Request) -> Result<(), AccountError> {
        let (accounts, now_ms) = (&self.inner.accounts, self.inner.clock.trusted_ms());
        let set_ms = if recovers {
            now_ms
        } else {
            self.before_tokens_of_nacos()
        };
        accounts
            .set_first_admin(FIRST_ADMIN, hash, recovers, set_ms, request.deadline)
            .await?;
        // So that all members have the key before the first token is used.
        self.inner.keyring.ensure(now_ms, request.deadline).await.map(drop)
    }

    /// Returns the file with the bootstrap token, as long as there is no administrator.
    pub async fn bootstrap_file(&self) -> Option<PathBuf> {
        let file = self.inner.config.bootstrap_file.as_ref();
        let file = file.filter(|_| !self.inner.accounts.has_admin())?;
        // A node answers a moment before it offers the token.
        self.update_bootstrap_file(true).await;
        std::path::absolute(file).ok()
    }

    /// Whether anybody has an account. If not, the first administrator must be created.
    pub fn has_users(&self) -> bool {
        self.inner.accounts.persistent.count(USERS) > 0
    }

    /// Keeps the bootstrap token in its file until there is an administrator, whichever member creates it, and logs how to create
    /// one. Call it when the node has loaded its state.
    pub async fn offer_bootstrap_token(&self) {
        let mut changes = self.changes();
        let config = &self.inner.config;
        if config.mode != Mode::Open
            && !self.inner.accounts.has_admin()
            && let Some(file) = &config.bootstrap_file
        {
            tracing::warn!(
                file = %file.display(),
                "nobody can log in, because there is no administrator: run `muster user first-admin` on this machine"
            );
        }
        while !self.inner.accounts.has_admin() {
            self.update_bootstrap_file(true).await;
            if changes.changed().await.is_err() {
                return;
            }
        }
        self.update_bootstrap_file(false).await;
    }

    async fn update_bootstrap_file(&self, is_needed: bool) {
        let Some(path) = self.inner.config.bootstrap_file.clone() else {
            return;
        };
        let updated = blocking(move || update(&path, is_needed).map_err(|error| (path, error)));
        if let Ok(Err((path, error))) = updated.await {
            tracing::error!(path = %path.display(), %error, "cannot update the file for creating the first administrator");
        }
    }
}

/// Whether the file contains the secret that was sent.
async fn is_in_file(sent: Option<&str>, file: Option<&Path>) -> bool {
    let (Some(sent), Some(file)) = (sent, file.map(Path::to_owned)) else {
        return false;
    };
    let Ok(Ok(held)) = blocking(move || fs::read_to_string(file)).await else {
        return false;
    };
    let held = held.trim();
    // The comparison of HMACs takes the same time for all texts.
    let key = hmac::Key::new(hmac::HMAC_SHA256, &random::<32>());
    let expected = hmac::sign(&key, held.as_bytes());
    held.len() >= SECRET_BYTES_MIN && hmac::verify(&key, sent.trim().as_bytes(), expected.as_ref()).is_ok()
}

fn update(path: &Path, is_needed: bool) -> io::Result<()> {
    static WRITING: Mutex<()> = Mutex::new(());
    let _alone = WRITING.lock();
    if !is_needed {
        return match fs::remove_file(path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        };
    }
    let mut file = muster_runtime::system::private_file()
        .write(true)
        .create(true)
        .open(path)?;
    // A power failure can have left an incomplete file.
    if file.metadata()?.len() < SECRET_BYTES_MIN as u64 {
        file.set_len(0)?;
        writeln!(file, "{}", hex::encode(random::<32>()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_bootstrap_token_is_replaced_and_a_complete_one_stays() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("bootstrap-token");
        fs::write(&path, "cut").unwrap();
        update(&path, true).unwrap();
        let token = fs::read_to_string(&path).unwrap();
        assert!(token.len() > SECRET_BYTES_MIN && !token.contains("cut"), "{token}");
        update(&path, true).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), token);
    }
}
