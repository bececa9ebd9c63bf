//! New secrets of OAuth2 clients, and new keys that sign all tokens.

use super::handlers::administrator;
use super::view::{AccountKind, new_secret};
use crate::html::frame::{Frame, Section};
use crate::html::notice::FormError;
use crate::html::question::question;
use crate::request::failure::show_again;
use crate::request::forms::NameForm;
use crate::request::frame::frame;
use crate::request::visit::{Visit, page, see_other};
use maud::{Html, html};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct RenewalForm {
    /// Whether the old secrets or keys end at once.
    end: bool,
}

pub(super) async fn ask_secret(call: Visit) -> Result<Reply, Failure> {
    administrator(&call).await?;
    secret_question(&call, None)
}

fn secret_question(call: &Visit, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let frame = frame(call, Some(Section::Access));
    let NameForm { name } = call.form.parse()?;
    Ok(page(new_client_secret(&frame, &name, refused)))
}

/// Shows the new secret. The one before stays valid, unless the visitor ends it.
pub(super) async fn make_secret(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    let (NameForm { name }, RenewalForm { end }) = (call.form.parse()?, call.form.parse()?);
    match call.auth.create_client_secret(&visitor, &name, end).await {
        Ok(secret) => {
            let frame = frame(&call, Some(Section::Access));
            // Browsers may keep other pages on disk.
            Ok(page(new_secret(&frame, AccountKind::Client, &name, &secret)).not_cached())
        }
        Err(error) => show_again(error, |refused| secret_question(&call, Some(&refused))),
    }
}

pub(super) async fn ask_keys(call: Visit) -> Result<Reply, Failure> {
    administrator(&call).await?;
    Ok(keys_question(&call, None))
}

fn keys_question(call: &Visit, refused: Option<&FormError>) -> Reply {
    page(new_signing_keys(&frame(call, Some(Section::Access)), refused))
}

/// Lets new keys sign all tokens. The visitor can end all tokens of the old ones, also its own.
pub(super) async fn make_keys(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    let RenewalForm { end } = call.form.parse()?;
    match call.auth.rotate_key(&visitor, end).await {
        Ok(()) => Ok(see_other(&AccountKind::Client.page())),
        Err(error) => show_again(error, |refused| Ok(keys_question(&call, Some(&refused)))),
    }
}

/// Asks whether an OAuth2 client gets a new secret.
pub(crate) fn new_client_secret(frame: &Frame, id: &str, refused: Option<&FormError>) -> Html {
    let texts = frame.texts();
    let fields = html! {
        input type="hidden" name="name" value=(id);
        p { (texts.new_secret_is()) }
    };
    let title = texts.new_secret_title(id);
    let buttons = buttons(texts.new_secret(), texts.end_client());
    let back = AccountKind::Client.page();
    question(frame, "client-secret", &title, refused, &fields, &back, &buttons)
}

/// Asks whether new keys sign all tokens.
pub(crate) fn new_signing_keys(frame: &Frame, refused: Option<&FormError>) -> Html {
    let (texts, back) = (frame.texts(), AccountKind::Client.page());
    let fields = html! { p { (texts.new_keys_are()) } };
    let buttons = buttons(texts.new_keys(), texts.end_everybody());
    question(
        frame,
        "signing-keys",
        texts.new_keys(),
        refused,
        &fields,
        &back,
        &buttons,
    )
}

/// The second button also ends what the old secret has allowed.
fn buttons(make: &str, end: &str) -> Html {
    html! {
        button.main autofocus { (make) }
        button.main.bad name="end" value="true" { (end) }
    }
}
