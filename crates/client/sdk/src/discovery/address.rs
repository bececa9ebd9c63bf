//! Parses the addresses of servers.

use crate::servers::{Address, address_of};
use hyper::Uri;
use hyper::http::uri::PathAndQuery;

/// Nacos's servers answer gRPC at the main port + 1000.
const GRPC_OFFSET: u16 = 1_000;

impl Address {
    /// Parses `host:port`, with or without `http://` or `https://`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        address_of(text).ok()
    }

    /// Splits a URL into the address of its server and the path with the query.
    pub(super) fn of_url(url: &str) -> Option<(Self, String)> {
        let uri: Uri = url.parse().ok()?;
        let tls = uri.scheme_str() == Some("https");
        let port = uri.port_u16().unwrap_or(if tls { 443 } else { 80 });
        let text = format!("{}:{port}", uri.host()?);
        let path = uri.path_and_query().map_or("/", PathAndQuery::as_str);
        Some((Self { text, tls }, path.to_owned()))
    }

    /// The URL for HTTP.
    pub(super) fn url(&self) -> String {
        let scheme = if self.tls { "https" } else { "http" };
        format!("{scheme}://{}", self.text)
    }

    /// The URL for gRPC. `None` if there is no such port.
    pub(super) fn grpc_url(&self) -> Option<String> {
        let (host, port) = self.text.rsplit_once(':')?;
        let port = port.parse::<u16>().ok()?.checked_add(GRPC_OFFSET)?;
        let text = format!("{host}:{port}");
        Some(Self { text, tls: self.tls }.url())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grpc_is_at_the_main_port_plus_1000() {
        let url = |text: &str| Address::parse(text).unwrap().grpc_url();
        assert_eq!(url("[::1]:8848").unwrap(), "http://[::1]:9848");
        assert_eq!(url("https://h:8848").unwrap(), "https://h:9848");
        assert_eq!(url("h:65000"), None);
    }

    #[test]
    fn a_url_is_an_address_and_a_path() {
        for (url, text, path) in [
            ("https://idp.example/oauth/token", "idp.example:443", "/oauth/token"),
            ("http://[::1]:8080/nacos/serverlist", "[::1]:8080", "/nacos/serverlist"),
            (
                "http://a.example/list?namespace=a%2Fb",
                "a.example:80",
                "/list?namespace=a%2Fb",
            ),
            ("http://a.example", "a.example:80", "/"),
        ] {
            let (address, at) = Address::of_url(url).unwrap();
            assert_eq!((address.text.as_str(), at.as_str()), (text, path));
        }
        assert!(Address::of_url("/path").is_none());
    }
}
