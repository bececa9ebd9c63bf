//! What is registered at a host, and what the host subscribes to, in all namespaces.

use crate::format::or_dash;
use crate::icons::icon;
use crate::number::grouped;
use crate::page::Frame;
use crate::service::{InstanceRow, PAIRS_SHOWN, folded_columns, pairs, state_of};
use crate::services::link_about;
use crate::target::{ManyAct, Target, names, page_of};
use crate::{Texts, bars};
use maud::{Markup, html};
use muster_model::{GroupName, NamespaceId, ServiceKey};

/// The instances at a host, or at `host:port`.
#[derive(Clone, Debug)]
pub struct AddressPage {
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
    pub fn render(&self, frame: &Frame) -> Markup {
        let texts = frame.texts();
        frame.around(&self.host, &self.content(texts))
    }

    fn content(&self, texts: Texts) -> Markup {
        html! {
            p.path { a href="services" { (texts.services()) } }
            div.head {
                h1.long { (self.host) }
                @if self.may_write && !self.instances.is_empty() {
                    form.acts action="instances" {
                        (Target::AtHost(self.host.clone()).fields())
                        @for act in [ManyAct::Disable, ManyAct::Enable] {
                            button name="act" value=(act.as_str()) { (act.ask(texts)) }
                        }
                    }
                }
            }
            p.sum.dim { (texts.address_is()) }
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

    fn subscriptions(&self, texts: Texts) -> Markup {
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
                        th scope="row" { a.name href=(page_of(service)) { (service.name().as_str()) } (group(service)) }
                        td.mid { (service.namespace().as_str()) }
                        td { (or_dash(texts, application)) }
                    }
                } }
            } }
            @if self.more_subscriptions > 0 { p.centre.dim { (texts.left_out(&grouped(self.more_subscriptions))) } }
        }
    }
}

fn instance(texts: Texts, service: &ServiceKey, row: &InstanceRow) -> Markup {
    let (tone, shape, word) = state_of(texts, row.healthy, row.enabled);
    let names = names(service);
    html! {
        tr id=(bars::short_id('a', &(names, &row.address, row.kind))) .is-off[!row.enabled] {
            td.state.(tone) { (icon(shape, 14)) i { (word) } }
            th scope="row" { a.name href=(page_of(service)) { (names[2]) } (group(service)) (folded_columns(texts, row)) }
            td.mid { (names[0]) }
            td.address { a href=(link_about("why", names, &[("address", &row.address)])) { (row.address) } }
            td.num.mid { (row.weight) }
            td.wide.meta { (pairs(&row.metadata, PAIRS_SHOWN)) }
        }
    }
}

/// The group of a service, unless it is the usual one.
pub(crate) fn group(service: &ServiceKey) -> Markup {
    html! { @if *service.group() != GroupName::default_group() { small { (service.group().as_str()) } } }
}

/// The namespace of a service, unless it is the usual one.
pub(crate) fn namespace(service: &ServiceKey) -> Markup {
    html! { @if *service.namespace() != NamespaceId::public() { " " small { (service.namespace().as_str()) } } }
}
