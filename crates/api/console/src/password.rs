//! The form with which people change their own password.

use crate::ask::question;
use crate::notice::Refused;
use crate::page::Frame;
use maud::{Markup, html};

/// Asks for the old and the new password.
pub fn change_password(frame: &Frame, refused: Option<&Refused>) -> Markup {
    let texts = frame.texts();
    let fields = html! {
        p { (texts.change_password_is()) }
        label { b { (texts.old_password()) }
            input type="password" name="old" autocomplete="current-password" required autofocus;
        }
        label { b { (texts.new_password()) }
            input type="password" name="new" autocomplete="new-password" required;
        }
    };
    let save = html! { button.main { (texts.save()) } };
    question(
        frame,
        "password",
        texts.change_password(),
        refused,
        &fields,
        "services",
        &save,
    )
}
