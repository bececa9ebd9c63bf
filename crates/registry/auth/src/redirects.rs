//! Checks the redirect URIs of OAuth2 clients.

const BYTES_MAX: usize = 500;
/// Programs on the machine of the user listen there on any free port (RFC 8252, 7.3).
const LOOPBACK: [&str; 2] = ["http://127.0.0.1", "http://[::1]"];

/// Whether a client may register the address. A code that is sent over the network without TLS could be read by others.
pub(crate) fn is_safe(uri: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"<>\\^`{|}#".contains(&byte);
    if uri.len() > BYTES_MAX || !uri.bytes().all(is_plain) {
        return false;
    }
    match uri.split_once(':') {
        Some(("https", rest)) => names_host(rest),
        Some(("http", _)) => stays_on_machine(uri),
        Some((scheme, _)) => is_scheme_of_application(scheme),
        None => false,
    }
}

fn names_host(behind_scheme: &str) -> bool {
    let Some(rest) = behind_scheme.strip_prefix("//") else {
        return false;
    };
    !rest.is_empty() && !rest.starts_with('/')
}

fn stays_on_machine(uri: &str) -> bool {
    let mut hosts = ["http://localhost"].iter().chain(&LOOPBACK);
    hosts.any(|host| path_behind(host, uri).is_some())
}

/// Such as that of `com.example.app:/callback`. The dot rules out `javascript:` and `data:`.
fn is_scheme_of_application(scheme: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-+".contains(&byte);
    scheme.contains('.') && scheme.bytes().all(is_allowed)
}

/// Whether `asked` is the registered address. Only the port of a loopback address may differ.
pub(crate) fn matches(registered: &str, asked: &str) -> bool {
    let same_path = |host: &&str| {
        let registered = path_behind(host, registered);
        registered.is_some() && registered == path_behind(host, asked)
    };
    registered == asked || LOOPBACK.iter().any(same_path)
}

/// The rest of an address at this host, after the port.
fn path_behind<'u>(host: &str, uri: &'u str) -> Option<&'u str> {
    let rest = uri.strip_prefix(host)?;
    let rest = match rest.strip_prefix(':') {
        Some(port) => port.trim_start_matches(|letter: char| letter.is_ascii_digit()),
        None => rest,
    };
    (rest.is_empty() || rest.starts_with(['/', '?'])).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_sent_over_tls_or_stay_on_the_machine() {
        for safe in [
            "https://shop.example/callback?a=b",
            "http://127.0.0.1/callback",
            "http://[::1]:8080",
            "http://localhost:3000/callback",
            "com.example.shop:/callback",
        ] {
            assert!(is_safe(safe), "{safe}");
        }
        for unsafe_one in [
            "http://shop.example/callback",
            "http://127.0.0.1.shop.example/",
            "http://127.0.0.1:80@shop.example/",
            "http://localhost.shop.example/",
            "https:///callback",
            "https://shop.example/#part",
            "https://shop.example/ callback",
            "javascript:alert(1)",
            "data:text/html,x",
            "/callback",
            "",
        ] {
            assert!(!is_safe(unsafe_one), "{unsafe_one}");
        }
    }

    #[test]
    fn only_the_port_of_a_loopback_address_may_differ() {
        assert!(matches("https://a.example/b", "https://a.example/b"));
        assert!(matches("http://127.0.0.1/b", "http://127.0.0.1:51234/b"));
        assert!(matches("http://[::1]:1/b", "http://[::1]/b"));
        for (registered, asked) in [
            ("https://a.example/b", "https://a.example/b/c"),
            ("https://a.example/b", "https://a.example/b?c"),
            ("https://a.example/b", "https://a.example:444/b"),
            ("https://a.example", "https://a.example.evil.example"),
            ("http://127.0.0.1/b", "http://127.0.0.1:1/c"),
            ("http://127.0.0.1/b", "http://127.0.0.1:1@evil.example/b"),
            ("http://127.0.0.1/b", "http://[::1]/b"),
            ("http://localhost/b", "http://localhost:1/b"),
        ] {
            assert!(!matches(registered, asked), "{registered} {asked}");
        }
    }
}
