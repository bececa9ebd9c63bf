//! Opens connections: directly or through a proxy, and with TLS for `https`.

use crate::proxies::Proxies;
use hyper::header::{HeaderValue, PROXY_AUTHORIZATION, USER_AGENT};
use hyper::{HeaderMap, Uri};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::dns::GaiResolver;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use muster_certificates::{client_config_with, explain};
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
type Opening = Pin<Box<dyn Future<Output = Result<Stream, BoxError>> + Send>>;

/// How to connect.
pub struct Options<'a> {
    /// The file with the certificates that are trusted. `None`: the certificate authorities of this machine.
    pub authority: Option<&'a Path>,
    /// The files with the client's certificate and its key, for servers that require one.
    pub identity: Option<(&'a Path, &'a Path)>,
    pub proxies: Proxies,
    /// The longest time for opening a TCP connection. The proxy and TLS get the same time again.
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
            // The addresses of a name share this time.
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
        Self::reading(options, |path| std::fs::read(path))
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

    fn open(&self, url: Uri) -> Opening {
        let mut tcp = tcp(GaiResolver::new(), self.timeout);
        let check = |hop: &Uri| muster_egress::check(hop.host().unwrap_or_default());
        // Also with a proxy, which would pass the request on.
        if let Err(denied) = check(&url) {
            return failed(denied);
        }
        let proxy = match self.proxies.of(&url) {
            Ok(Some(proxy)) => proxy,
            Ok(None) => return boxed(HttpsConnector::from((tcp, self.tls.clone())).call(url), String::new()),
            Err(reason) => return failed(reason),
        };
        let route = format!("through the proxy {}: ", proxy.uri());
        if let Err(denied) = check(proxy.uri()) {
            return failed(format!("{route}{denied}"));
        }
        if is_secure(&url) {
            let tunnel = Tunnel::new(proxy.uri().clone(), tcp).with_headers(headers_for(Some(&proxy)));
            boxed(HttpsConnector::from((tunnel, self.tls.clone())).call(url), route)
        } else {
            boxed(tcp.call(proxy.uri().clone()), route)
        }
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
        let limit = 2 * self.timeout;
        let opening = self.open(url);
        Box::pin(async move {
            let opened = tokio::time::timeout(limit, opening).await;
            opened.unwrap_or_else(|_| Err(format!("no connection within {limit:.1?}").into()))
        })
    }
}

pub(crate) fn tcp<R>(resolver: R, timeout: Duration) -> HttpConnector<R> {
    let mut tcp = HttpConnector::new_with_resolver(resolver);
    tcp.set_connect_timeout(Some(timeout));
    tcp.set_nodelay(true);
    tcp.enforce_http(false);
    tcp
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

fn failed(error: impl Into<BoxError>) -> Opening {
    Box::pin(std::future::ready(Err(error.into())))
}

/// Gives all kinds of connections one type. The text of an error begins with `route`.
fn boxed<T, E>(opening: impl Future<Output = Result<T, E>> + Send + 'static, route: String) -> Opening
where
    T: Transport + 'static,
    E: Into<BoxError>,
{
    Box::pin(async move {
        match opening.await {
            Ok(stream) => Ok(Box::new(stream) as Stream),
            Err(error) => Err((route + &explain(&*error.into())).into()),
        }
    })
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
