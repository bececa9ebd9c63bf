//! Logins with `Authorization: Basic`, for servers that issue no tokens.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::header::HeaderValue;

/// Returns the header `Authorization` for a login, which is `USER:PASSWORD`.
pub fn basic_authorization(login: &str) -> HeaderValue {
    let text = format!("Basic {}", STANDARD.encode(login));
    let mut header = HeaderValue::try_from(text).expect("Base64 is allowed in headers");
    header.set_sensitive(true);
    header
}
