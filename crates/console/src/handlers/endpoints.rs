//! The table of all pages of the console, with their forms.

use super::state::{RegisteredBy, State};
use super::visit::packed;
use super::welcome::welcome;
use super::{
    access, address, changes, checks, compare, connect, drain, export, failure, instance, many, map, namespaces,
    new_service, nodes, secrets, service, services, session, switches, tokens, traces, undo,
};
use crate::{Asset, SCRIPT, SCRIPT_PATH, STYLE, STYLE_PATH};
use bytes::Bytes;
use hyper::header::{self, HeaderMap, HeaderValue};
use muster_collector::Collector;
use muster_http::accounts::HASHING;
use muster_http::api::{Api, Login};
use muster_http::endpoint::Handler::{self, Always};
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, Endpoint, PUBLIC, READ, WRITE};
use muster_http::reply::Reply;
use muster_operations::members::MEMBER_CHANGE_WAIT;
use std::sync::Arc;

/// Makes the handler of a page from an `async fn(&Call) -> Result<Reply, Failure>`. Its failures become pages.
macro_rules! page {
    ($function:path) => {
        Handler::Async(|call| {
            Box::pin(async move { Ok(packed(call.headers, failure::shown(call, $function(call).await)?)) })
        })
    };
}

/// The pages of the console. Those about traces need a `collector`.
pub fn api(collector: Option<Arc<Collector>>, registered_by: RegisteredBy) -> Api {
    Api::new(ENDPOINTS, failure::DIALECT, Login::Session)
        .with_state(Arc::new(State::new(collector, registered_by)))
        .claims(&["/ui"])
        .fallback(welcome)
}

static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/services", READ, page!(services::show))
        .named("ui_services", "Shows the services of a namespace"),
    // Not compressed, because it can be long.
    Endpoint::get(
        "/ui/export",
        READ,
        Handler::Async(|call| Box::pin(async move { failure::shown(call, export::show(call).await) })),
    )
    .named("ui_export", "Returns the services of a namespace as a file"),
    Endpoint::get("/ui/connect", READ, page!(connect::show)).named("ui_connect", "Shows how to connect an application"),
    Endpoint::get("/ui/service", READ, page!(service::show)).named("ui_service", "Shows a service"),
    Endpoint::post("/ui/service", WRITE, page!(service::save))
        .named("ui_service_save", "Changes the settings of a service"),
    Endpoint::get("/ui/check", WRITE, page!(checks::ask))
        .named("ui_check_ask", "Shows the form for the health check of a cluster"),
    Endpoint::post("/ui/check", WRITE, page!(checks::save)).named("ui_check", "Changes the health check of a cluster"),
    Endpoint::get("/ui/new-service", WRITE, page!(new_service::ask))
        .named("ui_service_create_ask", "Shows the form for a new service"),
    Endpoint::post("/ui/new-service", WRITE, page!(new_service::create))
        .named("ui_service_create", "Creates a service"),
    Endpoint::get("/ui/namespaces", READ, page!(namespaces::show)).named("ui_namespaces", "Shows the namespaces"),
    Endpoint::get("/ui/namespace", ADMIN_WRITE, page!(namespaces::ask))
        .named("ui_namespace_ask", "Shows the form for a namespace"),
    Endpoint::post("/ui/namespace", ADMIN_WRITE, page!(namespaces::save)).named(
        "ui_namespace",
        "Creates a namespace, or changes its name and description",
    ),
    Endpoint::get("/ui/delete-namespace", ADMIN_WRITE, page!(namespaces::ask_delete)).named(
        "ui_namespace_delete_ask",
        "Asks whether to delete name and description of a namespace",
    ),
    Endpoint::post("/ui/delete-namespace", ADMIN_WRITE, page!(namespaces::delete))
        .named("ui_namespace_delete", "Deletes name and description of a namespace"),
    Endpoint::get("/ui/delete-service", WRITE, page!(service::ask_delete))
        .named("ui_service_delete_ask", "Asks whether to delete a service"),
    Endpoint::post("/ui/delete-service", WRITE, page!(service::delete)).named("ui_service_delete", "Deletes a service"),
    Endpoint::get("/ui/instance", WRITE, page!(instance::ask))
        .named("ui_instance_ask", "Asks whether to change an instance"),
    Endpoint::post("/ui/instance", WRITE, page!(instance::act)).named("ui_instance", "Changes an instance"),
    Endpoint::get("/ui/instances", WRITE, page!(many::ask))
        .named("ui_instances_ask", "Asks whether to change several instances"),
    Endpoint::post("/ui/instances", WRITE, page!(many::act)).named("ui_instances", "Changes several instances"),
    Endpoint::post("/ui/undo", WRITE, page!(undo::undo)).named(
        "ui_undo",
        "Takes back the visitor's latest change of a service's instances",
    ),
    Endpoint::get("/ui/drain", WRITE, page!(drain::show)).named(
        "ui_drain",
        "Shows whether disabled instances can be stopped, or who may still use them",
    ),
    Endpoint::get("/ui/address", READ, page!(address::show)).named("ui_address", "Shows the instances at a host"),
    Endpoint::get("/ui/why", READ, page!(changes::why))
        .named("ui_why", "Shows whether clients use an instance, and why"),
    Endpoint::get("/ui/changes", READ, page!(changes::show))
        .named("ui_changes", "Shows the latest changes of instances"),
    Endpoint::get("/ui/change", READ, page!(changes::show_one)).named(
        "ui_change",
        "Shows a change, and the subscribers that have learned of it",
    ),
    Endpoint::get("/ui/map", READ, page!(map::show)).named("ui_map", "Shows which services use each other"),
    Endpoint::get("/ui/traces", ADMIN_READ, page!(traces::list)).named("ui_traces", "Searches traces"),
    Endpoint::get("/ui/trace", ADMIN_READ, page!(traces::show)).named("ui_trace", "Shows a trace"),
    Endpoint::get("/ui/nodes", ADMIN_READ, page!(nodes::show)).named("ui_nodes", "Shows the members of the cluster"),
    Endpoint::get("/ui/compare", ADMIN_READ, page!(compare::show))
        .named("ui_compare", "Shows which instances the members list differently"),
    Endpoint::get("/ui/leader", ADMIN_WRITE, page!(nodes::ask_leader))
        .named("ui_leader_ask", "Asks whether to transfer the leadership"),
    Endpoint::post("/ui/leader", ADMIN_WRITE, page!(nodes::make_leader)).named("ui_leader", "Transfers the leadership"),
    Endpoint::get("/ui/add-node", ADMIN_WRITE, page!(nodes::ask_add))
        .named("ui_node_add_ask", "Shows the form for a new member"),
    Endpoint::post("/ui/add-node", ADMIN_WRITE, page!(nodes::add))
        .named("ui_node_add", "Adds a member to the cluster")
        .within(MEMBER_CHANGE_WAIT),
    Endpoint::get("/ui/remove-node", ADMIN_WRITE, page!(nodes::ask_remove))
        .named("ui_node_remove_ask", "Asks whether to remove a member"),
    Endpoint::post("/ui/remove-node", ADMIN_WRITE, page!(nodes::remove))
        .named("ui_node_remove", "Removes a member from the cluster")
        .within(MEMBER_CHANGE_WAIT),
    Endpoint::get("/ui/switches", ADMIN_READ, page!(switches::show))
        .named("ui_switches", "Shows the switches of the cluster"),
    Endpoint::get("/ui/switch", ADMIN_WRITE, page!(switches::ask))
        .named("ui_switch_ask", "Shows the form for the value of a switch"),
    Endpoint::post("/ui/switch", ADMIN_WRITE, page!(switches::save)).named("ui_switch", "Sets a switch"),
    Endpoint::get("/ui/access", ADMIN_READ, page!(access::show))
        .named("ui_access", "Shows users, roles, clients and events"),
    Endpoint::get("/ui/account", ADMIN_READ, page!(access::ask))
        .named("ui_account_ask", "Shows the form for a user, a role or a client"),
    Endpoint::post("/ui/account", ADMIN_WRITE, page!(access::save))
        .named("ui_account", "Changes a user, a role or a client")
        .within(HASHING),
    Endpoint::get("/ui/delete-account", ADMIN_WRITE, page!(access::ask_delete)).named(
        "ui_account_delete_ask",
        "Asks whether to delete a user, a role or a client",
    ),
    Endpoint::post("/ui/delete-account", ADMIN_WRITE, page!(access::delete))
        .named("ui_account_delete", "Deletes a user, a role or a client"),
    Endpoint::get("/ui/client-secret", ADMIN_WRITE, page!(secrets::ask_secret)).named(
        "ui_client_secret_ask",
        "Asks whether an OAuth2 client gets a new secret",
    ),
    Endpoint::post("/ui/client-secret", ADMIN_WRITE, page!(secrets::make_secret))
        .named("ui_client_secret", "Makes a new secret for an OAuth2 client"),
    Endpoint::get("/ui/end-tokens", ADMIN_WRITE, page!(tokens::ask)).named(
        "ui_tokens_end_ask",
        "Asks whether to end the tokens of an OAuth2 client",
    ),
    Endpoint::post("/ui/end-tokens", ADMIN_WRITE, page!(tokens::end)).named(
        "ui_tokens_end",
        "Ends the tokens that an OAuth2 client has from a user or for itself",
    ),
    Endpoint::get("/ui/signing-keys", ADMIN_WRITE, page!(secrets::ask_keys))
        .named("ui_signing_keys_ask", "Asks whether new keys sign all tokens"),
    Endpoint::post("/ui/signing-keys", ADMIN_WRITE, page!(secrets::make_keys))
        .named("ui_signing_keys", "Lets new keys sign all tokens"),
    Endpoint::get("/ui/sign-in", PUBLIC, page!(session::show_sign_in))
        .named("ui_sign_in_page", "Shows the form to sign in"),
    Endpoint::post("/ui/sign-in", PUBLIC, page!(session::sign_in))
        .named("ui_sign_in", "Signs a person in")
        .within(HASHING),
    Endpoint::post("/ui/sign-out", PUBLIC, page!(session::sign_out)).named("ui_sign_out", "Signs a person out"),
    Endpoint::get("/ui/password", AUTHENTICATED, page!(session::ask_password))
        .named("ui_password_ask", "Shows the form for a new password of the visitor"),
    Endpoint::post("/ui/password", AUTHENTICATED, page!(session::save_password))
        .named("ui_password", "Changes the password of the visitor")
        .within(HASHING),
    Endpoint::post("/ui/options", PUBLIC, page!(session::set_options)).named("ui_options", "Keeps language and theme"),
    Endpoint::get(STYLE_PATH, PUBLIC, Always(|_, headers| asset(&STYLE, headers)))
        .named("ui_style", "Returns the style sheet"),
    Endpoint::get(SCRIPT_PATH, PUBLIC, Always(|_, headers| asset(&SCRIPT, headers)))
        .named("ui_script", "Returns the script"),
];

fn asset(asset: &'static Asset, headers: &HeaderMap) -> Reply {
    let accepted = headers.get(header::ACCEPT_ENCODING).and_then(|text| text.to_str().ok());
    let reply = if accepted.is_some_and(|accepted| accepted.contains("gzip")) {
        Reply::of_type(asset.content_type, Bytes::from_static(&asset.gzip))
            .with_header(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"))
    } else {
        Reply::of_type(asset.content_type, Bytes::from_static(asset.plain))
    };
    // The path changes with the content.
    reply
        .with_header(
            header::CACHE_CONTROL,
            HeaderValue::from_static("public, max-age=31536000, immutable"),
        )
        .with_header(header::VARY, HeaderValue::from_static("Accept-Encoding"))
}
