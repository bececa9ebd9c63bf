//! The settings for connections to other sites.

use super::section::section;
use anyhow::{Context, ensure};
use muster_outbound::{Client, Options};
use std::path::PathBuf;

section! {
    /// TLS to [other sites](../features/sites.md).
    SitesSettings {
        /// A PEM file with the authorities that sign their certificates. Unset: the authorities of this machine.
        authority: Option<PathBuf> = None,
        /// A PEM file with the certificate for sites that require one of their clients.
        certificate: Option<PathBuf> = None,
        /// A PEM file with its key.
        key: Option<PathBuf> = None,
    }
}

impl SitesSettings {
    /// Returns the client for other sites.
    ///
    /// # Errors
    /// A file is missing or has the wrong content.
    pub fn client(&self) -> anyhow::Result<Client> {
        ensure!(
            self.certificate.is_some() == self.key.is_some(),
            "sites.certificate and sites.key need each other"
        );
        let options = Options {
            identity: self.certificate.as_deref().zip(self.key.as_deref()),
            ..Options::direct(self.authority.as_deref())
        };
        Client::new(options).context("sites.authority, sites.certificate or sites.key")
    }
}
