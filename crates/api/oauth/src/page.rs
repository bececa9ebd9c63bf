//! The page on which a user logs in for a client.

use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use muster_auth::AuthorizationRequest;
use muster_http::reply::Reply;
use muster_wire::Form;

/// The decision of a user who does not allow what the client asks for.
pub(crate) const DENY: &str = "deny";
/// What a client asks a user for. The page sends these parameters back unchanged.
const KEPT: [&str; 8] = [
    "client_id",
    "redirect_uri",
    "response_type",
    "scope",
    "resource",
    "state",
    "code_challenge",
    "code_challenge_method",
];

const STYLE: &str = "body{font:16px/1.5 system-ui,sans-serif;max-width:26em;margin:3em auto;padding:0 1em;color-scheme:light dark}\
    label,input{display:block;width:100%;box-sizing:border-box}input{font:inherit;padding:.4em;margin:0 0 1em}\
    button{font:inherit;padding:.4em 1em;margin-right:.5em}[role=alert]{font-weight:bold}";

/// Asks for name and password, and whether the client may have this scope. `problem` says why the last try has failed.
pub(crate) fn login_page(
    form: &Form<'_>,
    request: AuthorizationRequest<'_>,
    scope: &str,
    status: StatusCode,
    problem: &str,
) -> Reply {
    let kept = KEPT.iter().flat_map(|name| {
        let values = form.all(name);
        values.map(move |value| {
            let value = escaped(value);
            format!("<input type=\"hidden\" name=\"{name}\" value=\"{value}\">")
        })
    });
    let (kept, client) = (kept.collect::<String>(), escaped(request.client));
    let allowed: String = scope
        .split(' ')
        .map(|word| format!("<li>{}</li>", meaning(word)))
        .collect();
    let alert = match problem {
        "" => String::new(),
        _ => format!("<p role=\"alert\">{}</p>", escaped(problem)),
    };
    let target = escaped(request.redirect_uri.split('?').next().unwrap_or_default());
    page(
        status,
        &format!("Log in for {client}"),
        &format!(
            "{alert}<p><b>{client}</b> asks for your permission to:</p><ul>{allowed}</ul>\
            <form method=\"post\" action=\"authorize\">{kept}\
            <label for=\"username\">User</label><input id=\"username\" name=\"username\" autocomplete=\"username\" autofocus>\
            <label for=\"password\">Password</label>\
            <input id=\"password\" name=\"password\" type=\"password\" autocomplete=\"current-password\">\
            <button name=\"decision\" value=\"allow\">Log in and allow</button>\
            <button name=\"decision\" value=\"{DENY}\">Deny</button></form>\
            <p>You then go to {target}</p>"
        ),
    )
}

/// Tells the user that the link is wrong, because the client has not registered this redirect URI.
pub(crate) fn error_page(client: &str, redirect_uri: Option<&str>) -> Reply {
    let redirect_uri = redirect_uri.unwrap_or("an address that the link does not name");
    let (client, redirect_uri) = (escaped(client), escaped(redirect_uri));
    page(
        StatusCode::BAD_REQUEST,
        "This link does not work",
        &format!(
            "<p>There is no client <b>{client}</b> that may send users to {redirect_uri}.</p>\
            <p>An administrator can register the address: <code>muster client update {client} --redirect-uri URL</code>. \
            This replaces all addresses of the client, so repeat the option for those that it still needs.</p>"
        ),
    )
}

/// What a word of a scope allows, as far as the user may do it.
fn meaning(word: &str) -> String {
    match word {
        "read" => "read services and configurations".to_owned(),
        "write" => "change services and configurations".to_owned(),
        "admin" => "see and change members, switches and clients".to_owned(),
        "trust" => "do everything that you may do".to_owned(),
        _ => format!("use <b>{}</b> at other servers", escaped(word)),
    }
}

fn page(status: StatusCode, title: &str, body: &str) -> Reply {
    let html = format!(
        "<!DOCTYPE html><html lang=\"en\"><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width\">\
        <title>{title}</title><style>{STYLE}</style><h1>{title}</h1>{body}</html>"
    );
    // No page may show this one in a frame and let the user click on it unseen.
    let policy = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; frame-ancestors 'none'";
    Reply::of_type("text/html; charset=utf-8", Bytes::from(html))
        .with_status(status)
        .not_cached()
        .with_header(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy))
        .with_header(header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY"))
        // Other servers do not see the request of the client.
        .with_header(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"))
}

/// Escapes a text so that it can be anywhere in a page, also in an attribute.
fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            _ => escaped.push(letter),
        }
    }
    escaped
}
