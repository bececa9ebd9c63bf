//! Settings of TLS.

use super::files::{Files, LoadError};
use std::path::PathBuf;
use std::sync::Arc;
use tokio_rustls::rustls;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use tokio_rustls::rustls::{RootCertStore, ServerConfig};

/// The files of a listener's certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// PEM: the certificate of the server, then those of the certificate authorities that issued it.
    pub certificate: PathBuf,
    /// PEM: the private key of the certificate.
    pub key: PathBuf,
    /// PEM: the certificate authorities that issue certificates to clients. If set, a client without a certificate is refused.
    pub client_authority: Option<PathBuf>,
    /// Also accepts plaintext on the same port, while clients are being moved to TLS.
    pub plaintext_too: bool,
}

/// The protocol of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Protocol {
    /// HTTP/1.1.
    Http,
    /// gRPC, which is HTTP/2.
    Grpc,
}

impl Protocol {
    pub(crate) fn alpn(self) -> &'static [u8] {
        match self {
            Protocol::Http => b"http/1.1",
            Protocol::Grpc => b"h2",
        }
    }
}

impl Config {
    pub(super) fn files(&self) -> Vec<PathBuf> {
        let mut files = vec![self.certificate.clone(), self.key.clone()];
        files.extend(self.client_authority.clone());
        files
    }

    pub(super) fn rustls(&self, files: &Files, protocol: Protocol) -> Result<ServerConfig, LoadError> {
        let (chain, key) = files.chain_and_key(&self.certificate, &self.key)?;
        let clients = self.client_authority.as_deref();
        let clients = clients.map(|path| files.authorities(path)).transpose()?;
        server_config(chain, key, clients, protocol).map_err(|source| LoadError::Pair {
            certificate: self.certificate.clone(),
            key: self.key.clone(),
            source,
        })
    }
}

/// The configuration of a server. With `clients`, a client needs a certificate of one of these authorities.
pub(super) fn server_config(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    clients: Option<RootCertStore>,
    protocol: Protocol,
) -> Result<ServerConfig, rustls::Error> {
    let provider = muster_certificates::server_provider();
    let builder = ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions()?;
    let builder = match clients {
        Some(roots) => {
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider).build();
            // `Files::authorities` returns at least one authority.
            let refused = |error: VerifierBuilderError| rustls::Error::General(error.to_string());
            builder.with_client_cert_verifier(verifier.map_err(refused)?)
        }
        None => builder.with_no_client_auth(),
    };
    let mut config = builder.with_single_cert(chain, key)?;
    config.alpn_protocols = vec![protocol.alpn().to_vec()];
    Ok(config)
}
