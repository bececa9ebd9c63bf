//! Asks for confirmation before something is changed. The script shows the question in a dialog; without it, each question is a
//! page.

use super::Texts;
use super::frame::Frame;
use super::notice::FormError;
use maud::{Html, html};

/// Asks to type a name. `is_first` says that the visitor begins there.
pub(crate) fn typed_name(texts: Texts, name: &str, is_first: bool) -> Html {
    html! {
        label { b.long { (texts.type_name(name)) }
            input name="confirm" autocomplete="off" spellcheck="false" required autofocus[is_first];
        }
    }
}

/// A form with a title, the reason of a refusal, fields, and two buttons.
pub(crate) fn question(
    frame: &Frame,
    action: &str,
    title: &str,
    refused: Option<&FormError>,
    fields: &Html,
    back: &str,
    confirm: &Html,
) -> Html {
    let texts = frame.texts();
    frame.around(
        title,
        &html! {
            form #ask .ask method="post" action=(action) {
                h2 #ask-title .long { (title) }
                @if let Some(refused) = refused { (refused.note(texts)) }
                (fields)
                div.acts { (frame.label.in_confirmation(texts)) a.btn href=(back) data-close { (texts.cancel()) } (confirm) }
            }
        },
    )
}
