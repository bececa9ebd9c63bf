//! The fields that many pages have. A field that only one page has is declared beside its handler.

use schemars::JsonSchema;
use serde::Deserialize;

/// No list has more pages, and the number of a row on it cannot overflow.
const PAGE_MAX: usize = 1_000_000;

/// The address of a list.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct ListForm {
    /// The search.
    pub q: String,
    pub tab: String,
    page: usize,
}

impl ListForm {
    /// The number of the page, from 1.
    pub(crate) fn page(&self) -> usize {
        self.page.clamp(1, PAGE_MAX)
    }
}

/// What a visitor sends with a change that it has confirmed.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Confirmation {
    /// The state that the visitor has seen. If it has changed since then, the question comes again.
    pub basis: Option<String>,
    /// The name that the visitor has typed.
    pub confirm: String,
}

/// Names what a page is about.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct IdForm {
    pub id: String,
}

/// The same by a name.
#[derive(Deserialize, JsonSchema)]
pub(crate) struct NameForm {
    pub name: String,
}
