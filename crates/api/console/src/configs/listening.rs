//! The configurations to which the clients at one address listen, in all namespaces.

use super::clients::{self, Subject};
use super::parts::{frame, nothing, page, path};
use crate::html::format::{hidden_fields, search_field};
use crate::request::forms::ListForm;
use crate::request::namespace::listed_namespace;
use crate::request::visit::Visit;
use maud::html;
use muster_http::extract::Params;
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::Resource;
use muster_operations::config_listeners::{Delivery, of_address};
use std::net::{IpAddr, SocketAddr};

/// Reads an IP address as people paste it: also with a port, or with the `ip:` of the search for services.
pub(super) fn ip_in(typed: &str) -> Option<IpAddr> {
    let text = typed.trim().trim_start_matches("ip:");
    let with_port = || Some(text.parse::<SocketAddr>().ok()?.ip());
    text.parse().ok().or_else(with_port)
}

pub(crate) async fn show(call: Visit, Params(query): Params<ListForm>) -> Result<Reply, Failure> {
    call.naming.check_read(&call.context, Resource::AnyConfig(None))?;
    let typed = query.q.trim();
    // Clients report their address as a text, and Java does not shorten IPv6 addresses. So a plain one stays as it is typed.
    let address = match ip_in(typed) {
        Some(ip) if typed.parse::<IpAddr>().is_err() => ip.to_string(),
        _ => typed.to_owned(),
    };
    let mut found = match &*address {
        "" => Delivery::default(),
        address => of_address(&call.operations, &call.naming, &call.configs, &call.context, address).await,
    };
    found
        .clients
        .sort_by(|a, b| (a.is_current, &a.key).cmp(&(b.is_current, &b.key)));

    let frame = frame(&call);
    let texts = frame.texts();
    let content = html! {
        (path(texts, &listed_namespace(&call)?, None))
        div.head {
            h1 { (texts.listening()) }
            form #find .find action="listening" {
                (hidden_fields(&[("ns", &frame.namespace)]))
                (search_field(typed, texts.listener_address(), texts.listener_address()))
                button { (texts.search()) }
            }
        }
        section #list .first {
            @for member in found.unreachable.keys() { p.note.warn { (texts.clients_silent(member.0)) } }
            @if address.is_empty() { (nothing(texts.listening_is())) }
            @else if found.clients.is_empty() { (nothing(texts.listens_to_nothing())) }
            @else { (clients::table(texts, &found.clients, Subject::Config)) }
        }
    };
    Ok(page(frame.around(texts.listening(), &content)))
}
