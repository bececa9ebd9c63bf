//! The sections of the console.

use super::Texts;

/// The entries of the navigation.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Section {
    Services,
    Configs,
    Changes,
    Map,
    Traces,
    Nodes,
    Access,
}

impl Section {
    pub(crate) fn page(self) -> &'static str {
        match self {
            Section::Services => "services",
            Section::Configs => "configs",
            Section::Changes => "changes",
            Section::Map => "map",
            Section::Traces => "traces",
            Section::Nodes => "nodes",
            Section::Access => "access",
        }
    }

    /// The section whose list the search at the top of this one searches.
    pub(crate) fn searched(self) -> Section {
        match self {
            Section::Configs | Section::Changes => self,
            _ => Section::Services,
        }
    }

    /// The section that shows another namespace when it is chosen in this one.
    pub(crate) fn listed(self) -> Section {
        if self == Section::Map { self } else { self.searched() }
    }

    /// The key that leads to it, after `g`.
    pub(crate) fn key(self) -> &'static str {
        if self == Section::Configs {
            "f"
        } else {
            &self.page()[..1]
        }
    }

    pub(crate) fn label(self, texts: Texts) -> &'static str {
        match self {
            Section::Services => texts.services(),
            Section::Configs => texts.configs(),
            Section::Changes => texts.changes(),
            Section::Map => texts.map(),
            Section::Traces => texts.traces(),
            Section::Nodes => texts.nodes(),
            Section::Access => texts.access(),
        }
    }
}
