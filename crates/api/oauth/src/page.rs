//! The page on which a user logs in for a client.

use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{self, HeaderValue};
use maud::{DOCTYPE, Html, html};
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
    let target = request.redirect_uri.split('?').next().unwrap_or_default();
    let body = html! {
        @if !problem.is_empty() { p role="alert" { (problem) } }
        p { b { (request.client) } " asks for your permission to:" }
        ul { @for word in scope.split(' ') { li { (meaning(word)) } } }
        form method="post" action="authorize" {
            @for name in KEPT {
                @for value in form.all(name) { input type="hidden" name=(name) value=(value); }
            }
            label for="username" { "User" }
            input id="username" name="username" autocomplete="username" autofocus;
            label for="password" { "Password" }
            input id="password" name="password" type="password" autocomplete="current-password";
            button name="decision" value="allow" { "Log in and allow" }
            button name="decision" value=(DENY) { "Deny" }
        }
        p { "You then go to " (target) }
    };
    page(status, &format!("Log in for {}", request.client), &body)
}

/// Tells the user that the link is wrong, because the client has not registered this redirect URI.
pub(crate) fn error_page(client: &str, redirect_uri: Option<&str>) -> Reply {
    let redirect_uri = redirect_uri.unwrap_or("an address that the link does not name");
    let body = html! {
        p { "There is no client " b { (client) } " that may send users to " (redirect_uri) "." }
        p {
            "An administrator can register the address: " code { "muster client update " (client) " --redirect-uri URL" } ". "
            "This replaces all addresses of the client, so repeat the option for those that it still needs."
        }
    };
    page(StatusCode::BAD_REQUEST, "This link does not work", &body)
}

/// What a word of a scope allows, as far as the user may do it.
fn meaning(word: &str) -> Html {
    html! { @match word {
        "read" => "read services and configurations",
        "write" => "change services and configurations",
        "admin" => "see and change members, switches and clients",
        "trust" => "do everything that you may do",
        _ => { "use " b { (word) } " at other servers" }
    } }
}

fn page(status: StatusCode, title: &str, body: &Html) -> Reply {
    let html = html! {
        (DOCTYPE)
        html lang="en" {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width";
            title { (title) }
            style { (Html::from_already_escaped_const(STYLE)) }
            h1 { (title) }
            (body)
        }
    };
    // No page may show this one in a frame and let the user click on it unseen.
    let policy = "default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'; frame-ancestors 'none'";
    Reply::of_type("text/html; charset=utf-8", Bytes::from(html.into_string()))
        .with_status(status)
        .not_cached()
        .with_header(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy))
        .with_header(header::X_FRAME_OPTIONS, HeaderValue::from_static("DENY"))
        // Other servers do not see the request of the client.
        .with_header(header::REFERRER_POLICY, HeaderValue::from_static("same-origin"))
}
