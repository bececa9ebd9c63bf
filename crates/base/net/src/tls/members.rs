//! TLS between the members of a cluster.
//!
//! Both ends show a certificate of a CA that only members can have, and one common DNS name. So a node sends
//! nothing to a stranger at the address of a member, and reads nothing from one. Sessions are not resumed: each
//! connection proves the membership with the current files.

use super::acceptor::{HANDSHAKE, Stream, accept_with};
use super::cluster_key;
use super::config::Protocol;
use super::files::{Files, Flaws, LoadError};
use super::identity::{Endpoints, Identity, MEMBER_NAME};
use super::refusals::Refusals;
use super::renewed::{Reloadable, Source, check};
use muster_certificates::{Flaw, explain};
use muster_runtime::Tasks;
use muster_transport::Boxed;
use muster_transport::grpc::{ACCESS_DENIED, Connection, Handshake};
use parking_lot::Mutex;
use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::rustls::client::verify_server_name;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{self, CertificateError};

/// How long a connection waits for its handshake if its address was refused before. Without a pause, a stranger could keep
/// the threads busy that replicate the log.
const REFUSED_PAUSE: Duration = Duration::from_millis(250);
/// How long a node waits for the first byte, and for sending its refusal, to tell a caller why it is refused.
const TELL_WITHIN: Duration = Duration::from_millis(250);

/// How a node proves that it is a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proof {
    /// All members have the same file, with one key in each line.
    ClusterKey(PathBuf),
    /// Each member has a certificate of the same certificate authority. PEM files, as in [`Config`](super::Config).
    Certificate {
        certificate: PathBuf,
        key: PathBuf,
        authority: PathBuf,
        /// The DNS name that all certificates of members contain.
        name: String,
    },
}

/// Settings of TLS between members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MembersConfig {
    pub proof: Proof,
    /// Also speaks plaintext with nodes that do not speak TLS, while the members are being moved to TLS.
    pub plaintext_too: bool,
}

/// Connections between members in TLS. Cheap to clone.
#[derive(Clone)]
pub struct Members(Arc<Inner>);

struct Inner {
    name: ServerName<'static>,
    /// What to check if the other end does not prove that it is a member.
    advice: &'static str,
    plaintext_too: bool,
    ends: Reloadable<Endpoints>,
    refusals: Mutex<Refusals>,
}

impl Proof {
    fn name(&self) -> Result<ServerName<'static>, LoadError> {
        let name = match self {
            Proof::ClusterKey(_) => MEMBER_NAME,
            Proof::Certificate { name, .. } => name,
        };
        ServerName::try_from(name.to_owned()).map_err(|_| LoadError::Name(name.to_owned()))
    }

    fn identity(&self, files: &Files) -> Result<Identity, LoadError> {
        match self {
            Proof::ClusterKey(path) => cluster_key::identity(files, path),
            Proof::Certificate {
                certificate,
                key,
                authority,
                ..
            } => {
                let (chain, key) = files.chain_and_key(certificate, key)?;
                let authorities = files.authorities(authority)?;
                Ok(Identity {
                    chain,
                    key,
                    authorities,
                })
            }
        }
    }

    /// Returns why a member with the same files would refuse this one.
    fn refusals(&self, files: &Files, now_seconds: u64) -> Vec<rustls::Error> {
        let (Ok(identity), Ok(name)) = (self.identity(files), self.name()) else {
            return Vec::new();
        };
        let results = identity.verify_own(&name, now_seconds);
        results.into_iter().filter_map(Result::err).collect()
    }
}

/// Returns the flaw of a certificate that a member who trusts `authority` refuses with `error`.
fn flaw_of_refusal(error: &rustls::Error, authority: &Path) -> Flaw {
    let reason = format!(
        "members that trust {} would refuse it: {}",
        authority.display(),
        explain(error)
    );
    match error {
        // The signature is bad if a listed authority only has the same name as the issuer.
        rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            Flaw::UnlistedIssuer(reason)
        }
        _ => Flaw::Unfit(reason),
    }
}

impl Source for Proof {
    type Value = Endpoints;

    fn paths(&self) -> Vec<PathBuf> {
        match self {
            Proof::ClusterKey(path) => vec![path.clone()],
            Proof::Certificate {
                certificate,
                key,
                authority,
                ..
            } => vec![certificate.clone(), key.clone(), authority.clone()],
        }
    }

    fn make(&self, files: &Files) -> Result<Endpoints, LoadError> {
        let paths = self.paths();
        self.identity(files)?.ends().map_err(|source| LoadError::Pair {
            certificate: paths[0].clone(),
            key: paths[paths.len().min(2) - 1].clone(),
            source,
        })
    }

    fn flaws(&self, files: &Files, now_seconds: u64) -> Flaws {
        let mut flaws = Flaws::new();
        let Proof::Certificate {
            certificate,
            key,
            authority,
            ..
        } = self
        else {
            return flaws;
        };
        flaws.extend(files.flaw_of_server(certificate, key, now_seconds));
        // The checks of rustls would only repeat a flaw of the certificate itself.
        if flaws.iter().all(|(_, flaw)| matches!(flaw, Flaw::Issuer(_))) {
            for error in self.refusals(files, now_seconds) {
                flaws.push((certificate.clone(), flaw_of_refusal(&error, authority)));
            }
            // Several checks can fail for the same reason.
            flaws.dedup();
        }
        flaws.extend(files.flaw_of_authorities(authority, now_seconds));
        flaws
    }
}

impl Members {
    /// Reads the files.
    ///
    /// # Errors
    /// A file cannot be read or has the wrong content. The error names it.
    pub fn load(config: MembersConfig) -> Result<Self, LoadError> {
        let MembersConfig { proof, plaintext_too } = config;
        Ok(Self(Arc::new(Inner {
            name: proof.name()?,
            advice: match proof {
                Proof::ClusterKey(_) => "check that both nodes have the same cluster key",
                Proof::Certificate { .. } => "check the certificates and the authority for members on both nodes",
            },
            plaintext_too,
            ends: Reloadable::load(proof)?,
            refusals: Mutex::new(Refusals::new(Instant::now())),
        })))
    }

    /// Returns why [`Members::load`] would fail now, or why other members would refuse this one. Blocks.
    pub fn check(config: &MembersConfig) -> Vec<LoadError> {
        check(&config.proof)
    }

    /// Reads the files every minute until shutdown, and uses what has changed.
    pub fn follow_files(&self, tasks: &Tasks) {
        self.0.ends.follow_files(tasks);
    }

    #[cfg(test)]
    pub(crate) fn reload(&self) -> Result<bool, LoadError> {
        self.0.ends.reload()
    }
}

impl Inner {
    async fn accept(&self, stream: TcpStream) -> io::Result<Connection> {
        let address = stream.peer_addr()?.ip().to_canonical();
        if self.refusals.lock().contains(address) {
            tokio::time::sleep(REFUSED_PAUSE).await;
        }
        match self.admit(stream).await {
            Ok(stream) => {
                self.refusals.lock().remove(address);
                Ok(Box::new(stream))
            }
            Err(error) => {
                // Others have closed the connection without a word, as probes of the port do.
                if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::TimedOut) {
                    self.log_refusal(address, &error);
                }
                Err(error)
            }
        }
    }

    /// Makes the handshake. A caller that is refused learns so, because it must not take this node for one that is down.
    async fn admit(&self, mut stream: TcpStream) -> io::Result<Stream> {
        if !self.plaintext_too && sends_plaintext(&stream).await {
            deny(&mut stream).await;
        }
        let acceptor = self.ends.current().acceptor;
        let mut stream = accept_with(acceptor, Protocol::Grpc, self.plaintext_too, stream).await?;
        if let Err(error) = self.check_name(&stream) {
            deny(&mut stream).await;
            return Err(error);
        }
        Ok(stream)
    }

    /// Refuses a caller whose certificate is of the right certificate authority, but not a member's.
    fn check_name(&self, stream: &Stream) -> io::Result<()> {
        if let Stream::Right(tls) = stream {
            let certificate = tls.get_ref().1.peer_certificates().and_then(<[_]>::first);
            let certificate = certificate.ok_or(rustls::Error::NoCertificatesPresented);
            certificate
                .and_then(ParsedCertificate::try_from)
                .and_then(|certificate| verify_server_name(&certificate, &self.name))
                .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        }
        Ok(())
    }

    fn log_refusal(&self, address: IpAddr, error: &io::Error) {
        if self.refusals.lock().add(address, error.kind(), Instant::now()) {
            let advice = match error.kind() {
                ErrorKind::TimedOut => "its handshake did not end in time, so check the network",
                _ => self.advice,
            };
            tracing::warn!(
                %address, %error,
                "refused a connection to the port for members: the caller does not prove that it is a member; {advice}. This warning is not repeated for this address for an hour"
            );
        }
    }

    async fn connect(&self, stream: TcpStream) -> io::Result<Connection> {
        let address = stream.peer_addr()?;
        match self.ends.current().connector.connect(self.name.clone(), stream).await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(error) if self.plaintext_too && speaks_no_tls(&error) => {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                Ok(Box::new(stream))
            }
            Err(error) => Err(io::Error::new(
                error.kind(),
                format!(
                    "the node at {address} does not prove that it is a member ({error}): {}",
                    self.advice
                ),
            )),
        }
    }
}

async fn sends_plaintext(stream: &TcpStream) -> bool {
    let mut first = [0];
    let peeked = tokio::time::timeout(TELL_WITHIN, stream.peek(&mut first)).await;
    matches!(peeked, Ok(Ok(1))) && first[0] != HANDSHAKE
}

/// Tells a caller that it is refused. The caller may have left already.
async fn deny(stream: &mut (impl AsyncWriteExt + Unpin)) {
    let _ = tokio::time::timeout(TELL_WITHIN, stream.write_all(&ACCESS_DENIED)).await;
}

/// Whether a handshake failed because the other end answered in another protocol, or closed the connection.
fn speaks_no_tls(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
    matches!(cause, Some(rustls::Error::InvalidMessage(_)))
        || matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset)
}

impl Handshake for Members {
    fn accept(&self, stream: TcpStream) -> Boxed<io::Result<Connection>> {
        let members = Arc::clone(&self.0);
        Box::pin(async move { members.accept(stream).await })
    }

    fn connect(&self, stream: TcpStream) -> Boxed<io::Result<Connection>> {
        let members = Arc::clone(&self.0);
        Box::pin(async move { members.connect(stream).await })
    }
}
