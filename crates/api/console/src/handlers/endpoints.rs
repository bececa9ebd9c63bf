//! The table of all pages of the console, with their forms.

use super::state::{RegisteredBy, State};
use super::visit::packed;
use super::welcome::welcome;
use super::{
    access, address, changes, checks, compare, connect, drain, export, failure, instance, many, map, migration,
    namespaces, new_service, nodes, provider, secrets, service, services, session, switches, tokens, traces, undo,
};
use crate::assets::{EDITOR, EDITOR_PATH};
use crate::{Asset, SCRIPT, SCRIPT_PATH, STYLE, STYLE_PATH, configs};
use bytes::Bytes;
use hyper::header::{self, HeaderMap, HeaderValue};
use muster_collector::{Collector, READ_WITHIN};
use muster_http::accounts::HASHING;
use muster_http::api::{Api, Login};
use muster_http::endpoint::Handler::Always;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, AUTHENTICATED, BodyKind, Endpoint, PUBLIC, READ, WRITE, handler};
use muster_http::reply::Reply;
use muster_link::Link;
use muster_operations::members::MEMBER_CHANGE_WAIT;
use std::sync::Arc;
use std::time::Duration;

/// A content of 2 MiB with each byte percent-encoded, and the other fields.
const EDITOR_BYTES_MAX: usize = 7 << 20;
const UPLOAD_BYTES_MAX: usize = 16 << 20;
const IMPORT_WAIT: Duration = Duration::from_secs(60);

/// The pages of the console. Those about traces need a `collector`.
pub fn api(collector: Option<Arc<Collector>>, registered_by: RegisteredBy, link: Arc<Link>) -> Api {
    Api::new(ENDPOINTS, failure::DIALECT, Login::Session)
        .with_state(Arc::new(State::new(collector, registered_by, link)))
        .claims(&["/ui"])
        .finishes(|call, handled| Ok(packed(&call.headers, failure::shown(call, handled)?)))
        .fallback(welcome)
}

static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/services", READ, handler!(services::show))
        .named("ui_services", "Shows the services of a namespace"),
    Endpoint::get("/ui/export", READ, handler!(export::show))
        .named("ui_export", "Returns the services of a namespace as a file"),
    Endpoint::get("/ui/connect", READ, handler!(connect::show))
        .named("ui_connect", "Shows how to connect an application"),
    Endpoint::get("/ui/service", READ, handler!(service::show)).named("ui_service", "Shows a service"),
    Endpoint::post("/ui/service", WRITE, handler!(service::save))
        .named("ui_service_save", "Changes the settings of a service"),
    Endpoint::get("/ui/check", WRITE, handler!(checks::ask))
        .named("ui_check_ask", "Shows the form for the health check of a cluster"),
    Endpoint::post("/ui/check", WRITE, handler!(checks::save))
        .named("ui_check", "Changes the health check of a cluster"),
    Endpoint::get("/ui/new-service", WRITE, handler!(new_service::ask))
        .named("ui_service_create_ask", "Shows the form for a new service"),
    Endpoint::post("/ui/new-service", WRITE, handler!(new_service::create))
        .named("ui_service_create", "Creates a service"),
    Endpoint::get("/ui/namespaces", READ, handler!(namespaces::show)).named("ui_namespaces", "Shows the namespaces"),
    Endpoint::get("/ui/namespace", ADMIN_WRITE, handler!(namespaces::ask))
        .named("ui_namespace_ask", "Shows the form for a namespace"),
    Endpoint::post("/ui/namespace", ADMIN_WRITE, handler!(namespaces::save)).named(
        "ui_namespace",
        "Creates a namespace, or changes its name and description",
    ),
    Endpoint::get("/ui/delete-namespace", ADMIN_WRITE, handler!(namespaces::ask_delete)).named(
        "ui_namespace_delete_ask",
        "Asks whether to delete name and description of a namespace",
    ),
    Endpoint::post("/ui/delete-namespace", ADMIN_WRITE, handler!(namespaces::delete))
        .named("ui_namespace_delete", "Deletes name and description of a namespace"),
    Endpoint::get("/ui/delete-service", WRITE, handler!(service::ask_delete))
        .named("ui_service_delete_ask", "Asks whether to delete a service"),
    Endpoint::post("/ui/delete-service", WRITE, handler!(service::delete))
        .named("ui_service_delete", "Deletes a service"),
    Endpoint::get("/ui/instance", WRITE, handler!(instance::ask))
        .named("ui_instance_ask", "Asks whether to change an instance"),
    Endpoint::post("/ui/instance", WRITE, handler!(instance::act)).named("ui_instance", "Changes an instance"),
    Endpoint::get("/ui/instances", WRITE, handler!(many::ask))
        .named("ui_instances_ask", "Asks whether to change several instances"),
    Endpoint::post("/ui/instances", WRITE, handler!(many::act)).named("ui_instances", "Changes several instances"),
    Endpoint::post("/ui/undo", WRITE, handler!(undo::undo)).named(
        "ui_undo",
        "Takes back the visitor's latest change of a service's instances",
    ),
    Endpoint::get("/ui/drain", WRITE, handler!(drain::show)).named(
        "ui_drain",
        "Shows whether disabled instances can be stopped, or who may still use them",
    ),
    Endpoint::get("/ui/address", READ, handler!(address::show)).named("ui_address", "Shows the instances at a host"),
    Endpoint::get("/ui/why", READ, handler!(changes::why))
        .named("ui_why", "Shows whether clients use an instance, and why"),
    Endpoint::get("/ui/changes", READ, handler!(changes::show))
        .named("ui_changes", "Shows the latest changes of instances"),
    Endpoint::get("/ui/change", READ, handler!(changes::show_one)).named(
        "ui_change",
        "Shows a change, and the subscribers that have learned of it",
    ),
    Endpoint::get("/ui/configs", READ, handler!(configs::list::show))
        .named("ui_configs", "Shows the configurations of a namespace")
        .lists_many(),
    Endpoint::get("/ui/config", READ, handler!(configs::one::show)).named("ui_config", "Shows a configuration"),
    Endpoint::get("/ui/edit-config", WRITE, handler!(configs::editor::show))
        .named("ui_config_edit", "Shows the editor for a configuration"),
    Endpoint::post("/ui/edit-config", WRITE, handler!(configs::editor::send))
        .named("ui_config_publish", "Reviews or publishes a configuration")
        .body_up_to(EDITOR_BYTES_MAX),
    Endpoint::get("/ui/config-diff", READ, handler!(configs::compare::versions))
        .named("ui_config_diff", "Compares two versions of a configuration"),
    Endpoint::get("/ui/compare-configs", READ, handler!(configs::compare::of_namespaces))
        .named("ui_configs_compare", "Compares the configurations of two namespaces")
        .lists_many(),
    Endpoint::get("/ui/config-act", WRITE, handler!(configs::acts::ask)).named(
        "ui_config_act_ask",
        "Asks whether to roll back, or to change a gray release",
    ),
    Endpoint::post("/ui/config-act", WRITE, handler!(configs::acts::answer))
        .named("ui_config_act", "Rolls back, or changes a gray release"),
    Endpoint::get("/ui/delete-configs", WRITE, handler!(configs::acts::ask_delete))
        .named("ui_configs_delete_ask", "Asks whether to delete configurations"),
    Endpoint::post("/ui/delete-configs", WRITE, handler!(configs::acts::delete))
        .named("ui_configs_delete", "Deletes configurations"),
    Endpoint::get("/ui/export-configs", READ, handler!(configs::transfer::export))
        .named("ui_configs_export", "Returns configurations as a zip file")
        .lists_many(),
    Endpoint::get("/ui/import-configs", WRITE, handler!(configs::transfer::ask_import))
        .named("ui_configs_import_ask", "Shows the form for an import"),
    Endpoint::post("/ui/import-configs", WRITE, handler!(configs::transfer::import))
        .named("ui_configs_import", "Previews or imports a file with configurations")
        .reads(BodyKind::FormOrFile)
        .body_up_to(UPLOAD_BYTES_MAX)
        .within(IMPORT_WAIT),
    Endpoint::get("/ui/clone-configs", WRITE, handler!(configs::transfer::ask_clone))
        .named("ui_configs_clone_ask", "Shows the form for a clone"),
    Endpoint::post("/ui/clone-configs", WRITE, handler!(configs::transfer::clone))
        .named("ui_configs_clone", "Previews or clones configurations")
        .within(IMPORT_WAIT),
    Endpoint::get("/ui/map", READ, handler!(map::show))
        .named("ui_map", "Shows which services use each other")
        .within(READ_WITHIN),
    Endpoint::get("/ui/traces", ADMIN_READ, handler!(traces::list))
        .named("ui_traces", "Searches traces")
        .within(READ_WITHIN),
    Endpoint::get("/ui/trace", ADMIN_READ, handler!(traces::show))
        .named("ui_trace", "Shows a trace")
        .within(READ_WITHIN),
    Endpoint::get("/ui/export-trace", ADMIN_READ, handler!(traces::export))
        .named("ui_trace_export", "Returns a trace as a file")
        .within(READ_WITHIN),
    Endpoint::get("/ui/statistics", ADMIN_READ, handler!(traces::statistics))
        .named("ui_statistics", "Shows rate, errors and durations of requests")
        .within(READ_WITHIN),
    Endpoint::get("/ui/nodes", ADMIN_READ, handler!(nodes::show))
        .named("ui_nodes", "Shows the members of the cluster")
        .while_behind(),
    Endpoint::get("/ui/compare", ADMIN_READ, handler!(compare::show))
        .named("ui_compare", "Shows which instances the members list differently"),
    Endpoint::get("/ui/leader", ADMIN_WRITE, handler!(nodes::ask_leader))
        .named("ui_leader_ask", "Asks whether to transfer the leadership"),
    Endpoint::post("/ui/leader", ADMIN_WRITE, handler!(nodes::make_leader))
        .named("ui_leader", "Transfers the leadership"),
    Endpoint::get("/ui/add-node", ADMIN_WRITE, handler!(nodes::ask_add))
        .named("ui_node_add_ask", "Shows the form for a new member"),
    Endpoint::post("/ui/add-node", ADMIN_WRITE, handler!(nodes::add))
        .named("ui_node_add", "Adds a member to the cluster")
        .within(MEMBER_CHANGE_WAIT),
    Endpoint::get("/ui/remove-node", ADMIN_WRITE, handler!(nodes::ask_remove))
        .named("ui_node_remove_ask", "Asks whether to remove a member"),
    Endpoint::post("/ui/remove-node", ADMIN_WRITE, handler!(nodes::remove))
        .named("ui_node_remove", "Removes a member from the cluster")
        .within(MEMBER_CHANGE_WAIT),
    Endpoint::get("/ui/migration", ADMIN_READ, handler!(migration::show))
        .named("ui_migration", "Shows how far the migration from Nacos or Eureka is")
        .within(Duration::from_secs(30)),
    Endpoint::get("/ui/switches", ADMIN_READ, handler!(switches::show))
        .named("ui_switches", "Shows the switches of the cluster"),
    Endpoint::get("/ui/switch", ADMIN_WRITE, handler!(switches::ask))
        .named("ui_switch_ask", "Shows the form for the value of a switch"),
    Endpoint::post("/ui/switch", ADMIN_WRITE, handler!(switches::save)).named("ui_switch", "Sets a switch"),
    Endpoint::get("/ui/access", ADMIN_READ, handler!(access::show))
        .named("ui_access", "Shows users, roles, clients and events"),
    Endpoint::get("/ui/account", ADMIN_READ, handler!(access::ask))
        .named("ui_account_ask", "Shows the form for a user, a role or a client"),
    Endpoint::post("/ui/account", ADMIN_WRITE, handler!(access::save))
        .named("ui_account", "Changes a user, a role or a client")
        .within(HASHING),
    Endpoint::get("/ui/delete-account", ADMIN_WRITE, handler!(access::ask_delete)).named(
        "ui_account_delete_ask",
        "Asks whether to delete a user, a role or a client",
    ),
    Endpoint::post("/ui/delete-account", ADMIN_WRITE, handler!(access::delete))
        .named("ui_account_delete", "Deletes a user, a role or a client"),
    Endpoint::get("/ui/client-secret", ADMIN_WRITE, handler!(secrets::ask_secret)).named(
        "ui_client_secret_ask",
        "Asks whether an OAuth2 client gets a new secret",
    ),
    Endpoint::post("/ui/client-secret", ADMIN_WRITE, handler!(secrets::make_secret))
        .named("ui_client_secret", "Makes a new secret for an OAuth2 client"),
    Endpoint::get("/ui/end-tokens", ADMIN_WRITE, handler!(tokens::ask)).named(
        "ui_tokens_end_ask",
        "Asks whether to end the tokens of an OAuth2 client",
    ),
    Endpoint::post("/ui/end-tokens", ADMIN_WRITE, handler!(tokens::end)).named(
        "ui_tokens_end",
        "Ends the tokens that an OAuth2 client has from a user or for itself",
    ),
    Endpoint::get("/ui/signing-keys", ADMIN_WRITE, handler!(secrets::ask_keys))
        .named("ui_signing_keys_ask", "Asks whether new keys sign all tokens"),
    Endpoint::post("/ui/signing-keys", ADMIN_WRITE, handler!(secrets::make_keys))
        .named("ui_signing_keys", "Lets new keys sign all tokens"),
    Endpoint::get("/ui/sign-in", PUBLIC, handler!(session::show_sign_in))
        .named("ui_sign_in_page", "Shows the form to sign in")
        .while_behind(),
    Endpoint::post("/ui/sign-in", PUBLIC, handler!(session::sign_in))
        .named("ui_sign_in", "Signs a person in")
        .while_behind()
        .within(HASHING),
    Endpoint::get("/ui/sign-in-with", PUBLIC, handler!(provider::begin))
        .named("ui_sign_in_with", "Sends a person to an identity provider")
        .while_behind()
        .within(provider::PROVIDER_WAIT),
    Endpoint::get("/ui/sign-in-callback", PUBLIC, handler!(provider::finish))
        .named(
            "ui_sign_in_callback",
            "Signs a person in who comes from an identity provider",
        )
        .while_behind()
        .within(provider::PROVIDER_WAIT),
    Endpoint::post("/ui/sign-out", PUBLIC, handler!(session::sign_out))
        .named("ui_sign_out", "Signs a person out")
        .while_behind(),
    Endpoint::get("/ui/password", AUTHENTICATED, handler!(session::ask_password))
        .named("ui_password_ask", "Shows the form for a new password of the visitor"),
    Endpoint::post("/ui/password", AUTHENTICATED, handler!(session::save_password))
        .named("ui_password", "Changes the password of the visitor")
        .within(HASHING),
    Endpoint::post("/ui/options", PUBLIC, handler!(session::set_options))
        .named("ui_options", "Keeps language and theme")
        .while_behind(),
    Endpoint::get(STYLE_PATH, PUBLIC, Always(|_, headers| asset(&STYLE, headers)))
        .named("ui_style", "Returns the style sheet"),
    Endpoint::get(SCRIPT_PATH, PUBLIC, Always(|_, headers| asset(&SCRIPT, headers)))
        .named("ui_script", "Returns the script"),
    Endpoint::get(EDITOR_PATH, PUBLIC, Always(|_, headers| asset(&EDITOR, headers)))
        .named("ui_editor", "Returns the editor"),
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
