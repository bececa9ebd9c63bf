//! Shows each other site, its delay, and which services have failed over to it.

use crate::html::Texts;
use crate::html::format::time_ago;
use crate::html::frame::Section;
use crate::html::number::grouped;
use crate::request::frame::frame;
use crate::request::state::Console;
use crate::request::visit::{Visit, page};
use hyper::StatusCode;
use maud::{Html, html};
use muster_admin_model::sites::SiteStatus;
use muster_http::code::Code;
use muster_http::endpoint::{ADMIN_READ, Endpoint};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_http::routes::Routes;
use muster_model::HasKind;

pub(crate) fn routes() -> Routes<Console> {
    Routes::new().route(Endpoint::get("/ui/sites", ADMIN_READ, show).named("ui_sites", "Shows the other sites"))
}

async fn show(call: Visit) -> Result<Reply, Failure> {
    let sites = call.sites.status_for(&call.context).await;
    let sites = sites.map_err(|error| Failure::of_kind(StatusCode::CONFLICT, Code::Server, error.to_message()))?;
    let frame = frame(&call, Some(Section::Nodes));
    let texts = frame.texts();
    let content = html! {
        p.path { a href="nodes" { (texts.nodes()) } }
        div.head { h1 { (texts.sites()) } }
        @for one in &sites { (site(texts, one)) }
        @if sites.is_empty() {
            h2.part { (texts.no_sites()) }
            p { (texts.no_sites_is()) " " code { "muster site add NAME --from HOST:8848" } }
        }
    };
    Ok(page(frame.live(texts.sites(), &content)))
}

fn site(texts: Texts, site: &SiteStatus) -> Html {
    let configs = &site.configs;
    html! {
        h2.part { (site.name) }
        p.sum.dim.long { (site.servers.join(", ")) }
        @if let Some(error) = &site.error { p.note.ill.long { (texts.status_of(error)) } }
        dl.card.figures.first {
            @if site.is_connected {
                div { dt { (texts.state()) } dd.well { (texts.site_connected()) } }
                div { dt { (texts.link_delay()) } dd { (grouped(site.delay_ms as usize)) " ms" } }
            } @else {
                div { dt { (texts.state()) } dd.ill { (texts.site_unread()) } }
                @if let Some(ms) = site.silent_ms { div { dt { (texts.site_silence()) } dd { (time_ago(texts, ms / 1_000)) } } }
            }
            div { dt { (texts.instances()) } dd { (grouped(site.instances)) } }
            div { dt { (texts.services_using_site()) } dd { (grouped(site.used)) } }
            div { dt { (texts.followed_configs()) } dd { (grouped(configs.count)) } }
        }
        @if site.used > 0 {
            p.first { b { (texts.services_using_site()) } }
            ul.card.facts.first { @for service in &site.used_by { li {
                b.long { (service.name) }
                @if service.has_failed_over { span.warn { (texts.failed_over()) } } @else { span { (texts.uses_its_instances()) } }
            } } }
        }
        @if !configs.patterns.is_empty() {
            p.first { b { (texts.followed_configs()) } " " code.long { (configs.patterns.join(", ")) } }
        }
        @if let Some(error) = &configs.error { p.note.ill.long { (texts.status_of(error)) } }
        @if configs.differing > 0 {
            p.note.warn { (texts.site_differences(configs.differing)) " " code { "muster site follow " (site.name) " PATTERN" } }
            ul.card.facts.first { @for held in &configs.differences { li {
                b.long { (held.name) } span.warn.long { (texts.status_of(&held.reason)) }
            } } }
        }
    }
}
