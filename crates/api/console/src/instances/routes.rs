//! The routes of the pages in this folder, with their permissions.

use super::{address, drain, many, one, register, undo, why};
use crate::request::state::Console;
use muster_http::endpoint::{Endpoint, READ, WRITE};
use muster_http::routes::Routes;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new()
        .route(
            Endpoint::get("/ui/instance", WRITE, one::ask)
                .named("ui_instance_ask", "Asks whether to change an instance"),
        )
        .route(Endpoint::post("/ui/instance", WRITE, one::act).named("ui_instance", "Changes an instance"))
        .route(
            Endpoint::get("/ui/instances", WRITE, many::ask)
                .named("ui_instances_ask", "Asks whether to change several instances"),
        )
        .route(Endpoint::post("/ui/instances", WRITE, many::act).named("ui_instances", "Changes several instances"))
        .route(Endpoint::get("/ui/new-instance", WRITE, register::ask).named(
            "ui_instance_register_ask",
            "Shows the form for a new persistent instance",
        ))
        .route(Endpoint::post("/ui/new-instance", WRITE, register::act).named(
            "ui_instance_register",
            "Registers a persistent instance, and sets its health check",
        ))
        .route(Endpoint::post("/ui/undo", WRITE, undo::undo).named(
            "ui_undo",
            "Takes back the visitor's latest change of a service's instances",
        ))
        .route(Endpoint::get("/ui/drain", WRITE, drain::show).named(
            "ui_drain",
            "Shows whether disabled instances can be stopped, or who may still use them",
        ))
        .route(Endpoint::get("/ui/address", READ, address::show).named("ui_address", "Shows the instances at a host"))
        .route(
            Endpoint::get("/ui/why", READ, why::show).named("ui_why", "Shows whether clients use an instance, and why"),
        )
}
