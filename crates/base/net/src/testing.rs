//! Certificates, TLS clients and listeners for tests.

use crate::tls::{Config, Protocol, Stream, Tls, accept};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, ExtendedKeyUsagePurpose, IsCa, KeyPair};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore, SupportedProtocolVersion};

/// A certificate authority.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// A certificate and its key, in PEM.
pub struct Issued {
    pub certificate: String,
    pub key: String,
}

impl Authority {
    pub fn generate() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    pub fn expired() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = rcgen::date_time_ymd(2020, 1, 1);
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, "expired authority");
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    pub fn pem(&self) -> String {
        self.0.pem()
    }

    pub fn server(&self) -> Issued {
        self.issue(ExtendedKeyUsagePurpose::ServerAuth)
    }

    pub fn client(&self) -> Issued {
        self.issue(ExtendedKeyUsagePurpose::ClientAuth)
    }

    /// The certificate of a member, for both ends of a connection.
    pub fn member(&self, name: &str) -> Issued {
        self.sign(&CertificateParams::new(vec![name.to_owned()]).unwrap())
    }

    pub fn expired_member(&self, name: &str) -> Issued {
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(2020, 1, 1);
        self.sign(&params)
    }

    /// The certificate of a server, from the beginning of one year until that of another one.
    pub fn server_between(&self, from: i32, until: i32) -> Issued {
        let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
        params.not_before = rcgen::date_time_ymd(from, 1, 1);
        params.not_after = rcgen::date_time_ymd(until, 1, 1);
        self.sign(&params)
    }

    fn issue(&self, purpose: ExtendedKeyUsagePurpose) -> Issued {
        let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
        params.extended_key_usages = vec![purpose];
        self.sign(&params)
    }

    fn sign(&self, params: &CertificateParams) -> Issued {
        let key = KeyPair::generate().unwrap();
        Issued {
            certificate: params.signed_by(&key, &self.0).unwrap().pem(),
            key: key.serialize_pem(),
        }
    }
}

/// The files that a listener is configured with.
pub struct Folder {
    folder: TempDir,
}

impl Folder {
    pub fn with(issued: &Issued) -> Self {
        let made = Self {
            folder: tempfile::tempdir().unwrap(),
        };
        made.put(issued);
        made
    }

    pub fn put(&self, issued: &Issued) {
        self.write("tls.crt", &issued.certificate);
        self.write("tls.key", &issued.key);
    }

    pub fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).unwrap();
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn config(&self) -> Config {
        Config {
            certificate: self.path("tls.crt"),
            key: self.path("tls.key"),
            client_authority: None,
            plaintext_too: false,
        }
    }

    /// Clients must show a certificate of this authority.
    pub fn mutual(&self, authority: &Authority) -> Config {
        self.write("clients.crt", &authority.pem());
        Config {
            client_authority: Some(self.path("clients.crt")),
            ..self.config()
        }
    }
}

/// A TLS client.
pub struct TlsClient {
    pub config: ClientConfig,
}

impl TlsClient {
    pub fn trusting(authority: &Authority) -> Self {
        Self::made(authority, None, &[])
    }

    pub fn showing(authority: &Authority, issued: &Issued) -> Self {
        Self::made(authority, Some(issued), &[])
    }

    pub fn speaking(authority: &Authority, version: &'static SupportedProtocolVersion) -> Self {
        Self::made(authority, None, &[version])
    }

    fn made(authority: &Authority, issued: Option<&Issued>, versions: &[&'static SupportedProtocolVersion]) -> Self {
        let mut roots = RootCertStore::empty();
        roots
            .add(CertificateDer::from_pem_slice(authority.pem().as_bytes()).unwrap())
            .unwrap();
        let builder = ClientConfig::builder_with_provider(muster_certificates::crypto_provider());
        let builder = match versions {
            [] => builder.with_safe_default_protocol_versions(),
            some => builder.with_protocol_versions(some),
        };
        let builder = builder.unwrap().with_root_certificates(roots);
        let config = match issued {
            None => builder.with_no_client_auth(),
            Some(issued) => builder
                .with_client_auth_cert(
                    vec![CertificateDer::from_pem_slice(issued.certificate.as_bytes()).unwrap()],
                    PrivateKeyDer::from_pem_slice(issued.key.as_bytes()).unwrap(),
                )
                .unwrap(),
        };
        Self { config }
    }

    pub async fn connect(&self, address: SocketAddr) -> io::Result<TlsStream<TcpStream>> {
        let connector = TlsConnector::from(Arc::new(self.config.clone()));
        let stream = TcpStream::connect(address).await?;
        connector.connect(ServerName::from(address.ip()), stream).await
    }
}

/// A listener that accepts one connection at a time.
pub struct Port {
    listener: TcpListener,
    pub tls: Tls,
}

impl Port {
    pub async fn open(config: &Config, protocol: Protocol) -> Self {
        Self {
            listener: TcpListener::bind("127.0.0.1:0").await.unwrap(),
            tls: Tls::load(config, protocol).unwrap(),
        }
    }

    pub fn address(&self) -> SocketAddr {
        self.listener.local_addr().unwrap()
    }

    pub async fn take(&self) -> io::Result<Stream> {
        let (stream, _) = self.listener.accept().await?;
        accept(Some(&self.tls), stream, std::net::Ipv4Addr::LOCALHOST.into()).await
    }

    /// Both ends of one handshake.
    pub async fn meet(&self, client: &TlsClient) -> (io::Result<Stream>, io::Result<TlsStream<TcpStream>>) {
        tokio::join!(self.take(), client.connect(self.address()))
    }
}
