//! How a member proves to others that it is a member, and how it checks them.

use super::config::{Protocol, server_config};
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::rustls::client::danger::ServerCertVerifier;
use tokio_rustls::rustls::client::{Resumption, WebPkiServerVerifier, verify_server_name};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::{
    NoServerSessionStorage, ParsedCertificate, VerifierBuilderError, WebPkiClientVerifier,
};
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
    /// Checks the certificate of this member as another member would: its name, and its use at both ends of a connection. Returns the
    /// result of each check, because an unknown issuer must not hide the other errors.
    pub(super) fn verify_own(self, name: &ServerName<'_>, now_seconds: u64) -> Vec<Result<(), rustls::Error>> {
        let Some((own, issuers)) = self.chain.split_first() else {
            return vec![Err(rustls::Error::NoCertificatesPresented)];
        };
        let now = UnixTime::since_unix_epoch(Duration::from_secs(now_seconds));
        let (authorities, provider) = (Arc::new(self.authorities), muster_certificates::crypto_provider());
        let unbuilt = |error: VerifierBuilderError| rustls::Error::General(error.to_string());
        let of_name = ParsedCertificate::try_from(own).and_then(|own| verify_server_name(&own, name));
        let of_servers = WebPkiServerVerifier::builder_with_provider(authorities.clone(), provider.clone()).build();
        let as_server = of_servers
            .map_err(unbuilt)
            .and_then(|verifier| verifier.verify_server_cert(own, issuers, name, &[], now));
        let of_clients = WebPkiClientVerifier::builder_with_provider(authorities, provider).build();
        let as_client = of_clients
            .map_err(unbuilt)
            .and_then(|verifier| verifier.verify_client_cert(own, issuers, now));
        vec![of_name, as_server.map(drop), as_client.map(drop)]
    }

    pub(super) fn ends(self) -> Result<Endpoints, rustls::Error> {
        let (chain, key) = (self.chain.clone(), self.key.clone_key());
        let mut server = server_config(chain, key, Some(self.authorities.clone()), Protocol::Grpc)?;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        let mut client = ClientConfig::builder_with_provider(muster_certificates::crypto_provider())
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
