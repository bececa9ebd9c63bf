//! The settings of the web console.

use super::section::section;
use muster_console::ClusterLabel;

const NAME_CHARS_MAX: usize = 64;

section! {
    /// How the [console](../operations/console.md#tell-clusters-apart) shows which cluster it belongs to. Use the same on all nodes.
    ConsoleSettings {
        /// The name in the header, in the title of the tab and in each confirmation, such as `production`. Default: `cluster_name` if
        /// you have set it, or else the address of the console.
        name: Option<String> = None,
        /// The colour of that name and of the header: `gray`, `red`, `orange`, `yellow`, `green`, `blue` or `purple`.
        colour: String = "gray".to_owned(),
    }
}

impl ConsoleSettings {
    pub(super) fn check(&self) -> Option<(&'static str, String)> {
        if let Some(name) = &self.name
            && !(1..=NAME_CHARS_MAX).contains(&name.trim().chars().count())
        {
            return Some(("console.name", format!("must have 1 to {NAME_CHARS_MAX} characters")));
        }
        if !ClusterLabel::COLOURS.contains(&self.colour.as_str()) {
            return Some((
                "console.colour",
                format!("must be one of {}", ClusterLabel::COLOURS.join(", ")),
            ));
        }
        None
    }
}
