//! Handles the form that ends the old logins of a user.

use super::handlers::administrator;
use super::logins_view::end_old_logins;
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::request::failure::show_again;
use crate::request::forms::NameForm;
use crate::request::frame::frame;
use crate::request::visit::{Visit, page, see_other};
use muster_http::failure::Failure;
use muster_http::reply::Reply;

pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    administrator(&call).await?;
    let NameForm { name } = call.form.parse()?;
    let logins = call.members.logins(&name).await;
    Ok(page(end_old_logins(
        &frame(&call, Some(Section::Access)),
        &name,
        &logins,
        None,
    )))
}

pub(super) async fn end(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    let NameForm { name } = call.form.parse()?;
    let Err(error) = call.auth.end_old_logins(&visitor, &name).await else {
        return Ok(see_other("access"));
    };
    let logins = call.members.logins(&name).await;
    let frame = frame(&call, Some(Section::Access));
    show_again(error, |refused: FormError| {
        Ok(page(end_old_logins(&frame, &name, &logins, Some(&refused))))
    })
}
