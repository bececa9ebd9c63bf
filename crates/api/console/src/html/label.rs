//! The name and the colour that tell the console of one cluster from that of another.

use super::Texts;
use maud::{Html, html};

/// How the console names its cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterLabel {
    pub name: Option<String>,
    /// One of [`ClusterLabel::COLOURS`].
    pub colour: String,
}

impl ClusterLabel {
    /// The style sheet has a rule for each, because the security policy allows no styles in pages.
    pub const COLOURS: [&str; 7] = ["gray", "red", "orange", "yellow", "green", "blue", "purple"];

    pub(crate) fn badge(&self) -> Html {
        html! { @if let Some(name) = &self.name { b.cluster-name data-colour=(self.colour) { (name) } } }
    }

    /// The line that says which cluster a confirmation changes.
    pub(crate) fn in_confirmation(&self, texts: Texts) -> Html {
        html! { @if self.name.is_some() { div.changed-cluster { (texts.cluster()) " " (self.badge()) } } }
    }

    /// The name stands first, because a tab shows only the start of its title.
    pub(crate) fn title(&self, of_page: &str) -> String {
        match &self.name {
            Some(name) => format!("{name} · {of_page}"),
            None => of_page.to_owned(),
        }
    }
}
