//! Who may do what: users, roles, OAuth2 clients, and what they have done.

use super::events::EventList;
use super::{logins_view, permissions, tokens_view};
use crate::html::Texts;
use crate::html::bars::short_id;
use crate::html::format::{action_on, link};
use crate::html::frame::Frame;
use crate::html::notice::FormError;
use crate::html::number::grouped;
use crate::html::question::question;
use crate::html::switcher::NamespaceRow;
use maud::{Html, html};
use muster_admin_model::logins::Logins;
use muster_auth::{Authorization, OAuthClient, User};
use schemars::JsonSchema;
use serde::Deserialize;

/// The rows of one tab.
#[derive(Clone, Debug)]
pub(crate) enum AccessRows {
    Users(Vec<User>),
    /// With the namespaces, for their names.
    Roles(Vec<RoleRow>, Vec<NamespaceRow>),
    Clients(Vec<OAuthClient>),
    Tokens(Vec<Authorization>),
    Events(Box<EventList>),
}

#[derive(Clone, Debug)]
pub(crate) struct RoleRow {
    pub name: String,
    /// How many users have the role.
    pub users: usize,
    /// Whether the role has all permissions.
    pub is_admin: bool,
    /// A resource and an action in each text.
    pub permissions: Vec<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct AccessPage {
    pub rows: AccessRows,
    /// What the accounts or tokens are searched for.
    pub search: String,
    pub now_ms: u64,
}

impl AccessPage {
    /// The most accounts or tokens on a page.
    pub(crate) const SHOWN: usize = tokens_view::SHOWN;

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        frame.live(
            texts.access(),
            &html! {
                div.head { h1 { (texts.access()) } (self.buttons(texts)) }
                (self.tabs(texts))
                section #list {
                    @match &self.rows {
                        AccessRows::Users(rows) => {
                            (self.accounts(texts, "", [texts.user(), texts.roles()], rows, |row| {
                                let of_groups = row.ldap_roles.iter().flatten().map(|role| format!("{role} (LDAP)"));
                                let roles: Vec<_> = row.roles.iter().cloned().chain(of_groups).collect();
                                (AccountKind::User, &row.name, [text(&row.name), text(&roles.join(", "))])
                            }))
                        }
                        AccessRows::Roles(rows, namespaces) => {
                            (self.accounts(texts, "roles", [texts.role(), texts.users(), texts.permissions()], rows, |row| {
                                let permissions = html! {
                                    @if row.is_admin { (texts.all()) " " }
                                    (permissions::summaries(texts, &row.permissions, namespaces))
                                };
                                (AccountKind::Role, &row.name, [text(&row.name), text(&grouped(row.users)), permissions])
                            }))
                        }
                        AccessRows::Clients(rows) => {
                            (self.accounts(texts, "clients", [texts.client(), texts.roles(), texts.scopes(), texts.audiences()], rows, |row| {
                                let [roles, scopes, audiences] = client_lists(row);
                                let cells = [&row.id, &roles, &scopes, &audiences].map(|cell| text(cell));
                                (AccountKind::Client, &row.id, cells)
                            }))
                        }
                        AccessRows::Tokens(rows) => (tokens_view::list(texts, rows, &self.search, self.now_ms)),
                        AccessRows::Events(list) => (list.render(texts, self.now_ms)),
                    }
                }
            },
        )
    }

    fn tabs(&self, texts: Texts) -> Html {
        let tab = |name: &str, label: &str, is_current: bool| {
            html! { a href=(link("access", &[("tab", name)])) aria-current=[is_current.then_some("page")] { (label) } }
        };
        html! {
            nav.tabs aria-label=(texts.access()) {
                (tab("", texts.users(), matches!(self.rows, AccessRows::Users(_))))
                (tab("roles", texts.roles(), matches!(self.rows, AccessRows::Roles(..))))
                (tab("clients", texts.clients_of_oauth(), matches!(self.rows, AccessRows::Clients(_))))
                (tab("tokens", texts.tokens(), matches!(self.rows, AccessRows::Tokens(_))))
                (tab("events", texts.events(), matches!(self.rows, AccessRows::Events(_))))
            }
        }
    }

    /// A table of accounts, with a search if there are many.
    fn accounts<'r, R, const N: usize>(
        &self,
        texts: Texts,
        tab: &str,
        heads: [&str; N],
        rows: &'r [R],
        cells: impl Fn(&'r R) -> (AccountKind, &'r String, [Html; N]),
    ) -> Html {
        let is_searched = !self.search.is_empty();
        html! {
            @if is_searched || rows.len() > 10 { (tokens_view::search_form(texts, tab, texts.search_names(), &self.search)) }
            @if is_searched && rows.is_empty() { div.card { div.none { h2 { (texts.nothing_found()) } } } } @else {
                (table(texts, heads, rows, cells))
            }
            @if rows.len() == Self::SHOWN { p.centre.dim { (texts.only_first()) } }
        }
    }

    /// The buttons of the tab.
    fn buttons(&self, texts: Texts) -> Html {
        html! { @match self.rows {
            AccessRows::Users(_) => (add(AccountKind::User, texts.new_user())),
            AccessRows::Roles(..) => (add(AccountKind::Role, texts.new_role())),
            AccessRows::Clients(_) => {
                a.btn href="signing-keys" data-dialog { (texts.new_keys()) "…" }
                (add(AccountKind::Client, texts.new_client()))
            }
            AccessRows::Tokens(_) | AccessRows::Events(_) => {}
        } }
    }
}

/// The roles, the scopes and the audiences of a client, as its form has them.
pub(super) fn client_lists(client: &OAuthClient) -> [String; 3] {
    [
        client.roles.join(", "),
        client.scopes.join(" "),
        client.audiences.join(" "),
    ]
}

fn text(text: &str) -> Html {
    html! { (text) }
}

fn add(kind: AccountKind, label: &str) -> Html {
    html! { a.btn.main href=(link("account", &[("kind", kind.as_str())])) data-dialog { (label) "…" } }
}

/// A table with an account in each row.
fn table<'r, R, const N: usize>(
    texts: Texts,
    heads: [&str; N],
    rows: &'r [R],
    cells: impl Fn(&'r R) -> (AccountKind, &'r String, [Html; N]),
) -> Html {
    let row = |row: &'r R| {
        let (kind, name, cells) = cells(row);
        html! {
            tr id=(short_id('a', &(kind.as_str(), name))) {
                @for (place, cell) in cells.iter().enumerate() {
                    @if place == 0 { th.long scope="row" { (cell) } } @else { td { (cell) } }
                }
                td.acts-column { div.acts {
                    a.btn.small href=(link("account", &[("kind", kind.as_str()), ("name", name)])) data-dialog
                        aria-label=(action_on(texts.edit_ask(), name)) { (texts.edit_ask()) }
                } }
            }
        }
    };
    html! {
        div.card {
            @if rows.is_empty() { div.none { h2 { (texts.none_yet()) } } } @else {
                table.fit {
                    thead { tr {
                        @for head in heads { th scope="col" { (head) } }
                        th.acts-column scope="col" { span.hidden { (texts.actions()) } }
                    } }
                    tbody { @for one in rows { (row(one)) } }
                }
            }
        }
    }
}

/// What a form can create, change and delete.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AccountKind {
    User,
    Role,
    Client,
}

impl AccountKind {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            AccountKind::User => "user",
            AccountKind::Role => "role",
            AccountKind::Client => "client",
        }
    }

    /// The tab with accounts of this kind.
    pub(crate) fn page(self) -> String {
        let tab = match self {
            AccountKind::User => "",
            AccountKind::Role => "roles",
            AccountKind::Client => "clients",
        };
        link("access", &[("tab", tab)])
    }

    fn name_label(self, texts: Texts) -> &'static str {
        match self {
            AccountKind::User => texts.user(),
            AccountKind::Role => texts.role(),
            AccountKind::Client => texts.client(),
        }
    }
}

/// The form for an account, with what it contains now.
#[derive(Clone, Debug)]
pub(crate) struct AccountQuestion {
    pub kind: AccountKind,
    pub is_new: bool,
    pub name: String,
    /// Of users and clients.
    pub roles: Vec<String>,
    /// Of roles, one on each line.
    pub permissions: String,
    /// Of clients, separated by spaces.
    pub scopes: String,
    pub audiences: String,
    /// What [`AccountQuestion::digest`] returned for the account as it is. The form carries it, so that nobody undoes a change that
    /// they have not seen.
    pub basis: String,
    pub refused: Option<FormError>,
    /// Whether the visitor has asked for a generated password.
    pub generates: bool,
    /// Of a user that exists.
    pub logins: Option<Logins>,
    /// The roles and the namespaces to choose from.
    pub known_roles: Vec<String>,
    pub namespaces: Vec<NamespaceRow>,
}

impl AccountQuestion {
    /// The error for a concurrent change, with the current content of the account.
    pub(crate) fn conflict(self) -> FormError {
        FormError::Conflict(match self.kind {
            AccountKind::User => vec![(Texts::roles, self.roles.join(", "))],
            AccountKind::Role => vec![(Texts::permissions, self.permissions)],
            AccountKind::Client => vec![
                (Texts::roles, self.roles.join(", ")),
                (Texts::scopes, self.scopes),
                (Texts::audiences, self.audiences),
            ],
        })
    }

    fn role_fields(&self, texts: Texts) -> Html {
        let others = self.roles.iter().filter(|role| !self.known_roles.contains(role));
        html! {
            fieldset {
                legend { b { (texts.roles()) } }
                div.choices { @for role in self.known_roles.iter().chain(others) {
                    label { input type="checkbox" name="role" value=(role) checked[self.roles.contains(role)]; (role) }
                } }
            }
            label { b { (texts.other_roles()) }
                input name="roles" autocomplete="off" spellcheck="false";
                small { (texts.roles_are()) }
            }
        }
    }

    /// Changes with the content of the account.
    pub(crate) fn digest(&self) -> String {
        short_id('b', &(&self.roles, &self.permissions, &self.scopes, &self.audiences))
    }

    pub(crate) fn render(&self, frame: &Frame) -> Html {
        let (texts, kind) = (frame.texts(), self.kind);
        let title = match kind {
            AccountKind::User if self.is_new => texts.new_user().to_owned(),
            AccountKind::Client if self.is_new => texts.new_client().to_owned(),
            AccountKind::Role if self.is_new => texts.new_role().to_owned(),
            _ => texts.edit_title(&self.name),
        };
        let line = |name: &str, label: &str, value: &str, hint: &str| {
            html! { label { b { (label) } input name=(name) value=(value) autocomplete="off" spellcheck="false"; small { (hint) } } }
        };
        let fields = html! {
            input type="hidden" name="kind" value=(kind.as_str());
            @if self.is_new {
                input type="hidden" name="new" value="true";
                label { b { (kind.name_label(texts)) }
                    input name="name" value=(self.name) autocomplete="off" autocapitalize="none" spellcheck="false" required autofocus;
                }
            } @else {
                input type="hidden" name="name" value=(self.name);
                input type="hidden" name="basis" value=(self.basis);
            }
            @match kind {
                AccountKind::User => {
                    label { b { (texts.password()) }
                        input type="password" name="password" autocomplete="new-password";
                        @if !self.is_new { small { (texts.password_stays()) } }
                    }
                    div.choices { label { input type="checkbox" name="generate" value="true" checked[self.generates]; (texts.generate_one()) } }
                    @if let Some(logins) = &self.logins { (logins_view::choice(texts, &self.name, logins)) }
                    (self.role_fields(texts))
                }
                AccountKind::Role => (permissions::fields(texts, &self.permissions, &self.namespaces, self.is_new)),
                AccountKind::Client => {
                    (self.role_fields(texts))
                    (line("scopes", texts.scopes(), &self.scopes, texts.words_are()))
                    (line("audiences", texts.audiences(), &self.audiences, texts.words_are()))
                }
            }
            @if !self.is_new && kind == AccountKind::Client {
                p { a href=(link("client-secret", &[("name", &self.name)])) data-dialog { (texts.new_secret()) "…" } }
            }
            @if !self.is_new {
                p { a.ill href=(link("delete-account", &[("kind", kind.as_str()), ("name", &self.name)])) data-dialog {
                    (texts.delete()) "…"
                } }
            }
        };
        let confirm = html! { button.main { (texts.save()) } };
        question(
            frame,
            "account",
            &title,
            self.refused.as_ref(),
            &fields,
            &kind.page(),
            &confirm,
        )
    }
}

/// Asks whether to delete an account.
pub(crate) fn delete_account(frame: &Frame, kind: AccountKind, name: &str, refused: Option<&FormError>) -> Html {
    let texts = frame.texts();
    let fields = html! {
        input type="hidden" name="kind" value=(kind.as_str());
        input type="hidden" name="name" value=(name);
        p { (texts.delete_account_is()) }
    };
    let confirm = html! { button.main.bad autofocus { (texts.delete()) } };
    question(
        frame,
        "delete-account",
        &texts.delete_title(name),
        refused,
        &fields,
        &kind.page(),
        &confirm,
    )
}

/// Shows the secret of a client, or the generated password of a user. Nobody can read it later.
pub(crate) fn new_secret(frame: &Frame, kind: AccountKind, name: &str, secret: &str) -> Html {
    let (texts, page) = (frame.texts(), kind.page());
    frame.around(
        name,
        &html! {
            form #ask .ask action=(page) {
                h2 #ask-title .long { (name) }
                p { (if kind == AccountKind::User { texts.generated_password_is() } else { texts.secret_is() }) }
                pre #secret .long { (secret) }
                div.acts {
                    button type="button" data-copy="secret" { (texts.copy()) }
                    a.btn.main href=(page) { (texts.close()) }
                }
            }
        },
    )
}
