//! An instance as a row, and the parts of it that several pages show.

use crate::html::Texts;
use crate::request::key::{key_fields, link_about};
use maud::{Html, html};
use muster_model::{Kind, ServiceKey};
use muster_operations::why::Basis;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct InstanceRow {
    pub address: String,
    pub cluster: String,
    pub weight: f64,
    pub kind: Kind,
    /// The protocol with which it was registered, if that is known.
    pub registered_by: Option<&'static str>,
    /// A copy is changed at its origin.
    pub is_copy: bool,
    /// `None` for a copy from a silent site.
    pub healthy: Option<bool>,
    pub enabled: bool,
    /// Why clients do not get it although it is enabled. The text names its pod.
    pub withheld: Option<String>,
    pub metadata: Vec<(String, String)>,
    /// Who has changed it since its client registered it, and when.
    pub edited: Option<(String, u64)>,
    /// What keeps it listed and healthy. Only the list of a service shows it.
    pub lives_by: Option<Basis>,
    /// When it was registered or edited, or when its health has changed. Only known of ephemeral instances.
    pub changed_ms: Option<u64>,
}

impl InstanceRow {
    /// As [`state_of`].
    pub(crate) fn state(&self, texts: Texts) -> (&'static str, &'static str, &'static str) {
        match self.withheld {
            Some(_) => ("off", "draining", texts.withheld()),
            None => state_of(texts, self.healthy, self.enabled),
        }
    }
}

/// The colour, the icon and the name of the state of an instance.
pub(crate) fn state_of(
    texts: Texts,
    healthy: Option<bool>,
    enabled: bool,
) -> (&'static str, &'static str, &'static str) {
    match (healthy, enabled) {
        (None, _) => ("warn", "degraded", texts.health_unknown()),
        (Some(true), true) => ("well", "healthy", texts.healthy()),
        (Some(true), false) => ("off", "draining", texts.disabled()),
        (Some(false), true) => ("ill", "down", texts.unhealthy()),
        (Some(false), false) => ("ill", "down", texts.unhealthy_disabled()),
    }
}

/// The address of the form that does `act` to an instance.
pub(crate) fn instance_link(service: &ServiceKey, row: &InstanceRow, act: &str) -> String {
    let kind = row.kind.to_string();
    let parameters = [("address", &*row.address), ("kind", &kind), ("act", act)];
    link_about("instance", service, &parameters)
}

/// Hidden fields that name an instance.
pub(crate) fn instance_fields(service: &ServiceKey, address: &str, kind: Kind) -> Html {
    html! {
        (key_fields(service))
        input type="hidden" name="address" value=(address);
        input type="hidden" name="kind" value=(kind);
    }
}

pub(crate) fn kind_of(texts: Texts, kind: Kind) -> &'static str {
    match kind {
        Kind::Ephemeral => texts.ephemeral(),
        Kind::Persistent => texts.persistent(),
    }
}

/// The weight and the metadata of an instance, for screens that have no room for their columns.
pub(crate) fn folded_columns(texts: Texts, row: &InstanceRow) -> Html {
    html! {
        div.folded {
            div.slim { span.dim { (texts.weight()) " " } (row.weight) }
            (pairs(&row.metadata, PAIRS_SHOWN))
        }
    }
}

/// The pairs of metadata that a row shows.
pub(crate) const PAIRS_SHOWN: usize = 3;

/// Longer pairs always unfold: some of Dubbo's have thousands of bytes.
const PAIR_BYTES_SHOWN: usize = 100;

/// Shows the first short pairs, up to `shown`. The others unfold.
pub(crate) fn pairs(pairs: &[(String, String)], shown: usize) -> Html {
    let mut left = shown;
    let is_shown = |(key, value): &&(String, String)| {
        let fits = left > 0 && key.len() + value.len() <= PAIR_BYTES_SHOWN;
        left -= usize::from(fits);
        fits
    };
    let (first, others): (Vec<_>, Vec<_>) = pairs.iter().partition(is_shown);
    let pair = |(key, value): &(String, String)| html! { span.pair { span.dim { (key) "=" } (value) } " " };
    html! {
        @for first in first { (pair(first)) }
        @if !others.is_empty() {
            details { summary { "+" (others.len()) } @for other in others { (pair(other)) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_metadata_unfolds() {
        let held = [
            ("a", "x".repeat(200)),
            ("b", "1".to_owned()),
            ("c", "2".to_owned()),
            ("d", "3".to_owned()),
        ];
        let held = held.map(|(key, value)| (key.to_owned(), value));
        let html = pairs(&held, 2).into_string();
        let (shown, others) = html.split_once("<details><summary>+2</summary>").expect("two others");
        assert!(
            shown.contains("b=") && shown.contains("c=") && others.contains("a=") && others.contains("d="),
            "{html}"
        );
    }
}
