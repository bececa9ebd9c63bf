//! The routes of the pages in this folder, with their permissions.

use super::{acts, compare, editor, list, one, transfer};
use muster_http::endpoint::{BodyKind, Endpoint, READ, WRITE, handler};
use std::time::Duration;

/// A content of 2 MiB with each byte percent-encoded, and the other fields.
const EDITOR_BYTES_MAX: usize = 7 << 20;
const UPLOAD_BYTES_MAX: usize = 16 << 20;
const IMPORT_WAIT: Duration = Duration::from_secs(60);

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/configs", READ, handler!(list::show))
        .named("ui_configs", "Shows the configurations of a namespace")
        .lists_many(),
    Endpoint::get("/ui/config", READ, handler!(one::show)).named("ui_config", "Shows a configuration"),
    Endpoint::get("/ui/edit-config", WRITE, handler!(editor::show))
        .named("ui_config_edit", "Shows the editor for a configuration"),
    Endpoint::post("/ui/edit-config", WRITE, handler!(editor::send))
        .named("ui_config_publish", "Reviews or publishes a configuration")
        .body_up_to(EDITOR_BYTES_MAX),
    Endpoint::get("/ui/config-diff", READ, handler!(compare::versions))
        .named("ui_config_diff", "Compares two versions of a configuration"),
    Endpoint::get("/ui/compare-configs", READ, handler!(compare::of_namespaces))
        .named("ui_configs_compare", "Compares the configurations of two namespaces")
        .lists_many(),
    Endpoint::get("/ui/config-act", WRITE, handler!(acts::ask)).named(
        "ui_config_act_ask",
        "Asks whether to roll back, or to change a gray release",
    ),
    Endpoint::post("/ui/config-act", WRITE, handler!(acts::answer))
        .named("ui_config_act", "Rolls back, or changes a gray release"),
    Endpoint::get("/ui/delete-configs", WRITE, handler!(acts::ask_delete))
        .named("ui_configs_delete_ask", "Asks whether to delete configurations"),
    Endpoint::post("/ui/delete-configs", WRITE, handler!(acts::delete))
        .named("ui_configs_delete", "Deletes configurations"),
    Endpoint::get("/ui/export-configs", READ, handler!(transfer::export))
        .named("ui_configs_export", "Returns configurations as a zip file")
        .lists_many(),
    Endpoint::get("/ui/import-configs", WRITE, handler!(transfer::ask_import))
        .named("ui_configs_import_ask", "Shows the form for an import"),
    Endpoint::post("/ui/import-configs", WRITE, handler!(transfer::import))
        .named("ui_configs_import", "Previews or imports a file with configurations")
        .reads(BodyKind::FormOrFile)
        .body_up_to(UPLOAD_BYTES_MAX)
        .within(IMPORT_WAIT),
    Endpoint::get("/ui/clone-configs", WRITE, handler!(transfer::ask_clone))
        .named("ui_configs_clone_ask", "Shows the form for a clone"),
    Endpoint::post("/ui/clone-configs", WRITE, handler!(transfer::clone))
        .named("ui_configs_clone", "Previews or clones configurations")
        .within(IMPORT_WAIT),
];
