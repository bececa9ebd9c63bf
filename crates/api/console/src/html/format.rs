//! Formats times and links as text.

use super::Texts;
use maud::{Html, html};
use muster_model::utc_date_time;

/// How long ago a time is. The time itself appears under the pointer.
pub(crate) fn age(texts: Texts, at_ms: u64, now_ms: u64) -> Html {
    let text = time_ago(texts, now_ms.saturating_sub(at_ms) / 1_000);
    html! { time datetime={ (utc_date_time(at_ms)) "Z" } title=(utc(at_ms)) { (text) } }
}

/// A time such as `2026-01-01 00:00:00 UTC`. The script converts it to the time zone of the browser.
pub(crate) fn time(at_ms: u64) -> Html {
    html! { time datetime={ (utc_date_time(at_ms)) "Z" } { (utc(at_ms)) } }
}

/// A sentence with a time in the place of its `{}`.
pub(crate) fn with_time(sentence: &str, at_ms: u64) -> Html {
    let (before, after) = sentence.split_once("{}").unwrap_or((sentence, ""));
    html! { (before) (time(at_ms)) (after) }
}

fn utc(at_ms: u64) -> String {
    utc_date_time(at_ms).replace('T', " ") + " UTC"
}

/// Such as `5 min ago`. Less than 5 s is `now`, so that a page with beats is mostly the same when it is asked for again.
pub(crate) fn time_ago(texts: Texts, seconds: u64) -> String {
    match seconds {
        0..5 => texts.just_now().to_owned(),
        _ => texts.ago(&time_span(texts, seconds)),
    }
}

/// A length of time with one unit.
pub(crate) fn time_span(texts: Texts, seconds: u64) -> String {
    let units: Vec<_> = texts.time_units().split('|').collect();
    match seconds {
        0..60 => format!("{seconds} {}", units[0]),
        60..3_600 => format!("{} {}", seconds / 60, units[1]),
        3_600..172_800 => format!("{} {}", seconds / 3_600, units[2]),
        _ => format!("{} {}", seconds / 86_400, units[3]),
    }
}

/// The name for screen readers of an action that each row has. They also list links without their rows.
pub(crate) fn action_on(action: &str, subject: impl std::fmt::Display) -> String {
    format!("{action} {subject}")
}

/// Lets a long name, such as one of Dubbo, wrap after its dots and colons.
pub(crate) fn wrappable(name: &str) -> Html {
    const SHORT_BYTES_MAX: usize = 40;
    html! {
        @if name.len() <= SHORT_BYTES_MAX { (name) }
        @else { @for part in name.split_inclusive(['.', ':']) { (part) wbr; } }
    }
}

pub(crate) fn or_dash(texts: Texts, text: &str) -> Html {
    html! { @if text.is_empty() { span.dim { (texts.no_details()) } } @else { (text) } }
}

/// A duration in microseconds, with three digits.
pub(crate) fn duration(us: u64) -> String {
    let (value, unit) = match us {
        0..1_000 => return format!("{us} µs"),
        1_000..1_000_000 => (us as f64 / 1e3, "ms"),
        _ => (us as f64 / 1e6, "s"),
    };
    let digits = match value {
        ..10.0 => 2,
        ..100.0 => 1,
        _ => 0,
    };
    format!("{value:.digits$} {unit}")
}

/// Hidden fields with parameters. Empty ones are left out.
pub(crate) fn hidden_fields(parameters: &[(&str, &str)]) -> Html {
    html! {
        @for (name, value) in parameters.iter().filter(|(_, value)| !value.is_empty()) {
            input type="hidden" name=(name) value=(value);
        }
    }
}

/// The search field of a page, which the script focuses on the key `/`.
pub(crate) fn search_field(value: &str, hint: &str, label: &str) -> Html {
    html! { input #q type="search" name="q" value=(value) placeholder=(hint) aria-label=(label) autocomplete="off" spellcheck="false"; }
}

/// A link to a page with parameters. Empty ones are left out.
pub(crate) fn link(page: &str, parameters: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    for (name, value) in parameters.iter().filter(|(_, value)| !value.is_empty()) {
        query.append_pair(name, value);
    }
    let query = query.finish();
    if query.is_empty() {
        page.to_owned()
    } else {
        format!("{page}?{query}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_have_one_unit() {
        let text = |seconds: u64| age(Texts::English, 0, seconds * 1_000).into_string();
        for (seconds, expected) in [
            (4, ">now<"),
            (59, ">59 s ago<"),
            (61, ">1 min ago<"),
            (7_200, ">2 h ago<"),
            (200_000, ">2 d ago<"),
        ] {
            assert!(text(seconds).contains(expected), "{}", text(seconds));
        }
        assert!(text(0).contains("title=\"1970-01-01 00:00:00 UTC\""), "{}", text(0));
    }

    #[test]
    fn durations_have_three_digits() {
        let texts = [999, 1_234, 45_678, 999_000, 12_345_678].map(duration);
        assert_eq!(texts, ["999 µs", "1.23 ms", "45.7 ms", "999 ms", "12.3 s"]);
    }

    #[test]
    fn links_escape_names_and_leave_out_what_is_empty() {
        let parameters = [("ns", ""), ("name", "providers:a/b&c")];
        assert_eq!(link("service", &parameters), "service?name=providers%3Aa%2Fb%26c");
        assert_eq!(link("services", &[]), "services");
    }
}
