//! Parses the addresses of servers, in all forms that people have in their settings for Nacos or in their browser.

use anyhow::{Context, anyhow, ensure};
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};

/// Nacos's clients use it for an address without a port and without a scheme.
const DEFAULT_PORT: u16 = 8848;
/// With these segments, a path continues below the prefix: the console, and the APIs.
const BELOW_PREFIX: [&str; 6] = ["ui", "index.html", "v1", "v2", "v3", "actuator"];

pub(crate) const DEFAULT_SERVER: &str = "127.0.0.1:8848";
pub(crate) const DEFAULT_PREFIX: &str = "/nacos";

/// A server with the prefix of its paths. Only both together name a cluster, because a proxy can serve several at one address.
#[derive(Clone, Debug)]
pub(crate) struct Endpoint {
    pub(crate) server: String,
    /// Begins with a slash.
    pub(crate) prefix: String,
}

impl Endpoint {
    pub(crate) fn new(server: &str, prefix: &str) -> Self {
        Self {
            server: server.trim().trim_end_matches('/').to_owned(),
            prefix: format!("/{}", prefix.trim_matches('/')),
        }
    }

    pub(crate) fn all(servers: &[String], prefix: &str) -> Vec<Self> {
        servers.iter().map(|server| Self::new(server, prefix)).collect()
    }

    pub(crate) fn has_server_of(&self, other: &Self) -> bool {
        without_scheme(&self.server) == without_scheme(&other.server)
    }

    /// Parses what `Display` writes.
    pub(crate) fn parse(text: &str) -> Self {
        let address = without_scheme(text);
        match address.find('/') {
            Some(slash) => {
                let (server, prefix) = text.split_at(text.len() - address.len() + slash);
                Self::new(server, prefix)
            }
            None => Self::new(text, DEFAULT_PREFIX),
        }
    }
}

/// A server is the same with and without its scheme.
impl PartialEq for Endpoint {
    fn eq(&self, other: &Self) -> bool {
        self.has_server_of(other) && self.prefix == other.prefix
    }
}

/// Leaves out the default prefix.
impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prefix = if self.prefix == DEFAULT_PREFIX {
            ""
        } else {
            &self.prefix
        };
        write!(f, "{}{prefix}", self.server)
    }
}

/// Names a cluster, in all output and in the stored logins.
pub(crate) fn listed(endpoints: &[Endpoint]) -> String {
    endpoints.iter().map(Endpoint::to_string).collect::<Vec<_>>().join(",")
}

pub(crate) fn without_scheme(server: &str) -> &str {
    server.split_once("://").map_or(server, |(_, address)| address)
}

/// The servers of one cluster.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Addresses {
    /// Each is `host:port` or `https://host:port`.
    pub(crate) servers: Vec<String>,
    /// Whether each address has `http://` or `https://`, so that the user has decided on TLS.
    pub(crate) has_schemes: bool,
    /// The prefix of all paths, if an address has a path.
    pub(crate) prefix: Option<String>,
    /// The namespace in a query, as in `nacos://host:8848?namespace=dev` of Dubbo.
    pub(crate) namespace: Option<String>,
}

impl Addresses {
    /// Parses addresses that are separated by commas, semicolons or white space.
    pub(crate) fn parse(list: &str) -> anyhow::Result<Self> {
        // Before the list is split, because a password can contain anything. No error quotes it.
        ensure!(
            !list.contains('@') && !list.to_ascii_lowercase().contains("password="),
            "the address of a server must not contain a login; give only host:port, and log in separately"
        );
        let mut all = Self {
            has_schemes: true,
            ..Self::default()
        };
        let texts = list.split(|c: char| c == ',' || c == ';' || c.is_whitespace());
        for text in texts.filter(|text| !text.is_empty()) {
            all.add(text).map_err(|reason| {
                let shown = text.split('?').next().unwrap_or_default();
                anyhow!("{shown:?} is not a server address such as host:port or https://host/nacos: {reason}")
            })?;
        }
        ensure!(
            !all.servers.is_empty(),
            "there is no address of a server, such as 127.0.0.1:8848"
        );
        Ok(all)
    }

    fn add(&mut self, text: &str) -> anyhow::Result<()> {
        let (scheme, rest) = text.split_once("://").unwrap_or(("nacos", text));
        let (start, default_port) = match &*scheme.to_ascii_lowercase() {
            "nacos" => ("", DEFAULT_PORT),
            "http" => ("", 80),
            "https" => ("https://", 443),
            _ => return Err(anyhow!("the scheme must be http or https")),
        };
        self.has_schemes &= !scheme.eq_ignore_ascii_case("nacos");
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let rest = rest.split('#').next().unwrap_or_default();
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (host, port) = host_and_port(authority)?;
        self.servers
            .push(format!("{start}{host}:{}", port.unwrap_or(default_port)));
        if let Some(prefix) = prefix_of(path) {
            let first = self.prefix.get_or_insert_with(|| prefix.clone());
            ensure!(*first == prefix, "another server has the path {first}");
        }
        let pairs = query.split(['&', '#']).filter_map(|pair| pair.split_once('='));
        let mut namespaces =
            pairs.filter(|(key, value)| matches!(*key, "namespace" | "namespaceId") && !value.is_empty());
        self.namespace = self.namespace.take().or(namespaces.next().map(|(_, id)| id.to_owned()));
        Ok(())
    }
}

/// Returns `--from` and `--from-prefix` in the form that the servers take.
pub(crate) fn source(
    from: &str,
    prefix: Option<String>,
    has_password: bool,
) -> anyhow::Result<(String, Option<String>)> {
    let parsed = Addresses::parse(from)?;
    if has_password && !parsed.has_schemes {
        check_way_of_password(&parsed.servers, "--from")?;
    }
    Ok((parsed.servers.join(","), prefix.or(parsed.prefix)))
}

/// Refuses to send a password without TLS to another machine. `option` is what takes the addresses.
pub(crate) fn check_way_of_password(servers: &[String], option: &str) -> anyhow::Result<()> {
    let is_loopback = |host: &str| host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    ensure!(
        servers
            .iter()
            .all(|it| it.starts_with("https://") || is_loopback(host_of(it))),
        "nothing is sent, because the password would travel without TLS: use `{option} {}`, or `{option} {}` to send it in plain text",
        with_scheme("https", servers),
        with_scheme("http", servers),
    );
    Ok(())
}

pub(crate) fn with_scheme(scheme: &str, servers: &[String]) -> String {
    let urls = servers
        .iter()
        .map(|server| format!("{scheme}://{}", without_scheme(server)));
    urls.collect::<Vec<_>>().join(",")
}

pub(crate) fn host_of(server: &str) -> &str {
    let address = without_scheme(server);
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

fn host_and_port(authority: &str) -> anyhow::Result<(&str, Option<u16>)> {
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !port.contains(']') => (host, Some(port)),
        _ => (authority, None),
    };
    match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        // It can name a zone.
        Some(ip) => drop(ip.split('%').next().unwrap_or(ip).parse::<Ipv6Addr>()?),
        None => {
            ensure!(!host.contains(':'), "an IPv6 address needs brackets, as in [::1]:8848");
            // `0:8848` is this machine, but `8848` is a port.
            let is_port = port.is_none() && host.parse::<u32>().is_ok();
            ensure!(!host.is_empty() && !is_port, "the host is missing");
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._~".contains(c);
            ensure!(
                host.chars().all(is_allowed),
                "the host has a character that no host has"
            );
        }
    }
    let port = port.map(|port| port.parse().ok().context("the port must be a number up to 65535"));
    Ok((host, port.transpose()?))
}

/// Returns the part of a path that stands before all routes. `None` if the path does not tell it.
fn prefix_of(path: &str) -> Option<String> {
    let segments: Vec<_> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    let end = match segments.iter().position(|segment| *segment == "nacos") {
        // A proxy can have such a segment, too, as in `/v1/registry/nacos`.
        Some(nacos) => nacos,
        // Eureka's API is beside the prefix.
        None if segments.first().is_none_or(|first| *first == "eureka") => return None,
        None => 0,
    };
    let below = segments[end..]
        .iter()
        .position(|segment| BELOW_PREFIX.contains(segment));
    let kept = &segments[..below.map_or(segments.len(), |below| end + below)];
    Some(kept.iter().map(|segment| format!("/{segment}")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_from_settings_and_browsers_are_accepted() {
        for (text, servers, prefix) in [
            ("127.0.0.1:8848", "127.0.0.1:8848", None),
            ("localhost", "localhost:8848", None),
            ("[::1]", "[::1]:8848", None),
            ("http://[::1]:1/", "[::1]:1", None),
            ("http://127.0.0.1:8848/nacos", "127.0.0.1:8848", Some("/nacos")),
            ("HTTP://a.example", "a.example:80", None),
            ("https://a.example", "https://a.example:443", None),
            ("https://a/registry/nacos/", "https://a:443", Some("/registry/nacos")),
            ("https://a/v1/nacos/v1/ns/instance", "https://a:443", Some("/v1/nacos")),
            ("a:1/nacos/#/login", "a:1", Some("/nacos")),
            ("a:1/nacos/index.html#/login?x=1", "a:1", Some("/nacos")),
            ("a:1/other/ui/services?page=2", "a:1", Some("/other")),
            ("a:1/ui/", "a:1", Some("")),
            ("http://a:8761/eureka/", "a:8761", None),
            ("nacos://a", "a:8848", None),
            ("a, b:2;c/nacos d,", "a:8848 b:2 c:8848 d:8848", Some("/nacos")),
        ] {
            let parsed = Addresses::parse(text).unwrap();
            assert_eq!(
                (&*parsed.servers.join(" "), parsed.prefix.as_deref()),
                (servers, prefix),
                "{text}"
            );
            let again = Addresses::parse(&parsed.servers.join(",")).unwrap();
            assert_eq!(again.servers, parsed.servers, "{text}");
        }
        let of_dubbo = Addresses::parse("nacos://a:1?group=g&namespace=dev").unwrap();
        assert_eq!(of_dubbo.namespace.as_deref(), Some("dev"));
    }

    #[test]
    fn a_wrong_address_is_refused_with_the_reason_and_without_its_password() {
        for (text, reason) in [
            (" ,", "there is no address"),
            ("8848", "the host is missing"),
            (":8848", "the host is missing"),
            ("a:99999", "the port"),
            ("a:", "the port"),
            ("::1:8848", "brackets"),
            ("[a]:1", "IPv6"),
            ("${NACOS}", "character"),
            ("ftp://a", "scheme"),
            ("a/x,b/y", "another server has the path /x"),
            ("http://ann:secret,secret@a:1", "login"),
            ("nacos://a?username=ann&password=secret", "login"),
        ] {
            let said = format!("{:#}", Addresses::parse(text).unwrap_err());
            assert!(said.contains(reason) && !said.contains("secret"), "{text}: {said}");
        }
    }
}
