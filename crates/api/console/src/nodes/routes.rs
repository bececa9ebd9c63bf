//! The routes of the pages in this folder, with their permissions.

use super::{compare, handlers};
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint, handler};
use muster_operations::members::MEMBER_CHANGE_WAIT;

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/nodes", ADMIN_READ, handler!(handlers::show))
        .named("ui_nodes", "Shows the members of the cluster")
        .while_behind(),
    Endpoint::get("/ui/compare", ADMIN_READ, handler!(compare::show))
        .named("ui_compare", "Shows which instances the members list differently"),
    Endpoint::get("/ui/leader", ADMIN_WRITE, handler!(handlers::ask_leader))
        .named("ui_leader_ask", "Asks whether to transfer the leadership"),
    Endpoint::post("/ui/leader", ADMIN_WRITE, handler!(handlers::make_leader))
        .named("ui_leader", "Transfers the leadership"),
    Endpoint::get("/ui/add-node", ADMIN_WRITE, handler!(handlers::ask_add))
        .named("ui_node_add_ask", "Shows the form for a new member"),
    Endpoint::post("/ui/add-node", ADMIN_WRITE, handler!(handlers::add))
        .named("ui_node_add", "Adds a member to the cluster")
        .within(MEMBER_CHANGE_WAIT),
    Endpoint::get("/ui/remove-node", ADMIN_WRITE, handler!(handlers::ask_remove))
        .named("ui_node_remove_ask", "Asks whether to remove a member"),
    Endpoint::post("/ui/remove-node", ADMIN_WRITE, handler!(handlers::remove))
        .named("ui_node_remove", "Removes a member from the cluster")
        .within(MEMBER_CHANGE_WAIT),
];
