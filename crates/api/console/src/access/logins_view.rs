//! The running clients of a user, and what a new password does to them.

use crate::html::Texts;
use crate::html::format::{link, with_time};
use crate::html::frame::Frame;
use crate::html::notice::FormError;
use crate::html::number::grouped;
use crate::html::question::question;
use maud::{Html, html};
use muster_admin_model::logins::{LoginState, Logins, RunningClient};

/// The most clients that a form names.
const NAMED_MAX: usize = 8;

/// The fields below the new password of a user. No choice is made in advance: one costs calls, and the other keeps a thief logged in.
pub(super) fn choice(texts: Texts, name: &str, logins: &Logins) -> Html {
    html! {
        fieldset #logins {
            legend { b { (texts.with_new_password()) } }
            div.choices {
                label { input type="radio" name="logins" value="keep"; (texts.keep_logins()) }
                label { input type="radio" name="logins" value="end"; (texts.end_logins()) }
            }
            (clients(texts, logins, logins.clients.iter().collect()))
            @if let Some(until_ms) = logins.old_until_ms {
                p {
                    (with_time(texts.old_logins_until(), until_ms)) " "
                    a href=(link("end-old-logins", &[("name", name)])) data-dialog { (texts.end_old_logins()) "…" }
                }
            }
        }
    }
}

pub(super) fn end_old_logins(frame: &Frame, name: &str, logins: &Logins, refused: Option<&FormError>) -> Html {
    let texts = frame.texts();
    let fields = html! {
        input type="hidden" name="name" value=(name);
        p { (texts.end_old_logins_is()) }
        (clients(texts, logins, logins.in_state(LoginState::Old).collect()))
    };
    let confirm = html! { button.main.bad { (texts.end_old_logins()) } };
    let title = texts.end_old_logins_title(name);
    question(frame, "end-old-logins", &title, refused, &fields, "access", &confirm)
}

fn clients(texts: Texts, logins: &Logins, mut shown: Vec<&RunningClient>) -> Html {
    let count = grouped(shown.len());
    shown.truncate(NAMED_MAX);
    let state = |client: &RunningClient| match client.login {
        LoginState::Old => texts.login_is_old(),
        LoginState::Ended => texts.login_has_ended(),
        _ => "",
    };
    html! {
        p { (texts.running_clients(&count)) }
        @if !shown.is_empty() {
            ul { @for client in shown {
                li.long { (client.app) " " (client.address) " " span.dim { (client.agent) } " " span.warn { (state(client)) } }
            } }
        }
        @for member in logins.members.iter().filter(|member| member.error.is_some()) {
            p.warn { (texts.clients_of_node_unknown(member.id)) }
        }
    }
}
