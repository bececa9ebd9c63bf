//! Authenticates the sender of a request, and checks whether it may use the endpoint.

use crate::endpoint::Endpoint;
use crate::failure::Failure;
use crate::login::Login;
use crate::stage::{Node, Stage};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cookie::Cookie;
use hyper::header::{self, HeaderMap, HeaderName, HeaderValue};
use hyper::http::request::Parts;
use muster_auth::{Auth, ClientInfo, ClientKind, Credentials, HttpRequest, LastToken, LoginError, Mode};
use muster_model::{Access, Action, Caller, HasKind};
use muster_naming::Context;
use muster_wire::Form;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

pub const SESSION_COOKIE: &str = "muster_session";

/// Parsed once, because every request is searched for it.
static ACCESS_TOKEN: HeaderName = HeaderName::from_static("accesstoken");

/// What applications call to register, discover and use configurations.
const CLIENT_PATHS: [&str; 14] = [
    "/v1/cs/configs",
    "/v1/cs/configs/listener",
    "/v1/ns/instance",
    "/v1/ns/instance/beat",
    "/v1/ns/instance/list",
    "/v1/ns/service/list",
    "/v2/cs/config",
    "/v2/ns/instance",
    "/v2/ns/instance/beat",
    "/v2/ns/instance/list",
    "/v2/ns/service/list",
    "/v3/client/cs/config",
    "/v3/client/ns/instance",
    "/v3/client/ns/instance/list",
];

/// What the rotation of a password calls, with the parameter `username`.
const ROTATION_PATHS: [&str; 2] = [
    "/v3/admin/muster/access/logins",
    "/v3/admin/muster/access/rotate-password",
];

/// The parameters that select a function for operators at the paths of configurations.
const OPERATOR_SELECTORS: [&str; 10] = [
    "beta", "betaIps", "clone", "delType", "export", "exportV2", "grayName", "import", "search", "show",
];

/// Whether applications send this request, so that it accepts a token with an unsafe key of Nacos.
fn is_of_application(path: &str, access: Access, headers: &HeaderMap, form: &Form<'_>) -> bool {
    let has = |name: &str| {
        form.iter()
            .any(|(held, value)| held.eq_ignore_ascii_case(name) && !value.is_empty())
    };
    // A client reads with its own tag. A write with a tag is a gray release.
    let writes_tag = has("tag") && access != Access::Naming(Action::Read);
    let has_beta_header = headers.get_all("betaIps").iter().any(|value| !value.is_empty());
    let is_of_operator = writes_tag || has_beta_header || OPERATOR_SELECTORS.into_iter().any(has);
    CLIENT_PATHS.contains(&path) && !is_of_operator
}

/// What is known about the sender of a request.
pub(crate) struct Sender<'r> {
    pub(crate) headers: &'r HeaderMap,
    pub(crate) form: &'r Form<'r>,
    pub(crate) peer: SocketAddr,
    pub(crate) received: Instant,
    pub(crate) last_token: &'r LastToken,
}

/// Returns the context of a request that may use `endpoint`. Permissions for services are checked by `naming`.
pub(crate) async fn identify(
    stage: &Stage,
    login: Login,
    endpoint: &Endpoint,
    sender: &Sender<'_>,
) -> Result<Context, Failure> {
    let deadline = sender.received + endpoint.timeout.unwrap_or(stage.config.write_timeout);
    let access = needed(stage, endpoint, sender);
    let caller = match caller(stage, login, endpoint, access, sender, deadline).await {
        Err(Failure::Denied(_)) if endpoint.reads_login => Arc::new(Caller::anonymous()),
        caller => caller?,
    };
    let context = Context {
        caller,
        access,
        source: sender.peer.ip(),
        received: sender.received,
        deadline,
    };
    match &stage.node {
        Node::Serving { naming, .. } => naming.check_endpoint(&context)?,
        // Nobody has permissions while the node loads them.
        Node::Starting(_) if access == Access::Public || context.caller.permissions.is_admin() => {}
        Node::Starting(_) => return Err(stage.starting()),
    }
    Ok(context)
}

/// Whether the head of a request has the token of an administrator, whatever the mode of access control is.
pub(crate) async fn is_admin(stage: &Stage, head: &Parts, source: IpAddr) -> bool {
    let form = Form::parse(head.uri.query().unwrap_or("").as_bytes(), &[]);
    let (Node::Serving { auth, .. }, Some(token)) = (&stage.node, sent_token(&head.headers, &form)) else {
        return false;
    };
    let deadline = stage.clock.now() + stage.config.write_timeout;
    let caller = auth.identify(Credentials::Token(token), source, deadline).await;
    caller.is_ok_and(|caller| caller.permissions.is_admin())
}

/// The permission that a request needs.
fn needed(stage: &Stage, endpoint: &Endpoint, sender: &Sender<'_>) -> Access {
    if endpoint.takes_spans && stage.config.span_networks.contain(sender.peer.ip()) {
        return Access::Public;
    }
    endpoint.access
}

async fn caller(
    stage: &Stage,
    login: Login,
    endpoint: &Endpoint,
    access: Access,
    sender: &Sender<'_>,
    deadline: Instant,
) -> Result<Arc<Caller>, Failure> {
    if access == Access::Public && !endpoint.reads_login {
        return Ok(Arc::new(Caller::anonymous()));
    }
    let Node::Serving { auth, .. } = &stage.node else {
        return match stage.config.access {
            Mode::Open | Mode::Observe => Ok(Arc::new(Caller::unrestricted())),
            Mode::Enforced => Err(stage.starting()),
        };
    };
    let headers = sender.headers;
    let basic = if login == Login::Basic { basic(headers) } else { None };
    let credentials = match &basic {
        Some((user, password)) => Credentials::Password { user, password },
        None => credentials(login, endpoint, headers, sender.form),
    };
    let identified = match auth.known_caller(sender.last_token, credentials) {
        Some(caller) => Ok(caller),
        // Boxed, because it is rare and large.
        None if is_of_application(endpoint.path, access, headers, sender.form) => {
            Box::pin(auth.client_caller(credentials, sender.peer.ip(), deadline)).await
        }
        None => Box::pin(auth.caller(credentials, sender.peer.ip(), deadline)).await,
    };
    let has_login = !matches!(credentials, Credentials::None);
    // A person at the console signs in again.
    if has_login && login != Login::Session {
        let caller = identified.as_deref().ok();
        let kind = client_kind(endpoint.path, basic.is_some(), sender.form, caller);
        note_client(auth, sender, kind, credentials, caller);
    }
    identified.map_err(|error| match error {
        LoginError::Refused
        | LoginError::NoRole(_)
        | LoginError::TokenInvalid
        | LoginError::TokenExpired
        | LoginError::ExternalToken { .. } => Failure::Denied(error.to_message()),
        _ => error.into(),
    })
}

fn client_kind(path: &str, has_basic_login: bool, form: &Form<'_>, caller: Option<&Caller>) -> ClientKind {
    let names_own_user = || {
        let login = caller.and_then(|caller| caller.principal.login_parts());
        login.is_some_and(|(user, ..)| form.optional("username") == Some(user))
    };
    if has_basic_login || CLIENT_PATHS.contains(&path) {
        ClientKind::Application
    } else if ROTATION_PATHS.contains(&path) && names_own_user() {
        ClientKind::Rotator
    } else {
        ClientKind::Tool
    }
}

/// Lets operators see that a running client uses these credentials. `caller` is `None` if they were refused.
fn note_client(
    auth: &Auth,
    sender: &Sender<'_>,
    kind: ClientKind,
    credentials: Credentials<'_>,
    caller: Option<&Caller>,
) {
    let describe = || {
        let (form, source) = (sender.form, sender.peer.ip().to_string());
        let header = |name| text(sender.headers.get(name));
        // Behind a proxy, the source says nothing about the client.
        let address = form.optional("clientIP").or_else(|| form.optional("ip"));
        let app = form.optional("app").or_else(|| header("client-appname"));
        let agent = muster_wire::agent_text(header("user-agent"), header("client-version"));
        ClientInfo::new(address.unwrap_or(&source), app.unwrap_or_default(), agent)
    };
    let request = HttpRequest {
        kind,
        source: sender.peer.ip(),
        received: sender.received,
        describe: &describe,
    };
    match caller {
        Some(caller) => auth.note_client(&caller.principal, request),
        None => auth.note_refused_client(credentials, request),
    }
}

/// Finds the credentials that `login` accepts, except those of `Authorization: Basic`.
pub(crate) fn credentials<'r>(
    login: Login,
    endpoint: &Endpoint,
    headers: &'r HeaderMap,
    form: &'r Form<'_>,
) -> Credentials<'r> {
    if let Some(token) = bearer(headers) {
        return Credentials::Token(token);
    }
    match login {
        Login::Session => return session_token(headers).map_or(Credentials::None, Credentials::Token),
        Login::Bearer | Login::Basic => return Credentials::None,
        Login::Nacos => {}
    }
    if let Some(token) = access_token(headers, form) {
        return Credentials::Token(token);
    }
    // Where an endpoint takes these parameters, they belong to the account that it changes.
    let names_account = endpoint.parameters().any(|known| known.name == "username");
    let find = |name| {
        parameter(form, name)
            .filter(|_| !names_account)
            .or_else(|| text(headers.get(name)))
    };
    match (find("username"), find("password")) {
        (Some(user), Some(password)) => Credentials::Password {
            user: user.trim(),
            password,
        },
        _ => Credentials::None,
    }
}

/// Nacos takes each part of a login from a parameter or a header, and ignores the case of its name.
fn parameter<'r>(form: &'r Form<'_>, name: &str) -> Option<&'r str> {
    let is_meant = |(held, value): &(&str, &str)| held.eq_ignore_ascii_case(name) && !value.trim().is_empty();
    form.iter().find(is_meant).map(|(_, value)| value)
}

fn text(header: Option<&HeaderValue>) -> Option<&str> {
    str::from_utf8(header?.as_bytes()).ok().filter(|text| !text.is_empty())
}

/// The token of a program, wherever it has put it.
pub(crate) fn sent_token<'r>(headers: &'r HeaderMap, form: &'r Form<'_>) -> Option<&'r str> {
    bearer(headers).or_else(|| access_token(headers, form))
}

/// The token in the header or parameter `accessToken`, or in the parameter `Authorization`.
pub fn access_token<'r>(headers: &'r HeaderMap, form: &'r Form<'_>) -> Option<&'r str> {
    // Java's maintainer client sends it as a header.
    let token = text(headers.get(&ACCESS_TOKEN)).or_else(|| parameter(form, "accessToken"));
    let bearer = || parameter(form, "Authorization")?.strip_prefix("Bearer ");
    token.or_else(bearer).map(str::trim)
}

/// The token of a person who has signed in to the console. It counts for pages only: browsers also send it with requests that other
/// pages start.
pub fn session_token(headers: &HeaderMap) -> Option<&str> {
    cookie(headers, SESSION_COOKIE)
}

/// Of several with this name, the last one counts. [`login_cookies`](crate::login_cookies) relies on that.
pub fn cookie<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    let cookies = headers.get_all(header::COOKIE).iter();
    // Other programs on the same host can set cookies that are not ASCII.
    let texts = cookies.filter_map(|text| str::from_utf8(text.as_bytes()).ok());
    let cookies = texts.flat_map(Cookie::split_parse).flatten();
    cookies.filter(|cookie| cookie.name() == name).last()?.value_raw()
}

pub fn bearer(headers: &HeaderMap) -> Option<&str> {
    authorization(headers, "bearer")
}

/// User and password of `Authorization: Basic`, which Prometheus, OAuth2 and Eureka clients can send. Other endpoints do not accept
/// it, because browsers add it to requests of other pages. What changes something is protected by `origins` then.
pub fn basic(headers: &HeaderMap) -> Option<(String, String)> {
    let decoded = STANDARD.decode(authorization(headers, "basic")?).ok()?;
    let text = String::from_utf8(decoded).ok()?;
    let (user, password) = text.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

fn authorization<'h>(headers: &'h HeaderMap, expected: &str) -> Option<&'h str> {
    let value = headers.get(header::AUTHORIZATION)?.as_bytes();
    let (scheme, rest) = value.split_at_checked(expected.len())?;
    let credentials = rest.strip_prefix(b" ")?.trim_ascii();
    // The fold takes 120 instructions for a token. `HeaderValue::to_str` and `<[u8]>::is_ascii` each take about 350.
    let is_ascii = credentials.iter().fold(0_u8, |bits, byte| bits | byte).is_ascii();
    let is_expected = scheme.eq_ignore_ascii_case(expected.as_bytes()) && is_ascii;
    str::from_utf8(credentials).ok().filter(|_| is_expected)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bearer_header_that_is_not_ascii_does_not_hide_the_token_in_a_parameter() {
        let form = Form::parse(b"accessToken=parameter", &[]);
        for (value, token) in [("Bearer header", "header"), ("Bearer h\u{e9}ader", "parameter")] {
            let value = HeaderValue::from_bytes(value.as_bytes()).unwrap();
            let headers = HeaderMap::from_iter([(header::AUTHORIZATION, value)]);
            assert_eq!(sent_token(&headers, &form), Some(token));
        }
    }

    #[test]
    fn the_functions_for_operators_at_the_path_of_configurations_are_not_of_applications() {
        let is_accepted = |action, query: &str, headers: &HeaderMap| {
            is_of_application(
                "/v1/cs/configs",
                Access::Naming(action),
                headers,
                &Form::parse(query.as_bytes(), &[]),
            )
        };
        let mut headers = HeaderMap::new();
        assert!(is_accepted(Action::Read, "dataId=d&tag=blue", &headers));
        assert!(is_accepted(Action::Write, "dataId=d&content=c&tag=&betaIps=", &headers));
        for query in ["export=true", "exportV2=true", "search=blur", "show=all", "beta=true"] {
            assert!(!is_accepted(Action::Read, query, &headers), "{query}");
        }
        for query in [
            "import=true",
            "clone=true",
            "delType=ids",
            "tag=blue",
            "grayName=g",
            "betaIps=a",
        ] {
            assert!(!is_accepted(Action::Write, query, &headers), "{query}");
        }
        headers.insert("betaips", HeaderValue::from_static("127.0.0.1"));
        assert!(!is_accepted(Action::Write, "dataId=d", &headers));
    }
}
