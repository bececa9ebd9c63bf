//! Handles the pages for users, roles and OAuth2 clients, and for the events of access control.

use super::events::EventList;
use super::permissions;
use super::view::{
    AccessPage, AccessRows, AccountKind, AccountQuestion, RoleRow, client_lists, delete_account, new_secret,
};
use crate::html::frame::Section;
use crate::html::notice::FormError;
use crate::request::failure::{form_error, show_again};
use crate::request::forms::{Confirmation, NameForm};
use crate::request::frame::frame;
use crate::request::namespace::namespaces;
use crate::request::visit::{Visit, page, see_other};
use hyper::StatusCode;
use muster_admin_model::logins::{LoginState, Logins};
use muster_auth::{
    ADMIN_ROLE, Authorization, Credentials, Grant, KEEP_DEFAULT, LoginError, OAuthClient, OAuthClientEdit, OldLogins,
    Request, User, generate_password,
};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::sender::session_token;
use muster_model::{AuditAction, ErrorKind, HasKind, NamespaceId, Permission};
use muster_wire::{Form, Refusal};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap, HashSet};

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct AccessForm {
    tab: String,
    q: String,
}

#[derive(Deserialize, JsonSchema)]
struct AccountForm {
    kind: AccountKind,
    name: Option<String>,
    #[serde(default)]
    new: bool,
    /// Whether the user gets a generated password, in place of a typed one.
    #[serde(default)]
    generate: bool,
    logins: Option<LoginsChoice>,
}

/// What becomes of the logins of a user who gets a new password.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum LoginsChoice {
    Keep,
    End,
}

/// The visitor as the author of a change, whatever the mode of access control allows.
pub(crate) async fn author(call: &Visit) -> Result<Request, Failure> {
    let (source, deadline) = (call.context.source, call.context.deadline);
    let credentials = session_token(&call.headers).map_or(Credentials::None, Credentials::Token);
    let caller = match call.auth.identify(credentials, source, deadline).await {
        Ok(caller) => caller,
        Err(error @ (LoginError::TokenInvalid | LoginError::TokenExpired)) => {
            return Err(Failure::Denied(error.to_message()));
        }
        Err(error) => return Err(error.into()),
    };
    Ok(Request {
        caller,
        source,
        deadline,
    })
}

/// The visitor, if it is an administrator. Accounts need one in every mode.
pub(crate) async fn administrator(call: &Visit) -> Result<Request, Failure> {
    let visitor = author(call).await?;
    match call.auth.check_admin(&visitor, AuditAction::ManageAccounts) {
        Ok(()) => Ok(visitor),
        Err(denied) => Err(Failure::Denied(denied.to_message())),
    }
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    let (visitor, auth) = (administrator(&call).await?, &call.auth);
    let form: AccessForm = call.form.parse()?;
    let search = &*form.q;
    let view = AccessPage {
        rows: match &*form.tab {
            "roles" => AccessRows::Roles(
                roles(
                    &auth.users(&visitor)?,
                    &auth.clients(&visitor)?,
                    auth.grants(&visitor)?,
                    search,
                ),
                namespaces(&call, &NamespaceId::public()),
            ),
            "clients" => {
                let clients = auth.clients(&visitor)?.into_iter();
                let found = clients.filter(|client| client.id.contains(search));
                AccessRows::Clients(found.take(AccessPage::SHOWN).collect())
            }
            "tokens" => {
                let wanted = |held: &Authorization| held.user.contains(search) || held.client.contains(search);
                // There can be many.
                let find = || auth.authorizations(&visitor, AccessPage::SHOWN, wanted);
                let found = call.server.listings.in_turn(call.context.source, find).await??;
                AccessRows::Tokens(found)
            }
            "events" => AccessRows::Events(EventList::of_all_members(&call).await?.into()),
            _ => {
                let users = auth.users(&visitor)?.into_iter();
                let found = users.filter(|user| user.name.contains(search));
                AccessRows::Users(found.take(AccessPage::SHOWN).collect())
            }
        },
        search: search.to_owned(),
        now_ms: call.server.clock.wall_ms(),
    };
    Ok(page(view.render(&frame(&call, Some(Section::Access)))))
}

/// The first roles with this text in their name that have a permission, a user or a client.
fn roles(users: &[User], clients: &[OAuthClient], grants: Vec<Grant>, search: &str) -> Vec<RoleRow> {
    let mut permissions: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let of_clients = clients.iter().flat_map(|client| &client.roles);
    for role in users.iter().flat_map(|user| &user.roles).chain(of_clients) {
        permissions.entry(role.clone()).or_default();
    }
    for grant in grants {
        permissions.entry(grant.role.clone()).or_default().push(line(&grant));
    }
    let mut holders: HashMap<&str, usize> = HashMap::new();
    for role in users.iter().flat_map(|user| &user.roles) {
        *holders.entry(role).or_default() += 1;
    }
    let row = |(name, permissions): (String, _)| RoleRow {
        users: holders.get(&*name).copied().unwrap_or(0),
        is_admin: name == ADMIN_ROLE,
        name,
        permissions,
    };
    let found = permissions.into_iter().filter(|(name, _)| name.contains(search));
    found.take(AccessPage::SHOWN).map(row).collect()
}

/// Shows the form for an account: empty for a new one.
pub(super) async fn ask(call: Visit) -> Result<Reply, Failure> {
    let visitor = administrator(&call).await?;
    let AccountForm { kind, name, .. } = call.form.parse()?;
    let mut question = present(&call, &visitor, kind, &name.unwrap_or_default())?;
    question.logins = logins_of(&call, kind, &question.name, question.is_new).await;
    Ok(page(question.render(&frame(&call, Some(Section::Access)))))
}

/// The running clients of an account, if it is a user that exists.
async fn logins_of(call: &Visit, kind: AccountKind, name: &str, is_new: bool) -> Option<Logins> {
    if kind != AccountKind::User || is_new {
        return None;
    }
    Some(call.members.logins(name).await)
}

/// The names of the roles that forms offer.
pub(crate) fn known_roles(call: &Visit, visitor: &Request) -> Result<Vec<String>, Failure> {
    let auth = &call.auth;
    let known = roles(
        &auth.users(visitor)?,
        &auth.clients(visitor)?,
        auth.grants(visitor)?,
        "",
    );
    Ok(known.into_iter().map(|role| role.name).collect())
}

/// The form with what the account contains now.
fn present(call: &Visit, visitor: &Request, kind: AccountKind, name: &str) -> Result<AccountQuestion, Failure> {
    let auth = &call.auth;
    let mut question = AccountQuestion {
        known_roles: known_roles(call, visitor)?,
        namespaces: match kind {
            AccountKind::Role => namespaces(call, &NamespaceId::public()),
            AccountKind::User | AccountKind::Client => Vec::new(),
        },
        kind,
        is_new: name.is_empty(),
        name: name.to_owned(),
        roles: Vec::new(),
        permissions: String::new(),
        scopes: String::new(),
        audiences: String::new(),
        basis: String::new(),
        refused: None,
        generates: false,
        logins: None,
    };
    match kind {
        AccountKind::User => {
            if let Some(found) = auth.users(visitor)?.into_iter().find(|user| user.name == name) {
                question.roles = found.roles;
            }
        }
        AccountKind::Role => {
            let grants = auth.grants(visitor)?.into_iter().filter(|grant| grant.role == name);
            question.permissions = grants.map(|grant| line(&grant)).collect::<Vec<_>>().join("\n");
        }
        AccountKind::Client => {
            if let Some(found) = auth.clients(visitor)?.iter().find(|client| client.id == name) {
                question.roles.clone_from(&found.roles);
                [_, question.scopes, question.audiences] = client_lists(found);
            }
        }
    }
    question.basis = question.digest();
    Ok(question)
}

/// Creates or changes an account.
pub(super) async fn save(call: Visit) -> Result<Reply, Failure> {
    let (visitor, form) = (administrator(&call).await?, &call.form);
    let AccountForm {
        kind,
        new: is_new,
        generate: generates,
        logins: choice,
        ..
    } = form.parse()?;
    let (name, Confirmation { basis, .. }) = (&*form.parse::<NameForm>()?.name, form.parse()?);
    let now = present(&call, &visitor, kind, name)?;
    let logins = logins_of(&call, kind, name, is_new).await;
    let generated = generates.then(generate_password);
    let password = generated.as_deref().or(form.verbatim("password")).unwrap_or_default();
    // The clients matter only to a new password.
    let hit = logins.as_ref().filter(|_| !password.is_empty());
    let has_running = hit.is_some_and(|hit| hit.clients.iter().any(|client| client.login != LoginState::Ended));
    let frame = frame(&call, Some(Section::Access));
    let (status, refused) = if basis.is_some_and(|basis| basis != now.basis) {
        (StatusCode::CONFLICT, now.conflict())
    } else if has_running && choice.is_none() {
        (StatusCode::BAD_REQUEST, FormError::LoginsUndecided)
    } else {
        let saved = match kind {
            AccountKind::User => {
                let saved = save_user(&call, &visitor, name, is_new, password, choice).await;
                saved.map(|()| generated.clone())
            }
            AccountKind::Role => save_role(&call, &visitor, name, is_new).await.map(|()| None),
            AccountKind::Client => save_client(&call, &visitor, name, is_new).await,
        };
        match saved {
            Ok(None) => return Ok(see_other(&kind.page())),
            // Browsers may keep other pages on disk.
            Ok(Some(secret)) => return Ok(page(new_secret(&frame, kind, name, &secret)).not_cached()),
            Err(failure) => form_error(failure)?,
        }
    };
    let typed = |name| form.verbatim(name).unwrap_or_default().to_owned();
    let question = AccountQuestion {
        is_new,
        roles: chosen_roles(form),
        permissions: permissions::typed(form),
        scopes: typed("scopes"),
        audiences: typed("audiences"),
        refused: Some(refused),
        generates,
        logins,
        // It may have been saved, if the outcome is unknown.
        ..present(&call, &visitor, kind, name)?
    };
    Ok(page(question.render(&frame)).with_status(status))
}

/// The parts of a field, without blank ones, and once each.
fn parts(form: &Form<'_>, name: &str, by: char) -> Vec<String> {
    let parts = form.all(name).flat_map(|value| value.split(by)).map(str::trim);
    let mut seen = HashSet::new();
    let wanted = parts.filter(|part| !part.is_empty() && seen.insert(*part));
    wanted.map(str::to_owned).collect()
}

/// The ticked roles, whose names can have commas, and the typed ones.
fn chosen_roles(form: &Form<'_>) -> Vec<String> {
    let mut roles: Vec<_> = form
        .all("role")
        .map(str::to_owned)
        .chain(parts(form, "roles", ','))
        .collect();
    let mut seen = HashSet::new();
    roles.retain(|role| seen.insert(role.clone()));
    roles
}

async fn save_user(
    call: &Visit,
    visitor: &Request,
    name: &str,
    is_new: bool,
    password: &str,
    choice: Option<LoginsChoice>,
) -> Result<(), Failure> {
    // Running clients would log in again with the old password.
    if password.is_empty() && (is_new || choice == Some(LoginsChoice::End)) {
        return Err(Refusal::Required("password").into());
    }
    let old_logins = match choice {
        Some(LoginsChoice::Keep) => OldLogins::Keep(KEEP_DEFAULT),
        Some(LoginsChoice::End) => OldLogins::End,
        None => OldLogins::EndIfChanged,
    };
    let roles = chosen_roles(&call.form);
    let saved = call
        .auth
        .save_user(visitor, name, is_new, (password, old_logins), &roles);
    Ok(saved.await?)
}

fn line(grant: &Grant) -> String {
    format!("{} {}", grant.resource, grant.action)
}

async fn save_role(call: &Visit, visitor: &Request, role: &str, is_new: bool) -> Result<(), Failure> {
    let mut held = call.auth.grants(visitor)?;
    held.retain(|grant| grant.role == role);
    if is_new && (!held.is_empty() || role == ADMIN_ROLE) {
        return Err(Refusal::Rule(ErrorKind::AlreadyExists.with(format!("the role {role} already exists"))).into());
    }
    let meaning = |grant: &Grant| Permission::parse(&grant.resource, &grant.action).map(|read| read.to_string());
    // A permission that stays keeps its spelling, by which Nacos's API removes it.
    let held: HashMap<_, _> = held
        .iter()
        .filter_map(|grant| Some((meaning(grant).ok()?, grant)))
        .collect();
    let (mut wanted, mut seen) = (Vec::new(), HashSet::new());
    for line in permissions::typed(&call.form).lines() {
        let (resource, action) = line.rsplit_once(char::is_whitespace).unwrap_or((line, ""));
        let grant = Grant {
            role: role.to_owned(),
            resource: resource.trim().to_owned(),
            action: action.to_owned(),
        };
        let meant = meaning(&grant).map_err(|error| Refusal::Text(format!("{line}: {error}")))?;
        if seen.insert(meant.clone()) {
            wanted.push(held.get(&meant).map_or(grant, |held| (*held).clone()));
        }
    }
    // Without a permission or a holder, a new role would not exist.
    if wanted.is_empty() && is_new {
        return Err(Refusal::Required("permissions").into());
    }
    Ok(call.auth.set_permissions(visitor, role, &wanted).await?)
}

/// Returns the secret of a new client.
async fn save_client(call: &Visit, visitor: &Request, id: &str, is_new: bool) -> Result<Option<String>, Failure> {
    // Without scopes or audiences, a new client gets the defaults and another one keeps its own.
    let words = |name| Some(parts(&call.form, name, ' ')).filter(|words| !words.is_empty());
    let edit = OAuthClientEdit {
        roles: Some(chosen_roles(&call.form)),
        scopes: words("scopes"),
        audiences: words("audiences"),
        ..OAuthClientEdit::default()
    };
    if is_new {
        return Ok(call.auth.create_client(visitor, id, false, &edit).await?);
    }
    call.auth.edit_client(visitor, id, &edit).await?;
    Ok(None)
}

pub(super) async fn ask_delete(call: Visit) -> Result<Reply, Failure> {
    administrator(&call).await?;
    question(&call, None)
}

fn question(call: &Visit, refused: Option<&FormError>) -> Result<Reply, Failure> {
    let frame = frame(call, Some(Section::Access));
    let (AccountForm { kind, .. }, NameForm { name }) = (call.form.parse()?, call.form.parse()?);
    Ok(page(delete_account(&frame, kind, &name, refused)))
}

pub(super) async fn delete(call: Visit) -> Result<Reply, Failure> {
    let (visitor, auth) = (administrator(&call).await?, &call.auth);
    let (AccountForm { kind, .. }, NameForm { name }) = (call.form.parse()?, call.form.parse()?);
    let deleted = match kind {
        AccountKind::User => auth.delete_user(&visitor, &name).await,
        AccountKind::Role => auth.remove_role(&visitor, &name, None).await,
        AccountKind::Client => auth.delete_client(&visitor, &name).await,
    };
    match deleted {
        Ok(()) => Ok(see_other(&kind.page())),
        Err(error) => show_again(error, |refused| question(&call, Some(&refused))),
    }
}
