//! Opens connections: directly or through a proxy, and with TLS for `https`.

use crate::proxies::Proxies;
use hyper::header::{HeaderValue, PROXY_AUTHORIZATION, USER_AGENT};
use hyper::{HeaderMap, Uri};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use muster_certificates::{client_config_with, explain};
use muster_resolver::{ConnectError, Resolver};
use std::future::{Ready, ready};
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;
use tower::Service;

const AGENT: &str = concat!("muster/", env!("CARGO_PKG_VERSION"));

type BoxError = Box<dyn std::error::Error + Send + Sync>;
type Tcp = TokioIo<TcpStream>;
type Opening = Pin<Box<dyn Future<Output = Result<Stream, BoxError>> + Send>>;

/// How to connect.
pub struct Options<'a> {
    /// The file with the certificates that are trusted. `None`: the certificate authorities of this machine.
    pub authority: Option<&'a Path>,
    /// The files with the client's certificate and its key, for servers that require one.
    pub identity: Option<(&'a Path, &'a Path)>,
    pub proxies: Proxies,
    /// The longest time for opening a TCP connection. The proxy and TLS get the same time again. The lookup does not count.
    pub connect_timeout: Duration,
}

impl<'a> Options<'a> {
    /// For the servers of a registry. There is no proxy, and little time, because another server can be asked.
    pub fn direct(authority: Option<&'a Path>) -> Self {
        Self {
            authority,
            identity: None,
            proxies: Proxies::default(),
            connect_timeout: Duration::from_secs(2),
        }
    }

    /// For servers that may be in another network. The environment names the proxies.
    pub fn external(authority: Option<&'a Path>) -> Self {
        Self {
            proxies: Proxies::from_env(),
            connect_timeout: Duration::from_secs(4),
            ..Self::direct(authority)
        }
    }
}

/// Opens connections for hyper. Cheap to clone.
#[derive(Clone)]
pub struct Connector {
    tls: Arc<ClientConfig>,
    proxies: Arc<Proxies>,
    timeout: Duration,
}

impl Connector {
    /// Reads the files of `options`.
    ///
    /// # Errors
    /// A file cannot be read or has the wrong content.
    pub fn new(options: Options<'_>) -> Result<Self, muster_certificates::Error> {
        Self::reading(options, muster_text::read_small)
    }

    /// As [`Connector::new`], for certificates and keys that need not be in files. `read` returns the content of each name in `options`.
    ///
    /// # Errors
    /// `read` fails, or a content is wrong.
    pub fn reading(
        options: Options<'_>,
        read: impl Fn(&Path) -> std::io::Result<Vec<u8>>,
    ) -> Result<Self, muster_certificates::Error> {
        let mut tls = client_config_with(options.authority, options.identity, read)?;
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Self {
            tls: Arc::new(tls),
            proxies: Arc::new(options.proxies),
            timeout: options.connect_timeout,
        })
    }

    /// Asks for HTTP/2 in the TLS handshake.
    pub fn for_http2(mut self) -> Self {
        Arc::make_mut(&mut self.tls).alpn_protocols = vec![b"h2".to_vec()];
        self
    }

    /// Returns the headers that each request to `url` needs: `User-Agent`, and the login for a proxy that reads the request.
    pub fn headers(&self, url: &Uri) -> HeaderMap {
        // A request with `https` is read only by the server, which must not get that login.
        let proxy = self.proxies.of(url).ok().flatten().filter(|_| !is_secure(url));
        headers_for(proxy.as_ref())
    }

    async fn open(self, url: Uri) -> Result<Stream, BoxError> {
        // Also with a proxy, which would pass the request on.
        muster_egress::check(url.host().unwrap_or_default())?;
        let proxy = self.proxies.of(&url)?;
        let hop = proxy.as_ref().map_or(&url, Intercept::uri);
        let (host, port) = (hop.host().unwrap_or_default(), port_of(hop));
        let handshake = |tcp| async {
            let begun = tokio::time::timeout(self.timeout, self.handshake(tcp, &url, proxy.as_ref())).await;
            begun.unwrap_or_else(|_| Err(format!("no connection within {:.1?}", self.timeout).into()))
        };
        // A proxy gets its login before TLS begins.
        let has_proxy_login = proxy.as_ref().and_then(Intercept::basic_auth).is_some();
        let resolver = Resolver::shared().proving_peer(is_secure(&url) && !has_proxy_login);
        let reason = match resolver.connect(host, port, self.timeout, handshake).await {
            Ok(stream) => return Ok(stream),
            Err(ConnectError::Lookup(error)) => error.to_string(),
            Err(ConnectError::Connect(error)) => error.to_string(),
            Err(ConnectError::Handshake(error)) => explain(&*error),
        };
        Err(match proxy {
            Some(proxy) => format!("through the proxy {}: {reason}", proxy.uri()).into(),
            None => reason.into(),
        })
    }

    /// Makes a connection for `url` of `tcp`, which leads to the proxy if there is one.
    async fn handshake(&self, tcp: TcpStream, url: &Uri, proxy: Option<&Intercept>) -> Result<Stream, BoxError> {
        let tcp = TokioIo::new(tcp);
        let tcp = match proxy {
            None => tcp,
            Some(_) if !is_secure(url) => return Ok(Box::new(tcp)),
            Some(proxy) => {
                let mut tunnel = Tunnel::new(proxy.uri().clone(), once(tcp)).with_headers(headers_for(Some(proxy)));
                tunnel.call(url.clone()).await?
            }
        };
        let mut https = HttpsConnector::from((once(tcp), self.tls.clone()));
        Ok(Box::new(https.call(url.clone()).await?))
    }
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = BoxError;
    type Future = Opening;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Opening {
        Box::pin(self.clone().open(url))
    }
}

/// Returns a connector for hyper that gives the connection `tcp`, which is open already.
fn once(tcp: Tcp) -> impl Service<Uri, Response = Tcp, Error = io::Error, Future = Ready<io::Result<Tcp>>> {
    let mut unused = Some(tcp);
    tower::service_fn(move |_: Uri| ready(unused.take().ok_or(io::Error::from(io::ErrorKind::NotConnected))))
}

fn port_of(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(if is_secure(url) { 443 } else { 80 })
}

fn is_secure(url: &Uri) -> bool {
    url.scheme_str() == Some("https")
}

fn headers_for(proxy: Option<&Intercept>) -> HeaderMap {
    let login = proxy.and_then(Intercept::basic_auth);
    let login = login.map(|login| (PROXY_AUTHORIZATION, login.clone()));
    login
        .into_iter()
        .chain([(USER_AGENT, HeaderValue::from_static(AGENT))])
        .collect()
}

/// An open connection.
pub type Stream = Box<dyn Transport>;

/// A kind of connection.
pub trait Transport: hyper::rt::Read + hyper::rt::Write + Send + Unpin {
    /// Tells hyper how to use the connection.
    fn describe(&self) -> Connected;
}

/// To a server, perhaps through a tunnel.
impl Transport for MaybeHttpsStream<TokioIo<TcpStream>> {
    fn describe(&self) -> Connected {
        self.connected()
    }
}

/// To a proxy that reads the requests, so they must contain the whole URL.
impl Transport for TokioIo<TcpStream> {
    fn describe(&self) -> Connected {
        self.connected().proxy(true)
    }
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.describe()
    }
}
