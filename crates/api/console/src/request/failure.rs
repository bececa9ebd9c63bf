//! Shows errors as pages.

use super::frame::frame;
use super::visit::{Visit, here, options, page, visitor};
use crate::html::frame::Visitor;
use crate::html::notice::{FormError, Notice, to_sign_in};
use hyper::header::HeaderMap;
use hyper::{Method, StatusCode};
use muster_auth::Mode;
use muster_http::code::Code;
use muster_http::dialect::{Dialect, FailureBody, Rejection, RequestHead};
use muster_http::failure::{Failure, general_kind};
use muster_http::nacos_error::sentence;
use muster_http::reply::Reply;
use muster_http::sender::session_token;
use muster_model::{Access, ErrorMessage, Principal};

const BODY: FailureBody = FailureBody {
    name: "Page",
    schema: None,
};

/// For requests that reach no handler of a page.
pub(crate) const DIALECT: Dialect = Dialect {
    refuse,
    reject,
    deny,
    refusal: BODY,
    rejection: BODY,
};

/// Returns the status and the error to show in a form. A denied permission stays a failure, because it has a page of its own.
pub(crate) fn form_error(failure: impl Into<Failure>) -> Result<(StatusCode, FormError), Failure> {
    let failure = failure.into();
    if failure.denial().is_some() {
        return Err(failure);
    }
    let (status, reason) = sentence(&failure);
    Ok((status, FormError::Failed(reason)))
}

pub(crate) fn not_found(text: impl Into<String>) -> Failure {
    Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text)
}

/// Shows a form again, with the reason and the status of `failure`.
pub(crate) fn show_again(
    failure: impl Into<Failure>,
    form: impl FnOnce(FormError) -> Result<Reply, Failure>,
) -> Result<Reply, Failure> {
    let (status, refused) = form_error(failure)?;
    Ok(form(refused)?.with_status(status))
}

/// Turns the failure of a page's handler into a page.
pub(crate) fn shown(call: &Visit, handled: Result<Reply, Failure>) -> Result<Reply, Failure> {
    let failure = match handled {
        Err(Failure::Reply(reply)) => return Ok(*reply),
        Err(failure) => failure,
        reply => return reply,
    };
    let (status, reason) = sentence(&failure);
    let is_stranger =
        call.server.config.access == Mode::Enforced && call.context.caller.principal == Principal::Anonymous;
    let notice = match failure.denial() {
        // Whatever else is wrong, a stranger has to sign in first.
        _ if is_stranger && call.context.access != Access::Public => {
            return Ok(sign_in_first(&call.headers, &here(call)));
        }
        Some(_) if visitor(call) == Visitor::SignedOut => return Ok(sign_in_first(&call.headers, &here(call))),
        Some(reason) => Notice::Denied(reason),
        None => Notice::Failed(reason),
    };
    Ok(page(notice.render(&frame(call, None))).with_status(status))
}

/// The pages that show something without a query, besides the list of services.
const WHOLE: [&str; 12] = [
    "access",
    "changes",
    "compare",
    "configs",
    "connect",
    "listening",
    "map",
    "namespaces",
    "nodes",
    "proposals",
    "switches",
    "traces",
];

/// Leads to the form to sign in, and from there back to this page. The list of services takes the place of a page without its query.
fn sign_in_first(headers: &HeaderMap, here: &str) -> Reply {
    let is_whole = here.contains('?') || WHOLE.contains(&here);
    let to = if is_whole { here } else { "services" };
    // Without a cookie, the visitor may be signed in nevertheless: see `to_sign_in`.
    let is_known = session_token(headers).is_some();
    page(to_sign_in(options(headers).texts, to, is_known)).with_status(StatusCode::FORBIDDEN)
}

fn refuse(failure: Failure, head: &RequestHead<'_>) -> Reply {
    let (status, reason) = sentence(&failure);
    let notice = match failure {
        Failure::Unavailable { .. } => Notice::NotReady(reason.text),
        _ => Notice::Failed(reason),
    };
    page(notice.alone(options(head.headers))).with_status(status)
}

fn reject(rejection: Rejection, head: &RequestHead<'_>) -> Reply {
    let notice = match rejection {
        Rejection::NoSuchPath => Notice::NotFound,
        _ => Notice::Failed(general_kind(rejection.status()).with(rejection.text(head.method))),
    };
    page(notice.alone(options(head.headers))).with_status(rejection.status())
}

/// The token is not valid any more, or does not allow to see the page.
fn deny(_: &ErrorMessage, head: &RequestHead<'_>) -> Reply {
    let name = head.path.rsplit('/').next().unwrap_or_default();
    let here = match head.query {
        Some(query) if *head.method == Method::GET => format!("{name}?{query}"),
        _ => name.to_owned(),
    };
    sign_in_first(head.headers, &here)
}
