//! The forms to sign in, and to change the own password.

use crate::html::frame::Frame;
use crate::html::notice::FormError;
use crate::html::question::question;
use maud::{Html, html};
use muster_model::ErrorMessage;

/// Creates the first administrator, on the machine of any node and in every mode of access control.
const CREATE_ADMIN: &str = "muster user first-admin --server http://HOST:PORT";

/// The form to sign in.
#[derive(Clone, Debug)]
pub(crate) struct SignIn {
    /// The page to show afterwards.
    pub to: String,
    pub user: String,
    /// The name of each identity provider, and the link that leads there.
    pub providers: Vec<(String, String)>,
    /// Whether anybody has an account.
    pub has_users: bool,
    /// Why the last attempt did not work.
    pub refused: Option<ErrorMessage>,
}

impl SignIn {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        // A visitor who is signed in comes here from a page that it may not see.
        let denied = frame.visitor.name().map(|_| texts.denied().to_owned());
        let refused = self.refused.as_ref().map(|reason| texts.reason_of(reason)).or(denied);
        frame.around(
            texts.sign_in(),
            &html! {
                form.ask.card.sign-in method="post" action="sign-in" data-reload {
                    h1 { (texts.sign_in_title()) }
                    @if let Some(refused) = refused { p.note.ill role="alert" { (refused) } }
                    @for (name, link) in &self.providers { a.btn.main href=(link) { (texts.sign_in_with(name)) } }
                    @if !self.providers.is_empty() { p.or { (texts.or_local_user()) } }
                    @if !self.has_users {
                        p { (texts.no_users()) }
                        pre { (CREATE_ADMIN) }
                    }
                    input type="hidden" name="to" value=(self.to);
                    label { b { (texts.user()) }
                        input name="username" value=(self.user) autocomplete="username" autocapitalize="none" spellcheck="false"
                            required autofocus[self.user.is_empty() && self.providers.is_empty()];
                    }
                    label { b { (texts.password()) }
                        input type="password" name="password" autocomplete="current-password" required autofocus[!self.user.is_empty()];
                    }
                    button.main[self.providers.is_empty()] { (texts.sign_in()) }
                }
            },
        )
    }
}

/// Asks for the old and the new password.
pub(crate) fn change_password(frame: &Frame, refused: Option<&FormError>) -> Html {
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
