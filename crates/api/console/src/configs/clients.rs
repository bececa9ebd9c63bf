//! Shows which clients have the version that they should have.

use super::parts::{link_in, link_to, nothing};
use crate::html::Texts;
use crate::html::format::or_dash;
use crate::html::icons::icon;
use crate::html::number::grouped;
use maud::{Html, html};
use muster_operations::config_listeners::{Delivery, ListenerStatus};

/// The outdated clients that the summary names.
const NAMED_MAX: usize = 5;
const ROWS_MAX: usize = 500;

/// "38 of 40 clients have this version", with the names of the others. `kept` clients lack the last change of the main
/// content, because they get a gray release.
pub(super) fn summary(texts: Texts, delivery: &Delivery, kept: usize) -> Html {
    let (current, total) = (delivery.current(), delivery.clients.len());
    let (tone, shape) = if delivery.is_complete() && kept == 0 {
        ("well", "check")
    } else {
        ("warn", "degraded")
    };
    let has_grays = delivery.clients.iter().any(|client| client.gray.is_some());
    let outdated = delivery.clients.iter().filter(|client| !client.is_current);
    let names: Vec<_> = outdated
        .take(NAMED_MAX)
        .map(|it| format!("{} {}", it.client.app, it.client.address))
        .collect();
    html! {
        @if total == 0 { span.dim { (texts.no_listeners()) } } @else {
            span.badge.(tone) {
                (icon(shape, 14))
                @if has_grays { (texts.clients_are_current(current, total)) } @else { (texts.clients_have(current, total)) }
            }
        }
        @if kept > 0 { span.warn { (texts.clients_keep_gray(kept)) } }
        @if current < total { span { (texts.waiting_for()) " " (names.join(", ")) @if total - current > NAMED_MAX { ", …" } } }
        @for member in delivery.unreachable.keys() { span.warn { (texts.clients_silent(member.0)) } }
    }
}

/// What the rows of a table differ in.
#[derive(Clone, Copy)]
pub(super) enum Subject {
    Address,
    Config,
}

pub(super) fn table(texts: Texts, clients: &[ListenerStatus], subject: Subject) -> Html {
    if clients.is_empty() {
        return nothing(texts.no_listeners());
    }
    html! {
        div.card { table.fit {
            thead { tr {
                th.state scope="col" { (texts.state()) }
                th scope="col" { @match subject { Subject::Address => (texts.address()), Subject::Config => (texts.config()) } }
                th scope="col" { (texts.application()) }
                th.mid scope="col" { (texts.gets()) }
                th.wide scope="col" { "MD5" }
                th.wide scope="col" { (texts.client()) }
                th.num.wide scope="col" { (texts.node()) }
            } }
            tbody { @for row in clients.iter().take(ROWS_MAX) { tr {
                @if row.is_current { td.state.well { (icon("healthy", 14)) i { (texts.has_it()) } } }
                @else { td.state.warn { (icon("degraded", 14)) i { (texts.has_other()) } } }
                @match subject {
                    Subject::Address => th.address scope="row" {
                        a href=(link_in("listening", &row.key.namespace, &[("q", &row.client.address)])) { (row.client.address) }
                    },
                    Subject::Config => th scope="row" {
                        a.name href=(link_to("config", &row.key, &[])) { (row.key.id) } " " small { (row.key.namespace) " / " (row.key.group) }
                    },
                }
                td { (or_dash(texts, &row.client.app)) }
                td.mid { (row.gray.as_deref().unwrap_or(texts.main_version())) }
                td.wide { code { (or_dash(texts, &row.md5)) } }
                td.wide { (or_dash(texts, &row.client.agent)) }
                td.num.wide { (row.member.0) }
            } } }
        } }
        @if clients.len() > ROWS_MAX { p.centre.dim { (texts.left_out(&grouped(clients.len() - ROWS_MAX))) } }
    }
}
