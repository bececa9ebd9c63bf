//! The lines in which two contents differ.

use crate::secrets::{RARE_BREAKS, mask};
use similar::{DiffOp, DiffTag, TextDiff};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::str::SplitInclusive;
use std::time::Duration;

const CONTEXT_LINES: usize = 3;
/// Browsers need seconds for longer tables.
const LINES_MAX: usize = 5_000;
const SEARCH: Search = Search {
    window: 50_000,
    time: Duration::from_millis(200),
};

/// The limits of the search for unchanged lines. Beyond them the result is still correct, but longer than necessary.
#[derive(Clone, Copy)]
struct Search {
    /// The lines of each content that are compared at a time. Each needs about 100 bytes.
    window: usize,
    /// For the first window.
    time: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Secrets {
    Masked,
    Shown,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Diff {
    /// Changed lines with their context. A line whose LF has become CRLF, or the reverse, is unchanged.
    pub hunks: Vec<Vec<Line>>,
    /// Whether a secret is hidden in one of the lines.
    pub has_masks: bool,
    /// The number of lines behind those in `hunks`.
    pub left_out: usize,
    /// `LF` or `CRLF`, if otherwise unchanged lines get this line break.
    pub new_line_break: Option<&'static str>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Line {
    pub change: Change,
    /// The number of the line in the old content, from 1.
    pub old: Option<usize>,
    pub new: Option<usize>,
    /// Without the line break.
    pub text: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    Same,
    Removed,
    Added,
}

/// Compares two contents, and returns the first 5,000 lines of the difference.
///
/// Secrets are masked after the comparison, so a changed secret shows as a changed line.
pub fn diff(old: &str, new: &str, secrets: Secrets) -> Diff {
    let (mut found, mut count) = (Diff::default(), 0);
    let new_line_break = compare(old, new, secrets, SEARCH, |line, begins_hunk| {
        count += 1;
        if count > LINES_MAX {
            found.left_out += 1;
            return;
        }
        if begins_hunk {
            found.hunks.push(Vec::new());
        }
        found.has_masks |= line.is_masked;
        let hunk = found.hunks.last_mut().expect("the first line begins a hunk");
        hunk.push(Line {
            change: line.change,
            old: line.old,
            new: line.new,
            text: with_visible_breaks(line.text),
        });
    });
    Diff {
        new_line_break,
        ..found
    }
}

/// Returns the whole difference in the format of `diff -u`, without the names of files.
pub fn unified_diff(old: &str, new: &str, secrets: Secrets) -> String {
    let (mut text, mut hunk) = (String::new(), UnifiedHunk::default());
    let new_line_break = compare(old, new, secrets, SEARCH, |line, begins_hunk| {
        if begins_hunk {
            std::mem::take(&mut hunk).write(&mut text);
        }
        hunk.push(line);
    });
    hunk.write(&mut text);
    match new_line_break {
        Some(name) => format!("line breaks change to {name}\n{text}"),
        None => text,
    }
}

#[derive(Default)]
struct UnifiedHunk {
    /// The first number and the count of the old lines, and of the new ones.
    ranges: [(Option<usize>, usize); 2],
    lines: String,
}

impl UnifiedHunk {
    fn push(&mut self, line: BorrowedLine<'_>) {
        for ((first, count), number) in self.ranges.iter_mut().zip([line.old, line.new]) {
            *first = first.or(number);
            *count += usize::from(number.is_some());
        }
        let sign = match line.change {
            Change::Same => " ",
            Change::Removed => "-",
            Change::Added => "+",
        };
        self.lines.extend([sign, &with_visible_breaks(line.text), "\n"]);
    }

    fn write(self, text: &mut String) {
        let [old, new] = self
            .ranges
            .map(|(first, count)| format!("{},{count}", first.unwrap_or_default()));
        if !self.lines.is_empty() {
            text.extend(["@@ -", &old, " +", &new, " @@\n", &self.lines]);
        }
    }
}

#[derive(Clone, Copy)]
struct BorrowedLine<'a> {
    change: Change,
    old: Option<usize>,
    new: Option<usize>,
    text: &'a str,
    is_masked: bool,
}

/// Visits the changed lines and their context. The flag says that a line begins a hunk. Returns [`Diff::new_line_break`].
fn compare(
    old: &str,
    new: &str,
    secrets: Secrets,
    search: Search,
    mut visit: impl FnMut(BorrowedLine<'_>, bool),
) -> Option<&'static str> {
    let shown = [old, new].map(|content| match secrets {
        Secrets::Masked => Cow::Owned(mask(content)),
        Secrets::Shown => Cow::Borrowed(content),
    });
    let [mut old_lines, mut new_lines] =
        [(old, &shown[0]), (new, &shown[1])].map(|(content, shown)| (1..).zip(lines(content).zip(lines(shown))));
    // The unchanged lines that the next change gets as context, and the number of all since the last change.
    let (mut context, mut unchanged) = (VecDeque::new(), usize::MAX);
    let mut new_line_break = None;
    align(&comparable(old, new), &comparable(new, old), search, |change| {
        let old = (change != Change::Added).then(|| old_lines.next()).flatten();
        let new = (change != Change::Removed).then(|| new_lines.next()).flatten();
        if let Some(((_, (before, _)), (_, (after, _)))) = old.zip(new) {
            new_line_break = new_line_break.or(changed_break(before, after));
        }
        // An unchanged line can be part of a secret in only one of the contents.
        let mut texts = old.into_iter().chain(new).map(|(_, texts)| texts);
        let masked = texts.clone().find(|(text, shown)| text != shown);
        let (_, text) = masked.or(texts.next()).unwrap_or_default();
        let line = BorrowedLine {
            change,
            old: old.map(|(number, _)| number),
            new: new.map(|(number, _)| number),
            text: text.trim_end_matches(['\r', '\n']),
            is_masked: masked.is_some(),
        };
        if change != Change::Same {
            let mut begins_hunk = std::mem::take(&mut unchanged) > 2 * CONTEXT_LINES;
            for line in context.drain(..).chain([line]) {
                visit(line, std::mem::take(&mut begins_hunk));
            }
            return;
        }
        unchanged = unchanged.saturating_add(1);
        if unchanged <= CONTEXT_LINES {
            return visit(line, false);
        }
        if context.len() == CONTEXT_LINES {
            context.pop_front();
        }
        context.push_back(line);
    });
    new_line_break
}

fn changed_break(old_line: &str, new_line: &str) -> Option<&'static str> {
    let name = |line: &str| {
        Some(if line.strip_suffix('\n')?.ends_with('\r') {
            "CRLF"
        } else {
            "LF"
        })
    };
    let (old, new) = (name(old_line)?, name(new_line)?);
    (old != new).then_some(new)
}

/// Returns the content with LF for CRLF.
///
/// Also ends the last line, which has not changed just because `other` goes on below it. If both end with it, its line break is a change.
fn comparable(content: &str, other: &str) -> String {
    let [last, other_last] = [content, other].map(|it| it.lines().next_back().map(str::trim_end));
    let gains_only_break = other.ends_with('\n') && last == other_last;
    let is_complete = content.is_empty() || content.ends_with('\n') || gains_only_break;
    content.replace("\r\n", "\n") + if is_complete { "" } else { "\n" }
}

/// An application begins a new line at these characters, but terminals and browsers show nothing, or overwrite the text before them.
fn with_visible_breaks(line: &str) -> String {
    let mut shown = line.to_owned();
    for rare in RARE_BREAKS.into_iter().filter(|it| line.contains(*it)) {
        shown = shown.replace(rare, &format!("<U+{:04X}>", u32::from(rare)));
    }
    shown
}

/// Says for each line of both contents what has happened to it.
fn align(old: &str, new: &str, search: Search, mut visit: impl FnMut(Change)) {
    let Search { window, time } = search;
    let (mut old, mut new) = (lines(old).peekable(), lines(new).peekable());
    for round in 1.. {
        while old.next_if(|line| new.peek() == Some(line)).is_some() {
            new.next();
            visit(Change::Same);
        }
        let [old_part, new_part] = [&old, &new].map(|rest| rest.clone().take(window).collect::<Vec<_>>());
        if old_part.is_empty() && new_part.is_empty() {
            return;
        }
        // Later rounds get less time, so that all together need about a second at most.
        let compared = TextDiff::configure()
            .timeout(time / round)
            .diff_slices(&old_part, &new_part);
        let mut operations = compared.ops();
        if old_part.len().max(new_part.len()) == window {
            // The lines behind the last match can have their partners outside of the window. Each round takes half a window or more.
            let is_late = |it: &DiffOp| it.old_range().end.max(it.new_range().end) > window / 2;
            let last = operations
                .iter()
                .rposition(|it| it.tag() == DiffTag::Equal && is_late(it));
            operations = last.map_or(operations, |last| &operations[..=last]);
        }
        for (tag, old_range, new_range) in operations.iter().map(DiffOp::as_tag_tuple) {
            let old_change = if tag == DiffTag::Equal {
                Change::Same
            } else {
                Change::Removed
            };
            old.by_ref().take(old_range.len()).for_each(|_| visit(old_change));
            let added = new.by_ref().take(new_range.len()).filter(|_| tag != DiffTag::Equal);
            added.for_each(|_| visit(Change::Added));
        }
    }
}

fn lines(content: &str) -> SplitInclusive<'_, char> {
    content.split_inclusive('\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A search whose result does not depend on the load of the machine.
    fn patient(window: usize) -> Search {
        let time = Duration::from_secs(3_600);
        Search { window, time }
    }

    #[test]
    fn changes_have_three_lines_of_context() {
        let found = unified_diff("1\n2\n3\n4\n5\n", "1\n2\n3\n4\nfive\nsix\n", Secrets::Masked);
        assert_eq!(found, "@@ -2,4 +2,5 @@\n 2\n 3\n 4\n-5\n+five\n+six\n");
        assert_eq!(diff("a", "a", Secrets::Masked), Diff::default());
        let hunks = |gap: usize| {
            let [old, new] = ["a", "b"].map(|it| format!("{it}\n{}{it}\n", "=\n".repeat(gap)));
            let mut flags = Vec::new();
            compare(&old, &new, Secrets::Shown, patient(100), |_, begins| flags.push(begins));
            Vec::from_iter(flags.chunk_by(|_, begins| !begins).map(<[bool]>::len))
        };
        assert_eq!([hunks(6), hunks(7), hunks(20)], [&[10][..], &[5, 5], &[5, 5]]);
    }

    #[test]
    fn a_changed_secret_shows_as_changed_but_is_not_shown() {
        let (old, new) = ("token: a\npassword: b\n", "token: a\npassword: c\n");
        let expected = "@@ -1,2 +1,2 @@\n token: ******\n-password: ******\n+password: ******\n";
        assert_eq!(unified_diff(old, new, Secrets::Masked), expected);
        assert!(diff(old, new, Secrets::Masked).has_masks && !diff(old, new, Secrets::Shown).has_masks);
        assert!(unified_diff(old, new, Secrets::Shown).ends_with("+password: c\n"));
    }

    #[test]
    fn rare_line_breaks_are_visible_and_an_open_last_line_is_no_change() {
        for (old, new, end) in [
            (
                "",
                "pwd=x\rurl=y\u{2028}z\r\n",
                "@@\n+pwd=******<U+000D>url=y<U+2028>z\n",
            ),
            ("a", "a\nb", "@@\n a\n+b\n"),
            ("a\r\nb", "a", "@@\n a\n-b\n"),
            ("a", "a\n", "@@\n-a\n+a\n"),
        ] {
            let found = unified_diff(old, new, Secrets::Masked);
            assert!(found.ends_with(end), "{found}");
        }
        assert_eq!(diff("", "#\ra", Secrets::Shown).hunks[0][0].text, "#<U+000D>a");
    }

    #[test]
    fn other_line_breaks_are_named_once_and_change_no_line() {
        let found = unified_diff("a\nb\n", "a\r\nc\r\n", Secrets::Masked);
        assert_eq!(found, "line breaks change to CRLF\n@@ -1,2 +1,2 @@\n a\n-b\n+c\n");
        assert_eq!(
            unified_diff("a\r\n", "a\n", Secrets::Masked),
            "line breaks change to LF\n"
        );
    }

    #[test]
    fn a_long_difference_counts_the_lines_that_it_leaves_out() {
        let found = diff("", &"a\n".repeat(LINES_MAX + 7), Secrets::Shown);
        assert_eq!((found.hunks[0].len(), found.left_out), (LINES_MAX, 7));
    }

    #[test]
    fn an_insertion_shifts_the_windows_without_further_changes() {
        let old: String = (0..100).map(|number| format!("{number}\n")).collect();
        let mut changes = Vec::new();
        align(&old, &format!("a\nb\n{old}c\n"), patient(10), |it| changes.push(it));
        changes.retain(|it| *it != Change::Same);
        assert_eq!(changes, [Change::Added; 3]);
    }

    #[test]
    fn the_difference_of_random_contents_turns_the_old_one_into_the_new_one() {
        let mut state = 1_u64;
        let mut below = |end: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) % end
        };
        for _ in 0..2_000 {
            let [old, new] = [(); 2].map(|()| {
                (0..below(40))
                    .map(|_| format!("{}\n", below(9) / 4))
                    .collect::<String>()
            });
            let (mut kept, mut added) = (Vec::from_iter(old.lines().map(|it| Some(it.to_owned()))), Vec::new());
            compare(
                &old,
                &new,
                Secrets::Shown,
                patient(1 + below(50) as usize),
                |line, _| match line.change {
                    Change::Same => assert_eq!(new.lines().nth(line.new.unwrap() - 1), Some(line.text)),
                    Change::Removed => assert_eq!(kept[line.old.unwrap() - 1].take().unwrap(), line.text),
                    Change::Added => added.push((line.new.unwrap() - 1, line.text.to_owned())),
                },
            );
            let mut patched: Vec<_> = kept.into_iter().flatten().collect();
            added.into_iter().for_each(|(index, text)| patched.insert(index, text));
            assert_eq!(patched, Vec::from_iter(new.lines()), "{old:?}");
        }
    }
}
