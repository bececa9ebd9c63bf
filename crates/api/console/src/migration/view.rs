//! The page that shows how far the migration from Nacos or Eureka is.

use crate::html::Texts;
use crate::html::frame::Frame;
use crate::html::icons::icon;
use crate::html::number::grouped;
use maud::{Html, html};
use muster_admin_model::migration::{
    Agreement, EurekaPeer, MigrationClient, MigrationReport, Missing, MissingKind, NacosLink,
};
use std::collections::BTreeMap;

/// The most rows of a table. Those that need a look come first.
const ROWS_MAX: usize = 200;

pub(crate) fn render(report: &MigrationReport, frame: &Frame) -> Html {
    let (texts, status) = (frame.texts(), &report.status);
    let content = html! {
        p.path { a href="nodes" { (texts.nodes()) } }
        div.head { h1 { (texts.migration()) } }
        @if let Some(link) = &status.nacos { (nacos(texts, link, report)) }
        @if !status.eureka.is_empty() { (eureka(texts, &status.eureka)) }
        @if status.nacos.is_none() && status.eureka.is_empty() {
            h2.part { (texts.no_migration()) }
            p { (texts.no_migration_is()) " " code { "muster migrate plan --from HOST:8848" } }
        }
    };
    frame.live(texts.migration(), &content)
}

fn missing(texts: Texts, missing: &Missing) -> String {
    let what = match missing.kind {
        MissingKind::Unreachable => return texts.nacos_unreachable().to_owned(),
        MissingKind::Unread => texts.missing_unread(),
        MissingKind::Instances => texts.missing_instances(),
        MissingKind::Clients => texts.missing_clients(),
        MissingKind::UnknownClients => texts.missing_servers(),
        MissingKind::Services => texts.missing_services(),
        MissingKind::Configs => texts.missing_configs(),
    };
    format!("{what}: {}", grouped(missing.count))
}

fn state(texts: Texts, state: Agreement) -> Html {
    match state {
        Agreement::Differs => cell("ill", "down", texts.link_differs()),
        Agreement::Unread => cell("off", "empty", texts.link_unread()),
        Agreement::Copying => cell("warn", "degraded", texts.link_copying()),
        Agreement::Equal => cell("well", "healthy", texts.link_equal()),
    }
}

fn cell(tone: &str, shape: &'static str, word: &str) -> Html {
    html! { td.state.(tone) { (icon(shape, 14)) i { (word) } } }
}

fn named(texts: Texts, name: &str, note: Option<&String>) -> Html {
    html! {
        b.long { (name) }
        @if let Some(note) = note { p.reason.dim.long { (texts.status_of(note)) } }
    }
}

fn further(texts: Texts, rows: usize) -> Html {
    html! { @if rows > ROWS_MAX { p.sum.dim { (texts.further_rows(rows - ROWS_MAX)) } } }
}

fn nacos(texts: Texts, link: &NacosLink, report: &MigrationReport) -> Html {
    let at_nacos: usize = link.services.iter().map(|service| service.at_nacos).sum();
    let at_muster: usize = link.services.iter().map(|service| service.at_muster).sum();
    html! {
        p.sum.dim { (texts.linked_with(&link.version, &link.servers.join(", "), link.member)) }
        @if let Some(error) = &link.error { p.note.ill { (texts.status_of(error)) } }
        @if link.missing.is_empty() { p #verdict .note.well { (texts.nacos_is_unneeded()) } }
        @else { div #verdict .note.warn {
            b { (texts.nacos_is_needed()) }
            @for one in &report.missing() { p { (missing(texts, one)) } }
            @for reason in &report.unknown_servers { p.long { (texts.status_of(reason)) } }
            @if report.accounts() > 0 { p { (texts.missing_accounts()) ": " (grouped(report.accounts())) } }
            @if !report.undecided.is_empty() { p { (texts.undecided(report.undecided.len())) } }
        } }
        @if let Some(ms) = report.compared_ms_ago.filter(|_| link.missing.is_empty()) { p.sum.dim { (texts.compared_ago(ms / 1_000)) } }
        @if !report.conflicts.is_empty() { p.note.warn { (texts.link_conflicts(report.conflicts.len())) } }
        @if report.ldap_users > 0 { p.note.warn { (texts.ldap_users(report.ldap_users)) } }
        dl.card.figures {
            div { dt { (texts.instances_at_nacos()) } dd { (grouped(at_nacos)) } }
            div { dt { (texts.instances_at_muster()) } dd { (grouped(at_muster)) } }
            div { dt { (texts.clients_at_nacos()) } dd { (grouped(link.clients_at_nacos.len())) } }
            div { dt { (texts.connections_at_muster()) } dd { (grouped(link.clients_at_muster.len())) } }
            div { dt { (texts.link_delay()) } dd { (grouped(link.delay_ms as usize)) " ms" } }
        }
        @if !link.clients_at_nacos.is_empty() { (clients(texts, &link.clients_at_nacos)) }
        @if !link.services.is_empty() {
            h2.part { (texts.services()) }
            div.card { table.fit {
                thead { tr {
                    th.state scope="col" { (texts.state()) }
                    th scope="col" { (texts.service()) }
                    th.num scope="col" { (texts.instances_at_nacos()) }
                    th.num scope="col" { (texts.instances_at_muster()) }
                    th.num.mid scope="col" { (texts.persistent_instances()) }
                } }
                tbody { @for service in link.services.iter().take(ROWS_MAX) { tr {
                    (state(texts, service.state))
                    th scope="row" { (named(texts, &service.name, service.note.as_ref())) }
                    td.num { (grouped(service.at_nacos)) }
                    td.num { (grouped(service.at_muster)) }
                    td.num.mid { (grouped(service.persistent)) }
                } } }
            } }
            (further(texts, link.services.len()))
        }
        @if !link.configs.is_empty() {
            h2.part { (texts.configs()) }
            div.card { table.fit {
                thead { tr { th.state scope="col" { (texts.state()) } th scope="col" { (texts.config()) } } }
                tbody { @for config in link.configs.iter().take(ROWS_MAX) { tr {
                    (state(texts, config.state))
                    th scope="row" {
                        (named(texts, &config.name, config.note.as_ref()))
                        @if let Some(version) = config.lost_version { p.reason.warn { (texts.lost_version(version)) } }
                    }
                } } }
            } }
            (further(texts, link.configs.len()))
        }
    }
}

fn clients(texts: Texts, clients: &[MigrationClient]) -> Html {
    let mut groups = BTreeMap::<_, usize>::new();
    for client in clients {
        let library = if client.is_connection { &client.library } else { "HTTP" };
        *groups.entry((&client.app, library, &client.host)).or_default() += 1;
    }
    html! {
        h2.part { (texts.clients_at_nacos()) }
        div.card { table.fit {
            thead { tr {
                th scope="col" { (texts.application()) }
                th scope="col" { (texts.client_library()) }
                th scope="col" { (texts.client_hosts()) }
                th.num scope="col" { (texts.client()) }
            } }
            tbody { @for ((app, library, host), count) in groups.iter().take(ROWS_MAX) { tr {
                th scope="row" { b.long { (if app.is_empty() { texts.no_details() } else { app.as_str() }) } }
                td.long { (library) }
                td.long { (host) }
                td.num { (grouped(*count)) }
            } } }
        } }
        (further(texts, groups.len()))
    }
}

fn eureka(texts: Texts, peers: &[EurekaPeer]) -> Html {
    let count =
        |count: Option<usize>| html! { @match count { Some(count) => (grouped(count)), None => (texts.no_details()) } };
    html! {
        h2.part { (texts.eureka_servers()) }
        div.card { table.fit {
            thead { tr {
                th.state scope="col" { (texts.state()) }
                th scope="col" { (texts.address()) }
                th.num scope="col" { (texts.instances_at_eureka()) }
                th.num scope="col" { (texts.instances_at_muster()) }
            } }
            tbody { @for peer in peers { tr {
                @if peer.error.is_some() { (cell("ill", "down", texts.eureka_failed())) }
                @else if peer.is_replaced { (cell("well", "check", texts.eureka_replaced())) }
                @else if peer.received.is_some() { (cell("well", "healthy", texts.link_copying())) }
                @else { (state(texts, Agreement::Unread)) }
                th scope="row" { (named(texts, &peer.url, peer.error.as_ref())) }
                td.num { (count(peer.received)) }
                td.num { (count(peer.sent)) }
            } } }
        } }
    }
}
