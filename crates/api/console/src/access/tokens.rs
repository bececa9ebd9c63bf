//! Handles the form that ends the tokens of an application.

use super::handlers::{administrator, token};
use super::tokens_view::end_tokens;
use crate::html::frame::Section;
use crate::html::notice::Refused;
use crate::request::failure::why_refused;
use crate::request::visit::{Visit, frame, page, see_other};
use hyper::StatusCode;
use muster_auth::Request;
use muster_http::code::Code;
use muster_http::failure::Failure;
use muster_http::reply::Reply;

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    question(&call, &visitor, None)
}

fn question(call: &Visit, visitor: &Request, refused: Option<&Refused>) -> Result<Reply, Failure> {
    let id = call.form.required("id")?;
    let held = call.auth.authorizations(visitor, 1, |held| held.id == id)?;
    let held = held.into_iter().next().ok_or_else(|| {
        let text = "these tokens have ended".to_owned();
        Failure::detailed(StatusCode::NOT_FOUND, Code::ResourceNotFound, text)
    })?;
    let frame = frame(call, Some(Section::Access));
    Ok(page(end_tokens(&frame, &token(held), refused)))
}

pub(super) async fn end(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    let ended = call.auth.end_authorization(&visitor, call.form.required("id")?).await;
    match ended {
        Ok(()) => Ok(see_other("access?tab=tokens")),
        Err(error) => {
            let (status, refused) = why_refused(error)?;
            Ok(question(&call, &visitor, Some(&refused))?.with_status(status))
        }
    }
}
