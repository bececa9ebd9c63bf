//! The name of what has changed.

use crate::html::format::wrappable;
use crate::request::key::service_link;
use maud::{Html, html};
use muster_model::{GroupName, ServiceKey};

pub(super) fn service_name(service: &ServiceKey) -> Html {
    html! { a href=(service_link(service)) { (wrappable(service.name().as_str())) } (group_beside(service.group())) }
}

/// Tells equal names in two groups apart.
pub(super) fn group_beside(group: &GroupName) -> Html {
    html! { @if *group != GroupName::default_group() { " " small { (wrappable(group.as_str())) } } }
}
