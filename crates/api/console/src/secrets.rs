//! The questions before there is a new secret: of an OAuth2 client, or the keys that sign all tokens.

use crate::access::AccountKind;
use crate::ask::question;
use crate::notice::Refused;
use crate::page::Frame;
use maud::{Markup, html};

/// Asks whether an OAuth2 client gets a new secret.
pub fn new_client_secret(frame: &Frame, id: &str, refused: Option<&Refused>) -> Markup {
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
pub fn new_signing_keys(frame: &Frame, refused: Option<&Refused>) -> Markup {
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
fn buttons(make: &str, end: &str) -> Markup {
    html! {
        button.main autofocus { (make) }
        button.main.bad name="end" value="true" { (end) }
    }
}
