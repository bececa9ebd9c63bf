//! Chooses the proxy for a URL.

use hyper::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use std::net::IpAddr;

/// The proxies for `http` and `https`, and the hosts that are reached without them. The default is to use none.
// Not `Debug`, because the address of a proxy can contain a password.
#[derive(Clone, Default)]
pub struct Proxies {
    http: String,
    https: String,
    exceptions: String,
}

impl Proxies {
    /// Reads `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. As in curl, the names in lower case come first.
    #[allow(
        clippy::disallowed_methods,
        reason = "these variables are a convention of all HTTP clients"
    )]
    pub fn from_env() -> Self {
        Self::from_variables(|name| std::env::var(name).ok())
    }

    pub(crate) fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let read = |name: &str| {
            let values = [name.to_lowercase(), name.to_owned()]
                .into_iter()
                .filter_map(|name| variable(&name));
            let mut values = values.map(|value| value.trim().to_owned());
            values.find(|value| !value.is_empty()).unwrap_or_default()
        };
        Self {
            http: read("HTTP_PROXY"),
            https: read("HTTPS_PROXY"),
            exceptions: read("NO_PROXY"),
        }
    }

    /// Returns the proxy for `url`. Fails if it needs one that cannot be used: the request must not go around it.
    pub(crate) fn of(&self, url: &Uri) -> Result<Option<Intercept>, String> {
        let (name, address) = match url.scheme_str() {
            Some("https") => ("HTTPS_PROXY", &self.https),
            _ => ("HTTP_PROXY", &self.http),
        };
        if address.is_empty() || self.is_exception(url) {
            return Ok(None);
        }
        match Matcher::builder().all(address).build_lossy().intercept(url) {
            Some(proxy) if proxy.uri().scheme_str() == Some("http") => Ok(Some(proxy)),
            _ => Err(format!("{name} must be an address such as http://proxy.example:3128")),
        }
    }

    fn is_exception(&self, url: &Uri) -> bool {
        let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
        // For a proxy, these would be its own machine.
        let is_local = host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
        // The library applies `*` only to names, and does not know `*.example`.
        let is_all = self.exceptions.split(',').any(|entry| entry.trim() == "*");
        let matcher = Matcher::builder().all("any").no(self.exceptions.replace("*.", "."));
        is_local || is_all || matcher.build_lossy().intercept(url).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(variables: &[(&str, &str)], url: &str) -> Result<Option<String>, String> {
        let variable = |name: &str| Some(variables.iter().find(|(known, _)| *known == name)?.1.to_owned());
        let found = Proxies::from_variables(variable).of(&url.parse().unwrap())?;
        Ok(found.map(|proxy| proxy.uri().authority().unwrap().to_string()))
    }

    #[test]
    fn each_scheme_has_its_variable_in_lower_or_upper_case() {
        let variables = [
            ("HTTP_PROXY", "a:1"),
            ("http_proxy", ""),
            ("HTTPS_PROXY", "b:2"),
            ("https_proxy", "http://c:3/"),
        ];
        assert_eq!(proxy(&variables, "http://x.test"), Ok(Some("a:1".to_owned())));
        assert_eq!(proxy(&variables, "https://x.test"), Ok(Some("c:3".to_owned())));
        assert_eq!(proxy(&variables[..2], "https://x.test"), Ok(None));
    }

    #[test]
    fn this_machine_and_the_exceptions_are_reached_without_a_proxy() {
        let is_direct = |exceptions, host: &str| {
            let variables = [("HTTP_PROXY", "p:1"), ("NO_PROXY", exceptions)];
            proxy(&variables, &format!("http://{host}:80")).unwrap().is_none()
        };
        let list = "a.test, .b.test,*.c.test,192.0.2.0/24";
        for host in [
            "localhost",
            "127.0.0.2",
            "[::1]",
            "a.test",
            "x.A.test",
            "x.b.test",
            "x.c.test",
            "192.0.2.7",
        ] {
            assert!(is_direct(list, host), "{host}");
        }
        for host in ["xa.test", "d.test", "198.51.100.1"] {
            assert!(!is_direct(list, host) && is_direct("*", host), "{host}");
        }
    }

    #[test]
    fn a_proxy_that_cannot_be_used_is_an_error_without_its_password() {
        for address in ["socks5://ann:secret@p:1", "https://p:1", "http://ann:secret @p:1"] {
            let variables = [("HTTPS_PROXY", address)];
            let said = proxy(&variables, "https://x.test").unwrap_err();
            assert_eq!(said, "HTTPS_PROXY must be an address such as http://proxy.example:3128");
            assert_eq!(proxy(&variables, "https://localhost"), Ok(None));
        }
    }
}
