//! Handles the form that ends the tokens of an application.

use super::handlers::administrator;
use super::tokens_view::end_tokens;
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::request::failure::{not_found, show_again};
use crate::request::forms::IdForm;
use crate::request::frame::frame;
use crate::request::visit::{Visit, page, see_other};
use muster_auth::Request;
use muster_http::failure::Failure;
use muster_http::reply::Reply;

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    question(&call, &visitor, None)
}

fn question(call: &Visit, visitor: &Request, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let IdForm { id } = call.form.parse()?;
    let held = call.auth.authorizations(visitor, 1, |held| held.id == id)?;
    let held = held.first().ok_or_else(|| not_found("these tokens have ended"))?;
    let frame = frame(call, Some(Section::Access));
    Ok(page(end_tokens(&frame, held, refused)))
}

pub(super) async fn end(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    let IdForm { id } = call.form.parse()?;
    match call.auth.end_authorization(&visitor, &id).await {
        Ok(()) => Ok(see_other("access?tab=tokens")),
        Err(error) => show_again(error, |refused| question(&call, &visitor, Some(&refused))),
    }
}
