//! The table with the subscribers of a service.

use crate::changes::view::{Delivery, DeliveryRow};
use crate::html::Texts;
use crate::html::format::{age, or_dash};
use maud::{Html, html};

/// A subscriber of a service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct SubscriberRow {
    /// Whether it has the newest list.
    pub push: DeliveryRow,
    /// The client library.
    pub client: String,
    /// The clusters that it asks for. Empty for all.
    pub clusters: String,
    /// Whether these clusters have none of the usable instances.
    pub is_filtered_out: bool,
    /// Whether it gets lists over its gRPC connection. Others get datagrams.
    pub is_connected: bool,
    /// The time of the newest list. 0 if there has been none.
    pub newest_ms: u64,
}

impl SubscriberRow {
    fn render(&self, texts: Texts, now_ms: u64) -> Html {
        let push = &self.push;
        let is_behind = !matches!(push.delivery, Delivery::Confirmed | Delivery::Polled) && self.newest_ms > 0;
        html! {
            tr {
                th.address scope="row" { (push.address) }
                td.mid { (or_dash(texts, &push.application)) }
                td.mid { (or_dash(texts, &self.client)) }
                td.wide { @if self.clusters.is_empty() { span.dim { (texts.all_clusters()) } } @else { (self.clusters) } }
                td.wide { (push.member) " " small { (if self.is_connected { "gRPC" } else { "UDP" }) } }
                td {
                    (push.delivery.render(texts))
                    @if self.is_filtered_out { p.reason.warn { (texts.filter_hides_all()) } }
                    @if is_behind { " " small title=(texts.behind_is()) { (age(texts, self.newest_ms, now_ms)) } }
                }
            }
        }
    }
}

pub(crate) fn table(texts: Texts, rows: &[SubscriberRow], now_ms: u64) -> Html {
    html! {
        table.fit {
            thead { tr {
                th scope="col" { (texts.address()) }
                th.mid scope="col" { (texts.application()) }
                th.mid scope="col" { (texts.client()) }
                th.wide scope="col" { (texts.clusters()) }
                th.wide scope="col" { (texts.node()) }
                th scope="col" { (texts.newest_list()) }
            } }
            tbody { @for row in rows { (row.render(texts, now_ms)) } }
        }
    }
}
