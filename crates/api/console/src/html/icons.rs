//! Icons. Each page defines them once, and refers to them by name.

use maud::{Html, html};
use muster_model::ServiceState;

/// The name and the shape of each icon, in a square of 16.
const ICONS: &[(&str, &str)] = &[
    (
        "missing",
        r#"<path fill-rule="evenodd" d="M8 0l8 8-8 8-8-8zm0 3L3 8l5 5 5-5z"/><circle cx="8" cy="8" r="1.6"/>"#,
    ),
    (
        "down",
        r#"<path fill-rule="evenodd" d="M5 0h6l5 5v6l-5 5H5l-5-5V5zM4 6.7v2.6h8V6.7z"/>"#,
    ),
    (
        "protected",
        r#"<path fill-rule="evenodd" d="M8 0l7 2.5V8c0 4-3 6.6-7 8-4-1.4-7-4-7-8V2.5zM7 4v5h2V4zm0 6.5v2h2v-2z"/>"#,
    ),
    (
        "degraded",
        r#"<path fill-rule="evenodd" d="M8 .8L16 15H0zM7 6v4.5h2V6zm0 5.7v1.8h2v-1.8z"/>"#,
    ),
    ("draining", r#"<path d="M3 2h3.5v12H3zm6.5 0H13v12H9.5z"/>"#),
    ("healthy", r#"<circle cx="8" cy="8" r="5"/>"#),
    (
        "empty",
        r#"<path fill-rule="evenodd" d="M8 3a5 5 0 100 10A5 5 0 008 3zm0 1.8a3.2 3.2 0 110 6.4 3.2 3.2 0 010-6.4z"/>"#,
    ),
    (
        "check",
        r#"<path fill-rule="evenodd" d="M8 0a8 8 0 100 16A8 8 0 008 0zM6.9 11.7L3.4 8.2l1.3-1.3 2.2 2.2 4.5-4.6 1.3 1.3z"/>"#,
    ),
    (
        "mark",
        r#"<path d="M1 1h6v6H1zm8 0h6v6H9zM1 9h6v6H1z"/><circle cx="12" cy="12" r="3"/>"#,
    ),
    (
        "options",
        r#"<path d="M1 3h8v1.6H1zm12 0h2v1.6h-2zM9.5 1.6H12V6H9.5zM1 11.4h2V13H1zm6 0h8V13H7zM3.5 10H6v4.4H3.5z"/>"#,
    ),
];

/// Defines all icons.
pub(crate) fn all() -> Html {
    html! {
        svg hidden {
            @for (name, shape) in ICONS {
                symbol id={ "i-" (name) } viewBox="0 0 16 16" { (Html::from_already_escaped_const(shape)) }
            }
        }
    }
}

pub(crate) fn icon(name: &str, size: u8) -> Html {
    html! { svg width=(size) height=(size) aria-hidden="true" { use href={ "#i-" (name) } {} } }
}

/// The class that colours a state.
pub(crate) fn tone(state: ServiceState) -> &'static str {
    match state {
        ServiceState::Missing | ServiceState::Down => "ill",
        ServiceState::Protected | ServiceState::Degraded => "warn",
        ServiceState::Healthy => "well",
        ServiceState::Draining | ServiceState::Empty => "off",
    }
}
