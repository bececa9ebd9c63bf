//! How a member proves to others that it is a member, and how it checks them.

use super::config::{Protocol, server_config};
use std::sync::Arc;
use tokio_rustls::rustls::client::Resumption;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::NoServerSessionStorage;
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The DNS name in the certificates that members derive from the shared key.
pub(super) const MEMBER_NAME: &str = "member.muster";

/// The certificates and the key of a member, and the certificate authorities that it trusts.
pub(super) struct Identity {
    pub(super) chain: Vec<CertificateDer<'static>>,
    pub(super) key: PrivateKeyDer<'static>,
    pub(super) authorities: RootCertStore,
}

/// Both ends of the connections of a member.
#[derive(Clone)]
pub(super) struct Endpoints {
    pub(super) acceptor: TlsAcceptor,
    pub(super) connector: TlsConnector,
}

impl Identity {
    pub(super) fn ends(self) -> Result<Endpoints, rustls::Error> {
        let (chain, key) = (self.chain.clone(), self.key.clone_key());
        let mut server = server_config(chain, key, Some(self.authorities.clone()), Protocol::Grpc)?;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        let mut client = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(self.authorities)
            .with_client_auth_cert(self.chain, self.key)?;
        client.resumption = Resumption::disabled();
        client.alpn_protocols = server.alpn_protocols.clone();
        Ok(Endpoints {
            acceptor: Arc::new(server).into(),
            connector: Arc::new(client).into(),
        })
    }
}
