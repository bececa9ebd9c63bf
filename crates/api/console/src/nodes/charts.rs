//! Draws what has happened in the cluster in each minute of the last hour.

use crate::html::Texts;
use crate::html::format::{duration, time_ago};
use crate::html::number::grouped;
use maud::{Html, html};
use muster_model::MemberId;
use muster_operations::last_hour::Minute;

const HEIGHT: u64 = 40;

/// The newest minute is the last one.
pub(crate) fn charts(texts: Texts, minutes: &[Minute]) -> Html {
    let changes: Vec<_> = minutes.iter().map(|minute| Some(minute.changes)).collect();
    let delays: Vec<_> = minutes.iter().map(Minute::delay_us).collect();
    html! {
        dl.card.figures.first {
            (chart(texts, texts.changes_a_minute(), &changes, |count| grouped(count as usize)))
            (chart(texts, texts.push_delay(), &delays, duration))
        }
    }
}

/// Says which part the charts lack, because a node keeps its minutes only in memory.
pub(crate) fn short_records(texts: Texts, records: &[(MemberId, usize)]) -> Html {
    html! { @if !records.is_empty() {
        p.note #short-records {
            (texts.charts_lack_earlier_figures())
            // The current minute is not counted yet.
            @for (member, minutes) in records { " " (texts.has_run_for_less_than(member.0, minutes + 1)) }
        }
    } }
}

fn chart(texts: Texts, title: &str, values: &[Option<u64>], text: impl Fn(u64) -> String) -> Html {
    let most = values.iter().flatten().copied().max().unwrap_or(0);
    let first = Minute::SHOWN.saturating_sub(values.len());
    let height = |value: u64| (value * HEIGHT).div_ceil(most.max(1));
    let bars = values.iter().enumerate();
    let bars = bars.filter_map(|(at, value)| value.map(|value| (first + at, height(value))));
    html! {
        div {
            dt { (title) }
            dd {
                @match values.last() {
                    Some(Some(latest)) => (text(*latest)),
                    _ => (texts.no_details()),
                }
                @if values.iter().any(Option::is_some) { " " small { (texts.most_in_hour(&text(most))) } }
                div.chart aria-hidden="true" {
                    div.scale { span { (text(most)) } span { "0" } }
                    svg.hour viewBox={ "0 0 " (Minute::SHOWN) " " (HEIGHT) } preserveAspectRatio="none" {
                        @for (x, height) in bars { rect x=(x) y=(HEIGHT - height) width=".8" height=(height) {} }
                    }
                    div.ticks { @for minutes in [Minute::SHOWN, Minute::SHOWN / 2, 0] { span { (time_before(texts, minutes)) } } }
                }
            }
        }
    }
}

fn time_before(texts: Texts, minutes: usize) -> String {
    time_ago(texts, minutes as u64 * 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_highest_bar_has_the_full_height_and_the_newest_is_at_the_right() {
        let minute = |changes, delay_us: Option<u64>| Minute {
            number: 0,
            changes,
            pushed: delay_us.is_some().into(),
            delays_us: delay_us.unwrap_or(0),
        };
        let minutes = [minute(1_200, Some(400)), minute(0, None), minute(300, Some(200))];
        let html = charts(Texts::English, &minutes).into_string();
        for part in [
            "300 <small>most in the last hour: 1,200</small>",
            r#"<rect x="57" y="0" width=".8" height="40">"#,
            r#"<rect x="59" y="30" width=".8" height="10">"#,
            "<span>1,200</span><span>0</span>",
            "<span>1 h ago</span><span>30 min ago</span><span>now</span>",
            "200 µs <small>most in the last hour: 400 µs</small>",
            r#"<rect x="59" y="20" width=".8" height="20">"#,
        ] {
            assert!(html.contains(part), "{part} in {html}");
        }
    }

    #[test]
    fn a_chart_without_figures_names_no_maximum() {
        let html = charts(Texts::English, &[]).into_string();
        assert!(
            html.contains("Changes per minute") && !html.contains("most in"),
            "{html}"
        );
    }

    #[test]
    fn a_node_that_has_started_within_the_hour_is_named_with_its_time() {
        let html = short_records(Texts::English, &[(MemberId(3), 4)]).into_string();
        assert!(html.contains("Node 3 has run for less than 5 min."), "{html}");
        assert_eq!(short_records(Texts::English, &[]).into_string(), "");
    }
}
