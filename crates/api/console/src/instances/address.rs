//! What is registered at a host, and what the host subscribes to.

use crate::html::format::wrappable;
use crate::html::format::{link, or_dash};
use crate::html::frame::{Frame, Section};
use crate::html::icons::icon;
use crate::html::number::grouped;
use crate::html::{Texts, bars};
use crate::map::subscriptions::Subscriptions;
use crate::request::frame::frame;
use crate::request::key::{group_note, link_about, service_link};
use crate::request::visit::{Visit, may, page};
use crate::service::handlers::instance_row;
use crate::service::instance_row::{InstanceRow, PAIRS_SHOWN, folded_columns, pairs};
use crate::service::target::{BatchAction, Target};
use maud::{Html, html};
use muster_http::endpoint::{READ, WRITE};
use muster_http::failure::Failure;
use muster_http::reply::Reply;
use muster_model::{Resource, ServiceKey};
use muster_operations::selection::{FOUND_MAX, at_host};
use muster_operations::subscribers::Query;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The most namespaces whose subscribers are searched. All members are asked about each.
const NAMESPACES_MAX: usize = 50;

#[derive(Deserialize, JsonSchema)]
struct HostForm {
    host: String,
}

/// Selects the subscribers at a host, in each namespace. There are none at `host:port`, because subscribers have ports of their own.
fn queries(call: &Visit, host: &str) -> Result<Vec<Query>, Failure> {
    let Ok(ip) = host.parse::<IpAddr>() else {
        return Ok(Vec::new());
    };
    let namespaces = call.naming.namespaces(&call.context)?.into_iter();
    let queries = namespaces.map(|(namespace, _)| Query::at_host(&namespace, ip));
    Ok(queries.take(NAMESPACES_MAX).collect())
}

pub(super) async fn show(call: Visit) -> Result<Reply, Failure> {
    call.naming.check_read(&call.context, Resource::Anything)?;
    let host = &*call.form.parse::<HostForm>()?.host;
    let (listings, source) = (&call.server.listings, call.context.source);
    let queries = listings.in_turn(source, || queries(&call, host)).await??;
    let has_all_namespaces = queries.len() < NAMESPACES_MAX;
    let mut subscribers = Subscriptions::of_peers(&call, queries).await?;
    let answer = || {
        let may_read = |service: &ServiceKey| may(&call, READ, Resource::Service(service));
        let subscriptions: BTreeSet<(ServiceKey, String)> = subscribers
            .with_local(&call)
            .iter()
            .filter(|(key, _)| may_read(&key.service))
            .map(|(key, info)| (key.service.clone(), info.app.to_string()))
            .collect();
        let found = at_host(&call.naming, &call.context, host)?;
        let mut instances = Vec::new();
        for (service, instance) in &found {
            let list = call.naming.snapshot(&call.context, service)?;
            instances.push((service.clone(), instance_row(list.entry(instance))));
        }
        let view = AddressPage {
            host: host.to_owned(),
            is_cut: found.len() == FOUND_MAX,
            may_write: found
                .iter()
                .all(|(service, _)| may(&call, WRITE, Resource::Service(service))),
            instances,
            more_subscriptions: subscriptions.len().saturating_sub(FOUND_MAX),
            subscriptions: subscriptions.into_iter().take(FOUND_MAX).collect(),
            is_complete: has_all_namespaces && subscribers.is_complete,
        };
        Ok(page(view.render(&frame(&call, Some(Section::Services)))))
    };
    listings.run(source, answer).await
}

/// The instances at a host, or at `host:port`.
#[derive(Clone, Debug)]
pub(crate) struct AddressPage {
    pub host: String,
    pub instances: Vec<(ServiceKey, InstanceRow)>,
    /// Whether there are more.
    pub is_cut: bool,
    /// Whether the visitor may change all of them.
    pub may_write: bool,
    /// The services that the host subscribes to, each with the application that does.
    pub subscriptions: Vec<(ServiceKey, String)>,
    /// How many further subscriptions there are.
    pub more_subscriptions: usize,
    /// Whether the subscribers of all members are known.
    pub is_complete: bool,
}

impl AddressPage {
    pub(crate) fn render(&self, frame: &Frame) -> Html {
        frame.around(&self.host, &self.content(frame))
    }

    fn content(&self, frame: &Frame) -> Html {
        let texts = frame.texts();
        let listening = link("listening", &[("ns", &frame.namespace), ("q", &self.host)]);
        html! {
            p.path { a href=(frame.link("services")) { (texts.services()) } }
            div.head {
                h1.long { (self.host) }
                @if self.may_write && !self.instances.is_empty() {
                    form.acts action="instances" {
                        (Target::AtHost(self.host.clone()).fields())
                        @for act in [BatchAction::Disable, BatchAction::Enable] {
                            button name="act" value=(act.as_str()) { (act.ask(texts)) }
                        }
                    }
                }
            }
            p.sum.dim { (texts.address_is()) a href=(listening) { (texts.listening_of(&self.host)) } }
            @if self.is_cut { p.note.warn { (texts.address_is_cut()) } }
            div.card.first {
                @if self.instances.is_empty() { div.none { h2 { (texts.no_instances()) } } } @else {
                    table.fit {
                        thead { tr {
                            th.state scope="col" { (texts.state()) }
                            th scope="col" { (texts.service()) }
                            th.mid scope="col" { (texts.namespace()) }
                            th scope="col" { (texts.address()) }
                            th.num.mid scope="col" { (texts.weight()) }
                            th.wide.meta scope="col" { (texts.metadata()) }
                        } }
                        tbody #rows { @for (service, row) in &self.instances { (instance(texts, service, row)) } }
                    }
                }
            }
            @if !self.is_complete { p.note.warn { (texts.subscribers_missing()) } }
            @if !self.subscriptions.is_empty() { (self.subscriptions(texts)) }
        }
    }

    fn subscriptions(&self, texts: Texts) -> Html {
        html! {
            h2.part { (texts.subscribes_to()) }
            div.card { table.fit {
                thead { tr {
                    th scope="col" { (texts.service()) }
                    th.mid scope="col" { (texts.namespace()) }
                    th scope="col" { (texts.application()) }
                } }
                tbody { @for (service, application) in &self.subscriptions {
                    tr {
                        th scope="row" { a.name href=(service_link(service)) { (wrappable(service.name().as_str())) } (group_note(service)) }
                        td.mid { (service.namespace().as_str()) }
                        td { (or_dash(texts, application)) }
                    }
                } }
            } }
            @if self.more_subscriptions > 0 { p.centre.dim { (texts.left_out(&grouped(self.more_subscriptions))) } }
        }
    }
}

fn instance(texts: Texts, service: &ServiceKey, row: &InstanceRow) -> Html {
    let (tone, shape, word) = row.state(texts);

    html! {
        tr id=(bars::short_id('a', &(service, &row.address, row.kind))) .is-off[!row.enabled || row.withheld.is_some()] {
            td.state.(tone) { (icon(shape, 14)) i { (word) } }
            th scope="row" { a.name href=(service_link(service)) { (wrappable(service.name().as_str())) } (group_note(service)) (folded_columns(texts, row)) }
            td.mid { (service.namespace()) }
            td.address { a href=(link_about("why", service, &[("address", &row.address)])) { (row.address) } }
            td.num.mid { (row.weight) }
            td.wide.meta { (pairs(&row.metadata, PAIRS_SHOWN)) }
        }
    }
}
