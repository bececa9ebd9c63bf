//! The routes of the pages in this folder, with their permissions.

use super::{compare, handlers};
use crate::request::state::Console;
use muster_http::endpoint::{ADMIN_READ, ADMIN_WRITE, Endpoint};
use muster_http::routes::Routes;
use muster_operations::members::MEMBER_CHANGE_WAIT;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/nodes", ADMIN_READ, handlers::show)
                .named("ui_nodes", "Shows the members of the cluster")
                .while_behind(),
        )
        .route(
            Endpoint::get("/ui/compare", ADMIN_READ, compare::show)
                .named("ui_compare", "Shows which instances the members list differently"),
        )
        .route(
            Endpoint::get("/ui/leader", ADMIN_WRITE, handlers::ask_leader)
                .named("ui_leader_ask", "Asks whether to transfer the leadership"),
        )
        .route(
            Endpoint::post("/ui/leader", ADMIN_WRITE, handlers::make_leader)
                .named("ui_leader", "Transfers the leadership"),
        )
        .route(
            Endpoint::get("/ui/add-node", ADMIN_WRITE, handlers::ask_add)
                .named("ui_node_add_ask", "Shows the form for a new member"),
        )
        .route(
            Endpoint::post("/ui/add-node", ADMIN_WRITE, handlers::add)
                .named("ui_node_add", "Adds a member to the cluster")
                .within(MEMBER_CHANGE_WAIT),
        )
        .route(
            Endpoint::get("/ui/remove-node", ADMIN_WRITE, handlers::ask_remove)
                .named("ui_node_remove_ask", "Asks whether to remove a member"),
        )
        .route(
            Endpoint::post("/ui/remove-node", ADMIN_WRITE, handlers::remove)
                .named("ui_node_remove", "Removes a member from the cluster")
                .within(MEMBER_CHANGE_WAIT),
        )
}
