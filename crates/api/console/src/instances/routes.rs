//! The routes of the pages in this folder, with their permissions.

use super::{address, drain, many, one, undo, why};
use muster_http::endpoint::{Endpoint, READ, WRITE, handler};

pub(crate) static ENDPOINTS: &[Endpoint] = &[
    Endpoint::get("/ui/instance", WRITE, handler!(one::ask))
        .named("ui_instance_ask", "Asks whether to change an instance"),
    Endpoint::post("/ui/instance", WRITE, handler!(one::act)).named("ui_instance", "Changes an instance"),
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
    Endpoint::get("/ui/why", READ, handler!(why::show))
        .named("ui_why", "Shows whether clients use an instance, and why"),
];
