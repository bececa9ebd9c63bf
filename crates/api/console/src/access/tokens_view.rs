//! The tokens that applications have, and the question whether to end them.

use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::{action_on, age, hidden_fields, link, search_field, time_span};
use crate::html::frame::Frame;
use crate::html::notice::FormError;
use crate::html::question::question;
use maud::{Html, html};
use muster_auth::Authorization;

/// The most tokens or accounts on a page.
pub(crate) const SHOWN: usize = 200;

fn holder(texts: Texts, row: &Authorization) -> &str {
    if row.user.is_empty() {
        texts.client_itself()
    } else {
        &row.user
    }
}

/// A search on a tab of the page for access control.
pub(crate) fn search_form(texts: Texts, tab: &str, label: &str, search: &str) -> Html {
    html! {
        form #find .find.inner role="search" action="access" {
            (hidden_fields(&[("tab", tab)]))
            (search_field(search, label, label))
            button { (texts.search()) }
        }
    }
}

/// Lists the newest tokens that the search finds.
pub(crate) fn list(texts: Texts, rows: &[Authorization], search: &str, now_ms: u64) -> Html {
    let row = |row: &Authorization| {
        let seconds_left = row.expires_ms.saturating_sub(now_ms) / 1_000;
        html! {
            tr id=(short_id('t', &row.id)) {
                th.long scope="row" { (holder(texts, row)) }
                td { (row.client) }
                td.mid { (row.scope) }
                td.mid { (age(texts, row.began_ms, now_ms)) }
                td.mid { (time_span(texts, seconds_left)) }
                td.acts-column { div.acts {
                    a.btn.small href=(link("end-tokens", &[("id", &row.id)])) data-dialog
                        aria-label=(action_on(texts.revoke(), format!("{}, {}", holder(texts, row), row.client))) { (texts.revoke()) "…" }
                } }
            }
        }
    };
    html! {
        p.add.dim { (texts.tokens_are()) }
        (search_form(texts, "tokens", texts.search_tokens(), search))
        div.card {
            @if rows.is_empty() { div.none { h2 { (texts.nothing_found()) } } } @else {
                table.fit {
                    thead { tr {
                        th scope="col" { (texts.user()) }
                        th scope="col" { (texts.client()) }
                        th.mid scope="col" { (texts.scopes()) }
                        th.mid scope="col" { (texts.time()) }
                        th.mid scope="col" { (texts.valid_for()) }
                        th.acts-column scope="col" { span.hidden { (texts.actions()) } }
                    } }
                    tbody { @for one in rows { (row(one)) } }
                }
            }
        }
        @if rows.len() == SHOWN { p.centre.dim { (texts.only_newest()) } }
    }
}

/// Asks whether to end all tokens of a row.
pub(crate) fn end_tokens(frame: &Frame, row: &Authorization, refused: Option<&FormError>) -> Html {
    let texts = frame.texts();
    let fields = html! {
        input type="hidden" name="id" value=(row.id);
        ul.facts {
            li { span { (texts.user()) } b.long { (holder(texts, row)) } }
            li { span { (texts.scopes()) } span.long { (row.scope) } }
        }
        p { (texts.revoke_is()) }
    };
    let confirm = html! { button.main.bad autofocus { (texts.revoke()) } };
    question(
        frame,
        "end-tokens",
        &texts.revoke_title(&row.client),
        refused,
        &fields,
        &link("access", &[("tab", "tokens")]),
        &confirm,
    )
}
