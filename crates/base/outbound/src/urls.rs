//! Checks the parts of a URL that an operator has given.

use hyper::Uri;

/// Returns the URL of `host:port` or `https://host:port`.
pub fn server_url(address: &str) -> Option<String> {
    let (scheme, rest) = address.trim().split_once("://").unwrap_or(("http", address.trim()));
    let url = format!("{scheme}://{}", rest.trim_end_matches('/'));
    let uri: Uri = url.parse().ok()?;
    let plain = format!(
        "{scheme}://{}:{}",
        uri.host().filter(|host| !host.is_empty())?,
        uri.port_u16()?
    );
    (matches!(scheme, "http" | "https") && url == plain).then_some(url)
}

/// Returns the context path of a registry without a slash at its end. The default is `/nacos`.
pub fn context_path(given: Option<&str>) -> Option<&str> {
    let path = given.unwrap_or("/nacos").trim_end_matches('/');
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/-_.".contains(c);
    (path.is_empty() || path.starts_with('/') && path.chars().all(is_plain)).then_some(path)
}
